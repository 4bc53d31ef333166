import { describe, expect, it } from 'vitest';
import { RETRY_PAUSE_MS_MAX } from '../../work/failure-policy.ts';
import { decodeItems, decodeNotes, encodeItems } from './item-format.ts';
import { countAttempt, NO_ATTEMPTS, pauseLeftMs } from './item-notes.ts';

const [one, two] = [Buffer.from('one'), Buffer.from('two')];
const limit = { maxAttempts: 3, retryPauseMs: 100 };
const now = 5_000;

describe('a failed attempt', () => {
  it('is counted, and the pauses double', () => {
    const settlement = { requeued: [one], rejected: [two] };
    const first = countAttempt(settlement, { before: NO_ATTEMPTS, limit, now });
    expect(first).toEqual({ ...settlement, attempts: { failed: 1, retryAt: 5_100 } });
    const second = countAttempt(settlement, { before: first.attempts, limit, now });
    expect(second.attempts).toEqual({ failed: 2, retryAt: 5_200 });
  });

  it('is the last one when the limit is reached, also where others had a higher one', () => {
    for (const failed of [2, 7]) {
      const outcome = countAttempt(
        { requeued: [one], rejected: [two] },
        { before: { failed, retryAt: 0 }, limit, now },
      );
      expect(outcome).toEqual({ requeued: [], rejected: [two, one], attempts: NO_ATTEMPTS });
    }
  });

  it('pauses for an hour at most, however many there are', () => {
    const before = { failed: 5_000, retryAt: 0 };
    const { attempts } = countAttempt(
      { requeued: [one], rejected: [] },
      { before, limit: { maxAttempts: 9_999, retryPauseMs: 1 }, now },
    );
    expect(attempts.retryAt).toBe(now + RETRY_PAUSE_MS_MAX);
  });

  it('is none if nobody has seen the message', () => {
    const before = { failed: 1, retryAt: 17 };
    const untried = { requeued: [one], rejected: [], isUntried: true };
    expect(countAttempt(untried, { before, limit, now }).attempts).toBe(before);
  });
});

it.each([
  ['until its time has come', { retryAt: now + 10, writtenAt: now - 90 }, 10],
  ['no longer when its time has come', { retryAt: now, writtenAt: now - 100 }, 0],
  [
    'for the longest pause after a time that is far off',
    { retryAt: 2 ** 62, writtenAt: now - 1 },
    RETRY_PAUSE_MS_MAX - 1,
  ],
  ['no longer when the clock of the servers was set back by much', { retryAt: 1e12 + 5, writtenAt: 1e12 }, 0],
])('a message waits %s', (_, { retryAt, writtenAt }, leftMs) => {
  expect(pauseLeftMs({ failed: 1, retryAt }, { writtenAt, now })).toBe(leftMs);
});

describe('attempts in the data of an item', () => {
  const attempts = { failed: 2, retryAt: 1_800_000_000_000 };
  const decodeAttempts = (data: Uint8Array) => decodeNotes(data).attempts;

  it('stand behind the end, where other readers do not look', () => {
    const data = encodeItems([one, two], { attempts });
    expect(Buffer.from(data).subarray(0, -13)).toEqual(Buffer.from(encodeItems([one, two])));
    expect(decodeItems(data).map((item) => Buffer.from(item).toString())).toEqual(['one', 'two']);
    expect(decodeAttempts(data)).toEqual(attempts);
  });

  it('are none where there is nothing, or something else', () => {
    const items = encodeItems([one]);
    const tail = encodeItems([one], { attempts }).slice(items.length);
    const others = [[], [0], tail.slice(1), [...tail, 0], [9, ...tail.slice(1)], [3, 255, ...tail.slice(2)]];
    for (const other of others) expect(decodeAttempts(Buffer.from([...items, ...other]))).toBe(NO_ATTEMPTS);
    // A payload that looks like them.
    expect(decodeAttempts(encodeItems([Buffer.from([2, ...tail])]))).toBe(NO_ATTEMPTS);
  });
});
