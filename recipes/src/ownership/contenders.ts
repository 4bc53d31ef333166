/**
 * The line: whoever wants something that only some may have creates an ephemeral sequential znode under a common path; the
 * lowest sequence number has it, each of the others watches the nearest one that stands in its way. (ZooKeeper recipes,
 * "Locks", "Shared Locks" and "Leader Election"; Curator's `LockInternals`.) Locks and both elections stand on this file;
 * nothing of it is done twice.
 *
 * What must always hold:
 * - At most one znode of a contender is in the line, and none once its `acquire` has failed or it has left.
 * - Granted is only what the server has shown to the present session: our znode exists, belongs to that session, and nobody
 *   whom it must wait for stands in front. Being first can't be lost but with the znode: numbers only rise.
 * - Each who waits watches its own znode and one other, so a release wakes one of them and not the herd. Watches are set by
 *   getData, which leaves none behind on a znode that is already gone, as exists would.
 * - A wake-up is no conclusion: we look who is in our way now, in what all contenders of this client know of the line (`contender-list.ts`). If nobody
 *   is, our own znode must be there: a list has just shown it, or it is watched, and we would have been told of it first.
 *
 * Requests that don't need each other's answers leave together. The server executes them in their order, so the list of
 * children that follows our create shows our znode, and whoever is first in it holds at the price of one round trip. The names
 * tell if they came otherwise: a list that doesn't show us says nothing.
 *
 * Lessons of the original: CURATOR-604, 696 (znodes of an earlier session), 724 (the path has vanished), 644 and 645 (keep
 * the place over a reconnect), 45, 79, 205 (a cancelled wait leaves nothing behind), 41 (the first error is the one thrown),
 * 307 and 211 (not being in the list is a case), 527 (a wake-up between the read and the wait).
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
  onAbort,
  type SessionId,
  type WatchedEvent,
} from 'zookeeper-client-ts';
import { WakeUp } from '../wake-up.ts';
import { ContenderList, type Waiter } from './contender-list.ts';
import type { LineName } from './contender-names.ts';
import { ContenderWarnings } from './contender-warnings.ts';
import { OwnedZnode, type OwnedZnodeOptions } from './owned-znode.ts';
import type { Ownership } from './ownership.ts';
import { joinUnderPlainName, type PlainNameOption } from './plain-contender.ts';

export interface ContenderOptions extends PlainNameOption {
  readonly lineName: LineName;
  /** What the contender calls itself. */
  readonly id: string;
  /** Content of its znode; the client's default data if left out. */
  readonly data?: Uint8Array | string | undefined;
  /** Told what must not be lost but stops nothing. */
  readonly report: (error: unknown) => void;
  /** See {@link OwnedZnodeOptions}. */
  readonly onData?: OwnedZnodeOptions['onData'];
  /** See {@link ContenderList.callOurs}. */
  readonly onRoom?: Waiter['onRoom'];
  /** Awaited each time before it joins the line, also when it has lost a place in it. */
  readonly beforeJoining?: (() => Promise<void>) | undefined;
}

export interface AtLastOptions {
  readonly signal: AbortSignal;
  readonly onRefusal: (error: unknown) => void;
}

/** What a look at the line has shown. */
type Look =
  | { readonly kind: 'granted'; readonly ownership: Ownership }
  /** The nearest one that stands in the way of our znode. */
  | { readonly kind: 'behind'; readonly znode: OwnedZnode; readonly name: string }
  /** Nothing that counts. Whatever wakes us may change that; and the time, if there is one. */
  | { readonly kind: 'nothing'; readonly timeoutMs?: number }
  /** We stand there no more, or the list was made before we did. */
  | { readonly kind: 'again' };

/** We, while we stand in line and acquire. */
interface PresentWaiter extends Waiter {
  readonly znode: OwnedZnode;
}

interface LookOptions {
  readonly view: ContenderList;
  readonly signal: AbortSignal;
  /** The servers have just shown that our znode is there. */
  readonly isSeen: boolean;
}

/** One who stands in line, with one znode or none. One `acquire` at a time. */
export class Contender {
  readonly #client: CuratorFramework;
  readonly #path: string;
  readonly #options: ContenderOptions;
  readonly #wakeUp: WakeUp;
  readonly #warnings: ContenderWarnings;
  /** Our place. Kept over outages and while something is held. */
  #znode: OwnedZnode | undefined;
  /** Present while we acquire: what this client knows of the line. */
  #view: ContenderList | undefined;
  #waiter: PresentWaiter | undefined;
  /** The path that we watch, while the watch has not fired, and the session that the watch belongs to. */
  #watched: { readonly path: string; readonly sessionId: SessionId } | undefined;

