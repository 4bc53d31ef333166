/** `job.update`. */
import { expect, it } from 'vitest';
import { readTicket } from '../../../../recipes/src/jobs/store/ticket.ts';
import { invalid, withFeatures } from './features.fixture.ts';

it('an update reaches the next attempt however the run ends, and the job keeps its key and its attempts', async () => {
  const { run, jobs, serveElsewhere, addEach, lastRun, info, layout } = await withFeatures();
  const kill = await serveElsewhere();
  await addEach(['a', 'behind'], 'hold', { key: 'k', priority: 3 });
  await run.perform(() => lastRun('a').job.update('crash'));
  const loop = jobs.consume({ retryPauseMs: 100 })[Symbol.asyncIterator]();
  await kill();
  const ways = {
    release: (job) => job.release(),
    failure: (job) => job.fail(new Error('planned')),
    snooze: (job) => job.fail(job.snooze(100)),
    completion: (job) => job.complete(1),
  };
  const seen = [];
  for (const [index, [way, end]] of Object.entries(ways).entries()) {
    const { value: job } = await run.perform(() => loop.next());
    seen.push(`${job.id} ${job.attempt} ${job.data.trim()}`);
    const data = way.padEnd((index + 1) * 1024);
    // The calls keep their order without an await.
    await run.perform(() => Promise.all([job.update('overwritten'), job.update(data), end(job)]));
    const { ticket } = JSON.parse(run.textAt('/jobs/jobs/a')?.split('\n')[0] ?? '');
    expect([job.data, readTicket(ticket)?.kib]).toEqual([data, index + 1]);
  }
  expect(seen).toEqual(['a 1 crash', 'a 1 release', 'a 2 failure', 'a 2 snooze']);
  expect([await info('a'), layout()]).toMatchObject([{ state: 'done', key: 'k', priority: 3, crashes: 1 }, 1]);
});

it('an update that comes too late, or is too large, changes nothing', async () => {
  const { run, serve, add, addEach, ask, lastRun, inRun, finish, info, errors } = await withFeatures();
  await serve({ concurrency: 5 });
  await addEach(['cancelled', 'replaced', 'ended', 'lost', 'large'], 'hold');
  await ask((queue) => queue.cancel('cancelled'));
  await add('replaced', 'hold', { ifKnown: 'replace', delayMs: 60_000 });
  await finish('ended');
  const claim = run.childrenAt('/jobs/running').find((name) => name.endsWith('lost'));
  await run.performElsewhere(() => run.other.delete(`/jobs/running/${claim}`));
  const refusals = {
    cancelled: { name: 'JobCancelledError' },
    replaced: { name: 'RecipeStateError', message: expect.stringContaining('was replaced') },
    ended: { name: 'RecipeStateError', message: expect.stringContaining('too late') },
    lost: { name: 'OwnershipLostError' },
    large: invalid('data'),
  };
  for (const [id, refusal] of Object.entries(refusals)) {
    const { job } = lastRun(id);
    const error = await run.perform(() => job.update('x'.repeat(id === 'large' ? 1e6 : 1)).catch((thrown) => thrown));
    expect([id, error, job.data, (await info(id))?.data]).toMatchObject([id, refusal, 'hold', 'hold']);
    if (id === 'cancelled' || id === 'replaced') await inRun(id, ({ fail }) => fail(error));
  }
  expect(errors).toEqual([]);
});

it.each(['work', 'consume'])('updates at the same time build on each other, under %s', async (way) => {
  const { run, jobs, serve, add, lastRun, info } = await withFeatures();
  if (way === 'work') await serve();
  await add('a', 'hold');
  const loop = jobs.consume()[Symbol.asyncIterator]();
  const job = way === 'work' ? lastRun('a').job : (await run.perform(() => loop.next())).value;
  const seen = await run.perform(() =>
    Promise.all([1, 2, 3].map((step) => job.update(`${job.data} ${step}`).then(() => job.data))),
  );
  expect([...seen, (await info('a'))?.data]).toEqual(Array(4).fill('hold 1 2 3'));
});

it('an update that is refused at the call is never in the data, so no other builds on it', async () => {
  const serialize = (text: string) => {
    if (text.includes('bad')) throw new Error('planned');
    return Buffer.from(text.toUpperCase());
  };
  const deserialize = (bytes: Uint8Array) => Buffer.from(bytes).toString().toLowerCase();
  const { run, serve, add, lastRun, info } = await withFeatures({ serializer: { serialize, deserialize } });
  await serve();
  await add('a', 'hold');
  const { job } = lastRun('a');
  const steps = ['One', 'bad', 'x'.repeat(1e6), 'Two'];
  const outcomes = await run.perform(() => Promise.allSettled(steps.map((step) => job.update(`${job.data} ${step}`))));
  expect(outcomes.map(({ status }) => status)).toEqual(['fulfilled', 'rejected', 'rejected', 'fulfilled']);
  expect([job.data, (await info('a'))?.data]).toEqual(['hold One Two', 'hold one two']);
});

it.each([
  [['large'], 'hold'],
  [['large', 'larger'], 'hold'],
  [['large', 'b'], 'b'],
  [['a', 'large'], 'a'],
  [['a', 'large', 'b', 'larger'], 'b'],
])('if the server refuses the large ones of the updates %j, the data is %j, as stored', async (values, kept) => {
  const { run, serve, add, lastRun, info, fillQuota } = await withFeatures();
  await serve();
  await add('a', 'hold');
  await fillQuota('byte');
  const { job } = lastRun('a');
  /** Tells whether the data of a refused update is still there when its caller hears of that. */
  const update = (data: string) =>
    job.update(data).then(
      () => 'stored',
      () => (job.data === data ? 'stays' : 'refused'),
    );
  const outcomes = await run.perform(() =>
    Promise.all(values.map((value) => update(value.length > 1 ? value.padEnd(5_000) : value))),
  );
  expect(outcomes).toEqual(values.map((value) => (value.length > 1 ? 'refused' : 'stored')));
  expect([job.data, (await info('a'))?.data]).toEqual([kept, kept]);
});

it('an update stays in the data when its limit ends the wait', async () => {
  const { run, serve, add, lastRun, info, soon } = await withFeatures();
  await serve();
  await add('a', 'hold');
  const { job } = lastRun('a');
  const signal = AbortSignal.abort();
  expect(await run.perform(() => job.update('next', { signal }).catch(() => job.data))).toBe('next');
  await soon();
  expect([job.data, (await info('a'))?.data]).toEqual(['next', 'next']);
});
