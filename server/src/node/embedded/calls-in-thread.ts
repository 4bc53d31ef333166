import {
  closeSync,
  fdatasyncSync,
  fsyncSync,
  ftruncateSync,
  openSync,
  renameSync,
  unlinkSync,
  writeSync,
} from 'node:fs';
import { toError } from 'zookeeper-protocol-ts/internal';
import type { FileCalls } from '../file-disk.ts';

/**
 * Works on files in the server's own thread, and not in Node's pool.
 *
 * - The program shares that pool. A burst of its password hashes would stall every process of the folder.
 * - When Node ends a thread, its lock of the folder closes while the pool still writes. The next server may be reading by then.
 */
export const callsInThread: FileCalls = {
  rename: (from, to, done) => later(() => renameSync(from, to), done),
  unlink: (path, done) => later(() => unlinkSync(path), done),
  open: (path, flags, done) =>
    later(
      () => openSync(path, flags),
      (error, descriptor = -1) => done(error, descriptor),
    ),
  close: (descriptor, done) => later(() => closeSync(descriptor), done),
  fsync: (descriptor, done) => later(() => fsyncSync(descriptor), done),
  fdatasync: (descriptor, done) => later(() => fdatasyncSync(descriptor), done),
  ftruncate: (descriptor, size, done) => later(() => ftruncateSync(descriptor, size), done),
  write: (descriptor, bytes, from, length, offset, done) =>
    later(
      () => writeSync(descriptor, bytes, from, length, offset),
      (error, written = 0) => done(error, written),
    ),
};

/** The replies of this turn leave first, so they don't wait for the disk. */
function later<T>(call: () => T, done: (error: Error | null, result?: T) => void): void {
  setImmediate(() => {
    let result: T;
    try {
      result = call();
    } catch (error) {
      return done(toError(error));
    }
    done(null, result);
  });
}
