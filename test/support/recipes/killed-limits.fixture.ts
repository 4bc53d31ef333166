/**
 * Three processes work on a queue with limits, stored schedules, cancels and dead letters. They and their server get `kill -9`.
 * The server's transaction log then shows what held after each write, so no check depends on how busy the machine is.
 */
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect } from 'vitest';
import { type CuratorFramework, connect, RetryForever } from 'zookeeper-client-ts';
import { type DeadLetter, type JobInfo, JobQueue } from 'zookeeper-recipes-ts';
import { readPrefixed, readTicket } from '../../../recipes/src/jobs/store/ticket.ts';
import { GuardedProcess } from '../process/guarded-process.fixture.ts';
import type { KillableServer } from './killed-jobs.fixture.ts';
import { type LoggedWrite, readLoggedWrites } from './logged-writes.fixture.ts';

const PROGRAM = fileURLToPath(new URL('limited-worker.js', import.meta.url));
const ROOT = '/limited';
const [PATH, LOG] = [`${ROOT}/jobs`, `${ROOT}/log`];
const MISHAPS = ['kill', 'freeze', 'server', 'stop'] as const;
const PATIENCE = { timeout: 60_000, interval: 50 };
/** Together they have room for twice the limit. */
const CREW = { workers: 3, concurrency: 4 };
const LIMITS = {
  rate: { max: 50, perMs: 1_000 },
  concurrency: 6,
  perKey: { concurrency: 2, rate: { max: 10, perMs: 1_000 }, fair: true },
};
const SCHEDULES = { often: { everyMs: 300 }, 'each second': { cron: '* * * * * *' } };
const QUICK_JOBS = { ofKey: 12, others: 90 };

interface Data {
  /** The job runs until this znode is gone. */
  readonly gate?: string;
  readonly fails?: boolean;
}

type Queue = JobQueue<Data, string>;

/** An id begins with the job's key, if it has one. */
const keyOf = (id: string): string | undefined => /^(key \w+):/.exec(id)?.[1];
const pidOf = (job: JobInfo<Data> | undefined) => (job?.progress as { pid: number } | undefined)?.pid;
const numbersTo = (length: number) => Array.from({ length }, (_, number) => number);

