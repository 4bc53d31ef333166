/** How the server learns of its backups: another process checks them, and the time must outlast a restart. */
import { closeSync, existsSync, fchmodSync, openSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { codeOf } from 'zookeeper-protocol-ts/internal';
import type { Millis } from '../../ports.ts';

/** Has one line: the time of the newest checked backup, as in 2026-03-02T04:00:00.000Z. */
export const backupNoteIn = (dataDir: string): string => join(dataDir, 'last-backup');

/** @throws Error with a system code */
export function noteBackup(dataDir: string, wallMs: Millis): void {
  const note = backupNoteIn(dataDir);
  const unfinished = `${note}.tmp`;
  rmSync(unfinished, { force: true });
  const descriptor = openSync(unfinished, 'wx');
  try {
    // The server must be able to read what root has written, whatever the umask.
    fchmodSync(descriptor, 0o644);
    writeFileSync(descriptor, `${new Date(wallMs).toISOString()}\n`);
  } finally {
    closeSync(descriptor);
  }
  renameSync(unfinished, note);
}

/** Backups that fail from the first day on need a time too, or no alert would see them. @throws Error with a system code */
export function noteAttempt(dataDir: string): void {
  if (!existsSync(backupNoteIn(dataDir))) noteBackup(dataDir, 0);
}

/** 0 for a note that can't be read, which proves no backup. Undefined if `zkserver backup` has never run here. */
export async function lastBackupIn(dataDir: string): Promise<Millis | undefined> {
  try {
    return Date.parse((await readFile(backupNoteIn(dataDir), 'utf8')).trim()) || 0;
  } catch (error) {
    return /^(ENOENT|ENOTDIR)$/.test(String(codeOf(error))) ? undefined : 0;
  }
}
