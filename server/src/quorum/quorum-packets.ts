import {
  FRAME_BYTES_MAX_DEFAULT,
  identity,
  JuteReader,
  MarshallingError,
  type QuorumPacket,
  QuorumPacketType,
  quorumPacket,
  toSessionId,
  toXid,
} from 'zookeeper-protocol-ts';
import { equalBytes } from '../byte-range.ts';
import { Batch, PACKET_HEAD_BYTES } from '../zab/batch.ts';
import { type ForwardedRequest, type QuorumMessage, type Sender, toMessage } from '../zab/messages.ts';
import { REQUEST_HEAD_BYTES } from '../zab/packet-runs.ts';
import { proposalBytesMax } from '../zab/proposal.ts';

/** The size of an ack or a commit, which has no data and no identities. */
const BARE_PACKET_BYTES = 20;

const TYPES: ReadonlySet<number> = new Set(Object.values(QuorumPacketType));
const TYPE_AND_ZXID_BYTES = 12;
const STRING_BYTES_MIN = 4;
const EMPTY = Buffer.alloc(0);

/**
 * Splits a stream into quorum packets. Packets have no length prefix, so the reader parses their fields to find the
 * end. `takeRest` extracts a snapshot that lies between two packets.
 */
export class QuorumPacketReader {
  readonly #bytesMax: number;
  #buffered: Buffer = EMPTY;
  /** Reads `#buffered`, positioned after the last returned packet. */
  #reader = new JuteReader(EMPTY);
  /** Chunks that follow `#buffered`. They are joined only when needed: a large packet has hundreds of chunks. */
  #chunks: Buffer[] = [];
  #chunkBytes = 0;
  /** A lower bound for the size of the next packet. */
  #wantedBytes = 0;

  /**
   * @param options `bytesMax`: the longest data or string that is accepted. Default: Apache ZooKeeper's default limit
   */
  constructor({ bytesMax = proposalBytesMax(FRAME_BYTES_MAX_DEFAULT) }: { bytesMax?: number } = {}) {
    this.#bytesMax = bytesMax;
  }

  push(bytes: Uint8Array): void {
    this.#chunks.push(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength));
    this.#chunkBytes += bytes.length;
  }

  /** Removes and returns all bytes that were not yet read as packets. */
  takeRest(): Buffer {
    this.#joinChunks();
    const rest = this.#reader.peekRemaining();
    this.#setBuffered(EMPTY);
    this.#wantedBytes = 0;
    return rest;
  }

  /**
   * Returns the next complete packet, or undefined until more has arrived. Its data is a view of the received bytes.
   * Consecutive acks or commits collapse into the last one, because transactions are logged and committed in order.
   * @throws MarshallingError for a malformed packet; the stream is unusable afterwards
   */
  next(): QuorumPacket | undefined {
    return this.#hasPacket() ? this.#readPacket() : undefined;
  }

  /** Like {@link next}, but a run of proposals, informs or requests becomes one message. */
  nextMessage(sender: Sender): QuorumMessage | undefined {
    if (!this.#hasPacket()) return undefined;
    return this.#readBatch() ?? this.#readRequests() ?? toMessage(this.#readPacket(), sender);
  }

  #hasPacket(): boolean {
    if (this.#reader.remaining + this.#chunkBytes < this.#wantedBytes) return false;
    this.#joinChunks();
    while (this.#isRepeatedByNext()) this.#reader.skip(BARE_PACKET_BYTES);
    return this.#isWhole();
  }

  #readPacket(): QuorumPacket {
    this.#wantedBytes = 0;
    return quorumPacket.read(this.#reader);
  }

  /** Skips a packet that {@link #isWhole} has measured. */
  #skipPacket(): void {
    this.#reader.skip(this.#wantedBytes);
    this.#wantedBytes = 0;
  }

  /** The length of the next packet's data; -1 unless the packet is whole and has this type. */
  #dataBytesOf(type: number): number {
    const { view, offset, remaining } = this.#reader;
    const isThere = remaining >= 4 && view.getInt32(offset) === type && this.#isWhole();
    return isThere ? view.getInt32(offset + TYPE_AND_ZXID_BYTES) : -1;
  }

  #readBatch(): QuorumMessage | undefined {
    const { view, offset: start } = this.#reader;
    const type = view.getInt32(start);
    if (type !== QuorumPacketType.PROPOSAL && type !== QuorumPacketType.INFORM) return undefined;
    const [epoch, first] = [view.getInt32(start + 4), view.getUint32(start + 8)];
    let count = 0;
    for (let length = this.#dataBytesOf(type); length >= 0; length = this.#dataBytesOf(type)) {
      const at = this.#reader.offset;
      const follows = view.getInt32(at + 4) === epoch && view.getUint32(at + 8) === first + count;
      if (!follows || view.getInt32(at + PACKET_HEAD_BYTES + length) !== -1) break;
      this.#skipPacket();
      count++;
    }
    if (count === 0) return undefined;
    const batch = new Batch(this.#buffered.subarray(start, this.#reader.offset), count);
    return { kind: type === QuorumPacketType.PROPOSAL ? 'proposal' : 'inform', batch };
  }

