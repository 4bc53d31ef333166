/**
 * One acquire of a semaphore: waits for its turn, creates its leases, and counts them. A call for one lease that may not wait looks
 * for room instead of a turn. `semaphore.ts` has the layout and the rules.
 */

import { CreateMode, type CuratorFramework, joinPath } from 'zookeeper-client-ts';
import {
  bookkeeping,
  internalsOf,
  onAbort,
  PROTECTED_ID,
  randomUuid,
  unlessAborted,
} from 'zookeeper-client-ts/internal';
import { toMarkedUuid } from '../children/marked-uuid.ts';
import { reportUnknownChildren } from '../children/unknown-children.ts';
import { Contender } from '../ownership/contender.ts';
import { LEASES, lineUp, TURNS, UnknownContenderError } from '../ownership/contender-names.ts';
import { OwnedZnode } from '../ownership/owned-znode.ts';
import type { Ownership } from '../ownership/ownership.ts';
import { refuseRivalsOfLeases } from '../ownership/rivals.ts';
import { WaitNotice } from '../ownership/wait-notice.ts';
import { childrenOf } from '../requests/listing.ts';
import { OneShotWatches } from '../waiting/one-shot-watches.ts';
import { AGAIN, done, type Next, RecipeLoop, SLEEP } from '../waiting/recipe-loop.ts';
import { type FairLock, standFor } from './fair-lock.ts';
import { LeaseOffers, type LeaseWaiter } from './lease-offers.ts';

/** A limit that may change: a `SharedCount`, say. */
export interface SharedCountReader {
  getCount(): number;
  on(event: 'change', listener: () => void): () => void;
}

export interface LeaseTakerParts {
  readonly client: CuratorFramework;
  readonly path: string;
  readonly limit: SharedCountReader;
  readonly exclusion: FairLock | undefined;
  readonly data: Uint8Array | string | undefined;
  readonly report: (error: unknown) => void;
}

export interface LeaseRequest {
  readonly quantity: number;
  readonly signal: AbortSignal;
  /** Whether the call may wait for other callers. It always waits for a server. */
  readonly mayWait: boolean;
  /** The caller's handle of the exclusion, if it has one. */
  readonly owner: Ownership | undefined;
}

type Leases = readonly Ownership[];

/** The state of one acquire. */
export class LeaseTaker implements LeaseWaiter {
  readonly wanted: number;
  readonly #parts: LeaseTakerParts;
  readonly #request: LeaseRequest;
  readonly #leasesPath: string;
  readonly #turnsPath: string;
  readonly #contender: Contender;
  readonly #loop: RecipeLoop;
  readonly #watches: OneShotWatches;
  readonly #notice: WaitNotice;
  #turn: Ownership | undefined;
  /** Undefined once the call has looked a second time. */
  #departuresAtCall: number | undefined;
  /** Leases that are created but not granted yet. */
  #leases: OwnedZnode[] = [];
  /** The leases in the latest list, oldest first. */
  #listed: readonly string[] = [];
  /** Present while the call waits for its turn. `early` is an attempt before that, which aborts `enough` if it succeeds. */
  #waiting: { readonly enough: AbortController; early: Promise<Leases | undefined> | undefined } | undefined;

  constructor(parts: LeaseTakerParts, request: LeaseRequest) {
    const { client, path, report } = parts;
    this.#parts = parts;
    this.#request = request;
    // Without turns, calls for several leases could each get some, and all give up. With a limit of 1, only one caller can
    // win anyway, and the turn keeps the tokens rising beside a semaphore mutex.
    // The limit comes first: a count that nobody has started throws.
    const takesTurn = parts.limit.getCount() <= 1 || request.mayWait || request.quantity > 1;
    this.wanted = takesTurn ? request.quantity : 0;
    this.#leasesPath = joinPath(path, LEASES);
    this.#turnsPath = joinPath(path, TURNS);
    this.#contender = new Contender(client, this.#turnsPath, { lineName: 'lock-', id: '', report });
    this.#loop = new RecipeLoop(client, path);
    this.#watches = new OneShotWatches(client, this.#loop.wake);
    this.#notice = new WaitNotice(client, path);
  }

