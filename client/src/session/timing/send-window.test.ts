import { expect, test } from 'vitest';
import { SendWindow } from './send-window.ts';

test('the window is what the server has answered in the last span, within its bounds', () => {
  const window = new SendWindow(32_000);
  const kibAt = (now: number) => window.bytesMax(now) / 1024;
  expect(kibAt(0)).toBe(64);
  window.onAnswered({ bytes: 500 * 1024, replyBytes: 0 }, 900);
  window.onAnswered({ bytes: 100 * 1024, replyBytes: 0 }, 1100);
  expect([kibAt(1999), kibAt(2000), kibAt(3000)]).toEqual([500, 100, 64]);
  window.onAnswered({ bytes: 2 ** 30, replyBytes: 0 }, 3000);
  expect([kibAt(3000), kibAt(5000)]).toEqual([1024, 64]);
});

test('large replies shrink the window to the few requests that a span has room for', () => {
  const window = new SendWindow(32_000);
  for (let now = 0; now < 2000; now += 250) window.onAnswered({ bytes: 1024, replyBytes: 250_000 }, now);
  expect(window.bytesMax(2000)).toBe(4 * 1024);
});
