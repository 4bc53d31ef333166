import type { StatsFs } from 'node:fs';
import { lstat, open, readdir, stat, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { toError } from 'zookeeper-protocol-ts/internal';
import type { Answered, BackgroundDisk, DiskFile, Listing, Space } from '../ports.ts';
import { isPurged } from '../storage/retention.ts';
import { snapshotsIn } from '../storage/snapshot-format.ts';
import { inTurn } from './in-turn.ts';
import { nextTick } from './time/real-timers.ts';

/** So many bytes at each end of a snapshot show whether it looks whole. */
const END_BYTES = 32;

interface Listed {
  readonly usedBytes: number;
  readonly file: ReturnType<Listing['open']> | undefined;
}

/** Reads a folder in Node's thread pool. */
export class BackgroundFolder implements BackgroundDisk {
  readonly #folder: string;
  readonly #create: (name: string) => Promise<DiskFile>;

  constructor(folder: string, create: (name: string) => Promise<DiskFile>) {
    this.#folder = folder;
    this.#create = create;
  }

  space(done: Answered<Space | undefined>): void {
    answer(inTurn(this.#folder, () => statfs(this.#folder)).then(toSpace), done);
  }

  list(done: Answered<Listing>): void {
    answer(this.#list(), done);
  }

  create(name: string, done: Answered<DiskFile>): void {
    answer(
      inTurn(this.#folder, () => this.#create(name)),
      done,
    );
  }

  async #list(): Promise<Listing> {
    const files = new Map<string, Listed>();
    for (const name of (await inTurn(this.#folder, () => readdir(this.#folder))).sort()) {
      try {
        const listed = await inTurn(this.#folder, () => this.#look(name));
        if (listed !== undefined) files.set(name, listed);
      } catch (error) {
        if (!isPurged(error)) throw error;
      }
    }
    return {
      list: () => [...files.keys()],
      usedBy: (name) => files.get(name)?.usedBytes,
      open: (name) => files.get(name)?.file ?? { size: 0, readAt: () => new Uint8Array(), close: () => undefined },
    };
  }

  /** Undefined for anything but a file, or a link to one. */
  async #look(name: string): Promise<Listed | undefined> {
    const path = join(this.#folder, name);
    const entry = await lstat(path);
    const target = entry.isSymbolicLink() ? await stat(path).catch(() => undefined) : entry;
    if (!target?.isFile()) return undefined;
    const file = snapshotsIn([name]).length > 0 ? await readEnds(path, target.size) : undefined;
    return { usedBytes: entry.blocks * 512, file };
  }
}

/** Some file systems in user space report no size. */
export const toSpace = ({ blocks, bavail, bsize }: StatsFs): Space | undefined =>
  blocks === 0 ? undefined : { totalBytes: blocks * bsize, freeBytes: bavail * bsize };

async function readEnds(path: string, size: number): Promise<Listed['file']> {
  const length = Math.min(size, END_BYTES);
  const [head, tail] = [Buffer.alloc(length), Buffer.alloc(length)];
  await using file = await open(path, 'r');
  await file.read(head, 0, length, 0);
  await file.read(tail, 0, length, size - length);
  const readAt = (offset: number, count: number): Uint8Array =>
    (offset === 0 ? head : tail.subarray(offset - (size - length))).subarray(0, count);
  return { size, readAt, close: () => undefined };
}

/** Calls `done` outside of the promise, as every other callback of a disk. */
function answer<T>(work: Promise<T>, done: Answered<T>): void {
  work.then(
    (result) => nextTick(done, { result }),
    (error: unknown) => nextTick(done, { error: toError(error) }),
  );
}
