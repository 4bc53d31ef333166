import { expect, it, vi } from 'vitest';
import { makeServiceInstance, type ServiceInstance } from './service-instance.ts';
import { WeightedStrategy } from './weighted-strategy.ts';

const weighted = (id: string, payload?: unknown): ServiceInstance =>
  makeServiceInstance({ name: 's', id, address: '10.0.0.1', payload });
const byPayload = new WeightedStrategy(({ payload }) => payload as number);
const keys = Array.from({ length: 20_000 }, (_, index) => `user-${index}`);

/** How many of the calls each gets, in percent. */
function sharesOf(choose: (call: number) => ServiceInstance | undefined, calls = keys.length): Record<string, number> {
  const shares: Record<string, number> = {};
  for (let call = 0; call < calls; call++) {
    const { id = 'none' } = choose(call) ?? {};
    shares[id] = (shares[id] ?? 0) + 100 / calls;
  }
  return Object.fromEntries(Object.entries(shares).map(([id, share]) => [id, Math.round(share)]));
}

it('gives calls by the weights', () => {
  const instances = [weighted('a', 1), weighted('b', 3), weighted('off', 0), weighted('c', 6)];
  expect(sharesOf((call) => byPayload.getInstance(instances, () => call / 1_000), 1_000)).toEqual({
    a: 10,
    b: 30,
    c: 60,
  });
});

it('gives keys by the weights', () => {
  const instances = [weighted('a', 1), weighted('b', 3), weighted('off', 0), weighted('c', 6)];
  expect(sharesOf((call) => byPayload.getInstanceForKey(instances, keys[call] ?? ''))).toEqual({ a: 10, b: 30, c: 60 });
});

it.each([-1, 0])('gives no calls to the weight %j', (weight) => {
  const [good, bad] = [weighted('a', 1), weighted('b', weight)];
  expect(sharesOf((call) => byPayload.getInstance([bad, good], () => call / 10), 10)).toEqual({ a: 100 });
  expect(byPayload.getInstance([bad], () => 0)).toBeUndefined();
  expect(byPayload.getInstanceForKey([bad], 'user-1')).toBeUndefined();
});

it('weighs anew when an instance says something else', () => {
  const one = [weighted('a', 1), weighted('b', 0)];
  const two = [weighted('a', 0), weighted('b', 1)];
  expect([one, two].map((instances) => byPayload.getInstance(instances, () => 0)?.id)).toEqual(['a', 'b']);
});

it('of 50 instances, one that goes moves its own keys alone', () => {
  const equal = new WeightedStrategy();
  const instances = Array.from({ length: 50 }, (_, index) => weighted(`10.0.0.${index}:8080`));
  const rest = instances.filter((_, index) => index !== 17);
  const movedOf = (from: readonly ServiceInstance[], to: readonly ServiceInstance[]) =>
    keys.filter((key) => equal.getInstanceForKey(from, key) !== equal.getInstanceForKey(to, key));
  const moved = movedOf(instances, rest);
  expect(moved).toEqual(keys.filter((key) => equal.getInstanceForKey(instances, key) === instances[17]));
  expect(moved.length / keys.length).toBeCloseTo(1 / 50, 2);
  const shares = Object.values(sharesOf((call) => equal.getInstanceForKey(instances, keys[call] ?? '')));
  expect([Math.min(...shares), Math.max(...shares), shares.length]).toEqual([2, 2, 50]);
});

/** Processes of several versions serve one service: a key must not move with an update of this package. */
it('chooses as it always has', () => {
  const equal = new WeightedStrategy();
  const instances = ['a', 'b', 'c', 'd'].map((id) => weighted(id));
  const chosen = ['', 'user-1', 'user-2', 'user-3', 'Zoë', '中'].map(
    (key) => equal.getInstanceForKey(instances, key)?.id,
  );
  expect(chosen.join('')).toBe('cdcdba');
});

it.each([
  ['8', 80],
  [8n, 80],
  ['', 50],
  ['heavy', 50],
  [undefined, 50],
  [Number.NaN, 50],
  [Number.POSITIVE_INFINITY, 50],
])('gives an instance of the weight %s %i calls of 100, and logs it once unless it is a number', (weight, share) => {
  using write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  const odd = weighted(`odd-${typeof weight}-${weight}`, weight);
  const instances = [odd, weighted('a', 2)];
  const chosen = Array.from({ length: 100 }, (_, call) => byPayload.getInstance(instances, () => (call + 0.5) / 100));
  expect(chosen.filter((instance) => instance === odd)).toHaveLength(share);
  expect(byPayload.getInstanceForKey([odd], 'user-1')).toBe(odd);
  expect(write.mock.calls).toEqual(share === 50 ? [[expect.stringContaining(`s/${odd.id}`)]] : []);
});
