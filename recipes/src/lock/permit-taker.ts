/**
 * One acquire of a semaphore. {@link PermitTaker.#step} has it all: take the entry lock, create the permits, count them,
 * wait until they fit, grant, and release the entry lock. `semaphore.ts` has the layout of the znodes.
 *
 * There are two shortcuts: {@link PermitOffers} for the waiters of one client, and {@link PermitLook} for a call that may
 * not wait.
 *
 * What must always hold:
 * - A permit is granted only after a list shows it, and the total fits the limit: in that list, or for a call without
 *   the entry lock, when the permit was created. Each caller creates its permits before it counts, so the newest holder
 *   has counted all others. Under a high limit, the folder's stat takes the place of the list if it shows room.
 * - A call for one permit that may not wait skips the entry lock, unless the limit is 1. It leaves a permit for each waiter.
 * - Only the first waiter watches the permits, so a release wakes one caller. A small request overtakes a large one only
 *   while there is room for all known waiters. An acquire takes all its permits in one hold of the entry lock, because
 *   waiting with some of them could deadlock. A caller that loses that lock deletes its permits before it waits again.
 * - All or nothing: whatever an acquire rejects with, it leaves no permit behind (CURATOR-335, 462).
 * - A change of the limit wakes the waiters (CURATOR-75). It never revokes a permit.
 * - Unknown children among the permits are not counted, except by calls without the entry lock that come together.
 *   (Curator counts them.)
 */

import { CreateMode, type CuratorFramework, joinPath, type Stat } from 'zookeeper-client-ts';
import {
  bookkeeping,
  compareCounters,
  counterAfter,
  internalsOf,
  onAbort,
  PROTECTED_ID,
  randomUuid,
  unlessAborted,
} from 'zookeeper-client-ts/internal';
import { toMarkedUuid } from '../children/marked-uuid.ts';
import { reportUnknownChildren } from '../children/unknown-children.ts';
import { newAttempt } from '../ownership/attempt.ts';
import { Contender } from '../ownership/contender.ts';
import {
  ENTRY_LOCK,
  hasLateNumber,
  isBefore,
  lineUp,
  PERMITS,
  readLine,
  sequenceIn,
  UnknownContenderError,
} from '../ownership/contender-names.ts';
import { SHORT_LIST_MAX } from '../ownership/line.ts';
import { dependOn, OwnedZnode } from '../ownership/owned-znode.ts';
import type { Ownership } from '../ownership/ownership.ts';
import { refuseRivalsOfPermits } from '../ownership/rivals.ts';
import { WaitNotice } from '../ownership/wait-notice.ts';
import { childrenOf, listWithStat } from '../requests/listing.ts';
import { OneShotWatches } from '../waiting/one-shot-watches.ts';
import { AGAIN, done, type Next, RecipeLoop, SLEEP } from '../waiting/recipe-loop.ts';
import { type FairLock, standFor } from './mutex.ts';

/** A limit that may change: a `SharedCount`, say. */
export interface SharedCountReader {
  getCount(): number;
  on(event: 'change', listener: () => void): () => void;
}

export const PERMIT = 'lease-';

export interface PermitTakerParts {
  readonly client: CuratorFramework;
  readonly path: string;
  readonly limit: SharedCountReader;
  readonly exclusion: FairLock | undefined;
  readonly data: Uint8Array | string | undefined;
  readonly report: (error: unknown) => void;
}

export interface PermitRequest {
  readonly quantity: number;
  readonly signal: AbortSignal;
  /** Whether the call may wait for other callers. It always waits for a server. */
  readonly mayWait: boolean;
  /** The caller's handle of the exclusion, if it has one. */
  readonly owner: Ownership | undefined;
}

type Permits = readonly Ownership[];

/** The state of one acquire. */
export class PermitTaker {
  /** The number of permits that it asks for under the entry lock; 0 if it does not take that. */
  readonly wanted: number;
  readonly #parts: PermitTakerParts;
  readonly #request: PermitRequest;
  readonly #permitsPath: string;
  readonly #entryPath: string;
  readonly #contender: Contender;
  readonly #loop: RecipeLoop;
  readonly #watches: OneShotWatches;
  readonly #notice: WaitNotice;
  /** Its handle of the entry lock. */
  #entry: Ownership | undefined;
  /** Undefined once the call has looked a second time. */
  #departuresAtCall: number | undefined;
  /** Permits that are created but not granted yet. */
  #permits: OwnedZnode[] = [];
  /** The permits in the latest list, oldest first. */
  #listed: readonly string[] = [];
  /** The number of permits in that list, or in a later stat. */
  #count = 0;
  /** Present while it waits for the entry lock. `early` is an attempt meanwhile, whose success aborts `enough`. */
  #waiting: { readonly enough: AbortController; early: Promise<Permits | undefined> | undefined } | undefined;

