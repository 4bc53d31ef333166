/**
 * The algorithm of all locks and both elections (ZooKeeper recipes, "Locks", "Shared Locks" and "Leader Election";
 * Curator's `LockInternals`). {@link Contender.#step} has all of it: join the line, wait for the predecessors, confirm, grant.
 *
 * Related Curator bugs: CURATOR-604, 696 (znodes of an earlier session), 724 (the path has vanished), 644 and 645 (keep
 * the place over a reconnect), 45, 79, 205 (a cancelled wait leaves nothing behind), 41 (the first error is the one
 * thrown), 307 and 211 (not being in the list is a case).
 */
import { type CuratorFramework, hasCode, InvalidArgumentError } from 'zookeeper-client-ts';
import { CLEAN_UP, type NewChild } from 'zookeeper-client-ts/internal';
import { unlessAborted } from '../waiting/pause.ts';
import { AGAIN, done, type Next, PAUSE, RecipeLoop, SLEEP } from '../waiting/recipe-loop.ts';
import { turnToStart } from '../waiting/starts.ts';
import { LockBatcher } from './lock-batcher.ts';
import { LockNode } from './lock-node.ts';
import { type Naming, type NamingOptions, namingOf } from './naming.ts';
import type { OwnedZnode, OwnedZnodeOptions } from './owned-znode.ts';
import type { Ownership } from './ownership.ts';

export interface ContenderOptions
  extends NamingOptions,
    Pick<OwnedZnodeOptions, 'id' | 'onData'>,
    Pick<NewChild, 'creator'> {
  /** For many paths that come and go: it joins and leaves through the {@link LockBatcher}. Not with `plainName`. */
  readonly isBatched?: boolean | undefined;
  /**
   * This client's next contender follows it without waiting for the server. The recipe promises that its handles never
   * downgrade or make a `transaction`: a resent one could still find the znode that was given up.
   */
  readonly handsOver?: boolean | undefined;
}

interface Request {
  readonly signal: AbortSignal;
  /** Whether it waits for other contenders. It always waits for a server. */
  readonly mayWait: boolean;
  readonly onRefusal?: ((error: unknown) => void) | undefined;
}

/** One contender, with one `acquire` at a time, and at most one znode in each of its lines. */
export class Contender {
  readonly #client: CuratorFramework;
  readonly #options: ContenderOptions;
  readonly #lines: readonly { readonly path: string; readonly naming: Naming }[];
  readonly #batcher: LockBatcher | undefined;
  readonly #loop: RecipeLoop;
  /** Those of the latest acquire, one for each line. Either all have a znode, or none. */
  #nodes: readonly LockNode[] = [];

  /** @param paths several need `isBatched`, and must differ */
  constructor(client: CuratorFramework, paths: string | readonly string[], options: ContenderOptions) {
    const all = typeof paths === 'string' ? [paths] : paths;
    this.#client = client;
    this.#options = options;
    this.#lines = all.map((path) => ({ path, naming: namingOf(client, path, options) }));
    this.#batcher = options.isBatched ? LockBatcher.of(client) : undefined;
    this.#loop = new RecipeLoop(client, all[0] ?? '');
    if (all.length > 1 && this.#batcher === undefined) {
      throw new InvalidArgumentError('client', 'it is of an earlier version, which locks no list of names: upgrade it');
    }
  }

