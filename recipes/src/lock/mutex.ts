/**
 * A lock with one holder at a time, across all processes (Curator's `InterProcessMutex`, znodes `lock-`, compatible
 * with it on the same path). It is granted in the order in which the server got the requests. {@link FairLock} has its
 * methods, and is also each side of a read-write lock. A call re-enters, or waits as a {@link Contender}.
 *
 * What must always hold:
 * - Each `acquire` is a separate contender with its own znode, unless the caller already owns the lock and re-enters
 *   it. A caller proves that with a handle, or, if `reentrant` is true, by running inside `using` of any object for
 *   the same lock.
 * - Releasing the last handle deletes the znode. A lost handle must be released too: only its holder knows when the
 *   work has stopped.
 * - Only what was acquired can be released (CURATOR-337): only the handle has `release`.
 */

import { type CuratorFramework, hasCode, joinPath } from 'zookeeper-client-ts';
import {
  checkOptions,
  type EventName,
  internalsOf,
  Listenable,
  type ListenerOf,
  onAbort,
  optionNames,
  removable,
  shareClasses,
  startLimit,
  withHabits,
} from 'zookeeper-client-ts/internal';
import type { AcquireOptions, AcquireTimeoutError, FirstInLine } from '../call/acquire-timeout.ts';
import { type CallLimit, LimitedCalls } from '../call/limited-call.ts';
import { checkRecipe } from '../call/recipe-arguments.ts';
import type { Returned } from '../call/run-work.ts';
import { ACQUIRE_HABITS, LOCK_HABITS } from '../habits/redlock.ts';
import { type ErrorEvents, RecipeEvents } from '../lifecycle/error-events.ts';
import { RecipeStateError } from '../lifecycle/recipe-state.ts';
import { newAttempt } from '../ownership/attempt.ts';
import { Contender } from '../ownership/contender.ts';
import { lineNameOf, readLine } from '../ownership/contender-names.ts';
import { checkMaxHold, type HoldOptions, inheritLimit, limitHold } from '../ownership/hold-limit.ts';
import { lineOf } from '../ownership/line.ts';
import { type NamingOptions, namingOf } from '../ownership/naming.ts';
import type { OwnedZnode } from '../ownership/owned-znode.ts';
import { inside, Ownership, OwnershipLostError } from '../ownership/ownership.ts';
import { OwnershipLog } from '../ownership/ownership-log.ts';
import { checkPlainName, type PlainNameOption } from '../ownership/plain-contender.ts';
import { heldInScope, type ScopeGrant } from '../ownership/reentrancy.ts';
import { snapshot } from '../serializer/snapshot.ts';
import type { GrantingRecipe } from '../telemetry/diagnostics.ts';
import {
  countHandle,
  grantedInTime,
  type Held,
  type InterProcessLock,
  readContender,
  runAndRelease,
  tryForLock,
  waitForLock,
} from './lock.ts';
import { OwnershipGroup } from './ownership-group.ts';
import { isRevocation } from './revocation.ts';

export interface LockOptions {
  /**
   * Content of the znodes of this lock's contenders. Default: the client's `defaultData` if that is set, otherwise
   * `host:pid`. If somebody listens for `revoke`, the default is empty, as in Curator.
   */
  readonly data?: Uint8Array | string | undefined;
  /**
   * What becomes of a call without `owner` in the async context of the lock's `using`. Default: the client's option.
   * - Not set: it waits in line. If that holder still holds after 30 s, it rejects with `RecipeStateError`.
   * - `false`: it waits without that limit.
   * - `true`: it re-enters, as in Curator. So does unrelated work that inherits the context from a limiter or a timer.
   */
  readonly reentrant?: boolean | undefined;
}

const OPTIONS = withHabits(optionNames<keyof LockOptions>({ data: true, reentrant: 'flag' }), LOCK_HABITS);

export const checkLockOptions = (call: string, options: LockOptions): void => checkOptions(call, options, OPTIONS);

export interface LockAcquireOptions extends HoldOptions {
  /**
   * The caller's existing handle of this lock, or of a multi lock with it. The call re-enters, and the lock is held
   * until both handles are released.
   */
  readonly owner?: Ownership | OwnershipGroup | undefined;
}

const CALL_OPTIONS = withHabits(
  optionNames<keyof LockAcquireOptions>({ signal: true, timeoutMs: true, maxHoldMs: true, owner: true }),
  ACQUIRE_HABITS,
);

