/** The client and the recipes of a release and of today, and the znodes that each of them writes. */
import { once } from 'node:events';
import { expect, it } from 'vitest';
import * as client from 'zookeeper-client-ts';
import * as recipes from 'zookeeper-recipes-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { importReleased } from '../installed-packages.ts';

type Version = typeof client & typeof recipes;
type ConnectedVersion = Version & { readonly client: client.CuratorFramework };

export const versions: Record<'released' | 'current', Version> = {
  released: { ...(await importReleased('zookeeper-client-ts')), ...(await importReleased('zookeeper-recipes-ts')) },
  current: { ...client, ...recipes },
};

const withoutIds = (text: string): string =>
  text
    .replace(/[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}/g, '<uuid>')
    // A job's serial may end in ten digits too.
    .replace(/(?<!\d|(@|cancels\/.*-)\w{10})\d{10}$/, '<number>');

async function treeOf(reader: client.CuratorFramework, path: string): Promise<string[]> {
  const { data, stat } = await reader.getData(path);
  const kind = stat.ephemeralOwner === 0n ? '' : 'ephemeral ';
  const children = await reader.getChildren(path);
  const below = await Promise.all(children.map((name) => treeOf(reader, `${path}/${name}`)));
  return [`${withoutIds(path)}: ${kind}${withoutIds(data.toString('latin1'))}`, ...below.flat()].sort();
}

/** What the released and the current version have in `/r` after `use`, as one line for each znode. */
export const treesOf = (
  use: (version: Version, user: client.CuratorFramework, server: TestingServer) => Promise<unknown>,
  options: { readonly defaultData?: string } = {},
): Promise<string[][]> =>
  Promise.all(
    Object.values(versions).map(async (version) => {
      // Empty containers stay, so that a tree does not depend on when it is read.
      await using server = await TestingServer.start({
        extendedTypesEnabled: true,
        containerCheckIntervalMs: 3_600_000,
      });
      await using user = await version.connect(server.connectString, options);
      await use(version, user, server);
      return await treeOf(user, '/r');
    }),
  );

/** The test gets each version's names, with a client of that version. */
export const inBothOrders = (
  title: string,
  test: (one: ConnectedVersion, other: ConnectedVersion, server: TestingServer) => Promise<void>,
) =>
  it.each([
    ['released', 'current'],
    ['current', 'released'],
  ] as const)(`%s, then %s: ${title}`, async (one, other) => {
    await using server = await TestingServer.start();
    await using first = await versions[one].connect(server.connectString);
    await using second = await versions[other].connect(server.connectString);
    await test({ ...versions[one], client: first }, { ...versions[other], client: second }, server);
  });

/**
 * @param mask replaces what differs from run to run
 * @param added the znodes that a release may not have
 */
export const writesWhatItWrote = (
  use: (version: ConnectedVersion, server: TestingServer) => Promise<unknown>,
  mask = (line: string) => line,
  added: readonly string[] = [],
) =>
  it('writes the znodes that it wrote', async () => {
    const trees = await treesOf((version, client, server) => use({ ...version, client }, server));
    const [was = [], is] = trees.map((tree) => tree.map(mask).sort());
    expect(is).toEqual([...was, ...added.filter((line) => !was.includes(line))].sort());
  });

export const untilAborted = async (signal: AbortSignal): Promise<void> => {
  if (!signal.aborted) await once(signal, 'abort');
};
