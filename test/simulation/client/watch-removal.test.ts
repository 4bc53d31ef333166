/** However the watches of one path end, the server keeps none of them. */
import { expect, it } from 'vitest';
import { type CuratorFramework, WatcherType } from 'zookeeper-client-ts';
import { connected } from '../../support/recipes/clients.fixture.ts';

type Ending = (client: CuratorFramework, path: string) => Promise<unknown>;

const watcher = (): void => undefined;
const removing =
  (type: WatcherType): Ending =>
  (client, path) =>
    client.removeWatches(path, { type });

/** Each kind of watch, with the ways in which it ends. */
const KINDS: readonly Record<string, Ending>[] = [
  { 'data fires': (client, path) => client.setData(path, 'x'), 'data is removed': removing(WatcherType.Data) },
  { 'child fires': (client, path) => client.create(`${path}/a`), 'child is removed': removing(WatcherType.Children) },
  { 'persistent is removed': removing(WatcherType.Persistent) },
];

/** Every order of the kinds, with every choice of their endings. */
const ordersOf = (kinds: typeof KINDS): [string, Ending][][] =>
  kinds.length === 0
    ? [[]]
    : kinds.flatMap((kind) =>
        Object.entries(kind).flatMap((ending) =>
          ordersOf(kinds.filter((other) => other !== kind)).map((rest) => [ending, ...rest]),
        ),
      );

it.each(['before', 'after'])('leaves no watch, with the persistent one set %s the others', async (when) => {
  const run = await connected();
  const { client } = run;
  const total = () => run.server.view().watches.total;
  await run.runFor(100);
  const before = total();
  for (const [index, order] of ordersOf(KINDS).entries()) {
    const path = `/${index}`;
    await run.perform(async () => {
      await client.create(path);
      if (when === 'before') await client.addWatch(path, watcher);
      await Promise.all([client.getData(path, { watcher }), client.getChildren(path, { watcher })]);
      if (when === 'after') await client.addWatch(path, watcher);
      for (const [, end] of order) await end(client, path);
      await client.sync(path);
    });
    expect(total(), order.map(([name]) => name).join(', ')).toBe(before);
  }
});
