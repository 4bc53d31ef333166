import { expect, test } from 'vitest';
import { SendWindow } from './send-window.ts';

test('the window is what the server has answered in the last span, within its bounds', () => {
  const window = new SendWindow(32_000);
  const kibAt = (now: number) => window.bytesMax(now) / 1024;
  expect(kibAt(0)).toBe(64);
  window.onAnswered(500 * 1024, 900);
  window.onAnswered(100 * 1024, 1100);
  expect([kibAt(1999), kibAt(2000), kibAt(3000)]).toEqual([500, 100, 64]);
  window.onAnswered(2 ** 30, 3000);
  expect([kibAt(3000), kibAt(5000)]).toEqual([2048, 64]);
});
