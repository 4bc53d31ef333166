/**
 * What a server has applied, from its transaction logs. Ours and Apache's write the same format. Unlike a watch, the logs miss
 * nothing while the server restarts, and they tell where each transaction ends.
 */
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { JuteReader, OpCode, type TxnBody, txn } from 'zookeeper-protocol-ts';

export interface LoggedWrite {
  /** By the server's clock. */
  readonly time: number;
  /** In their order. The ephemerals of a session that ends are left out. */
  readonly changes: readonly { readonly kind: 'create' | 'delete'; readonly path: string }[];
}

const FILE_HEADER_BYTES = 16;
/** A checksum and a length. */
const ENTRY_HEAD_BYTES = 12;
const ENTRY_END = 0x42;

/** The transactions that have created or deleted a znode, oldest first. */
export async function readLoggedWrites(dataDir: string): Promise<LoggedWrite[]> {
  const folder = join(dataDir, 'version-2');
  const zxidOf = (name: string) => Number.parseInt(name.slice('log.'.length), 16);
  const names = (await readdir(folder)).filter((name) => name.startsWith('log.')).sort((a, b) => zxidOf(a) - zxidOf(b));
  const writes: LoggedWrite[] = [];
  for (const name of names) {
    for (const bytes of entriesOf(await readFile(join(folder, name)))) {
      const { header, body } = txn.read(new JuteReader(bytes));
      const parts = body.type === OpCode.multi ? body.txns : [body];
      const changes = parts.some(({ type }) => type === OpCode.error) ? [] : parts.flatMap(toChanges);
      if (changes.length > 0) writes.push({ time: header.time, changes });
    }
  }
  return writes;
}

function toChanges(part: TxnBody): LoggedWrite['changes'] {
  if ('acl' in part && 'data' in part) return [{ kind: 'create', path: part.path }];
  return part.type === OpCode.delete || part.type === OpCode.deleteContainer
    ? [{ kind: 'delete', path: part.path }]
    : [];
}

/** A file ends at its padding, or at the entry that a kill has cut short. */
function* entriesOf(file: Buffer): Generator<Buffer> {
  for (let at = FILE_HEADER_BYTES; at + ENTRY_HEAD_BYTES < file.length;) {
    const start = at + ENTRY_HEAD_BYTES;
    const end = start + file.readInt32BE(start - 4);
    if (file[end] !== ENTRY_END) return;
    yield file.subarray(start, end);
    at = end + 1;
  }
}
