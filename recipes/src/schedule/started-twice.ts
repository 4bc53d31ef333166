/**
 * Notices when one process starts a schedule twice. Only the first start would run the ticks, as after a hot reload.
 *
 * The list is a property of `process`, so a module that is loaded anew finds it, and each simulated process has its own.
 */

import type { CuratorFramework } from 'zookeeper-client-ts';
import { getOrCreate, internalsOf } from 'zookeeper-client-ts/internal';
import { RecipeStateError } from '../lifecycle/recipe-state.ts';

/** Other copies of the package read it too. */
interface Schedules {
  /** The paths, with their namespace, by the connection of their client. It is weak, because a test may leave its clients open. */
  readonly byClient: WeakMap<object, Set<string>>;
  /** How many instances of started clients have the same servers, path and id. */
  readonly counts: Map<string, number>;
}

const SCHEDULES = Symbol.for('curator-ts.started-schedules');

/**
 * Notes an instance. Returns the function to call when it stops.
 * @throws RecipeStateError if this client has another one at the path
 */
export function noteInstance(client: CuratorFramework, path: string, id: string): () => void {
  const schedules: Schedules = Reflect.get(process, SCHEDULES) ?? { byClient: new WeakMap(), counts: new Map() };
  Reflect.set(process, SCHEDULES, schedules);
  const { connection, namespace } = internalsOf(client).watchScope;
  const key = namespace.toServer(path);
  const paths = getOrCreate(schedules.byClient, connection, () => new Set<string>());
  if (paths.has(key)) {
    const problem = `this client already runs a schedule at ${path}, and only one of the two would get the ticks`;
    throw new RecipeStateError(`${problem}: give each its own path, or close the earlier one first`, { path });
  }
  paths.add(key);
  let uncount: (() => void) | undefined;
  let isStopped = false;
  const stop = (): void => {
    if (isStopped) return;
    isStopped = true;
    stopListening();
    paths.delete(key);
    uncount?.();
  };
  const look = (): void => {
    if (client.lifecycle === 'STARTED') uncount ??= count(schedules, client, { path, key, id });
    else if (client.lifecycle === 'STOPPED') stop();
  };
  const stopListening = client.on('lifecycle', look);
  look();
  return stop;
}

/** Two clients are two instances, as a test wants them. But with one id they may be the code before and after a hot reload. */
function count(
  { counts }: Schedules,
  client: CuratorFramework,
  { path, key, id }: Readonly<Record<'path' | 'key' | 'id', string>>,
): () => void {
  const name = JSON.stringify([client.zookeeper.connectString, key, id]);
  const earlier = counts.get(name) ?? 0;
  counts.set(name, earlier + 1);
  if (earlier === 1) {
    const line =
      `two clients of this process run the schedule at ${path}, and the first keeps its ticks. After a hot reload, close ` +
      'the earlier client. In a test with several instances, give each its own id';
    internalsOf(client).log('alert', () => ({ line, recipe: 'schedule', path }));
  }
  return () => {
    const left = (counts.get(name) ?? 1) - 1;
    if (left === 0) counts.delete(name);
    else counts.set(name, left);
  };
}
