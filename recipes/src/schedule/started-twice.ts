/**
 * Warns when one process starts a schedule twice. After a hot reload, the oldest code would keep all ticks.
 *
 * The list is a property of `process`, so a module that is loaded anew finds it, and each simulated process has its own.
 */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { toWarning, warnOfMistake } from 'zookeeper-client-ts/internal';

/** Other copies of the package read it too. */
interface Instance {
  readonly id: string;
  readonly connectString: string;
  /** Holds the connection of its client. It is weak, because a test may leave its clients open. */
  readonly connection: WeakSet<object>;
}

/** By the path with its namespace. */
type Schedules = Map<string, { readonly instances: Set<Instance>; hasWarned: boolean }>;

const SCHEDULES = Symbol.for('curator-ts.schedules');

/** Notes an instance from the start of its client on. Returns the function to call when the instance stops. */
export function noteInstance(client: CuratorFramework, path: string, id: string): () => void {
  let forget: (() => void) | undefined;
  const stop = (): void => {
    stopListening();
    forget?.();
    forget = undefined;
  };
  const look = (): void => {
    if (client.lifecycle === 'STARTED') forget ??= add(client, path, id);
    else if (client.lifecycle === 'STOPPED') stop();
  };
  const stopListening = client.on('lifecycle', look);
  look();
  return stop;
}

function add(client: CuratorFramework, path: string, id: string): () => void {
  const schedules: Schedules = Reflect.get(process, SCHEDULES) ?? new Map();
  Reflect.set(process, SCHEDULES, schedules);
  const { connection, namespace } = client.watchScope;
  const key = namespace.toServer(path);
  const schedule = schedules.get(key) ?? { instances: new Set<Instance>(), hasWarned: false };
  schedules.set(key, schedule);
  const { connectString } = client.zookeeper;
  const instance = { id, connectString, connection: new WeakSet([connection]) };
  // Two clients with ids of their own are two instances on purpose.
  const isRepeated = (earlier: Instance) =>
    earlier.connection.has(connection) || (earlier.id === id && earlier.connectString === connectString);
  if (!schedule.hasWarned && [...schedule.instances].some(isRepeated)) {
    schedule.hasWarned = true;
    const message =
      `this process has started the schedule at ${path} twice, and the first start keeps running its ticks. After a hot ` +
      'reload, stop the earlier one. In a test with several instances, give each its own client and id';
    warnOfMistake(toWarning(message, noteInstance));
  }
  schedule.instances.add(instance);
  return () => {
    schedule.instances.delete(instance);
    if (schedule.instances.size === 0) schedules.delete(key);
  };
}
