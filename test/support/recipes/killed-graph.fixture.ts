/** Three processes add and run one graph in two queues. They get `kill -9` in turn, and so does their server, once. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect } from 'vitest';
import { connect, RetryForever } from 'zookeeper-client-ts';
import { JobQueue } from 'zookeeper-recipes-ts';
import { GuardedProcess } from '../process/guarded-process.fixture.ts';
import { combine, GRAPH, LOG, PATHS, queueOf } from './graph.ts';
import type { KillableServer } from './killed-jobs.fixture.ts';

const PROGRAM = fileURLToPath(new URL('graph-process.js', import.meta.url));
/** A process is killed after each so many jobs. */
const JOBS_BETWEEN_KILLS = 100;
const PATIENCE = { timeout: 60_000, interval: 10 };

export async function checkGraphUnderKills(server: KillableServer): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'killed-graph-'));
  await using client = await connect(server.connectString, { sessionTimeoutMs: 30_000, retry: new RetryForever(100) });
  const processes: GuardedProcess[] = [];
  const start = async () =>
    processes.push(
      await GuardedProcess.start([process.execPath, PROGRAM, server.connectString], join(folder, 'output')),
    );
  const completed = async () => (await client.checkExists(LOG))?.numChildren;
  try {
    await client.ensurePath(LOG);
    for (let count = 0; count < 3; count++) await start();
    for (let jobs = JOBS_BETWEEN_KILLS; jobs < GRAPH.length; jobs += JOBS_BETWEEN_KILLS) {
      await expect.poll(completed, PATIENCE).toBeGreaterThan(jobs);
      await processes.shift()?.end('SIGKILL');
      if (jobs === 3 * JOBS_BETWEEN_KILLS) await server.kill().then(() => server.restart());
      await start();
    }
    await expect.poll(completed, PATIENCE).toBe(GRAPH.length);

    const expected: string[] = [];
    for (const [number, inputs] of GRAPH.entries())
      expected.push(
        combine(
          number,
          inputs.map((input) => expected[input]),
        ),
      );
    const queues = PATHS.map((path) => new JobQueue(client, path));
    const jobs = await Promise.all(GRAPH.map((_, number) => queues[queueOf(number)]?.getJob(`${number}`)));
    expect(jobs.map((job) => job?.result)).toEqual(expected);
    expect(jobs.filter((job) => job?.crashes).length, 'a kill has interrupted a job').toBeGreaterThan(0);
    const folders = PATHS.flatMap((path) =>
      ['inputs', 'countdowns', 'outputs', 'notices'].map((name) => `${path}/layout-3/${name}`),
    );
    const leftovers = async () => (await Promise.all(folders.map((path) => client.getChildren(path)))).flat();
    await expect.poll(leftovers, PATIENCE).toEqual([]);
  } finally {
    await Promise.all(processes.map((each) => each.end('SIGKILL')));
    await rm(folder, { recursive: true });
  }
}
