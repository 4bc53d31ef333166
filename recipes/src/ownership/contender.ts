/**
 * The algorithm of all locks and both elections (ZooKeeper recipes, "Locks", "Shared Locks" and "Leader Election";
 * Curator's `LockInternals`). {@link Contender.#step} has it all: create, find the predecessors, watch, confirm, grant.
 *
 * Related Curator bugs: CURATOR-604, 696 (znodes of an earlier session), 724 (the path has vanished), 644 and 645 (keep
 * the place over a reconnect), 45, 79, 205 (a cancelled wait leaves nothing behind), 41 (the first error is the one
 * thrown), 307 and 211 (not being in the list is a case).
 */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { type Next, RecipeLoop } from '../waiting/recipe-loop.ts';
import { type ContenderOptions, type LockCall, LockNodes } from './lock-nodes.ts';
import type { OwnedZnode } from './owned-znode.ts';
import type { Ownership } from './ownership.ts';

interface Request extends LockCall {
  readonly onRefusal?: ((error: unknown) => void) | undefined;
}

/** One contender, with one `acquire` at a time, and at most one znode in each of its lines. */
export class Contender {
  readonly #loop: RecipeLoop;
  readonly #nodes: LockNodes;
  readonly #report: (error: unknown) => void;

  /** @param paths several need `isBatched`, and must differ */
  constructor(client: CuratorFramework, paths: string | readonly string[], options: ContenderOptions) {
    const all = typeof paths === 'string' ? [paths] : paths;
    this.#loop = new RecipeLoop(client, all[0] ?? '');
    this.#nodes = new LockNodes(client, all, options, this.#loop.wake);
    this.#report = options.report;
  }

  /**
   * Each contender creates an ephemeral sequential znode. Sorted by number, these znodes form the line. A contender
   * owns when it has no predecessor, which is an earlier one that blocks it. This is safe:
   * 1. Numbers only rise. So a list that shows our znode shows all that can ever block it. A new folder has no others.
   * 2. A predecessor is struck off only when the server has said that it is gone, or when it is this client's own and
   *    can never grant again. A wake-up grants nothing.
   * 3. Our znode is watched, and events arrive in order, so it existed when its last predecessor went. Or it is new.
   * 4. The handle holds only in the znode's own session, and only while that session is certain to live.
   */
  async #step(call: LockCall): Promise<Next<Ownership[] | undefined>> {
    const nodes = this.#nodes;
    const next = await nodes.createInCallOrder(call);
    if (next !== undefined) return next;
    const predecessors = await nodes.findPredecessors(call);
    if (predecessors === 'lost') return await nodes.startOver();
    if (predecessors === 'none') return await nodes.confirmAndGrant(call);
    return call.mayWait ? await nodes.watch(predecessors, call) : nodes.refuse(predecessors);
  }

  /** That of the first line. */
  get znode(): OwnedZnode | undefined {
    return this.#nodes.znode;
  }

  /**
   * Joins the line if necessary, and waits for our turn. Also waits for the client to start and connect. The calls of
   * one client keep their order. After a lost ownership, a znode that has survived is granted again at once.
   *
   * Rejects with `signal.reason`, with `ClientClosedError`, or with a server's refusal. Our znode has then been deleted,
   * or will be as soon as a server is there.
   */
  async acquire({ signal }: { readonly signal: AbortSignal }): Promise<Ownership> {
    // Only a call that may not wait ends without a grant.
    return (await this.acquireAll({ signal, mayWait: true }))?.[0] as Ownership;
  }

  /** Like {@link acquire}, but leaves and resolves to undefined if another contender blocks it. */
  async tryAcquire({ signal }: { readonly signal: AbortSignal }): Promise<Ownership | undefined> {
    return (await this.acquireAll({ signal, mayWait: false }))?.[0];
  }

  /**
   * Like {@link acquire}, for long-lived participants. A refusal, such as a missing permission, goes to `onRefusal`.
   * The contender then joins again, because an operator may fix the cause. No other call waits for that.
   */
  async acquireWithRetries({ signal, onRefusal }: Omit<Request, 'mayWait'>): Promise<Ownership> {
    const leaveAndTell = (error: unknown): void => {
      this.leave().catch(this.#report);
      onRefusal?.(error);
    };
    return (await this.acquireAll({ signal, mayWait: true, onRefusal: leaveAndTell }))?.[0] as Ownership;
  }

  /** Like {@link acquire} or {@link tryAcquire}, with a handle for each line. */
  async acquireAll(request: Request): Promise<Ownership[] | undefined> {
    const nodes = this.#nodes.enterLines({ keepsCallOrder: request.onRefusal === undefined });
    try {
      const handles = await this.#loop.run(() => this.#step(request), request);
      request.signal.throwIfAborted();
      for (const node of nodes) node.endCall();
      if (handles === undefined) await this.leave();
      else for (const node of nodes) node.stopWaiting({ isGranted: true });
      return handles;
    } catch (error) {
      for (const node of nodes) node.endCall();
      // The caller must see the first error, not one from the clean-up.
      await this.leave().catch(this.#report);
      throw error;
    } finally {
      for (const { line } of nodes) line.exit();
    }
  }

  /** Leaves the lines and gives up what is held. Can't be cancelled. Settles as {@link Ownership.release} does. */
  leave(): Promise<void> {
    return this.#nodes.leave();
  }
}
