/**
 * What our client and our server add to the client protocol, so that the leader names each grandchild of a znode to one
 * asker at a time. `docs/internals/decisions/0023-the-leader-offers-each-ticket.md` has the reasons.
 */
import type { Codec } from '../codec.ts';
import { MarshallingError } from '../marshalling-error.ts';
import { stringList } from '../records/string-list.ts';

/**
 * A client asks with `exists` on this path, without a watch. There is no such znode. A server that makes offers sends an
 * event of the type None with this path before its reply. That holds until the connection ends.
 */
export const OFFERS_PATH = '/zookeeper/offers';

/** The operation code of a {@link Wish}, whose reply is empty. Also the type of an event that a {@link Notice} follows. */
export const OFFERS_CODE = 0x746f;

/** An asker has at most so many offers whose znodes exist. */
export const OFFERS_MAX = 512;

/** It replaces the asker's last wish. Its offers are numbered from 0, so it also counts those that are on their way. */
export interface Wish {
  /** The sender's number for the asker. */
  readonly asker: number;
  /** Only in an asker's first wish. */
  readonly path?: string | undefined;
  /** It would use the offers below this number at once. Negative: the asker ends. */
  readonly upTo: number;
  /** It would like to know so many of the first names, for later. Others get those too if they have nothing else. */
  readonly spares: number;
  /** How long it needs to delete a znode that it would use at once. Then the next asker gets that too. */
  readonly useMs: number;
}

export interface Notice {
  readonly asker: number;
  /**
   * - `lapsed`: another session has deleted a znode that it was offered. It gets no more until it wishes again.
   * - `refused`: the asker has ended, for a lack of permission or of memory.
   */
  readonly status: (typeof STATUSES)[number];
  /** The next offers, as `folder/name`. */
  readonly offers: readonly string[];
  /** The numbers of earlier offers whose znodes were deleted. */
  readonly gone: readonly number[];
}

const STATUSES = ['standing', 'lapsed', 'refused'] as const;

export const lastWishOf = (asker: number): Wish => ({ asker, upTo: -1, spares: 0, useMs: 0 });
export const refusalOf = (asker: number): Notice => ({ asker, status: 'refused', offers: [], gone: [] });

/** `asker long, path string, upTo long, spares int, useMs int`. */
export const wishRecord: Codec<Wish> = {
  read: (reader) => ({
    asker: reader.readLongAsNumber(),
    path: reader.readString() ?? undefined,
    upTo: reader.readLongAsNumber(),
    spares: reader.readInt(),
    useMs: reader.readInt(),
  }),
  write(writer, { asker, path, upTo, spares, useMs }) {
    writer.writeLongFromNumber(asker);
    writer.writeString(path ?? null);
    writer.writeLongFromNumber(upTo);
    writer.writeInt(spares);
    writer.writeInt(useMs);
  },
};

/** `asker long, status int, offers vector of string, gone vector of long`. */
export const noticeRecord: Codec<Notice> = {
  read(reader) {
    const [asker, status] = [reader.readLongAsNumber(), STATUSES[reader.readInt()]];
    if (status === undefined) throw new MarshallingError('a notice of offers has an unknown status');
    const offers = stringList.read(reader);
    return { asker, status, offers, gone: reader.readVector(() => reader.readLongAsNumber(), 8) ?? [] };
  },
  write(writer, { asker, status, offers, gone }) {
    writer.writeLongFromNumber(asker);
    writer.writeInt(STATUSES.indexOf(status));
    stringList.write(writer, offers);
    writer.writeVector(gone, (_, number) => writer.writeLongFromNumber(number));
  },
};
