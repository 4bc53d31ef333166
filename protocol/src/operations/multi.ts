import type { Codec, Read, Write } from '../codec.ts';
import { ErrorCode } from '../error-code.ts';
import type { JuteReader } from '../jute/reader.ts';
import type { JuteWriter } from '../jute/writer.ts';
import { MarshallingError } from '../marshalling-error.ts';
import { OpCode, opCodeName } from '../op-code.ts';
import { readStat, type Stat, stat } from '../records/stat.ts';
import { errorResponse, readErrorResponse } from './add-watch.ts';
import { type CheckVersionRequest, checkVersionRequest } from './check.ts';
import {
  type CreateRequest,
  type CreateTtlRequest,
  create2Response,
  createRequest,
  createResponse,
  createTtlRequest,
  readCreate2Response,
  writeCreateRequest,
  writeCreateTtlRequest,
} from './create.ts';
import { type DeleteRequest, deleteRequest } from './delete.ts';
import {
  type GetChildrenRequest,
  getChildrenRequest,
  getChildrenResponse,
  readGetChildrenResponse,
} from './get-children.ts';
import { type GetDataRequest, getDataRequest, getDataResponse, readGetDataResponse } from './get-data.ts';
import { writeVersionedPathRequest, writeWatchablePathRequest } from './path-request.ts';
import { type SetDataRequest, setDataRequest, writeSetDataRequest } from './set-data.ts';

/** One operation of a multi (writes and checks) or of a multiRead (getData and getChildren). */
export type MultiOperation =
  | {
      readonly type: typeof OpCode.create | typeof OpCode.create2 | typeof OpCode.createContainer;
      readonly request: CreateRequest;
    }
  | { readonly type: typeof OpCode.createTTL; readonly request: CreateTtlRequest }
  | { readonly type: typeof OpCode.delete; readonly request: DeleteRequest }
  | { readonly type: typeof OpCode.setData; readonly request: SetDataRequest }
  | { readonly type: typeof OpCode.check; readonly request: CheckVersionRequest }
  | { readonly type: typeof OpCode.getData; readonly request: GetDataRequest }
  | { readonly type: typeof OpCode.getChildren; readonly request: GetChildrenRequest };

/** The result of one operation. A failed multi has only errors: 0 before the failing one, -2 after it. */
export type MultiResult =
  | { readonly type: typeof OpCode.create; readonly path: string }
  | { readonly type: typeof OpCode.create2; readonly path: string; readonly stat: Stat }
  | { readonly type: typeof OpCode.delete | typeof OpCode.check }
  | { readonly type: typeof OpCode.setData; readonly stat: Stat }
  | { readonly type: typeof OpCode.getData; readonly data: Buffer | null; readonly stat: Stat }
  | { readonly type: typeof OpCode.getChildren; readonly children: readonly string[] }
  | { readonly type: typeof OpCode.error; readonly err: number };

/** In front of each operation and each result: `type int, done boolean, err int`; `done` ends the list. */
const MULTI_HEADER_BYTES = 9;

/** Reads a list of headers and bodies, ended by the header (-1, true, -1). */
function readList<T>(reader: JuteReader, readBody: (type: number, reader: JuteReader) => T): T[] {
  const list: T[] = [];
  for (;;) {
    if (reader.remaining < MULTI_HEADER_BYTES)
      throw new MarshallingError(`a multi ends without its last header at byte ${reader.offset}`);
    const type = reader.readInt();
    const done = reader.readBool();
    reader.readInt();
    if (done) return list;
    list.push(readBody(type, reader));
  }
}

function writeList<T>(writer: JuteWriter, list: readonly T[], writeOne: Write<T>): void {
  for (const one of list) writeOne(writer, one);
  writeHeader(writer, -1, true, -1);
}

const writeHeader = (writer: JuteWriter, type: number, done: boolean, err: number): void => {
  writer.writeInt(type);
  writer.writeBool(done);
  writer.writeInt(err);
};

export const writeMultiRequest: Write<readonly MultiOperation[]> = (writer, value) =>
  writeList(writer, value, writeOperation);

/** Body of multi and of multiRead. */
export const multiRequest: Codec<readonly MultiOperation[]> = {
  read: (reader) => readList(reader, readOperation),
  write: writeMultiRequest,
};

function readOperation(type: number, reader: JuteReader): MultiOperation {
  switch (type) {
    case OpCode.create:
    case OpCode.create2:
    case OpCode.createContainer:
      return { type, request: createRequest.read(reader) };
    case OpCode.createTTL:
      return { type, request: createTtlRequest.read(reader) };
    case OpCode.delete:
      return { type, request: deleteRequest.read(reader) };
    case OpCode.setData:
      return { type, request: setDataRequest.read(reader) };
    case OpCode.check:
      return { type, request: checkVersionRequest.read(reader) };
    case OpCode.getData:
      return { type, request: getDataRequest.read(reader) };
    case OpCode.getChildren:
      return { type, request: getChildrenRequest.read(reader) };
    default:
      throw new MarshallingError(`a multi can't hold the operation ${opCodeName(type)}`);
  }
}

function writeOperation(writer: JuteWriter, operation: MultiOperation): void {
  writeHeader(writer, operation.type, false, -1);
  switch (operation.type) {
    case OpCode.createTTL:
      return writeCreateTtlRequest(writer, operation.request);
    case OpCode.setData:
      return writeSetDataRequest(writer, operation.request);
    case OpCode.delete:
    case OpCode.check:
      return writeVersionedPathRequest(writer, operation.request);
    case OpCode.getData:
    case OpCode.getChildren:
      return writeWatchablePathRequest(writer, operation.request);
    default:
      return writeCreateRequest(writer, operation.request);
  }
}

export const readMultiResponse: Read<readonly MultiResult[]> = (reader) => readList(reader, readResult);

/** Body of the reply to multi and multiRead. */
export const multiResponse: Codec<readonly MultiResult[]> = {
  read: readMultiResponse,
  write: (writer, value) => writeList(writer, value, writeResult),
};

function readResult(type: number, reader: JuteReader): MultiResult {
  switch (type) {
    case OpCode.create:
      return { type, path: createResponse.read(reader).path };
    case OpCode.create2:
      return { type, ...readCreate2Response(reader) };
    case OpCode.delete:
    case OpCode.check:
      return { type };
    case OpCode.setData:
      return { type, stat: readStat(reader) };
    case OpCode.getData:
      return { type, ...readGetDataResponse(reader) };
    case OpCode.getChildren:
      return { type, ...readGetChildrenResponse(reader) };
    case OpCode.error:
      return { type, err: readErrorResponse(reader).err };
    default:
      throw new MarshallingError(`a multi can't return a result of ${opCodeName(type)}`);
  }
}

function writeResult(writer: JuteWriter, result: MultiResult): void {
  writeHeader(writer, result.type, false, result.type === OpCode.error ? result.err : ErrorCode.OK);
  switch (result.type) {
    case OpCode.create:
      return createResponse.write(writer, result);
    case OpCode.create2:
      return create2Response.write(writer, result);
    case OpCode.setData:
      return stat.write(writer, result.stat);
    case OpCode.getData:
      return getDataResponse.write(writer, result);
    case OpCode.getChildren:
      return getChildrenResponse.write(writer, result);
    case OpCode.error:
      return errorResponse.write(writer, result);
    default:
      return;
  }
}
