import { setTimeout as sleep } from 'node:timers/promises';
import type { Acl, CuratorFramework, Znode } from 'zookeeper-client-ts';
import { toHex } from 'zookeeper-client-ts/internal';
import type { Query, Selected } from '../api.ts';
import { toContent } from '../znode/content.ts';
import { MASK } from '../znode/secrets.ts';
import { readProblemOf } from '../znode/summary.ts';

const RETRY_MS = 2000;
const PAUSE_MS = 100;

/** Follows the data and the ACL of the selected znode with a watch stream. */
export class FollowedValue {
  readonly path: string;
  /** A changed ACL sends no event. Whoever notices another version replaces this object. */
  readonly aclVersion: number;
  problem: string | undefined;
  readonly #closing = new AbortController();
  #current: { readonly node: Znode; readonly acl: readonly Acl[] } | undefined;

  constructor(
    client: CuratorFramework,
    { path, aclVersion }: { path: string; aclVersion: number },
    onChange: () => void,
  ) {
    this.path = path;
    this.aclVersion = aclVersion;
    void this.#follow(client, onChange);
  }

  report({ revealsSecrets = false, valueTag: known }: Query): Pick<Selected, 'value' | 'valueTag'> {
    if (this.#current === undefined) return { value: undefined, valueTag: undefined };
    const { node, acl } = this.#current;
    const mzxid = toHex(node.stat.mzxid);
    const valueTag = [this.path, mzxid, node.stat.mtime, this.aclVersion, revealsSecrets].join();
    if (valueTag === known) return { value: undefined, valueTag };
    return {
      valueTag,
      value: { ...toContent(this.path, node.data, { revealsSecrets }), mzxid, acl: acl.map(aclText) },
    };
  }

  close(): void {
    this.#closing.abort();
  }

  async #follow(client: CuratorFramework, onChange: () => void): Promise<void> {
    const { signal } = this.#closing;
    while (!signal.aborted) {
      try {
        for await (const { node } of client.watch(this.path, { signal })) {
          const found = node && (await client.getACL(this.path, { signal }).catch(() => undefined));
          this.#current = node && { node, acl: found?.acl ?? [] };
          this.problem = undefined;
          onChange();
          await sleep(PAUSE_MS, undefined, { signal });
        }
      } catch (error) {
        this.#current = undefined;
        this.problem = readProblemOf(error);
        onChange();
        await sleep(RETRY_MS, undefined, { signal }).catch(() => undefined);
      }
    }
  }
}

/** In the order of their bits. */
const PERMISSIONS = ['read', 'write', 'create', 'delete', 'admin'];

/** Leaves out a digest's hash, against which passwords can be tried. */
function aclText({ perms, id: { scheme, id } }: Acl): string {
  const who = scheme === 'digest' ? `${id?.split(':')[0]}:${MASK}` : id;
  return `${scheme}:${who} (${PERMISSIONS.filter((_, bit) => perms & (1 << bit)).join(', ')})`;
}
