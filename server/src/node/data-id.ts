/**
 * The file `version-2/data-id` has random text, which tells this data from other data, and from later data at the same
 * path. Only the rotation of backups reads it. Apache ZooKeeper ignores it.
 */
import { createHash, randomUUID } from 'node:crypto';
import { readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const dataIdFileIn = (versionFolder: string): string => join(versionFolder, 'data-id');

/**
 * What marks the backups of this data. The path counts too, because a copy of a folder has the same id.
 * @returns undefined if there is no id, or it can't be read
 */
export function readDataMark(versionFolder: string): string | undefined {
  try {
    const id = readFileSync(dataIdFileIn(versionFolder), 'utf8').trim();
    const text = `${id} ${realpathSync(versionFolder)}`;
    return id === '' ? undefined : createHash('sha256').update(text).digest('hex').slice(0, 16);
  } catch {
    return undefined;
  }
}

/** A mark becomes part of a file's name, so check one that comes from outside. */
export const isDataMark = (text: string): boolean => /^[\da-f]{16}$/.test(text);

/** Call it while the folder is locked. */
export function renewDataId(versionFolder: string, mode: number): void {
  try {
    rmSync(dataIdFileIn(versionFolder), { force: true });
    writeFileSync(dataIdFileIn(versionFolder), `${randomUUID()}\n`, { mode });
  } catch {
    // The disk is full. Backups are kept until a later start has written an id.
  }
}
