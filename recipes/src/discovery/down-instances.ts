/**
 * Instances that a provider avoids for a while, because calls to them failed (Curator's `DownInstanceManager` and
 * `DownInstancePolicy`).
 *
 * What must always hold: an instance is down only if a large share of its calls failed. One error in hundreds must not
 * remove a healthy instance. It returns `timeoutMs` after its first error. A new registration counts as a new instance.
 */
import { type Clock, InvalidArgumentError } from 'zookeeper-client-ts';
import { checkTimeout } from '../call/acquire-timeout.ts';
import { registrationKeyOf, type ServiceInstance } from './service-instance.ts';

/** When an instance is down. */
export interface DownInstancePolicy {
  /** How long an instance stays down, counted from its first error. 30,000 ms by default. */
  readonly timeoutMs?: number | undefined;
  /**
   * The number of errors within that time that marks an instance as down. At least half of its recent calls (about 20)
   * must also have failed. 2 by default.
   */
  readonly errorThreshold?: number | undefined;
}

/** The call statistics of one instance. */
interface Calls {
  /** Recent calls. The count is halved at `LATEST_CALLS`, so older calls weigh less. */
  given: number;
  /** How many of them failed. */
  failed: number;
  /** The start of the current series of errors. `errors` is its length. */
  firstErrorAt: number;
  errors: number;
  /** The time of the latest call or error. */
  latestAt: number;
}

const LATEST_CALLS = 20;
const FAILED_SHARE = 0.5;
/** Statistics that are unused for this long may be dropped, in ms. */
const FORGOTTEN_MS = 60_000;

export class DownInstances {
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  readonly #errorThreshold: number;
  /** By the instance's registration. */
  readonly #calls = new Map<string, Calls>();
  /** When each down instance returns, by registration. */
  readonly #downUntil = new Map<string, number>();
  /** The earliest of those times. */
  #nextBackAt = Number.POSITIVE_INFINITY;
  #revision = 0;
  #purgedAt = Number.NEGATIVE_INFINITY;

  /** @throws InvalidArgumentError for a time below 0, or a threshold below 1 */
  constructor(clock: Clock, { timeoutMs = 30_000, errorThreshold = 2 }: DownInstancePolicy = {}) {
    checkTimeout(timeoutMs);
    if (typeof errorThreshold !== 'number' || !(errorThreshold >= 1)) {
      throw new InvalidArgumentError('errorThreshold', `${String(errorThreshold)} is not a number from 1 on`);
    }
    this.#clock = clock;
    this.#timeoutMs = timeoutMs;
    this.#errorThreshold = errorThreshold;
  }

  /** Records that the provider chose the instance for a call. */
  noteCall(instance: ServiceInstance): void {
    const calls = this.#callsOf(instance);
    if (calls.given >= LATEST_CALLS) {
      calls.given /= 2;
      calls.failed /= 2;
    }
    calls.given++;
  }

  noteError(instance: ServiceInstance): void {
    const calls = this.#callsOf(instance);
    if (!this.#counts(calls)) {
      calls.firstErrorAt = calls.latestAt;
      calls.errors = 0;
    }
    calls.errors++;
    calls.failed++;
    if (calls.errors < this.#errorThreshold || calls.failed < calls.given * FAILED_SHARE) return;
    const backAt = calls.firstErrorAt + this.#timeoutMs;
    this.#downUntil.set(registrationKeyOf(instance), backAt);
    this.#nextBackAt = Math.min(this.#nextBackAt, backAt);
    this.#revision++;
  }

  /** Increases whenever a result of {@link isDown} changes. */
  get revision(): number {
    const now = this.#clock.now();
    if (now >= this.#nextBackAt) {
      for (const [key, backAt] of this.#downUntil) if (now >= backAt) this.#downUntil.delete(key);
      this.#nextBackAt = [...this.#downUntil.values()].reduce((a, b) => Math.min(a, b), Number.POSITIVE_INFINITY);
      this.#revision++;
    }
    return this.#revision;
  }

  /** As of when {@link revision} was read last. */
  isDown(instance: ServiceInstance): boolean {
    return this.#downUntil.size > 0 && this.#downUntil.has(registrationKeyOf(instance));
  }

  /** Whether its errors are recent. */
  #counts({ firstErrorAt }: Calls): boolean {
    return this.#clock.now() - firstErrorAt < this.#timeoutMs;
  }

  #callsOf(instance: ServiceInstance): Calls {
    const now = this.#clock.now();
    if (now - this.#purgedAt >= FORGOTTEN_MS) this.#purge(now);
    const key = registrationKeyOf(instance);
    let calls = this.#calls.get(key);
    if (calls === undefined) {
      calls = { given: 0, failed: 0, firstErrorAt: Number.NEGATIVE_INFINITY, errors: 0, latestAt: now };
      this.#calls.set(key, calls);
    }
    calls.latestAt = now;
    return calls;
  }

  #purge(now: number): void {
    this.#purgedAt = now;
    for (const [key, calls] of this.#calls) {
      if (now - calls.latestAt >= FORGOTTEN_MS && !this.#counts(calls)) this.#calls.delete(key);
    }
  }
}
