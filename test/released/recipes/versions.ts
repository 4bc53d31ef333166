/** The client and the recipes of the release and of today, and the znodes that each of them writes. */
import { once } from 'node:events';
import * as current from 'curator-ts';
import { TestingServer } from 'curator-ts/testing';
import { expect, it } from 'vitest';
import { importReleased } from '../installed.ts';

type Version = typeof current;
type ConnectedVersion = Version & { readonly client: current.CuratorFramework };

export const versions: Record<'released' | 'current', Version> = { released: await importReleased('.'), current };

const withoutIds = (text: string): string =>
  text
    .replace(/[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}/g, '<uuid>')
    .replace(/(?<!\d)\d{10}$/, '<number>');

async function treeOf(reader: current.CuratorFramework, path: string): Promise<string[]> {
  const { data, stat } = await reader.getData(path);
  const kind = stat.ephemeralOwner === 0n ? '' : 'ephemeral ';
  const children = await reader.getChildren(path);
  const below = await Promise.all(children.map((name) => treeOf(reader, `${path}/${name}`)));
  return [`${withoutIds(path)}: ${kind}${withoutIds(data.toString('latin1'))}`, ...below.flat()].sort();
}

/** What the released and the current version have in `/r` after `use`, as one line for each znode. */
export const treesOf = (
  use: (version: Version, user: current.CuratorFramework, server: TestingServer) => Promise<unknown>,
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

/** @param mask replaces what differs from run to run */
export const writesWhatItWrote = (
  use: (version: ConnectedVersion, server: TestingServer) => Promise<unknown>,
  mask = (line: string) => line,
) =>
  it('writes the znodes that it wrote', async () => {
    const trees = await treesOf((version, client, server) => use({ ...version, client }, server));
    const [was, is] = trees.map((tree) => tree.map(mask).sort());
    expect(is).toEqual(was);
  });

export const untilAborted = async (signal: AbortSignal): Promise<void> => {
  if (!signal.aborted) await once(signal, 'abort');
};