  constructor(client: CuratorFramework, path: string, options: ContenderOptions) {
    this.#client = client;
    this.#path = path;
    this.#options = options;
    this.#wakeUp = new WakeUp(client.clock);
    this.#warnings = new ContenderWarnings(client, path, options);
  }

  /** Our place in line. */
  get znode(): OwnedZnode | undefined {
    return this.#znode;
  }

  /**
   * Waits until it is our turn; joins the line unless we still stand in it. Before the client is started or connected, and
   * while it is not, it just waits. Also for those who have lost something and want it again: when our znode has survived,
   * it is granted again at once.
   *
   * Rejects with `signal.reason`, with {@link ClientClosedError}, with what the server refused, or when the znode could not
   * be created within the client's retry policy. Our znode has then been deleted, or will be as soon as a server is there.
   */
  acquire({ signal }: { readonly signal: AbortSignal }): Promise<Ownership> {
    return this.#awake(signal, async (view) => {
      for (;;) {
        const look = await this.#nextLook(view, signal);
        if (look.kind === 'granted') return look.ownership;
        if (look.kind === 'behind') await this.#waitBehind(look, signal);
        else if (look.kind === 'nothing') await this.#wakeUp.sleep(look);
      }
    });
  }

  /** {@link acquire}, if that needs no waiting, neither for others nor for a connection. Otherwise leaves; then it is undefined. */
  tryAcquire({ signal }: { readonly signal: AbortSignal }): Promise<Ownership | undefined> {
    return this.#awake(signal, async (view) => {
      for (;;) {
        const look = await this.#nextLook(view, signal);
        if (look.kind === 'granted') return look.ownership;
        if (look.kind === 'again') continue;
        await this.leave();
        return undefined;
      }
    });
  }

  /**
   * {@link acquire}, again and again until it is our turn: for those who stand in line as long as they live. What can't be
   * retried (a missing permission, say) is handed to `onRefusal`, and tried again all the same, for it may be put right.
   */
  async acquireAtLast({ signal, onRefusal }: AtLastOptions): Promise<Ownership> {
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

  /** See {@link ContenderList.callOurs}. Harmless if it fails: everybody has its turn. */
  callOthers(room: number): void {
    ContenderList.of(this.#client, this.#path)
      ?.callOurs(room, nameOf(this.#znode?.path ?? ''))
      .catch(() => undefined);
  }

  /** Runs `acquire` while whatever may change our situation wakes us up; if it fails, we leave. */
  async #awake<T>(signal: AbortSignal, acquire: (view: ContenderList) => Promise<T>): Promise<T> {
    const stop = [
      this.#client.on('state', this.#readAgain),
      this.#client.on('lifecycle', this.#readAgain),
      onAbort(signal, this.#wakeUp.call),
    ];
    const view = ContenderList.enter(this.#client, this.#path, this.#options.plainName);
    this.#view = view;
    if (this.#znode !== undefined) this.#waiter = this.#toWaiter(this.#znode);
    try {
      return await acquire(view);
    } catch (error) {
      // What went wrong first is what the caller must see.
      await this.leave().catch(this.#options.report);
      throw error;
    } finally {
      this.#stopWaiting();
      this.#view = undefined;
      view.exit();
      for (const each of stop) each();
    }
  }

  async #nextLook(view: ContenderList, signal: AbortSignal): Promise<Look> {
    // What happens from here on is noticed at the next sleep.
    this.#wakeUp.clear();
    signal.throwIfAborted();
    const look = this.#isOnline() ? await this.#look(view, signal) : { kind: 'nothing' as const };
    signal.throwIfAborted();
    return look;
  }

  #isOnline(): boolean {
    const { lifecycle, connected, state } = this.#client;
    if (lifecycle === 'STOPPED')
      throw new ClientClosedError(`the client was closed while waiting at ${this.#path}`, { path: this.#path });
    return connected && state !== 'READ_ONLY';
  }

  async #look(view: ContenderList, signal: AbortSignal): Promise<Look> {
    try {
      return this.#waiter === undefined
        ? await this.#join(view, signal)
        : await this.#lookFrom(this.#waiter, { view, signal, isSeen: false });
    } catch (error) {
      // The retry policy is at its end. If we have a place, it may be all right: look again when the connection is.
      if (this.#znode === undefined || !isRetryable(error)) throw error;
      return { kind: 'nothing', timeoutMs: PAUSE_MS };
    }
  }

  /**
   * Joins the line. The list that is asked for in the same breath says who stands in our way; where others of this client wait already, we
   * wait behind them first.
   */
  async #join(view: ContenderList, signal: AbortSignal): Promise<Look> {
    const { plainName, id, onData, beforeJoining } = this.#options;
    if (beforeJoining !== undefined) await beforeJoining();
    const creating = this.#create(signal);
    // A create under a plain name is sent later, so the list would not show it.
    const listing = view.isForOne && plainName === undefined ? view.list() : undefined;
    // If there is no znode, there is nothing that the list could tell, not even why.
    listing?.catch(() => undefined);
    const znode = new OwnedZnode(this.#client, await creating, { id, onData });
    this.#znode = znode;
    const list = await listing;
    const waiter = this.#toWaiter(znode);
    this.#waiter = waiter;
    view.join(waiter);
    if (waiter.behind !== undefined) return this.#conclude(znode, waiter.behind);
    // Listed behind its own creation, the znode needs no other confirmation.
    return this.#lookFrom(waiter, { view, signal, isSeen: list?.has(waiter.name) ?? false });
  }

  #create(signal: AbortSignal): Promise<CreatedZnode> {
    const { lineName, plainName, data, report } = this.#options;
    const path = this.#path;
    if (plainName !== undefined) return joinUnderPlainName(this.#client, { path, plainName, data, signal, report });
    return this.#client
      .create()
      .withMode(CreateMode.EPHEMERAL_SEQUENTIAL)
      .creatingParentContainersIfNeeded()
      .withProtection()
      .withSignal(signal)
      .storingStat()
      .forPath(joinPath(path, lineName), data);
  }

  async #lookFrom(waiter: PresentWaiter, { view, signal, isSeen }: LookOptions): Promise<Look> {
    const { znode } = waiter;
    if (znode.sessionId !== this.#client.sessionId) return this.#forsake();
    const ahead = await view.aheadOf(waiter, signal);
    // Not in the list, or perhaps not there any more.
    if (ahead === undefined) return this.#forsake();
    this.#warnings.checkList(ahead.list);
    const isThere = isSeen || ahead.isSeen || ahead.nearest !== undefined || (await this.#isThere(znode, signal));
    return isThere ? this.#conclude(znode, ahead.nearest) : this.#forsake();
  }

  /** Whether our znode is there. Asks for it unless it is watched. */
  async #isThere(znode: OwnedZnode, signal: AbortSignal): Promise<boolean> {
    return znode.isWatched || (await znode.confirm({ signal }));
  }

  /** What our znode is good for: the server has shown that it is there, and who stands in its way. */
  #conclude(znode: OwnedZnode, nearest: string | undefined): Look | Promise<Look> {
    if (znode.sessionId !== this.#client.sessionId) return this.#forsake();
    if (nearest !== undefined) return { kind: 'behind', znode, name: nearest };
    const ownership = znode.grant();
    if (ownership === undefined) return this.#forsake();
    // In doubt already.
    if (!ownership.isHeld()) return { kind: 'nothing', timeoutMs: PAUSE_MS };
    this.#stopWaiting({ isGranted: true });
    return { kind: 'granted', ownership };
  }

  /** Gives up a place that is no more, or not ours; what is left of it is removed. */
  async #forsake(): Promise<Look> {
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
      // Our own first: what there is to tell of it is then told before what there is to tell of the one ahead.
      const [isThere, isAheadThere] = await Promise.all([
        this.#isThere(znode, signal),
        this.#watch(joinPath(this.#path, name), signal),
      ]);
      if (!isThere) await this.#forsake();
      else if (isAheadThere) await this.#wakeUp.sleep();
      else this.#onGone(name);
    } catch (error) {
      if (!isRetryable(error)) throw error;
      await this.#wakeUp.sleep({ timeoutMs: PAUSE_MS });
    }
  }

  /** Sees to it that we are woken when the one ahead goes; false if it has gone. */
  async #watch(path: string, signal: AbortSignal): Promise<boolean> {
    const { sessionId } = this.#client;
    // A watch that has not fired outlives outages; setting it anew at each wake-up would pile watches up.
    if (this.#watched?.path === path && this.#watched.sessionId === sessionId) return true;
    // Before the request, so that an event that overtakes its answer isn't forgotten.
    this.#watched = { path, sessionId };
    try {
      // Whoever made it may have compressed it, or not.
      const { data } = await this.#client.getData(path, { watcher: this.#onAhead, signal, decompressed: false });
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
    // Of one that we wait for no more.
    if (event.path !== this.#watched?.path) return;
    this.#watched = undefined;
    if (event.type === EventType.NodeDeleted) this.#onGone(nameOf(event.path));
    this.#wakeUp.call();
  };

  #onGone(name: string): void {
    if (this.#waiter !== undefined) this.#view?.noteGone(this.#waiter, name);
  }

  readonly #readAgain = (): void => {
    this.#view?.forget();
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

/** How long to wait before looking again when nothing is certain to wake us. */
const PAUSE_MS = 1_000;
