import { describe, expect, it } from 'vitest';
import { toMarkedUuid } from '../children/marked-uuid.ts';
import { toKeys } from './keys.ts';
import { fingerprintOf, fromMemberName, readKeyList, versionOf } from './layout.ts';
import { planOf } from './plan.ts';

const keysOf = (count: number, prefix = 'tenant') => Array.from({ length: count }, (_, index) => `${prefix}-${index}`);

/** Key → the id of its instance. `known` has the keys of each instance, by id. */
function plan(known: Record<string, readonly string[]>): Map<string, string | undefined> {
  const lists = new Map([...new Set(Object.values(known))].map((keys) => [keys, toKeys(keys).list]));
  const members = Object.entries(known).map(([id, keys]) => ({ id, uuid: id, list: lists.get(keys)?.name ?? '' }));
  const planned = planOf(members, new Map([...lists.values()].map((list) => [list.name, list])));
  return new Map([...lists.keys()].flat().map((key) => [key, planned.get(fingerprintOf(key))?.id]));
}

const among = (ids: readonly string[], keys: readonly string[]) =>
  plan(Object.fromEntries(ids.map((id) => [id, keys])));
const shareOf = (owners: Map<string, unknown>, id: string) => [...owners.values()].filter((each) => each === id).length;

describe('a plan', () => {
  it.each([
    { keyCount: 10_000, instances: 20, trials: 2 },
    { keyCount: 1000, instances: 20, trials: 10 },
    { keyCount: 120, instances: 4, trials: 100 },
  ])(
    'keeps $keyCount keys on $instances instances within a quarter above the mean, and moves at most twice a share',
    ({ keyCount, instances, trials }) => {
      const keys = keysOf(keyCount);
      for (let trial = 0; trial < trials; trial++) {
        const [last = '', ...others] = keysOf(instances, `trial ${trial}`);
        const [all, fewer] = [among([last, ...others], keys), among(others, keys)];
        const shares = [last, ...others].map((id) => shareOf(all, id));
        expect(shares.reduce((sum, share) => sum + share)).toBe(keyCount);
        expect(Math.max(...shares)).toBeLessThanOrEqual((1.25 * keyCount) / instances);
        const moved = keys.filter((key) => all.get(key) !== fewer.get(key));
        expect(moved.length).toBeLessThanOrEqual(2 * shareOf(all, last));
      }
    },
  );

  it('gives each key to an instance that knows it, also if only one does', () => {
    const known = { a: keysOf(60), b: [...keysOf(40), ...keysOf(200, 'new')], c: ['tenant-1'], d: [] };
    const byId: Record<string, string[] | undefined> = known;
    expect([...plan(known)].filter(([key, id = '']) => !byId[id]?.includes(key))).toEqual([]);
  });

  it('does not count an instance without keys towards the mean', () => {
    const keys = keysOf(120);
    expect(plan({ a: keys, b: keys, c: keys, router: [] })).toEqual(among(['a', 'b', 'c'], keys));
  });
});

const evenIds = (count: number) => keysOf(count, '00000000-0000-4000-8000').map(toMarkedUuid);

describe('an even plan', () => {
  it('has shares that differ by at most one key', () => {
    for (const keyCount of [1, 3, 4, 5, 12, 19, 20, 21, 64, 1000]) {
      for (let instances = 1; instances <= 21; instances++) {
        const owners = among(evenIds(instances), keysOf(keyCount));
        const shares = evenIds(instances).map((id) => shareOf(owners, id));
        const mean = keyCount / instances;
        expect([Math.min(...shares), Math.max(...shares)]).toEqual([Math.floor(mean), Math.ceil(mean)]);
      }
    }
  });

  it('gives each key to an instance that knows it', () => {
    const lists = [keysOf(60), [...keysOf(40), ...keysOf(200, 'new')], ['tenant-1'], []];
    const known = Object.fromEntries(evenIds(4).map((id, index) => [id, lists[index] ?? []]));
    expect([...plan(known)].filter(([key, id = '']) => !known[id]?.includes(key))).toEqual([]);
  });
});

// Instances of different versions must agree on all of this. A change needs a new version of the layout.
describe('layout 1', () => {
  it('has these fingerprints and key lists', () => {
    expect(['', 'a', 'tenant-17', '😀'].map((key) => fingerprintOf(key).toString(16))).toMatchInlineSnapshot(`
      [
        "9e378ffd0e06",
        "129f718735a",
        "632199cd710b",
        "f2803182bc49",
      ]
    `);
    const { list } = toKeys(['b', 'a', 'b']);
    expect([list.name, list.data.toString('hex')]).toMatchInlineSnapshot(`
      [
        "2-2779c6e09847",
        "0129f718735ae379989cc1e7",
      ]
    `);
    expect(readKeyList(list.data)).toEqual(list);
  });

  it('has these plans', () => {
    const ids = [...'abcdefghij'];
    expect([...among(ids, keysOf(60)).values()].join('')).toMatchInlineSnapshot(
      `"ibbdfhdabfdgcicfjbdfcgjjhiadeidjcgjecbhjecaichebbheieiejhagf"`,
    );
    expect([...plan({ a: keysOf(8), b: keysOf(30), c: keysOf(16) }).values()].join('')).toMatchInlineSnapshot(
      `"cbbcabaabccbcbccbbbbbbbbbbbbbb"`,
    );
  });

  it('has this even plan, and the usual one if a member does not ask for it', () => {
    const [ids, keys] = [evenIds(10), keysOf(43)];
    const known = Object.fromEntries(ids.map((id) => [id, keys]));
    const toText = (owners: Map<string, string | undefined>) => [...owners.values()].map((id) => id?.at(-1)).join('');
    expect(toText(plan(known))).toMatchInlineSnapshot(`"7465361775087809244780666592813392514025319"`);
    expect(toText(plan({ ...known, router: [] }))).toMatchInlineSnapshot(
      `"7465341675087759244788666292813392514025819"`,
    );
  });

  it('reads the name of a member, and no other name', () => {
    const uuid = '0b9c2f6e-1d3a-4c5b-8e7f-123456789abc';
    const member = { uuid, list: '2-00000000abcd', id: 'http://a_b' };
    expect(fromMemberName(`${uuid}_1f_2-00000000abcd_http:%2F%2Fa_b`)).toEqual(member);
    expect([fromMemberName('notes'), fromMemberName(`${uuid}_1f_2-00000000abcd_%zz`)]).toEqual([undefined, undefined]);
  });

  it('reads the version of a head', () => {
    const heads = ['{"shards":1}', '{"shards":12,"more":1}', '{"jobQueue":1}', '{"shards":"1"}', 'text'];
    expect(heads.map((head) => versionOf(Buffer.from(head)))).toEqual([1, 12, undefined, undefined, undefined]);
  });
});
