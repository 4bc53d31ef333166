import type { JuteReader } from './jute/reader.ts';
import type { JuteWriter } from './jute/writer.ts';

/** One direction of a {@link Codec}. The client's direction has a name of its own, so that bundlers can drop the other. */
export type Read<T> = (reader: JuteReader) => T;
/** The opposite of {@link Read}. */
export type Write<T> = (writer: JuteWriter, value: T) => void;

/** Both directions of one record. `read` throws a MarshallingError for anything that is not such a record. */
export interface Codec<T> {
  read(reader: JuteReader): T;
  write(writer: JuteWriter, value: T): void;
}

/** A body without fields. */
export const nothing: Codec<undefined> = {
  read: () => undefined,
  write: () => undefined,
};
