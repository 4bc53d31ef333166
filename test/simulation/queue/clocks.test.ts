/** Queues on clients whose wall clocks are wrong, or step. */
// @module-tag long
import { describe, expect, it } from 'vitest';
import { DistributedDelayQueue, string } from 'zookeeper-recipes-ts';
import type { ClientWorld } from '../../support/client/client-world.fixture.ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import { consumerOf, newQueue, next } from '../../support/recipes/queue.fixture.ts';

const HOUR_MS = 3_600_000;
const jump = (run: ClientWorld, process: 'c1' | 'c2', ms: number) =>
  run.world.running(process)?.clock.jumpWallClock(ms);
const item = (trailer = '') => Buffer.from(`000100010100000001${'78'}02${trailer}`, 'hex');

describe.each(['at-least-once', 'at-most-once'] as const)('with %s', (delivery) => {
  const offsets = [-2 * HOUR_MS, -30_000, 0, 30_000, 2 * HOUR_MS];
  const cases = offsets.flatMap((ms) => [
    { failing: ms, retrying: 0 },
    { failing: 0, retrying: ms },
  ]);
  it.each(cases)('a retry pause lasts as long as it should, with clocks that are off by %o', async (offset) => {
    const run = await connected();
    jump(run, 'c1', offset.failing);
    jump(run, 'c2', offset.retrying);
    const options = { delivery, maxAttempts: 3, retryPauseMs: 5_000 };
    const { queue } = newQueue(run.client, { errorPath: '/errors' });
    await run.perform(() => queue.put('job'));
    const { requeue } = await run.perform(() => next(consumerOf(queue, options)));
    const failedAt = run.world.nowMs;
    await run.perform(() => requeue().then(() => queue.close()));
    await run.runFor(2_000);
    await run.performElsewhere(() => next(consumerOf(newQueue(run.other).queue, { delivery })));
    expect(run.world.nowMs - failedAt).toBeGreaterThanOrEqual(5_000);
    expect(run.world.nowMs - failedAt).toBeLessThan(5_100);
  });

  it('a retry pause ignores a step of the clock', async () => {
    const run = await connected();
    const { queue } = newQueue(run.client, { errorPath: '/errors' });
    await run.perform(() => queue.put('job'));
    const consumer = consumerOf(queue, { delivery, maxAttempts: 3, retryPauseMs: 5_000 });
    const { requeue } = await run.perform(() => next(consumer));
    const failedAt = run.world.nowMs;
    await run.perform(requeue);
    jump(run, 'c1', -60_000);
    await run.perform(() => next(consumer));
    expect(Math.round((run.world.nowMs - failedAt) / 100)).toBeOneOf([50, 51]);
  });

  it('a retry time that is far off is not taken for now', async () => {
    const run = await connected();
    const data = item('03000000017fffffffffffffff');
    await run.perform(() => run.client.create('/queue/queue-0000000000', { data, parents: true }));
    const got: string[] = [];
    newQueue(run.client).queue.onMessage((value) => got.push(value), { delivery });
    await run.runFor(10_000);
    expect(got).toEqual([]);
  });

  it.each([
    ['forward', HOUR_MS, HOUR_MS, 1_100],
    ['back', 3_000, -5_000, 8_000],
  ])('a delayed item follows a step of the clock %s', async (_, delayMs, stepMs, afterMs) => {
    const run = await connected();
    const { clock } = run.client;
    const queue = new DistributedDelayQueue(run.client, '/queue', { serializer: string });
    const dueAt = clock.wallTime() + delayMs;
    await run.perform(() => queue.put('job', dueAt));
    const isDue: boolean[] = [];
    queue.onMessage(() => isDue.push(clock.wallTime() >= dueAt), { delivery });
    await run.runFor(100);
    jump(run, 'c1', stepMs);
    await run.runFor(afterMs);
    expect(isDue).toEqual([true]);
  });

  it('no due time is so far off that it is taken for now', async () => {
    const run = await connected();
    const queue = new DistributedDelayQueue(run.client, '/queue', { serializer: string });
    for (const dueAt of [2 ** 52, new Date(8.64e15), Number.MAX_SAFE_INTEGER])
      await run.perform(() => queue.put('x', dueAt));
    await run.perform(() => run.client.create('/queue/queue-|7FFFFFFFFFFFFFFF|0000000009', { data: item() }));
    await run.perform(() => queue.put('now', 0));
    const got: string[] = [];
    queue.onMessage((value) => got.push(value), { delivery });
    await run.runFor(3_000);
    expect(got).toEqual(['now']);
  });
});