export async function checkLimitsUnderKills(server: KillableServer & { readonly dataDir: string }): Promise<void> {
  await using client = await connect(server.connectString, { sessionTimeoutMs: 30_000, retry: new RetryForever(100) });
  await using jobs: Queue = new JobQueue(client, PATH, { partitions: 16 });
  await using letters = new JobQueue<DeadLetter<Data>>(client, `${ROOT}/letters`);
  await using crew = await newCrew(client, server.connectString);
  await client.ensurePath(LOG);
  await jobs.configure(LIMITS);
  const unused = await pathsBelow(client, PATH);
  for (const [name, timing] of Object.entries(SCHEDULES)) await jobs.setSchedule(name, timing, {});
  for (let count = 0; count < CREW.workers; count++) await crew.start();

  /** How each job must end. */
  const ends = new Map<string, 'done' | 'failed' | 'cancelled'>();
  const add = (ids: readonly string[], data: Data, options = {}) => {
    for (const id of ids) ends.set(id, data.fails ? 'failed' : 'done');
    return jobs.addBulk(ids.map((id) => ({ id, key: keyOf(id), data, ...options })));
  };
  const cancel = async (id: string) => {
    ends.set(id, 'cancelled');
    expect(await jobs.cancel(id), `${id} can be cancelled`).toBe(true);
    await expect(jobs.result(id, { timeoutMs: PATIENCE.timeout })).rejects.toThrow('JobCancelledError');
  };

  for (const mishap of MISHAPS) {
    const gate = await client.create(`${ROOT}/gate-${mishap}`);
    const hold = (ids: readonly string[]) => add(ids, { gate }, { priority: -1 });
    const untilHeld = async (count: number): Promise<string[]> => {
      let ids: string[] = [];
      const read = async () => {
        const running = await jobs.getJobs('running');
        ids = running.filter((job) => job.data?.gate === gate && crew.has(job.worker)).map(({ id }) => id);
        return ids.length;
      };
      await expect.poll(read, { ...PATIENCE, message: `held jobs, at '${mishap}'` }).toBe(count);
      return ids;
    };
    await crew.untilJoined();

    // Three slots are held. Quick jobs pass through the others, as fast as the rates let them.
    const [doomed, followed] = [`key ${mishap}: 0`, `key ${mishap}: 1`];
    await hold([doomed, followed, `key ${mishap}: 2`, `key ${mishap}: 3`, `key ${mishap}: 4`, `${mishap}: first`]);
    const [ofDoomed, ofFollowed] = [follow(jobs, doomed), follow(jobs, followed)];
    await untilHeld(3);
    await expect
      .poll(() => [ofDoomed, ofFollowed].map(({ seen }) => pidOf(seen.at(-1))), PATIENCE)
      .not.toContain(undefined);
    const ofKey = numbersTo(QUICK_JOBS.ofKey).map((number) => `key quick: ${mishap} ${number}`);
    const others = numbersTo(QUICK_JOBS.others).map((number) => `quick ${mishap} ${number}`);
    await Promise.all([add(ofKey, {}), add(others, {}, { priority: 1 })]);
    await add([`key quick: ${mishap} fails`, `${mishap} fails`], { fails: true }, { attempts: 2, retryPauseMs: [20] });
    // It waits for a permit.
    await cancel(`key ${mishap}: 2`);

    if (mishap === 'server') {
      await server.kill().then(() => server.restart());
      await crew.untilJoined();
      await cancel(doomed);
    } else {
      const victim = crew.withPid(pidOf(ofDoomed.seen.at(-1)));
      if (mishap === 'freeze') victim.signal('SIGSTOP');
      else await victim.end(mishap === 'kill' ? 'SIGKILL' : 'SIGTERM');
      // A dead or frozen worker still has its claim, and never reads of the cancel.
      await cancel(doomed);
      if (mishap === 'freeze') victim.signal('SIGCONT');
      else await crew.start();
    }

    // Every slot and both permits of the key can be had again. One more job than that is left waiting.
    await untilHeld(3);
    await Promise.all([...ofKey, ...others].map((id) => jobs.result(id, { timeoutMs: PATIENCE.timeout })));
    await hold(numbersTo(4).map((number) => `${mishap}: more ${number}`));
    const held = await untilHeld(LIMITS.concurrency);
    expect(held.filter(keyOf)).toHaveLength(LIMITS.perKey.concurrency);
    // Only its signal can end this one, and its slot goes to the job that was left.
    await cancel(`${mishap}: first`);
    await untilHeld(LIMITS.concurrency);

    const ticksBefore = await jobs.getSchedules();
    await client.delete(gate);
    expect(await ofFollowed.last).toMatchObject({
      state: 'done',
      result: followed,
      progress: { step: expect.any(Number) },
    });
    expect(await ofDoomed.last).toMatchObject({ state: 'failed', error: { name: 'JobCancelledError' } });
    await Promise.allSettled([...ends.keys()].map((id) => jobs.result(id, { timeoutMs: PATIENCE.timeout })));
    expect(ticksBefore).toHaveLength(Object.keys(SCHEDULES).length);
    for (const { jobId } of ticksBefore) expect(await jobs.result(jobId, { timeoutMs: PATIENCE.timeout })).toBe(jobId);
  }

  for (const name of Object.keys(SCHEDULES)) expect(await jobs.removeSchedule(name)).toBe(true);
  await expect.poll(() => jobs.counts(), PATIENCE).toMatchObject({ waiting: 0, delayed: 0, running: 0 });
  const idsThatEnd = (end: string) => [...ends.keys()].filter((id) => ends.get(id) === end).sort();
  const failed = await jobs.getJobs('failed');
  expect(failed.map(({ id, error }) => `${id}: ${error?.name}`).sort()).toEqual(
    [
      ...idsThatEnd('failed').map((id) => `${id}: Error`),
      ...idsThatEnd('cancelled').map((id) => `${id}: JobCancelledError`),
    ].sort(),
  );
  const lettered = (await letters.getJobs('waiting')).map(({ data }) => data?.id);
  expect(lettered.sort(), 'one letter for each job that has failed, and was not cancelled').toEqual(
    idsThatEnd('failed'),
  );
  await checkCompletions(client, idsThatEnd('done'));

  // A new worker begins by removing what the rates have counted for idle keys, and the cancels for workers that have left.
  await crew.stop();
  await Promise.all([jobs.removeAll('done'), jobs.removeAll('failed')]);
  await crew.start();
  for (const folder of ['seats', 'cancels'])
    await expect.poll(() => client.getChildren(`${PATH}/layout-2/${folder}`), PATIENCE).toEqual([]);
  await crew.stop();
  await expect.poll(() => pathsBelow(client, PATH), { ...PATIENCE, message: 'nothing is left over' }).toEqual(unused);

  checkHistory(await readLoggedWrites(server.dataDir), [...ends.keys()]);
}

