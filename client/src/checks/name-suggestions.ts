import { areSimilar } from 'zookeeper-protocol-ts/internal';

/**
 * The names that other clients use for our options and events: Curator's builders, `node-zookeeper-client`, `zookeeper`
 * and kazoo. The error for an unknown name uses them to suggest ours: the first key that the call knows.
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

/** What users of another library pass to one of our calls, or read from one of our objects. */
export interface Habits {
  /** What to do instead, by the foreign name. */
  readonly advice: ReadonlyMap<string, string>;
  /** What to do if something else stands in the place of the options. */
  readonly usage: string | undefined;
}

/** @param rows advice by foreign names, which spaces separate */
export function habits(rows: Readonly<Record<string, string>>, usage?: string): Habits {
  const entries = Object.entries(rows).flatMap(([names, text]) =>
    names.split(' ').map((name) => [name, text] as const),
  );
  return { advice: new Map(entries), usage };
}

const habitsByNames = new WeakMap<ReadonlySet<string>, Habits>();

/** Makes the checks of these options or events answer foreign names from a table. */
export function withHabits<Names extends ReadonlySet<string>>(names: Names, table: Habits | undefined): Names {
  if (table !== undefined) habitsByNames.set(names, table);
  return names;
}

export const habitsOf = (names: ReadonlySet<string>): Habits | undefined => habitsByNames.get(names);

/** Suggests a known name for an unknown one. */
export function suggestName(name: string, names: ReadonlySet<string>): string | undefined {
  const suggestion = Object.keys(FOREIGN_NAMES).find(
    (ours) => names.has(ours) && FOREIGN_NAMES[ours]?.split(' ').includes(name),
  );
  return suggestion ?? [...names].find((known) => areSimilar(known, name));
}
