/**
 * A limited number of leases, across all processes (Curator's `InterProcessSemaphoreV2`, compatible with it on the same
 * path):
 *
 *     <path>/locks/_c_<uuid>-lock-<10 digits>      the callers that wait for their turn
 *     <path>/leases/_c_<uuid>-lease-<10 digits>    the leases
 *
 * The limit is stored nowhere: all processes must be given the same one, or follow the same shared count.
 *
 * What must always hold:
 * - A lease is granted only after a list shows it, and the total fits the limit: in that list, or for a call without a
 *   turn, when the lease was created. Each caller creates its leases before it counts, so the newest holder has counted
 *   all others.
 * - A call for one lease that may not wait takes no turn, unless the limit is 1. It leaves a lease for each waiter.
 * - Only the first waiter watches the leases, so a release wakes one caller. A small request overtakes a large one only
 *   while there is room for all known waiters. An acquire takes all its leases in one turn, because waiting with some
 *   of them could deadlock. A caller that loses its turn deletes its leases before it waits again.
 * - All or nothing: whatever an acquire rejects with, it leaves no lease behind (CURATOR-335, 462).
 * - A change of the limit wakes the waiters (CURATOR-75). It never revokes a lease.
 * - Unknown children among the leases are not counted, except by calls without a turn that come together. (Curator
 *   counts them.)
 */

import { type CuratorFramework, InvalidArgumentError, joinPath } from 'zookeeper-client-ts';
import {
  checkMethods,
  checkOptions,
  type EventName,
  internalsOf,
  Listenable,
  type ListenerOf,
  optionNames,
  removable,
  shareClasses,
} from 'zookeeper-client-ts/internal';
import { type AcquireOptions, checkAcquireOptions, type FirstInLine } from '../call/acquire-timeout.ts';
import { type CallLimit, LimitedCalls } from '../call/limited-call.ts';
import { checkRecipe, checkWhole } from '../call/recipe-arguments.ts';
import type { Returned } from '../call/run-work.ts';
import { type ErrorEvents, RecipeEvents } from '../lifecycle/error-events.ts';
import { LEASES } from '../ownership/contender-names.ts';
import { Line } from '../ownership/line.ts';
import { readLine } from '../ownership/line-order.ts';
import type { Ownership } from '../ownership/ownership.ts';
import { OwnershipLog } from '../ownership/ownership-log.ts';
import { snapshot } from '../serializer/snapshot.ts';
import type { GrantingRecipe } from '../telemetry/diagnostics.ts';
import { type FairLock, type LockAcquireOptions, ownerAmong, scopesOf } from './fair-lock.ts';
import { LEASE, type LeaseRequest, LeaseTaker, type LeaseTakerParts, type SharedCountReader } from './lease-taker.ts';
import { grantedInTime, type InterProcessLock, runAndRelease } from './lock.ts';
import { readContender, tryForLock, waitForLock } from './lock-wait.ts';
import { countHandle } from './lock-work.ts';
import { OwnershipGroup, releaseAll } from './ownership-group.ts';

export type { SharedCountReader };

export interface SemaphoreOptions {
  /** Content of the znodes of its leases. Default: the client's `defaultData` if that is set, otherwise `host:pid`. */
  readonly data?: Uint8Array | string | undefined;
}

const OPTIONS = optionNames<keyof SemaphoreOptions>({ data: true });

/**
 * Grants at most a given number of leases, across all processes. The limit is not stored: give all processes the same
 * one, or the same `SharedCount`. A higher count wakes the waiters, and a lower one revokes no lease.
 *
 * In an outage, the signals of all leases fire as the client's error policy says. The leases stay taken until they are
 * released or the session ends. If a lease is free for each earlier waiter, several calls of one client get theirs
 * together. They may then overtake a request for many leases.
 *
 * ```ts
 * const workers = new InterProcessSemaphoreV2(client, '/limits/workers', 10);
 * await using lease = await workers.acquire({ signal });
 * await using three = await workers.acquireMany(3, { timeoutMs: 5_000 });
 * ```
 */
export class InterProcessSemaphoreV2 extends Listenable<ErrorEvents> implements InterProcessLock<Ownership> {
  readonly path: string;
  readonly #client: CuratorFramework;
  readonly #calls: LimitedCalls;
  readonly #limit: SharedCountReader;
  readonly #isFixed: boolean;
  readonly #data: Uint8Array | string | undefined;
  readonly #events: RecipeEvents<ErrorEvents>;

  /** @param maxLeases a fixed limit, or a shared count whose changes apply from the next lease on */
  constructor(
    client: CuratorFramework,
    path: string,
    maxLeases: number | SharedCountReader,
    options: SemaphoreOptions = {},
  ) {
    super();
    checkOptions('new InterProcessSemaphoreV2(client, path, maxLeases, options)', options, OPTIONS);
    const { data } = options;
    checkRecipe(client, path);
    if (typeof maxLeases === 'object') checkMethods(maxLeases, 'maxLeases', ['getCount', 'on']);
    else checkWhole('maxLeases', maxLeases, { min: 1, max: Number.MAX_SAFE_INTEGER });
    this.#events = new RecipeEvents(client, { recipe: 'InterProcessSemaphoreV2', path });
    this.path = path;
    this.#client = client;
    this.#calls = new LimitedCalls(client, path);
    this.#isFixed = typeof maxLeases === 'number';
    this.#limit = typeof maxLeases === 'number' ? { getCount: () => maxLeases, on: () => () => undefined } : maxLeases;
    this.#data = snapshot(data) ?? internalsOf(client).lockData;
  }

