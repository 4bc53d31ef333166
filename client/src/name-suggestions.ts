import { areSimilar } from 'zookeeper-protocol-ts';

/**
 * What other clients call the options and events of ours: Curator's builders, `node-zookeeper-client`, the package `zookeeper`, kazoo. For the
 * warning about a name that there isn't.
 */
const OTHER_WORDS: ReadonlyMap<string, readonly string[]> = new Map([
  // Options of a client.
  ['timeout', ['sessionTimeoutMs', 'timeoutMs']],
  ['retries', ['retry']],
  ['spinDelay', ['retry']],
  ['hosts', ['connectString']],
  ['chroot', ['namespace']],
  ['authInfo', ['authorization']],
  ['auth_data', ['authorization']],
  ['readOnly', ['canBeReadOnly']],
  // Of operations.
  ['ephemeral', ['mode']],
  ['sequence', ['mode']],
  ['sequential', ['mode']],
  ['flags', ['mode']],
  ['createMode', ['mode']],
  ['value', ['data']],
  ['ttl', ['ttlMs']],
  ['watch', ['watcher']],
  ['recursive', ['parents', 'children']],
  ['makepath', ['parents']],
  ['creatingParentsIfNeeded', ['parents']],
  ['creatingParentContainersIfNeeded', ['containers']],
  ['deletingChildrenIfNeeded', ['children']],
  ['withProtection', ['protect']],
  ['include_data', ['storingStat']],
  // Events.
  ['connect', ['state', 'session']],
  ['connected', ['state', 'session']],
  ['connectedReadOnly', ['state', 'session']],
  ['disconnected', ['state', 'session']],
  ['expired', ['state', 'session']],
  ['authenticationFailed', ['error', 'session']],
  ['close', ['lifecycle', 'session']],
  ['stateChanged', ['state', 'session']],
  ['unhandledError', ['error']],
  ['isLeader', ['leader']],
]);

/** The name that somebody may have meant by a name that there isn't. */
export function findMeant(name: string, names: ReadonlySet<string>): string | undefined {
  const meant = OTHER_WORDS.get(name)?.find((each) => names.has(each));
  return meant ?? [...names].find((known) => areSimilar(known, name));
}
