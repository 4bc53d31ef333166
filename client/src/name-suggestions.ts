import { areSimilar } from 'zookeeper-protocol-ts';

/**
 * The names that other clients use for our options and events: Curator's builders, `node-zookeeper-client`, `zookeeper`
 * and kazoo. The warning about an unknown name uses them to suggest ours: the first key that the call knows.
 */
const FOREIGN_NAMES: Readonly<Record<string, string>> = {
  sessionTimeoutMs: 'timeout',
  timeoutMs: 'timeout',
  retry: 'retries spinDelay',
  connectString: 'hosts',
  namespace: 'chroot',
  authorization: 'authInfo auth_data',
  canBeReadOnly: 'readOnly',
  mode: 'ephemeral sequence sequential flags createMode',
  data: 'value',
  ttlMs: 'ttl',
  watcher: 'watch',
  parents: 'recursive makepath creatingParentsIfNeeded',
  children: 'recursive deletingChildrenIfNeeded',
  containers: 'creatingParentContainersIfNeeded',
  protect: 'withProtection',
  storingStat: 'include_data',
  state: 'connect connected connectedReadOnly disconnected expired stateChanged',
  error: 'authenticationFailed unhandledError',
  lifecycle: 'close',
  leader: 'isLeader',
  session: 'connect connected connectedReadOnly disconnected expired authenticationFailed close stateChanged',
};

/** Suggests a known name for an unknown one. */
export function suggestName(name: string, names: ReadonlySet<string>): string | undefined {
  const suggestion = Object.keys(FOREIGN_NAMES).find(
    (ours) => names.has(ours) && FOREIGN_NAMES[ours]?.split(' ').includes(name),
  );
  return suggestion ?? [...names].find((known) => areSimilar(known, name));
}
