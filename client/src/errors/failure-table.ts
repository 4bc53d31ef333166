/** What the failure of a request means. The client and the recipes ask here, and keep no lists of codes of their own. */
import { type FailureCode, isZooKeeperError } from './errors.ts';

interface Row {
  /**
   * Only a refused request is known to have had no effect. A failed login ends the session too, but it stands apart
   * because the program must hear of it.
   */
  readonly means: 'refused' | 'outcome unknown' | 'session ended' | 'client closed' | 'login failed';
  /** After what the same call may succeed. */
  readonly needs?: 'connection' | 'quorum' | 'pause';
}

const TABLE: ReadonlyMap<string, Row> = new Map<FailureCode, Row>([
  ['NOT_READ_ONLY', { means: 'refused', needs: 'quorum' }],
  ['THROTTLED_OP', { means: 'refused', needs: 'pause' }],
  ['CONNECTION_LOSS', { means: 'outcome unknown', needs: 'connection' }],
  ['OPERATION_TIMEOUT', { means: 'outcome unknown', needs: 'connection' }],
  ['SESSION_MOVED', { means: 'outcome unknown', needs: 'connection' }],
  ['PARTLY_DELETED', { means: 'outcome unknown' }],
  ['SESSION_EXPIRED', { means: 'session ended', needs: 'connection' }],
  // The call was bound to its session, so the next session is of no use to it.
  ['SESSION_FAILED', { means: 'session ended' }],
  ['CLIENT_CLOSED', { means: 'client closed' }],
  ['AUTH_FAILED', { means: 'login failed' }],
]);

const OTHER_CODE: Row = { means: 'refused' };
/** Such as the reason of an aborted signal. */
const OTHER_ERROR: Row = { means: 'outcome unknown' };

const rowOf = (error: unknown): Row => (isZooKeeperError(error) ? (TABLE.get(error.code) ?? OTHER_CODE) : OTHER_ERROR);

/** Whether the server or this client refused the request, so that it had no effect. */
export const isRefused = (error: unknown): boolean => rowOf(error).means === 'refused';

/** Whether the error concerns the connection or session, and not the request. A write may still have been applied. */
export const isRetryable = (error: unknown): boolean => rowOf(error).needs === 'connection';

/** Whether the call may succeed once the client has a server with a quorum. */
export const isOutage = (error: unknown): boolean => isRetryable(error) || rowOf(error).needs === 'quorum';

/** Whether the call may succeed later: after an outage, or when the load has fallen. */
export const isTransient = (error: unknown): boolean => rowOf(error).needs !== undefined;

/** Whether the session has ended, by itself or with its client. Its ephemeral znodes and watches need no clean-up. */
export function isSessionOver(error: unknown): boolean {
  const { means } = rowOf(error);
  return means === 'session ended' || means === 'client closed';
}

/** Whether any other write would have failed too, so that a smaller batch is of no use. */
export const failsAllWrites = (error: unknown): boolean =>
  isOutage(error) || isSessionOver(error) || rowOf(error).means === 'login failed';
