/** What `add` stores, and in which order jobs then run. */
import { describe, expect, it, vi } from 'vitest';
import { UnimplementedError } from 'zookeeper-client-ts';
import { bytes, DistributedQueue, JobQueue, string } from 'zookeeper-recipes-ts';
import { numbers } from '../../support/recipes/queue.fixture.ts';
import type { MessageFault } from '../../support/simulator/message-faults.ts';
import { NO_JOBS, newJobs, withJobs } from './jobs.fixture.ts';

describe('the order of jobs', () => {
  it('one worker runs jobs by priority, then by age, across partitions', async () => {
    const { run, jobs } = await withJobs();
    const priorities = [0, 5, -1, 0, 5, -2_097_152, 0, 2_097_152, 0];
    await run.perform(() => jobs.addBulk(priorities.map((priority, at) => ({ data: `${at}`, priority }))));
    const seen: string[] = [];
    jobs.work(({ data }) => void seen.push(data));
    await run.runFor(1000);
    expect(seen.join('')).toBe('520368147');
  });

  it('a delay counts by the clock of the servers, whatever the clients think', async () => {
    const { run, jobs, others, counts } = await withJobs();
    run.world.running('c1')?.clock.jumpWallClock(-3_600_000);
    run.world.running('c2')?.clock.jumpWallClock(3_600_000);
    const startedAt: number[] = [];
    others.work(() => void startedAt.push(run.world.nowMs));
    const addedAt = run.world.nowMs;
    await run.perform(() => jobs.add('later', { delayMs: 20_000 }));
    expect(await counts()).toEqual({ ...NO_JOBS, delayed: 1 });
    await run.runFor(21_000);
    expect(startedAt.map((at) => Math.floor((at - addedAt) / 200))).toEqual([100]);
  });

  it.each(['the add', 'an earlier add'])('an outage that holds up %s does not lengthen the delay', async (held) => {
    const { run, jobs, info } = await withJobs();
    const add = () => jobs.add('later', { id: 'id', delayMs: 5000 });
    if (held === 'an earlier add') await run.perform(() => jobs.add('first'));
    run.wire.refuses = true;
    run.world.network.block('c1', 's1');
    const adding = held === 'the add' ? add() : jobs.add('earlier').then(add);
    await run.runFor(2000);
    run.wire.refuses = false;
    run.world.network.unblock('c1', 's1');
    await run.perform(() => adding);
    const job = await info('id');
    expect(Math.floor((Number(job?.dueAt) - Number(job?.addedAt)) / 100)).toBe(50);
  });

  it('a delayed job follows a step of the clock of the servers', async () => {
    const { run, jobs, counts } = await withJobs();
    jobs.work(() => undefined);
    await run.perform(() =>
      jobs.addBulk([
        { data: 'a', delayMs: 3_600_000 },
        { data: 'b', delayMs: 3e13 },
      ]),
    );
    run.world.running('s1')?.clock.jumpWallClock(3_600_000);
    await run.runFor(6000);
    expect(await counts()).toEqual({ ...NO_JOBS, done: 1, delayed: 1 });
  });

  it('jobs of one key keep the order of adding, whatever their delays, priorities and retries', async () => {
    const { run, jobs, others, sleep } = await withJobs();
    const seen: string[] = [];
    for (const queue of [jobs, others]) {
      const handler = async ({ data, attempt }: { data: string; attempt: number }) => {
        seen.push(data);
        await sleep(20);
        if (data === 'b' && attempt === 1) throw new Error('once');
        seen.push(data);
      };
      queue.work(handler, { concurrency: 4, retryPauseMs: 300 });
    }
    await run.perform(() => jobs.add('a', { key: 'k', delayMs: 500 }));
    await run.performElsewhere(() => others.add('b', { key: 'k', priority: 9 }));
    await run.perform(() =>
      jobs.addBulk([
        { data: 'c', key: 'k', delayMs: 2000 },
        { data: 'd', key: 'k', priority: -9 },
      ]),
    );
    await run.perform(() => jobs.add('x', { key: 'other' }));
    await run.runFor(1500);
    expect(seen.join('')).toBe('xxaabbb');
    await run.runFor(1500);
    expect([seen.join(''), run.childrenAt('/jobs/keys')]).toEqual(['xxaabbbccdd', []]);
  });

  it('a key passes over many jobs that were removed', async () => {
    const { run, jobs } = await withJobs();
    await run.perform(() => jobs.addBulk(numbers(60).map((id) => ({ data: id, id, key: 'k' }))));
    await run.perform(() => Promise.all(numbers(58).map((at) => jobs.remove(`${57 - Number(at)}`))));
    const seen: string[] = [];
    jobs.work(({ data }) => void seen.push(data));
    await run.runFor(1000);
    expect([seen, run.childrenAt('/jobs/keys')]).toEqual([['58', '59'], []]);
  });
});

