import { NO_SESSION, OpCode } from 'zookeeper-protocol-ts';
import { CONTAINER_CHECK_INTERVAL_MS, type ServerConfig } from '../config/config.ts';
import type { Database } from '../database.ts';
import type { Clock, Millis } from '../ports.ts';
import type { Ask } from '../request/request.ts';
import { firstDueTime, Sweep } from '../tree/sweep.ts';

export interface SweeperOptions {
  readonly config: ServerConfig;
  readonly clock: Clock;
  readonly database: Database;
  readonly ask: Ask;
}

/** A sweep starts early when the containers and TTL znodes have grown by this number, and by this part. */
const EARLY_GROWTH = { count: 10_000, part: 1 / 4 };

/**
 * Makes the leader delete empty containers and expired TTL znodes. A sweep starts at each check, and early when many new
 * ones have come. An early sweep looks at no more than five znodes for each new one.
 *
 * What must always hold: one slice at most is under way. The next waits for its commit, and for a turn of its own. So a
 * sweep goes at the pace of disk and quorum, and a client's request waits behind one slice at most.
 */
export class Sweeper {
  readonly #options: SweeperOptions;
  readonly #mayStartEarly: boolean;
  #nextCheck: Millis;
  #isCheckDue = false;
  /** How many containers and TTL znodes the last sweep found in use. */
  #keptCount: number;
  #sweep: Sweep | undefined;
  /** Deletions that are asked for, and neither applied nor refused. */
  #underWay = 0;

  constructor(options: SweeperOptions) {
    this.#options = options;
    const { config, clock, database } = options;
    // An operator who sets a limit, or a longer interval, wants them to go slowly.
    this.#mayStartEarly =
      config.containersPerMinuteMax === Number.POSITIVE_INFINITY &&
      config.containerCheckIntervalMs <= CONTAINER_CHECK_INTERVAL_MS;
    this.#nextCheck = clock.now() + config.containerCheckIntervalMs;
    this.#keptCount = database.tree.expiringCount;
  }

  /** When {@link wake} should be called next. */
  nextDeadline(): Millis {
    return this.#nextCheck;
  }

  wake(now: Millis): void {
    if (now < this.#nextCheck) return;
    this.#nextCheck = now + this.#options.config.containerCheckIntervalMs;
    this.#isCheckDue = true;
  }

  /** For a server that may not live until its first check. */
  checkNow(): void {
    this.#isCheckDue = true;
  }

  /** For a testing clock: the time until the first check that will find something. */
  idleMs(): Millis {
    if (this.#underWay > 0 || this.wantsTurn) return 0;
    const { config, clock, database } = this.#options;
    const intervalMs = config.containerCheckIntervalMs;
    const checkMs = Math.max(this.#nextCheck - clock.now(), 0);
    const dueMs = firstDueTime(database.tree, config.containerNeverUsedMsMax) - clock.wallTime();
    return dueMs <= checkMs ? checkMs : checkMs + Math.ceil((dueMs - checkMs) / intervalMs) * intervalMs;
  }

  /** A testing clock has skipped checks that would have found nothing. The next one keeps its time on the wall clock. */
  onSkipped(ms: Millis): void {
    const { config, clock } = this.#options;
    const intervalMs = config.containerCheckIntervalMs;
    this.#nextCheck -= ms;
    const missedMs = clock.now() - this.#nextCheck;
    if (missedMs > 0) this.#nextCheck += Math.ceil(missedMs / intervalMs) * intervalMs;
  }

  get wantsTurn(): boolean {
    return this.#underWay === 0 && (this.#sweep !== undefined || this.#isCheckDue || this.#hasGrown);
  }

  get #hasGrown(): boolean {
    const growth = this.#options.database.tree.expiringCount - this.#keptCount;
    return this.#mayStartEarly && growth >= EARLY_GROWTH.count && growth >= EARLY_GROWTH.part * this.#keptCount;
  }

  /** Asks for the deletions of the next slice, if its time has come. */
  turn(): void {
    if (!this.wantsTurn) return;
    const { clock, ask } = this.#options;
    this.#sweep ??= this.#start();
    const paths = this.#sweep.nextSlice(clock.wallTime());
    this.#underWay = paths.length;
    for (const path of paths) ask(OpCode.deleteContainer, NO_SESSION, (writer) => writer.writeString(path));
    if (!this.#sweep.isOver) return;
    this.#keptCount = this.#sweep.keptCount;
    this.#sweep = undefined;
  }

  /** One of the deletions was applied or refused. */
  onDecided(): void {
    this.#underWay--;
  }

  #start(): Sweep {
    const { config, database } = this.#options;
    this.#isCheckDue = false;
    return new Sweep(database.tree, {
      pathsMax: Math.ceil((config.containersPerMinuteMax * config.containerCheckIntervalMs) / 60_000),
      neverUsedMsMax: config.containerNeverUsedMsMax,
    });
  }
}
