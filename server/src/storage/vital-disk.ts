import { toError } from 'zookeeper-protocol-ts/internal';
import type { Clock, Disk, DiskFile, Done } from '../ports.ts';

/**
 * A view of a disk that reports each of its errors to `onFailure`, which stops the server. The caller gets the error
 * too, but only has to clean up. So no caller can swallow it, or take it for a problem of a peer.
 *
 * An error that is thrown is reported after the current event, because its caller is in the middle of its work.
 */
export function toVitalDisk(disk: Disk, clock: Pick<Clock, 'soon'>, onFailure: (error: Error) => void): Disk {
  const attempt = <Result>(operation: () => Result): Result => {
    try {
      return operation();
    } catch (error) {
      clock.soon(() => onFailure(toError(error)));
      throw error;
    }
  };
  const reporting =
    (done: Done): Done =>
    (error) => {
      if (error !== null) onFailure(error);
      done(error);
    };
  const toVitalFile = (file: DiskFile): DiskFile => ({
    get size() {
      return file.size;
    },
    readAt: (offset, length) => attempt(() => file.readAt(offset, length)),
    write: (offset, bytes, done) => file.write(offset, bytes, reporting(done)),
    sync: (done) => file.sync(reporting(done)),
    truncate: (size, done) => file.truncate(size, reporting(done)),
    close: () => file.close(),
  });
  return {
    name: disk.name,
    list: () => attempt(() => disk.list()),
    open: (name, use) => toVitalFile(attempt(() => disk.open(name, use))),
    rename: (from, to, done) => disk.rename(from, to, reporting(done)),
    remove: (name, done) => disk.remove(name, reporting(done)),
    syncDirectory: (done) => disk.syncDirectory(reporting(done)),
  };
}
