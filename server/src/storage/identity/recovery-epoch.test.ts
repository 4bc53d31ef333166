import { expect, it } from 'vitest';
import { EPOCH_MAX, epochAt } from './recovery-epoch.ts';

const perSecondIn = (year: number) => (epochAt(Date.UTC(year, 0, 1, 1)) - epochAt(Date.UTC(year, 0, 1))) / 3600;

it('the epoch of the clock rises as fast as stated, and stays in range at any time', () => {
  expect(perSecondIn(2027)).toBeGreaterThan(4);
  expect(perSecondIn(2060)).toBeGreaterThan(1 / 5);
  expect(epochAt(0)).toBe(0);
  expect(epochAt(8.64e15)).toBeLessThan(EPOCH_MAX);
});
