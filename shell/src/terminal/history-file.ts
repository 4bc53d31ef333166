/**
 * Stores the command history, one command per line and newest last, in a file that only its owner can read. File errors
 * are ignored: the shell then has no history.
 */
import { appendFileSync, chmodSync, readFileSync, realpathSync, renameSync, statSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { codeOf } from 'zookeeper-protocol-ts/internal';

/** How many lines are kept. The file may grow to twice as many before it is cut. */
const LINES_MAX = 5000;

const FOR_OWNER = 0o600;

export class HistoryFile {
  readonly #path: string;
  /** Newest first. */
  readonly lines: readonly string[];

  constructor(path: string) {
    this.#path = path;
    this.lines = path === '' ? [] : (attempt(() => read(path)) ?? []);
  }

  /**
   * Adds a line, unless it may hold a password, or begins with a space: the sign for "don't keep this" in the shells.
   */
  add(line: string): void {
    if (this.#path === '' || line.startsWith(' ') || mayHavePassword(line)) return;
    attempt(() => appendFileSync(this.#path, `${line}\n`, { mode: FOR_OWNER }));
  }
}

/** `ZKCLI_HISTFILE`, or a file in the home folder. An empty name means none. */
export const historyPath = (env: NodeJS.ProcessEnv = process.env): string =>
  env.ZKCLI_HISTFILE ?? attempt(() => join(homedir(), '.zkcli_history')) ?? '';

/**
 * `addauth digest user:password`, also where it is mistyped; and the hashes of passwords in ACLs, which can be guessed.
 */
export const mayHavePassword = (line: string): boolean =>
  /^\s*\S*auth/i.test(line) || /(^|[\s"',])digest([\s:"']|$)/i.test(line);

function read(path: string): string[] {
  const stat = statSync(path);
  // Somebody may have put /dev/null in its place.
  if (!stat.isFile()) return [];
  if ((stat.mode & 0o077) !== 0) chmodSync(path, FOR_OWNER);
  const lines = readFileSync(path, 'utf8')
    .split('\n')
    .filter((line) => line !== '');
  if (lines.length > 2 * LINES_MAX) replace(realpathSync(path), lines.slice(-LINES_MAX));
  return lines.slice(-LINES_MAX).reverse();
}

/** In one step: another shell may add a line at the same time. */
function replace(path: string, lines: readonly string[]): void {
  const next = `${path}.${process.pid}`;
  writeFileSync(next, lines.map((line) => `${line}\n`).join(''), { mode: FOR_OWNER });
  renameSync(next, path);
}

/** What `work` returns, or undefined where the file system refuses. */
function attempt<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch (error) {
    if (codeOf(error) !== undefined) return undefined;
    throw error;
  }
}