/** What `watchJob` yields. */
function follow(jobs: Queue, id: string) {
  const seen: JobInfo<Data, string>[] = [];
  const last = (async () => {
    for await (const job of jobs.watchJob(id)) seen.push(job);
    return seen.at(-1);
  })().catch((error: unknown) => error);
  return { seen, last };
}

/** The log has the writes of the handlers, also of those that fail or were cancelled, if the queue lets them through. */
async function checkCompletions(client: CuratorFramework, ids: readonly string[]): Promise<void> {
  const read = async (name: string): Promise<{ id: string; schedule?: string; tick: number }> =>
    JSON.parse(String((await client.getData(`${LOG}/${name}`)).data));
  const log = await Promise.all((await client.getChildren(LOG)).sort().map(read));
  const completed = log.filter(({ schedule }) => schedule === undefined).map(({ id }) => id);
  expect(completed.sort(), 'each job that is done has written once').toEqual(ids);
  for (const name of Object.keys(SCHEDULES)) {
    const ticks = log.filter(({ schedule }) => schedule === name).map(({ tick }) => tick);
    expect(ticks.length, `the ticks of '${name}'`).toBeGreaterThanOrEqual(MISHAPS.length);
    expect(ticks, `no tick of '${name}' runs twice`).toEqual([...new Set(ticks)].sort((a, b) => a - b));
  }
}

