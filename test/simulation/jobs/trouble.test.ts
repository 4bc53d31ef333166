/** A job's trouble stays with that job: its rivals, its permissions, and its crashes. */
import { describe, expect, it } from 'vitest';
import { type CuratorFramework, Permission } from 'zookeeper-client-ts';
import type { Job, JobOptions, JobQueue, WorkOptions } from 'zookeeper-recipes-ts';
import type { ClientWorld } from '../../support/client/client-world.fixture.ts';
import { moreClients, numbers } from '../../support/recipes/queue.fixture.ts';
import { forever, NO_JOBS, newJobs, withJobs } from './jobs.fixture.ts';

describe('while a quick producer replaces one job all the time', () => {
  /** The first client's replies take 10 ms longer. */
  async function contested(hot: JobOptions) {
    const stage = await withJobs();
    const { run, others } = stage;
    await run.perform(() => stage.jobs.add('first', { id: 'first', key: hot.key }));
    run.world.network.shape('s1', 'c1', { delayMs: [10, 10] });
    const rivalry = { replaced: 0 };
    void run.world.running('c2')?.act(async () => {
      for (; ; rivalry.replaced++) await others.add('hot', { id: 'hot', ifKnown: 'replace', ...hot });
    });
    await run.runFor(100);
    return { ...stage, rivalry };
  }

  it.each([{}, { key: 'k' }])(
    'a slow worker runs it (%o) again and again, and its other jobs at once',
    { tags: ['long'] },
    async (hot) => {
      const { run, jobs, others, errors, sleep, rivalry } = await contested(hot);
      const starts = new Map<string, number[]>();
      const note = (data: string) => starts.set(data, [...(starts.get(data) ?? []), run.world.nowMs]);
      jobs.work(({ data }) => note(data) && sleep(20), { concurrency: 4 });
      await run.runFor(500);
      for (const data of numbers(20)) {
        await run.performElsewhere(() => others.add(data));
        await run.runFor(250);
        expect([data, starts.has(data)]).toEqual([data, true]);
      }
      expect([starts.get('hot')?.length ?? 0, rivalry.replaced].map((count) => count > 8)).toEqual([true, true]);
      expect(errors).toEqual([]);
    },
  );

  it.each<[string, (jobs: JobQueue<string>) => Promise<unknown>]>([
    ['replace', (jobs) => jobs.add('mine', { id: 'hot', ifKnown: 'replace' })],
    ['add', (jobs) => jobs.add('mine', { id: 'hot' })],
    ['remove', (jobs) => jobs.remove('hot')],
    ['promote', (jobs) => jobs.promote('hot')],
  ])('a slow call of %s ends soon, and holds up no other job', async (_, call) => {
    const { run, jobs } = await contested({ delayMs: 60_000 });
    const begunAt = run.world.nowMs;
    await run.perform(() => Promise.all([call(jobs), jobs.add('other')]));
    expect(run.world.nowMs - begunAt).toBeLessThan(1_000);
  });
});

it('slow producers that each contest another job all get their turn', async () => {
  const { run, others } = await withJobs();
  const replace = (jobs: JobQueue<string>, n: number) =>
    jobs.add('', { id: `${n}`, ifKnown: 'replace', delayMs: 60_000 });
  const slow = (await moreClients(run, 4)).map((client) => newJobs(client).jobs);
  for (const [n] of slow.entries()) run.world.network.shape('s1', `more${n}`, { delayMs: [10 + 5 * n, 10 + 5 * n] });
  const lastEnds = slow.map(() => run.world.nowMs);
  let longestMs = 0;
  for (const [n, jobs] of slow.entries()) {
    void run.world.running('c2')?.act(async () => {
      for (;;) await replace(others, n);
    });
    void run.world.running(`more${n}`)?.act(async () => {
      for (; ; lastEnds[n] = run.world.nowMs) await replace(jobs, n);
    });
  }
  for (let step = 0; step < 50; step++) {
    await run.runFor(100);
    longestMs = Math.max(longestMs, run.world.nowMs - Math.min(...lastEnds));
  }
  expect(longestMs).toBeLessThan(2_000);
});

