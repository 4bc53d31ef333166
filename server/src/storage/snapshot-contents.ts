import { aclList, JuteWriter } from 'zookeeper-protocol-ts';
import type { Database } from '../database.ts';
import { SECTION_END } from './snapshot-format.ts';

/**
 * Serializes a snapshot for a file or the network: session table, ACL table, znodes and end marker. It shows the
 * database at the time of the call. Slices are produced on demand while transactions continue.
 *
 * The caller must iterate to the end or call `return()`. Until then, the tree buffers the old state of changed znodes.
 * @param reuseMemory whether the caller is done with each slice when it asks for the next
 */
export function snapshotContents(
  database: Database,
  sliceBytes: number,
  { reuseMemory = false } = {},
): Generator<Uint8Array, void, void> {
  const { tree } = database;
  const sessions = [...database.sessions];
  const acls = [...tree.acls()];
  const image = tree.startImage();
  const writer = new JuteWriter(sliceBytes);

  function* slices(): Generator<Uint8Array, void, void> {
    try {
      yield Buffer.alloc(0);
      writer.writeInt(sessions.length);
      for (const [sessionId, timeoutMs] of sessions) {
        writer.writeLong(sessionId);
        writer.writeInt(timeoutMs);
        if (writer.length >= sliceBytes) yield writer.take();
      }
      writer.writeInt(acls.length);
      for (const [id, acl] of acls) {
        writer.writeLongFromNumber(id);
        aclList.write(writer, acl);
        if (writer.length >= sliceBytes) yield writer.take();
      }
      yield writer.take();
      for (let whole = false; !whole;) {
        whole = image.advance(sliceBytes);
        yield reuseMemory ? image.take() : Buffer.from(image.take());
      }
      writer.writeString(SECTION_END);
      yield writer.take();
    } finally {
      tree.endImage(image);
    }
  }

  const started = slices();
  // Start the generator, so that `return` runs its `finally` block.
  started.next();
  return started;
}