describe('ids', () => {
  it('different ids and keys stay different, with any characters', async () => {
    const { run, jobs, info } = await withJobs();
    const names = [
      'a/b_c',
      'a_b/c',
      'a%2Fb_c',
      '.',
      '..',
      '-',
      'A',
      'a',
      '\0',
      '😀',
      '\ud800',
      ' ',
      '\uffff'.repeat(256),
    ];
    const added = await run.perform(() => jobs.addBulk(names.map((name) => ({ data: 'x', id: name, key: name }))));
    expect(added.map(({ outcome }) => outcome)).toEqual(names.map(() => 'added'));
    const seen: unknown[] = [];
    jobs.work(({ id, key }) => void seen.push([id, key]));
    await run.runFor(1000);
    expect(seen).toEqual(names.map((name) => [name, name]));
    for (const name of names) expect(await info(name)).toMatchObject({ id: name, key: name, state: 'done' });
  });

  const STATES = ['waiting', 'delayed', 'blocked', 'running', 'done', 'failed'] as const;
  it.each(STATES.flatMap((state) => (['ignore', 'replace'] as const).map((ifKnown) => ({ state, ifKnown }))))(
    'add with $ifKnown meets a job that is $state',
    async ({ state, ifKnown }) => {
      const { run, jobs, sleep, counts } = await withJobs();
      const seen: string[] = [];
      const handler = async ({ data }: { data: string }) => {
        seen.push(data);
        if (state === 'running') await sleep(1000);
        if (state === 'failed' && data === 'old') throw new Error('planned');
        return seen.length;
      };
      const work = () => jobs.work(handler, { attempts: 1, concurrency: 2 });
      if (state === 'blocked') await run.perform(() => jobs.add('first', { key: 'k' }));
      const key = state === 'blocked' ? 'k' : undefined;
      await run.perform(() => jobs.add('old', { id: 'id', key, delayMs: state === 'delayed' ? 900 : 0 }));
      const hasStarted = STATES.indexOf(state) >= 3;
      if (hasStarted) work();
      await run.runFor(300);
      const { outcome } = await run.perform(() => jobs.add('new', { id: 'id', ifKnown }));
      await run.runFor(300);
      if (state === 'running') expect([seen, await counts()]).toEqual([['old'], { ...NO_JOBS, running: 1 }]);
      if (!hasStarted) work();
      await run.runFor(3000);
      const runs = ifKnown === 'ignore' ? ['old'] : hasStarted ? ['old', 'new'] : ['new'];
      expect([outcome, seen.filter((data) => data !== 'first')]).toEqual([`${ifKnown}d`, runs]);
      expect(run.childrenAt('/jobs/jobs')).toHaveLength(state === 'blocked' ? 2 : 1);
    },
  );

  it('many replacements of a running job cause one more run, with the last data', async () => {
    const { run, jobs, sleep } = await withJobs();
    jobs.work(({ data }) => sleep(1000).then(() => data), { concurrency: 3 });
    const job = await run.perform(() => jobs.add('0', { id: 'id', key: 'k' }));
    await run.runFor(200);
    for (const [data, key] of [
      ['1', 'k'],
      ['2', 'l'],
      ['3', undefined],
      ['4', 'k'],
    ] as const)
      await run.perform(() => jobs.add(data, { id: 'id', key, ifKnown: 'replace' }));
    expect(await run.perform(() => job.result())).toBe('4');
    expect(run.world.nowMs).toBeLessThan(3000);
  });
});

