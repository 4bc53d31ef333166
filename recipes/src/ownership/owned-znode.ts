/**
 * The ephemeral znode behind an ownership. This client creates it, and watches it while it is held.
 *
 * What must always hold:
 * - A grant needs a reply in the znode's own session that shows the znode (CURATOR-604, 620, 653, 696).
 * - A held znode is watched, or its watch is requested, so a deletion by another client ends the ownership. A child
 *   watch on its parent will do, until that fires. A new znode may also go without for a moment (`lock-batcher.ts`).
 * - An abandoned znode grants nothing, even while its deletion is pending (CURATOR-678). A late deletion
 *   cannot hit another znode: the name is unique, or the client looks first.
 */
import {
  type CuratorFramework,
  EventType,
  hasCode,
  nameOf,
  type SessionId,
  type Stat,
  type WatchedEvent,
  type Zxid,
} from 'zookeeper-client-ts';
import { bookkeeping } from 'zookeeper-client-ts/internal';
import { deleteNowOrLater, isSameZnode } from './delete-now-or-later.ts';
import { inside, Ownership, OwnershipLostError, type OwnershipLostReason } from './ownership.ts';

export interface OwnedZnodeOptions {
  /** The holder's name. */
  readonly id: string;
  /** The token of the znode that this one replaces. Default: its own czxid. */
  readonly token?: Zxid | undefined;
  /** Receives the znode's data at each read. See {@link OwnedZnode.followData}. */
  readonly onData?: ((data: Buffer, stat: Stat) => void) | undefined;
  /** If there is one, the name has no UUID. It comes again when the parent is made anew. */
  readonly plainName?: string | undefined;
  /** Deletes the znode. Default: `deleteNowOrLater`. */
  readonly remove?: ((path: string) => Promise<void>) | undefined;
}

/** What stands in for the watch on a znode, for a while. */
export interface Cover {
  /** Called when it no longer does. */
  onChange: (() => void) | undefined;
  /** Whether the znode counts as confirmed. */
  shows(name: string): boolean;
  /** @param leaving the znode, which is about to be deleted */
  stop(leaving: string): void;
}

interface Created {
  readonly path: string;
  readonly stat: { readonly czxid: Zxid; readonly ephemeralOwner: SessionId };
}

/** An ephemeral znode of this process. It can grant ownership repeatedly while it exists. */
export class OwnedZnode {
  readonly path: string;
  readonly name: string;
  /** The session that owns the znode. */
  readonly sessionId: SessionId;
  readonly token: Zxid;
  /** Later grants use its token, and deleting the znode releases it. See {@link dependOn}. */
  base: Ownership | undefined;
  readonly #client: CuratorFramework;
  readonly #id: string;
  readonly #onData: OwnedZnodeOptions['onData'];
  readonly #remove: OwnedZnodeOptions['remove'];
  readonly #cover: Cover | undefined;
  /** Handles of the latest grant that have not been released. Those of the grants before have ended. */
  readonly #handles = new Set<Ownership>();
  /** The watch on the znode itself. It outlives outages and grants. */
  #watch: 'none' | 'requested' | 'set' = 'none';
  /** Present from when we have given the znode up, although it may still be there. */
  #deletion: Promise<void> | undefined;
  #doubtListeners: Set<() => void> | undefined;

  constructor(
    client: CuratorFramework,
    { path, stat }: Created,
    { id, token, onData, plainName, remove }: OwnedZnodeOptions,
    cover?: Cover,
  ) {
    this.#client = client;
    this.path = path;
    this.name = nameOf(path);
    this.sessionId = stat.ephemeralOwner;
    this.token = token ?? stat.czxid;
    this.#id = id;
    this.#onData = onData;
    this.#remove = plainName === undefined ? remove : () => deleteNowOrLater(client, path, isSameZnode(stat));
    this.#cover = cover;
    if (cover !== undefined) cover.onChange = this.#verify;
  }

  /** The server may still show the znodes of an earlier session (CURATOR-604, 696). */
  get isOfThisSession(): boolean {
    return this.sessionId === this.#client.sessionId;
  }

  /** Whether the watch on the znode itself is set or requested. */
  get isWatched(): boolean {
    return this.#watch !== 'none';
  }

  /** Whether the server has shown the znode, and a watch has reported no change since. */
  get isConfirmed(): boolean {
    return this.#watch === 'set' || (this.#cover?.shows(this.name) ?? false);
  }

  /** Whether it was deleted, or will be: nothing is granted on it any more. */
  get isGivenUp(): boolean {
    return this.#deletion !== undefined;
  }

  /** Calls `listener` when {@link isGivenUp} is true, perhaps now, or its watch ends. Returns a function that removes it. */
  onDoubt(listener: () => void): () => void {
    if (this.isGivenUp) listener();
    else this.#doubtListeners = (this.#doubtListeners ?? new Set<() => void>()).add(listener);
    return () => this.#doubtListeners?.delete(listener);
  }

