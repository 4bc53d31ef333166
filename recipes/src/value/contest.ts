/** Decides when a writer that reads, changes and writes asks for the right of way (`right-of-way.ts`). */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { ConflictBackoff } from '../waiting/conflict-backoff.ts';
import { pauseWhileOpen } from '../waiting/pause.ts';
import {
  RIGHT_OF_WAY_MS,
  type RightOfWay,
  retakeRightOfWay,
  standBack,
  type WriterPlace,
  waitForRightOfWay,
} from './right-of-way.ts';

/** Racing is cheaper than the right of way, so a writer tries that first. */
const LOSSES_BEFORE_QUEUING = 3;
/** If all that meet a closed gate joined the queue at once, it would never end. */
const STOPS_BEFORE_QUEUING = 3;
/** Programs expect no children of ours in the parent of their znode. Only a writer that starves creates them. */
const LOSSES_BEFORE_QUEUING_BESIDE = 6;

/** Thrown by an attempt that has written nothing, because another writer has the right of way. {@link Contest} catches it. */
export class GateClosed extends Error {}

interface ContestOptions {
  /** Whether the caller has the right of way already. */
  readonly hasRightOfWay?: boolean;
  /** How many more races it loses before it asks for the right of way. */
  readonly extraRaces?: number;
}

/** The attempts of one change. */
export class Contest {
  readonly #client: CuratorFramework;
  readonly #paths: Set<string>;
  readonly #hasRightOfWay: boolean;
  #losses: number;
  #attemptMs = 0;

  constructor(
    client: CuratorFramework,
    paths: readonly string[],
    { hasRightOfWay = false, extraRaces = 0 }: ContestOptions = {},
  ) {
    this.#losses = -extraRaces;
    this.#client = client;
    this.#paths = new Set(paths);
    this.#hasRightOfWay = hasRightOfWay;
  }

  /** Adds a znode at which an attempt has lost. */
  include(path: string): void {
    this.#paths.add(path);
  }

  /** Another writer was quicker than the last attempt. */
  onLost(): void {
    this.#losses++;
  }

  /** Makes the next attempt wait for the right of way, as if it had lost often enough. */
  insist(): void {
    this.#losses = Math.max(this.#losses, LOSSES_BEFORE_QUEUING);
  }

