/**
 * The algorithm of all locks and both elections. Each contender creates an ephemeral sequential znode under a common
 * path; sorted by number, these znodes form the line. The first contender owns, and each other one watches the nearest
 * contender that blocks it. (ZooKeeper recipes, "Locks", "Shared Locks" and "Leader Election"; Curator's
 * `LockInternals`.)
 *
 * What must always hold:
 * - At most one znode of a contender is in the line, and none once its `acquire` has failed or it has left.
 * - A grant needs proof from the server in the current session: our znode exists, belongs to that session, and no
 *   contender blocks it. Numbers only rise, so the first znode stays first until it is deleted.
 * - Each waiter watches its own znode and one other, so a release wakes one waiter, not the herd. It uses getData,
 *   which unlike exists sets no watch on a missing znode.
 * - A wake-up grants nothing by itself. The contender checks the client's shared list for predecessors
 *   (`contender-list.ts`). If there are none, its own znode must exist: either a list has just shown it, or its watch
 *   would have fired first.
 *
 * Independent requests are pipelined. The server executes them in order, so the list that follows our create shows our
 * znode, and a free lock costs one round trip. A list without our name was executed earlier, and proves nothing.
 *
 * Related Curator bugs: CURATOR-604, 696 (znodes of an earlier session), 724 (the path has vanished), 644 and 645 (keep
 * the place over a reconnect), 45, 79, 205 (a cancelled wait leaves nothing behind), 41 (the first error is the one
 * thrown), 307 and 211 (not being in the list is a case), 527 (a wake-up between the read and the wait).
 */
import {
  ClientClosedError,
  type CreatedZnode,
  CreateMode,
  type CuratorFramework,
  EventType,
  hasCode,
  isRetryable,
  joinPath,
  nameOf,
  type SessionId,
  type WatchedEvent,
} from 'zookeeper-client-ts';
import { onAbort } from 'zookeeper-client-ts/internal';
import { describeContender, toContender } from '../acquire-timeout.ts';
import { WakeUp } from '../waiting/wake-up.ts';
import { ContenderList, type Waiter } from './contender-list.ts';
import type { LineName } from './contender-names.ts';
import { ContenderWarnings } from './contender-warnings.ts';
import { OwnedZnode, type OwnedZnodeOptions } from './owned-znode.ts';
import type { Ownership } from './ownership.ts';
import { joinUnderPlainName, type PlainNameOption } from './plain-contender.ts';
import { WaitNotice } from './wait-notice.ts';

export interface ContenderOptions extends PlainNameOption {
  readonly lineName: LineName;
  /** The contender's name. */
  readonly id: string;
  /** Content of its znode; the client's default data if left out. */
  readonly data?: Uint8Array | string | undefined;
  /** Receives errors that do not stop the contender. */
  readonly report: (error: unknown) => void;
  /** See {@link OwnedZnodeOptions}. */
  readonly onData?: OwnedZnodeOptions['onData'];
  /** See {@link ContenderList.offerLeases}. */
  readonly onRoom?: Waiter['onRoom'];
  /** Awaited each time before it joins the line, also when it has lost a place in it. */
  readonly beforeJoining?: (() => Promise<void>) | undefined;
}

export interface RetryingOptions {
  readonly signal: AbortSignal;
  readonly onRefusal: (error: unknown) => void;
}

/** The result of one check of the line. */
type Look =
  | { readonly kind: 'granted'; readonly ownership: Ownership }
  /** `name` is the nearest contender that blocks ours. */
  | { readonly kind: 'behind'; readonly znode: OwnedZnode; readonly name: string }
  /** No result. Check again after a wake-up or after `timeoutMs`. */
  | { readonly kind: 'nothing'; readonly timeoutMs?: number }
  /** Our znode is gone, or the list is older than it. */
  | { readonly kind: 'again' };

/** This contender's entry in the shared list during an acquire. */
interface PresentWaiter extends Waiter {
  readonly znode: OwnedZnode;
}

interface Watched {
  readonly path: string;
  /** The session that the watch belongs to. */
  readonly sessionId: SessionId;
  /** Names its owner, once the znode has been read. */
  describe: () => string;
}

