/** `runAt` and `expiresAt` go by the servers' clock. */
import { describe, expect, it } from 'vitest';
import type { JobOptions } from 'zookeeper-recipes-ts';
import { newJobs, treeAt } from '../jobs.fixture.ts';
import { eventsOf, invalid, withFeatures } from './features.fixture.ts';

const EXPIRED = { state: 'failed', attempts: 0, error: { name: 'JobExpiredError', code: 'JOB_EXPIRED' } };

async function withTimes() {
  const world = await withFeatures();
  const expiring = () => treeAt(world.run, '/jobs/layout-3/expiring/0').slice(1);
  return { ...world, expiring, inMs: (ms: number) => new Date(world.now() + ms) };
}

describe('runAt', () => {
  it('delays a job until then, and needs no other layout', async () => {
    const { run, serve, add, info, inMs, lastRun, layout } = await withTimes();
    const runAt = inMs(5_000);
    await serve();
    await add('a', 'ok', { runAt });
    expect([await info('a'), layout()]).toMatchObject([{ state: 'delayed', dueAt: runAt }, 1]);
    await run.runFor(6_000);
    expect(lastRun('a').at - Number(runAt)).toSatisfy((lateMs: number) => lateMs >= 0 && lateMs < 100);
  });

  it('that has passed puts a job behind those that wait', async () => {
    const { serve, add, started } = await withTimes();
    await add('first');
    await add('past', 'ok', { runAt: new Date(0) });
    await serve();
    expect(started()).toEqual(['first', 'past']);
  });
});

describe('expiresAt', () => {
  it.each<[string, JobOptions]>([
    ['waits for a busy worker', {}],
    ['is delayed', { delayMs: 60_000 }],
    ['is behind its key', { key: 'k' }],
    ['waits for an input', { after: ['busy'] }],
  ])('fails a job that %s at that time, with an event and a dead letter', async (_, more) => {
    const { run, jobs, serve, add, info, inMs, finish, started, expiring } = await withTimes();
    const events = eventsOf(jobs);
    const { jobs: deadLetters } = newJobs(run.client, {}, '/dead');
    await serve({ deadLetters });
    await add('busy', 'hold', { key: 'k' });
    const expiresAt = inMs(3_000);
    await add('a', 'ok', { expiresAt, ...more });
    await run.runFor(2_500);
    expect(await info('a')).toMatchObject({ expiresAt, finishedAt: undefined });
    await run.runFor(500);
    expect([await info('a'), events, expiring()]).toMatchObject([EXPIRED, ['failed a'], []]);
    expect(await run.perform(() => deadLetters.getJobs('waiting'))).toMatchObject([{ data: { id: 'a' } }]);
    await finish('busy');
    expect(started()).toEqual(['busy']);
  });

  it('keeps a worker that comes too late from starting the job, and a retry lifts it', async () => {
    const { run, serve, add, ask, info, inMs, started } = await withTimes();
    await add('a', 'ok', { expiresAt: inMs(1_000) });
    await run.runFor(2_000);
    await serve();
    expect([await info('a'), started()]).toMatchObject([EXPIRED, []]);
    await ask((queue) => queue.retry('a'));
    expect(await info('a')).toMatchObject({ state: 'done', expiresAt: undefined });
  });

  it.each(['fails once', 'is given back', 'loses its worker'])('spares a job that has started, and %s', async (way) => {
    const { run, serve, serveElsewhere, add, fail, finish, inMs, stateOf, expiring } = await withTimes();
    const stop = await (way === 'loses its worker' ? serveElsewhere() : serve());
    await add('a', 'hold', { expiresAt: inMs(1_000) });
    await run.runFor(2_000);
    if (way === 'fails once') await fail('a');
    await stop();
    await serve();
    await run.runFor(3_000);
    await finish('a');
    expect([await stateOf('a'), expiring()]).toEqual(['done', []]);
  });

  it('still holds for a job that a closing worker gives back unseen', async () => {
    const { run, jobs, serve, add, info, inMs, started } = await withTimes();
    await add('a', 'ok', { expiresAt: inMs(2_000) });
    const stop = await run.perform(() => jobs.work(() => 'seen'));
    await run.runUntil(() => run.childrenAt('/jobs/running').length > 0, 1_000);
    await run.perform(() => stop());
    await run.runFor(3_000);
    await serve();
    expect([await info('a'), started()]).toMatchObject([EXPIRED, []]);
  });

  it('lets a job end whose znode of the expiry somebody has deleted', async () => {
    const { run, serve, add, inMs, stateOf, expiring } = await withTimes();
    await add('a', 'ok', { expiresAt: inMs(60_000) });
    await run.performElsewhere(() => run.other.delete(expiring()[0] as string));
    await serve();
    expect(await stateOf('a')).toBe('done');
  });
});

it.each<[JobOptions, string]>([
  [{ runAt: 5 as never }, 'a Date is needed'],
  [{ expiresAt: '2030-01-01' as never }, 'a Date is needed'],
  [{ runAt: new Date(Number.NaN) }, 'Invalid Date'],
  [{ runAt: new Date(1), delayMs: 1 }, 'pass one of them'],
  [{ runAt: new Date(2), expiresAt: new Date(1) }, 'could never start'],
])('add refuses %o', async (options, message) => {
  const { add } = await withTimes();
  await expect(add('a', 'ok', options)).rejects.toMatchObject(invalid(message));
});
