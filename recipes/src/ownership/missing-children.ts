/** Finds out which of some known children are gone, without listing their parent. */
import { type CuratorFramework, hasCode, joinPath } from 'zookeeper-client-ts';
import { OpCode } from 'zookeeper-client-ts/internal';

/** So few requests are not worth asking for the server's version. */
const SINGLE_READS_MAX = 2;

export class MissingChildren {
  readonly #client: CuratorFramework;
  readonly #path: string;

  constructor(client: CuratorFramework, path: string) {
    this.#client = client;
    this.#path = path;
  }

  /** Returns the names that the server has shown to be gone. One request, once the server is known to allow that. */
  async among(names: readonly string[], signal: AbortSignal): Promise<string[]> {
    const paths = names.map((name) => joinPath(this.#path, name));
    const isJoined = paths.length > SINGLE_READS_MAX && this.#client.zookeeper.offers(OpCode.multiRead);
    const areGone = await (isJoined ? this.#readTogether(paths, signal) : this.#readEach(paths, signal));
    return names.filter((_name, index) => areGone[index]);
  }

  async #readTogether(paths: readonly string[], signal: AbortSignal): Promise<boolean[]> {
    const { zookeeper, watchScope } = this.#client;
    // A multiRead has no exists. The children of an ephemeral znode are the shortest reply.
    const reads = paths.map((path) => ({ kind: 'getChildren', path: watchScope.namespace.toServer(path) }) as const);
    try {
      const results = await zookeeper.multiRead(reads, { signal });
      return results.map((result) => result.kind === 'error' && hasCode(result.error, 'NO_NODE'));
    } catch {
      // Single reads are safe to retry on any server, and reject if the cause lasts.
      return this.#readEach(paths, signal);
    }
  }

  #readEach(paths: readonly string[], signal: AbortSignal): Promise<boolean[]> {
    return Promise.all(paths.map(async (path) => (await this.#client.checkExists(path, { signal })) === undefined));
  }
}