interface LookOptions {
  readonly view: ContenderList;
  readonly signal: AbortSignal;
  /** The servers have just shown that our znode is there. */
  readonly isSeen: boolean;
}

/** One contender, with at most one znode and one `acquire` at a time. */
export class Contender {
  readonly #client: CuratorFramework;
  readonly #path: string;
  readonly #options: ContenderOptions;
  readonly #wakeUp: WakeUp;
  readonly #warnings: ContenderWarnings;
  readonly #notice: WaitNotice;
  /** Our znode. It is kept during outages and while we own. */
  #znode: OwnedZnode | undefined;
  /** The client's shared list, set during an acquire. */
  #view: ContenderList | undefined;
  #waiter: PresentWaiter | undefined;
  /** The predecessor that we watch, while the watch has not fired. */
  #watched: Watched | undefined;

  constructor(client: CuratorFramework, path: string, options: ContenderOptions) {
    this.#client = client;
    this.#path = path;
    this.#options = options;
    this.#wakeUp = new WakeUp(client.clock);
    this.#warnings = new ContenderWarnings(client, path, options);
    this.#notice = new WaitNotice(client, path);
  }

  /** Our place in line. */
  get znode(): OwnedZnode | undefined {
    return this.#znode;
  }

  /**
   * Joins the line if necessary, and waits for our turn. Also waits for the client to start and connect. After a lost
   * ownership, a znode that has survived is granted again at once.
   *
   * Rejects with `signal.reason`, with {@link ClientClosedError}, with a server error, or when the znode could not be
   * created within the client's retry policy. Our znode has then been deleted, or will be as soon as a server is there.
   */
  acquire({ signal }: { readonly signal: AbortSignal }): Promise<Ownership> {
    return this.#contend(signal, { waits: true });
  }

  /** Like {@link acquire}, but leaves and resolves to undefined instead of waiting for a holder or a connection. */
  tryAcquire({ signal }: { readonly signal: AbortSignal }): Promise<Ownership | undefined> {
    return this.#contend(signal, { waits: false });
  }

  /**
   * Repeats {@link acquire} until it succeeds, for long-lived participants. A non-retryable error, such as a missing
   * permission, goes to `onRefusal`. It is retried too, because an operator may fix its cause.
   */
  async acquireWithRetries({ signal, onRefusal }: RetryingOptions): Promise<Ownership> {
    for (;;) {
      try {
        return await this.acquire({ signal });
      } catch (error) {
        if (signal.aborted || hasCode(error, 'CLIENT_CLOSED')) throw error;
        if (!isRetryable(error)) onRefusal(error);
        await this.#pause(signal);
      }
    }
  }

  /** Leaves the line and gives up what is held. Can't be cancelled. Settles as {@link Ownership.release} does. */
  async leave(): Promise<void> {
    const znode = this.#znode;
    this.#znode = undefined;
    this.#stopWaiting();
    await znode?.delete();
  }

