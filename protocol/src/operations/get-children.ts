import type { Codec, Read } from '../codec.ts';
import { readStat, type Stat, stat } from '../records/stat.ts';
import { stringList } from '../records/string-list.ts';
import { type WatchablePathRequest, watchablePathRequest } from './path-request.ts';

/** Body of getChildren and getChildren2. `path ustring, watch boolean`. */
export type GetChildrenRequest = WatchablePathRequest;
export const getChildrenRequest: Codec<GetChildrenRequest> = watchablePathRequest;

/** `children vector<ustring>`: names, not paths, in no particular order. */
export interface GetChildrenResponse {
  readonly children: readonly string[];
}

export const readGetChildrenResponse: Read<GetChildrenResponse> = (reader) => ({ children: stringList.read(reader) });

export const getChildrenResponse: Codec<GetChildrenResponse> = {
  read: readGetChildrenResponse,
  write: (writer, value) => stringList.write(writer, value.children),
};

/** `children vector<ustring>, stat`. */
export interface GetChildren2Response extends GetChildrenResponse {
  readonly stat: Stat;
}

export const readGetChildren2Response: Read<GetChildren2Response> = (reader) => ({
  children: stringList.read(reader),
  stat: readStat(reader),
});

export const getChildren2Response: Codec<GetChildren2Response> = {
  read: readGetChildren2Response,
  write: (writer, value) => {
    stringList.write(writer, value.children);
    stat.write(writer, value.stat);
  },
};
