/** A contender in one line, from the start of an acquire: its znode, its place, and its watches on its predecessors. */

import { type CuratorFramework, EventType, hasCode, joinPath, nameOf } from 'zookeeper-client-ts';
import { NO_SESSION, toHex } from 'zookeeper-client-ts/internal';
import { type FirstInLine, shorten, toContender } from '../call/acquire-timeout.ts';
import { OneShotWatches } from '../waiting/one-shot-watches.ts';
import { OrderedCall } from './call-order.ts';
import { isProtected, lineNameOf, SEMAPHORE_MUTEX } from './contender-names.ts';
import { Line, type Place } from './line.ts';
import type { Naming } from './naming.ts';
import { OwnedZnode, type OwnedZnodeOptions } from './owned-znode.ts';
import { type Wait, WaitNotice } from './wait-notice.ts';

interface LockNodeParts {
  readonly client: CuratorFramework;
  readonly path: string;
  readonly naming: Naming;
  /** Left from an earlier acquire. It keeps its place, whoever has called since. */
  readonly znode: OwnedZnode | undefined;
  /** Its place among the calls of this client. Undefined if it does not keep their order. */
  readonly callNumber: number | undefined;
  /** Whether its znode is a neighbour. See `Line.neighbour`. */
  readonly handsOver: boolean;
  /** Called when the contender should look again. */
  readonly wake: () => void;
}

const NONE: readonly string[] = [];
const BEHIND_US: Wait = { what: 'behind another call of this client', hasNoHint: true };

export class LockNode {
  readonly path: string;
  readonly naming: Naming;
  readonly line: Line;
  readonly #client: CuratorFramework;
  readonly #handsOver: boolean;
  readonly #wake: () => void;
  readonly #callNumber: number | undefined;
  #call: OrderedCall | undefined;
  /** It is kept during outages and while we own. */
  #znode: OwnedZnode | undefined;
  /** Present while our znode waits. */
  #place: Place | undefined;
  /** Whether our waiting znode is known to have no predecessor. */
  #isFirst = false;
  /** Present from the first predecessor that is watched until the end of the wait. */
  #predecessors: PredecessorWatch | undefined;
  /** The znodes of later callers that were in front of ours, by name. None of them was ever granted. */
  #overtakers: Map<string, OwnedZnode> | undefined;
  /** Present while it waits for a neighbour or an overtaker. */
  #stopListening: (() => void) | undefined;

  /** Call {@link endCall} and `line.exit` at the end of the acquire. */
  constructor({ client, path, naming, znode, callNumber, handsOver, wake }: LockNodeParts) {
    this.#client = client;
    this.path = path;
    this.naming = naming;
    this.line = Line.enter(client, path, naming);
    this.#znode = znode;
    this.#handsOver = handsOver;
    this.#wake = wake;
    this.#callNumber = callNumber;
    if (znode === undefined) this.beginCall();
  }