/** Replays the tickets and claims of the queue. */
function checkHistory(writes: readonly LoggedWrite[], ids: readonly string[]): void {
  /** By their paths. */
  const unfinished = new Map<string, { readonly id: string; readonly isClaim: boolean }>();
  const schedules = new Set<string>();
  const starts: { readonly id: string; readonly time: number }[] = [];
  const ended: string[] = [];
  const most = { claims: 0, ofOneKey: 0 };
  for (const { time, changes } of writes) {
    for (const { kind, path } of changes.filter((change) => change.path.startsWith(`${PATH}/`))) {
      const [folder = '', ...below] = path.slice(PATH.length + 1).split('/');
      const name = below.at(-1) ?? '';
      if (below[0] === 'schedules' && below.length === 2) schedules[kind === 'create' ? 'add' : 'delete'](name);
      const id = (folder === 'waiting' || folder === 'blocked' ? readTicket(name) : readPrefixed(name))?.id;
      if (id === undefined || !/^(waiting|blocked|delayed|running|done|failed)$/.test(folder)) continue;
      if (kind === 'delete') unfinished.delete(path);
      else if (folder === 'done' || folder === 'failed') ended.push(id);
      else unfinished.set(path, { id, isClaim: folder === 'running' });
      if (kind === 'create' && folder === 'running') starts.push({ id, time });
    }
    const jobs = [...unfinished.values()];
    const keys = jobs.filter(({ isClaim }) => isClaim).map(({ id }) => keyOf(id));
    most.claims = Math.max(most.claims, keys.length);
    for (const key of keys)
      if (key) most.ofOneKey = Math.max(most.ofOneKey, keys.filter((each) => each === key).length);
    const owners = jobs.flatMap(({ id }) => /^(.*)@/.exec(id)?.[1] ?? []);
    expect([owners.length, new Set(owners).size], 'each schedule has one job').toEqual([
      schedules.size,
      schedules.size,
    ]);
  }
  expect(most).toEqual({ claims: LIMITS.concurrency, ofOneKey: LIMITS.perKey.concurrency });
  expect(ended.filter((id) => !id.includes('@')).sort(), 'each job ends once').toEqual(ids.toSorted());
  expect(new Set(ended).size, 'so does each tick').toBe(ended.length);

  // A busy machine can hold up any worker with as many starts in flight as it has room for.
  const ofKey = starts.filter(({ id }) => keyOf(id) === 'key quick');
  expect(excessOf(starts, LIMITS.rate), 'starts beyond the rate').toBeLessThanOrEqual(CREW.workers * CREW.concurrency);
  expect(excessOf(ofKey, LIMITS.perKey.rate), 'starts beyond the rate of a key').toBeLessThanOrEqual(
    LIMITS.perKey.concurrency,
  );
}

/** The most starts that any window has beyond (window + 100 ms) / interval + 1. */
function excessOf(starts: readonly { readonly time: number }[], { max, perMs }: typeof LIMITS.rate): number {
  const allowedIn = (windowMs: number) => ((windowMs + 100) * max) / perMs + 1;
  const excesses = starts.map((first, from) =>
    Math.max(...starts.slice(from).map((last, index) => index + 1 - allowedIn(last.time - first.time))),
  );
  return Math.max(...excesses);
}

async function newCrew(client: CuratorFramework, connectString: string) {
  const folder = await mkdtemp(join(tmpdir(), 'killed-limits-'));
  const output = join(folder, 'output');
  const started: GuardedProcess[] = [];
  const living = () => started.filter(({ hasExited }) => !hasExited);
  /** @param worker its `host:pid` */
  const has = (worker: string | undefined) => living().some(({ pid }) => worker?.endsWith(`:${pid}`));
  const members = async () => {
    const names = await client.getChildren(`${PATH}/workers`);
    const znodes = await Promise.all(names.map((name) => client.getData(`${PATH}/workers/${name}`)));
    return znodes.filter(({ data }) => has(String(data))).length;
  };
  return {
    has,
    withPid: (pid: number | undefined) => living().find((each) => each.pid === pid) as GuardedProcess,
    async start() {
      const command = [process.execPath, PROGRAM, connectString, ROOT, `${CREW.concurrency}`];
      started.push(await GuardedProcess.start(command, output));
    },
    async untilJoined() {
      const read = async () => ({ members: await members(), output: await readFile(output, 'utf8') });
      await expect.poll(read, PATIENCE).toMatchObject({ members: CREW.workers });
    },
    stop: () => Promise.all(living().map((worker) => worker.end('SIGTERM'))),
    async [Symbol.asyncDispose]() {
      await Promise.all(started.map((worker) => worker.end('SIGKILL')));
      await rm(folder, { recursive: true });
    },
  };
}

async function pathsBelow(client: CuratorFramework, path: string): Promise<string[]> {
  const names = (await client.getChildren(path)).sort();
  const below = await Promise.all(names.map((name) => pathsBelow(client, `${path}/${name}`)));
  return names.flatMap((name, index) => [name, ...(below[index] ?? []).map((each) => `${name}/${each}`)]);
}
