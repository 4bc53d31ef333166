/**
 * A relay in front of our server that imitates ClickHouse Keeper. It is no Keeper: it has only the differences that the
 * files beside it name, which come from Keeper's source and tracker.
 */
import { TcpProxy } from '../client/tcp-proxy.fixture.ts';
import { KeeperConnection } from './keeper-connection.ts';
import type { KeeperProfile } from './keeper-profiles.ts';
import { KeeperTree } from './keeper-tree.ts';

export interface KeeperRelay extends AsyncDisposable {
  readonly connectString: string;
  /** The operations at which it has hung up, oldest first. */
  readonly hangUps: string[];
}

/** @param server its connect string names one port of the loopback */
export async function startKeeperRelay(
  server: { readonly connectString: string },
  profile: KeeperProfile,
): Promise<KeeperRelay> {
  const hangUps: string[] = [];
  const options = { profile, tree: new KeeperTree(profile), onHangUp: (name: string) => void hangUps.push(name) };
  const proxy = await TcpProxy.start(
    Number(server.connectString.split(':').at(-1)),
    () => new KeeperConnection(options),
  );
  return { connectString: proxy.connectString, hangUps, [Symbol.asyncDispose]: () => proxy.close() };
}