it('a change that gives way holds up only the later changes of its job, key and bulk', async () => {
  const { run, jobs, info } = await withJobs();
  await run.perform(() => jobs.add('', { id: 'hot' }));
  const askedAt = (await run.performElsewhere(() => run.other.setData('/jobs/keys', ''))).mtime;
  const request = {
    by: 'a client that has frozen since',
    since: askedAt,
    until: askedAt + 500,
    subjects: ['jobs/hot'],
  };
  await run.performElsewhere(() => run.other.setData('/jobs/keys', JSON.stringify([request])));
  const hot = { data: 'first', id: 'hot', ifKnown: 'replace', key: 'k' } as const;
  await run.perform(() =>
    Promise.all([
      jobs.addBulk([hot, { data: '', id: 'bulk' }]),
      jobs.add('', { id: 'key', key: 'k' }),
      jobs.add('second', { id: 'hot', ifKnown: 'replace' }),
      jobs.add('', { id: 'free' }),
    ]),
  );
  const stored = [await info('hot'), await info('bulk'), await info('key'), await info('free')];
  expect(stored.map((job) => Number(job?.addedAt) - askedAt >= 500)).toEqual([true, true, true, false]);
  expect(stored[0]?.data).toBe('second');
});

describe('a job that the worker may not', () => {
  const allow = (run: ClientWorld, path: string, perms: number) =>
    run.performElsewhere(() => run.other.setACL(path, [{ perms, id: { scheme: 'world', id: 'anyone' } }]));

  it.each([
    ['read', Permission.ADMIN, 0],
    ['write', Permission.ADMIN | Permission.READ, 1],
  ])('%s is reported and set aside, until that changes', async (_, perms, runs) => {
    const { run, jobs, others, errors, sleep, counts } = await withJobs();
    await run.performElsewhere(() => others.addBulk(['long', ...numbers(5), 'last'].map((id) => ({ data: id, id }))));
    for (const id of numbers(5)) await allow(run, `/jobs/jobs/${id}`, perms);
    const ran: string[] = [];
    jobs.work(({ id }) => ran.push(id) && sleep(id === 'long' ? 3_000 : 0), { concurrency: 2 });
    await run.runFor(4_000);
    const reported = errors.length;
    await run.runFor(60_000);
    expect(ran.sort()).toEqual([...(runs ? numbers(5) : []), 'last', 'long']);
    expect(await counts()).toEqual({ ...NO_JOBS, waiting: 5, done: 2 });
    expect([reported >= 5, errors]).toMatchObject([true, Array(reported).fill({ code: 'NO_AUTH' })]);
    for (const id of numbers(5)) await allow(run, `/jobs/jobs/${id}`, Permission.ALL);
    await run.runFor(6_000);
    expect(await counts()).toEqual({ ...NO_JOBS, done: 7 });
  });

  it('read returns from a worker that has died', async () => {
    const { run, jobs, others, counts } = await withJobs();
    await run.performElsewhere(() => others.add('a', { id: 'a' }));
    await serve(run, (client) => newJobs(client).jobs.work(() => die(run, client)), 1);
    await allow(run, '/jobs/jobs/a', Permission.ADMIN);
    jobs.work(() => undefined);
    await run.runFor(5_000);
    expect(await counts()).toEqual({ ...NO_JOBS, waiting: 1 });
  });

  it('take, because its ticket has a child, holds up no other', async () => {
    const { run, jobs, others, errors, counts } = await withJobs({ partitions: 1 });
    await run.performElsewhere(() => others.addBulk(numbers(3).map((data) => ({ data }))));
    await run.performElsewhere(() => run.other.create(`/jobs/waiting/0/${run.childrenAt('/jobs/waiting/0')[0]}/child`));
    jobs.work(() => undefined);
    await run.runFor(1_000);
    expect([await counts(), errors]).toMatchObject([{ waiting: 1, done: 2 }, [{ code: 'NOT_EMPTY' }]]);
  });
});