  /** See {@link ContenderList.offerLeases}. Harmless if it fails: every waiter still gets its turn. */
  offerLeases(room: number): void {
    ContenderList.of(this.#client, this.#path)
      ?.offerLeases(room, nameOf(this.#znode?.path ?? ''))
      .catch(() => undefined);
  }

  /** Checks the line after each wake-up, until our turn. Leaves the line if it fails, or if it must not wait. */
  #contend(signal: AbortSignal, options: { readonly waits: true }): Promise<Ownership>;
  #contend(signal: AbortSignal, options: { readonly waits: false }): Promise<Ownership | undefined>;
  async #contend(signal: AbortSignal, { waits }: { readonly waits: boolean }): Promise<Ownership | undefined> {
    const stop = [
      this.#client.on('state', this.#readAgain),
      this.#client.on('lifecycle', this.#readAgain),
      onAbort(signal, this.#wakeUp.call),
    ];
    const view = ContenderList.enter(this.#client, this.#path, this.#options.plainName);
    this.#view = view;
    if (this.#znode !== undefined) this.#waiter = this.#toWaiter(this.#znode);
    try {
      for (;;) {
        // Any event from here on ends the next sleep.
        this.#wakeUp.clear();
        signal.throwIfAborted();
        const look = await this.#look(view, signal);
        signal.throwIfAborted();
        if (look.kind === 'granted') return look.ownership;
        if (look.kind === 'again') continue;
        if (!waits) break;
        await (look.kind === 'behind' ? this.#waitBehind(look, signal) : this.#wakeUp.sleep(look));
      }
      await this.leave();
      return undefined;
    } catch (error) {
      // The caller must see the first error, not one from the cleanup.
      await this.leave().catch(this.#options.report);
      throw error;
    } finally {
      this.#notice.stop();
      this.#stopWaiting();
      this.#view = undefined;
      view.exit();
      for (const each of stop) each();
    }
  }

  #isOnline(): boolean {
    const { lifecycle, connected, state } = this.#client;
    if (lifecycle === 'STOPPED')
      throw new ClientClosedError(`the client was closed while waiting at ${this.#path}`, { path: this.#path });
    return connected && state !== 'READ_ONLY';
  }

  async #look(view: ContenderList, signal: AbortSignal): Promise<Look> {
    if (!this.#isOnline()) return { kind: 'nothing' };
    try {
      return this.#waiter === undefined
        ? await this.#join(view, signal)
        : await this.#lookFrom(this.#waiter, { view, signal, isSeen: false });
    } catch (error) {
      // The create has waited for a connection, and got a read-only one.
      if (hasCode(error, 'NOT_READ_ONLY')) return { kind: 'nothing', timeoutMs: PAUSE_MS };
      // The retry policy has given up, but our znode may survive: check again later.
      if (this.#znode === undefined || !isRetryable(error)) throw error;
      return { kind: 'nothing', timeoutMs: PAUSE_MS };
    }
  }

  /**
   * Joins the line, and pipelines a list request to find our predecessor. If this client has other waiters, waits
   * behind them first.
   */
  async #join(view: ContenderList, signal: AbortSignal): Promise<Look> {
    const { plainName, id, onData, beforeJoining } = this.#options;
    if (beforeJoining !== undefined) await beforeJoining();
    const creating = this.#create(signal);
    // A create under a plain name is sent later, so the list would not show it.
    const listing = view.isForOne && plainName === undefined ? view.list() : undefined;
    const znode = new OwnedZnode(this.#client, await creating, { id, onData });
    this.#znode = znode;
    const list = await listing;
    const waiter = this.#toWaiter(znode);
    this.#waiter = waiter;
    view.join(waiter);
    if (waiter.behind !== undefined) return this.#conclude(znode, waiter.behind);
    // A list that shows the new znode also confirms that it exists.
    return await this.#lookFrom(waiter, { view, signal, isSeen: list?.has(waiter.name) ?? false });
  }

  #create(signal: AbortSignal): Promise<CreatedZnode> {
    const { lineName, plainName, data, report } = this.#options;
    const path = this.#path;
    if (plainName !== undefined) return joinUnderPlainName(this.#client, { path, plainName, data, signal, report });
    return this.#client.create(joinPath(path, lineName), {
      mode: CreateMode.EPHEMERAL_SEQUENTIAL,
      data,
      containers: true,
      protect: true,
      storingStat: true,
      signal,
    });
  }

  async #lookFrom(waiter: PresentWaiter, { view, signal, isSeen }: LookOptions): Promise<Look> {
    const { znode } = waiter;
    if (znode.sessionId !== this.#client.sessionId) return this.#abandon();
    const ahead = await view.aheadOf(waiter, signal);
    // Our znode is not in the list, so it may be gone.
    if (ahead === undefined) return this.#abandon();
    this.#warnings.checkList(ahead.list);
    const isThere = isSeen || ahead.isSeen || ahead.nearest !== undefined || (await this.#isThere(znode, signal));
    return isThere ? this.#conclude(znode, ahead.nearest) : this.#abandon();
  }

  /** Whether our znode is there. Asks for it unless it is watched. */
  async #isThere(znode: OwnedZnode, signal: AbortSignal): Promise<boolean> {
    return znode.isWatched || (await znode.confirm({ signal }));
  }

  /** Decides between granting and waiting, after the server has confirmed our znode and its predecessor. */
  #conclude(znode: OwnedZnode, nearest: string | undefined): Look | Promise<Look> {
    if (znode.sessionId !== this.#client.sessionId) return this.#abandon();
    if (nearest !== undefined) return { kind: 'behind', znode, name: nearest };
    const ownership = znode.grant();
    if (ownership === undefined) return this.#abandon();
    // The ownership is already uncertain.
    if (!ownership.isHeld()) return { kind: 'nothing', timeoutMs: PAUSE_MS };
    this.#stopWaiting({ isGranted: true });
    return { kind: 'granted', ownership };
  }

  /** Abandons a znode that is gone or belongs to an earlier session, and deletes it if it still exists. */
  async #abandon(): Promise<Look> {
    await this.leave().catch(this.#options.report);
    return { kind: 'again' };
  }

  #toWaiter(znode: OwnedZnode): PresentWaiter {
    const { lineName, onRoom } = this.#options;
    const name = nameOf(znode.path);
    return { znode, name, lineName, onRoom, isWaiting: true, behind: undefined, isNearFront: false };
  }

  #stopWaiting({ isGranted = false } = {}): void {
    if (this.#waiter !== undefined) this.#view?.part(this.#waiter, { isGranted });
    this.#waiter = undefined;
  }

  async #waitBehind({ znode, name }: Extract<Look, { kind: 'behind' }>, signal: AbortSignal): Promise<void> {
    try {
      // Watch our own znode first, so that its events arrive before the predecessor's.
      const [isThere, isAheadThere] = await Promise.all([
        this.#isThere(znode, signal),
        this.#watch(joinPath(this.#path, name), signal),
      ]);
      if (!isThere) await this.#abandon();
      else if (!isAheadThere) this.#onGone(name);
      else {
        if (this.#watched !== undefined) this.#notice.waitFor(this.#watched.describe);
        await this.#wakeUp.sleep();
      }
    } catch (error) {
      if (!isRetryable(error)) throw error;
      await this.#wakeUp.sleep({ timeoutMs: PAUSE_MS });
    }
  }

  /** Watches the predecessor. Returns false if it is already gone. */
  async #watch(path: string, signal: AbortSignal): Promise<boolean> {
    const { sessionId } = this.#client;
    // A watch that has not fired outlives outages; setting it anew at each wake-up would pile watches up.
    if (this.#watched?.path === path && this.#watched.sessionId === sessionId) return true;
    // Record the watch before the request: its event may arrive before the reply.
    const watched = { path, sessionId, describe: () => path };
    this.#watched = watched;
    try {
      // The predecessor's client may use another compression setting.
      const { data, stat } = await this.#client.getData(path, { watcher: this.#onAhead, signal, decompressed: false });
      watched.describe = () => describeContender(toContender(path, data, stat));
      this.#warnings.checkAhead(nameOf(path), data);
      return true;
    } catch (error) {
      this.#watched = undefined;
      if (hasCode(error, 'NO_NODE')) return false;
      throw error;
    }
  }

  readonly #onAhead = (event: WatchedEvent): void => {
    if (event.type === EventType.None) return this.#readAgain();
    // The event concerns a former predecessor.
    if (event.path !== this.#watched?.path) return;
    this.#watched = undefined;
    if (event.type === EventType.NodeDeleted) this.#onGone(nameOf(event.path));
    this.#wakeUp.call();
  };

  #onGone(name: string): void {
    if (this.#waiter !== undefined) this.#view?.noteGone(this.#waiter, name);
  }

  readonly #readAgain = (): void => {
    this.#view?.onOutage();
    this.#wakeUp.call();
  };

  async #pause(signal: AbortSignal): Promise<void> {
    this.#wakeUp.clear();
    signal.throwIfAborted();
    const stop = onAbort(signal, this.#wakeUp.call);
    await this.#wakeUp.sleep({ timeoutMs: PAUSE_MS });
    stop();
  }
}

/** The pause before a retry when no event is certain to arrive, in ms. */
const PAUSE_MS = 1_000;
