import {
  FRAME_BYTES_MAX_DEFAULT,
  JuteReader,
  MarshallingError,
  type QuorumPacket,
  QuorumPacketType,
  quorumPacket,
} from 'zookeeper-protocol-ts';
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
    if (this.#reader.remaining + this.#chunkBytes < this.#wantedBytes) return undefined;
    this.#joinChunks();
    while (this.#isRepeatedByNext()) this.#reader.skip(BARE_PACKET_BYTES);
    if (!this.#isWhole()) return undefined;
    this.#wantedBytes = 0;
    return quorumPacket.read(this.#reader);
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
    const bytes = this.#buffered;
    if (bytes.length < next + BARE_PACKET_BYTES) return false;
    const type = bytes.readInt32BE(at);
    if ((type !== QuorumPacketType.ACK && type !== QuorumPacketType.COMMIT) || bytes.readInt32BE(next) !== type)
      return false;
    const counter = bytes.readUInt32BE(at + 8);
    return (
      // Counter 0 marks the start of an epoch, not a transaction.
      counter > 0 &&
      bytes.readUInt32BE(next + 8) === counter + 1 &&
      bytes.readInt32BE(next + 4) === bytes.readInt32BE(at + 4) &&
      isBare(bytes, at) &&
      isBare(bytes, next)
    );
  }

  #setBuffered(bytes: Buffer): void {
    this.#buffered = bytes;
    this.#reader = new JuteReader(bytes);
  }

  /** Whether all of the next packet has arrived. */
  #isWhole(): boolean {
    if (!this.#hasArrived(this.#reader.offset + 4)) return false;
    const type = this.#buffered.readInt32BE(this.#reader.offset);
    // The peer may speak another protocol, whose bytes would be misread as lengths.
    if (!TYPES.has(type)) throw new MarshallingError(`a quorum packet of the unknown type ${type}`);
    const data = this.#endOf(this.#reader.offset + TYPE_AND_ZXID_BYTES);
    if (!this.#hasArrived(data + 4)) return false;
    const identities = this.#buffered.readInt32BE(data);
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
    const length = this.#buffered.readInt32BE(at);
    if (length < -1 || length > this.#bytesMax) throw tooLarge(`${length} bytes`);
    return at + 4 + Math.max(length, 0);
  }

  #hasArrived(end: number): boolean {
    this.#wantedBytes = end - this.#reader.offset;
    return this.#buffered.length >= end;
  }
}

const isBare = (bytes: Buffer, at: number): boolean =>
  bytes.readInt32BE(at + TYPE_AND_ZXID_BYTES) === -1 && bytes.readInt32BE(at + TYPE_AND_ZXID_BYTES + 4) <= 0;

const tooLarge = (what: string): MarshallingError => new MarshallingError(`a quorum packet with ${what}`);