  /** Later callers of this client wait for this one, until {@link endCall}. */
  beginCall(): void {
    if (this.#callNumber !== undefined) this.#call ??= new OrderedCall(this.line.calls, this.#callNumber, this.#wake);
  }

  get znode(): OwnedZnode | undefined {
    return this.#znode;
  }

  /** False while an earlier caller of this client has yet to ask for its znode, or may have to ask again. */
  mayJoin(): boolean {
    return this.#call?.mayJoin() ?? true;
  }

  noteJoining(): void {
    this.#call?.noteJoining();
  }

  /** @param isAlone whether the server has shown it as the only child of its folder */
  noteJoined(znode: OwnedZnode, isAlone: boolean): void {
    this.#znode = znode;
    this.#isFirst = isAlone;
  }

  async join(options: OwnedZnodeOptions, signal: AbortSignal): Promise<void> {
    const creating = this.naming.create(signal);
    const siblings = this.line.isForOne ? this.line.lookBehindCreate({ watches: true }) : undefined;
    try {
      this.#znode = new OwnedZnode(this.#client, await creating, options, siblings);
    } catch (error) {
      siblings?.stop();
      throw error;
    }
  }

  /**
   * Places a contender in all its lines, or in none. `lost`: a znode is of an earlier session, or in front of an earlier
   * caller's. `unknown`: it must wait for another caller of this client to find its place.
   */
  static takePlaces(nodes: readonly LockNode[], mayWait: boolean): 'taken' | 'unknown' | 'lost' {
    let isBehind = true;
    for (const node of nodes) {
      const znode = node.#znode;
      const order = znode?.isOfThisSession ? (node.#call?.compare(znode) ?? 'behind') : undefined;
      if (order === undefined || order === 'ahead') return 'lost';
      isBehind &&= order === 'behind';
    }
    let isTaken = true;
    for (const node of nodes) if (!node.#takePlace(isBehind, mayWait)) isTaken = false;
    return isTaken ? 'taken' : 'unknown';
  }

  #takePlace(isBehind: boolean, mayWait: boolean): boolean {
    const znode = this.#znode;
    if (znode === undefined) return false;
    this.#call?.noteJoined(znode, isBehind);
    if (!isBehind || (!mayWait && this.#awaitsOvertaker(znode))) return false;
    // A free lock that nobody else here asks for needs no place.
    if (!this.#isFirst || !this.line.isForOne)
      this.#place ??= this.line.join(znode, this.naming, this.#handsOver, mayWait);
    return true;
  }

  /** A later caller that is about to make way must not pass for a holder. */
  #awaitsOvertaker(znode: OwnedZnode): boolean {
    if (this.#call === undefined) return false;
    const overtakers = this.line.calls.overtakersOf(znode);
    for (const other of overtakers) this.#overtakers = (this.#overtakers ?? new Map()).set(other.name, other);
    // They make way in their order, and a look after each would take cubic time.
    if (overtakers.length > 0) this.#listenTo(overtakers.at(-1));
    return overtakers.length > 0;
  }

  #listenTo(other: OwnedZnode | undefined): void {
    this.#stopListening?.();
    this.#stopListening = other?.onDoubt(this.#wake);
  }

  #isGivenUp(name: string): boolean {
    return (this.line.neighbour(name) ?? this.#overtakers?.get(name))?.isGivenUp ?? false;
  }

  get isFirst(): boolean {
    return this.#isFirst;
  }

  /** The contenders to wait for, nearest first; none if we are first. Undefined if our znode is not in the line. */
  async predecessors(signal: AbortSignal): Promise<readonly string[] | undefined> {
    for (let place = this.#place; place !== undefined && place === this.#place;) {
      const predecessors = await place.predecessors(signal);
      const givenUp = predecessors?.filter((name) => this.#isGivenUp(name)) ?? NONE;
      for (const name of givenUp) place.noteGone(name);
      if (givenUp.length > 0) continue;
      this.#isFirst = predecessors?.length === 0 && place === this.#place;
      return predecessors;
    }
    return undefined;
  }

  /** Makes sure that the end of a predecessor wakes us. False if our znode is gone. */
  async watch(predecessors: readonly string[], signal: AbortSignal): Promise<boolean> {
    const znode = this.#znode;
    const neighbour = this.line.neighbour(predecessors[0] ?? '');
    if (znode === undefined) return false;
    this.#listenTo(neighbour);
    // While our znode is new, nobody needs the server. It wakes us when it no longer is.
    if (neighbour !== undefined && this.#handsOver && znode.isConfirmed && !znode.isWatched) return true;
    this.#predecessors ??= new PredecessorWatch(this.#client, this, (gone) => {
      if (gone !== undefined) this.#place?.noteGone(gone);
      this.#wake();
    });
    const [isThere] = await Promise.all([znode.confirm({ signal }), this.#predecessors.watch(predecessors, signal)]);
    return isThere;
  }

  /** Gives our znode up, if there is one. */
  leave(): Promise<void> | undefined {
    const znode = this.#znode;
    this.#znode = undefined;
    this.stopWaiting({ isGranted: false });
    this.#call?.noteAbsent();
    return znode?.delete();
  }

  stopWaiting(outcome: { readonly isGranted: boolean }): void {
    this.#place?.leave(outcome);
    this.#predecessors?.stop();
    this.#listenTo(undefined);
    this.#place = undefined;
    this.#predecessors = undefined;
    this.#isFirst = false;
  }

  /** Later callers no longer wait for this one. Call it before the last {@link leave}, or they would join again too. */
  endCall(): void {
    this.#call?.end();
    this.#call = undefined;
  }
}

/**
 * A waiter's watches on the contenders that block it. It watches at most two, so a release wakes two waiters and not
 * the herd. It uses getData, which unlike exists sets no watch on a missing znode.
 */
class PredecessorWatch {
  readonly #client: CuratorFramework;
  readonly #node: LockNode;
  readonly #onChange: (gone: string | undefined) => void;
  readonly #watches: OneShotWatches;
  readonly #notice: WaitNotice;
  /** For each watched predecessor, its description for the log. */
  readonly #descriptions = new Map<string, () => Wait>();

  /** @param onChange called when a watch is used up, with the predecessor's name if it is gone */
  constructor(client: CuratorFramework, node: LockNode, onChange: (gone: string | undefined) => void) {
    this.#client = client;
    this.#node = node;
    this.#onChange = onChange;
    this.#notice = new WaitNotice(client, node.path);
    this.#watches = new OneShotWatches(client, ({ type, path }) => {
      this.#descriptions.delete(nameOf(path));
      onChange(type === EventType.NodeDeleted ? nameOf(path) : undefined);
    });
  }

  /** Watches those that are not watched yet. @param names nearest first */
  async watch(names: readonly string[], signal: AbortSignal): Promise<void> {
    await Promise.all(names.map((name) => this.#watchOne(name, signal)));
    const describe = this.#descriptions.get(names[0] ?? '');
    if (describe !== undefined) this.#notice.waitFor(describe);
  }

  stop(): void {
    this.#notice.stop();
    this.#watches.removeAll();
  }

  async #watchOne(name: string, signal: AbortSignal): Promise<void> {
    const path = joinPath(this.#node.path, name);
    if (this.#watches.has(path)) return;
    // A neighbour that watches itself wakes us when that watch ends.
    const neighbour = this.#node.line.neighbour(name);
    if (neighbour?.isWatched && neighbour.isOfThisSession) return void this.#descriptions.set(name, () => BEHIND_US);
    try {
      const { data, stat } = await this.#watches.read(path, (watcher) =>
        // The predecessor's client may use another compression setting.
        this.#client.getData(path, { watcher, signal, decompressed: false }),
      );
      this.#descriptions.set(name, () => this.#describe(toContender(path, data, stat)));
    } catch (error) {
      if (!hasCode(error, 'NO_NODE')) throw error;
      this.#onChange(name);
    }
  }

  #describe({ znode, sessionId, data }: FirstInLine): Wait {
    const isNameless = data === '' || data === SEMAPHORE_MUTEX;
    if (sessionId === NO_SESSION)
      return {
        what: `behind ${znode}, which is not ephemeral and so stays until somebody deletes it`,
        hasNoHint: true,
      };
    // Java's mutex can be entered again, so a ported program may wait for itself.
    if (sessionId === this.#client.sessionId) return BEHIND_US;
    const what = `behind ${isNameless ? `the session ${toHex(sessionId)}` : shorten(data)}`;
    const name = nameOf(znode);
    if (this.#node.naming.hasPlainName || isProtected(name)) return { what };
    const remedy = `give your mutex or election { plainName: '${lineNameOf(name)}' }`;
    return { what: `${what}, at ${name}. If its library sorts by whole names, it may wait for us too: ${remedy}` };
  }
}