/** Checks the options of a call that takes one of Curator's locks. @throws InvalidArgumentError */
export function checkLockCall(call: string, options: LockAcquireOptions): void {
  checkOptions(`${call}(options)`, options, CALL_OPTIONS);
  checkMaxHold(options);
}

/** A call's options, with the single handle that it re-enters by. */
export interface ReentryOptions extends AcquireOptions {
  readonly owner: Ownership | undefined;
}

export interface LockEvents extends ErrorEvents {
  /** A client called `attemptRevoke` for `held`. The event may come before `acquire` has resolved. */
  readonly revoke: readonly [held: Ownership];
}

interface FairLockOptions extends LockOptions, Pick<NamingOptions, 'lineName' | 'plainName'> {
  /** Its name in logs and diagnostics. A lock without one is part of another recipe, and reports nothing. */
  readonly recipe?: string | undefined;
  /**
   * Handles a caller that holds the other side of a read-write lock. Creates a znode that is granted without waiting,
   * or refuses the call. Returns undefined if the caller must wait as usual.
   */
  readonly placeFor?: (reentry: ReentryOptions) => Promise<OwnedZnode> | undefined;
}

export class FairLock extends Listenable<LockEvents> implements InterProcessLock<Ownership> {
  readonly path: string;
  /** @internal The option, or else the client's. */
  readonly reentrant: boolean | undefined;
  readonly #client: CuratorFramework;
  readonly #options: FairLockOptions;
  readonly #recipe: GrantingRecipe | undefined;
  /** Created on first use, because programs may create a lock object per call. */
  #events: RecipeEvents<LockEvents> | undefined;
  /** The handles that have not ended. */
  readonly #held = new Set<Ownership>();

  constructor(client: CuratorFramework, path: string, options: FairLockOptions) {
    super();
    checkRecipe(client, path);
    this.path = path;
    this.#client = client;
    this.#options = typeof options.data === 'object' ? { ...options, data: snapshot(options.data) } : options;
    const reentrant = options.reentrant ?? internalsOf(client).reentrant;
    this.reentrant = reentrant === undefined ? undefined : Boolean(reentrant);
    const { recipe } = options;
    this.#recipe = recipe === undefined ? undefined : { recipe, kind: 'lock', path, id: '' };
  }

