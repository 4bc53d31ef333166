import {
  type Acl,
  JuteReader,
  JuteWriter,
  MarshallingError,
  NO_SESSION,
  OpCode,
  readTxnBody,
  type SessionId,
  type Txn,
  type TxnBody,
  type TxnDigest,
  toSessionId,
  toXid,
  txn as txnCodec,
  txnDigest,
  type Xid,
} from 'zookeeper-protocol-ts';
import { ByteRange, viewOf } from './byte-range.ts';
import { readAcl } from './tree/acl-codec.ts';
import { Stamp } from './tree/stamp.ts';
import { ZnodePath } from './tree/znode-path.ts';

/** The fields of a `TxnBody`, read in place. Fields that its type lacks keep arbitrary values. */
export class TxnFields {
  type: TxnBody['type'] = OpCode.error;
  readonly path = new ZnodePath();
  readonly data = new ByteRange();
  acl: readonly Acl[] | null = null;
  version = 0;
  parentCversion = 0;
  ephemeral = false;
  ttlMs = 0;
  timeoutMs = 0;
  err = 0;
  paths: readonly string[] = [];
  parts: readonly TxnFields[] = [];

  /** @throws MarshallingError where `readTxnBody` does */
  read(type: number, reader: JuteReader): this {
    this.type = type as TxnBody['type']; // The last case throws for any other.
    switch (type) {
      case OpCode.create:
      case OpCode.create2:
        this.#readNewZnode(reader);
        this.ephemeral = reader.readBool();
        // Absent in the oldest logs (CreateTxnV0).
        this.parentCversion = reader.remaining >= 4 ? reader.readInt() : -1;
        break;
      case OpCode.createContainer:
      case OpCode.createTTL:
        this.#readNewZnode(reader);
        this.parentCversion = reader.readInt();
        if (type === OpCode.createTTL) this.ttlMs = reader.readLongAsNumber();
        break;
      case OpCode.delete:
      case OpCode.deleteContainer:
        this.path.read(reader);
        break;
      case OpCode.setData:
      case OpCode.reconfig:
      case OpCode.setACL:
      case OpCode.check:
        this.path.read(reader);
        if (type === OpCode.setACL) this.acl = readAcl(reader);
        else if (type !== OpCode.check) this.data.read(reader);
        this.version = reader.readInt();
        break;
      case OpCode.createSession:
        this.timeoutMs = reader.readInt();
        break;
      case OpCode.error:
        this.err = reader.readInt();
        break;
      case OpCode.multi:
        this.parts = reader.readVector(readPart) ?? [];
        break;
      default: {
        const body = readTxnBody(type, reader);
        if (body.type === OpCode.closeSession) this.paths = body.paths ?? [];
      }
    }
    return this;
  }

  #readNewZnode(reader: JuteReader): void {
    this.path.read(reader);
    this.data.read(reader);
    this.acl = readAcl(reader);
  }
}

function readPart(reader: JuteReader): TxnFields {
  const type = reader.readInt();
  const length = reader.skipBuffer();
  if (length < 0) throw new MarshallingError('a part of a multi transaction has no bytes');
  if (type === OpCode.multi) throw new MarshallingError('a multi transaction inside a multi transaction');
  const { bytes, view, position: end } = reader;
  return new TxnFields().read(type, new JuteReader(bytes, { start: end - length, end, view }));
}

/**
 * A transaction, read where it lies: in a batch or in a chunk of the log. One record moves from transaction to
 * transaction, so a create, set or delete costs no object, string or BigInt.
 */
export class TxnRecord {
  /** The whole transaction. */
  readonly range = new ByteRange();
  readonly stamp = new Stamp();
  readonly body = new TxnFields();
  cxid: Xid = toXid(0);
  /** Only Apache ZooKeeper writes one. */
  digest: TxnDigest | undefined;
  readonly #reader = new JuteReader(this.range.bytes);
  #sessionHigh = 0;
  #sessionLow = 0;
  #sessionId: SessionId | undefined = NO_SESSION;

  static of(txn: Txn): TxnRecord {
    const writer = new JuteWriter();
    txnCodec.write(writer, { ...txn, header: { ...txn.header, type: txn.body.type } });
    const bytes = writer.take();
    return new TxnRecord().read(bytes, viewOf(bytes), 0, bytes.length);
  }

  /** Moves to another transaction. @throws MarshallingError */
  read(bytes: Buffer, view: DataView, start: number, end: number): this {
    const reader = this.#reader;
    reader.moveTo(bytes, view, start, end);
    this.range.set(bytes, view, start, end - start);
    const high = reader.readInt();
    const low = reader.readInt();
    if (high !== this.#sessionHigh || low !== this.#sessionLow) this.#sessionId = undefined;
    this.#sessionHigh = high;
    this.#sessionLow = low;
    this.cxid = toXid(reader.readInt());
    this.stamp.setZxid(reader.readInt(), reader.readInt() >>> 0);
    this.stamp.time = reader.readLongAsNumber();
    this.body.read(reader.readInt(), reader);
    this.digest = reader.remaining > 0 ? txnDigest.read(reader) : undefined;
    return this;
  }

  /** Consecutive transactions of a session share one BigInt. */
  get sessionId(): SessionId {
    this.#sessionId ??= toSessionId(this.range.view.getBigInt64(this.range.start));
    return this.#sessionId;
  }

  /** The transaction as objects, which stay valid when the record moves on. */
  decode(): Txn {
    const { bytes, view, start, length } = this.range;
    return txnCodec.read(new JuteReader(bytes, { start, end: start + length, view }));
  }
}

/**
 * Tells apart the transactions that two histories have under one zxid. They may share their millisecond or their
 * request's number, but hardly both. A checksum won't do: versions log one transaction in different bytes.
 */
export const fingerprintOf = (time: number, cxid: number): number => time + cxid * 1_000_003;
