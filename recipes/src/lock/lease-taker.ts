/**
 * One acquire of a semaphore: waits for its turn, creates its leases, and counts them. `semaphore.ts` has the layout
 * and the rules.
 */
import { CreateMode, type CuratorFramework, EventType, joinPath, nameOf, type WatchedEvent } from 'zookeeper-client-ts';
import { onAbort } from 'zookeeper-client-ts/internal';
import { childrenOf, lineUp, UnknownContenderError } from '../ownership/contender-names.ts';
import { Contender } from '../ownership/contenders.ts';
import { OwnedZnode } from '../ownership/owned-znode.ts';
import type { Ownership } from '../ownership/ownership.ts';
import { WaitNotice } from '../ownership/wait-notice.ts';
import { reportUnknownChildren } from '../unknown-children.ts';
import { isOutage } from '../waiting/outage.ts';
import { WakeUp } from '../waiting/wake-up.ts';
import type { FairLock } from './fair-lock.ts';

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
  /** Whether the call may wait for leases, its turn and a connection. */
  readonly mayWait: boolean;
}

/** The state of one acquire. */
export class LeaseTaker {
  readonly #parts: LeaseTakerParts;
  readonly #request: LeaseRequest;
  readonly #leasesPath: string;
  readonly #line: Contender;
  readonly #wakeUp: WakeUp;
  readonly #notice: WaitNotice;
  #turn: Ownership | undefined;
  /** Leases that are created but not granted yet. */
  #leases: OwnedZnode[] = [];
  /** The leases in the latest list, oldest first. */
  #listed: readonly string[] = [];
  /** The number of free leases in the latest list. */
  #room = 0;
  /** Whether the call is waiting for its turn. */
  #isWaitingForTurn = false;
  /** An attempt before our turn, started because another caller found free leases. */
  #early: Promise<readonly Ownership[] | undefined> | undefined;
  /** Ends the wait for our turn. */
  #enough = new AbortController();

