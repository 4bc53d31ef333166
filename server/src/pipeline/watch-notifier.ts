import { EventType, type JuteWriter, Permission, WatcherType, ZERO_ZXID, type Zxid } from 'zookeeper-protocol-ts';
import type { ServerMetrics } from '../admin/metrics.ts';
import type { Change } from '../apply-report.ts';
import type { ClientConnection } from '../connection/client-connection.ts';
import type { DataTree } from '../tree/data-tree.ts';
import { isAllowed } from '../tree/permissions.ts';
import { mayRead } from '../tree/read-access.ts';
import type { Stamp } from '../tree/stamp.ts';
import type { WatchTable } from '../watch/watch-table.ts';

/** For path and data together. The event then fits into 1 KiB, which every client accepts. */
const VALUE_BYTES_MAX = 900;

/**
 * Sends and counts watch events. A watcher that may not read the znode gets no event, but still loses its one-shot
 * watch (CVE-2024-23944).
 *
 * A stream of our client would read a changed znode at once. So its event ends with the reply to that read, if that is small.
 */
export class WatchNotifier {
  readonly #watches: WatchTable<ClientConnection>;
  readonly #metrics: ServerMetrics;
  readonly #database: { readonly tree: DataTree };
  /** The change whose watches are firing. */
  #change: Change | undefined;
  #zxid: Zxid | Stamp = ZERO_ZXID;
  /** Watches fired on the znode and on its parent's children. 0 between changes. */
  #told = 0;
  #toldOfChildren = 0;

  constructor(watches: WatchTable<ClientConnection>, metrics: ServerMetrics, database: { readonly tree: DataTree }) {
    this.#database = database;
    this.#watches = watches;
    this.#metrics = metrics;
  }

  get hasWatches(): boolean {
    return !this.#watches.isEmpty;
  }

  /** @param zxid of the transaction that has made the change */
  tell(change: Change, zxid: Zxid | Stamp): void {
    this.#change = change;
    this.#zxid = zxid;
    this.#watches.trigger(change, this.#tellWatcher);
    if (this.#told + this.#toldOfChildren > 0) this.#count(change.type);
  }

  readonly #tellWatcher = (watcher: ClientConnection, type: EventType, path: string): void => {
    if (type === EventType.NodeChildrenChanged) this.#toldOfChildren++;
    else this.#told++;
    if (this.#change === undefined || !maySee(this.#change, type, watcher)) return;
    const wantsValue = type === EventType.NodeDataChanged && watcher.asksForPromise;
    watcher.notify(type, path, this.#zxid, wantsValue ? this.#valueFor(watcher, path) : undefined);
  };

  /** The tree has the whole transaction, so no event shows a value from its middle. */
  #valueFor(watcher: ClientConnection, path: string): ((writer: JuteWriter) => void) | undefined {
    const { tree } = this.#database;
    const node = this.#watches.has(path, WatcherType.Persistent, watcher) ? tree.find(path) : undefined;
    if (node === undefined || !mayRead(tree, node, watcher)) return undefined;
    if (Buffer.byteLength(path) + tree.dataLength(node) > VALUE_BYTES_MAX) return undefined;
    return (writer) => {
      tree.writeData(node, writer);
      tree.writeStat(node, writer);
    };
  }

  #count(type: Change['type']): void {
    const { summaries } = this.#metrics;
    if (this.#toldOfChildren > 0) summaries.node_children_watch_count.record(this.#toldOfChildren);
    if (this.#told > 0) {
      if (type === EventType.NodeCreated) summaries.node_created_watch_count.record(this.#told);
      else if (type === EventType.NodeDeleted) summaries.node_deleted_watch_count.record(this.#told);
      else summaries.node_changed_watch_count.record(this.#told);
    }
    this.#told = 0;
    this.#toldOfChildren = 0;
  }
}

function maySee(change: Change, type: EventType, watcher: ClientConnection): boolean {
  const { READ } = Permission;
  if (type === EventType.NodeChildrenChanged && 'parentAcl' in change)
    return isAllowed(change.parentAcl, READ, watcher);
  const { acl, quotaAcl } = change;
  return isAllowed(acl, READ, watcher) && (quotaAcl === undefined || isAllowed(quotaAcl, READ, watcher));
}
