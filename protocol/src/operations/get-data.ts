import type { Codec, Read } from '../codec.ts';
import { readStat, type Stat, stat } from '../records/stat.ts';
import { type WatchablePathRequest, watchablePathRequest } from './path-request.ts';

/** `path ustring, watch boolean`. No watch is set when the znode doesn't exist. */
export type GetDataRequest = WatchablePathRequest;
export const getDataRequest: Codec<GetDataRequest> = watchablePathRequest;

/** `data buffer, stat`; data may be null. Also the reply of reconfig. */
export interface GetDataResponse {
  readonly data: Buffer | null;
  readonly stat: Stat;
}

export const readGetDataResponse: Read<GetDataResponse> = (reader) => ({
  data: reader.readBuffer(),
  stat: readStat(reader),
});

export const getDataResponse: Codec<GetDataResponse> = {
  read: readGetDataResponse,
  write: (writer, value) => {
    writer.writeBuffer(value.data);
    stat.write(writer, value.stat);
  },
};
