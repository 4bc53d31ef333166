/**
 * The ephemeral znode behind an ownership. This client creates it, and watches it while it is held.
 *
 * What must always hold:
 * - A grant needs a reply in the znode's own session that shows the znode (CURATOR-604, 620, 653, 696).
 * - A held znode is watched, or its watch is requested, so a deletion by another client ends the ownership.
 *   There is one watch at a time. A waiter may set it in advance (`confirm`).
 * - An abandoned znode grants nothing, even while its deletion is pending (CURATOR-678). Its name is unique, so a late
 *   deletion cannot hit another client's znode.
 */
import {
  type CreatedZnode,
  type CuratorFramework,
  EventType,
  hasCode,
  type SessionId,
  type WatchedEvent,
  type ZnodeData,
  type Zxid,
} from 'zookeeper-client-ts';
import { deleteNowOrLater } from './delete-now-or-later.ts';
import { Ownership, OwnershipLostError, type OwnershipLostReason } from './ownership.ts';

export interface OwnedZnodeOptions {
  /** The holder's name. */
  readonly id: string;
  /** The token of the znode that this one replaces. Default: its own czxid. */
  readonly token?: Zxid | undefined;
  /**
   * Receives the znode's data at each read: before a grant or soon after it, and after each change while it is held.
   */
  readonly onData?: ((data: Buffer) => void) | undefined;
}

const bases = new WeakMap<Ownership, Ownership>();

/** Returns the ownership that `held` depends on, see {@link OwnedZnode.dependOn}. */
export const baseOf = (held: Ownership): Ownership | undefined => bases.get(held);

/** An ephemeral znode of this process. It can grant ownership repeatedly while it exists. */
export class OwnedZnode {
  readonly path: string;
  /** The session that owns the znode. */
  readonly sessionId: SessionId;
  readonly #client: CuratorFramework;
  readonly #id: string;
  readonly #token: Zxid;
  readonly #onData: ((data: Buffer) => void) | undefined;
  /** Handles of the latest claim that have not been released. Those of the claims before have ended. */
  readonly #handles = new Set<Ownership>();
  /** One watch at a time: it outlives outages and claims, so asking for another each time would pile them up. */
  #isWatched = false;
  /** See {@link dependOn}. */
  #base: Ownership | undefined;
  /** Present from when we have given the znode up, although it may still be there. */
  #deletion: Promise<void> | undefined;

  constructor(client: CuratorFramework, { path, stat }: CreatedZnode, { id, token, onData }: OwnedZnodeOptions) {
    this.#client = client;
    this.path = path;
    this.sessionId = stat.ephemeralOwner;
    this.#token = token ?? stat.czxid;
    this.#id = id;
    this.#onData = onData;
  }

  /**
   * Whether the watch is set or requested. Events arrive in order. So after {@link confirm}, and while this is true,
   * the znode existed at the time of each event about another znode.
   */
  get isWatched(): boolean {
    return this.#isWatched;
  }

  /** Whether it was deleted, or will be: nothing is granted on it any more. */
  get isGivenUp(): boolean {
    return this.#deletion !== undefined;
  }

