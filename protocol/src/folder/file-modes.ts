/**
 * Data files hold protected znodes and password hashes, so they are for their owner only. The exception is a group that may
 * write, as under the umask 002: platforms that change the user id rely on it.
 */
import { chmodSync, fchmodSync, fstatSync, statSync } from 'node:fs';

/** What to ask for. The result shows whether the umask lets the group write, and {@link keepPrivate} does the rest. */
export const DATA_FILE_MODE = 0o660;
export const DATA_FOLDER_MODE = 0o770;

const GROUP_WRITES = 0o020;

/**
 * Closes a file or a folder to other users, and to a group that may not write it. Devices and pipes stay as they are.
 * @param target a path or a descriptor
 * @returns the mode for new files that belong with it
 */
export function keepPrivate(target: string | number): number {
  let closed = 0o007;
  try {
    const stats = typeof target === 'number' ? fstatSync(target) : statSync(target);
    if ((stats.mode & GROUP_WRITES) === 0) closed = 0o077;
    const isOpen = process.platform !== 'win32' && (stats.isFile() || stats.isDirectory()) && stats.mode & closed;
    const mode = stats.mode & 0o7777 & ~closed;
    if (isOpen && typeof target === 'number') fchmodSync(target, mode);
    if (isOpen && typeof target === 'string') chmodSync(target, mode);
  } catch {
    // It is missing, it belongs to another user, or its file system has no modes.
  }
  return DATA_FILE_MODE & ~closed;
}
