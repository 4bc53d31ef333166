/** The requests that a session makes for itself. */
import { ErrorCode, OpCode, operations, type SetWatches2Request } from 'zookeeper-protocol-ts';
import { errorFromCode } from '../errors.ts';
import type { SessionRequest } from './session-request.ts';

/** Sets watches without a read. The server immediately reports what has changed since their zxid. */
export function toWatchRequest(
  watches: SetWatches2Request,
  onPersistentAnswer: (code: number) => void,
): SessionRequest {
  const isPlain = watches.persistentWatches.length === 0 && watches.persistentRecursiveWatches.length === 0;
  const operation = isPlain ? operations.setWatches : operations.setWatches2;
  return {
    opCode: operation.opCode,
    path: undefined,
    settled: false,
    write: (writer) => operation.request.write(writer, watches),
    onReply: (code) => {
      if (!isPlain) onPersistentAnswer(code);
      // A connection without the watches is of no use.
      else if (code !== ErrorCode.OK) throw errorFromCode(code);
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
