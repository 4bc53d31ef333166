/**
 * A barrier that all members enter together and leave together (ZooKeeper recipes, "Double Barriers"; Curator's
 * `DistributedDoubleBarrier`, compatible with it on the same path):
 *
 *     <path>/<uuid>     ephemeral: a member, one for each object
 *     <path>/ready      persistent: the barrier is open. The last member to leave deletes it
 *
 * What must always hold:
 * - No member enters before `memberQty` members have been present at the same time. Each check reads both the members
 *   and `ready`: fast members may be leaving already, and then only `ready` shows that the barrier opened.
 * - A `ready` that is older than our znode admits us only if a still older member exists: we are late for an open
 *   round. Otherwise it is left over from a round whose members all crashed. The member that opens the barrier replaces
 *   it, so that it is younger than all members.
 * - No `leave` resolves before all members have left. A late member writes to `ready`. The last member deletes `ready`
 *   by version, in one transaction with its own znode, so the two cannot miss each other. The round ends when its
 *   `ready` is gone. Younger members wait for the next round.
 * - A member that gives up entering deletes its znode, because the others would count it (CURATOR-318).
 * - A member keeps its name across sessions, so it never counts twice: it waits until the znode of its earlier session
 *   is gone. It also keeps the name across rounds, so `leave` identifies a znode by its czxid.
 * - A member's calls run in order, and the last one wins.
 */

import {
  type CuratorFramework,
  hasCode,
  InvalidArgumentError,
  joinPath,
  type TransactionOp,
  type Zxid,
} from 'zookeeper-client-ts';
import { internalsOf, onAbort, REPEATABLE, randomUuid, shareClasses } from 'zookeeper-client-ts/internal';
import { type AcquireOptions, checkAcquireOptions, checkTimeout, withinTime } from '../call/acquire-timeout.ts';
import { checkRecipe } from '../call/recipe-arguments.ts';
import { reportUnknownChildren } from '../children/unknown-children.ts';
import { RecipeStateError } from '../lifecycle/recipe-state.ts';
import { UnknownContenderError } from '../ownership/contender-names.ts';
import { deleteNowOrLater } from '../ownership/delete-now-or-later.ts';
import { OwnedZnode } from '../ownership/owned-znode.ts';
import { type Ownership, OwnershipLostError } from '../ownership/ownership.ts';
import { doneUnlessSlow } from '../waiting/closing.ts';
import { AGAIN, done, type Next, SLEEP } from '../waiting/recipe-loop.ts';
import { runInOrder } from '../waiting/run-in-order.ts';
import { sharedChildrenOf } from './barrier-listing.ts';
import { type BarrierLook, type BarrierWait, waitAtBarrier, watchUntilGone } from './barrier-wait.ts';

/** A member that is waiting or has entered. */
interface Member {
  readonly znode: OwnedZnode;
  readonly czxid: Zxid;
  /** The czxid of a `ready` left over from an earlier round. It does not open the barrier. */
  readonly stale: Zxid | undefined;
  /** The members, if it has listed them while entering. The first check of `leave` uses them up. */
  listed: readonly string[];
}

/** A member's znode. The czxid identifies it, because later rounds reuse the name. */
interface SeenMember {
  readonly name: string;
  readonly czxid: Zxid;
}

/** A member that has entered. */
interface Inside {
  readonly member: Member;
  readonly held: Ownership;
  /** The czxid of the `ready` that let us in. */
  readonly opened: Zxid;
}

/** A call that has not settled. */
interface Move {
  readonly kind: 'entering' | 'leaving';
  /** Fires at the call's limit, and when `leave` cancels it. */
  readonly giveUp: AbortController;
}

/**
 * Each object is one member of the barrier.
 *
 * No member enters until the given number are present at the same time, and `leave` waits until all have left. The path
 * can serve further rounds. An object that enters again joins the current round, if other members are still inside. A
 * round whose members have all crashed lets nobody in.
 *
 * ```ts
 * const barrier = new DistributedDoubleBarrier(client, '/barriers/step', 3);
 * const inside = await barrier.enter({ timeoutMs: 60_000 });
 * await compute(inside.signal);
 * await barrier.leave();
 * ```
 */
