import type { Millis } from '../ports.ts';

/**
 * The throttle's settings (`connection_throttle_*`).
 * @inline
 */
export interface ConnectionThrottleLimits {
  /** The size of the bucket, and so of the largest burst (`tokens`); 0 is off. Default: 0. */
  readonly tokens: number;
  /** Tokens added per interval (`fill_count`). Default: 1. */
  readonly fillCount: number;
  /** The refill interval (`fill_time`). Default: 1. */
  readonly fillTimeMs: Millis;
  /** The minimum time between changes of the drop chance (`freeze_time`); -1 turns random drops off. Default: -1. */
  readonly freezeTimeMs: Millis;
  /** By how much the chance grows when no token is left (`drop_increase`). Default: 0.02. */
  readonly dropIncrease: number;
  /** By how much the chance shrinks when enough tokens are left (`drop_decrease`). Default: 0.002. */
  readonly dropDecrease: number;
  /** The chance shrinks while at most this share of the tokens is taken (`decrease_ratio`). Default: 0. */
  readonly decreaseRatio: number;
  /**
   * The cost of a session in tokens. By default each costs one. With `weight_enabled=true`, a new session costs
   * `global_session_weight` (3), a resumed one `renew_session_weight` (2), and a local one `local_session_weight` (1).
   */
  readonly weights: SessionWeights | undefined;
}

/** Tokens that a session costs. */
export interface SessionWeights {
  /** A new session (`global_session_weight`). Default: 3. */
  readonly created: number;
  /** A resumed session (`renew_session_weight`). Default: 2. */
  readonly renewed: number;
  /** A new local session (`local_session_weight`). Default: 1. */
  readonly local?: number;
}

/** Apache ZooKeeper's defaults: off. */
export const CONNECTION_THROTTLE_DEFAULTS: ConnectionThrottleLimits = {
  tokens: 0,
  fillCount: 1,
  fillTimeMs: 1,
  freezeTimeMs: -1,
  dropIncrease: 0.02,
  dropDecrease: 0.002,
  decreaseRatio: 0,
  weights: undefined,
};

/** Apache ZooKeeper's defaults when weights are enabled. */
export const SESSION_WEIGHT_DEFAULTS: SessionWeights = { created: 3, renewed: 2 };

/**
 * Limits the rate of connect requests with a token bucket (Apache ZooKeeper's `BlueThrottle`). A bucket alone would
 * always reject the clients that come last. The throttle can therefore also reject at random, with a probability that
 * follows the load (BLUE queue management).
 *
 * With weights, bucket size and refill count are multiplied by the weight of a new session, as in Apache ZooKeeper.
 */
export class ConnectionThrottle {
  readonly #limits: ConnectionThrottleLimits;
  /** Returns a random number, 0 ≤ x < 1. */
  readonly #random: () => number;
  readonly #tokensMax: number;
  readonly #fillCount: number;
  #tokens: number;
  #filledAt: Millis;
  #chanceChangedAt: Millis;
  #dropChance = 0;

  constructor(limits: ConnectionThrottleLimits, { now, random }: { now: Millis; random: () => number }) {
    this.#limits = limits;
    this.#random = random;
    const unit = limits.weights?.created ?? 1;
    this.#tokensMax = limits.tokens * unit;
    this.#fillCount = limits.fillCount * unit;
    this.#tokens = this.#tokensMax;
    this.#filledAt = now;
    this.#chanceChangedAt = now;
  }

  /** The chance at which a client is refused although there may be tokens. */
  get dropChance(): number {
    return this.#dropChance;
  }

  /** Tokens that are taken. */
  get deficit(): number {
    return this.#tokensMax - this.#tokens;
  }

  /**
   * Takes the tokens for a session.
   * @returns false, and takes none, if the request is throttled
   */
  take(which: keyof SessionWeights, now: Millis): boolean {
    if (this.#tokensMax === 0) return true;
    this.#fill(now);
    if (this.#dropsAtRandom(now)) return false;
    const needed = this.#limits.weights?.[which] ?? 1;
    if (this.#tokens < needed) return false;
    this.#tokens -= needed;
    return true;
  }

  /** A testing clock has left out this time. It counts all the same. */
  onSkipped(ms: Millis): void {
    this.#filledAt -= ms;
    this.#chanceChangedAt -= ms;
  }

  #fill(now: Millis): void {
    const passed = now - this.#filledAt;
    if (passed <= this.#limits.fillTimeMs) return;
    const filled = Math.floor((passed * this.#fillCount) / this.#limits.fillTimeMs);
    this.#tokens = Math.min(this.#tokens + filled, this.#tokensMax);
    this.#filledAt = now;
  }

  #dropsAtRandom(now: Millis): boolean {
    const { freezeTimeMs, dropIncrease, dropDecrease, decreaseRatio } = this.#limits;
    if (freezeTimeMs === -1) return false;
    if (now - this.#chanceChangedAt > freezeTimeMs) {
      const enoughAreLeft = this.deficit <= Math.round(this.#tokensMax * decreaseRatio);
      if (this.#tokens === 0) this.#dropChance = Math.min(this.#dropChance + dropIncrease, 1);
      else if (enoughAreLeft) this.#dropChance = Math.max(this.#dropChance - dropDecrease, 0);
      this.#chanceChangedAt = now;
    }
    return this.#random() < this.#dropChance;
  }
}
