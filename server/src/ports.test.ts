import { expect, it } from 'vitest';
import { postponed } from './ports.ts';

it('a postponed deadline is due at its new time, also where the sum rounds down', () => {
  const [deadline, delayMs] = [524_148.871, 223.795_000_000_041_9];
  expect(deadline + delayMs - delayMs).toBeLessThan(deadline);
  expect(postponed(deadline, delayMs) - delayMs).toBeGreaterThanOrEqual(deadline);
  expect(postponed(1000, 250)).toBe(1250);
});
