/** Decides when a writer that reads, changes and writes asks for a turn (`writers-line.ts`). */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { Backoff } from '../waiting/conflict-backoff.ts';
import { pauseWhileOpen } from '../waiting/pause.ts';
import { standBack, TURN_MS, type Turn, waitForTurn } from './writers-line.ts';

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
  const [contest, backoff] = [new Contest(client, paths), new Backoff(client)];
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

/**
 * The same for a loop that the program writes around a call that compares and sets. Such a loop loses with a new
 * expectation each time. After enough of that, a call waits for a turn. What it expects is old by then, so it leaves the
 * turn to the next call.
 */
export class Comparisons {
  readonly #client: CuratorFramework;
  readonly #path: string;
  /** Present if the last call has lost. */
  #last: { readonly expected: unknown; readonly at: number; readonly losses: number; readonly turn?: Turn } | undefined;

  constructor(client: CuratorFramework, path: string) {
    this.#client = client;
    this.#path = path;
  }

  async run<T>({ expected, signal, isLost }: Comparison<T>, call: (contest: Contest) => Promise<T>): Promise<T> {
    const [client, path, last] = [this.#client, this.#path, this.#last];
    this.#last = undefined;
    const betweenMs = client.clock.now() - (last?.at ?? 0);
    const goesOn =
      last !== undefined && last.turn === undefined && last.expected !== expected && betweenMs < TURN_MS.max;
    const losses = goesOn ? last.losses : 0;
    // The program's own work between two calls is a part of its attempt.
    const request = { attemptMs: betweenMs, mayStandBeside: losses >= LOSSES_BEFORE_TURN_BESIDE, signal };
    const turn = losses >= LOSSES_BEFORE_TURN ? await waitForTurn(client, path, request) : undefined;
    let hasLost = false;
    try {
      const result = await call(
        new Contest(client, [path], { hasTurn: turn !== undefined || last?.turn?.isOver === false }),
      );
      hasLost = isLost(result);
      if (hasLost) this.#last = { expected, at: client.clock.now(), losses: losses + 1, ...(turn && { turn }) };
      return result;
    } finally {
      last?.turn?.end();
      if (!hasLost) turn?.end();
    }
  }
}
