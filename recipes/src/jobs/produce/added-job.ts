/** A job as its producer holds it. */
import type { CallLimit } from '../../call/limited-call.ts';
import type { Jsonified } from '../../json/jsonified.ts';
import type { AddOutcome } from '../transaction/new-job.ts';

/** What `add` resolves to. */
export interface AddedJob<Result> {
  readonly id: string;
  readonly outcome: AddOutcome;
  /**
   * Like `JobQueue.result`, for this very job. If it was replaced before it ended, that is its replacement. If its
   * id was used again after its end, the result is its own, or `JobNotFoundError` once that is no longer stored.
   */
  result(options?: CallLimit): Promise<Jsonified<Result>>;
}
