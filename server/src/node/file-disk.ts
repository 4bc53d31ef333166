import * as fs from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { DATA_FILE_MODE, DATA_FOLDER_MODE, patiently } from 'zookeeper-protocol-ts/folder/internal';
import { codeOf, toError } from 'zookeeper-protocol-ts/internal';
import type { BackgroundDisk, Disk, DiskFile, Done, Space } from '../ports.ts';
import { StorageError } from '../storage/storage-error.ts';
import { BackgroundFolder, toSpace } from './background-folder.ts';
import { WatchedPath } from './health/watched-path.ts';
import { isRegularFile } from './lock/pid-file.ts';
import { countBuffered } from './spent-buffers.ts';
import { nextTick, setImmediate } from './time/real-timers.ts';

/** The calls of `node:fs` that use the thread pool. */
export interface FileCalls {
  rename(from: string, to: string, done: Done): void;
  unlink(path: string, done: Done): void;
  open(path: string, flags: 'r', done: (error: Error | null, descriptor: number) => void): void;
  close(descriptor: number, done: Done): void;
  fsync(descriptor: number, done: Done): void;
  fdatasync(descriptor: number, done: Done): void;
  ftruncate(descriptor: number, size: number, done: Done): void;
  write(
    descriptor: number,
    bytes: Uint8Array,
    from: number,
    length: number,
    offset: number,
    done: (error: Error | null, written: number) => void,
  ): void;
}

/**
 * The {@link Disk} of a real machine: a folder of the file system. Syncs, truncations and large writes run on Node's
 * thread pool; small writes to the log, and what only happens at start-up, are synchronous. On success Deno calls back with
 * undefined, not null.
 */
export class FileDisk implements Disk {
  readonly name: string;
  /** @internal Undefined for other calls than Node's, whose user keeps out of the pool. */
  readonly background: BackgroundDisk | undefined;
  readonly #watched: WatchedPath;
  /** Open from the first call of {@link isGone} to {@link close}. */
  #descriptor: number | undefined;
  readonly #operations: Operations;
  readonly #fileMode: number;
  readonly #calls: FileCalls;