  /** Watches the znode itself, unless it is watched. False if it is gone. */
  async confirm({ signal }: { signal?: AbortSignal | undefined } = {}): Promise<boolean> {
    // The watch may fire before we have processed the reply, which is then outdated.
    while (this.#watch !== 'set') if (!(await this.#readAndWatch(this.#client, signal))) return false;
    return true;
  }

  /** Makes sure that `onData` receives the present data, and each change while the znode is held. */
  followData(): void {
    this.#watchItself();
  }

  /** Servers that were restored from a backup may lack the znode. They fire its own watch then, but not its parent's. */
  readonly #watchItself = (): void => {
    if (!this.isWatched) this.#lookAgain();
  };

  /**
   * Returns a new handle, and ends earlier ones. The server must have just shown the znode. A missing watch is
   * requested now, and the handle ends if the znode is gone.
   *
   * Returns undefined if the znode was abandoned or belongs to an earlier session. The handle has already ended if the
   * connection broke meanwhile.
   */
  grant(): Ownership | undefined {
    this.#endGrant();
    if (!this.isOfThisSession || this.#deletion !== undefined) return undefined;
    const ownership = this.#newHandle();
    this.#verify();
    return ownership;
  }

  /**
   * Returns another handle, for an owner that re-enters. Releasing the last handle deletes the znode.
   * @throws OwnershipLostError if none is held at this moment
   */
  share(): Ownership {
    if (![...this.#handles].some(inside.isValid)) throw new OwnershipLostError(this.path, 'RELEASED');
    return this.#newHandle();
  }

  /**
   * Ends all handles and deletes the znode, whichever session it belongs to. Can't be cancelled (CURATOR-205). Settles
   * as {@link Ownership.release} does.
   */
  delete(): Promise<void> {
    this.#deletion ??= this.#delete();
    this.#tellDoubt();
    return this.#deletion;
  }

  #tellDoubt(): void {
    for (const listener of this.#doubtListeners ?? []) listener();
  }

  #newHandle(): Ownership {
    const handle = new Ownership({
      client: this.#client,
      path: this.path,
      token: this.base?.token ?? this.token,
      sessionId: this.sessionId,
      id: this.#id,
      release: () => this.#release(handle),
      onOutage: this.#watchItself,
    });
    this.#handles.add(handle);
    return handle;
  }

  /** A handle of an earlier grant must not delete the znode, which now belongs to the current handles. */
  #release(handle: Ownership): Promise<void> {
    return this.#handles.delete(handle) && this.#handles.size === 0 ? this.delete() : Promise.resolve();
  }

  /** Ends all handles. The znode stays until their holders release them. */
  end(reason: OwnershipLostReason): void {
    for (const handle of [...this.#handles]) handle.end(reason);
  }

  #endGrant(): void {
    if (this.#handles.size === 0) return;
    this.end('RELEASED');
    this.#handles.clear();
  }

  #isHeld(): boolean {
    for (const handle of this.#handles) if (inside.isHeld(handle)) return true;
    return false;
  }

  #delete(): Promise<void> {
    this.#endGrant();
    this.#cover?.stop(this.name);
    const deletion = this.#remove?.(this.path) ?? deleteNowOrLater(this.#client, this.path);
    return this.base === undefined ? deletion : Promise.all([deletion, this.base.release()]).then(() => undefined);
  }

  /** False if there is no such znode. */
  async #readAndWatch(client: CuratorFramework, signal?: AbortSignal): Promise<boolean> {
    // Record the watch before the request: its event may arrive before this function resumes.
    this.#watch = 'requested';
    try {
      const { data, stat } = await client.getData(this.path, { signal, watcher: this.#onEvent });
      if (this.#watch === 'requested') this.#watch = 'set';
      this.#onData?.(data, stat);
      return true;
    } catch (error) {
      if (this.#watch === 'requested') this.#watch = 'none';
      this.#tellDoubt();
      if (hasCode(error, 'NO_NODE')) return false;
      throw error;
    }
  }

  readonly #onEvent = (event: WatchedEvent): void => {
    // Connection events don't use up the watch; the handles learn of them from the client's state.
    if (event.type === EventType.None) return;
    this.#watch = 'none';
    this.#tellDoubt();
    if (event.type === EventType.NodeDeleted) this.end('NODE_DELETED');
    else if (this.#isHeld()) this.#lookAgain();
  };

  /** A held znode must not be without a watch. */
  readonly #verify = (): void => {
    if (!this.isWatched && !this.isConfirmed && this.#isHeld()) this.#lookAgain();
  };

  /** Reads a held znode and renews its watch in the background. An outage that the session outlasts only delays it. */
  #lookAgain(): void {
    this.#readAndWatch(bookkeeping(this.#client)).then(
      (isThere) => {
        if (!isThere) this.end('NODE_DELETED');
      },
      // Without a watch we would not see it deleted, so it isn't safely ours; the recipe may grant it again.
      () => {
        if (!this.isWatched) this.end('UNVERIFIED');
      },
    );
  }
}

/** Sets the znode's `base`, and makes its grants end with that. */
export function dependOn(znode: OwnedZnode, base: Ownership): void {
  znode.base = base;
  const end = ({ reason }: AbortSignal) => {
    if (znode.base === base) znode.end(reason instanceof OwnershipLostError ? reason.reason : 'LOST');
  };
  base.signal.addEventListener('abort', () => end(base.signal), { once: true });
}
