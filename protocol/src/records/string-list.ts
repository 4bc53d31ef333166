import type { Codec } from '../codec.ts';
import type { JuteReader } from '../jute/reader.ts';
import type { JuteWriter } from '../jute/writer.ts';
import { MarshallingError } from '../marshalling-error.ts';

const readElement = (reader: JuteReader): string => reader.readRequiredString('element of a list');
const writeElement = (writer: JuteWriter, element: string): void => writer.writeString(element);

/** A vector of strings that is never null. */
export const stringList: Codec<readonly string[]> = {
  read: (reader) => {
    const list = reader.readVector(readElement);
    if (list === null) throw new MarshallingError('a list of strings is null');
    return list;
  },
  write: (writer, value) => writer.writeVector(value, writeElement),
};
