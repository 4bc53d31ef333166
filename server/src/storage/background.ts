/** Asks a disk without blocking. A disk that never blocks has no `background`, and answers before these functions return. */
import { toError } from 'zookeeper-protocol-ts/internal';
import type { Answered, Disk, DiskFile, Listing, Space } from '../ports.ts';

/** Both folders, as they were a moment ago. */
export interface Listings {
  readonly logDisk: Listing;
  readonly snapshotDisk: Listing;
}

export function askSpace(disk: Disk, done: Answered<Space | undefined>): void {
  if (disk.background === undefined) done(attempt(() => disk.space?.()));
  else disk.background.space(done);
}

export function createFile(disk: Disk, name: string, done: Answered<DiskFile>): void {
  if (disk.background === undefined) done(attempt(() => disk.open(name)));
  else disk.background.create(name, done);
}

export function listFolders(folders: Record<keyof Listings, Disk>, done: Answered<Listings>): void {
  list(folders.snapshotDisk, (first) => {
    if ('error' in first) return done(first);
    const withLogs: Answered<Listing> = (logs) =>
      done('error' in logs ? logs : { result: { snapshotDisk: first.result, logDisk: logs.result } });
    if (folders.logDisk === folders.snapshotDisk) withLogs(first);
    else list(folders.logDisk, withLogs);
  });
}

function list(disk: Disk, done: Answered<Listing>): void {
  if (disk.background === undefined) done({ result: disk });
  else disk.background.list(done);
}

export function attempt<T>(call: () => T): Parameters<Answered<T>>[0] {
  try {
    return { result: call() };
  } catch (error) {
    return { error: toError(error) };
  }
}
