/** The client and the recipes of a release and of today, and the znodes that each of them writes. */
import * as client from 'zookeeper-client-ts';
import * as recipes from 'zookeeper-recipes-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { importReleased } from '../installed-packages.ts';

type Version = typeof client & typeof recipes;

export const versions: Record<'released' | 'current', Version> = {
  released: { ...(await importReleased('zookeeper-client-ts')), ...(await importReleased('zookeeper-recipes-ts')) },
  current: { ...client, ...recipes },
};

const withoutIds = (text: string): string =>
  text
    .replace(/[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}/g, '<uuid>')
    .replace(/(?<!\d)\d{10}$/, '<number>');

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
