/**
 * Our client may append one number to a multiRead: the length of the longest reply that it would not skip. Our server
 * then refuses a longer result, and spends no memory on it. Apache's servers and our older ones don't read that far.
 */
import type { JuteReader } from '../jute/reader.ts';
import { OpCode } from '../op-code.ts';
import type { Operation } from '../operations.ts';
import { type MultiOperation, type MultiResult, multiRequest, multiResponse } from './multi.ts';

const LIMIT_BYTES = 4;

export const limitedMultiRead = (
  replyBytesMax: number,
): Operation<readonly MultiOperation[], readonly MultiResult[]> => ({
  opCode: OpCode.multiRead,
  kind: 'read',
  request: {
    read: multiRequest.read,
    write(writer, reads) {
      multiRequest.write(writer, reads);
      writer.writeInt(replyBytesMax);
    },
  },
  response: multiResponse,
});

/** Call it after the reads of the request were read. Infinity if no limit follows them. */
export function readReplyLimit(rest: JuteReader): number {
  const limit = rest.remaining === LIMIT_BYTES ? rest.readInt() : 0;
  return limit > 0 ? limit : Infinity;
}