  /**
   * Each contender creates an ephemeral sequential znode. Sorted by number, these znodes form the line. A contender
   * owns when no earlier one blocks it. This is safe:
   * 1. Numbers only rise. So a list that shows our znode shows all that can ever block it. A new folder has no others.
   * 2. A predecessor is struck off only when the server has said that it is gone, or when it is this client's own and can
   *    never grant again. A wake-up grants nothing.
   * 3. Our znode is watched, and events arrive in order, so it existed when its last predecessor went. Or it was just made.
   * 4. The handle holds only in the znode's own session, and only while that session is certain to live.
   *
   * A contender joins all its lines in one transaction. So it waits only for older ones, and no cycle of waits arises.
   */
  async #step({ signal, mayWait }: Request): Promise<Next<Ownership[] | undefined>> {
    const nodes = this.#nodes;
    if (this.znode === undefined) {
      if (!nodes.every((node) => node.mayJoin())) return SLEEP;
      if (!(await this.#join(signal, mayWait))) return PAUSE;
    }
    const places = LockNode.takePlaces(nodes, mayWait);
    if (places !== 'taken') return places === 'lost' ? this.#startOver() : SLEEP;
    for (const node of nodes) {
      const predecessors = node.isFirst ? [] : await node.predecessors(signal);
      if (predecessors === undefined) return this.#startOver();
      if (predecessors.length === 0) continue;
      if (!mayWait) return done(undefined);
      return (await node.watch(predecessors, signal)) ? SLEEP : this.#startOver();
    }
    if (!nodes.every(isConfirmed) && !(await this.#confirm(signal))) return this.#startOver();
    // Many grants that share a reply, or need none, would not let the event loop turn.
    if (this.#options.isBatched) await turnToStart(this.#client.clock);
    // An earlier caller may have lost its place meanwhile.
    if (!nodes.every(isConfirmed) || LockNode.takePlaces(nodes, mayWait) !== 'taken') return AGAIN;
    const handles = nodes.flatMap(({ znode }) => znode?.grant() ?? []);
    if (handles.length < nodes.length) return this.#startOver();
    return handles.every((handle) => handle.isHeld()) ? done(handles) : PAUSE;
  }

  /** False if the server is too busy. */
  async #join(signal: AbortSignal, mayWait: boolean): Promise<boolean> {
    const [nodes, options] = [this.#nodes, this.#options];
    // A znode that this client has given up, and is still deleting, would pass for another contender.
    const cleanUp = mayWait ? undefined : this.#client[CLEAN_UP];
    if (cleanUp !== undefined) await unlessAborted(cleanUp, signal);
    for (const node of nodes) node.noteJoining();
    try {
      if (this.#batcher === undefined) {
        LockBatcher.flush(this.#client);
        await nodes[0]?.join(options, signal);
      } else {
        const joined = await this.#batcher.join({ lines: nodes, options, signal, wake: this.#loop.wake });
        for (const [index, each] of joined.entries()) nodes[index]?.noteJoined(each);
      }
      return true;
    } catch (error) {
      for (const node of nodes) node.leave();
      if (hasCode(error, 'THROTTLED_OP')) return false;
      throw error;
    }
  }

  /** False if one of our znodes is gone. */
  async #confirm(signal: AbortSignal): Promise<boolean> {
    return (await Promise.all(this.#nodes.map(({ znode }) => znode?.confirm({ signal })))).every(Boolean);
  }

  async #startOver(): Promise<Next<never>> {
    await this.leave().catch(this.#options.report);
    return AGAIN;
  }

  /** That of the first line. */
  get znode(): OwnedZnode | undefined {
    return this.#nodes[0]?.znode;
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
      this.leave().catch(this.#options.report);
      onRefusal?.(error);
    };
    return (await this.acquireAll({ signal, mayWait: true, onRefusal: leaveAndTell }))?.[0] as Ownership;
  }

  /** Like {@link acquire} or {@link tryAcquire}, with a handle for each line. */
  async acquireAll(request: Request): Promise<Ownership[] | undefined> {
    const nodes = this.#enterLines(request);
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
      await this.leave().catch(this.#options.report);
      throw error;
    } finally {
      for (const { line } of nodes) line.exit();
    }
  }

  /** Leaves the lines and gives up what is held. Can't be cancelled. Settles as {@link Ownership.release} does. */
  async leave(): Promise<void> {
    await Promise.all(this.#nodes.map((node) => node.leave()));
  }

  #enterLines({ onRefusal }: Request): readonly LockNode[] {
    const [client, earlier, { wake }] = [this.#client, this.#nodes, this.#loop];
    const [keepsCallOrder, handsOver] = [onRefusal === undefined, this.#options.handsOver === true];
    this.#nodes = this.#lines.map(
      ({ path, naming }, index) =>
        new LockNode({ client, path, naming, znode: earlier[index]?.znode, keepsCallOrder, handsOver, wake }),
    );
    return this.#nodes;
  }
}

const isConfirmed = ({ znode }: LockNode): boolean => znode?.isConfirmed ?? false;
