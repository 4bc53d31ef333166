/**
 * The algorithm of all locks and both elections (ZooKeeper recipes, "Locks", "Shared Locks" and "Leader Election";
 * Curator's `LockInternals`). {@link Contender.#step} has all of it: join the line, wait for the blockers, confirm, grant.
 *
 * Related Curator bugs: CURATOR-604, 696 (znodes of an earlier session), 724 (the path has vanished), 644 and 645 (keep
 * the place over a reconnect), 45, 79, 205 (a cancelled wait leaves nothing behind), 41 (the first error is the one
 * thrown), 307 and 211 (not being in the list is a case).
 */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { CLEAN_UP } from 'zookeeper-client-ts/internal';
import { unlessAborted } from '../waiting/pause.ts';
import { AGAIN, done, type Next, PAUSE, RecipeLoop, SLEEP } from '../waiting/recipe-loop.ts';
import { BlockerWatch } from './blocker-watch.ts';
import { Line, type Place } from './line.ts';
import { type Naming, type NamingOptions, namingOf } from './naming.ts';
import { OwnedZnode, type OwnedZnodeOptions } from './owned-znode.ts';
import type { Ownership } from './ownership.ts';
import { SiblingWatch } from './sibling-watch.ts';

export type ContenderOptions = NamingOptions & Pick<OwnedZnodeOptions, 'id' | 'onData'>;

interface Request {
  readonly signal: AbortSignal;
  /** Whether it waits for other contenders. It always waits for a server. */
  readonly mayWait: boolean;
  readonly onRefusal?: ((error: unknown) => void) | undefined;
}

/** One contender, with at most one znode and one `acquire` at a time. */
export class Contender {
  readonly #client: CuratorFramework;
  readonly #path: string;
  readonly #options: ContenderOptions;
  readonly #naming: Naming;
  readonly #loop: RecipeLoop;
  /** Our znode. It is kept during outages and while we own. */
  #znode: OwnedZnode | undefined;
  /** Present while our znode waits. */
  #place: Place | undefined;
  /** Present from the first blocker until the end of an acquire. */
  #blockers: BlockerWatch | undefined;

  constructor(client: CuratorFramework, path: string, options: ContenderOptions) {
    this.#client = client;
    this.#path = path;
    this.#options = options;
    this.#naming = namingOf(client, path, options);
    this.#loop = new RecipeLoop(client, path);
  }

  /**
   * Each contender creates an ephemeral sequential znode. Sorted by number, these znodes form the line. A contender
   * owns when no earlier one blocks it. This is safe:
   * 1. Numbers only rise. So a list that shows our znode shows all that can ever block it.
   * 2. A blocker is struck off only when the server has said that it is gone. A wake-up grants nothing.
   * 3. Our znode is watched, and events arrive in order. So it still existed when its last blocker went.
   * 4. The handle holds only in the znode's own session, and only while that session is certain to live.
   */
  async #step(line: Line, { signal, mayWait }: Request): Promise<Next<Ownership | undefined>> {
    const znode = this.#znode ?? (await this.#join(line, signal));
    this.#place ??= line.join(znode.name, this.#naming);
    const blockers = znode.isOfThisSession ? await this.#place.blockers(signal) : undefined;
    if (blockers === undefined) return this.#startOver();
    if (blockers.length > 0) return mayWait ? this.#waitFor(blockers, znode, signal) : done(undefined);
    const ownership = znode.isConfirmed ? znode.grant() : await znode.claim({ signal });
    if (ownership === undefined) return this.#startOver();
    return ownership.isHeld() ? done(ownership) : PAUSE;
  }

  /** The server executes requests in order, so the list that follows our create shows our znode in one round trip. */
  async #join(line: Line, signal: AbortSignal): Promise<OwnedZnode> {
    const creating = this.#naming.create(signal);
    const siblings = line.isForOne ? new SiblingWatch(this.#client, this.#path) : undefined;
    if (siblings !== undefined) void line.list(siblings);
    try {
      this.#znode = new OwnedZnode(this.#client, await creating, this.#options, siblings);
    } catch (error) {
      siblings?.stop();
      throw error;
    }
    return this.#znode;
  }

  async #waitFor(blockers: readonly string[], znode: OwnedZnode, signal: AbortSignal): Promise<Next<never>> {
    this.#blockers ??= new BlockerWatch(this.#client, this.#path, this.#naming.warnings, (gone) => {
      if (gone !== undefined) this.#place?.noteGone(gone);
      this.#loop.wake();
    });
    const [isThere] = await Promise.all([znode.confirm({ signal }), this.#blockers.watch(blockers, signal)]);
    return isThere ? SLEEP : this.#startOver();
  }

  /** Our znode is gone, or belongs to an earlier session. */
  async #startOver(): Promise<Next<never>> {
    await this.leave().catch(this.#options.report);
    return AGAIN;
  }

  get znode(): OwnedZnode | undefined {
    return this.#znode;
  }

  /**
   * Joins the line if necessary, and waits for our turn. Also waits for the client to start and connect. After a lost
   * ownership, a znode that has survived is granted again at once.
   *
   * Rejects with `signal.reason`, with `ClientClosedError`, or with a server's refusal. Our znode has then been deleted,
   * or will be as soon as a server is there.
   */
  acquire({ signal }: { readonly signal: AbortSignal }): Promise<Ownership> {
    // Only a call that may not wait ends without a grant.
    return this.#contend({ signal, mayWait: true }) as Promise<Ownership>;
  }

  /** Like {@link acquire}, but leaves and resolves to undefined if another contender blocks it. */
  async tryAcquire({ signal }: { readonly signal: AbortSignal }): Promise<Ownership | undefined> {
    // A znode that this client has given up, and is still deleting, would pass for another contender.
    const cleanUp = this.#client[CLEAN_UP];
    if (cleanUp !== undefined && !signal.aborted) await unlessAborted(cleanUp, signal);
    return await this.#contend({ signal, mayWait: false });
  }

  /**
   * Like {@link acquire}, for long-lived participants. A refusal, such as a missing permission, goes to `onRefusal`.
   * The contender then joins again, because an operator may fix the cause.
   */
  acquireWithRetries({ signal, onRefusal }: Omit<Request, 'mayWait'>): Promise<Ownership> {
    const leaveAndTell = (error: unknown): void => {
      this.leave().catch(this.#options.report);
      onRefusal?.(error);
    };
    return this.#contend({ signal, mayWait: true, onRefusal: leaveAndTell }) as Promise<Ownership>;
  }

  /** Leaves the line and gives up what is held. Can't be cancelled. Settles as {@link Ownership.release} does. */
  async leave(): Promise<void> {
    const znode = this.#znode;
    this.#znode = undefined;
    this.#stopWaiting({ isGranted: false });
    await znode?.delete();
  }

  async #contend(request: Request): Promise<Ownership | undefined> {
    const line = Line.enter(this.#client, this.#path, this.#naming);
    try {
      const ownership = await this.#loop.run(() => this.#step(line, request), request);
      request.signal.throwIfAborted();
      if (ownership === undefined) await this.leave();
      else this.#stopWaiting({ isGranted: true });
      return ownership;
    } catch (error) {
      // The caller must see the first error, not one from the clean-up.
      await this.leave().catch(this.#options.report);
      throw error;
    } finally {
      line.exit();
    }
  }

  #stopWaiting(outcome: { readonly isGranted: boolean }): void {
    this.#place?.leave(outcome);
    this.#blockers?.stop();
    this.#place = undefined;
    this.#blockers = undefined;
  }
}
