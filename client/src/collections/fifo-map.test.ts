import { expect, it } from 'vitest';
import { FifoMap } from './fifo-map.ts';

it('a FifoMap gives its oldest entry, whatever was added, deleted or cleared in between', () => {
  const [map, model] = [new FifoMap<number, number>(), new Map<number, number>()];
  for (let step = 1; step < 5000; step++) {
    const key = (step * 37) % 101;
    for (const each of [map, model]) {
      if (step % 499 === 0) each.clear();
      else if (step % 7 === 0) each.delete(key);
      else each.set(key, step);
    }
    for (let count = step % 300 === 0 ? 110 : step % 2; count > 0; count--) {
      const [oldest] = model;
      model.delete(oldest?.[0]);
      expect(map.shift()).toEqual(oldest);
    }
  }
});
