import { expect, it } from 'vitest';
import { aclList, JuteReader, JuteWriter, MarshallingError, OPEN_ACL, READ_ACL } from 'zookeeper-protocol-ts';
import { viewOf } from '../byte-range.ts';
import { readAcl, writeAcl } from './acl-codec.ts';

it('writes and reads like aclList, and shares the open ACL', () => {
  const acls = [OPEN_ACL, READ_ACL, [], [...OPEN_ACL, ...READ_ACL], OPEN_ACL];
  const [ours, theirs] = [new JuteWriter(8), new JuteWriter()];
  for (const acl of acls) writeAcl(ours, acl);
  for (const acl of acls) aclList.write(theirs, acl);
  const reader = new JuteReader(ours.take());
  expect(reader.bytes).toEqual(theirs.take());
  const read = acls.map(() => readAcl(reader));
  expect(read).toEqual(acls);
  expect(read.at(-1)).toBe(OPEN_ACL);
});

it('refuses an open ACL that ends beyond its record', () => {
  const writer = new JuteWriter();
  writeAcl(writer, OPEN_ACL);
  const bytes = writer.take();
  const reader = new JuteReader(bytes, { start: 0, end: bytes.length - 1, view: viewOf(bytes) });
  expect(() => readAcl(reader)).toThrow(MarshallingError);
});
