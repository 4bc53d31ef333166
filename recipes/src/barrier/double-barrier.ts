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
 */
import {
  type CuratorFramework,
  hasCode,
  InvalidArgumentError,
  joinPath,
  type TransactionOp,
  type Zxid,
} from 'zookeeper-client-ts';
import { randomUuid, shareClasses } from 'zookeeper-client-ts/internal';
import {
  type AcquireOptions,
  type AcquireTimeoutError,
  checkAcquireOptions,
  checkTimeout,
} from '../acquire-timeout.ts';
import { UnknownContenderError } from '../ownership/contender-names.ts';
import { deleteNowOrLater } from '../ownership/delete-now-or-later.ts';
import { OwnedZnode } from '../ownership/owned-znode.ts';
import { type Ownership, OwnershipLostError } from '../ownership/ownership.ts';
import { checkRecipe } from '../recipe-arguments.ts';
import { RecipeStateError } from '../recipe-state.ts';
import { reportUnknownChildren } from '../unknown-children.ts';
import { doneUnlessSlow } from '../waiting/closing.ts';
import { sharedChildrenOf } from './barrier-listing.ts';
import { type BarrierLook, type Seen, waitAtBarrier } from './barrier-wait.ts';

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

type Place =
  | { readonly kind: 'outside' | 'entering' | 'leaving' }
  /** `opened` is the czxid of the `ready` that let us in. */
  | { readonly kind: 'inside'; readonly member: Member; readonly held: Ownership; readonly opened: Zxid };

/** The result of one check during `enter`. */
type Look =
  | { readonly kind: 'open'; readonly opened: Zxid }
  | { readonly kind: 'closed' }
  /** The znodes changed during the check, possibly through our own write. */
  | { readonly kind: 'changed' }
  /** Our znode isn't there any more. */
  | { readonly kind: 'gone' };

