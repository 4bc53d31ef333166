import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Znode } from 'zookeeper-client-ts';
import { Search } from '../../../console/src/view/search.ts';

vi.mock('node:timers/promises', () => ({ setTimeout: vi.fn() }));

it('a search visits 5,000 znodes a second, however fast the server is, and lists 200 matches', async () => {
  let now = 0;
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => now);
  onTestFinished(() => clock.mockRestore());
  vi.mocked(sleep).mockImplementation(async (ms = 0) => (now += ms));
  const children = Array.from({ length: 4999 }, (_, index) => `n${index}`);
  const statOf = (path: string) => Znode.of(path, '', { numChildren: path === '/' ? children.length : 0 }).stat;
  const zookeeper = {
    supportsPersistentWatches: async () => false,
    exists: async (path: string) => statOf(path),
    getChildren: async () => ({ children, stat: statOf('/') }),
  };
  const search = new Search(
    Object({ connected: true, zookeeper }),
    { path: '/', text: 'n', includesData: false },
    () => undefined,
  );
  await search.run();
  expect(search.status).toMatchObject({ state: 'done', visited: 5000, matching: 4999 });
  expect(search.status.matches).toEqual(children.slice(0, 200).map((name) => `/${name}`));
  expect(now / 1000).toBeCloseTo(1, 1);
});
