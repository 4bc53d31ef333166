import { hasCode, isRetryable } from 'zookeeper-client-ts';

/** The console refuses a request. The page shows the message. */
export class Refusal extends Error {
  override readonly name = 'Refusal';
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/** The servers' answer is lost, so they may have carried out the request. */
export const isUnanswered = (error: unknown): boolean =>
  isRetryable(error) || hasCode(error, 'SESSION_EXPIRED') || hasCode(error, 'OPERATION_TIMEOUT');

/** The page takes a status from 500 on for a write whose outcome is unknown. */
export const statusOfWrite = (error: unknown): number => (isUnanswered(error) ? 504 : 409);
