import { expect, it } from 'vitest';
import { ChurnMap } from './churn-map.ts';

it('keeps the entries of a Map, in their order, while they come and go', () => {
  const [churning, plain] = [new ChurnMap(), new Map()];
  for (let key = 0; key < 1000; key++) {
    for (const map of [churning, plain]) {
      map.set(key, -key);
      if (key % 10 !== 0) map.delete(key - 5);
    }
  }
  expect([...churning]).toEqual([...plain]);
});