const names = new WeakMap<CuratorFramework, string>();

function die(run: ClientWorld, client: CuratorFramework): Promise<never> {
  const process = run.world.running(names.get(client) ?? '');
  if (process !== undefined) run.world.at(run.world.nowMs, () => run.world.kill(process));
  return forever();
}

/** Before a job's last crash, a new worker waits half a second for a witness of an outage. */
async function untilRecovered(run: ClientWorld): Promise<void> {
  const [claim = ''] = run.childrenAt('/jobs/running');
  await run.runUntil(() => !run.childrenAt('/jobs/running').includes(claim), 600);
}

/** Runs a service in one process after the other, each until it dies or for a minute. Resolves to the deaths. */
async function serve(run: ClientWorld, service: (client: CuratorFramework) => unknown, livesMax = 30): Promise<number> {
  const clients = await moreClients(run, livesMax);
  for (const [deaths, client] of clients.entries()) {
    names.set(client, `more${deaths}`);
    const process = run.world.running(`more${deaths}`);
    void process?.act(() => void service(client));
    await run.runUntil(() => process?.state === 'dead', 60_000);
    if (process?.state !== 'dead') return deaths;
    await run.runFor(11_000);
  }
  return livesMax;
}

describe('crashes', { tags: ['long'] }, () => {
  it.each<[string, { killMs: number; queues: string[] } & WorkOptions]>([
    ['in one queue', { killMs: 50, queues: ['/a'] }],
    ['in another queue of the process', { killMs: 50, queues: ['/a', '/b'] }],
    ['with maxCrashes 1', { killMs: 50, queues: ['/a', '/b'], maxCrashes: 1 }],
    ['that take their time', { killMs: 5_000, queues: ['/a'] }],
  ])('of several killers %s fail no healthy job', async (_, { killMs, queues, ...options }) => {
    const { run, sleep } = await withJobs();
    const producers = queues.map((path) => newJobs(run.other, {}, path).jobs);
    for (const [index, queue] of producers.entries()) {
      const toJob = (id: string) => ({ id, data: index === 0 && Number(id) % 4 === 1 ? 'killer' : 'healthy' });
      await run.performElsewhere(() => queue.addBulk(numbers(12).map(toJob)));
    }
    await serve(run, (client) => {
      const handler = async ({ data }: Job<string>) => {
        await sleep(data === 'killer' ? killMs : killMs + 250);
        if (data === 'killer') await die(run, client);
      };
      for (const path of queues) newJobs(client, {}, path).jobs.work(handler, { concurrency: 6, ...options });
    });
    const counts = await run.performElsewhere(() => Promise.all(producers.map((queue) => queue.counts())));
    expect(counts).toEqual(
      [
        { ...NO_JOBS, failed: 3, done: 9 },
        { ...NO_JOBS, done: 12 },
      ].slice(0, queues.length),
    );
    const failed = await run.performElsewhere(() => producers[0]?.getJobs('failed'));
    expect(failed?.map(({ data }) => data)).toEqual(Array(3).fill('killer'));
  });

  it.each([1, 3])('of a killer that is alone end with the one that maxCrashes %i names', async (maxCrashes) => {
    const { run, others } = await withJobs();
    await run.performElsewhere(() => others.add('killer'));
    const work = (client: CuratorFramework) =>
      newJobs(client).jobs.work(() => die(run, client), { concurrency: 4, maxCrashes });
    expect(await serve(run, work, 5)).toBe(maxCrashes);
  });

  it.each(['suspect', 'neighbour'])('let a %s that never ends stop its process only for a moment', async (endless) => {
    const { run, jobs, others, sleep } = await withJobs();
    await run.performElsewhere(() => others.add('suspect'));
    await serve(run, (client) => newJobs(client).jobs.work(() => die(run, client)), 2);
    const { jobs: beside } = newJobs(run.client, {}, '/beside');
    beside.work(({ data }) => (data === endless ? forever() : sleep(10)), { concurrency: 2 });
    await run.perform(() => beside.add('neighbour'));
    await run.runFor(100);
    let starts = 0;
    jobs.work(({ data }) => ++starts && data === endless && forever());
    await untilRecovered(run);
    await run.runFor(100);
    await run.perform(async () => (await beside.add('quick')).result({ timeoutMs: 2_000 }));
    await run.runFor(500);
    expect(starts).toBe(1);
  });

  it('hold up no other queue once the worker of a waiting suspect has closed', async () => {
    const { run, jobs, others } = await withJobs();
    await run.performElsewhere(() => others.add('suspect'));
    await serve(run, (client) => newJobs(client).jobs.work(() => die(run, client)), 2);
    const started: string[] = [];
    const handler = ({ data }: Job<string>) => started.push(data) && forever();
    const { jobs: beside } = newJobs(run.client, {}, '/beside');
    beside.work(handler, { concurrency: 2 });
    await run.perform(() => beside.add('neighbour'));
    await run.runFor(100);
    const stop = jobs.work(handler);
    await untilRecovered(run);
    await run.runFor(100);
    await run.perform(() => beside.add('next'));
    await run.runFor(100);
    expect(started).toEqual(['neighbour']);
    await run.perform(() => stop());
    await run.runFor(100);
    expect(started).toEqual(['neighbour', 'next']);
  });

  it('do not fail a suspect whose work is done, and whose ending is not stored yet', async () => {
    const { run, others, info } = await withJobs();
    await run.performElsewhere(() => others.addBulk(['suspect', 'next'].map((id) => ({ data: id, id, key: 'k' }))));
    await run.performElsewhere(() => newJobs(run.other, {}, '/beside').jobs.add('killer'));
    await serve(run, (client) => newJobs(client).jobs.work(() => die(run, client)), 2);
    run.world.network.shape('s1', 'c1', { delayMs: [10, 10] });
    const { jobs: beside } = newJobs(run.client, {}, '/beside');
    const states: unknown[] = [];
    newJobs(run.client).jobs.work(async ({ id }) => {
      if (id !== 'suspect') return;
      beside.work(() => void states.push(run.childrenAt('/jobs/running').some((name) => name.endsWith('suspect'))));
      await new Promise<void>((resolve) => run.client.clock.after(500, resolve));
      // The ending must then read the line of its key anew.
      await others.remove('next');
    });
    await run.runFor(3_000);
    expect([states, await info('suspect')]).toMatchObject([[false], { state: 'done' }]);
  });

  it('let the suspects of two queues take turns', async () => {
    const { run, sleep } = await withJobs();
    const paths = ['/a', '/b'];
    for (const path of paths)
      await run.performElsewhere(() =>
        newJobs(run.other, {}, path).jobs.addBulk(numbers(4).map(() => ({ data: path }))),
      );
    const options = { concurrency: 4, maxCrashes: 2 };
    const crash = (client: CuratorFramework) => () => sleep(100).then(() => die(run, client));
    await serve(run, (client) => paths.map((path) => newJobs(client, {}, path).jobs.work(crash(client), options)), 1);
    const ran: string[] = [];
    for (const path of paths)
      newJobs(run.client, {}, path).jobs.work(({ data }) => ran.push(data) && sleep(1_700), options);
    await run.runFor(20_000);
    expect([ran.length, new Set(ran.slice(0, 3)).size]).toEqual([8, 2]);
  });

  it('are not counted for an outage by a process that has started since', async () => {
    const { run, jobs, others, info } = await withJobs();
    await run.performElsewhere(() => others.add('a', { id: 'a' }));
    const [client] = await moreClients(run, 1);
    if (client === undefined) throw new Error('no client');
    newJobs(client).jobs.work(forever);
    await run.runFor(500);
    const stop = jobs.work(forever);
    await run.runFor(500);
    for (const name of ['c1', 'more0']) run.world.network.block('s1', name);
    await run.runFor(5_000);
    run.world.network.unblock('s1', 'c1');
    await run.runUntil(() => run.client.connected, 10_000);
    await run.runFor(1_000);
    await run.perform(() => stop());
    others.work(() => undefined);
    await run.runFor(20_000);
    expect(await info('a')).toMatchObject({ state: 'done', crashes: 0 });
  });

  it.each([0, 10])('fail no job for a new worker that is there before the witness, %i ms away', async (delayMs) => {
    const { run, jobs, others, info } = await withJobs();
    await run.performElsewhere(() => others.add('a', { id: 'a' }));
    let starts = 0;
    jobs.work(({ signal }) => ++starts > 1 || new Promise((resolve) => signal.addEventListener('abort', resolve)));
    await run.runFor(500);
    // The server still hears the witness, so it keeps the session as it does over a restart. The witness closes it on its return.
    const { sessionId } = run.client;
    const { network } = run.world;
    network.block('s1', 'c1');
    await run.runUntil(() => run.states.includes('LOST'), 10_000);
    others.work(() => undefined, { maxCrashes: 1 });
    await run.runFor(100);
    expect(run.hasSession(sessionId)).toBe(true);
    network.shape('s1', 'c1', { delayMs: [delayMs, delayMs] });
    network.unblock('s1', 'c1');
    await run.runFor(10_000);
    expect(await info('a')).toMatchObject({ state: 'done', crashes: 0 });
  });

  it('are counted at once by a new worker if the job has some left', async () => {
    const { run, jobs, others, info } = await withJobs();
    await run.performElsewhere(() => others.add('a', { id: 'a' }));
    const [client] = await moreClients(run, 1);
    names.set(client, 'more0');
    newJobs(client).jobs.work(() => die(run, client));
    await run.runFor(20_000);
    jobs.work(() => undefined);
    await run.runFor(200);
    expect(await info('a')).toMatchObject({ state: 'done', crashes: 1 });
  });

  it('are counted at once by a worker that has been connected since the job began', async () => {
    const { run, jobs, others, info } = await withJobs();
    await run.performElsewhere(() => others.add('busy'));
    jobs.work(forever, { maxCrashes: 1 });
    await run.runFor(100);
    await run.performElsewhere(() => others.add('a', { id: 'a' }));
    const [client] = await moreClients(run, 1);
    const process = run.world.running('more0');
    if (client === undefined || process === undefined) throw new Error('no client');
    const { sessionId } = client;
    newJobs(client).jobs.work(forever);
    await run.runFor(500);
    run.world.kill(process);
    await run.runUntil(() => !run.hasSession(sessionId), 20_000);
    await run.runFor(100);
    expect(await info('a')).toMatchObject({ state: 'waiting', crashes: 1 });
  });

  it('are not counted for outages of the servers', async () => {
    const { run, jobs, others, info } = await withJobs();
    await run.performElsewhere(() => others.add('a', { id: 'a' }));
    let starts = 0;
    const interrupted = (signal: AbortSignal) =>
      new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
    jobs.work(({ signal }) => ++starts > 4 || interrupted(signal));
    for (let outage = 1; outage <= 4; outage++) {
      await run.runUntil(() => starts === outage, 10_000);
      run.world.network.block('s1', 'c1');
      await run.runFor(5_000);
      run.world.network.unblock('s1', 'c1');
    }
    await run.runFor(10_000);
    expect(await info('a')).toMatchObject({ state: 'done', crashes: 0 });
  });

  it('are counted for a job that blocks its process beyond the session', async () => {
    const { run, others, info } = await withJobs();
    await run.performElsewhere(() => others.add('a', { id: 'a' }));
    const [client] = await moreClients(run, 1);
    const process = run.world.running('more0');
    if (client === undefined || process === undefined) throw new Error('no client');
    newJobs(client).jobs.work(({ signal }) => {
      run.world.at(run.world.nowMs, () => run.world.freeze(process));
      run.world.at(run.world.nowMs + 15_000, () => run.world.thaw(process));
      return new Promise((resolve) => signal.addEventListener('abort', resolve));
    });
    await run.runFor(80_000);
    expect(await info('a')).toMatchObject({ state: 'failed', crashes: 3 });
  });
});
