import type { Codec, Read, Write } from '../codec.ts';
import { stringList } from '../records/string-list.ts';

/** `prefixPath ustring`: of this session's ephemerals, those that start with it; null, empty or `/` for all. */
export interface GetEphemeralsRequest {
  readonly prefixPath: string | null;
}

export const writeGetEphemeralsRequest: Write<GetEphemeralsRequest> = (writer, value) =>
  writer.writeString(value.prefixPath);

export const getEphemeralsRequest: Codec<GetEphemeralsRequest> = {
  read: (reader) => ({ prefixPath: reader.readString() }),
  write: writeGetEphemeralsRequest,
};

/** `ephemerals vector<ustring>`: whole paths. */
export interface GetEphemeralsResponse {
  readonly ephemerals: readonly string[];
}

export const readGetEphemeralsResponse: Read<GetEphemeralsResponse> = (reader) => ({
  ephemerals: stringList.read(reader),
});

export const getEphemeralsResponse: Codec<GetEphemeralsResponse> = {
  read: readGetEphemeralsResponse,
  write: (writer, value) => stringList.write(writer, value.ephemerals),
};
