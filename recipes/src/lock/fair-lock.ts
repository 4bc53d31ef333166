/**
 * A lock that is granted in the order of the requests. The mutex and both sides of a read-write lock use it (Curator's
 * `InterProcessMutex` and `LockInternals`).
 *
 * What must always hold:
 * - Each `acquire` is a separate contender with its own znode, unless the caller already owns the lock and re-enters
 *   it. A caller proves that with a handle, or by running inside `using` of any object for the same lock.
 * - Releasing the last handle deletes the znode. A lost handle must be released too: only its holder knows when the
 *   work has stopped.
 * - Only what was acquired can be released (CURATOR-337): only the handle has `release`.
 */
import { type CuratorFramework, joinPath } from 'zookeeper-client-ts';
import {
  checkOptions,
  checkSignalOption,
  type EventName,
  type EventSource,
  type ListenerOf,
  optionNames,
} from 'zookeeper-client-ts/internal';
import { type AcquireOptions, checkAcquireOptions, type FirstInLine } from '../acquire-timeout.ts';
import type { GrantingRecipe } from '../diagnostics.ts';
import { type ErrorEvents, emitError, eventsOf } from '../error-events.ts';
import { ContenderList } from '../ownership/contender-list.ts';
import { childrenOf, type LineName, lineNameOf, lineUp } from '../ownership/contender-names.ts';
import { Contender } from '../ownership/contenders.ts';
import type { OwnedZnode } from '../ownership/owned-znode.ts';
import { type Ownership, OwnershipLostError } from '../ownership/ownership.ts';
import { OwnershipLog } from '../ownership/ownership-log.ts';
import type { PlainNameOption } from '../ownership/plain-contender.ts';
import { heldInScope, runHolding, type ScopeGrant } from '../ownership/reentrancy.ts';
import { checkRecipe } from '../recipe-arguments.ts';
import { RecipeStateError } from '../recipe-state.ts';
import { grantedInTime, type InterProcessLock, runAndRelease } from './lock.ts';
import { readContender, waitForLock } from './lock-wait.ts';
import { isRevocation } from './revocation.ts';

export interface LockOptions {
  /**
   * Content of the znodes of this lock's contenders. Default: the client's `defaultData` if that is set, otherwise
   * `host:pid`. If somebody listens for `revoke`, the default is empty, as in Curator.
   */
  readonly data?: Uint8Array | string | undefined;
}

const OPTIONS = optionNames<keyof LockOptions>({ data: true });

export const checkLockOptions = (call: string, options: LockOptions): void => checkOptions(call, options, OPTIONS);

export interface LockAcquireOptions extends AcquireOptions {
  /**
   * The caller's existing handle of this lock. The call re-enters, and the lock is held until both handles are
   * released.
   */
  readonly owner?: Ownership | undefined;
}

export interface LockEvents extends ErrorEvents {
  /** A client called `attemptRevoke` for `held`. The event may come before `acquire` has resolved. */
  readonly revoke: readonly [held: Ownership];
}

interface FairLockOptions extends LockOptions, PlainNameOption {
  /** Its name in logs and diagnostics. A lock without one is part of another recipe, and reports nothing. */
  readonly recipe?: string | undefined;
  readonly lineName: LineName;
  /**
   * Handles a caller that holds the other side of a read-write lock. Creates a znode that is granted without waiting,
   * or refuses the call. Returns undefined if the caller must wait as usual.
   */
  readonly placeFor?: (options: LockAcquireOptions) => Promise<OwnedZnode> | undefined;
}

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

/** Undefined unless `held` is the handle of a lock. */
const grantOf = (held: Ownership | undefined): LockGrant | undefined =>
  held?.origin instanceof LockGrant ? held.origin : undefined;

/** Returns the lock that the holder of `held` may re-enter. */
export function scopesOf(held: Ownership | undefined): ScopeGrant[] {
  const lock = grantOf(held)?.lock;
  return held === undefined || lock === undefined ? [] : [{ lock, held }];
}

export class FairLock implements InterProcessLock<Ownership> {
  readonly path: string;
  readonly #client: CuratorFramework;
  readonly #options: FairLockOptions;
  readonly #recipe: GrantingRecipe | undefined;
  /** Created on first use, because programs may create a lock object per call. */
  #events: EventSource<LockEvents> | undefined;
  /** The handles that have not ended. */
  readonly #held = new Set<Ownership>();

  constructor(client: CuratorFramework, path: string, options: FairLockOptions) {
    checkRecipe(client, path);
    this.path = path;
    this.#client = client;
    this.#options = options;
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
    return this.#openEvents().on(name, listener);
  }

