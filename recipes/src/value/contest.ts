/** Decides when a writer that reads, changes and writes asks for a turn (`writers-line.ts`). */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { ConflictBackoff } from '../waiting/conflict-backoff.ts';
import { pauseWhileOpen } from '../waiting/pause.ts';
import { retakeTurn, standBack, TURN_MS, type Turn, type WriterPlace, waitForTurn } from './writers-line.ts';

/** Racing is cheaper than a turn, so a writer tries that first. */
const LOSSES_BEFORE_TURN = 3;
/** If all that meet a closed gate joined the line at once, it would never end. */
const STOPS_BEFORE_TURN = 3;
/** Programs expect no children of ours in the parent of their znode. Only a writer that starves creates them. */
const LOSSES_BEFORE_TURN_BESIDE = 6;

/** Thrown by an attempt that has written nothing, because another writer has its turn. {@link Contest} catches it. */
export class GateClosed extends Error {}

interface ContestOptions {
  /** Whether the caller has a turn already. */
  readonly hasTurn?: boolean;
  /** How many more races it loses before it asks for a turn. */
  readonly extraRaces?: number;
}

/** The attempts of one change. */
export class Contest {
  readonly #client: CuratorFramework;
  readonly #paths: Set<string>;
  readonly #hasTurn: boolean;
  #losses: number;
  #attemptMs = 0;

  constructor(
    client: CuratorFramework,
    paths: readonly string[],
    { hasTurn = false, extraRaces = 0 }: ContestOptions = {},
  ) {
    this.#losses = -extraRaces;
    this.#client = client;
    this.#paths = new Set(paths);
    this.#hasTurn = hasTurn;
  }

  /** Adds a znode at which an attempt has lost. */
  include(path: string): void {
    this.#paths.add(path);
  }

  /** Another writer was quicker than the last attempt. */
  onLost(): void {
    this.#losses++;
  }

  /** Makes the next attempt wait for a turn, as if it had lost often enough. */
  insist(): void {
    this.#losses = Math.max(this.#losses, LOSSES_BEFORE_TURN);
  }

  /**
   * Runs an attempt, in a turn if enough have lost. One that meets a closed gate waits, and is repeated. With `hasTurn`,
   * it must read anew and ignore the gate.
   */
  async attempt<T>(run: (hasTurn: boolean) => Promise<T>, signal?: AbortSignal): Promise<T> {
    if (this.#hasTurn) return run(true);
    for (let stops = 0; stops < STOPS_BEFORE_TURN; stops++) {
      if (stops > 0) for (const path of this.#paths) await standBack(this.#client, path, signal);
      try {
        return await (this.#losses >= LOSSES_BEFORE_TURN ? this.#inTurn(run, false, signal) : this.#timed(run, false));
      } catch (error) {
        if (!(error instanceof GateClosed)) throw error;
      }
    }
    return this.#inTurn(run, true, signal);
  }

  async #inTurn<T>(run: (hasTurn: boolean) => Promise<T>, wasStopped: boolean, signal: AbortSignal | undefined) {
    const mayStandBeside = wasStopped || this.#losses >= LOSSES_BEFORE_TURN_BESIDE;
    const turns: Turn[] = [];
    try {
      for (const path of [...this.#paths].sort()) {
        const turn = await waitForTurn(this.#client, path, { attemptMs: this.#attemptMs, mayStandBeside, signal });
        if (turn !== undefined) turns.push(turn);
      }
      return await this.#timed(run, wasStopped || turns.length > 0);
    } finally {
      for (const turn of turns) turn.end();
    }
  }

  async #timed<T>(run: (hasTurn: boolean) => Promise<T>, hasTurn: boolean): Promise<T> {
    const { clock } = this.#client;
    const startedAt = clock.now();
    try {
      return await run(hasTurn);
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
  attempt: (hasTurn: boolean, contest: Contest) => Promise<{ readonly value: T } | undefined>,
): Promise<T> {
  const [contest, backoff] = [new Contest(client, paths), new ConflictBackoff(client)];
  for (;;) {
    signal.throwIfAborted();
    const triedAt = client.clock.now();
    const result = await contest.attempt((hasTurn) => attempt(hasTurn, contest), signal);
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
  /** Present if it has waited for a turn. */
  readonly place?: WriterPlace | undefined;
  /** Whether a read has taken that place since. A program that only polls must hold nobody up. */
  hasRead: boolean;
}

/**
 * The same for a loop that the program writes around a call that compares and sets. Such a loop loses with a new
 * expectation each time. After enough of that, a call waits for a turn. What it expects is old by then, so it loses
 * once more, and its turn ends. But the next read and the next comparison each take that place in the line again.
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
    const turn = await retakeTurn(this.#client, last.place, signal);
    return await call().finally(() => turn?.end());
  }

  async run<T>({ expected, signal, isLost }: Comparison<T>, call: (contest: Contest) => Promise<T>): Promise<T> {
    const [client, path] = [this.#client, this.#path];
    const last = this.#last?.expected === expected ? undefined : this.#recentLoss();
    this.#last = undefined;
    const turn =
      last !== undefined && last.count >= LOSSES_BEFORE_TURN ? await this.#turnAfter(last, signal) : undefined;
    const startedAt = client.clock.now();
    try {
      const result = await call(new Contest(client, [path], { hasTurn: turn !== undefined }));
      if (!isLost(result)) return result;
      const at = client.clock.now();
      // A place serves for one more try. After that the loop races again.
      const streak = last === undefined || last.place ? { count: 1 } : { count: last.count + 1, place: turn?.place };
      this.#last = { expected, at, attemptMs: at - startedAt, hasRead: false, ...streak };
      return result;
    } finally {
      turn?.end();
    }
  }

  #turnAfter({ place, count, attemptMs }: Loss, signal: AbortSignal): Promise<Turn | undefined> {
    if (place !== undefined) return retakeTurn(this.#client, place, signal);
    const mayStandBeside = count >= LOSSES_BEFORE_TURN_BESIDE;
    return waitForTurn(this.#client, this.#path, { attemptMs, mayStandBeside, signal });
  }

  #recentLoss(): Loss | undefined {
    const last = this.#last;
    return last !== undefined && this.#client.clock.now() - last.at < TURN_MS.max ? last : undefined;
  }
}
