import { type Acl, aclList, type JuteReader, JuteWriter, OPEN_ACL } from 'zookeeper-protocol-ts';
import { ByteRange, copyBytes, equalBytes } from '../byte-range.ts';

/** `aclList` with a shortcut for the open ACL, which most creates have. It is neither decoded nor encoded. */

const OPEN = (() => {
  const writer = new JuteWriter();
  aclList.write(writer, OPEN_ACL);
  return ByteRange.of(writer.take());
})();

export function readAcl(reader: JuteReader): readonly Acl[] | null {
  const { view, start, length } = OPEN;
  const isOpen = reader.remaining >= length && equalBytes(view, start, length, reader.view, reader.position);
  if (!isOpen) return aclList.read(reader);
  reader.skip(length);
  return OPEN_ACL;
}

export function writeAcl(writer: JuteWriter, acl: readonly Acl[]): void {
  if (acl !== OPEN_ACL) return aclList.write(writer, acl);
  const at = writer.reserve(OPEN.length);
  copyBytes(OPEN.view, OPEN.start, OPEN.length, writer.view, at);
}