  /** Resolves to undefined if the call would have to wait and may not. */
  async take(): Promise<Leases | undefined> {
    const { client, limit, report } = this.#parts;
    const stopListening = limit.on('change', this.#loop.wake);
    const offers = LeaseOffers.enter(client, this.#turnsPath, this);
    this.#departuresAtCall = offers.departures;
    const earlierLook = offers.looks.lone;
    const step = () => (this.wanted > 0 ? this.#step(offers, earlierLook) : this.#stepWithoutTurn(offers));
    let granted: Leases | undefined;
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

  async #step(offers: LeaseOffers, earlierLook: Promise<unknown> | undefined): Promise<Next<Leases | undefined>> {
    const { signal, mayWait } = this.#request;
    // A lost connection ends the turn too. If its znode has survived, it is ours again at once.
    if (!this.#turn?.isHeld() && (!mayWait || this.#leases.length > 0)) {
      this.#turn = await this.#contender.tryAcquire({ signal });
    }
    if (!this.#turn?.isHeld()) {
      // Leases that wait without a turn could block the caller whose turn it is.
      await this.#giveBack();
      if (!mayWait) return this.#turn === undefined ? done(undefined) : AGAIN;
      const early = await this.#awaitTurn();
      if (early !== undefined) return this.#finish(early);
    }
    // An earlier call of this client may need a second round trip for its look, and must create its lease first.
    if (earlierLook !== undefined && earlierLook === offers.looks.lone) {
      await unlessAborted(Promise.allSettled([earlierLook]), signal);
      await new Promise<void>((resolve) => this.#parts.client.clock.soon(resolve));
    }
    const fits = await this.#makeLeases();
    if (!this.#areOfThisTurn) return this.#startOver();
    if (!fits || !(await this.#exclude())) return mayWait ? this.#awaitRoom() : done(undefined);
    // Without the turn, a waiter's lease may be older than our exclusion, and its token lower than ours.
    if (this.#parts.exclusion !== undefined && !this.#turn?.isHeld()) return this.#startOver();
    const granted = this.#grant();
    if (granted === undefined) return AGAIN;
    offers.offer(this.#room, this.turnName ?? '');
    return this.#finish(granted);
  }

  /** See `lease-look.ts`. */
  async #stepWithoutTurn(offers: LeaseOffers): Promise<Next<Leases | undefined>> {
    const { client, limit } = this.#parts;
    const { signal } = this.#request;
    const { looks } = offers;
    // It is left from a step that an outage has ended.
    if (this.#leases.length > 0) return this.#startOver();
    const { look, triedBefore } = await looks.take(
      { client, turnsPath: this.#turnsPath, leasesPath: this.#leasesPath, limit: limit.getCount() },
      signal,
    );
    // The look lacks the leases that this client has asked for since. So a burst of calls creates no more than fit.
    const room = limit.getCount() - look.count - (looks.tried - triedBefore) - look.turns.length;
    const unlisted = room > 0 ? offers.wantedBefore(this, look.turns) : 0;
    if (room <= unlisted) {
      // The look may show a znode that the program gave up together with this call.
      const gone = offers.departures - (this.#departuresAtCall ?? offers.departures);
      this.#departuresAtCall = undefined;
      return room + gone > unlisted ? AGAIN : done(undefined);
    }
    looks.tried++;
    await this.#makeLeases();
    const wanted = look.turns.length + unlisted;
    for (const lease of this.#room < wanted ? this.#leases : [])
      if ((await look.totalWith(lease, this.#listed, signal)) + wanted > limit.getCount()) return done(undefined);
    const granted = this.#grant();
    return granted === undefined ? AGAIN : done(granted);
  }

  /** Passes the turn on. Starts again if the leases were lost meanwhile. */
  async #finish(granted: Leases): Promise<Next<Leases>> {
    await this.#contender.leave().catch(this.#parts.report);
    return granted.every((lease) => lease.isHeld()) ? done(granted) : this.#startOver();
  }

  async #startOver(): Promise<Next<never>> {
    await this.#giveBack();
    return AGAIN;
  }

  async #awaitRoom(): Promise<Next<never>> {
    const { signal } = this.#request;
    const path = this.#leasesPath;
    this.#note(await this.#watches.read(path, (watcher) => childrenOf(this.#parts.client, path, { signal, watcher })));
    if (this.#room >= 0 || !this.#areListed) return AGAIN;
    this.#notice.waitFor(() => ({ what: `for ${this.#describeHolders()}` }));
    return SLEEP;
  }

  /**
   * For a semaphore mutex: also acquires the lock that excludes other recipes on the path. We keep our turn until then,
   * so later leases get higher tokens. Returns false if the call would have to wait and may not.
   */
  async #exclude(): Promise<boolean> {
    const { exclusion } = this.#parts;
    const { signal, mayWait, owner } = this.#request;
    const [lease] = this.#leases;
    if (exclusion === undefined || lease === undefined || lease.hasBase) return true;
    const place = await exclusion[mayWait ? 'acquire' : 'tryAcquire']({ signal, owner });
    if (place !== undefined) lease.dependOn(place);
    return place !== undefined;
  }

  /** Waits until it is our turn. Resolves to leases if we got them before that. */
  async #awaitTurn(): Promise<Leases | undefined> {
    const { signal } = this.#request;
    signal.throwIfAborted();
    const waiting = { enough: new AbortController(), early: undefined as Promise<Leases | undefined> | undefined };
    this.#waiting = waiting;
    const stop = onAbort(signal, () => waiting.enough.abort(signal.reason));
    const [turn] = await Promise.allSettled([this.#contender.acquire({ signal: waiting.enough.signal })]);
    this.#waiting = undefined;
    stop();
    const granted = await waiting.early;
    if (turn.status === 'fulfilled') this.#turn = turn.value;
    else if (granted === undefined || signal.aborted) throw turn.reason;
    return granted;
  }

  get turnName(): string | undefined {
    return this.#contender.znode?.name;
  }

  onRoom(room: number): void {
    const waiting = this.#waiting;
    if (waiting === undefined || room < this.#request.quantity) return;
    waiting.early ??= this.#takeEarly().then((granted) => {
      if (granted === undefined) waiting.early = undefined;
      else waiting.enough.abort();
      return granted;
    });
  }

  /** Resolves to undefined, leaving no lease, if there was no room after all. */
  async #takeEarly(): Promise<Leases | undefined> {
    // A lasting error occurs again in our turn, and is thrown then.
    const granted = (await this.#makeLeases().catch(() => false)) ? this.#grant() : undefined;
    if (granted === undefined) await this.#giveBack();
    return granted;
  }

  /**
   * Creates the missing leases in parallel, and returns whether they fit the limit. The list request is pipelined
   * behind the creates, because each extra round trip delays all waiters while leases are free.
   */
  async #makeLeases(): Promise<boolean> {
    const { client, path, data, exclusion } = this.#parts;
    const { quantity, signal } = this.#request;
    const mode = CreateMode.EPHEMERAL_SEQUENTIAL;
    const options = { mode, data, containers: true, protect: true, storingStat: true, signal } as const;
    const mark = () => exclusion && { [PROTECTED_ID]: toMarkedUuid(randomUuid(internalsOf(client).random)) };
    const list = async (): Promise<readonly string[]> => {
      const listing = childrenOf(client, this.#leasesPath, { signal });
      // A semaphore mutex looks for rivals when it joins the line.
      return (await Promise.all([listing, exclusion ? undefined : refuseRivalsOfLeases({ client, path, signal })]))[0];
    };
    for (;;) {
      const making = Array.from({ length: quantity - this.#leases.length }, async () => {
        const made = await bookkeeping(client).create(joinPath(this.#leasesPath, LEASE), { ...options, ...mark() });
        this.#leases.push(new OwnedZnode(client, made, { id: '' }));
      });
      const listing = list();
      // Each lease that is made must be recorded before a failure ends the call.
      await Promise.allSettled([listing, ...making]);
      await Promise.all(making);
      this.#note(await listing);
      // If a create was retried or needed parents, the list is older than the leases.
      if (!this.#areListed) this.#note(await list());
      if (this.#areListed) return this.#room >= 0;
      await this.#giveBack();
    }
  }

  #note(children: readonly string[]): void {
    const { names, strangers } = lineUp(children, LEASE);
    reportUnknownChildren(this.#parts.report, UnknownContenderError, this.#leasesPath, strangers);
    this.#listed = names;
  }

  /** Whether the latest list shows all our leases, and they belong to the present session. */
  get #areListed(): boolean {
    const listed = new Set(this.#listed);
    return this.#leases.every((lease) => lease.isOfThisSession && listed.has(lease.name));
  }

  /** A create may be repeated in a later session, during another's turn. Its token may then be lower than that one's. */
  get #areOfThisTurn(): boolean {
    const turn = this.#turn;
    return this.#leases.every(({ sessionId, token }) => sessionId === turn?.sessionId && token > turn.token);
  }

  /** The number of free leases in the latest list. Negative if ours don't fit. */
  get #room(): number {
    return this.#parts.limit.getCount() - this.#listed.length;
  }

  readonly #describeHolders = (): string => {
    const own = new Set(this.#leases.map(({ name }) => name));
    const others = this.#listed.filter((name) => !own.has(name));
    const taken = `${others.length} of ${this.#parts.limit.getCount()} are taken`;
    return `a lease: ${taken}${others[0] === undefined ? '' : `, the oldest is ${joinPath(this.#leasesPath, others[0])}`}`;
  };

  /** Returns undefined if a lease is lost or uncertain. */
  #grant(): Leases | undefined {
    const granted: Ownership[] = [];
    const [client, path] = [this.#parts.client, this.#turnsPath];
    const noteRelease = () => LeaseOffers.noteRelease(client, path);
    for (const lease of this.#leases) {
      const held = lease.grant();
      if (!held?.isHeld()) return undefined;
      standFor(held, lease.base);
      held.onEnd(noteRelease);
      granted.push(held);
    }
    return granted;
  }

  async #giveBack(): Promise<void> {
    const leases = this.#leases;
    this.#leases = [];
    await Promise.all(leases.map((lease) => lease.delete().catch(this.#parts.report)));
  }
}

export const LEASE = 'lease-';
