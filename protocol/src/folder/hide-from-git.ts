import { appendFileSync, lstatSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** What a server or a host keeps in a data folder. Build tools, such as Tailwind, die at a socket that Git doesn't ignore. */
const DATA_FILES = [
  '/last-backup',
  '/txnlog-location',
  '/in-use.*',
  '/run/',
  '/session-secret*',
  '/version-2/',
  '/zkserver-rescue-*',
  '/zookeeper_server.*',
];

const HEADER = "# Written by curator-ts: its data, its secret, and sockets that other tools can't read.";

/**
 * Adds the patterns that the folder's `.gitignore` lacks. A failure is ignored, because nothing of ours needs that file.
 * @param patterns only our own files, because the folder may have others
 */
export function hideFromGit(folder: string, patterns: readonly string[] = DATA_FILES): void {
  const file = join(folder, '.gitignore');
  let isNew = false;
  try {
    const found = lstatSync(file, { throwIfNoEntry: false });
    isNew = found === undefined;
    if (isNew) writeFileSync(file, textOf(['/.gitignore', ...patterns]), { flag: 'wx' });
    // Git follows no link.
    if (!found?.isFile()) return;
    const lines = readFileSync(file, 'utf8').split(/\r?\n/);
    const missing = patterns.filter((pattern) => ![pattern, '*', '/*'].some((each) => lines.includes(each)));
    if (missing.length > 0) appendFileSync(file, `\n${textOf(missing)}`);
  } catch (error) {
    // A full disk leaves an empty file, which would pass for the user's.
    if (isNew && Reflect.get(Object(error), 'syscall') === 'write') rmSync(file, { force: true });
  }
}

const textOf = (patterns: readonly string[]): string => `${[HEADER, ...patterns].join('\n')}\n`;
