import { areSimilar } from 'zookeeper-protocol-ts';

/**
 * The names that other clients use for our options and events: Curator's builders, `node-zookeeper-client`, `zookeeper`
 * and kazoo. The warning about an unknown name uses them to suggest ours.
 */
const FOREIGN_NAMES: ReadonlyMap<string, readonly string[]> = new Map([
  // Options of a client.
  ['timeout', ['sessionTimeoutMs', 'timeoutMs']],
  ['retries', ['retry']],
  ['spinDelay', ['retry']],
  ['hosts', ['connectString']],
  ['chroot', ['namespace']],
  ['authInfo', ['authorization']],
  ['auth_data', ['authorization']],
  ['readOnly', ['canBeReadOnly']],
  // Options of operations.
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

/** Suggests a known name for an unknown one. */
export function suggestName(name: string, names: ReadonlySet<string>): string | undefined {
  const suggestion = FOREIGN_NAMES.get(name)?.find((each) => names.has(each));
  return suggestion ?? [...names].find((known) => areSimilar(known, name));
}
