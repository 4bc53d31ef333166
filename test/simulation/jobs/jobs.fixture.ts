/** A job queue of texts at `/jobs`, on a simulated server. */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { JobQueue, type JobQueueOptions } from 'zookeeper-recipes-ts';
import type { ClientWorld } from '../../support/client/client-world.fixture.ts';
import { type ConnectedOptions, connected } from '../../support/recipes/clients.fixture.ts';

export const NO_JOBS = { waiting: 0, delayed: 0, dependent: 0, running: 0, failed: 0, done: 0 };

const unused = () => undefined;
export const SILENT = { debug: unused, info: unused, warn: unused, error: unused };

/** @returns also what the queue has told nobody else */
export function newJobs(client: CuratorFramework, options: JobQueueOptions<string> = {}, path = '/jobs') {
  const jobs = new JobQueue<string>(client, path, { partitions: 4, ...options });
  const errors: unknown[] = [];
  jobs.on('error', (error) => errors.push(error));
  return { jobs, errors };
}

/** `jobs` belongs to the client that faults strike, and `others` to the other one. */
export async function withJobs(options: JobQueueOptions<string> = {}, world: ConnectedOptions = {}) {
  const run = await connected({ logger: SILENT, ...world });
  const sleep = (ms: number) => new Promise<void>((resolve) => run.other.clock.after(ms, resolve));
  const { jobs: others } = newJobs(run.other, options);
  const counts = () => run.performElsewhere(() => others.counts());
  const info = (id: string) => run.performElsewhere(() => others.getJob(id));
  return { run, ...newJobs(run.client, options), others, sleep, counts, info };
}

/** The paths at and below a znode, parents first. */
export function treeAt(run: ClientWorld, path: string): string[] {
  return run.textAt(path) === undefined
    ? []
    : [path, ...run.childrenAt(path).flatMap((name) => treeAt(run, `${path}/${name}`))];
}

/** A promise that never settles. */
export const forever = (): Promise<never> => new Promise(() => undefined);
