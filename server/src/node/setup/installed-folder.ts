/** A folder that `install.sh` has installed. Its server belongs to a unit of systemd. */
import { readFileSync, realpathSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { ToolError } from '../file-tools/tool-output.ts';
import { isRegularFile } from '../lock/pid-file.ts';

/** What the script writes into the file `member`. Installed machines keep it, so its format stays. */
export const memberLine = (id: number, serialNumber: string): string =>
  `server ${id} of ensemble ${serialNumber.slice(-8)}`;

const MEMBER_LINE = /^server \d+ of ensemble [\dA-F]{8}\n?$/;

/**
 * A server outside its unit would go on after `systemctl stop`.
 * @throws ToolError if this zoo.cfg belongs to an installed folder
 */
export function requireNoUnit(file: string | undefined, command: 'start' | 'restart'): void {
  if (file === undefined || !isRegularFile(file)) return;
  // The file may be a link into that folder, or out of it.
  const folders = [realpathSync.native(dirname(file)), dirname(realpathSync.native(file))];
  const mark = folders.map((folder) => join(folder, 'member')).find(hasMemberLine);
  if (mark === undefined) return;
  throw new ToolError(
    `systemd runs this server, so nothing is changed. Use: sudo systemctl ${command} zkserver\n` +
      `If no unit runs this folder, for example because it is a copy, remove ${mark}`,
  );
}

function hasMemberLine(file: string): boolean {
  try {
    return isRegularFile(file) && MEMBER_LINE.test(readFileSync(file, 'utf8'));
  } catch {
    // The script's file is readable for all.
    return false;
  }
}