  /**
   * A lock that a subclass holds with its lease, to exclude mutexes, read-write locks and elections on the same path.
   */
  protected get exclusion(): FairLock | undefined {
    return undefined;
  }

  /**
   * `error`: a problem that stops nothing, such as unknown children among the leases. Returns a function that removes
   * the listener.
   */
  on<Name extends PropertyKey>(
    name: EventName<ErrorEvents, Name>,
    listener: ListenerOf<ErrorEvents, Name>,
  ): () => void {
    return removable(this, name, listener, this.#events.on(name, listener));
  }

  /**
   * Waits for a lease.
   * @throws AcquireTimeoutError, ClientClosedError, and server errors
   */
  async acquire(options: AcquireOptions = {}): Promise<Ownership> {
    const [lease] = await this.#acquire(1, options);
    return grantedInTime(lease, this.path);
  }

  /**
   * Waits for that many leases, and gets all of them or none. They may also be released one by one: they are its
   * `parts`.
   * @throws AcquireTimeoutError, ClientClosedError, server errors; InvalidArgumentError if `quantity` exceeds a fixed
   *   limit
   */
  async acquireMany(quantity: number, options: AcquireOptions = {}): Promise<OwnershipGroup<Ownership>> {
    if (!(Number.isSafeInteger(quantity) && quantity > 0))
      throw new InvalidArgumentError('quantity', `must be a whole number from 1 on, not ${quantity}`);
    if (this.#isFixed && quantity > this.#limit.getCount())
      throw new InvalidArgumentError('quantity', `${quantity} leases of ${this.#limit.getCount()} can't be granted`);
    return new OwnershipGroup(this.path, await this.#acquire(quantity, options), this.#calls);
  }

  /**
   * Resolves to undefined if no lease is free beside one for each waiter, and those that others are taking. Calls that come
   * together share the free leases. See {@link InterProcessLock.tryAcquire}.
   */
  async tryAcquire(options: AcquireOptions = {}): Promise<Ownership | undefined> {
    checkAcquireOptions('tryAcquire', options);
    return (
      await tryForLock(options, (limit) => this.#take({ quantity: 1, mayWait: false }, { ...options, ...limit }))
    )?.[0];
  }

  /** Acquires a lease, runs `work`, and releases the lease. It treats `work` as a mutex's `using` does. */
  async using<T>(work: (lease: Ownership) => Returned<T>, options: AcquireOptions = {}): Promise<T> {
    const lease = await this.acquire(options);
    return runAndRelease(lease, {
      work: () => work(lease),
      scopes: scopesOf(lease),
      report: this.#report,
      call: { client: this.#client, limit: options, path: this.path },
    });
  }

  /** Lists the lease znodes of all processes, including those that are not granted yet. */
  async getParticipantNodes(options: CallLimit = {}): Promise<string[]> {
    const folder = joinPath(this.path, LEASES);
    const names = await this.#calls.run('getParticipantNodes(options)', options, (signal) =>
      readLine(this.#client, folder, { lineName: LEASE, signal }),
    );
    return names.map((name) => joinPath(folder, name));
  }

  async #acquire(quantity: number, options: AcquireOptions): Promise<readonly Ownership[]> {
    checkAcquireOptions('acquire', options);
    const leases = await this.#take({ quantity, mayWait: options.timeoutMs !== 0 }, options);
    return grantedInTime(leases, this.path);
  }

  #take(
    request: Omit<LeaseRequest, 'signal' | 'owner'>,
    { signal, timeoutMs, owner: given }: LockAcquireOptions,
  ): Promise<readonly Ownership[] | undefined> {
    const client = this.#client;
    const { path } = this;
    const name = this.exclusion === undefined ? 'InterProcessSemaphoreV2' : 'InterProcessSemaphoreMutex';
    const recipe: GrantingRecipe = { recipe: name, kind: 'lock', path, id: '' };
    const owner = given && this.exclusion && ownerAmong([given], this.exclusion);
    const askedAt = client.clock.now();
    const count = (leases: readonly Ownership[]): void => {
      for (const lease of leases) countHandle(client, path, lease);
    };
    const undo = (leases: readonly Ownership[] = []) => void releaseAll(leases).catch(this.#report);
    const findFirst = () => this.#findFirst();
    return waitForLock({ client, path, recipe, signal, timeoutMs, count, undo, findFirst }, async (signal) => {
      const leases = await new LeaseTaker(this.#parts, { ...request, signal, owner }).take();
      for (const lease of leases ?? []) OwnershipLog.start(client, lease, { recipe, askedAt });
      return leases;
    });
  }

  /** The oldest lease. A semaphore mutex that has its lease waits for another kind of lock instead. */
  async #findFirst(): Promise<FirstInLine | undefined> {
    const client = this.#client;
    const line = this.exclusion && Line.of(client, this.path);
    if (line !== undefined) return line.readFirst((name) => readContender(client, this.path, name));
    const folder = joinPath(this.path, LEASES);
    return readContender(client, folder, (await readLine(client, folder, { lineName: LEASE }))[0]);
  }

  get #parts(): LeaseTakerParts {
    return {
      client: this.#client,
      path: this.path,
      limit: this.#limit,
      exclusion: this.exclusion,
      data: this.#data,
      report: this.#report,
    };
  }

  readonly #report = (error: unknown): void => this.#events.report(error);
}

shareClasses({ InterProcessSemaphoreV2 });
