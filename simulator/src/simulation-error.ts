import { shareClasses } from 'zookeeper-protocol-ts/internal';

/**
 * - `CHECK_FAILED`: `always` or `eventually` did not hold, or the test's body threw.
 * - `CRASHED`: a process threw, or left a rejection unhandled.
 * - `REFUSED`: code used what a simulation can't follow, such as a real socket or fake timers.
 * - `NOT_DETERMINISTIC`: two runs of one seed differ.
 * - `NEVER_REACHED`: no seed reached a condition of `sometimes`.
 * - `STUCK`: a run did not end.
 */
export type SimulationErrorCode =
  'CHECK_FAILED' | 'CRASHED' | 'REFUSED' | 'NOT_DETERMINISTIC' | 'NEVER_REACHED' | 'STUCK';

/** A simulation has found something wrong. The message tells the story. `cause` is what the simulated code threw. */
export class SimulationError extends Error {
  override readonly name = 'SimulationError';
  readonly code: SimulationErrorCode;
  /** Undefined if the failure belongs to no single seed. */
  readonly seed: number | undefined;

  constructor(
    code: SimulationErrorCode,
    message: string,
    { seed, cause }: { readonly seed?: number; readonly cause?: unknown } = {},
  ) {
    super(message, cause === undefined ? {} : { cause });
    this.code = code;
    this.seed = seed;
  }
}

shareClasses({ SimulationError });
