import { describe, expect, test } from 'vitest';
import { ReconnectBackoff } from './reconnect-and-ping-timing.ts';

const next = (backoff: ReconnectBackoff, { now = 0, sessionTimeoutMs = 30_000, random = 0, isRound = true } = {}) =>
  backoff.nextPauseMs({ now, hasReachedServer: true, isRound, sessionTimeoutMs, random: () => random });

describe('the full pause', () => {
  const pauseMs = (sessionTimeoutMs: number, random: number, isRound = true) =>
    next(new ReconnectBackoff(), { sessionTimeoutMs, random, isRound });

  test('is a quarter of the session timeout at the most', () => {
    for (const sessionTimeoutMs of [200, 1000, 1500, 4000, 8000]) {
      expect(pauseMs(sessionTimeoutMs, 0.9999)).toBeLessThanOrEqual(sessionTimeoutMs / 4);
      expect(pauseMs(sessionTimeoutMs, 0.9999)).toBeGreaterThan(sessionTimeoutMs / 5);
    }
  });

  test('spreads the clients of short sessions as well', () => {
    expect([0, 0.5, 0.99].map((random) => pauseMs(2100, random))).toEqual([275, 400, 522]);
  });

  test('is the same for all sessions of 10 s or more', () => {
    expect([0, 0.5].map((random) => pauseMs(10_000, random))).toEqual([1100, 1600]);
    expect(pauseMs(60_000, 0.5, false)).toBe(600);
  });
});

describe('after the loss of a connection', () => {
  /** The pauses after connections that last so long each. */
  const pausesAfter = (lifetimesMs: number[], backoff = new ReconnectBackoff()) =>
    lifetimesMs.map((now) => {
      backoff.onConnected(0);
      return next(backoff, { now });
    });

  test.each([
    [0, [0, 34, 68, 137, 275, 550, 1100, 1100]],
    [0.9999, [0, 65, 131, 262, 524, 1049, 2099, 2099]],
  ])('there is no pause, and each failure then doubles it (random number %d)', (random, pausesMs) => {
    const backoff = new ReconnectBackoff();
    backoff.onConnected(0);
    expect(pausesMs.map(() => next(backoff, { random }))).toEqual(pausesMs);
  });

  test('there is no pause, however long the outage before it was', () => {
    const backoff = new ReconnectBackoff();
    for (let i = 0; i < 2000; i++) next(backoff);
    expect(next(backoff)).toBe(1100);
    expect(pausesAfter([5], backoff)).toEqual([0]);
  });

  test('the pauses grow once twenty connections were lost in quick succession', () => {
    expect(pausesAfter(Array(27).fill(5))).toEqual([...Array(20).fill(0), 34, 68, 137, 275, 550, 1100, 1100]);
  });

  test('a connection that lasts makes up for any number of short ones', () => {
    expect(pausesAfter([...Array(1000).fill(0), 7000]).slice(-2)).toEqual([1100, 0]);
  });
});