  constructor(parts: PermitTakerParts, request: PermitRequest) {
    const { client, path, report } = parts;
    this.#parts = parts;
    this.#request = request;
    // Without the entry lock, calls for several permits could each get some, and all give up. With a limit of 1, only one
    // caller can win anyway, and the entry lock keeps the tokens rising beside a semaphore mutex.
    // The limit comes first: a count that nobody has started throws.
    const locksEntry = parts.limit.getCount() <= 1 || request.mayWait || request.quantity > 1;
    this.wanted = locksEntry ? request.quantity : 0;
    this.#permitsPath = joinPath(path, PERMITS);
    this.#entryPath = joinPath(path, ENTRY_LOCK);
    this.#contender = new Contender(client, this.#entryPath, { lineName: 'lock-', id: '', report });
    this.#loop = new RecipeLoop(client, path);
    this.#watches = new OneShotWatches(client, this.#loop.wake);
    this.#notice = new WaitNotice(client, path);
  }

  /** Resolves to undefined if the call would have to wait and may not. */
  async take(): Promise<Permits | undefined> {
    const { client, limit, report } = this.#parts;
    const stopListening = limit.on('change', this.#loop.wake);
    const offers = PermitOffers.enter(client, this.#entryPath, this);
    this.#departuresAtCall = offers.departures;
    const earlierLook = offers.looks.lone;
    const step = () => (this.wanted > 0 ? this.#step(offers, earlierLook) : this.#stepWithoutEntry(offers));
    let granted: Permits | undefined;
    try {
      granted = await this.#loop.run(step, this.#request);
      return granted;
    } finally {
      stopListening();
      offers.exit(this);
      this.#notice.stop();
      this.#watches.removeAll();
      if (granted === undefined) await this.#giveBack();
      await this.#contender.leave().catch(report);
    }
  }

  async #step(offers: PermitOffers, earlierLook: Promise<unknown> | undefined): Promise<Next<Permits | undefined>> {
    const { signal, mayWait } = this.#request;
    // A lost connection ends the entry lock too. If its znode has survived, it is ours again at once.
    if (!this.#entry?.isHeld() && (!mayWait || this.#permits.length > 0)) {
      this.#entry = (await this.#contender.acquireAll({ signal, attempt: newAttempt(this.#parts.client) }))?.[0];
    }
    if (!this.#entry?.isHeld()) {
      // Permits that wait without the entry lock could block its holder.
      await this.#giveBack();
      if (!mayWait) return this.#entry === undefined ? done(undefined) : AGAIN;
      const early = await this.#awaitEntry();
      if (early !== undefined) return this.#finish(early);
    }
    // An earlier call of this client may need a second round trip for its look, and must create its permit first.
    if (earlierLook !== undefined && earlierLook === offers.looks.lone) {
      await unlessAborted(Promise.allSettled([earlierLook]), signal);
      await new Promise<void>((resolve) => this.#parts.client.clock.soon(resolve));
    }
    const fits = await this.#makePermits();
    if (!this.#areOfThisEntry) return this.#startOver();
    if (!fits || !(await this.#exclude())) return mayWait ? this.#awaitRoom() : done(undefined);
    // Without the entry lock, a waiter's permit may be older than our exclusion, and its token lower than ours.
    if (this.#parts.exclusion !== undefined && !this.#entry?.isHeld()) return this.#startOver();
    const granted = this.#grant();
    if (granted === undefined) return AGAIN;
    offers.offer(this.#room, this.entryName ?? '');
    return this.#finish(granted);
  }

  /** See {@link PermitLook}. */
  async #stepWithoutEntry(offers: PermitOffers): Promise<Next<Permits | undefined>> {
    const { client, limit } = this.#parts;
    const { signal } = this.#request;
    const { looks } = offers;
    // It is left from a step that an outage has ended.
    if (this.#permits.length > 0) return this.#startOver();
    const { look, triedBefore } = await looks.take(
      { client, entryPath: this.#entryPath, permitsPath: this.#permitsPath, limit: limit.getCount() },
      signal,
    );
    // The look lacks the permits that this client has asked for since. So a burst of calls creates no more than fit.
    const room = limit.getCount() - look.count - (looks.tried - triedBefore) - look.waiters.length;
    const unlisted = room > 0 ? offers.wantedBefore(this, look.waiters) : 0;
    if (room <= unlisted) {
      // The look may show a znode that the program gave up together with this call.
      const gone = offers.departures - (this.#departuresAtCall ?? offers.departures);
      this.#departuresAtCall = undefined;
      return room + gone > unlisted ? AGAIN : done(undefined);
    }
    looks.tried++;
    const wanted = look.waiters.length + unlisted;
    await this.#makePermits(wanted);
    for (const permit of this.#room < wanted ? this.#permits : [])
      if ((await look.totalWith(permit, this.#listed, signal)) + wanted > limit.getCount()) return done(undefined);
    const granted = this.#grant();
    return granted === undefined ? AGAIN : done(granted);
  }

  /** Releases the entry lock. Starts again if the permits were lost meanwhile. */
  async #finish(granted: Permits): Promise<Next<Permits>> {
    await this.#contender.leave().catch(this.#parts.report);
    return granted.every((permit) => permit.isHeld()) ? done(granted) : this.#startOver();
  }

  async #startOver(): Promise<Next<never>> {
    await this.#giveBack();
    return AGAIN;
  }

  async #awaitRoom(): Promise<Next<never>> {
    const { signal } = this.#request;
    const path = this.#permitsPath;
    const list = await this.#watches.read(path, (watcher) => childrenOf(this.#parts.client, path, { signal, watcher }));
    if (!this.#note(list) || this.#room >= 0) return AGAIN;
    this.#notice.waitFor(() => ({ what: `for ${this.#describeHolders()}` }));
    return SLEEP;
  }

  /**
   * For a semaphore mutex: also acquires the lock that excludes other recipes on the path. We keep the entry lock until
   * then, so later permits get higher tokens. Returns false if the call would have to wait and may not.
   */
  async #exclude(): Promise<boolean> {
    const { exclusion } = this.#parts;
    const { signal, mayWait, owner } = this.#request;
    const [permit] = this.#permits;
    if (exclusion === undefined || permit === undefined || permit.base?.isHeld()) return true;
    const place = await exclusion[mayWait ? 'acquire' : 'tryAcquire']({ signal, owner });
    if (place !== undefined) dependOn(permit, place);
    return place !== undefined;
  }

  /** Waits for the entry lock. Resolves to permits if we got them before that. */
  async #awaitEntry(): Promise<Permits | undefined> {
    const { signal } = this.#request;
    signal.throwIfAborted();
    const waiting = { enough: new AbortController(), early: undefined as Promise<Permits | undefined> | undefined };
    this.#waiting = waiting;
    const stop = onAbort(signal, () => waiting.enough.abort(signal.reason));
    const [entry] = await Promise.allSettled([this.#contender.acquire({ signal: waiting.enough.signal })]);
    this.#waiting = undefined;
    stop();
    const granted = await waiting.early;
    if (entry.status === 'fulfilled') this.#entry = entry.value;
    else if (granted === undefined || signal.aborted) throw entry.reason;
    return granted;
  }

  /** Its znode in the line of the entry lock, once it has one. */
  get entryName(): string | undefined {
    return this.#contender.znode?.name;
  }

  /** An offer: `room` permits would be free after one for each caller before it. */
  onRoom(room: number): void {
    const waiting = this.#waiting;
    if (waiting === undefined || room < this.#request.quantity) return;
    waiting.early ??= this.#takeEarly().then((granted) => {
      if (granted === undefined) waiting.early = undefined;
      else waiting.enough.abort();
      return granted;
    });
  }

  /** Resolves to undefined, leaving no permit, if there was no room after all. */
  async #takeEarly(): Promise<Permits | undefined> {
    // A lasting error occurs again under the entry lock, and is thrown then.
    const granted = (await this.#makePermits().catch(() => false)) ? this.#grant() : undefined;
    if (granted === undefined) await this.#giveBack();
    return granted;
  }

  /**
   * Creates the missing permits in parallel, and returns whether they fit the limit. The list request is pipelined
   * behind the creates, because each extra round trip delays all waiters while permits are free.
   * @param spare how much room a stat must show. With less, the permits are listed.
   */
  async #makePermits(spare = 0): Promise<boolean> {
    const { client, path, data, exclusion, limit } = this.#parts;
    const { quantity, signal } = this.#request;
    const mode = CreateMode.EPHEMERAL_SEQUENTIAL;
    const options = { mode, data, containers: true, protect: true, storingStat: true, signal } as const;
    const mark = () => exclusion && { [PROTECTED_ID]: toMarkedUuid(randomUuid(internalsOf(client).random)) };
    // A semaphore mutex looks for rivals when it joins the line.
    const withLook = async <T>(reading: Promise<T>): Promise<T> =>
      (await Promise.all([reading, exclusion ? undefined : refuseRivalsOfPermits({ client, path, signal })]))[0];
    const list = () => withLook(childrenOf(client, this.#permitsPath, { signal }));
    const isHigh = limit.getCount() > SHORT_LIST_MAX;
    const count = () => (isHigh ? withLook(client.checkExists(this.#permitsPath, { signal })) : list());
    for (;;) {
      const making = Array.from({ length: quantity - this.#permits.length }, async () => {
        const made = await bookkeeping(client).create(joinPath(this.#permitsPath, PERMIT), { ...options, ...mark() });
        this.#permits.push(new OwnedZnode(client, made, { id: '' }));
      });
      const counting = count();
      // Each permit that is made must be recorded before a failure ends the call.
      await Promise.allSettled([counting, ...making]);
      await Promise.all(making);
      // If a create was retried or needed parents, the first answer is older than the permits.
      let areCounted = this.#note(await counting) || this.#note(await count());
      // A stat does not show whether our permits still exist, so there must be room even if it has not counted them.
      if (isHigh && (!areCounted || this.#room < spare + quantity)) areCounted = this.#note(await list());
      if (areCounted) return this.#room >= 0;
      await this.#giveBack();
    }
  }

  /**
   * Returns whether the answer counts all our permits, and they belong to the present session.
   * @param found the children of their folder, or its stat, which counts unknown children too
   */
  #note(found: string[] | Stat | undefined = []): boolean {
    const areAll = (isCounted: (permit: OwnedZnode) => boolean) =>
      this.#permits.every((permit) => permit.isOfThisSession && isCounted(permit));
    if (!Array.isArray(found)) {
      this.#count = found.numChildren;
      return areAll(({ token }) => found.czxid <= token && token <= found.pzxid);
    }
    const { names, strangers } = lineUp(found, PERMIT);
    reportUnknownChildren(this.#parts.report, UnknownContenderError, this.#permitsPath, strangers);
    [this.#listed, this.#count] = [names, names.length];
    const listed = new Set(names);
    return areAll(({ name }) => listed.has(name));
  }

  /** A create may be repeated in a later session, while another caller has the entry lock. Its token may then be too low. */
  get #areOfThisEntry(): boolean {
    const entry = this.#entry;
    return this.#permits.every(({ sessionId, token }) => sessionId === entry?.sessionId && token > entry.token);
  }

  /** The number of free permits at the latest count. Negative if ours don't fit. */
  get #room(): number {
    return this.#parts.limit.getCount() - this.#count;
  }

  readonly #describeHolders = (): string => {
    const own = new Set(this.#permits.map(({ name }) => name));
    const others = this.#listed.filter((name) => !own.has(name));
    const taken = `${others.length} of ${this.#parts.limit.getCount()} are taken`;
    return `a lease: ${taken}${others[0] === undefined ? '' : `, the oldest is ${joinPath(this.#permitsPath, others[0])}`}`;
  };

  /** Returns undefined if a permit is lost or uncertain. */
  #grant(): Permits | undefined {
    const granted: Ownership[] = [];
    const [client, path] = [this.#parts.client, this.#entryPath];
    const noteRelease = () => PermitOffers.noteRelease(client, path);
    for (const permit of this.#permits) {
      const held = permit.grant();
      if (!held?.isHeld()) return undefined;
      standFor(held, permit.base);
      held.onEnd(noteRelease);
      granted.push(held);
    }
    return granted;
  }

  async #giveBack(): Promise<void> {
    const permits = this.#permits;
    this.#permits = [];
    await Promise.all(permits.map((permit) => permit.delete().catch(this.#parts.report)));
  }
}

/** Each offer may cost this many listed names, on average. So a longer line is listed less often. */
const NAMES_FOR_AN_OFFER = 10;

const offersByClient = new WeakMap<CuratorFramework, Map<string, PermitOffers>>();

/**
 * Short holds end faster than the entry lock passes on. So its holder offers the free permits that it finds
 * to the callers of its client that wait behind it. An offer grants nothing: each caller still counts.
 *
 * A call that may not wait learns here of the earlier callers of its client, whose znodes its lists may not show yet.
 *
 * It exists while callers of one client acquire at one path.
 */
class PermitOffers {
  readonly looks = new SharedLooks();
  /** The number of permits and places in line that callers of this client may have given up. It only rises. */
  departures = 0;
  readonly #client: CuratorFramework;
  readonly #path: string;
  readonly #waiters = new Set<PermitTaker>();
  /** The line of the entry lock at the latest list, with the callers that are ours. */
  #line: readonly (PermitTaker | undefined)[] = [];
  #places = new Map<string, number>();
  #offersSinceList = 0;

  private constructor(client: CuratorFramework, path: string) {
    this.#client = client;
    this.#path = path;
  }

  /** @param path that of the entry lock */
  static enter(client: CuratorFramework, path: string, waiter: PermitTaker): PermitOffers {
    const ofClient = offersByClient.get(client) ?? new Map<string, PermitOffers>();
    const offers = ofClient.get(path) ?? new PermitOffers(client, path);
    offersByClient.set(client, ofClient.set(path, offers));
    offers.#waiters.add(waiter);
    return offers;
  }

  static noteRelease(client: CuratorFramework, path: string): void {
    const offers = offersByClient.get(client)?.get(path);
    if (offers !== undefined) offers.departures++;
  }

  exit(waiter: PermitTaker): void {
    if (waiter.wanted > 0) this.departures += waiter.wanted + 1;
    this.#waiters.delete(waiter);
    if (this.#waiters.size === 0) offersByClient.get(this.#client)?.delete(this.#path);
  }

  /** How many permits the callers before this one wait for, without those whose znodes are `listed`. */
  wantedBefore(caller: PermitTaker, listed: readonly string[]): number {
    const names = new Set<string | undefined>(listed);
    let wanted = 0;
    for (const waiter of this.#waiters) {
      if (waiter === caller) break;
      if (!names.has(waiter.entryName)) wanted += waiter.wanted;
    }
    return wanted;
  }

  /** Harmless if it fails: every waiter still gets the entry lock. @param entryName the znode that holds it */
  offer(room: number, entryName: string): void {
    if (room > 0 && this.#waiters.size > 1) this.#offer(room, entryName).catch(() => undefined);
  }

  async #offer(room: number, entryName: string): Promise<void> {
    if (++this.#offersSinceList * NAMES_FOR_AN_OFFER > this.#line.length || !this.#places.has(entryName))
      await this.#list();
    for (
      let place = (this.#places.get(entryName) ?? -1) + 1, left = room;
      left > 0 && place < this.#line.length;
      place++
    ) {
      const waiter = this.#line[place];
      if (waiter !== undefined && !this.#waiters.has(waiter)) continue;
      waiter?.onRoom(left);
      left--;
    }
  }

  async #list(): Promise<void> {
    const names = await readLine(this.#client, this.#path, { lineName: 'lock-' });
    const ours = new Map([...this.#waiters].map((waiter) => [waiter.entryName, waiter]));
    this.#line = names.map((name) => ours.get(name));
    this.#places = new Map(names.map((name, place) => [name, place]));
    this.#offersSinceList = 0;
  }
}

interface LookParts {
  readonly client: CuratorFramework;
  readonly entryPath: string;
  readonly permitsPath: string;
  readonly limit: number;
}

/**
 * A semaphore's znodes before a call has created its permit.
 *
 * This is how a call for one permit that may not wait finds room. It skips the entry lock, because calls that come
 * together would refuse each other there. It looks, creates its permit if there seems to be room, and then counts the
 * older ones.
 *
 * What must always hold:
 * - A look grants nothing. It keeps calls from creating permits that can't be granted, which would hold up the waiters.
 * - The call leaves a permit for each waiter. The first waiter has created all of its own, and so counts once more.
 * - No permit is missed that existed when ours was created. Two counts see to that, and the higher one decides. The
 *   folder's counter misses some if it has stopped or started anew. A later list misses those that have gone, and one
 *   that is so old that its number seems to be newer than ours.
 */
class PermitLook {
  /** The line of the entry lock. */
  readonly waiters: readonly string[];
  /** The number of permits. It may include unknown children. */
  readonly count: number;
  readonly #parts: LookParts;
  /** Twice the number that the next permit would have got. */
  readonly #twiceNext: number;

  private constructor(parts: LookParts, waiters: readonly string[], count: number, stat: Stat | undefined) {
    this.#parts = parts;
    this.waiters = waiters;
    this.count = count;
    this.#twiceNext = counterAfter(stat?.cversion ?? 0, stat?.numChildren ?? 0);
  }

  /** One round trip, or two if it seems full and nobody waits. No write. */
  static async take(parts: LookParts, signal: AbortSignal): Promise<PermitLook> {
    const { client, entryPath, permitsPath, limit } = parts;
    // A znode that this client has given up, and is still deleting, would pass for another caller's.
    const cleanUp = internalsOf(client).cleanUp;
    if (cleanUp !== undefined) await unlessAborted(cleanUp, signal);
    const [, inLine, stat] = await Promise.all([
      // Without it, a follower could show a permit whose release the program knows of. The reads meet any outage too.
      client.sync(permitsPath, { signal }).catch(() => undefined),
      // In this order, a waiter that gets its permits meanwhile is counted at least once.
      childrenOf(client, entryPath, { signal }),
      client.checkExists(permitsPath, { signal }),
    ]);
    const waiters = lineUp(inLine, 'lock-').names;
    const count = stat?.numChildren ?? 0;
    if (waiters.length > 0 || count < limit) return new PermitLook(parts, waiters, count, stat);
    // Unknown children must not block a semaphore for good.
    const listed = await listWithStat(client, permitsPath, { signal });
    return new PermitLook(parts, waiters, lineUp(listed.children, PERMIT).names.length, listed.stat);
  }

  /** The most permits that there can have been when one of ours was created, with that one. @param listed a later list */
  async totalWith(permit: OwnedZnode, listed: readonly string[], signal: AbortSignal): Promise<number> {
    const sequence = sequenceIn(permit.name) ?? 0;
    const createdBetween = compareCounters(counterAfter(sequence, sequence), this.#twiceNext) / 2;
    const byCounter = this.count + createdBetween + 1;
    return Math.max(byCounter, await this.#placeOf(permit, listed, signal));
  }

  /** Its place among the listed permits by age, from 1 on. */
  async #placeOf(permit: OwnedZnode, listed: readonly string[], signal: AbortSignal): Promise<number> {
    const { client, permitsPath } = this.#parts;
    const isNewer = async (name: string): Promise<boolean> => {
      if (name === permit.name) return false;
      if (!hasLateNumber(name) && !hasLateNumber(permit.name)) return isBefore(permit.name, name);
      const stat = await client.checkExists(joinPath(permitsPath, name), { signal });
      return stat === undefined || stat.czxid > permit.token;
    };
    return (await Promise.all(listed.map(isNewer))).filter((isSo) => !isSo).length;
  }
}

/** A look, and how many permits the client's calls had asked for when it was sent. */
interface Looked {
  readonly look: PermitLook;
  readonly triedBefore: number;
}

/**
 * The looks of one client. A lone call looks at once, so no later call overtakes it. While it does, the calls of one turn of
 * the event loop share a look. Otherwise each of a burst would be sent the whole list.
 */
class SharedLooks {
  /** The number of permits that calls without the entry lock have begun to create. It only rises. */
  tried = 0;
  /** The look of a lone call, while it is under way. */
  lone: Promise<unknown> | undefined;
  /** The look that has not been sent yet. */
  #next: { readonly looked: Promise<Looked>; readonly unwanted: AbortController; callers: number } | undefined;

  async take(parts: LookParts, signal: AbortSignal): Promise<Looked> {
    if (this.lone !== undefined || this.#next?.callers) return await this.#share(parts, signal);
    const looking = this.#takeNow(parts, signal);
    this.lone = looking;
    try {
      return await looking;
    } finally {
      this.lone = undefined;
    }
  }

  async #share(parts: LookParts, signal: AbortSignal): Promise<Looked> {
    if (this.#next === undefined || this.#next.callers === 0) {
      const unwanted = new AbortController();
      this.#next = { looked: this.#takeSoon(parts, unwanted.signal), unwanted, callers: 0 };
    }
    const next = this.#next;
    next.callers++;
    try {
      return await unlessAborted(next.looked, signal);
    } catch (error) {
      if (--next.callers === 0) next.unwanted.abort();
      throw error;
    }
  }

  async #takeSoon(parts: LookParts, signal: AbortSignal): Promise<Looked> {
    await new Promise<void>((resolve) => parts.client.clock.soon(resolve));
    signal.throwIfAborted();
    this.#next = undefined;
    return await this.#takeNow(parts, signal);
  }

  async #takeNow(parts: LookParts, signal: AbortSignal): Promise<Looked> {
    const triedBefore = this.tried;
    return { look: await PermitLook.take(parts, signal), triedBefore };
  }
}