  /** Whether anybody holds it through this object at this moment. */
  get isAcquiredInThisProcess(): boolean {
    return [...this.#held].some((held) => held.isHeld());
  }

  /**
   * - `revoke`: see {@link LockEvents};
   * - `error`: a problem that stops nothing, such as unknown children or a znode that could not be deleted.
   *
   * Returns a function that removes the listener.
   */
  on<Name extends PropertyKey>(name: EventName<LockEvents, Name>, listener: ListenerOf<LockEvents, Name>): () => void {
    const stop = this.#openEvents().on(name, listener);
    if (name === 'revoke') for (const held of this.#held) grantOf(held)?.znode.followData();
    return removable(this, name, listener, stop);
  }

  /**
   * Waits for the lock, in the order in which the server received the requests. Also waits for the client to start and
   * connect. An owner re-enters at once.
   * @throws AcquireTimeoutError, OwnershipLostError if the owner has lost the lock, RecipeStateError if `owner` is not
   *   a handle of this lock or as {@link LockOptions.reentrant} says, ClientClosedError, and server errors
   */
  async acquire(options: LockAcquireOptions = {}): Promise<Ownership> {
    checkLockCall('acquire', options);
    return grantedInTime(await this.#wait(options.timeoutMs === 0 ? 'tryAcquire' : 'acquire', options), this.path);
  }

  /** See {@link InterProcessLock.tryAcquire}. It leaves no znode unless it gets the lock. */
  async tryAcquire(options: LockAcquireOptions = {}): Promise<Ownership | undefined> {
    checkLockCall('tryAcquire', options);
    const { owner, maxHoldMs } = options;
    return await tryForLock(options, (limit) => this.#wait('tryAcquire', { ...limit, owner, maxHoldMs }));
  }

  /**
   * Acquires, runs `work`, releases, and gives its result. If the lock is lost, `held.signal` fires, and `work`
   * goes on until it returns. An Observable that it returns runs under the lock until that signal, and gives its last
   * value. To re-enter the lock inside `work`, pass `{ owner: held }`.
   * @throws InvalidArgumentError if `work` returns a generator; OwnershipLostError if it has read its signal, and
   *   returns after that has fired
   */
  async using<T>(work: (held: Ownership) => Returned<T>, options: LockAcquireOptions = {}): Promise<T> {
    const held = await this.acquire(options);
    return await runAndRelease(held, {
      work: () => work(held),
      scopes: scopesOf(held),
      report: this.#report,
      call: { client: this.#client, limit: options, path: this.path },
    });
  }

  /** Lists the znodes of all holders and waiters, in order. A side of a read-write lock lists only that side. */
  async getParticipantNodes(options: CallLimit = {}): Promise<string[]> {
    const { lineName, plainName } = this.#options;
    const names = await new LimitedCalls(this.#client, this.path).run(
      'getParticipantNodes(options)',
      options,
      (signal) => readLine(this.#client, this.path, { lineName, plainName, signal }),
    );
    return names
      .filter((name) => lineName === 'lock-' || lineNameOf(name) === lineName)
      .map((name) => joinPath(this.path, name));
  }

  /** Returns `owner` if it is an ownership of this lock. */
  holdOf(owner: Ownership | undefined): Ownership | undefined {
    const grant = grantOf(owner);
    if (grant === undefined) return undefined;
    return grant.lock.#admitsTo(this) ? owner : undefined;
  }

  /** @internal The handle of an enclosing `using`: one that re-enters this lock, or else one of the other side of it. */
  holderInScope(): Ownership | undefined {
    if (this.reentrant === false) return undefined;
    const inLine = heldInScope((other) => #admitsTo in other && other.sharesLineWith(this));
    return inLine && (heldInScope((other) => #admitsTo in other && other.#admitsTo(this)) ?? inLine);
  }

  /** @internal Whether the contenders of both stand in one line. */
  sharesLineWith(other: FairLock): boolean {
    return this.#client === other.#client && this.path === other.path;
  }

  /**
   * Whether holding this lock also grants `other`. Client and path decide, because programs may create an object per
   * call. A mutex and a read-write lock on one path are one lock, but a writer needs a separate znode to read.
   */
  #admitsTo(other: FairLock): boolean {
    if (!this.sharesLineWith(other)) return false;
    const [mine, wanted] = [this.#options.lineName, other.#options.lineName];
    return mine === wanted || mine === 'lock-' || (mine === '__WRIT__' && wanted === 'lock-');
  }

  /** @param method how a contender acquires, if the caller has to stand in line */
  #wait(
    method: 'acquire' | 'tryAcquire',
    { owner, signal, timeoutMs, maxHoldMs }: LockAcquireOptions,
  ): Promise<Ownership | undefined> {
    const client = this.#client;
    const askedAt = client.clock.now();
    const count = (held: Ownership): void => {
      countHandle(client, this.path, held);
      limitHold(client, held, maxHoldMs);
    };
    const undo = (held: Ownership | undefined) => void held?.release().catch(this.#report);
    const findFirst = () => this.#findFirst();
    const holder = owner === undefined ? this.holderInScope() : undefined;
    const znode = grantOf(holder)?.znode;
    const nested: NestedWait | undefined = znode && { client, path: this.path, znode };
    const stand = (signal: AbortSignal) => this.#stand(method, signal, askedAt);
    const waiting = waitForLock(
      { client, path: this.path, recipe: this.#recipe, signal, timeoutMs, count, undo, dropsSignal: true, findFirst },
      (signal) => {
        if (owner !== undefined) return this.#enterAs(owner, signal, askedAt);
        const entered = holder && this.reentrant ? this.#enter({ owner: holder, signal }, askedAt) : undefined;
        return entered ?? (nested ? waitNested(nested, signal, stand) : stand(signal));
      },
    );
    return nested && timeoutMs !== undefined ? waiting.catch((error) => explainTimeout(nested, error)) : waiting;
  }

  async #findFirst(): Promise<FirstInLine | undefined> {
    const { key } = namingOf(this.#client, this.path, { ...this.#options, report: this.#report });
    return lineOf(this.#client, key)?.readFirst((name) => readContender(this.#client, this.path, name));
  }

  #enterAs(owner: Held, signal: AbortSignal, askedAt: number): Promise<Ownership> {
    const entered = this.#enter({ owner: ownerAmong([owner], this), signal }, askedAt);
    if (entered !== undefined) return entered;
    const { path } = this;
    const what = owner instanceof Ownership ? owner.path : 'the given handle';
    throw new RecipeStateError(`${what} is not an owner of the lock at ${path}`, { path });
  }

  /** Grants the lock to a caller that owns it already. Undefined for other callers. */
  #enter(reentry: ReentryOptions, askedAt: number): Promise<Ownership> | undefined {
    const own = this.holdOf(reentry.owner);
    const grant = grantOf(own);
    if (own === undefined || grant === undefined)
      return this.#options.placeFor?.(reentry)?.then((place) => this.#grantAtOnce(place, askedAt, reentry.owner));
    if (!inside.isValid(own)) throw own.signal.reason;
    const again = grant.znode.share();
    grant.log?.addHandle(again);
    inheritLimit(this.#client, again, own);
    return Promise.resolve(this.#note(again, new LockGrant(grant.znode, this, grant.log)));
  }

  async #grantAtOnce(place: OwnedZnode, askedAt: number, owner: Ownership | undefined): Promise<Ownership> {
    const granted = place.grant();
    if (granted !== undefined) return inheritLimit(this.#client, this.#noteWon(place, granted, askedAt), owner);
    await place.delete().catch(this.#report);
    throw new OwnershipLostError(place.path, 'LOST');
  }

  async #stand(method: 'acquire' | 'tryAcquire', signal: AbortSignal, askedAt: number): Promise<Ownership | undefined> {
    // The caller may still add a `revoke` listener or abort in this tick.
    await undefined;
    let isRevoked = false;
    let granted: Ownership | undefined;
    const tellIfRevoked = () => {
      if (isRevoked && granted !== undefined) this.#events?.emit('revoke', granted);
    };
    const contender = new Contender(this.#client, this.path, {
      lineName: this.#options.lineName,
      plainName: this.#options.plainName,
      id: '',
      data: this.#options.data ?? (this.#events?.has('revoke') ? '' : internalsOf(this.#client).lockData),
      report: this.#report,
      onData: (data) => {
        isRevoked = isRevocation(data);
        tellIfRevoked();
      },
    });
    const attempt = method === 'tryAcquire' ? newAttempt(this.#client) : undefined;
    const ownership = (await contender.acquireAll({ signal, attempt }))?.[0];
    if (ownership !== undefined && contender.znode !== undefined) {
      granted = this.#noteWon(contender.znode, ownership, askedAt);
      if (this.#events?.has('revoke')) contender.znode.followData();
      tellIfRevoked();
    }
    return ownership;
  }

  #noteWon(znode: OwnedZnode, held: Ownership, askedAt: number): Ownership {
    const recipe = this.#recipe;
    const log = recipe && OwnershipLog.start(this.#client, held, { recipe, askedAt });
    return this.#note(held, new LockGrant(znode, this, log));
  }

  #note(held: Ownership, grant: LockGrant): Ownership {
    held.origin = grant;
    this.#held.add(held);
    held.onEnd(() => this.#held.delete(held));
    return held;
  }

  #openEvents(): RecipeEvents<LockEvents> {
    this.#events ??= new RecipeEvents(this.#client, { recipe: this.#recipe?.recipe ?? 'lock', path: this.path }, [
      'revoke',
    ]);
    return this.#events;
  }

  readonly #report = (error: unknown): void => this.#openEvents().report(error);
}

export interface MutexOptions extends LockOptions, PlainNameOption {}

const MUTEX_OPTIONS = withHabits(
  optionNames<keyof MutexOptions>({ data: true, plainName: true, reentrant: 'flag' }),
  LOCK_HABITS,
);

/**
 * A lock with one holder at a time, which is granted in the order of the requests.
 *
 * The owner can re-enter the mutex by passing its handle as `{ owner }`. Two plain `acquire` calls on one object compete.
 *
 * It has no `close()`: release each handle. A holder that has lost the lock can't re-enter it. A release that you
 * don't await shares its disk sync with your next acquire.
 *
 * Mutexes, read-write locks and elections on one path exclude each other. The holder of
 * a mutex or a write lock can re-enter the other kind of lock on that path.
 *
 * ```ts
 * const mutex = new InterProcessMutex(client, '/locks/report');
 * await using held = await mutex.acquire({ timeoutMs: 5_000, signal });
 * await store.write(row, { fencingToken: held.token });
 * ```
 */
export class InterProcessMutex extends FairLock {
  constructor(client: CuratorFramework, path: string, options: MutexOptions = {}) {
    checkOptions('new InterProcessMutex(client, path, options)', options, MUTEX_OPTIONS);
    checkPlainName(options.plainName);
    super(client, path, {
      data: options.data,
      plainName: options.plainName,
      reentrant: options.reentrant,
      lineName: 'lock-',
      recipe: 'InterProcessMutex',
    });
  }
}

shareClasses({ InterProcessMutex });

/** What a lock knows of one of its handles. */
class LockGrant {
  readonly znode: OwnedZnode;
  readonly lock: FairLock;
  readonly log: OwnershipLog | undefined;

  constructor(znode: OwnedZnode, lock: FairLock, log: OwnershipLog | undefined) {
    this.znode = znode;
    this.lock = lock;
    this.log = log;
  }
}

const grantOf = (held: Ownership | undefined): LockGrant | undefined =>
  held?.origin instanceof LockGrant ? held.origin : undefined;

/** Makes `permit` stand for the lock that it depends on: the permit of a semaphore mutex also holds that. */
export function standFor(permit: Ownership, base: Ownership | undefined): void {
  permit.origin = base;
}

/** The locks behind a handle, each with its own handle. */
function grantsOf(held: Held | undefined): (ScopeGrant & { readonly lock: FairLock })[] {
  if (held instanceof OwnershipGroup) return held.parts.flatMap(grantsOf);
  if (!(held instanceof Ownership)) return [];
  if (held.origin instanceof Ownership) return grantsOf(held.origin);
  const lock = grantOf(held)?.lock;
  return lock === undefined ? [] : [{ lock, held }];
}

/** Those of {@link grantsOf} that the async context keeps. */
export const scopesOf = (held: Held): ReturnType<typeof grantsOf> =>
  grantsOf(held).filter(({ lock }) => lock.reentrant !== false);

/** The handle that re-enters `wanted`, or else one of the other side of it. */
export function ownerAmong(handles: readonly Held[], wanted: FairLock): Ownership | undefined {
  const grants = handles.flatMap(grantsOf).filter(({ lock }) => lock.sharesLineWith(wanted));
  return (grants.find(({ held }) => wanted.holdOf(held) !== undefined) ?? grants[0])?.held;
}

const NESTED_WAIT_MS = 30_000;

const REMEDY =
  "The call came from inside the holder's callback. To re-enter the lock, pass the holder's handle as { owner }; a " +
  'reader must release before it writes. If the holder does not await the call, give the lock { reentrant: false }';

/**
 * A call that waits for a lock in the async context of that lock's holder. It may be unrelated work, which a limiter or a
 * timer has started there, so it waits in line. But the holder may be awaiting it, so that wait has an end.
 */
interface NestedWait {
  readonly client: CuratorFramework;
  readonly path: string;
  /** The holder's. Even after a loss, it blocks the call until it is given up. */
  readonly znode: OwnedZnode;
}

/** Runs `wait` with a signal that also fires if the holder still has its znode after {@link NESTED_WAIT_MS}. */
async function waitNested<T>(
  { client, path, znode }: NestedWait,
  signal: AbortSignal,
  wait: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  signal.throwIfAborted();
  const controller = new AbortController();
  // Its stack shows the call, which that of a timer would not.
  const error = new RecipeStateError(`${path} is still held after ${NESTED_WAIT_MS / 1_000} s. ${REMEDY}`, { path });
  const stopListening = onAbort(signal, () => controller.abort(signal.reason));
  const timer = startLimit(client.clock, NESTED_WAIT_MS, () => {
    if (!znode.isGivenUp) controller.abort(error);
  });
  try {
    return await wait(controller.signal);
  } finally {
    timer.cancel();
    stopListening();
  }
}

/** Rethrows the error of a nested call. If the call's own limit has ended it, the message gets the remedy. */
function explainTimeout({ znode }: NestedWait, error: unknown): never {
  if (hasCode<AcquireTimeoutError>(error, 'ACQUIRE_TIMEOUT') && !znode.isGivenUp) error.message += `. ${REMEDY}`;
  throw error;
}
