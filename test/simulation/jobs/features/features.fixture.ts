/** A queue whose handlers a test ends by hand. The first client works, and the other one calls. */

import { expect } from 'vitest';
import { CuratorFramework, Permission, RetryNTimes } from 'zookeeper-client-ts';
import type { Job, JobLimits, JobOptions, JobQueue, JobQueueOptions, WorkOptions } from 'zookeeper-recipes-ts';
import type { ConnectedOptions } from '../../../support/recipes/clients.fixture.ts';
import { newJobs, treeAt, withJobs } from '../jobs.fixture.ts';

/** Whatever needs no timer has happened after so long. */
export const SOON_MS = 200;
/** After so long, another worker has recovered the jobs of a dead one. */
export const RECOVERED_MS = 7_000;
export const EXTRAS = '/jobs/layout-2';

export interface Run {
  readonly id: string;
  readonly job: Job<string>;
  /** By the servers' clock. */
  readonly at: number;
  finish(result: unknown): void;
  fail(error: unknown): void;
}

export type Features = Awaited<ReturnType<typeof withFeatures>>;

/** A job with the data `hold` runs until the test ends it. One with `fail` throws. Any other returns its data. */
export async function withFeatures(options: JobQueueOptions<string> = {}, clients: ConnectedOptions = {}) {
  const world = await withJobs({ partitions: 1, ...options }, clients);
  const { run, jobs, others } = world;
  const now = () => run.other.clock.wallTime();
  /** In the order of their starts. */
  const runs: Run[] = [];
  const handler = (job: Job<string>) =>
    new Promise((finish, fail) => {
      runs.push({ id: job.id, job, at: now(), finish, fail });
      if (job.data === 'fail') fail(new Error('planned'));
      else if (job.data !== 'hold') finish(job.data);
    });
  const soon = () => run.runFor(SOON_MS);
  /** Calls the queue from the other process, and lets the workers react. */
  const ask = async <Value>(call: (queue: JobQueue<string>) => Promise<Value>): Promise<Value> => {
    const value = await run.performElsewhere(() => call(others));
    await soon();
    return value;
  };
  const lastRun = (id: string): Run => {
    const found = runs.findLast((each) => each.id === id);
    if (found === undefined) throw new Error(`${id} has not run`);
    return found;
  };
  const inRun = async (id: string, act: (run: Run) => unknown) => {
    await run.perform(() => void act(lastRun(id)));
    await soon();
  };
  let spawned = 0;
  return {
    ...world,
    now,
    runs,
    soon,
    ask,
    lastRun,
    inRun,
    started: () => runs.map(({ id }) => id),
    add: (id: string, data = 'ok', more: JobOptions = {}) => ask((queue) => queue.add(data, { id, ...more })),
    addEach: (ids: readonly string[], data = 'ok', more: JobOptions = {}) =>
      ask((queue) => queue.addBulk(ids.map((id) => ({ id, data, ...more })))),
    finish: (id: string) => inRun(id, ({ finish }) => finish('finished')),
    fail: (id: string) => inRun(id, ({ fail }) => fail(new Error('planned'))),
    stateOf: async (id: string) => (await world.info(id))?.state,
    layout: (path = '/jobs'): number => JSON.parse(run.textAt(path) ?? '{}').jobQueue,
    /** The number of the server's last transaction. */
    zxid: () => run.server.database.lastZxid,
    allow: (path: string, perms: number = Permission.ALL) =>
      run.performElsewhere(() => run.other.setACL(path, [{ perms, id: { scheme: 'world', id: 'anyone' } }])),

    /** Starts a worker in the first client. Resolves to what stops it. */
    async serve(settings: WorkOptions = {}) {
      const stop = await run.perform(() => jobs.work(handler, settings));
      await soon();
      return async () => void (await run.perform(() => stop({ timeoutMs: 0 })));
    },

    /** Starts a worker in a process of its own. Resolves to what kills that. */
    async serveElsewhere(settings: WorkOptions = {}) {
      const process = run.world.spawn(`worker${spawned++}`, { usesPromises: true });
      const client = CuratorFramework.builder()
        .connectString('s1:2181')
        .sessionTimeoutMs(4_000)
        .retryPolicy(new RetryNTimes(3, 100))
        .ensembleTracker(false)
        .ports(process.clientPorts)
        .build();
      await run.perform(() => client.start().blockUntilConnected());
      newJobs(client, options).jobs.work(handler, settings);
      await soon();
      return async () => {
        run.world.kill(process);
        await run.runFor(RECOVERED_MS);
      };
    },

    /** From now on the servers refuse whatever makes the queue larger. */
    fillQuota: (limit: 'count' | 'byte') =>
      run.performElsewhere(async () => {
        const sizes = treeAt(run, '/jobs').map((path) =>
          limit === 'count' ? 1 : Buffer.byteLength(run.textAt(path) ?? ''),
        );
        const usage = sizes.reduce((sum, size) => sum + size);
        const data = `count=-1,bytes=-1=;${limit}HardLimit=${usage}`;
        await run.other.create('/zookeeper/quota/jobs/zookeeper_limits', { parents: true, data });
        await run.other.create('/zookeeper/quota/jobs/zookeeper_stats', { data: 'count=0,bytes=0' });
      }),
  };
}

export async function withLimits(limits: JobLimits) {
  const world = await withFeatures();
  const configure = (next: JobLimits) => world.ask((queue) => queue.configure(next));
  await configure(limits);
  const running = async () => (await world.counts()).running;
  return { ...world, configure, running };
}

/** Records the events about jobs, each as its name and the job's id. */
export function eventsOf(queue: JobQueue<string>): string[] {
  const events: string[] = [];
  for (const name of ['done', 'retrying', 'failed'] as const)
    queue.on(name, (...[{ id }]) => events.push(`${name} ${id}`));
  return events;
}

/** The times between the starts, to the nearest 100 ms. */
export const gapsOf = (runs: readonly Run[]): number[] =>
  runs.slice(1).map(({ at }, index) => Math.round((at - (runs[index] as Run).at) / 100) * 100);

export const invalid = (argument: string) => ({
  name: 'InvalidArgumentError',
  message: expect.stringContaining(argument),
});
