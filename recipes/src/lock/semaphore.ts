/**
 * A limited number of permits, across all processes (Curator's `InterProcessSemaphoreV2`, compatible with it on the same
 * path). Public names, messages and znodes say "lease" for a permit, as Curator does.
 *
 *     <path>/locks/_c_<uuid>-lock-<10 digits>      the entry lock: a mutex whose holder takes its permits next
 *     <path>/leases/_c_<uuid>-lease-<10 digits>    the permits
 *
 * The limit is stored nowhere: all processes must be given the same one, or follow the same shared count.
 * `permit-taker.ts` has the algorithm.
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
import type { FirstInLine } from '../call/acquire-timeout.ts';
import { type CallLimit, LimitedCalls } from '../call/limited-call.ts';
import { checkRecipe, checkWhole } from '../call/recipe-arguments.ts';
import type { Returned } from '../call/run-work.ts';
import { type ErrorEvents, RecipeEvents } from '../lifecycle/error-events.ts';
import { PERMITS, readLine } from '../ownership/contender-names.ts';
import { type HoldOptions, limitHold } from '../ownership/hold-limit.ts';
import { lineOf } from '../ownership/line.ts';
import { Ownership } from '../ownership/ownership.ts';
import { OwnershipLog } from '../ownership/ownership-log.ts';
import { snapshot } from '../serializer/snapshot.ts';
import type { GrantingRecipe } from '../telemetry/diagnostics.ts';
import {
  countHandle,
  grantedInTime,
  type InterProcessLock,
  readContender,
  runAndRelease,
  tryForLock,
  waitForLock,
} from './lock.ts';
import { checkLockCall, type FairLock, type LockAcquireOptions, ownerAmong, scopesOf } from './mutex.ts';
import { OwnershipGroup, releaseAll } from './ownership-group.ts';
import {
  PERMIT,
  type PermitRequest,
  PermitTaker,
  type PermitTakerParts,
  type SharedCountReader,
} from './permit-taker.ts';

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
  async acquire(options: HoldOptions = {}): Promise<Ownership> {
    const [permit] = await this.#acquire(1, options);
    return grantedInTime(permit, this.path);
  }

  /**
   * Waits for that many leases, and gets all of them or none. They may also be released one by one: they are its
   * `parts`.
   * @throws AcquireTimeoutError, ClientClosedError, server errors; InvalidArgumentError if `quantity` exceeds a fixed
   *   limit
   */
  async acquireMany(quantity: number, options: HoldOptions = {}): Promise<OwnershipGroup<Ownership>> {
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
  async tryAcquire(options: HoldOptions = {}): Promise<Ownership | undefined> {
    checkLockCall('tryAcquire', options);
    return (
      await tryForLock(options, (limit) => this.#take({ quantity: 1, mayWait: false }, { ...options, ...limit }))
    )?.[0];
  }

  /** Acquires a lease, runs `work`, and releases the lease. It treats `work` as a mutex's `using` does. */
  async using<T>(work: (lease: Ownership) => Returned<T>, options: HoldOptions = {}): Promise<T> {
    const permit = await this.acquire(options);
    return runAndRelease(permit, {
      work: () => work(permit),
      scopes: scopesOf(permit),
      report: this.#report,
      call: { client: this.#client, limit: options, path: this.path },
    });
  }

  /** Lists the lease znodes of all processes, including those that are not granted yet. */
  async getParticipantNodes(options: CallLimit = {}): Promise<string[]> {
    const folder = joinPath(this.path, PERMITS);
    const names = await this.#calls.run('getParticipantNodes(options)', options, (signal) =>
      readLine(this.#client, folder, { lineName: PERMIT, signal }),
    );
    return names.map((name) => joinPath(folder, name));
  }

  async #acquire(quantity: number, options: HoldOptions): Promise<readonly Ownership[]> {
    checkLockCall('acquire', options);
    const permits = await this.#take({ quantity, mayWait: options.timeoutMs !== 0 }, options);
    return grantedInTime(permits, this.path);
  }

  #take(
    request: Omit<PermitRequest, 'signal' | 'owner'>,
    { signal, timeoutMs, maxHoldMs, owner: given }: LockAcquireOptions,
  ): Promise<readonly Ownership[] | undefined> {
    const client = this.#client;
    const { path } = this;
    const name = this.exclusion === undefined ? 'InterProcessSemaphoreV2' : 'InterProcessSemaphoreMutex';
    const recipe: GrantingRecipe = { recipe: name, kind: 'lock', path, id: '' };
    const owner = given && this.exclusion && ownerAmong([given], this.exclusion);
    const askedAt = client.clock.now();
    const count = (permits: readonly Ownership[]): void => {
      for (const permit of permits) {
        countHandle(client, path, permit);
        limitHold(client, permit, maxHoldMs);
        // The holder of a semaphore mutex re-enters other locks by the handle behind its permit.
        if (permit.origin instanceof Ownership) limitHold(client, permit.origin, maxHoldMs);
      }
    };
    const undo = (permits: readonly Ownership[] = []) => void releaseAll(permits).catch(this.#report);
    const findFirst = () => this.#findFirst();
    return waitForLock({ client, path, recipe, signal, timeoutMs, count, undo, findFirst }, async (signal) => {
      const permits = await new PermitTaker(this.#parts, { ...request, signal, owner }).take();
      for (const permit of permits ?? []) OwnershipLog.start(client, permit, { recipe, askedAt });
      return permits;
    });
  }

  /** The oldest permit. A semaphore mutex that has its permit waits for another kind of lock instead. */
  async #findFirst(): Promise<FirstInLine | undefined> {
    const client = this.#client;
    const line = this.exclusion && lineOf(client, this.path);
    if (line !== undefined) return line.readFirst((name) => readContender(client, this.path, name));
    const folder = joinPath(this.path, PERMITS);
    return readContender(client, folder, (await readLine(client, folder, { lineName: PERMIT }))[0]);
  }

  get #parts(): PermitTakerParts {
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
