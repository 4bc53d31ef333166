/**
 * The algorithm of all locks and both elections (ZooKeeper recipes, "Locks", "Shared Locks" and "Leader Election";
 * Curator's `LockInternals`). {@link Contender.#step} has it all: create, find the predecessors, watch, confirm, grant.
 *
 * A contender has one {@link LockNode} for each of its names. Only `lockManager` asks for several, which are called a list.
 *
 * What must always hold:
 * - The znodes of a grant were made in one transaction. So a contender waits only for older ones, no cycle of waits
 *   arises, and one token is right for all names.
 * - A list that has stepped aside has one znode, which grants nothing. See `list-patience.ts`.
 * - The last check and the grant share one tick.
 *
 * Related Curator bugs: CURATOR-604, 696 (znodes of an earlier session), 724 (the path has vanished), 644 and 645 (keep
 * the place over a reconnect), 45, 79, 205 (a cancelled wait leaves nothing behind), 41 (the first error is the one
 * thrown), 307 and 211 (not being in the list is a case).
 */

import { type CuratorFramework, hasCode } from 'zookeeper-client-ts';
import type { NewChild } from 'zookeeper-client-ts/internal';
import { AGAIN, done, type Next, PAUSE, RecipeLoop, SLEEP, sleepFor } from '../waiting/recipe-loop.ts';
import { LockNode } from './lock-node.ts';
import { type NamingOptions, namingOf } from './naming.ts';
import type { OwnedZnode, OwnedZnodeOptions } from './owned-znode.ts';
import type { Ownership } from './ownership.ts';

export interface ContenderOptions
  extends NamingOptions,
    Pick<OwnedZnodeOptions, 'id' | 'onData'>,
    Pick<NewChild, 'creator'> {
  /** For many paths that come and go: it joins and leaves through this. Not with `plainName`. */
  readonly batcher?: Batcher | undefined;
  /** Whether another client probably stands in the line. It spares a batch the refusal of a wrong guess. */
  readonly isContended?: (() => boolean) | undefined;
  /** A list needs it. Called at the first wait of a call. */
  readonly newPatience?: (() => ContenderPatience) | undefined;
  /**
   * This client's next contender follows it without waiting for the server. The recipe promises that its handles never
   * downgrade or make a `transaction`: a resent one could still find the znode that was given up.
   */
  readonly handsOver?: boolean | undefined;
  /** Called each time that its znodes have been created. */
  readonly onJoined?: (() => void) | undefined;
}

interface LockCall {
  readonly signal: AbortSignal;
  /** Present if it does not wait for other contenders. It always waits for a server. */
  readonly attempt?: LockAttempt | undefined;
  /** See {@link Contender.acquireWithRetries}. */
  readonly onRefusal?: ((error: unknown) => void) | undefined;
}

/** The contenders that block one of our znodes, nearest first. */
interface Predecessors {
  readonly node: LockNode;
  readonly names: readonly string[];
}

let callCount = 0;

/** One contender, with one `acquire` at a time, and at most one znode in each of its lines. */
export class Contender {
  readonly #client: CuratorFramework;
  readonly #options: ContenderOptions;
  readonly #lines: readonly Pick<LockNode, 'path' | 'naming'>[];
  readonly #loop: RecipeLoop;
  /** Those of the latest call. A list that has stepped aside has only the one that waits. */
  #nodes: readonly LockNode[] = [];
  /** Present while a list has stepped aside: all its nodes. */
  #whole: readonly LockNode[] | undefined;
  /** Present from the first wait of a list. */
  #patience: ContenderPatience | undefined;

  /** @param paths several need `batcher` and `newPatience`, and must differ */
  constructor(client: CuratorFramework, paths: string | readonly string[], options: ContenderOptions) {
    const all = typeof paths === 'string' ? [paths] : paths;
    this.#client = client;
    this.#options = options;
    this.#lines = all.map((path) => ({ path, naming: namingOf(client, path, options) }));
    this.#loop = new RecipeLoop(client, all[0] ?? '');
  }

  /** That of the first line. */
  get znode(): OwnedZnode | undefined {
    return this.#nodes[0]?.znode;
  }

