import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { type Reading, Readings } from './readings.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Looks the keys up once a second, as a page does. Returns how often they were read. */
async function readsIn(seconds: number, keys: string[], { costMs = 0, pauseMs = 0 }): Promise<number> {
  const readings = new Readings<number>({ connected: true }, () => undefined);
  const read = vi.fn(
    () => new Promise<Reading<number>>((resolve) => setTimeout(resolve, costMs, { value: 1, pauseMs })),
  );
  for (let second = 0; second < seconds; second++) {
    for (const key of keys) readings.lookUp(key, read);
    readings.sweep();
    await vi.advanceTimersByTimeAsync(1000);
  }
  return read.mock.calls.length;
}

it('repeats a cheap read every second, and a costly one after its pause', async () => {
  expect(await readsIn(60, ['a'], {})).toBe(60);
  expect(await readsIn(60, ['a'], { pauseMs: 50_000 })).toBe(2);
});

it('spends about a fifth of the time on slow reads, however many they are', async () => {
  for (const keys of [['a'], [...'abcde']]) expect(await readsIn(500, keys, { costMs: 1000 })).toBeLessThan(125);
});

it('keeps the last value after a failure, reads again when it expires, and aborts a read that nobody needs', async () => {
  const readings = new Readings<number>({ connected: true }, () => undefined);
  const round = async (read: (signal: AbortSignal) => Promise<Reading<number>>) => {
    readings.expire();
    readings.lookUp('a', read);
    readings.sweep();
    await vi.advanceTimersByTimeAsync(0);
    return readings.peek('a');
  };
  await round(async () => ({ value: 1, pauseMs: 50_000 }));
  expect(await round(() => Promise.reject(new Error('no')))).toMatchObject({ value: 1, problem: 'no' });
  const endless = vi.fn((_signal: AbortSignal) => new Promise<never>(() => undefined));
  await round(endless);
  readings.sweep();
  expect([endless.mock.calls[0]?.[0].aborted, readings.peek('a')]).toEqual([true, undefined]);
});
