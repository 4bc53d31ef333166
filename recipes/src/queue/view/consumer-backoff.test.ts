import { expect, it } from 'vitest';
import type { Clock } from 'zookeeper-client-ts';
import { INTERNALS } from 'zookeeper-client-ts/internal';
import { ConsumerBackoff } from './consumer-backoff.ts';

/** How long a client pauses after collisions of 100 ms each, while others take an item every `gapMs`. */
function pauseMs({ collisions, gapMs, hasWorked = true, takesBatches = false }): number {
  let now = 0;
  // Nothing else of the clock is used.
  const backoff = new ConsumerBackoff(
    { clock: { now: () => now } as Clock, [INTERNALS]: { random: () => 0.999_999 } },
    () => 0,
  );
  if (hasWorked) backoff.onWorked(0, { takesBatches: false });
  for (let count = 0; count < collisions; count++) {
    now += 100;
    backoff.onCollision(now - 100, { takesBatches });
  }
  const startedAt = now;
  while (backoff.remainingMs() > 0) if ((++now - startedAt) % gapMs === 0) backoff.onTakenByOther();
  return now - startedAt;
}

it('a client without collisions does not pause', () => {
  expect(pauseMs({ collisions: 0, gapMs: 1 })).toBe(0);
});

it('a pause takes a second at most if nobody takes items', () => {
  expect(pauseMs({ collisions: 20, gapMs: Number.POSITIVE_INFINITY })).toBe(1_000);
});

it('a pause beside busy clients lasts for more items after each collision, and ten seconds at most', () => {
  expect([1, 2, 20].map((collisions) => pauseMs({ collisions, gapMs: 10 }))).toEqual([480, 1_920, 10_000]);
});

it("a pause before a client's first job lasts for few items, unless it takes batches", () => {
  expect(pauseMs({ collisions: 20, gapMs: 10, hasWorked: false })).toBeLessThanOrEqual(480);
  expect(pauseMs({ collisions: 20, gapMs: 10, hasWorked: false, takesBatches: true })).toBe(10_000);
});

/** A client that has had an instant job, and then collides at time 1. */
function afterCollision({ backlog = 5_000, takesBatches = true }): ConsumerBackoff {
  const backoff = new ConsumerBackoff(
    { clock: { now: () => 1 } as Clock, [INTERNALS]: { random: () => 0.5 } },
    () => backlog,
  );
  backoff.onWorked(0, { takesBatches });
  backoff.onCollision(0);
  return backoff;
}

it.each([
  [{ takesBatches: false }, 32],
  [{ backlog: 50 }, 32],
  [{ backlog: 100 }, 132],
  [{ backlog: 5_000 }, 1_056],
])('only batches in a long backlog lengthen a pause: %o', (situation, expected) => {
  const backoff = afterCollision(situation);
  let items = 0;
  for (; backoff.remainingMs() > 0; items++) backoff.onTakenByOther();
  expect(items).toBe(expected);
});

it('a collision during a stall is forgotten at the next success, so a worker with long jobs does not pause', () => {
  let now = 2_000;
  const backoff = new ConsumerBackoff(
    { clock: { now: () => now } as Clock, [INTERNALS]: { random: () => 0.5 } },
    () => 1_000,
  );
  backoff.onCollision(0);
  now += 10;
  backoff.onSuccess(now - 10);
  now += 300;
  backoff.onWorked(300, { takesBatches: false });
  now += 10;
  backoff.onCollision(now - 10);
  expect(backoff.remainingMs()).toBe(0);
});

it('at a new item, an idle worker tries at once after a long job, and later pauses less than one with short jobs', () => {
  const pausesOf = (jobMs: number) => {
    let now = 0;
    const backoff = new ConsumerBackoff(
      { clock: { now: () => now } as Clock, [INTERNALS]: { random: () => 0.5 } },
      () => 1,
    );
    now = 10;
    backoff.onCollision(0);
    backoff.onWorked(jobMs, { takesBatches: false });
    backoff.onIdle();
    const first = backoff.remainingMs();
    now += first + 10;
    backoff.onCollision(now - 10);
    backoff.onIdle();
    return [first, backoff.remainingMs()];
  };
  const [[atOnce, shortened], [first, later]] = [pausesOf(1_000), pausesOf(0)];
  expect([atOnce, first > 0, shortened > 0, shortened <= later / 2]).toEqual([0, true, true, true]);
});

it('in a burst, an idle worker takes its whole pause, also after a long job', () => {
  const pauseOf = (jobMs: number) => {
    const backoff = new ConsumerBackoff(
      { clock: { now: () => 10 } as Clock, [INTERNALS]: { random: () => 0.999_999 } },
      () => 2,
    );
    backoff.onCollision(0);
    backoff.onWorked(jobMs, { takesBatches: false });
    backoff.onIdle();
    return backoff.remainingMs();
  };
  expect([pauseOf(1_000), pauseOf(0) > 0]).toEqual([pauseOf(0), true]);
});