  /**
   * Waits for the lock, in the order in which the server received the requests. Also waits for the client to start and
   * connect. An owner re-enters at once.
   * @throws AcquireTimeoutError, OwnershipLostError if the owner has lost the lock, RecipeStateError if `owner` is not
   *   a handle of this lock, ClientClosedError, and server errors
   */
  async acquire(options: LockAcquireOptions = {}): Promise<Ownership> {
    checkAcquireOptions('acquire', options);
    return grantedInTime(await this.#wait(options.timeoutMs === 0 ? 'tryAcquire' : 'acquire', options), this.path);
  }

  /** Resolves to undefined, leaving no znode, if the call would have to wait for a holder or a connection. */
  async tryAcquire(options: Omit<LockAcquireOptions, 'timeoutMs'> = {}): Promise<Ownership | undefined> {
    checkAcquireOptions('tryAcquire', options);
    const { signal, owner } = options;
    return this.#wait('tryAcquire', { signal, owner });
  }

  /**
   * Acquires, runs `work`, and releases; settles as `work` does. Whatever `work` calls and awaits owns the lock: its
   * own `acquire` and `using` of this lock re-enter it. If the lock is lost, `held.signal` fires, and `work` goes on
   * until it returns.
   */
  async using<T>(work: (held: Ownership) => T | Promise<T>, options: LockAcquireOptions = {}): Promise<T> {
    const held = await this.acquire(options);
    return runAndRelease(held, { work: () => runHolding(this, held, () => work(held)), report: this.#report });
  }

  /** Lists the znodes of all holders and waiters, in order. A side of a read-write lock lists only that side. */
  async getParticipantNodes(options: { readonly signal?: AbortSignal | undefined } = {}): Promise<string[]> {
    const signal = checkSignalOption('getParticipantNodes(options)', options);
    const { lineName, plainName } = this.#options;
    const { names } = lineUp(await childrenOf(this.#client, this.path, { signal }), lineName, plainName);
    return names
      .filter((name) => lineName === 'lock-' || lineNameOf(name) === lineName)
      .map((name) => joinPath(this.path, name));
  }

  /** Returns the caller's ownership of this lock, from `owner` or from the enclosing `using`. */
  holdOf(owner: Ownership | undefined): Ownership | undefined {
    if (owner === undefined) return heldInScope(this, (other) => other instanceof FairLock && other.#admitsTo(this));
    const grant = grantOf(owner);
    if (grant === undefined) return undefined;
    return grant.lock.#admitsTo(this) ? owner : undefined;
  }

  /**
   * Whether holding this lock also grants `other`. Client and path decide, because programs may create an object per
   * call. A mutex and a read-write lock on one path are one lock, but a writer needs a separate znode to read.
   */
  #admitsTo(other: FairLock): boolean {
    if (this.#client !== other.#client || this.path !== other.path) return false;
    const [mine, wanted] = [this.#options.lineName, other.#options.lineName];
    return mine === wanted || mine === 'lock-' || (mine === '__WRIT__' && wanted === 'lock-');
  }

  /** @param method how a contender acquires, if the caller has to stand in line */
  #wait(
    method: 'acquire' | 'tryAcquire',
    { owner, signal, timeoutMs }: LockAcquireOptions,
  ): Promise<Ownership | undefined> {
    const client = this.#client;
    const askedAt = client.clock.now();
    const undo = (held: Ownership | undefined) => void held?.release().catch(this.#report);
    return waitForLock(
      { client, path: this.path, recipe: this.#recipe, signal, timeoutMs, undo, findFirst: () => this.#findFirst() },
      (signal) => this.#enter({ owner, signal }, askedAt) ?? this.#stand(method, signal, askedAt),
    );
  }

  async #findFirst(): Promise<FirstInLine | undefined> {
    const view = ContenderList.of(this.#client, this.path, this.#options.plainName);
    return view?.readFirst((name) => readContender(this.#client, this.path, name));
  }

  /** Grants the lock to a caller that owns it already. Undefined for other callers. */
  #enter(options: LockAcquireOptions, askedAt: number): Promise<Ownership> | undefined {
    const own = this.holdOf(options.owner);
    const grant = grantOf(own);
    if (own !== undefined && grant !== undefined) {
      own.signal.throwIfAborted();
      const again = grant.znode.share();
      grant.log?.addHandle(again);
      return Promise.resolve(this.#note(again, new LockGrant(grant.znode, this, grant.log)));
    }
    const placing = this.#options.placeFor?.(options);
    if (placing !== undefined) return placing.then((place) => this.#grantAtOnce(place, askedAt));
    if (options.owner === undefined) return undefined;
    throw new RecipeStateError(`${options.owner.path} is not an owner of the lock at ${this.path}`, {
      path: this.path,
    });
  }

  async #grantAtOnce(place: OwnedZnode, askedAt: number): Promise<Ownership> {
    const granted = place.grant();
    if (granted !== undefined) return this.#noteWon(place, granted, askedAt);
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
      data: this.#options.data ?? (this.#events?.has('revoke') ? '' : this.#client.lockData),
      report: this.#report,
      onData: (data) => {
        isRevoked = isRevocation(data);
        tellIfRevoked();
      },
    });
    const ownership = await contender[method]({ signal });
    if (ownership !== undefined && contender.znode !== undefined) {
      granted = this.#noteWon(contender.znode, ownership, askedAt);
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
    if (held.isHeld()) this.#held.add(held);
    held.onEnd(() => this.#held.delete(held));
    return held;
  }

  #openEvents(): EventSource<LockEvents> {
    this.#events ??= eventsOf(this.#client, ['revoke']);
    return this.#events;
  }

  readonly #report = (error: unknown): void => emitError(this.#openEvents(), this.#client, error);
}

/** The former name, which programs may still import. */
export { FairLock as LineLock };
