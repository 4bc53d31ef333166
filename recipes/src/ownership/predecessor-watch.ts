/**
 * A waiter's watches on the contenders that block it. It watches at most two, so a release wakes two waiters and not
 * the herd. It uses getData, which unlike exists sets no watch on a missing znode.
 */
import { type CuratorFramework, EventType, hasCode, joinPath, nameOf } from 'zookeeper-client-ts';
import { NO_SESSION, toHex } from 'zookeeper-client-ts/internal';
import { type FirstInLine, shorten, toContender } from '../call/acquire-timeout.ts';
import { OneShotWatches } from '../waiting/one-shot-watches.ts';
import { isProtected, lineNameOf, SEMAPHORE_MUTEX } from './contender-names.ts';
import type { Naming } from './naming.ts';
import { type Wait, WaitNotice } from './wait-notice.ts';

export class PredecessorWatch {
  readonly #client: CuratorFramework;
  readonly #path: string;
  readonly #hasPlainName: boolean;
  readonly #onChange: (gone: string | undefined) => void;
  readonly #watches: OneShotWatches;
  readonly #notice: WaitNotice;
  /** For each watched predecessor, its description for the log. */
  readonly #descriptions = new Map<string, () => Wait>();

  /** @param onChange called when a watch is used up, with the predecessor's name if it is gone */
  constructor(
    client: CuratorFramework,
    path: string,
    { hasPlainName }: Pick<Naming, 'hasPlainName'>,
    onChange: (gone: string | undefined) => void,
  ) {
    this.#client = client;
    this.#path = path;
    this.#hasPlainName = hasPlainName;
    this.#onChange = onChange;
    this.#notice = new WaitNotice(client, path);
    this.#watches = new OneShotWatches(client, ({ type, path }) => {
      this.#descriptions.delete(nameOf(path));
      onChange(type === EventType.NodeDeleted ? nameOf(path) : undefined);
    });
  }

  /** Watches those that are not watched yet. @param names nearest first */
  async watch(names: readonly string[], signal: AbortSignal): Promise<void> {
    await Promise.all(names.map((name) => this.#watchOne(name, signal)));
    const describe = this.#descriptions.get(names[0] ?? '');
    if (describe !== undefined) this.#notice.waitFor(describe);
  }

  stop(): void {
    this.#notice.stop();
    this.#watches.removeAll();
  }

  async #watchOne(name: string, signal: AbortSignal): Promise<void> {
    const path = joinPath(this.#path, name);
    if (this.#watches.has(path)) return;
    try {
      const { data, stat } = await this.#watches.read(path, (watcher) =>
        // The predecessor's client may use another compression setting.
        this.#client.getData(path, { watcher, signal, decompressed: false }),
      );
      this.#descriptions.set(name, () => this.#describe(toContender(path, data, stat)));
    } catch (error) {
      if (!hasCode(error, 'NO_NODE')) throw error;
      this.#onChange(name);
    }
  }

  #describe({ znode, sessionId, data }: FirstInLine): Wait {
    const isNameless = data === '' || data === SEMAPHORE_MUTEX;
    if (sessionId === NO_SESSION)
      return {
        what: `behind ${znode}, which is not ephemeral and so stays until somebody deletes it`,
        hasNoHint: true,
      };
    // Java's mutex can be entered again, so a ported program may wait for itself.
    if (sessionId === this.#client.sessionId) return { what: 'behind another call of this client', hasNoHint: true };
    const what = `behind ${isNameless ? `the session ${toHex(sessionId)}` : shorten(data)}`;
    const name = nameOf(znode);
    if (this.#hasPlainName || isProtected(name)) return { what };
    const remedy = `give your mutex or election { plainName: '${lineNameOf(name)}' }`;
    return { what: `${what}, at ${name}. If its library sorts by whole names, it may wait for us too: ${remedy}` };
  }
}