  /**
   * Runs an attempt, with the right of way if enough have lost. One that meets a closed gate waits, and is repeated.
   * With `hasRightOfWay`, it must read anew and ignore the gate.
   */
  async attempt<T>(run: (hasRightOfWay: boolean) => Promise<T>, signal?: AbortSignal): Promise<T> {
    if (this.#hasRightOfWay) return run(true);
    for (let stops = 0; stops < STOPS_BEFORE_QUEUING; stops++) {
      if (stops > 0) for (const path of this.#paths) await standBack(this.#client, path, signal);
      try {
        return await (this.#losses >= LOSSES_BEFORE_QUEUING
          ? this.#withRightOfWay(run, false, signal)
          : this.#timed(run, false));
      } catch (error) {
        if (!(error instanceof GateClosed)) throw error;
      }
    }
    return this.#withRightOfWay(run, true, signal);
  }

  async #withRightOfWay<T>(
    run: (hasRightOfWay: boolean) => Promise<T>,
    wasStopped: boolean,
    signal: AbortSignal | undefined,
  ) {
    const mayStandBeside = wasStopped || this.#losses >= LOSSES_BEFORE_QUEUING_BESIDE;
    const held: RightOfWay[] = [];
    try {
      for (const path of [...this.#paths].sort()) {
        const rightOfWay = await waitForRightOfWay(this.#client, path, {
          attemptMs: this.#attemptMs,
          mayStandBeside,
          signal,
        });
        if (rightOfWay !== undefined) held.push(rightOfWay);
      }
      return await this.#timed(run, wasStopped || held.length > 0);
    } finally {
      for (const rightOfWay of held) rightOfWay.end();
    }
  }

  async #timed<T>(run: (hasRightOfWay: boolean) => Promise<T>, hasRightOfWay: boolean): Promise<T> {
    const { clock } = this.#client;
    const startedAt = clock.now();
    try {
      return await run(hasRightOfWay);
    } finally {
      this.#attemptMs = clock.now() - startedAt;
    }
  }
}

/** Repeats `attempt` until it has a result. It has none if another client was quicker. @throws `signal.reason` */
export async function untilWon<T>(
  client: CuratorFramework,
  paths: readonly string[],
  signal: AbortSignal,
  attempt: (hasRightOfWay: boolean, contest: Contest) => Promise<{ readonly value: T } | undefined>,
): Promise<T> {
  const [contest, backoff] = [new Contest(client, paths), new ConflictBackoff(client)];
  for (;;) {
    signal.throwIfAborted();
    const triedAt = client.clock.now();
    const result = await contest.attempt((hasRightOfWay) => attempt(hasRightOfWay, contest), signal);
    if (result !== undefined) return result.value;
    contest.onLost();
    backoff.onCollision(client.clock.now() - triedAt);
    await pauseWhileOpen(client, backoff.drawPauseMs(), signal);
  }
}

interface Comparison<T> {
  /** What the call expects to find. */
  readonly expected: unknown;
  readonly signal: AbortSignal;
  readonly isLost: (result: T) => boolean;
}

interface Loss {
  readonly expected: unknown;
  readonly at: number;
  readonly attemptMs: number;
  /** How many comparisons have lost in a row. */
  readonly count: number;
  /** Present if it has waited for the right of way. */
  readonly place?: WriterPlace | undefined;
  /** Whether a read has taken that place since. A program that only polls must hold nobody up. */
  hasRead: boolean;
}

/**
 * The same for a loop that the program writes around a call that compares and sets. Such a loop loses with a new
 * expectation each time. After enough of that, a call waits for the right of way. What it expects is old by then,
 * so it loses once more, and its right of way ends. But the next read and the next comparison each take that place again.
 *
 * Nothing is held between two calls, because the next one may never come. So a loop that waits for something else between
 * its read and its write can still lose.
 */
export class Comparisons {
  readonly #client: CuratorFramework;
  readonly #path: string;
  /** Present if the last comparison has lost. */
  #last: Loss | undefined;

  constructor(client: CuratorFramework, path: string) {
    this.#client = client;
    this.#path = path;
  }

  /** Runs a read from which the program may take its next expectation. */
  async read<T>(signal: AbortSignal, call: () => Promise<T>): Promise<T> {
    const last = this.#recentLoss();
    if (last?.place === undefined || last.hasRead) return await call();
    last.hasRead = true;
    const rightOfWay = await retakeRightOfWay(this.#client, last.place, signal);
    return await call().finally(() => rightOfWay?.end());
  }

  async run<T>({ expected, signal, isLost }: Comparison<T>, call: (contest: Contest) => Promise<T>): Promise<T> {
    const [client, path] = [this.#client, this.#path];
    const last = this.#last?.expected === expected ? undefined : this.#recentLoss();
    this.#last = undefined;
    const rightOfWay =
      last !== undefined && last.count >= LOSSES_BEFORE_QUEUING ? await this.#rightOfWayAfter(last, signal) : undefined;
    const startedAt = client.clock.now();
    try {
      const result = await call(new Contest(client, [path], { hasRightOfWay: rightOfWay !== undefined }));
      if (!isLost(result)) return result;
      const at = client.clock.now();
      // A place serves for one more try. After that the loop races again.
      const streak =
        last === undefined || last.place ? { count: 1 } : { count: last.count + 1, place: rightOfWay?.place };
      this.#last = { expected, at, attemptMs: at - startedAt, hasRead: false, ...streak };
      return result;
    } finally {
      rightOfWay?.end();
    }
  }

  #rightOfWayAfter({ place, count, attemptMs }: Loss, signal: AbortSignal): Promise<RightOfWay | undefined> {
    if (place !== undefined) return retakeRightOfWay(this.#client, place, signal);
    const mayStandBeside = count >= LOSSES_BEFORE_QUEUING_BESIDE;
    return waitForRightOfWay(this.#client, this.#path, { attemptMs, mayStandBeside, signal });
  }

  #recentLoss(): Loss | undefined {
    const last = this.#last;
    return last !== undefined && this.#client.clock.now() - last.at < RIGHT_OF_WAY_MS.max ? last : undefined;
  }
}
