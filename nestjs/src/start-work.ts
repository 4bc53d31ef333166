/** Starts the recipes that the decorators ask for. */

import { type CuratorFramework, InvalidArgumentError } from 'zookeeper-client-ts';
import { internalsOf } from 'zookeeper-client-ts/internal';
import { type Job, JobQueue, type LeaderHandle, lead, schedule } from 'zookeeper-recipes-ts';
import type { Decorated } from './discovery.ts';
import { pathOf } from './paths.ts';
import { inMethod, type Role, type RoleOf } from './roles.ts';

/**
 * @returns the elections. Their signals must fire before the drain, which begins after the hooks of all other modules
 * @throws InvalidArgumentError naming the method whose decorator is wrong
 */
export function startWork(client: CuratorFramework, all: readonly Decorated[]): LeaderHandle[] {
  const leaders: LeaderHandle[] = [];
  const takenBy = new Map<string, string>();
  for (const decorated of all) {
    for (const role of decorated.roles) {
      const method = decorated.nameOf(role);
      const take = (path: string): string => {
        const other = takenBy.get(path);
        if (other !== undefined) {
          const remedy = 'give each its own name, and list a provider in only one module';
          throw new InvalidArgumentError(
            'name',
            `${other} uses ${path} too, and only one of them would run: ${remedy}`,
          );
        }
        takenBy.set(path, method);
        return path;
      };
      try {
        if (role.kind === 'processor') startWorker(client, decorated, role);
        else if (role.kind === 'listener') checkListener(decorated);
        else if (role.kind === 'leader')
          leaders.push(elect(client, take(pathOf('leader', role.name)), decorated, role));
        else if (!role.disabled)
          schedule(client, take(pathOf('cron', role.name)), role.options, (...args) => decorated.call(role, ...args));
      } catch (error) {
        throw inMethod(method, error);
      }
    }
  }
  return leaders;
}

function checkListener({ roles }: Decorated): void {
  if (roles.some(({ kind }) => kind === 'processor')) return;
  throw new InvalidArgumentError('@OnWorkerEvent', 'its class needs @Processor, which names the queue');
}

function startWorker(client: CuratorFramework, decorated: Decorated, role: RoleOf<'processor'>): void {
  const queue = decorated.findQueue(role.name);
  // A test has replaced it.
  if (!(queue instanceof JobQueue)) return;
  const listeners = decorated.roles.filter((each) => each.kind === 'listener');
  for (const listener of listeners)
    if (listener.event !== 'active')
      queue.on(listener.event, (...args: readonly unknown[]) => decorated.call(listener, ...args));
  const onActive = listeners.filter(({ event }) => event === 'active');
  const announce = async (listener: Role, job: Job<unknown>): Promise<void> => {
    try {
      await decorated.call(listener, job);
    } catch (error) {
      const line = `JobQueue ${queue.path}, event active: ${decorated.nameOf(listener)} threw`;
      internalsOf(client).reportError(error, { line, recipe: 'JobQueue', path: queue.path, event: 'active' });
    }
  };
  const { deadLetters: lettersName, ...options } = role.options;
  const deadLetters = lettersName === undefined ? undefined : decorated.findQueue(lettersName);
  queue.work(
    (job) => {
      for (const listener of onActive) void announce(listener, job);
      return decorated.call(role, job);
    },
    { ...options, deadLetters: deadLetters instanceof JobQueue ? deadLetters : undefined },
  );
}

/** A method that releases at once takes turns with the other instances, so the pause of `lead` must not grow. */
const FIXED_PAUSE = Symbol.for('curator-ts.fixed-pause');

function elect(client: CuratorFramework, path: string, decorated: Decorated, role: RoleOf<'leader'>): LeaderHandle {
  // With an empty id, the znode has the client's default data, or else `host:pid`.
  const options = { ...role.options, id: role.options.id ?? '', [FIXED_PAUSE]: true };
  return lead(client, path, (leadership) => decorated.call(role, leadership), options);
}
