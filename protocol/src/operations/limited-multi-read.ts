/**
 * Our client may append one number to a multiRead: the most bytes of data and names that it wants. Our server answers
 * each read that would exceed them with {@link BEYOND_LIMIT}. Apache's servers don't read that far.
 */

import type { Codec } from '../codec.ts';
import { ErrorCode } from '../error-code.ts';
import type { JuteReader } from '../jute/reader.ts';
import { type MultiOperation, multiRequest } from './multi.ts';

/** No other server gives this code to one read of a multiRead. */
export const BEYOND_LIMIT = ErrorCode.MARSHALLING_ERROR;

/** Every read exceeds this limit, even that of a missing znode. */
export const NO_ROOM = -1;

const LIMIT_BYTES = 4;

/** The body of a multiRead with a limit. */
export const limitedMultiRequest = (bytesMax: number): Codec<readonly MultiOperation[]> => ({
  read: multiRequest.read,
  write(writer, reads) {
    multiRequest.write(writer, reads);
    writer.writeInt(bytesMax);
  },
});

/** Call it after the reads of the request were read. Undefined if no limit follows them. */
export const readReplyLimit = (rest: JuteReader): number | undefined =>
  rest.remaining === LIMIT_BYTES ? rest.readInt() : undefined;
