import { ftruncateSync, renameSync, unlinkSync, writeSync } from 'node:fs';
import { toError } from 'zookeeper-protocol-ts';
import type { FileChanges } from '../file-disk.ts';

/**
 * Changes files without Node's thread pool. When Node ends a worker thread, the thread's lock of the folder closes while its
 * operations in the pool still run. The next server may be reading the files by then.
 */
export const changesAtOnce: FileChanges = {
  rename: (from, to, done) => settle(() => renameSync(from, to), done),
  unlink: (path, done) => settle(() => unlinkSync(path), done),
  ftruncate: (descriptor, size, done) => settle(() => ftruncateSync(descriptor, size), done),
  write(descriptor, bytes, from, length, offset, done) {
    let written = 0;
    const write = (): void => {
      written = writeSync(descriptor, bytes, from, length, offset);
    };
    settle(write, (error) => done(error, written));
  },
};

function settle(change: () => void, done: (error: Error | null) => void): void {
  try {
    change();
    setImmediate(done, null);
  } catch (error) {
    setImmediate(done, toError(error));
  }
}
