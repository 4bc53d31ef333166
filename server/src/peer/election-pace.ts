import type { Millis } from '../ports.ts';
import type { ZabTiming } from '../zab/leader.ts';

/** This many failed attempts are retried immediately. After that, a server backs off to spare its peers. */
const IMMEDIATE_RETRIES = 3;
/** The first back-off. It doubles each time, up to one tick. */
const BACKOFF_MS_MIN = 50;

/** The leader and a follower store two epochs each, one after the other. Each takes a sync of the file and one of its folder. */
const SYNCS_PER_ELECTION = 8;
/** For so many ticks, a sign of a slow machine is expected to come again. */
const MEMORY_TICKS = 30;

export interface DiskPace {
  /** How long the next sync is likely to take. */
  readonly syncMs: Millis;
}

/** What this server's disk, its stalls and its last elections say about the next one. */
export class ElectionPace {
  readonly #timing: ZabTiming;
  /** Consecutive attempts to lead or follow that were abandoned. */
  #failures = 0;
  readonly #disk: DiskPace;
  #now: Millis = 0;
  /** How long this server was frozen or starved in all. */
  #awayMs: Millis | undefined;
  #stalledAt = Number.NEGATIVE_INFINITY;
  #starvedAt = Number.NEGATIVE_INFINITY;

  constructor(timing: ZabTiming, disk: DiskPace = { syncMs: 0 }) {
    this.#disk = disk;
    this.#timing = timing;
  }

  /** How long the next election waits. */
  get backoffMs(): Millis {
    if (this.#failures <= IMMEDIATE_RETRIES) return 0;
    return Math.min(BACKOFF_MS_MIN * 2 ** (this.#failures - IMMEDIATE_RETRIES - 1), this.#timing.tickTimeMs);
  }

  /** How long an election would stop the writes, up to `syncLimit` ticks. */
  get electionMs(): Millis {
    const limitMs = this.#timing.syncLimit * this.#timing.tickTimeMs;
    return this.#isRecent(this.#starvedAt) ? limitMs : Math.min(SYNCS_PER_ELECTION * this.#disk.syncMs, limitMs);
  }

  /** The two times of `QuorumPeer.step` part with each stall of this server. */
  onTime(now: Millis, clockMs: Millis): void {
    this.#now = now;
    this.#awayMs ??= clockMs - now;
    if (clockMs - now < this.#awayMs + this.#timing.tickTimeMs) return;
    this.#awayMs = clockMs - now;
    this.onStall();
  }

  /** This server or its leader has stalled. Once is an accident. Twice shows starved machines, whose next leader would stall too. */
  onStall(): void {
    if (this.#isRecent(this.#stalledAt)) this.#starvedAt = this.#now;
    this.#stalledAt = this.#now;
  }

  #isRecent(at: Millis): boolean {
    return this.#now < at + MEMORY_TICKS * this.#timing.tickTimeMs;
  }

  onEstablished(): void {
    this.#failures = 0;
  }

  onAbandoned(): void {
    this.#failures++;
  }
}
