import { expect, test } from 'vitest';
import { pauseBeforeMs } from './reconnect-and-ping-timing.ts';

const pauseMs = (sessionTimeoutMs: number, random: number, isRound = true) =>
  pauseBeforeMs({ hasReachedServer: true, isRound, sessionTimeoutMs, random: () => random });

test('a client waits a quarter of its session timeout at the most before it reconnects', () => {
  for (const sessionTimeoutMs of [200, 1000, 1500, 4000, 8000]) {
    expect(pauseMs(sessionTimeoutMs, 0.9999)).toBeLessThanOrEqual(sessionTimeoutMs / 4);
    expect(pauseMs(sessionTimeoutMs, 0.9999)).toBeGreaterThan(sessionTimeoutMs / 5);
  }
});

test('clients of short sessions are spread as well', () => {
  expect([0, 0.5, 0.99].map((random) => pauseMs(2100, random))).toEqual([275, 400, 522]);
});

test('a session of 10 s or more makes no pause shorter or longer', () => {
  expect([0, 0.5].map((random) => pauseMs(10_000, random))).toEqual([1100, 1600]);
  expect(pauseMs(60_000, 0.5, false)).toBe(600);
});
