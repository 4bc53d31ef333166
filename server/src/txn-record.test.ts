import { expect, it, vi } from 'vitest';
import {
  JuteReader,
  JuteWriter,
  MarshallingError,
  OPEN_ACL,
  OpCode,
  READ_ACL,
  type Txn,
  type TxnBody,
  txn,
} from 'zookeeper-protocol-ts';
import { viewOf } from './byte-range.ts';
import { type TxnFields, TxnRecord } from './txn-record.ts';

const data = Buffer.from('data');
const PARTS: TxnBody[] = [
  { type: OpCode.create, path: '/a', data, acl: OPEN_ACL, ephemeral: true, parentCversion: 3 },
  { type: OpCode.create2, path: '/é', data: null, acl: READ_ACL, ephemeral: false, parentCversion: 4 },
  { type: OpCode.createContainer, path: '/c', data, acl: null, parentCversion: 5 },
  { type: OpCode.createTTL, path: '/d', data: Buffer.alloc(0), acl: OPEN_ACL, parentCversion: 6, ttlMs: 2 ** 35 },
  { type: OpCode.delete, path: '/e' },
  { type: OpCode.deleteContainer, path: '/f' },
  { type: OpCode.setData, path: '/g', data, version: 7 },
  { type: OpCode.reconfig, path: '/h', data: null, version: -1 },
  { type: OpCode.setACL, path: '/i', acl: READ_ACL, version: 8 },
  { type: OpCode.check, path: '/j', version: 9 },
  { type: OpCode.createSession, timeoutMs: 4000 },
  { type: OpCode.closeSession, paths: ['/k', '/l'] },
  { type: OpCode.closeSession, paths: undefined },
  { type: OpCode.error, err: -101 },
];
const SESSIONS = [0n, 1n, 1n, 0x1_0000_0001n, -1n];
const ENCODED = [...PARTS, { type: OpCode.multi, txns: PARTS }].map((body, i) => {
  const header = { sessionId: SESSIONS[i % 5], cxid: i, zxid: 0x2_ffff_ff00n + BigInt(i), time: 2 ** 40 + i };
  const writer = new JuteWriter();
  txn.write(writer, { header: { ...header, type: body.type }, body, digest: { version: 2, treeDigest: 5n } } as Txn);
  return writer.take();
});

function expectFields(fields: TxnFields, body: TxnBody): void {
  if (body.type === OpCode.multi) {
    expect(fields.parts).toHaveLength(body.txns.length);
    for (const [at, part] of body.txns.entries()) expectFields(fields.parts[at] as TxnFields, part);
    return;
  }
  const read = {
    ...fields,
    path: `${fields.path}`,
    data: fields.data.isNull ? null : Buffer.from(fields.data.toBytes()),
  };
  expect(read).toMatchObject('paths' in body ? { ...body, paths: body.paths ?? [] } : body);
}

/** One record reads all inputs, as in a server. */
const record = new TxnRecord();

function expectLikeCodec(bytes: Uint8Array): void {
  const memory = Buffer.concat([data, bytes, data]);
  const read = () => record.read(memory, viewOf(memory), 4, 4 + bytes.length);
  let expected: Txn;
  try {
    expected = txn.read(new JuteReader(bytes));
  } catch {
    return expect(read).toThrow(MarshallingError);
  }
  const { sessionId, cxid, stamp, body, digest } = read();
  expect({ sessionId, cxid, zxid: stamp.zxid, time: stamp.time, type: body.type }).toEqual(expected.header);
  expect([digest, stamp.counter]).toEqual([expected.digest, Number(expected.header.zxid & 0xffff_ffffn)]);
  expectFields(body, expected.body);
  expect(record.decode()).toEqual(expected);
}

it('reads what the codec reads, for every type and every truncation', () => {
  for (const bytes of ENCODED) for (let end = bytes.length; end >= 0; end--) expectLikeCodec(bytes.subarray(0, end));
});

it('refuses what the codec refuses when a byte is damaged', () => {
  for (const bytes of ENCODED)
    for (let at = 0; at < Math.min(bytes.length, 60); at++)
      for (const byte of [0xff, OpCode.multi]) expectLikeCodec(bytes.with(at, byte));
});

it('names a part without bytes', () => {
  const bytes = Buffer.from(ENCODED.at(-1) as Buffer).fill(0xff, 40, 44);
  expect(() => record.read(bytes, viewOf(bytes), 0, bytes.length)).toThrow('has no bytes');
});

it('shares the open ACL', () => {
  expect(TxnRecord.of(txn.read(new JuteReader(ENCODED[0] as Buffer))).body.acl).toBe(OPEN_ACL);
});

it.each([0n, 1n, 0x1_0000_0000n])('reads session %s as its first, and decodes it once for a run', (sessionId) => {
  const bytes = Buffer.from(ENCODED[0] as Buffer);
  bytes.writeBigInt64BE(sessionId);
  const [fresh, view] = [new TxnRecord(), viewOf(bytes)];
  expect(fresh.read(bytes, view, 0, bytes.length).sessionId).toBe(sessionId);
  const decode = vi.spyOn(view, 'getBigInt64');
  expect(fresh.read(bytes, view, 0, bytes.length).sessionId).toBe(sessionId);
  expect(decode).not.toHaveBeenCalledWith(0);
});

it('is blank before its first transaction', () => {
  const body = { version: 0, parentCversion: 0, ttlMs: 0, timeoutMs: 0, err: 0 };
  expect(new TxnRecord()).toMatchObject({ cxid: 0, body });
});