/**
 * Each object is one member of the barrier.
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
  #place: Place = { kind: 'outside' };

  /** @param memberQty the number of members that opens the barrier; more may enter */
  constructor(client: CuratorFramework, path: string, memberQty: number) {
    if (!(Number.isSafeInteger(memberQty) && memberQty > 0)) {
      throw new InvalidArgumentError('memberQty', `must be a whole number from 1 on, not ${memberQty}`);
    }
    checkRecipe(client, path);
    this.#client = client;
    this.path = path;
    this.memberQty = memberQty;
    this.#name = randomUuid(client.random);
    this.#memberPath = joinPath(path, this.#name);
    this.#readyPath = joinPath(path, READY);
  }

  /**
   * Waits until `memberQty` members are present. Waits for the client to start and connect, and survives lost
   * connections and sessions. A call that rejects leaves no member behind.
   *
   * Resolves to the ownership of the member's znode. Its signal fires when the znode is gone; the others can then leave
   * without this member. Releasing it leaves the barrier without waiting for the others, and the member may enter
   * again.
   * @throws AcquireTimeoutError, ClientClosedError, server errors; RecipeStateError if this member is not outside
   */
  async enter(options: AcquireOptions = {}): Promise<Ownership> {
    const place = this.#place;
    const isOutside = place.kind === 'outside' || (place.kind === 'inside' && place.member.znode.isGivenUp);
    if (!isOutside) throw this.#misuse('enter');
    this.#place = { kind: 'entering' };
    let hasAsked = false;
    let member: Member | undefined;
    let opened: Zxid | undefined;
    try {
      await waitAtBarrier(this.#wait, options, async (attempt) => {
        hasAsked = true;
        if (!isPresent(member, this.#client)) member = await this.#join(attempt.signal);
        const look = member === undefined ? changed : await this.#lookFrom(member, attempt);
        if (look.kind === 'gone') member = undefined;
        if (look.kind === 'open') ({ opened } = look);
        return toSeen[look.kind];
      });
      const held = member?.znode.grant();
      if (member === undefined || opened === undefined || held === undefined) {
        throw new OwnershipLostError(this.#memberPath, 'LOST');
      }
      this.#place = { kind: 'inside', member, held, opened };
      return held;
    } catch (error) {
      // Only this member uses the name, so deleting is safe even if the outcome of the create is unknown.
      if (hasAsked) {
        const deleted = member?.znode.delete() ?? deleteNowOrLater(this.#client, this.#memberPath);
        const cleanUp = deleted.catch(this.#report);
        // A timeout has a cause when the server is known not to answer.
        const isSilent = hasCode<AcquireTimeoutError>(error, 'ACQUIRE_TIMEOUT') && error.cause !== undefined;
        if (!isSilent) await doneUnlessSlow(this.#client, cleanUp);
      }
      this.#place = { kind: 'outside' };
      throw error;
    }
  }

  /**
   * Waits until all members have left, even if this member has released its ownership. You may call it again after it
   * rejects. A member that loses its session counts as having left.
   * @throws AcquireTimeoutError, ClientClosedError, server errors; RecipeStateError if this member is not inside
   */
  async leave(options: AcquireOptions = {}): Promise<void> {
    // Validate first: an invalid call leaves the member inside.
    checkAcquireOptions('leave', options);
    checkTimeout(options.timeoutMs);
    const place = this.#place;
    if (place.kind !== 'inside') throw this.#misuse('leave');
    this.#place = { kind: 'leaving' };
    try {
      place.held.end('RELEASED');
      await waitAtBarrier(this.#wait, options, (attempt) => this.#lookToLeave(place, attempt));
      // Whatever ended the round, nobody waits for us any more.
      await doneUnlessSlow(this.#client, place.member.znode.delete().catch(this.#report));
      this.#place = { kind: 'outside' };
    } catch (error) {
      this.#place = place;
      throw error;
    }
  }

  // Entering.

  /** Creates the member's znode. Returns undefined if a znode of an earlier session had the name. */
  async #join(signal: AbortSignal): Promise<Member | undefined> {
    const client = this.#client;
    const stale = await this.#staleReady(signal);
    try {
      const created = await client.create(this.#memberPath, {
        mode: 'EPHEMERAL',
        containers: true,
        idempotent: true,
        storingStat: true,
        signal,
      });
      return { znode: new OwnedZnode(client, created, { id: '' }), czxid: created.stat.czxid, stale, listed: [] };
    } catch (error) {
      if (!hasCode(error, 'NODE_EXISTS')) throw error;
      await client.delete(this.#memberPath, { quietly: true, signal });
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

  async #lookFrom(member: Member, { signal, watcherFor }: BarrierLook): Promise<Look> {
    const [ready, own] = await Promise.all([
      this.#client.checkExists(this.#readyPath, { watcher: watcherFor(this.#readyPath), signal }),
      this.#client.checkExists(this.#memberPath, { signal }),
    ]);
    if (own === undefined) return { kind: 'gone' };
    if (ready !== undefined && ready.czxid !== member.stale) {
      const open = { kind: 'open', opened: ready.czxid } as const;
      // We are late for an open round: write to `ready`, so that the last member to leave notices us.
      const isIn =
        ready.czxid > member.czxid || (await this.#apply([this.#client.op.setData(this.#readyPath)], signal));
      return isIn ? open : changed;
    }
    if ((await this.#countChildren(signal)) < this.memberQty) return { kind: 'closed' };
    // Not every child is a member, and another member may have opened the barrier by now.
    const [latest, members] = await Promise.all([
      this.#client.checkExists(this.#readyPath, { signal }),
      this.#members(signal),
    ]);
    member.listed = members;
    if (latest?.czxid !== ready?.czxid) return changed;
    if (members.length < this.memberQty) return { kind: 'closed' };
    const { op } = this.#client;
    const opening = ready === undefined ? [] : [op.delete(this.#readyPath)];
    await this.#apply([...opening, op.create(this.#readyPath)], signal);
    // The next check finds `ready`, whichever member created it.
    return changed;
  }

  /** Applies the operations if our znode exists. Returns false, with nothing changed, on a conflict. */
  async #apply(ops: readonly TransactionOp[], signal: AbortSignal): Promise<boolean> {
    try {
      await this.#client.transaction([this.#client.op.check(this.#memberPath), ...ops], { signal });
      return true;
    } catch (error) {
      const hasChanged = hasCode(error, 'NO_NODE', 'NODE_EXISTS', 'BAD_VERSION');
      if (hasChanged) return false;
      throw error;
    }
  }

  // Leaving.

  async #lookToLeave({ member, opened }: Place & { kind: 'inside' }, attempt: BarrierLook): Promise<Seen> {
    const { signal } = attempt;
    // Read `ready` before the members: a member that arrives later changes its version.
    const ready = await this.#client.checkExists(this.#readyPath, { signal });
    if (ready === undefined && (await this.#countChildren(signal)) === 0) return 'pass';
    // The round consists of the members present when the barrier opened, and those that wrote to `ready` since.
    const joined = ready?.czxid === opened ? ready.mzxid : opened;
    // Any lower member of the round is one to wait for, so an old list will do if its lowest member is still there.
    const lower = member.listed.filter((name) => name < this.#name).sort();
    member.listed = [];
    const [known] = await this.#olderThan(joined, lower.slice(0, 1), signal);
    const names = known === undefined ? (await this.#members(signal)).toSorted() : [];
    const lowest = known ?? (await this.#firstOlderThan(joined, names, signal));
    if (lowest === undefined) return 'pass';
    if (lowest.name !== this.#name) {
      await member.znode.delete();
      return this.#watch(lowest, attempt);
    }
    const highest = await this.#firstOlderThan(joined, names.slice(names.indexOf(this.#name) + 1).reverse(), signal);
    if (highest !== undefined) return this.#watch(highest, attempt);
    const leaving = [this.#client.op.delete(this.#memberPath)];
    if (ready?.czxid === opened) leaving.push(this.#client.op.delete(this.#readyPath, { version: ready.version }));
    return (await this.#apply(leaving, signal)) ? 'pass' : 'again';
  }

  /** Watches for the deletion of a member's znode. */
  async #watch({ name, czxid }: SeenMember, { signal, watcherFor }: BarrierLook): Promise<Seen> {
    const path = joinPath(this.path, name);
    try {
      // Unlike exists, getData sets no watch on a missing znode.
      const { stat } = await this.#client.getData(path, { watcher: watcherFor(path), signal, decompressed: false });
      // Another czxid means that the member has left and is waiting in the next round.
      return stat.czxid === czxid ? 'wait' : 'again';
    } catch (error) {
      if (hasCode(error, 'NO_NODE')) return 'again';
      throw error;
    }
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

  get #wait() {
    return { client: this.#client, path: this.path, report: this.#report };
  }

  #misuse(request: string): RecipeStateError {
    return new RecipeStateError(`this member can't ${request}, it is ${this.#place.kind}: ${this.path}`, {
      path: this.path,
    });
  }

  readonly #report = (error: unknown): void => this.#client.reportError(error);
}

shareClasses({ DistributedDoubleBarrier });

const isPresent = (member: Member | undefined, { sessionId }: CuratorFramework): boolean =>
  member?.znode.sessionId === sessionId;

const changed = { kind: 'changed' } as const;

const toSeen = { open: 'pass', closed: 'wait', changed: 'again', gone: 'again' } as const satisfies Record<
  Look['kind'],
  Seen
>;

const READY = 'ready';

/** Member names are UUIDs. Curator's and ours have dashes; kazoo's do not. */
const MEMBER = /^(?:[0-9a-f]{32}|[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12})$/i;
