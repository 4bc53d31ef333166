import { expect, it } from 'vitest';
import type { Clock } from 'zookeeper-client-ts';
import { Turns } from './turns.ts';

/** How long a client pauses after collisions of 100 ms each, while others take an item every `gapMs`. */
function pauseMs({ collisions, gapMs }: { collisions: number; gapMs: number }): number {
  let now = 0;
  // Nothing else of the clock is used.
  const turns = new Turns({ clock: { now: () => now } as Clock, random: () => 0.999_999 });
  for (let count = 0; count < collisions; count++) {
    now += 100;
    turns.onCollision(now - 100);
  }
  const startedAt = now;
  while (turns.remainingMs() > 0) if ((++now - startedAt) % gapMs === 0) turns.onTakenByOther();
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
