import { expect, it } from 'vitest';
import { JuteReader, JuteWriter, type MultiOperation, OpCode, operations, READ_ACL } from 'zookeeper-protocol-ts';
import { WriteFields } from './write-fields.ts';

const data = Buffer.from('data');
const PARTS: MultiOperation[] = [
  { type: OpCode.createTTL, request: { path: '/a', data, acl: READ_ACL, flags: 5, ttlMs: 2 ** 35 } },
  { type: OpCode.create, request: { path: '/é', data: null, acl: READ_ACL, flags: 2 } },
  { type: OpCode.setData, request: { path: '/c', data, version: 7 } },
  { type: OpCode.delete, request: { path: '/d', version: -1 } },
];
const MULTI_HEADER_BYTES = 9;

function expectFields(fields: WriteFields, { type, request }: MultiOperation): void {
  const bytes = fields.data.isNull ? null : Buffer.from(fields.data.toBytes());
  expect({ ...fields, path: `${fields.path}`, data: bytes }).toMatchObject(request);
  if (type === OpCode.create) expect(fields.ttlMs).toBeUndefined();
}

it('reads the fields of each write, and nothing behind them', () => {
  for (const part of PARTS) {
    const writer = new JuteWriter();
    operations.multi.request.write(writer, [part]);
    const reader = new JuteReader(writer.take().subarray(MULTI_HEADER_BYTES));
    expectFields(WriteFields.read(part.type, reader), part);
    expect(reader.remaining).toBe(MULTI_HEADER_BYTES);
  }
});

it('takes the fields of each part of a multi', () => {
  for (const part of PARTS) expectFields(WriteFields.ofPart(part), part);
});

it('leaves the numbers that a part lacks at 0', () => {
  const [, create, setData] = PARTS.map((part) => WriteFields.ofPart(part));
  expect([create?.version, setData?.flags]).toEqual([0, 0]);
});
