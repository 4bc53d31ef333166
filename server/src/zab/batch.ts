import { JuteWriter, QuorumPacketType, type Zxid } from 'zookeeper-protocol-ts';
import { viewOf } from '../byte-range.ts';
import { assert } from '../invariant.ts';
import type { Proposal } from './proposal.ts';

/** Type, zxid and length precede a transaction in its packet. An empty list of identities follows it. */
export const PACKET_HEAD_BYTES = 16;
export const PACKET_TAIL_BYTES = 4;

/**
 * One or more transactions with consecutive zxids of one epoch. Agreement, log and delivery take one step per batch.
 * A batch is not atomic: an ack, a commit or a crash may split it anywhere.
 *
 * The bytes are PROPOSAL or INFORM packets. So a leader sends them as they are, and a learner keeps what it received.
 */
export class Batch implements Iterable<Proposal> {
  readonly first: Zxid;
  readonly last: Zxid;
  readonly count: number;
  readonly bytes: Buffer;
  readonly #view: DataView;

  constructor(bytes: Buffer, count: number) {
    this.bytes = bytes;
    this.count = count;
    this.#view = viewOf(bytes);
    this.first = this.#view.getBigInt64(4) as Zxid;
    this.last = (this.first + BigInt(count - 1)) as Zxid;
  }

  /** Copies one transaction into a batch. */
  static of({ zxid, bytes }: Proposal): Batch {
    const packet = Buffer.allocUnsafe(PACKET_HEAD_BYTES + bytes.length + PACKET_TAIL_BYTES);
    packet.writeInt32BE(QuorumPacketType.PROPOSAL);
    packet.writeBigInt64BE(zxid, 4);
    packet.writeInt32BE(bytes.length, 12);
    packet.set(bytes, PACKET_HEAD_BYTES);
    packet.writeInt32BE(-1, PACKET_HEAD_BYTES + bytes.length);
    return new Batch(packet, 1);
  }

  /** The same memory as `bytes`. */
  get view(): DataView {
    return this.#view;
  }

  /** The size of the transactions without their packets. */
  get txnBytes(): number {
    return this.bytes.length - this.count * (PACKET_HEAD_BYTES + PACKET_TAIL_BYTES);
  }

  /** Passes the place of each transaction in `bytes`. Unlike iteration, it allocates nothing. */
  scan(visit: (start: number, end: number) => void): void {
    for (let at = 0; at < this.bytes.length;) {
      const next = this.#packetAfter(at);
      visit(at + PACKET_HEAD_BYTES, next - PACKET_TAIL_BYTES);
      at = next;
    }
  }

  [Symbol.iterator](): Iterator<Proposal> {
    const proposals: Proposal[] = [];
    this.scan((start, end) => {
      proposals.push({ zxid: (this.first + BigInt(proposals.length)) as Zxid, bytes: this.bytes.subarray(start, end) });
    });
    return proposals.values();
  }

  /** The transactions up to `zxid`, if there are any. */
  upTo(zxid: Zxid): Batch | undefined {
    if (zxid >= this.last) return this;
    if (zxid < this.first) return undefined;
    const count = Number(zxid - this.first) + 1;
    return new Batch(this.bytes.subarray(0, this.#bytesOfFirst(count)), count);
  }

  /** The transactions after `zxid`, if there are any. */
  after(zxid: Zxid): Batch | undefined {
    if (zxid < this.first) return this;
    if (zxid >= this.last) return undefined;
    const count = Number(this.last - zxid);
    return new Batch(this.bytes.subarray(this.#bytesOfFirst(this.count - count)), count);
  }

  #bytesOfFirst(count: number): number {
    let at = 0;
    for (let i = 0; i < count; i++) at = this.#packetAfter(at);
    return at;
  }

  #packetAfter(at: number): number {
    return at + PACKET_HEAD_BYTES + this.#view.getInt32(at + 12) + PACKET_TAIL_BYTES;
  }
}

/** Collects a leader's transactions. */
export class BatchWriter {
  readonly #writer = new JuteWriter(CHUNK_BYTES);
  #count = 0;
  #length = 0;

  /** The number of closed transactions. */
  get count(): number {
    return this.#count;
  }

  /** Their size with their packets. */
  get length(): number {
    return this.#length;
  }

  /** Starts a transaction with the two halves of its zxid. It is dropped unless {@link close} follows. */
  open(epoch: number, counter: number): JuteWriter {
    const writer = this.#writer;
    writer.rewind(this.#length);
    const at = writer.reserve(PACKET_HEAD_BYTES);
    const { view } = writer;
    view.setInt32(at, QuorumPacketType.PROPOSAL);
    view.setInt32(at + 4, epoch);
    view.setUint32(at + 8, counter);
    return writer;
  }

  close(): void {
    this.#writer.endFrame(this.#length + 12);
    this.#writer.writeInt(-1);
    this.#length = this.#writer.length;
    this.#count++;
  }

  take(): Batch {
    assert(this.#count > 0, 'LOG-2: a batch has a transaction');
    this.#writer.rewind(this.#length);
    const batch = new Batch(this.#writer.take(), this.#count);
    this.#count = 0;
    this.#length = 0;
    return batch;
  }
}

const CHUNK_BYTES = 262_144;