  #readRequests(): QuorumMessage | undefined {
    const { bytes, view } = this.#reader;
    const requests: ForwardedRequest[] = [];
    let client: ReturnType<typeof readClient> | undefined;
    for (;;) {
      const length = this.#dataBytesOf(QuorumPacketType.REQUEST);
      if (length < REQUEST_HEAD_BYTES) return requests.length === 0 ? undefined : { kind: 'request', requests };
      const start = this.#reader.offset + PACKET_HEAD_BYTES;
      const end = start + length;
      this.#skipPacket();
      // Consecutive requests of a client share its decoded session id and identities.
      if (
        client === undefined ||
        !equalBytes(view, start, 8, view, client.start) ||
        !equalBytes(view, end, this.#reader.offset - end, view, client.end)
      )
        client = readClient(this.#reader, start, end);
      const { sessionId, identities } = client;
      const body = new JuteReader(bytes, { start: start + REQUEST_HEAD_BYTES, end, view });
      requests.push({
        sessionId,
        cxid: toXid(view.getInt32(start + 8)),
        type: view.getInt32(start + 12),
        body,
        identities,
      });
    }
  }

  #joinChunks(): void {
    if (this.#chunks.length === 0) return;
    const [first = EMPTY] = this.#chunks;
    const isOne = this.#reader.remaining === 0 && this.#chunks.length === 1;
    this.#setBuffered(isOne ? first : Buffer.concat([this.#reader.peekRemaining(), ...this.#chunks]));
    this.#chunks = [];
    this.#chunkBytes = 0;
  }

  /** Whether this packet and the next one ack, or commit, two consecutive transactions. */
  #isRepeatedByNext(): boolean {
    const at = this.#reader.offset;
    const next = at + BARE_PACKET_BYTES;
    const { view } = this.#reader;
    if (this.#buffered.length < next + BARE_PACKET_BYTES) return false;
    const type = view.getInt32(at);
    if ((type !== QuorumPacketType.ACK && type !== QuorumPacketType.COMMIT) || view.getInt32(next) !== type)
      return false;
    const counter = view.getUint32(at + 8);
    return (
      // Counter 0 marks the start of an epoch, not a transaction.
      counter > 0 &&
      view.getUint32(next + 8) === counter + 1 &&
      view.getInt32(next + 4) === view.getInt32(at + 4) &&
      isBare(view, at) &&
      isBare(view, next)
    );
  }

  #setBuffered(bytes: Buffer): void {
    this.#buffered = bytes;
    this.#reader = new JuteReader(bytes);
  }

  /** Whether all of the next packet has arrived. */
  #isWhole(): boolean {
    if (!this.#hasArrived(this.#reader.offset + 4)) return false;
    const type = this.#reader.view.getInt32(this.#reader.offset);
    // The peer may speak another protocol, whose bytes would be misread as lengths.
    if (!TYPES.has(type)) throw new MarshallingError(`a quorum packet of the unknown type ${type}`);
    const data = this.#endOf(this.#reader.offset + TYPE_AND_ZXID_BYTES);
    if (!this.#hasArrived(data + 4)) return false;
    const identities = this.#reader.view.getInt32(data);
    if (identities > this.#bytesMax / (2 * STRING_BYTES_MIN)) throw tooLarge(`${identities} identities`);
    let end = data + 4;
    for (let strings = Math.max(identities, 0) * 2; strings > 0 && this.#hasArrived(end); strings--) {
      end = this.#endOf(end);
    }
    return this.#hasArrived(end);
  }

  /** The end of the buffer or string at `at`, or the end of its length field if that has not arrived. */
  #endOf(at: number): number {
    if (this.#buffered.length < at + 4) return at + 4;
    const length = this.#reader.view.getInt32(at);
    if (length < -1 || length > this.#bytesMax) throw tooLarge(`${length} bytes`);
    return at + 4 + Math.max(length, 0);
  }

  #hasArrived(end: number): boolean {
    this.#wantedBytes = end - this.#reader.offset;
    return this.#buffered.length >= end;
  }
}

/** Decodes the session id at the start of a request's data, and the identities behind its end. */
function readClient({ bytes, view }: JuteReader, start: number, end: number) {
  const identities = new JuteReader(bytes, { start: end, end: bytes.length, view }).readVector(identity.read) ?? [];
  return { start, end, sessionId: toSessionId(view.getBigInt64(start)), identities };
}

const isBare = (view: DataView, at: number): boolean =>
  view.getInt32(at + TYPE_AND_ZXID_BYTES) === -1 && view.getInt32(at + TYPE_AND_ZXID_BYTES + 4) <= 0;

const tooLarge = (what: string): MarshallingError => new MarshallingError(`a quorum packet with ${what}`);
