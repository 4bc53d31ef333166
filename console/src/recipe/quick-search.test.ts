import { expect, it } from 'vitest';
import { Znode } from 'zookeeper-client-ts';
import { quickSearch } from './quick-search.ts';

/** A number stands for that many empty children. The empty name has a folder's data. */
type Tree = { [name: string]: Tree } | number | string;

const namesOf = (node: object) => Object.keys(node).filter(Boolean);
const dataOf = (node: Tree) => String(Object(node)[''] ?? '');

async function search(tree: Tree, skipped: string[] = []) {
  const cost = { znodes: 0, names: 0 };
  const at = (path: string) =>
    path
      .split('/')
      .filter(Boolean)
      .reduce((node: Tree, name) => (typeof node === 'object' ? (node[name] ?? 0) : 0), tree);
  const statOf = (path: string) => {
    const node = at(path);
    const numChildren = typeof node === 'object' ? namesOf(node).length : Number(node) || 0;
    return Znode.of(path, dataOf(node), { numChildren, cversion: numChildren }).stat;
  };
  const zk = {
    exists: async (path: string) => ++cost.znodes && statOf(path),
    getData: async (path: string) => ({ data: Buffer.from(dataOf(at(path))), stat: statOf(path) }),
    async getChildren(path: string) {
      const node = at(path);
      const children =
        typeof node === 'object' ? namesOf(node) : Array.from({ length: Number(node) }, (_, index) => `n${index}`);
      cost.names += children.length;
      return { children, stat: statOf(path) };
    },
  };
  const { paths, left } = await quickSearch(Object(zk), skipped, new AbortController().signal);
  return { paths, left, ...cost };
}

const shop = { queues: { mail: { 'queue-0000000001': 0 } }, a: { b: { c: { d: { 'lock-0000000001': 0 } } } } };
const FOUND = ['/shop/queues/mail', '/shop/a/b/c/d'];

it('finds the recipes at any depth of a small tree, but not below a root that is followed anyway', async () => {
  expect(await search({ shop, app: shop, settings: 100 }, ['/app'])).toMatchObject({ paths: FOUND, left: [] });
});

it('finds the recipes beside a folder of a million children, without listing it', async () => {
  const found = await search({ users: 1_000_000, shop });
  expect(found).toMatchObject({ paths: FOUND, left: ['/users'] });
  expect(found.names).toBeLessThan(20);
});

it('does not enter a job queue, so a tree with several of them is small', async () => {
  const jobs = { '': '{"jobQueue":1,"partitions":256}', jobs: 1_000_000, waiting: 256, done: 16 };
  const queues = Object.fromEntries(Array.from({ length: 20 }, (_, index) => [`q${index}`, jobs]));
  const { paths, left, znodes } = await search({ shop: queues });
  expect([paths.length, left, znodes]).toEqual([20, [], 22]);
});

it('reads about 2,000 znodes and 50,000 names of a tree with a million znodes, the small folders first', async () => {
  const big = Object.fromEntries(Array.from({ length: 1000 }, (_, index) => [`f${index}`, 1000]));
  const { paths, left, znodes, names } = await search({ big, shop });
  expect([paths, left.length]).toEqual([FOUND, 1000]);
  expect(znodes).toBeLessThan(2010);
  expect(names).toBeLessThanOrEqual(50_000);
});
