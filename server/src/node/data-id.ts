/**
 * The file `version-2/data-id` has random text, which tells this data from other data, and from later data at the same
 * path. Only the rotation of backups reads it. Apache ZooKeeper ignores it.
 */
import { randomUUID } from 'node:crypto';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

export const dataIdFileIn = (versionFolder: string): string => join(versionFolder, 'data-id');

/** @returns undefined if there is none, or it can't be read */
export function readDataId(versionFolder: string): string | undefined {
  try {
    return readFileSync(dataIdFileIn(versionFolder), 'utf8').trim() || undefined;
  } catch {
    return undefined;
  }
}

/** Call it while the folder is locked. */
export function renewDataId(versionFolder: string, mode: number): void {
  try {
    rmSync(dataIdFileIn(versionFolder), { force: true });
    writeFileSync(dataIdFileIn(versionFolder), `${randomUUID()}\n`, { mode });
  } catch {
    // The disk is full. Backups are kept until a later start has written an id.
  }
}
