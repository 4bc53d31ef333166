/** Asks whether a znode is a container. Only our server can say: `server/src/request/container-question.ts`. */

import { type CuratorFramework, joinPath } from 'zookeeper-client-ts';
import { internalsOf } from 'zookeeper-client-ts/internal';

export interface Answer {
  readonly isContainer: boolean;
  /** All members are ours. They keep a container that was given data or an ACL after its creation. */
  readonly keepsContainers: boolean;
}

/** What the present connection has shown. Apache's server gives no answer. */
type Servers = 'keeping' | 'mixed' | 'silent';

const QUESTION = 'curator-ts:is-container';

const known = new WeakMap<object, { readonly stateChanges: number; readonly servers: Servers }>();

/** Undefined until the present connection was asked. */
export function knownServers(client: CuratorFramework): Servers | undefined {
  const last = known.get(internalsOf(client).watchScope.connection);
  return last?.stateChanges === internalsOf(client).stateChanges ? last.servers : undefined;
}

/** Resolves to undefined if the server can't say. */
export async function askServer(
  client: CuratorFramework,
  path: string,
  signal: AbortSignal | undefined,
): Promise<Answer | undefined> {
  if (knownServers(client) === 'silent') return undefined;
  const { stateChanges } = internalsOf(client);
  const { connection, namespace } = internalsOf(client).watchScope;
  // It names no znode, so the client's schemas don't apply.
  const question = joinPath(namespace.toServer(path), QUESTION);
  const stat = await client.retry((zk) => zk.exists(question), { signal });
  // ClickHouse Keeper has no containers.
  if (connection.features.product?.name === 'Keeper') {
    known.set(connection, { stateChanges, servers: 'keeping' });
    return { isContainer: false, keepsContainers: true };
  }
  const answer = stat && { isContainer: stat.version === 1, keepsContainers: stat.aversion === 1 };
  const servers = answer === undefined ? 'silent' : answer.keepsContainers ? 'keeping' : 'mixed';
  known.set(connection, { stateChanges, servers });
  return answer;
}
