/** Three processes work on a job queue. They and their server get `kill -9`, and each job must be completed once. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect } from 'vitest';
import { connect, RetryForever } from 'zookeeper-client-ts';
import { JobQueue } from 'zookeeper-recipes-ts';
import { GuardedProcess } from '../process/guarded-process.fixture.ts';

const PROGRAM = fileURLToPath(new URL('job-worker.js', import.meta.url));
const [PATH, LOG] = ['/killed/jobs', '/killed/log'];
const MISHAPS = ['kill', 'freeze', 'server', 'kill', 'stop'] as const;
const JOBS_IN_BATCH = 100;
const PATIENCE = { timeout: 60_000, interval: 10 };

export interface KillableServer {
  readonly connectString: string;
  kill(): Promise<void>;
  restart(): Promise<void>;
}

const toJob = (number: number) => ({
  id: `${number}`,
  key: number % 2 === 0 ? `key ${number % 6}` : undefined,
  delayMs: number % 9 === 0 ? 100 : 0,
  priority: number % 3,
  data: { workMs: number % 2 === 0 ? 20 : 150, hasFollowUp: number % 5 === 0, failsOnce: number % 7 === 0 },
});

export async function checkJobsUnderKills(server: KillableServer): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'killed-jobs-'));
  await using client = await connect(server.connectString, { sessionTimeoutMs: 30_000, retry: new RetryForever(100) });
  await using jobs = new JobQueue(client, PATH);
  const workers: GuardedProcess[] = [];
  const start = async () => {
    const command = [process.execPath, PROGRAM, server.connectString, PATH, LOG];
    workers.push(await GuardedProcess.start(command, join(folder, 'output')));
  };
  const members = async () => (await client.getChildren(`${PATH}/workers`).catch(() => [])).length;
  const all: ReturnType<typeof toJob>[] = [];
  const addBatch = async () => {
    const batch = Array.from({ length: JOBS_IN_BATCH }, (_, index) => toJob(all.length + index));
    all.push(...batch);
    await jobs.addBulk(batch);
  };
  /** While a busy machine holds up one worker, or this test, the other processes can finish a whole batch. */
  const feedAndCountRunning = async () => {
    const { waiting, running } = await jobs.counts();
    if (waiting === 0) await addBatch();
    return running;
  };
  try {
    await client.ensurePath(LOG);
    for (let count = 0; count < 3; count++) await start();
    for (const mishap of MISHAPS) {
      await expect.poll(members, PATIENCE).toBe(3);
      await addBatch();
      // Two workers can't hold so many, so the victim is at work.
      await expect.poll(feedAndCountRunning, PATIENCE).toBeGreaterThan(8);
      const victim = workers.find(({ hasExited }) => !hasExited) as GuardedProcess;
      if (mishap === 'server') await server.kill().then(() => server.restart());
      else {
        if (mishap === 'freeze') victim.signal('SIGSTOP');
        else await victim.end(mishap === 'kill' ? 'SIGKILL' : 'SIGTERM');
        await expect.poll(members, PATIENCE).toBe(2);
        if (mishap === 'freeze') victim.signal('SIGCONT');
        else await start();
      }
    }
    const ids = all.flatMap(({ id, data }) => (data.hasFollowUp ? [id, `after ${id}`] : [id]));
    const counts = { waiting: 0, delayed: 0, dependent: 0, running: 0, failed: 0, done: ids.length };
    await expect.poll(() => jobs.counts(), PATIENCE).toEqual(counts);

    const names = (await client.getChildren(LOG)).sort();
    const read = async (name: string): Promise<{ id: string; key?: string; token: string }> =>
      JSON.parse(String((await client.getData(`${LOG}/${name}`)).data));
    const log = await Promise.all(names.map(read));
    expect(log.map(({ id }) => id).sort(), 'each job and follow-up is completed once').toEqual(ids.sort());
    for (const key of ['key 0', 'key 2', 'key 4']) {
      const entries = log.filter((entry) => entry.key === key);
      expect(entries.map(({ id }) => id)).toEqual(all.filter((job) => job.key === key).map(({ id }) => id));
      expect(entries.filter(({ token }, at) => BigInt(token) <= BigInt(entries[at - 1]?.token ?? 0))).toEqual([]);
    }
    const done = await jobs.getJobs('done', { limit: 10_000 });
    expect(done.filter(({ id, result }) => result !== id)).toEqual([]);
    expect(done.filter(({ crashes }) => crashes > 0).length, 'a kill has interrupted a job').toBeGreaterThan(0);
  } finally {
    await Promise.all(workers.map((worker) => worker.end('SIGKILL')));
    await rm(folder, { recursive: true });
  }
}
