/** What jobs and ticks store of an error. */
import { readFailure } from 'zookeeper-client-ts/internal';

/**
 * What is stored of the error that ended an attempt. No other field is, because it may hold credentials. Long texts and
 * lists are cut, so that the whole has at most 24,000 bytes.
 */
export interface JobFailure {
  readonly name: string;
  readonly message: string;
  readonly stack?: string | undefined;
  /** Such as `ECONNREFUSED`. */
  readonly code?: string | number | undefined;
  readonly cause?: JobFailure | undefined;
  /** The inner errors, as of an `AggregateError`. After the first ten, one entry says how many are left out. */
  readonly errors?: readonly JobFailure[] | undefined;
}

/** In UTF-16 units. The servers hold every stored error in memory. */
const TEXT_MAX = { message: 1_000, stack: 3_000 };

/** A job may throw anything, even an object whose getters throw. */
export const toFailure = (error: unknown): JobFailure => readFailure(error, TEXT_MAX);
