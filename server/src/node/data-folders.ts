import { existsSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import type { ServerConfig } from '../config/config.ts';
import type { RunLog } from '../ports.ts';
import type { ServerOptions } from '../server.ts';
import { StorageError } from '../storage/storage-error.ts';
import { FileDisk } from './file-disk.ts';
import { type FolderLock, lockFolder } from './folder-lock.ts';

/** `dataDir` and `dataLogDir` keep their files in this subfolder, as in Apache ZooKeeper. */
export const versionFolder = (above: string): string => join(above, 'version-2');

export type DataFolderConfig = Pick<ServerConfig, 'dataDir' | 'dataLogDir' | 'createsFolders'>;

/** The data folders of a running server. */
export interface OpenFolders {
  readonly disks: Pick<ServerOptions, 'logDisk' | 'snapshotDisk' | 'noteDisk'>;
  /** Waits for outstanding writes, then unlocks the folders. May be called twice. */
  close(): Promise<void>;
}

/** Data folders on the file system, locked against other servers until they are closed. */
export class DataFolders implements OpenFolders {
  readonly disks: OpenFolders['disks'];
  readonly #opened: readonly FileDisk[];
  readonly #locks: readonly FolderLock[];

  private constructor(disks: DataFolders['disks'], opened: readonly FileDisk[], locks: readonly FolderLock[]) {
    this.disks = disks;
    this.#opened = opened;
    this.#locks = locks;
  }

  /** @throws StorageError when a folder can't be used, or another server uses it */
  static async open(config: DataFolderConfig, runLog: RunLog): Promise<DataFolders> {
    const names = [config.dataLogDir, config.dataDir].map(versionFolder);
    if (!config.createsFolders) names.forEach(requireFolder);
    const [logDisk, snapshotDisk] = names.map((name) => new FileDisk(name)) as [FileDisk, FileDisk];
    // One folder may have several names. Lock in the order of the real paths, so that two servers can't deadlock.
    const folders = [...new Set(names.map((name) => realpathSync(name)))].sort();
    const locks: FolderLock[] = [];
    try {
      for (const folder of folders) locks.push(await lockFolder(folder, { runLog }));
    } catch (error) {
      for (const lock of locks) await lock.release();
      throw error;
    }
    const noteDisk = noteDiskOf(config);
    const disks = {
      ...{ logDisk, snapshotDisk: folders.length === 1 ? logDisk : snapshotDisk },
      ...(noteDisk === undefined ? {} : { noteDisk }),
    };
    return new DataFolders(disks, [logDisk, snapshotDisk, ...(noteDisk === undefined ? [] : [noteDisk])], locks);
  }

  async close(): Promise<void> {
    await Promise.all(this.#opened.map((disk) => disk.close()));
    await Promise.all(this.#locks.map((lock) => lock.release()));
  }
}

/** Opens `dataDir` itself, or returns undefined if it isn't writable. Only `version-2` has to be. */
function noteDiskOf({ dataDir }: DataFolderConfig): FileDisk | undefined {
  try {
    return new FileDisk(dataDir);
  } catch {
    return undefined;
  }
}

/** With `datadir.autocreate=false`, a missing folder is an error, because its disk may not be mounted. */
function requireFolder(folder: string): void {
  if (existsSync(folder)) return;
  throw new StorageError('FOLDER_UNUSABLE', 'the folder is missing, and datadir.autocreate is false', { file: folder });
}
