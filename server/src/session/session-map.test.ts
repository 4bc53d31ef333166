import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { toSessionId } from 'zookeeper-protocol-ts';
import { SessionMap } from './session-map.ts';

it('behaves like a Map', () => {
  const step = fc.tuple(fc.constantFrom('get', 'has', 'set', 'delete'), fc.bigInt(0n, 2n).map(toSessionId));
  fc.assert(
    fc.property(fc.array(step, { minLength: 30 }), (steps) => {
      const [map, model] = [new SessionMap<number>(), new Map()];
      for (const [value, [call, id]] of steps.entries()) {
        const [got, expected] = [map[call](id, value), model[call](id, value)];
        if (call === 'get' || call === 'has') expect(got).toBe(expected);
        expect(map.size).toBe(model.size);
      }
    }),
  );
});
