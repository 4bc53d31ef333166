import { existsSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import type { ServerConfig } from '../config/config.ts';
import type { RunLog } from '../ports.ts';
import type { ServerOptions } from '../server.ts';
import { StorageError } from '../storage/storage-error.ts';
import { FileDisk } from './file-disk.ts';
import { type FolderLock, lockFolder } from './folder-lock.ts';

/** Both folders hold the original's files in a folder of this name. */
export const versionFolder = (above: string): string => join(above, 'version-2');

export type DataFolderConfig = Pick<ServerConfig, 'dataDir' | 'dataLogDir' | 'createsFolders'>;

/** Where a server has its files, for as long as it runs. */
export interface OpenFolders {
  readonly disks: Pick<ServerOptions, 'logDisk' | 'snapshotDisk' | 'noteDisk'>;
  /** Lets other servers in, once nothing more can be written by this one. May be called twice. */
  close(): Promise<void>;
}

/** Folders of this machine, which no other server uses until they are closed. */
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
    // One folder may have several names. In the order of the real ones, so that two servers can't wait for each other.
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

/** `dataDir` itself. Only `version-2` in it has to be writable: undefined if it is not. */
function noteDiskOf({ dataDir }: DataFolderConfig): FileDisk | undefined {
  try {
    return new FileDisk(dataDir);
  } catch {
    return undefined;
  }
}

/** With `datadir.autocreate=false`, a folder that is missing is a disk that is not mounted. */
function requireFolder(folder: string): void {
  if (existsSync(folder)) return;
  throw new StorageError('FOLDER_UNUSABLE', 'the folder is missing, and datadir.autocreate is false', { file: folder });
}
