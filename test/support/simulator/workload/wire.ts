/** The workload's requests and answers as bytes. */
import {
  type JuteReader,
  JuteWriter,
  OPEN_ACL,
  OpCode,
  type Operation,
  operations,
  type Xid,
} from 'zookeeper-protocol-ts';
import type { Answer, Request } from './records.ts';

export function frameOfRequest(request: Request, xid: Xid): Uint8Array {
  switch (request.kind) {
    case 'create': {
      const { path, data, mode } = request;
      return frameOf(operations.create, { path, data: Buffer.from(data), acl: OPEN_ACL, flags: mode }, xid);
    }
    case 'delete':
      return frameOf(operations.delete, { path: request.path, version: -1 }, xid);
    case 'set': {
      const { path, data, version } = request;
      return frameOf(operations.setData, { path, data: Buffer.from(data), version }, xid);
    }
    case 'multi': {
      const data = Buffer.from(request.data);
      const set = (path: string) => ({ type: OpCode.setData, request: { path, data, version: -1 } }) as const;
      return frameOf(operations.multi, request.paths.map(set), xid);
    }
    case 'get':
      return frameOf(operations.getData, { path: request.path, watch: request.watch }, xid);
    case 'exists':
      return frameOf(operations.exists, { path: request.path, watch: request.watch }, xid);
    case 'children':
      return frameOf(operations.getChildren, { path: request.path, watch: false }, xid);
    case 'sync':
      return frameOf(operations.sync, { path: '/' }, xid);
    case 'close':
      return frameOf(operations.closeSession, undefined, xid);
  }
}

export function frameOf<Body, Reply>({ opCode, request }: Operation<Body, Reply>, value: Body, xid: Xid): Uint8Array {
  const writer = new JuteWriter();
  const frame = writer.startFrame();
  writer.writeInt(xid);
  writer.writeInt(opCode);
  request.write(writer, value);
  writer.endFrame(frame);
  return writer.take();
}

export function readAnswer(request: Request, reader: JuteReader): Answer {
  switch (request.kind) {
    case 'create':
      return { path: operations.create.response.read(reader).path };
    case 'set':
      return { stat: operations.setData.response.read(reader).stat };
    case 'get': {
      const { data, stat } = operations.getData.response.read(reader);
      return { data: Buffer.from(data ?? []).toString(), stat };
    }
    case 'exists':
      return { stat: operations.exists.response.read(reader).stat };
    case 'children':
      return { children: [...operations.getChildren.response.read(reader).children].sort() };
    case 'multi':
      return { isRefused: operations.multi.response.read(reader).some(({ type }) => type === OpCode.error) };
    default:
      return {};
  }
}
