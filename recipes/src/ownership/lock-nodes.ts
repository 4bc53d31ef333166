/**
 * The znodes of one contender, one for each name of its list. They hide lists, call order and batching from
 * `contender.ts`.
 *
 * What must always hold:
 * - The znodes of a grant were made in one transaction. So a contender waits only for older ones, no cycle of waits
 *   arises, and one token is right for all names.
 * - A list that has stepped aside has one znode, which grants nothing. See `list-patience.ts`.
 * - The last check and the grant share one tick.
 */

import { type CuratorFramework, hasCode } from 'zookeeper-client-ts';
import { internalsOf, unlessAborted } from 'zookeeper-client-ts/internal';
import { AGAIN, done, type Next, PAUSE, SLEEP, sleepFor } from '../waiting/recipe-loop.ts';
import { waitToStart } from '../waiting/starts.ts';
import { ListPatience } from './list-patience.ts';
import { type JoinOptions, LockBatcher } from './lock-batcher.ts';
import { LockNode } from './lock-node.ts';
import { type Naming, type NamingOptions, namingOf } from './naming.ts';
import type { OwnedZnode } from './owned-znode.ts';
import type { Ownership } from './ownership.ts';
import { isTaken, noteFree, noteTaken, wasTaken } from './taken-locks.ts';

export interface ContenderOptions
  extends NamingOptions,
    Pick<JoinOptions, 'id' | 'onData' | 'creator' | 'isContended'> {
  /** For many paths that come and go: it joins and leaves through the {@link LockBatcher}. Not with `plainName`. */
  readonly isBatched?: boolean | undefined;
  /**
   * This client's next contender follows it without waiting for the server. The recipe promises that its handles never
   * downgrade or make a `transaction`: a resent one could still find the znode that was given up.
   */
  readonly handsOver?: boolean | undefined;
  /** Called each time that its znodes have been created. */
  readonly onJoined?: (() => void) | undefined;
}

export interface LockCall {
  readonly signal: AbortSignal;
  /** Whether it waits for other contenders. It always waits for a server. */
  readonly mayWait: boolean;
}

/** The contenders that block one of our znodes, nearest first. */
interface Predecessors {
  readonly node: LockNode;
  readonly names: readonly string[];
}

let callCount = 0;

export class LockNodes {
  readonly #client: CuratorFramework;
  readonly #options: ContenderOptions;
  readonly #lines: readonly { readonly path: string; readonly naming: Naming }[];
  readonly #wake: () => void;
  readonly #send: (signal: AbortSignal) => Promise<void> | undefined;
  /** Those of the latest call. A list that has stepped aside has only the one that waits. */
  #nodes: readonly LockNode[] = [];
  /** Present while a list has stepped aside: all its nodes. */
  #whole: readonly LockNode[] | undefined;
  /** Present from the first wait of a list. */
  #patience: ListPatience | undefined;
  /** Whether the latest call has passed {@link #isStillTaken}. */
  #hasLooked = false;

  /** @param wake called when the contender should look again */
  constructor(client: CuratorFramework, paths: readonly string[], options: ContenderOptions, wake: () => void) {
    const batcher = options.isBatched ? LockBatcher.of(client) : undefined;
    this.#client = client;
    this.#options = options;
    this.#lines = paths.map((path) => ({ path, naming: namingOf(client, path, options) }));
    this.#wake = wake;
    this.#send = batcher ? (signal) => this.#sendBatched(batcher, signal) : (signal) => this.#sendAlone(signal);
  }

  /** That of the first line. */
  get znode(): OwnedZnode | undefined {
    return this.#nodes[0]?.znode;
  }

  /** Begins a call. Its caller ends it: see the constructor of {@link LockNode}. */
  enterLines({ keepsCallOrder }: { readonly keepsCallOrder: boolean }): readonly LockNode[] {
    const [client, earlier, wake, handsOver] = [this.#client, this.#nodes, this.#wake, !!this.#options.handsOver];
    const callNumber = keepsCallOrder ? ++callCount : undefined;
    this.#nodes = this.#lines.map(
      ({ path, naming }, index) =>
        new LockNode({ client, path, naming, znode: earlier[index]?.znode, callNumber, handsOver, wake }),
    );
    this.#hasLooked = false;
    this.#whole = undefined;
    this.#patience = undefined;
    return this.#nodes;
  }

