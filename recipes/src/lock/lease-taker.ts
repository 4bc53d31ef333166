/** One acquire of a semaphore: waits for its turn, creates its leases, and counts them. `semaphore.ts` has the layout and the rules. */
import {
  CreateMode,
  type CuratorFramework,
  EventType,
  isRetryable,
  joinPath,
  nameOf,
  onAbort,
  type WatchedEvent,
} from 'zookeeper-client-ts';
import { childrenOf, lineUp, UnknownContenderError } from '../ownership/contender-names.ts';
import { Contender } from '../ownership/contenders.ts';
import { OwnedZnode } from '../ownership/owned-znode.ts';
import type { Ownership } from '../ownership/ownership.ts';
import { reportUnknownChildren } from '../unknown-children.ts';
import { WakeUp } from '../wake-up.ts';
import type { LineLock } from './fair-lock.ts';

/** A limit that may change: a `SharedCount`, say. */
export interface SharedCountReader {
  getCount(): number;
  on(event: 'change', listener: () => void): () => void;
}

export interface LeaseTakerParts {
  readonly client: CuratorFramework;
  readonly path: string;
  readonly limit: SharedCountReader;
  readonly exclusion: LineLock | undefined;
  readonly data: Uint8Array | string | undefined;
  readonly report: (error: unknown) => void;
}

export interface LeaseWish {
  readonly quantity: number;
  readonly signal: AbortSignal;
  /** Waits for leases, turns and connections. */
  readonly isPatient: boolean;
}

/** One acquire. */
export class LeaseTaker {
  readonly #parts: LeaseTakerParts;
  readonly #wish: LeaseWish;
  readonly #leasesPath: string;
  readonly #line: Contender;
  readonly #wakeUp: WakeUp;
  #turn: Ownership | undefined;
  /** Made, and not granted yet. */
  #leases: OwnedZnode[] = [];
  /** How many more there may be, by the latest list. */
  #room = 0;
  /** It waits for its turn. */
  #isStanding = false;
  /** The attempt that somebody else's turn has led to, while we stand in line. */
  #early: Promise<readonly Ownership[] | undefined> | undefined;
  /** Ends the wait for our turn. */
  #enough = new AbortController();

