/** The requests that a session makes for itself. */
import { ErrorCode, OpCode, operations, type SetWatches2Request } from 'zookeeper-protocol-ts';
import { errorFromCode } from '../../errors/errors.ts';
import type { RestorePoint } from './restore-point.ts';
import type { SessionRequest } from './session-request.ts';

/** Sets watches without a read. The server immediately reports what has changed since their zxid. */
export function toWatchRequest(
  watches: SetWatches2Request,
  restorePoint: RestorePoint,
  onPersistentAnswer: (code: number) => void,
): SessionRequest {
  const isPlain = watches.persistentWatches.length === 0 && watches.persistentRecursiveWatches.length === 0;
  const operation = isPlain ? operations.setWatches : operations.setWatches2;
  restorePoint.pin(watches.relativeZxid);
  return {
    opCode: operation.opCode,
    path: undefined,
    settled: false,
    write: (writer) => operation.request.write(writer, watches),
    onReply: (code) => {
      // A connection without the watches is of no use. But a server may refuse persistent ones for good.
      if (isPlain ? code !== ErrorCode.OK : code === ErrorCode.THROTTLED_OP) throw errorFromCode(code);
      if (!isPlain) onPersistentAnswer(code);
      restorePoint.onConfirmed();
    },
    // The next connection starts over.
    onFailure: () => undefined,
  };
}

/** The last request of a session. */
export const toCloseRequest = (onClosed: () => void): SessionRequest => ({
  opCode: OpCode.closeSession,
  path: undefined,
  settled: false,
  write: () => undefined,
  onReply: onClosed,
  // Session.#drop sends another, or completes the close.
  onFailure: () => undefined,
});
