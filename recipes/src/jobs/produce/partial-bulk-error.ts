/** The error of a call on many jobs that has stopped halfway. */
import { ZooKeeperError } from 'zookeeper-client-ts';
import { isError, shareClasses } from 'zookeeper-client-ts/internal';
import type { AddedJob } from './added-job.ts';

/**
 * `addBulk`, `retryAll` or `removeAll` has stopped, and some jobs are or may be done with. `cause` is what has stopped it:
 * an error, or the signal's reason. `code` is that of the cause, or `PARTIAL_BULK` if it has none.
 */
export class PartialBulkError<Result = unknown> extends ZooKeeperError {
  override readonly name = 'PartialBulkError';
  /** How many jobs were added, retried or removed. */
  readonly count: number;
  /** How many more may have been, because the reply to their transaction is missing. For `addBulk`, those come next. */
  readonly uncertain: number;
  /** For `addBulk`: the first `count` jobs, as it would have returned them. Otherwise empty. */
  readonly added: readonly AddedJob<Result>[];

  constructor(
    call: string,
    path: string,
    cause: unknown,
    { count, uncertain, added }: Pick<PartialBulkError<Result>, 'count' | 'uncertain' | 'added'>,
  ) {
    const { code } = Object(cause);
    const done = `${count} jobs${uncertain > 0 ? `, and perhaps ${uncertain} more` : ''}`;
    const why = isError(cause) ? cause.message : 'see its cause';
    super(`${call} at ${path} has stopped after ${done}: ${why}`, {
      path,
      cause,
      code: typeof code === 'string' ? code : 'PARTIAL_BULK',
    });
    this.count = count;
    this.uncertain = uncertain;
    this.added = added;
    // A logger would print thousands of jobs.
    Object.defineProperty(this, 'added', { enumerable: false });
  }
}

shareClasses({ PartialBulkError });
