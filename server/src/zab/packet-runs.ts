/**
 * Encodes the messages that cover many transactions or requests. Apache ZooKeeper's protocol has a packet for each, so
 * such a message becomes a run of packets. `quorum/quorum-packets.ts` joins received runs again.
 */
import {
  counterOf,
  epochOf,
  type Id,
  identity,
  type JuteReader,
  type JuteWriter,
  QuorumPacketType,
  type SessionId,
  type Xid,
  type Zxid,
} from 'zookeeper-protocol-ts';
import { copyBytes } from '../byte-range.ts';
import { type Batch, PACKET_HEAD_BYTES, PACKET_TAIL_BYTES } from './batch.ts';

/** Consecutive zxids that end with `zxid`. */
export interface ZxidRun {
  readonly zxid: Zxid;
  /** Default: 1. A receiver needs only the last zxid, so it doesn't count. */
  readonly count?: number;
}

export const runOf = ({ last: zxid, count }: Batch): ZxidRun => (count === 1 ? { zxid } : { zxid, count });

/** A client's request that only the leader can order. */
export interface ForwardedRequest {
  readonly sessionId: SessionId;
  readonly cxid: Xid;
  /** An operation code, as the client sent it. */
  readonly type: number;
  readonly body: JuteReader;
  /** The client's authenticated identities. */
  readonly identities: readonly Id[];
}

/** Session id, cxid and type precede the body in the data of a REQUEST. */
export const REQUEST_HEAD_BYTES = 16;

/** Writes a PROPOSAL or an INFORM for each transaction. */
export function writeBatch(writer: JuteWriter, type: QuorumPacketType, batch: Batch): void {
  const mark = writer.length;
  writer.writeRaw(batch.bytes);
  if (batch.view.getInt32(0) !== type) batch.scan((start) => writer.patchInt(mark + start - PACKET_HEAD_BYTES, type));
}

/** Writes an ACK or a COMMIT for each zxid. */
export function writeZxids(writer: JuteWriter, type: QuorumPacketType, { zxid, count = 1 }: ZxidRun): void {
  const [epoch, last] = [epochOf(zxid), counterOf(zxid)];
  for (let counter = last - count + 1; counter <= last; counter++) {
    const at = writer.reserve(PACKET_HEAD_BYTES + PACKET_TAIL_BYTES);
    const { view } = writer;
    writeHead(view, at, type, epoch, counter, -1);
    view.setInt32(at + PACKET_HEAD_BYTES, -1);
  }
}

/** Writes a REQUEST for each request. Consecutive requests of a client share the encoding of its identities. */
export function writeRequests(writer: JuteWriter, requests: readonly ForwardedRequest[]): void {
  let previous: { readonly identities: readonly Id[]; readonly mark: number; readonly length: number } | undefined;
  for (const request of requests) {
    writeRequest(writer, request);
    const { identities } = request;
    const mark = writer.length;
    if (identities === previous?.identities) {
      const at = writer.reserve(previous.length);
      copyBytes(writer.view, at - mark + previous.mark, previous.length, writer.view, at);
    } else {
      writer.writeVector(identities, identity.write);
      previous = { identities, mark, length: writer.length - mark };
    }
  }
}

function writeRequest(writer: JuteWriter, { sessionId, cxid, type, body }: ForwardedRequest): void {
  const length = REQUEST_HEAD_BYTES + body.remaining;
  const at = writer.reserve(PACKET_HEAD_BYTES + length);
  const { view } = writer;
  writeHead(view, at, QuorumPacketType.REQUEST, -1, -1, length);
  const data = at + PACKET_HEAD_BYTES;
  view.setBigInt64(data, sessionId);
  view.setInt32(data + 8, cxid);
  view.setInt32(data + 12, type);
  copyBytes(body.view, body.position, body.remaining, view, data + REQUEST_HEAD_BYTES);
}

function writeHead(view: DataView, at: number, type: number, epoch: number, counter: number, length: number): void {
  view.setInt32(at, type);
  view.setInt32(at + 4, epoch);
  view.setInt32(at + 8, counter);
  view.setInt32(at + 12, length);
}