  /**
   * Creates the folder if it is missing.
   * @throws StorageError FOLDER_UNUSABLE when it can't be created, is not a folder, or may not be written
   */
  constructor(folder: string, fileMode = DATA_FILE_MODE, calls: FileCalls = fs) {
    this.#calls = calls;
    this.#fileMode = fileMode;
    this.name = folder;
    this.#operations = new Operations(`the folder ${folder}`);
    try {
      fs.mkdirSync(folder, { recursive: true, mode: DATA_FOLDER_MODE });
      fs.accessSync(folder, fs.constants.R_OK | fs.constants.W_OK | fs.constants.X_OK);
    } catch (cause) {
      throw new StorageError('FOLDER_UNUSABLE', `the folder ${problemOf(cause)}`, { file: folder, cause });
    }
    this.#watched = new WatchedPath(folder);
    this.background = calls === fs ? new BackgroundFolder(folder, (name) => this.#create(name)) : undefined;
  }

  list(): string[] {
    const entries = fs.readdirSync(this.name, { withFileTypes: true });
    return entries
      .filter((entry) => entry.isFile() || (entry.isSymbolicLink() && isRegularFile(join(this.name, entry.name))))
      .map((entry) => entry.name)
      .sort();
  }

  open(name: string, use?: 'read'): DiskFile {
    this.#operations.requireOpen();
    const path = join(this.name, name);
    return new OpenFile(path, openDescriptor(path, this.#fileMode, use), this.#operations, this.#calls);
  }

  async #create(name: string): Promise<DiskFile> {
    this.#operations.requireOpen();
    const path = join(this.name, name);
    const finished = this.#operations.begin((error) => this.#operations.failNext(error));
    try {
      const descriptor = await promisify(fs.open)(path, 'w+', this.#fileMode);
      return new OpenFile(path, descriptor, this.#operations, this.#calls, { isInBackground: true });
    } finally {
      finished?.(null);
    }
  }

  rename(from: string, to: string, done: Done): void {
    const finished = this.#operations.begin(done);
    const rename = (renamed: Done): void =>
      this.#calls.rename(join(this.name, from), join(this.name, to), (error) => renamed(error ?? null));
    if (finished !== undefined) patiently(rename, finished);
  }

  remove(name: string, done: Done): void {
    const finished = this.#operations.begin(done);
    const remove = (removed: Done): void =>
      this.#calls.unlink(join(this.name, name), (error) => removed(error ?? null));
    if (finished !== undefined) patiently(remove, finished);
  }

  syncDirectory(done: Done): void {
    const finished = this.#operations.begin(done);
    if (finished === undefined) return;
    this.#calls.open(this.name, 'r', (openError, descriptor) => {
      if (openError) return finished(unlessUnknown(openError));
      this.#calls.fsync(descriptor, (syncError) => {
        this.#calls.close(descriptor, (closeError) =>
          finished(withPath(unlessUnknown(syncError) ?? closeError, this.name)),
        );
      });
    });
  }

  space(): Space | undefined {
    return spaceOf(this.name);
  }

  usedBy(name: string): number {
    return (fs.lstatSync(join(this.name, name), { throwIfNoEntry: false })?.blocks ?? 0) * 512;
  }

  /** @internal */
  isGone(name?: string): boolean {
    if (name !== undefined && !fs.existsSync(join(this.name, name))) return true;
    this.#descriptor ??= this.#operations.isClosed ? undefined : openFolder(this.name);
    return this.#watched.isGone(this.#descriptor);
  }

  /** Another disk for the same folder, which stays open when this one is closed. */
  reopened(): FileDisk {
    return new FileDisk(this.name, this.#fileMode, this.#calls);
  }

  /** From now on every change is refused. Resolves when those under way are done. */
  close(): Promise<void> {
    if (this.#descriptor !== undefined) fs.closeSync(this.#descriptor);
    this.#descriptor = undefined;
    return new Promise((resolve) => this.#operations.close(resolve));
  }
}

/** @throws Error with a system code */
export const spaceOf = (folder: string): Space | undefined => toSpace(fs.statfsSync(folder));

/** @returns undefined if that is refused, and on Windows, where nobody could delete an open folder */
function openFolder(folder: string): number | undefined {
  try {
    return process.platform === 'win32' ? undefined : fs.openSync(folder, 'r');
  } catch {
    // The next check tries again.
    return undefined;
  }
}

/** Asks for write access first, because Windows needs it to sync. A reader doesn't bring back what a purge has removed. */
function openDescriptor(path: string, mode: number, use: 'read' | undefined): number {
  try {
    return fs.openSync(path, fs.constants.O_RDWR | (use === 'read' ? 0 : fs.constants.O_CREAT), mode);
  } catch (error) {
    if (use === 'read' && /^(EACCES|EPERM|EROFS)$/.test(String(codeOf(error)))) return fs.openSync(path, 'r');
    throw error;
  }
}

/** Error codes of systems that can't sync a folder, such as Windows. They keep its entries consistent themselves. */
const NO_FOLDER_SYNC: ReadonlySet<unknown> = new Set([
  'EPERM',
  'EACCES',
  'EISDIR',
  'EINVAL',
  'EBADF',
  'ENOTSUP',
  'ENOSYS',
]);

const unlessUnknown = (error: NodeJS.ErrnoException | null): Error | null =>
  error && !NO_FOLDER_SYNC.has(error.code) ? error : null;

/** Adds the path to an error about a descriptor, so that an operator can see which disk has failed. */
function withPath(error: Error | null | undefined, path: string): Error | null {
  if (error && 'syscall' in error && !('path' in error)) error.message += ` '${path}'`;
  return error ?? null;
}

/** Counts the outstanding operations on a folder or file, and rejects new ones after `close`. */
class Operations {
  readonly #what: string;
  #count = 0;
  #isClosed = false;
  /** Called when it is closed and the last operation has called back. */
  #ended: (() => void)[] = [];

  #unreported: Error | null = null;

  constructor(what: string) {
    this.#what = what;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Hands an error that has no caller to the next operation that succeeds. */
  failNext(error: Error | null): void {
    this.#unreported ??= error;
  }

  requireOpen(): void {
    if (this.#isClosed) throw new Error(`${this.#what} is closed`);
  }

  /** @returns the callback to use instead of `done`; undefined if closed, in which case `done` gets an error later */
  begin(done: Done): Done | undefined {
    if (this.#isClosed) {
      setImmediate(done, new Error(`${this.#what} is closed`));
      return undefined;
    }
    this.#count++;
    return (error) => {
      this.#count--;
      this.#endIfIdle();
      const outcome = error ?? this.#unreported;
      if (outcome === this.#unreported) this.#unreported = null;
      done(outcome);
    };
  }

  close(ended: () => void): void {
    this.#isClosed = true;
    this.#ended.push(ended);
    this.#endIfIdle();
  }

  #endIfIdle(): void {
    if (!this.#isClosed || this.#count > 0) return;
    for (const ended of this.#ended.splice(0)) ended();
  }
}

/** Explains the errors that an operator can fix. Other errors keep the system's message. */
function problemOf(error: unknown): string {
  const code = codeOf(error);
  switch (code) {
    case 'EACCES':
    case 'EPERM':
    case 'EROFS':
      return 'can not be written by the user that runs the server';
    case 'EEXIST':
    case 'ENOTDIR':
      return 'is a file, or lies below one';
    default:
      return `can not be used: ${String(error)}`;
  }
}

/**
 * Writes up to this size bypass the thread pool. Copying them to the page cache takes microseconds, while the pool adds
 * about 0.1 ms. Syncs wait for the disk, so they always use the pool.
 */
const WRITTEN_AT_ONCE_MAX = 64 * 1024;

/**
 * Extending a file leaves a hole. The first sync of each block in it must also store the block's allocation, which takes
 * more writes to the disk. So a write of less than a block allocates the next blocks too, by filling them with zeros.
 */
const BLOCK_BYTES = 4096;
const ZEROS = new Uint8Array(16 * BLOCK_BYTES);

class OpenFile implements DiskFile {
  readonly #path: string;
  /** Undefined for a file in the background, which is new, and makes no synchronous call to write or close. */
  readonly #watched: WatchedPath | undefined;
  readonly #descriptor: number;
  #size: number;
  /** Nothing was written from here to the end of the file. */
  #holeStart: number;
  readonly #ofFolder: Operations;
  readonly #calls: FileCalls;
  /** The descriptor stays open after `close` until these operations have finished in the thread pool. */
  readonly #operations: Operations;
  #isClosed = false;

  constructor(
    path: string,
    descriptor: number,
    ofFolder: Operations,
    calls: FileCalls,
    { isInBackground = false } = {},
  ) {
    this.#calls = calls;
    this.#path = path;
    this.#watched = isInBackground ? undefined : new WatchedPath(path);
    this.#ofFolder = ofFolder;
    this.#operations = new Operations(path);
    this.#descriptor = descriptor;
    this.#size = isInBackground ? 0 : fs.fstatSync(this.#descriptor).size;
    this.#holeStart = this.#size;
  }

  get size(): number {
    return this.#size;
  }

  readAt(offset: number, length: number): Uint8Array {
    this.#operations.requireOpen();
    const bytes = Buffer.allocUnsafe(Math.max(0, Math.min(length, this.#size - offset)));
    let filled = 0;
    try {
      while (filled < bytes.length) {
        const count = fs.readSync(this.#descriptor, bytes, filled, bytes.length - filled, offset + filled);
        if (count === 0) break;
        filled += count;
      }
    } catch (error) {
      throw withPath(toError(error), this.#path);
    }
    countBuffered(filled);
    return bytes.subarray(0, filled);
  }

  write(offset: number, bytes: Uint8Array, done: Done): void {
    const finished = this.#begin(done);
    if (finished === undefined) return;
    countBuffered(bytes.length);
    if (this.#watched === undefined) return this.#writeFrom(offset, bytes, finished);
    const end = offset + bytes.length;
    const entersHole = end > this.#holeStart;
    if (entersHole) this.#holeStart = end;
    if (bytes.length <= WRITTEN_AT_ONCE_MAX) nextTick(finished, this.#writeNow(offset, bytes));
    else this.#writeFrom(offset, bytes, finished);
    if (entersHole && bytes.length < BLOCK_BYTES) this.#allocateAhead();
  }

  /** Changes neither size nor contents, so a failure is harmless. The write that needs the space will report it. */
  #allocateAhead(): void {
    const zeros = ZEROS.subarray(0, Math.max(0, this.#size - this.#holeStart));
    this.#writeNow(this.#holeStart, zeros);
    this.#holeStart += zeros.length;
  }

  /** @returns why it failed */
  #writeNow(offset: number, bytes: Uint8Array): Error | null {
    try {
      for (let at = 0; at < bytes.length;) {
        at += fs.writeSync(this.#descriptor, bytes, at, bytes.length - at, offset + at);
        this.#size = Math.max(this.#size, offset + at);
      }
      return null;
    } catch (error) {
      return toError(error, `${this.#path} can't be written`);
    }
  }

  /** Writes all bytes, continuing after a short write. */
  #writeFrom(offset: number, bytes: Uint8Array, finished: Done): void {
    this.#calls.write(this.#descriptor, bytes, 0, bytes.length, offset, (error, written) => {
      if (error) return finished(error);
      this.#size = Math.max(this.#size, offset + written);
      if (written === bytes.length) return finished(null);
      this.#writeFrom(offset + written, bytes.subarray(written), finished);
    });
  }

  /** Syncs the contents and the size. Access and modification times may be lost. */
  sync(done: Done): void {
    const finished = this.#begin(done);
    if (finished !== undefined) this.#calls.fdatasync(this.#descriptor, finished);
  }

  truncate(size: number, done: Done): void {
    const finished = this.#begin(done);
    if (finished === undefined) return;
    this.#calls.ftruncate(this.#descriptor, size, (error) => {
      if (error) return finished(error);
      this.#size = size;
      this.#holeStart = Math.min(this.#holeStart, size);
      finished(null);
    });
  }

  isGone(): boolean {
    return !this.#isClosed && this.#watched?.isGone(this.#descriptor) === true;
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    // A network file system may report a failed write only now.
    const closed: Done = (error) => this.#ofFolder.failNext(withPath(error, this.#path));
    this.#operations.close(() => {
      if (this.#watched === undefined) return this.#calls.close(this.#descriptor, closed);
      try {
        fs.closeSync(this.#descriptor);
      } catch (error) {
        closed(toError(error));
      }
    });
  }

  #begin(done: Done): Done | undefined {
    const finished = this.#ofFolder.begin((error) => done(withPath(error, this.#path)));
    return finished && this.#operations.begin(finished);
  }
}