  constructor(parts: LeaseTakerParts, wish: LeaseWish) {
    this.#parts = parts;
    this.#wish = wish;
    this.#leasesPath = joinPath(parts.path, LEASES);
    this.#line = new Contender(parts.client, joinPath(parts.path, 'locks'), {
      lineName: 'lock-',
      id: '',
      report: parts.report,
      beforeJoining: () => this.#giveBack(),
      onRoom: (room) => {
        if (this.#isStanding && room >= this.#wish.quantity) this.#early ??= this.#takeEarly();
      },
    });
    this.#wakeUp = new WakeUp(parts.client.clock);
  }

  /** Undefined if it would have to wait and isn't patient. */
  async take(): Promise<readonly Ownership[] | undefined> {
    const { client, limit } = this.#parts;
    const stop = [
      client.on('state', this.#wakeUp.call),
      client.on('lifecycle', this.#wakeUp.call),
      limit.on('change', this.#wakeUp.call),
      onAbort(this.#wish.signal, this.#wakeUp.call),
    ];
    try {
      for (;;) {
        const granted = await this.#takeAndLeave();
        if (granted === undefined || granted.every((lease) => lease.isHeld())) return granted;
        // Lost on the way out of the line: it begins anew.
        await this.#giveBack();
        if (!this.#wish.isPatient) return undefined;
      }
    } finally {
      for (const each of stop) each();
    }
  }

  /** Afterwards it stands in line no more, and has no leases but those that were granted. */
  async #takeAndLeave(): Promise<readonly Ownership[] | undefined> {
    let granted: readonly Ownership[] | undefined;
    try {
      granted = await this.#takeInTurn();
      return granted;
    } finally {
      if (granted === undefined) await this.#giveBack();
      await this.#line.leave().catch(this.#parts.report);
    }
  }

  async #takeInTurn(): Promise<readonly Ownership[] | undefined> {
    const { signal, isPatient } = this.#wish;
    for (;;) {
      this.#wakeUp.clear();
      signal.throwIfAborted();
      // Also when the connection was lost: the turn is asked for again, and outages are waited out there.
      if (!this.#turn?.isHeld()) {
        const early = isPatient ? await this.#awaitTurn() : undefined;
        if (early !== undefined) return early;
        if (!isPatient) this.#turn = await this.#line.tryAcquire({ signal });
        if (this.#turn === undefined) return undefined;
      }
      try {
        if ((await this.#makeLeases()) && (await this.#exclude())) {
          const granted = this.#grant();
          if (granted !== undefined) {
            // The turn goes round more slowly than short leases do.
            if (this.#room > 0) this.#line.callOthers(this.#room);
            return granted;
          }
        } else if (!isPatient) {
          return undefined;
        } else if (!(await this.#hasRoom({ watcher: this.#onReturned }))) {
          await this.#wakeUp.sleep();
        }
      } catch (error) {
        signal.throwIfAborted();
        if (!isPatient || !isRetryable(error)) throw error;
        await this.#wakeUp.sleep({ timeoutMs: PAUSE_MS });
      }
    }
  }

  /**
   * Waits for its place in the line of the other kinds, if it excludes them. Our turn lasts until then: so whoever makes a lease after us has
   * a higher token. False if it would have to wait, and isn't patient.
   */
  async #exclude(): Promise<boolean> {
    const { exclusion } = this.#parts;
    const { signal, isPatient } = this.#wish;
    const [lease] = this.#leases;
    if (exclusion === undefined || lease === undefined || lease.hasBase) return true;
    const place = isPatient ? await exclusion.acquire({ signal }) : await exclusion.tryAcquire({ signal });
    if (place !== undefined) lease.standOn(place);
    return place !== undefined;
  }

  /** Waits until it is our turn. Resolves to leases if we got them before that. */
  async #awaitTurn(): Promise<readonly Ownership[] | undefined> {
    const { signal } = this.#wish;
    const enough = new AbortController();
    this.#enough = enough;
    this.#early = undefined;
    this.#isStanding = true;
    const stop = onAbort(signal, () => enough.abort(signal.reason));
    try {
      this.#turn = await this.#line.acquire({ signal: enough.signal });
      this.#isStanding = false;
      return await this.#early;
    } catch (error) {
      this.#isStanding = false;
      const granted = await this.#early;
      signal.throwIfAborted();
      if (granted === undefined) throw error;
      return granted;
    } finally {
      stop();
    }
  }

  /** Undefined, and nothing is left of it, if there was no room after all. */
  async #takeEarly(): Promise<readonly Ownership[] | undefined> {
    let granted: readonly Ownership[] | undefined;
    try {
      if (await this.#makeLeases()) granted = this.#grant();
    } catch {
      // What is wrong is told when it is our turn.
    }
    if (granted !== undefined) {
      this.#enough.abort();
      return granted;
    }
    await this.#giveBack();
    this.#early = undefined;
    return undefined;
  }

  /**
   * Makes those that are missing, all at once, and tells whether there is room for them. The list leaves in the same breath: others wait for
   * their turn meanwhile, and each round trip that it takes is one in which leases lie unused.
   */
  async #makeLeases(): Promise<boolean> {
    const { client, data } = this.#parts;
    const { quantity, signal } = this.#wish;
    const making = Array.from({ length: quantity - this.#leases.length }, () =>
      client
        .create()
        .withMode(CreateMode.EPHEMERAL_SEQUENTIAL)
        .creatingParentContainersIfNeeded()
        .withProtection()
        .withSignal(signal)
        .storingStat()
        .forPath(joinPath(this.#leasesPath, LEASE), data),
    );
    const listing = this.#listLeases();
    // If a lease can't be made, there is nothing that the list could tell.
    listing.catch(() => undefined);
    for (const made of await Promise.allSettled(making)) {
      if (made.status === 'fulfilled') this.#leases.push(new OwnedZnode(client, made.value, { id: '' }));
    }
    // Settled above: this rejects with the first failure, if there is one.
    await Promise.all(making);
    const names = await listing;
    // Where the parents had to be made first, or an attempt was repeated, the list came before the leases.
    return this.#areListed(names) ? this.#isRoomFor(names) : this.#hasRoom();
  }

  /** Whether our leases are among no more than the limit. If the server doesn't show all of ours, they are made anew. */
  async #hasRoom(options: { readonly watcher?: (event: WatchedEvent) => void } = {}): Promise<boolean> {
    const names = await this.#listLeases(options);
    if (!this.#areListed(names)) await this.#giveBack();
    return this.#isRoomFor(names);
  }

  async #listLeases({
    watcher,
  }: {
    readonly watcher?: (event: WatchedEvent) => void;
  } = {}): Promise<readonly string[]> {
    const { client, report } = this.#parts;
    const { signal } = this.#wish;
    const { names, strangers } = lineUp(await childrenOf(client, this.#leasesPath, { signal, watcher }), LEASE);
    reportUnknownChildren(report, UnknownContenderError, this.#leasesPath, strangers);
    return names;
  }

  #areListed(names: readonly string[]): boolean {
    const { sessionId } = this.#parts.client;
    const listed = new Set(names);
    return this.#leases.every((lease) => lease.sessionId === sessionId && listed.has(nameOf(lease.path)));
  }

  #isRoomFor(names: readonly string[]): boolean {
    this.#room = this.#parts.limit.getCount() - names.length;
    return this.#room >= 0;
  }

  /** Undefined if the leases are not ours any more, or in doubt. */
  #grant(): readonly Ownership[] | undefined {
    if (this.#leases.length < this.#wish.quantity) return undefined;
    const granted = this.#leases.map((lease) => lease.grant()).filter((ownership) => ownership !== undefined);
    return granted.length === this.#leases.length && granted.every((each) => each.isHeld()) ? granted : undefined;
  }

  async #giveBack(): Promise<void> {
    const leases = this.#leases;
    this.#leases = [];
    await Promise.all(leases.map((lease) => lease.delete().catch(this.#parts.report)));
  }

  readonly #onReturned = (event: WatchedEvent): void => {
    // Of what happens to the connection, the state tells.
    if (event.type !== EventType.None) this.#wakeUp.call();
  };
}

export const LEASES = 'leases';
export const LEASE = 'lease-';

/** How long to wait before looking again when nothing is certain to wake us. */
const PAUSE_MS = 1_000;