export class DistributedDoubleBarrier {
  readonly path: string;
  readonly memberQty: number;
  readonly #client: CuratorFramework;
  readonly #name: string;
  readonly #memberPath: string;
  readonly #readyPath: string;
  #inside: Inside | undefined;
  /** The latest call. */
  #move: Move | undefined;

  /** @param memberQty the number of members that opens the barrier; more may enter */
  constructor(client: CuratorFramework, path: string, memberQty: number) {
    if (!(Number.isSafeInteger(memberQty) && memberQty > 0)) {
      throw new InvalidArgumentError('memberQty', `must be a whole number from 1 on, not ${memberQty}`);
    }
    checkRecipe(client, path);
    this.#client = client;
    this.path = path;
    this.memberQty = memberQty;
    this.#name = randomUuid(internalsOf(client).random);
    this.#memberPath = joinPath(path, this.#name);
    this.#readyPath = joinPath(path, READY);
  }

  /**
   * Waits until `memberQty` members are present. Waits for the client to start and connect, and survives lost
   * connections and sessions. A call that rejects leaves no member behind.
   *
   * Resolves to the ownership of the member's znode. Its signal fires when the znode is gone; the others can then leave
   * without this member. Releasing it leaves the barrier without waiting for the others, and the member may enter
   * again. During a `leave`, it begins when that is over.
   * @throws AcquireTimeoutError, ClientClosedError, server errors; RecipeStateError if this member is entering or inside,
   *   or if `leave` cancels the call
   */
  async enter(options: AcquireOptions = {}): Promise<Ownership> {
    checkAcquireOptions('enter', options);
    if (this.#move?.kind === 'entering') throw this.#misuse('enter', 'entering');
    const undo = (held: Ownership) => void held.release().catch(this.#report);
    return this.#inOrder('entering', options, undo, (wait) => this.#enter(wait));
  }

  /**
   * Waits until all members have left, even if this member has released its ownership. You may call it again after it
   * rejects. A member that loses its session counts as having left. During an `enter`, it cancels that call.
   * @throws AcquireTimeoutError, ClientClosedError, server errors; RecipeStateError if this member is leaving or outside
   */
  async leave(options: AcquireOptions = {}): Promise<void> {
    checkAcquireOptions('leave', options);
    checkTimeout(options.timeoutMs);
    const move = this.#move;
    if (move?.kind === 'leaving' || (move === undefined && this.#inside === undefined)) {
      throw this.#misuse('leave', move?.kind ?? 'outside');
    }
    await this.#inOrder(
      'leaving',
      options,
      () => undefined,
      (wait) => this.#leave(wait),
    );
  }

  async #inOrder<T>(
    kind: Move['kind'],
    { signal, timeoutMs }: AcquireOptions,
    undo: (result: T) => void,
    work: (wait: BarrierWait) => Promise<T>,
  ): Promise<T> {
    const move = { kind, giveUp: new AbortController() };
    const wait = { client: this.#client, path: this.path, signal: move.giveUp.signal, timeoutMs };
    try {
      return await withinTime({ ...wait, signal, undo }, (limit) => {
        if (this.#move?.kind === 'entering') this.#move.giveUp.abort(this.#misuse('enter', 'leaving'));
        this.#move = move;
        const stopListening = onAbort(limit, () => move.giveUp.abort(limit.reason));
        return runInOrder(this.#client, this.#memberPath, () => work(wait), wait.signal).finally(stopListening);
      });
    } finally {
      if (this.#move === move) this.#move = undefined;
    }
  }

  // Entering.

  async #enter(wait: BarrierWait): Promise<Ownership> {
    if (this.#inside?.member.znode.isGivenUp === false) throw this.#misuse('enter', 'inside');
    this.#inside = undefined;
    let hasAsked = false;
    let member: Member | undefined;
    try {
      const opened = await waitAtBarrier(wait, async (attempt) => {
        hasAsked = true;
        if (member?.znode.sessionId !== this.#client.sessionId) member = await this.#join(attempt.signal);
        const next = member && (await this.#lookFrom(member, attempt));
        if (next === undefined) member = undefined;
        return next ?? AGAIN;
      });
      const held = member?.znode.grant();
      if (member === undefined || held === undefined) throw new OwnershipLostError(this.#memberPath, 'LOST');
      this.#inside = { member, held, opened };
      return held;
    } catch (error) {
      // Only this member uses the name, so deleting is safe even if the outcome of the create is unknown.
      if (hasAsked)
        await (member?.znode.delete() ?? deleteNowOrLater(this.#client, this.#memberPath)).catch(this.#report);
      throw error;
    }
  }

  /** Creates the member's znode. Returns undefined if a znode of an earlier session had the name. */
  async #join(signal: AbortSignal): Promise<Member | undefined> {
    const client = this.#client;
    const stale = await this.#staleReady(signal);
    try {
      const created = await client.create(this.#memberPath, {
        mode: 'EPHEMERAL',
        containers: true,
        idempotent: true,
        ...REPEATABLE,
        storingStat: true,
        signal,
      });
      return { znode: new OwnedZnode(client, created, { id: '' }), czxid: created.stat.czxid, stale, listed: [] };
    } catch (error) {
      if (!hasCode(error, 'NODE_EXISTS')) throw error;
      await client.delete(this.#memberPath, { quietly: true, signal, ...REPEATABLE });
      return undefined;
    }
  }

  /** Returns the czxid of `ready` if it is left over, which means that no member is older than it. */
  async #staleReady(signal: AbortSignal): Promise<Zxid | undefined> {
    const ready = await this.#client.checkExists(this.#readyPath, { signal });
    if (ready === undefined) return undefined;
    const older = await this.#firstOlderThan(ready.czxid, await this.#members(signal), signal);
    return older === undefined ? ready.czxid : undefined;
  }

  /** Done with the czxid of the `ready` that admits the member. Undefined if its znode is gone. */
  async #lookFrom(member: Member, { signal, watches }: BarrierLook): Promise<Next<Zxid> | undefined> {
    const [ready, own] = await Promise.all([
      watches.read(this.#readyPath, (watcher) => this.#client.checkExists(this.#readyPath, { watcher, signal })),
      this.#client.checkExists(this.#memberPath, { signal }),
    ]);
    if (own === undefined) return undefined;
    if (ready !== undefined && ready.czxid !== member.stale) {
      // We are late for an open round: write to `ready`, so that the last member to leave notices us.
      const isIn =
        ready.czxid > member.czxid || (await this.#apply([this.#client.op.setData(this.#readyPath)], signal));
      return isIn ? done(ready.czxid) : AGAIN;
    }
    if ((await this.#countChildren(signal)) < this.memberQty) return SLEEP;
    // Not every child is a member, and another member may have opened the barrier by now.
    const [latest, members] = await Promise.all([
      this.#client.checkExists(this.#readyPath, { signal }),
      this.#members(signal),
    ]);
    member.listed = members;
    if (latest?.czxid !== ready?.czxid) return AGAIN;
    if (members.length < this.memberQty) return SLEEP;
    const { op } = this.#client;
    const opening = ready === undefined ? [] : [op.delete(this.#readyPath)];
    await this.#apply([...opening, op.create(this.#readyPath)], signal);
    // The next check finds `ready`, whichever member created it.
    return AGAIN;
  }

  /** Applies the operations if our znode exists. Returns false, with nothing changed, on a conflict. */
  async #apply(ops: readonly TransactionOp[], signal: AbortSignal): Promise<boolean> {
    try {
      await this.#client.transaction([this.#client.op.check(this.#memberPath), ...ops], { signal, ...REPEATABLE });
      return true;
    } catch (error) {
      const hasChanged = hasCode(error, 'NO_NODE', 'NODE_EXISTS', 'BAD_VERSION');
      if (hasChanged) return false;
      throw error;
    }
  }

  // Leaving.

  async #leave(wait: BarrierWait): Promise<void> {
    const inside = this.#inside;
    // The cancelled `enter` has left nothing behind.
    if (inside === undefined) return;
    inside.held.end('RELEASED');
    await waitAtBarrier(wait, (attempt) => this.#lookToLeave(inside, attempt));
    // Whatever ended the round, nobody waits for us any more.
    await doneUnlessSlow(this.#client, inside.member.znode.delete().catch(this.#report));
    this.#inside = undefined;
  }

  async #lookToLeave({ member, opened }: Inside, attempt: BarrierLook): Promise<Next<void>> {
    const { signal } = attempt;
    // Read `ready` before the members: a member that arrives later changes its version.
    const ready = await this.#client.checkExists(this.#readyPath, { signal });
    if (ready === undefined && (await this.#countChildren(signal)) === 0) return done(undefined);
    // The round consists of the members present when the barrier opened, and those that wrote to `ready` since.
    const joined = ready?.czxid === opened ? ready.mzxid : opened;
    // Any lower member of the round is one to wait for, so an old list will do if its lowest member is still there.
    const lower = member.listed.filter((name) => name < this.#name).sort();
    member.listed = [];
    const [known] = await this.#olderThan(joined, lower.slice(0, 1), signal);
    const names = known === undefined ? (await this.#members(signal)).toSorted() : [];
    const lowest = known ?? (await this.#firstOlderThan(joined, names, signal));
    if (lowest === undefined) return done(undefined);
    if (lowest.name !== this.#name) {
      await member.znode.delete();
      return this.#watch(lowest, attempt);
    }
    const highest = await this.#firstOlderThan(joined, names.slice(names.indexOf(this.#name) + 1).reverse(), signal);
    if (highest !== undefined) return this.#watch(highest, attempt);
    const leaving = [this.#client.op.delete(this.#memberPath)];
    if (ready?.czxid === opened) leaving.push(this.#client.op.delete(this.#readyPath, { version: ready.version }));
    return (await this.#apply(leaving, signal)) ? done(undefined) : AGAIN;
  }

  /** Watches for the deletion of a member's znode. */
  async #watch({ name, czxid }: SeenMember, attempt: BarrierLook): Promise<Next<never>> {
    const found = await watchUntilGone(this.#client, joinPath(this.path, name), attempt);
    // Another czxid means that the member has left and is waiting in the next round.
    return found === czxid ? SLEEP : AGAIN;
  }

  // The members.

  /** Unlike a list, this costs the same for any number of members. */
  async #countChildren(signal: AbortSignal): Promise<number> {
    return (await this.#client.checkExists(this.path, { signal }))?.numChildren ?? 0;
  }

  async #members(signal: AbortSignal): Promise<string[]> {
    const children = await sharedChildrenOf(this.#client, this.path, signal);
    const unknownChildren = children.filter((name) => name !== READY && !MEMBER.test(name));
    reportUnknownChildren(this.#report, UnknownContenderError, this.path, unknownChildren);
    return children.filter((name) => MEMBER.test(name));
  }

  /**
   * Returns the first of these members that is older than `zxid`. Usually that is the first name. If not, the next
   * round may have begun, and all other members are read in parallel.
   */
  async #firstOlderThan(zxid: Zxid, names: readonly string[], signal: AbortSignal): Promise<SeenMember | undefined> {
    const [first, ...others] = names;
    if (first === undefined) return undefined;
    return (await this.#olderThan(zxid, [first], signal))[0] ?? (await this.#olderThan(zxid, others, signal))[0];
  }

  async #olderThan(zxid: Zxid, names: readonly string[], signal: AbortSignal): Promise<SeenMember[]> {
    const stats = await Promise.all(
      names.map((name) => this.#client.checkExists(joinPath(this.path, name), { signal })),
    );
    return names.flatMap((name, index) => {
      const czxid = stats[index]?.czxid;
      return czxid !== undefined && czxid < zxid ? [{ name, czxid }] : [];
    });
  }

  #misuse(request: string, place: string): RecipeStateError {
    return new RecipeStateError(`this member can't ${request}, it is ${place}: ${this.path}`, { path: this.path });
  }

  readonly #report = (error: unknown): void =>
    internalsOf(this.#client).reportError(error, { recipe: 'DistributedDoubleBarrier', path: this.path });
}

shareClasses({ DistributedDoubleBarrier });

const READY = 'ready';

/** Member names are UUIDs. Curator's and ours have dashes; kazoo's do not. */
const MEMBER = /^(?:[0-9a-f]{32}|[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12})$/i;