  /** Makes later grants depend on `base`: they use its token and end with it. Deleting the znode releases `base`. */
  dependOn(base: Ownership): void {
    this.#base = base;
    const end = ({ reason }: AbortSignal) => {
      if (this.#base === base) this.#end(reason instanceof OwnershipLostError ? reason.reason : 'LOST');
    };
    base.signal.addEventListener('abort', () => end(base.signal), { once: true });
  }

  /** Whether the base from {@link dependOn} is held. */
  get hasBase(): boolean {
    return this.#base?.isHeld() ?? false;
  }

  /** {@link confirm}, then {@link grant}. Undefined if there is nothing to be granted. */
  async claim({ signal }: { signal?: AbortSignal | undefined } = {}): Promise<Ownership | undefined> {
    this.#endGrant();
    return (await this.confirm({ signal })) ? this.grant() : undefined;
  }

  /** Asks the server for the znode and for a watch on it. False if it is gone. */
  async confirm({ signal }: { signal?: AbortSignal | undefined } = {}): Promise<boolean> {
    let found = await this.#readAndWatch(signal);
    // The watch fired before we processed the reply, so the reply is outdated.
    while (found !== undefined && !this.#isWatched) found = await this.#readAndWatch(signal);
    return found !== undefined;
  }

  /**
   * Returns a new handle, and ends earlier ones. The caller must have just confirmed the znode: by {@link confirm}, by
   * a list, or by an event while it {@link isWatched}. A missing watch is requested now, and the handle ends
   * if the znode is gone.
   *
   * Returns undefined if the znode was abandoned or belongs to an earlier session, whose znodes the server may still
   * show (CURATOR-604, 696). The handle has already ended if the connection broke meanwhile.
   */
  grant(): Ownership | undefined {
    this.#endGrant();
    if (this.sessionId !== this.#client.sessionId || this.#deletion !== undefined) return undefined;
    const ownership = this.#newHandle();
    if (!this.#isWatched) this.#lookAgain();
    return ownership;
  }

  /**
   * Returns another handle, for an owner that re-enters. Releasing the last handle deletes the znode.
   * @throws OwnershipLostError if none is held at this moment
   */
  share(): Ownership {
    if (!this.#isHeld()) throw new OwnershipLostError(this.path, 'RELEASED');
    return this.#newHandle();
  }

  /**
   * Ends all handles and deletes the znode, whichever session it belongs to. Can't be cancelled (CURATOR-205). Settles
   * as {@link Ownership.release} does.
   */
  delete(): Promise<void> {
    this.#deletion ??= this.#delete();
    return this.#deletion;
  }

  #newHandle(): Ownership {
    const handle = new Ownership({
      client: this.#client,
      path: this.path,
      token: this.#base?.token ?? this.#token,
      sessionId: this.sessionId,
      id: this.#id,
      // A handle of an earlier grant must not delete the znode, which now belongs to the current handles.
      release: () => (this.#handles.delete(handle) && this.#handles.size === 0 ? this.delete() : Promise.resolve()),
    });
    this.#handles.add(handle);
    if (this.#base !== undefined) bases.set(handle, this.#base);
    return handle;
  }

  /** Ends all handles. The znode stays until their holders release them. */
  #end(reason: OwnershipLostReason): void {
    for (const handle of [...this.#handles]) handle.end(reason);
  }

  #endGrant(): void {
    if (this.#handles.size === 0) return;
    this.#end('RELEASED');
    this.#handles.clear();
  }

  #isHeld(): boolean {
    return [...this.#handles].some((handle) => handle.isHeld());
  }

  #delete(): Promise<void> {
    this.#endGrant();
    const deletion = deleteNowOrLater(this.#client, this.path);
    return this.#base === undefined ? deletion : Promise.all([deletion, this.#base.release()]).then(() => undefined);
  }

  /** Undefined if there is no such znode. */
  async #readAndWatch(signal?: AbortSignal): Promise<ZnodeData | undefined> {
    const options = { signal, watcher: this.#isWatched ? undefined : this.#onEvent };
    const wasWatched = this.#isWatched;
    // Record the watch before the request: its event may arrive before this function resumes.
    this.#isWatched = true;
    try {
      const found = await this.#client.getData(this.path, options);
      this.#onData?.(found.data);
      return found;
    } catch (error) {
      if (!wasWatched) this.#isWatched = false;
      if (hasCode(error, 'NO_NODE')) return undefined;
      throw error;
    }
  }

  readonly #onEvent = (event: WatchedEvent): void => {
    // Connection events don't use up the watch; the handles learn of them from the client's state.
    if (event.type === EventType.None) return;
    this.#isWatched = false;
    if (event.type === EventType.NodeDeleted) this.#end('NODE_DELETED');
    else if (this.#isHeld()) this.#lookAgain();
  };

  /** Reads a held znode and renews its watch in the background. */
  #lookAgain(): void {
    this.#readAndWatch().then(
      (found) => {
        if (found === undefined) this.#end('NODE_DELETED');
      },
      // Without a watch we would not see it deleted, so it isn't safely ours; the recipe may claim it again.
      () => {
        if (!this.#isWatched) this.#end('UNVERIFIED');
      },
    );
  }
}