  /** Undefined once the znodes exist, and stand behind those of this client's earlier calls. */
  async createInCallOrder({ signal, mayWait }: LockCall): Promise<Next<undefined> | undefined> {
    if (this.znode === undefined) {
      if (!mayWait && (await this.#isStillTaken(signal))) return done(undefined);
      if (!this.#nodes.every((node) => node.mayJoin())) return SLEEP;
      if (!(await this.#create(signal))) return PAUSE;
      this.#options.onJoined?.();
    }
    const places = LockNode.takePlaces(this.#nodes, mayWait);
    if (places === 'lost') return this.startOver();
    return places === 'taken' ? undefined : SLEEP;
  }

  /** Those of the first line that has any. `lost`: one of our znodes is not in its line. */
  async findPredecessors({ signal }: LockCall): Promise<Predecessors | 'none' | 'lost'> {
    for (const node of this.#nodes) {
      if (node.isFirst) continue;
      const names = await node.predecessors(signal);
      if (names === undefined) return 'lost';
      if (names.length > 0) return { node, names };
    }
    return 'none';
  }

  async watch({ node, names }: Predecessors, { signal }: LockCall): Promise<Next<never>> {
    if (!(await node.watch(names, signal))) return this.startOver();
    if (this.#nodes.length === 1) return SLEEP;
    this.#patience ??= new ListPatience(this.#client);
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

  /** Ends a call that may not wait. */
  refuse({ node }: Predecessors): Next<undefined> {
    noteTaken(this.#client, node);
    return done(undefined);
  }

  async confirmAndGrant({ signal, mayWait }: LockCall): Promise<Next<Ownership[]>> {
    if (this.#whole !== undefined) return this.startOver();
    const nodes = this.#nodes;
    if (!nodes.every(isConfirmed)) {
      const areThere = await Promise.all(nodes.map(({ znode }) => znode?.confirm({ signal })));
      if (!areThere.every(Boolean)) return this.startOver();
    }
    // Many grants that share a reply, or need none, would not let the event loop turn.
    if (this.#options.isBatched) await waitToStart(this.#client.clock);
    // An earlier caller may have lost its place meanwhile.
    if (!nodes.every(isConfirmed) || LockNode.takePlaces(nodes, mayWait) !== 'taken') return AGAIN;
    const handles = nodes.map(({ znode }) => znode?.grant()).filter((handle) => handle !== undefined);
    if (handles.length < nodes.length) return this.startOver();
    if (!mayWait) for (const node of nodes) noteFree(this.#client, node);
    return handles.every((handle) => handle.isHeld()) ? done(handles) : PAUSE;
  }

  async startOver(): Promise<Next<never>> {
    if (this.#whole !== undefined) {
      this.#nodes = this.#whole;
      this.#whole = undefined;
      this.#patience?.noteReturn();
      for (const node of this.#nodes) node.beginCall();
    }
    await this.leave().catch(this.#options.report);
    return AGAIN;
  }

  async leave(): Promise<void> {
    await Promise.all(this.#nodes.map((node) => node.leave()));
  }

  /** Prepares a call that may not wait. See `taken-locks.ts`. */
  async #isStillTaken(signal: AbortSignal): Promise<boolean> {
    const client = this.#client;
    // A znode that this client has given up, and is still deleting, would pass for another contender.
    const cleanUp = internalsOf(client).cleanUp;
    if (cleanUp !== undefined) await unlessAborted(cleanUp, signal);
    const doubted = this.#hasLooked ? [] : this.#nodes.filter((node) => wasTaken(client, node));
    this.#hasLooked = true;
    if (doubted.length === 0) return false;
    LockBatcher.flush(client);
    return (await Promise.all(doubted.map((node) => isTaken(client, node, signal)))).includes(true);
  }

  /** False if the server is too busy. */
  async #create(signal: AbortSignal): Promise<boolean> {
    const nodes = this.#nodes;
    for (const node of nodes) node.noteJoining();
    try {
      await this.#send(signal);
      return true;
    } catch (error) {
      for (const node of nodes) node.leave();
      if (hasCode(error, 'THROTTLED_OP')) return false;
      throw error;
    }
  }

  #sendAlone(signal: AbortSignal): Promise<void> | undefined {
    LockBatcher.flush(this.#client);
    return this.#nodes[0]?.join(this.#options, signal);
  }

  async #sendBatched(batcher: LockBatcher, signal: AbortSignal): Promise<void> {
    const lines = this.#nodes;
    const joined = await batcher.join({ lines, options: this.#options, signal, wake: this.#wake });
    for (const [index, each] of joined.entries()) lines[index]?.noteJoined(each);
  }
}

const isConfirmed = ({ znode }: LockNode): boolean => znode?.isConfirmed ?? false;
