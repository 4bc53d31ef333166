import { describe, expect, it } from 'vitest';
import {
  CreateMode,
  JuteReader,
  JuteWriter,
  type MultiOperation,
  OPEN_ACL,
  OpCode,
  operations,
  type TxnBody,
  toSessionId,
  toXid,
  toZxid,
} from 'zookeeper-protocol-ts';
import { ApplyReport } from '../apply-report.ts';
import { Database } from '../database.ts';
import { TxnRecord } from '../txn-record.ts';
import { writeReplyBody } from './reply.ts';

const creation = { data: null, acl: OPEN_ACL, flags: CreateMode.PERSISTENT };
const txnOf = (type: typeof OpCode.create | typeof OpCode.create2, path: string): TxnBody => ({
  ...{ type, path, data: null, acl: OPEN_ACL, ephemeral: false, parentCversion: 1 },
});

/** The results that a multi is answered with, which was logged as these parts. */
function answered(parts: readonly MultiOperation[], txns: readonly TxnBody[]) {
  const database = new Database();
  const header = { sessionId: toSessionId(1n), cxid: toXid(1), zxid: toZxid(1n), time: 5, type: OpCode.multi };
  const record = TxnRecord.of({ header, body: { type: OpCode.multi, txns }, digest: undefined });
  const report = new ApplyReport();
  database.applyRecord(record, report);
  const request = new JuteWriter();
  operations.multi.request.write(request, parts);
  const writer = new JuteWriter();
  writeReplyBody({ type: OpCode.multi, body: new JuteReader(request.take()) }, record.body, report, database, writer);
  return operations.multi.response.read(new JuteReader(writer.take()));
}

describe('the answer to a multi', () => {
  const parts: readonly MultiOperation[] = [
    { type: OpCode.create, request: { ...creation, path: '/a' } },
    { type: OpCode.create2, request: { ...creation, path: '/b' } },
  ];

  it.each([
    ['create, as we log it', OpCode.create],
    ['create2, as a leader of 3.9 does', OpCode.create2],
  ])('has the Stat of what was asked for as create2, also where that is logged as %s', (_, type) => {
    expect(answered(parts, [txnOf(OpCode.create, '/a'), txnOf(type, '/b')])).toEqual([
      { type: OpCode.create, path: '/a' },
      { type: OpCode.create2, path: '/b', stat: expect.objectContaining({ czxid: 1n, ctime: 5 }) },
    ]);
  });
});