describe('add', () => {
  it('stores a job once, whichever reply is lost', async () => {
    for (let lost = 1; lost <= 12; lost++) {
      const faults: MessageFault[] = [];
      const { run, jobs, counts } = await withJobs({}, { faults });
      faults.push({ direction: 'reply', kind: 'cut before', message: run.wire.messages.reply + lost });
      const added = await run.perform(() => jobs.addBulk([{ data: 'a' }, { data: 'b', id: 'b', key: 'k' }]));
      expect([lost, added.map(({ outcome }) => outcome), await counts()]).toEqual([
        lost,
        ['added', 'added'],
        { ...NO_JOBS, waiting: 2 },
      ]);
    }
  });

  it('refuses a job beyond maxBacklog, and counts neither finished nor known ones', async () => {
    const { run, jobs } = await withJobs({ maxBacklog: 2 });
    await run.perform(() =>
      jobs.addBulk([
        { data: 'a', id: 'a' },
        { data: 'b', delayMs: 60_000 },
      ]),
    );
    await expect(run.perform(() => jobs.add('c'))).rejects.toMatchObject({ code: 'JOB_QUEUE_FULL' });
    expect(await run.perform(() => jobs.add('a2', { id: 'a', ifKnown: 'replace' }))).toMatchObject({
      outcome: 'replaced',
    });
    jobs.work(() => undefined);
    await run.runFor(500);
    expect(await run.perform(() => jobs.add('c'))).toMatchObject({ outcome: 'added' });
  });

  it('takes the largest jobs and results, and refuses a larger job by name', { tags: ['long'] }, async () => {
    const { run } = await withJobs();
    const jobs = new JobQueue<Uint8Array, string>(run.client, '/large', { serializer: bytes });
    await expect(jobs.add(new Uint8Array(1_000_001))).rejects.toThrow(/data: it has 1000001 bytes.*add a reference/);
    const name = (at: string) => at.padEnd(256, '\uffff');
    const large = numbers(4).map((at) => ({ data: new Uint8Array(1_000_000), id: name(at), key: name(`${+at % 2}`) }));
    const added = await run.perform(() => jobs.addBulk(large));
    run.client.on('error', () => undefined);
    const handler = ({ attempt, data }: { attempt: number; data: Uint8Array }) => {
      if (attempt === 1) throw new Error('\0'.repeat(100_000));
      return 'x'.repeat(data.length - 2);
    };
    jobs.work(handler, { concurrency: 4, retryPauseMs: 0 });
    const results = await run.perform(() => Promise.all(added.map((job) => job.result())));
    expect(results.map(({ length }) => length)).toEqual(large.map(() => 999_998));
  });

  it.each([
    [{ id: '' }, 'id'],
    [{ id: 17 }, 'id'],
    [{ key: 'k'.repeat(257) }, 'key'],
    [{ priority: 0.5 }, 'priority'],
    [{ delayMs: Number.NaN }, 'delayMs'],
    [{ delayMs: Number.POSITIVE_INFINITY }, 'delayMs'],
    [{ delayMs: '5' }, 'delayMs'],
    [{ ifKnown: 'skip' }, 'ifKnown'],
  ])('refuses %o, and adds none of its bulk', async (options, argument) => {
    const { run, jobs } = await withJobs();
    const adding = run.perform(() => jobs.addBulk([{ data: 'good' }, { data: 'bad', ...(options as object) }]));
    await expect(adding).rejects.toMatchObject({ code: 'INVALID_ARGUMENT', argument });
    expect(run.textAt('/jobs')).toBeUndefined();
  });

  it('refuses a path that holds another queue, or a later layout', async () => {
    const { run } = await withJobs();
    await run.perform(() => new DistributedQueue(run.client, '/old', { serializer: string }).put('item'));
    await run.perform(() => run.client.create('/later', { data: '{"jobQueue":4}' }));
    const add = (path: string) => run.perform(() => newJobs(run.client, {}, path).jobs.add('job'));
    await expect(add('/old')).rejects.toThrow('/old holds something that is no JobQueue');
    await expect(add('/later')).rejects.toThrow(/has layout 4.*upgrade/);
  });

  it('reads one by one where the server refuses multiRead', async () => {
    const { run, jobs } = await withJobs();
    vi.spyOn(run.client.zookeeper, 'multiRead').mockRejectedValue(new UnimplementedError('multiRead'));
    await run.perform(() => jobs.add('job'));
    expect(await run.perform(() => jobs.counts())).toMatchObject({ waiting: 1 });
  });

  it('a queue that somebody deletes is created again, and its worker goes on', async () => {
    const { run, jobs } = await withJobs();
    jobs.work(({ data }) => data);
    await run.perform(async () => (await jobs.add('before')).result());
    await run.performElsewhere(() => run.other.delete('/jobs', { children: true }));
    expect(await run.perform(() => jobs.isPaused())).toBe(false);
    expect(await run.perform(async () => (await jobs.add('after')).result())).toBe('after');
  });
});

it('the znodes of layout 1 are as the manual describes them', async () => {
  const { run, jobs, info } = await withJobs({ partitions: 1 });
  await run.perform(() => jobs.pause());
  const ticket = (serial: string, id: string) => `18y6h0mj000000-aaaaaaaaaaaa0000000${serial}-0-1-0-0-5-k%2Fy${id}`;
  const [first, second] = [ticket('1', 'one'), ticket('2', 'two')];
  const record = (name: string) => `{"ticket":"${name}","addedAt":5,"dataBytes":4}\n"hi"`;
  const { op } = run.client;
  await run.perform(() =>
    run.client.transaction([
      op.create('/jobs/jobs/one', { data: record(first) }),
      op.create('/jobs/jobs/two', { data: record(second) }),
      op.create(`/jobs/waiting/0/${first}`),
      op.create(`/jobs/blocked/0/${second}`),
      op.create('/jobs/keys/k%2Fy', { data: '0' }),
      op.create('/jobs/keys/k%2Fy/', { mode: 'PERSISTENT_SEQUENTIAL', data: second }),
    ]),
  );
  expect(run.textAt('/jobs')).toBe('{"jobQueue":1,"partitions":1}');
  expect(await info('one')).toMatchObject({ data: 'hi', key: 'k/y', priority: 9, attempts: 1, addedAt: new Date(5) });
  jobs.work(({ attempt }) => attempt);
  await run.perform(() => jobs.resume().then(() => jobs.result('two')));
  expect(run.textAt('/jobs/jobs/two')).toMatch(
    /^\{"ticket":".*-2-0-0-5-k%2Fytwo",.*"end":\{"state":"done","at":\d+\}\}\n"hi"2$/,
  );
  expect(run.childrenAt('/jobs/done/0').map((name) => name.replace(/^\w{9}-/, ''))).toEqual(
    [first, second].map((name) => name.replace('-0-1-', '-0-2-')),
  );
});