  constructor(parts: LeaseTakerParts, request: LeaseRequest) {
    this.#parts = parts;
    this.#request = request;
    this.#leasesPath = joinPath(parts.path, LEASES);
    this.#line = new Contender(parts.client, joinPath(parts.path, 'locks'), {
      lineName: 'lock-',
      id: '',
      report: parts.report,
      beforeJoining: () => this.#giveBack(),
      onRoom: (room) => {
        if (this.#isWaitingForTurn && room >= this.#request.quantity) this.#early ??= this.#takeEarly();
      },
    });
    this.#wakeUp = new WakeUp(parts.client.clock);
    this.#notice = new WaitNotice(parts.client, parts.path);
  }

  /** Resolves to undefined if the call would have to wait and may not. */
  async take(): Promise<readonly Ownership[] | undefined> {
    const { client, limit } = this.#parts;
    const stop = [
      client.on('state', this.#wakeUp.call),
      client.on('lifecycle', this.#wakeUp.call),
      limit.on('change', this.#wakeUp.call),
      onAbort(this.#request.signal, this.#wakeUp.call),
    ];
    try {
      for (;;) {
        const granted = await this.#takeAndLeave();
        if (granted === undefined || granted.every((lease) => lease.isHeld())) return granted;
        // The leases were lost while we gave up our turn: start again.
        await this.#giveBack();
        if (!this.#request.mayWait) return undefined;
      }
    } finally {
      this.#notice.stop();
      for (const each of stop) each();
    }
  }

  /** Always gives up the turn afterwards, and deletes any leases that were not granted. */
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
    const { signal, mayWait } = this.#request;
    for (;;) {
      this.#wakeUp.clear();
      signal.throwIfAborted();
      // A lost connection ends the turn too. Acquiring it again waits through the outage.
      if (!this.#turn?.isHeld()) {
        const early = mayWait ? await this.#awaitTurn() : undefined;
        if (early !== undefined) return early;
        if (!mayWait) this.#turn = await this.#line.tryAcquire({ signal });
        if (this.#turn === undefined) return undefined;
      }
      try {
        if ((await this.#makeLeases()) && (await this.#exclude())) {
          // Without the turn, a waiter's lease may be older than our exclusion, and its token lower than ours.
          if (this.#parts.exclusion !== undefined && !this.#turn?.isHeld()) {
            await this.#giveBack();
            continue;
          }
          const granted = this.#grant();
          if (granted !== undefined) {
            // Short leases end faster than turns pass, so offer the free ones to this client's waiters.
            if (this.#room > 0) this.#line.offerLeases(this.#room);
            return granted;
          }
        } else if (!mayWait) {
          return undefined;
        } else if (!(await this.#hasRoom({ watcher: this.#onReturned }))) {
          this.#notice.waitFor(this.#describeHolders);
          await this.#wakeUp.sleep();
        }
      } catch (error) {
        signal.throwIfAborted();
        if (!mayWait || !isOutage(error)) throw error;
        await this.#wakeUp.sleep({ timeoutMs: PAUSE_MS });
      }
    }
  }

  /**
   * For a semaphore mutex: also acquires the lock that excludes other recipes on the path. We keep our turn until then,
   * so later leases get higher tokens. Returns false if the call would have to wait and may not.
   */
  async #exclude(): Promise<boolean> {
    const { exclusion } = this.#parts;
    const { signal, mayWait } = this.#request;
    const [lease] = this.#leases;
    if (exclusion === undefined || lease === undefined || lease.hasBase) return true;
    const place = mayWait ? await exclusion.acquire({ signal }) : await exclusion.tryAcquire({ signal });
    if (place !== undefined) lease.dependOn(place);
    return place !== undefined;
  }

  /** Waits until it is our turn. Resolves to leases if we got them before that. */
  async #awaitTurn(): Promise<readonly Ownership[] | undefined> {
    const { signal } = this.#request;
    const enough = new AbortController();
    this.#enough = enough;
    this.#early = undefined;
    this.#isWaitingForTurn = true;
    const stop = onAbort(signal, () => enough.abort(signal.reason));
    try {
      this.#turn = await this.#line.acquire({ signal: enough.signal });
      this.#isWaitingForTurn = false;
      return await this.#early;
    } catch (error) {
      this.#isWaitingForTurn = false;
      const granted = await this.#early;
      signal.throwIfAborted();
      if (granted === undefined) throw error;
      return granted;
    } finally {
      stop();
    }
  }

  /** Resolves to undefined, leaving no lease, if there was no room after all. */
  async #takeEarly(): Promise<readonly Ownership[] | undefined> {
    let granted: readonly Ownership[] | undefined;
    try {
      if (await this.#makeLeases()) granted = this.#grant();
    } catch {
      // A lasting error occurs again in our turn, and is thrown then.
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
   * Creates the missing leases in parallel, and returns whether they fit the limit. The list request is pipelined
   * behind the creates, because each extra round trip delays all waiters while leases are free.
   */
  async #makeLeases(): Promise<boolean> {
    const { client, data } = this.#parts;
    const { quantity, signal } = this.#request;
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
    // If a create fails, the list does not matter.
    listing.catch(() => undefined);
    for (const made of await Promise.allSettled(making)) {
      if (made.status === 'fulfilled') this.#leases.push(new OwnedZnode(client, made.value, { id: '' }));
    }
    // Settled above: this rejects with the first failure, if there is one.
    await Promise.all(making);
    const names = await listing;
    // If a create was retried or needed parents, the list is older than the leases.
    return this.#areListed(names) ? this.#isRoomFor(names) : this.#hasRoom();
  }

  /**
   * Whether all leases, including ours, fit the limit. If one of ours is missing, deletes the rest so that all are
   * recreated.
   */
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
    const { signal } = this.#request;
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
    this.#listed = names;
    this.#room = this.#parts.limit.getCount() - names.length;
    return this.#room >= 0;
  }

  readonly #describeHolders = (): string => {
    const own = new Set(this.#leases.map(({ path }) => nameOf(path)));
    const others = this.#listed.filter((name) => !own.has(name));
    const taken = `${others.length} of ${this.#parts.limit.getCount()} are taken`;
    return `a lease: ${taken}${others[0] === undefined ? '' : `, the oldest is ${joinPath(this.#leasesPath, others[0])}`}`;
  };

  /** Returns undefined if a lease is lost or uncertain. */
  #grant(): readonly Ownership[] | undefined {
    if (this.#leases.length < this.#request.quantity) return undefined;
    const granted = this.#leases.map((lease) => lease.grant()).filter((ownership) => ownership !== undefined);
    return granted.length === this.#leases.length && granted.every((each) => each.isHeld()) ? granted : undefined;
  }

  async #giveBack(): Promise<void> {
    const leases = this.#leases;
    this.#leases = [];
    await Promise.all(leases.map((lease) => lease.delete().catch(this.#parts.report)));
  }

  readonly #onReturned = (event: WatchedEvent): void => {
    // The state listener handles connection events.
    if (event.type !== EventType.None) this.#wakeUp.call();
  };
}

export const LEASES = 'leases';
export const LEASE = 'lease-';

/** The pause before a retry when no event is certain to arrive, in ms. */
const PAUSE_MS = 1_000;