  /**
   * Joins the line if necessary, and waits until it owns. Also waits for the client to start and connect. The calls of
   * one client keep their order. After a lost ownership, a znode that has survived is granted again at once.
   *
   * Rejects with `signal.reason`, with `ClientClosedError`, or with a server's refusal. Our znode has then been deleted,
   * or will be as soon as a server is there.
   */
  async acquire({ signal }: { readonly signal: AbortSignal }): Promise<Ownership> {
    // Only a call that may not wait ends without a grant.
    return (await this.acquireAll({ signal }))?.[0] as Ownership;
  }

  /**
   * Like {@link acquire}, for long-lived participants. A refusal, such as a missing permission, goes to `onRefusal`.
   * The contender then joins again, because an operator may fix the cause. No other call waits for that.
   */
  async acquireWithRetries({ signal, onRefusal }: Omit<LockCall, 'attempt'>): Promise<Ownership> {
    const leaveAndTell = (error: unknown): void => {
      this.leave().catch(this.#options.report);
      onRefusal?.(error);
    };
    return (await this.acquireAll({ signal, onRefusal: leaveAndTell }))?.[0] as Ownership;
  }

  /** Like {@link acquire}, with a handle for each line. An attempt leaves and resolves to undefined if it is blocked. */
  async acquireAll(call: LockCall): Promise<Ownership[] | undefined> {
    const nodes = this.#enterLines(call);
    try {
      const handles = await this.#loop.run(() => this.#step(call), call);
      call.signal.throwIfAborted();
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

  #enterLines({ onRefusal }: LockCall): readonly LockNode[] {
    const [client, earlier, wake, handsOver] = [this.#client, this.#nodes, this.#loop.wake, !!this.#options.handsOver];
    const callNumber = onRefusal === undefined ? ++callCount : undefined;
    this.#nodes = this.#lines.map(
      ({ path, naming }, index) =>
        new LockNode({ client, path, naming, znode: earlier[index]?.znode, callNumber, handsOver, wake }),
    );
    this.#whole = undefined;
    this.#patience = undefined;
    return this.#nodes;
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
    const next = await this.#createInCallOrder(call);
    if (next !== undefined) return next;
    const predecessors = await this.#findPredecessors(call);
    if (predecessors === 'lost') return await this.#startOver();
    if (predecessors === 'none') return await this.#confirmAndGrant(call);
    if (call.attempt === undefined) return await this.#watch(predecessors, call);
    call.attempt.noteTaken(predecessors.node);
    return done(undefined);
  }

  /** Undefined once the znodes exist, and stand behind those of this client's earlier calls. */
  async #createInCallOrder({ signal, attempt }: LockCall): Promise<Next<undefined> | undefined> {
    if (this.znode === undefined) {
      if (attempt && (await attempt.isStillTaken(this.#nodes, signal))) return done(undefined);
      if (!this.#nodes.every((node) => node.mayJoin())) return SLEEP;
      if (!(await this.#create(signal))) return PAUSE;
      this.#options.onJoined?.();
    }
    const places = LockNode.takePlaces(this.#nodes, !attempt);
    if (places === 'lost') return this.#startOver();
    return places === 'taken' ? undefined : SLEEP;
  }

  /** False if the server is too busy. */
  async #create(signal: AbortSignal): Promise<boolean> {
    const [nodes, { batcher }] = [this.#nodes, this.#options];
    for (const node of nodes) node.noteJoining();
    try {
      if (batcher === undefined) {
        flushBatcher(this.#client);
        await nodes[0]?.join(this.#options, signal);
      } else await batcher.join({ lines: nodes, options: this.#options, signal, wake: this.#loop.wake });
      return true;
    } catch (error) {
      for (const node of nodes) node.leave();
      if (hasCode(error, 'THROTTLED_OP')) return false;
      throw error;
    }
  }

  /** Those of the first line that has any. `lost`: one of our znodes is not in its line. */
  async #findPredecessors({ signal }: LockCall): Promise<Predecessors | 'none' | 'lost'> {
    for (const node of this.#nodes) {
      if (node.isFirst) continue;
      const names = await node.predecessors(signal);
      if (names === undefined) return 'lost';
      if (names.length > 0) return { node, names };
    }
    return 'none';
  }

  async #watch({ node, names }: Predecessors, { signal }: LockCall): Promise<Next<never>> {
    if (!(await node.watch(names, signal))) return this.#startOver();
    const { newPatience } = this.#options;
    if (this.#nodes.length === 1 || newPatience === undefined) return SLEEP;
    this.#patience ??= newPatience();
    if (!(await this.#patience.isOver(node, signal))) return sleepFor(this.#patience.pauseMs);
    await this.#stepAside(node);
    return SLEEP;
  }

  /** Leaves all other lines. */
  async #stepAside(kept: LockNode): Promise<void> {
    const others = this.#nodes.filter((node) => node !== kept);
    this.#whole = this.#nodes;
    this.#nodes = [kept];
    for (const node of others) node.endCall();
    await Promise.all(others.map((node) => node.leave())).catch(this.#options.report);
  }

  async #confirmAndGrant({ signal, attempt }: LockCall): Promise<Next<Ownership[]>> {
    if (this.#whole !== undefined) return this.#startOver();
    const nodes = this.#nodes;
    if (!nodes.every(isConfirmed)) {
      const areThere = await Promise.all(nodes.map(({ znode }) => znode?.confirm({ signal })));
      if (!areThere.every(Boolean)) return this.#startOver();
    }
    if (this.#options.batcher !== undefined) await this.#options.batcher.whenMayGrant();
    // An earlier caller may have lost its place meanwhile.
    if (!nodes.every(isConfirmed) || LockNode.takePlaces(nodes, !attempt) !== 'taken') return AGAIN;
    const handles = nodes.map(({ znode }) => znode?.grant()).filter((handle) => handle !== undefined);
    if (handles.length < nodes.length) return this.#startOver();
    for (const node of nodes) attempt?.noteFree(node);
    return handles.every((handle) => handle.isHeld()) ? done(handles) : PAUSE;
  }

  async #startOver(): Promise<Next<never>> {
    if (this.#whole !== undefined) {
      this.#nodes = this.#whole;
      this.#whole = undefined;
      this.#patience?.noteReturn();
      for (const node of this.#nodes) node.beginCall();
    }
    await this.leave().catch(this.#options.report);
    return AGAIN;
  }
}

const isConfirmed = ({ znode }: LockNode): boolean => znode?.isConfirmed ?? false;

/**
 * The batcher of each client that has one. `lockManager` and shards hand it in, and `lockManager` also the patience of
 * a list. So the bundle of a mutex or an election has neither.
 */
export const batchers = new WeakMap<CuratorFramework, Batcher>();

export const flushBatcher = (client: CuratorFramework): void => batchers.get(client)?.flush();

/** See `lock-batcher.ts`. */
export interface Batcher {
  /** One attempt to give each line its znode. If it rejects, no znode stays behind. A sent request outlasts the signal. */
  join(joiner: Joiner): Promise<void>;
  /** Sends what waits for the end of the turn, so that the client's next request comes after it. */
  flush(): void;
  /** Many grants that share a reply, or need none, would not let the event loop turn. Each awaits this first. */
  whenMayGrant(): Promise<void>;
}

/** A contender that joins one line or several. */
export interface Joiner {
  readonly lines: readonly LockNode[];
  readonly options: ContenderOptions;
  readonly signal: AbortSignal;
  /** Called when its znodes are no longer new. */
  readonly wake: () => void;
}

/** See `attempt.ts`. The caller hands it in, so the bundle of an election lacks it. */
export interface LockAttempt {
  /** Call it before a join. */
  isStillTaken(nodes: readonly LockNode[], signal: AbortSignal): Promise<boolean>;
  noteTaken(node: LockNode): void;
  noteFree(node: LockNode): void;
}

/** See `list-patience.ts`. */
export interface ContenderPatience {
  /** Whether the list must step aside, and wait only in this line. */
  isOver(node: LockNode, signal: AbortSignal): Promise<boolean>;
  /** How long until {@link isOver} should be asked again. */
  readonly pauseMs: number;
  /** The list joins all its lines again. */
  noteReturn(): void;
}
