import { readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { isAbsolute } from 'node:path';
import { codeOf } from 'zookeeper-protocol-ts/internal';

/**
 * The pid file that `zkserver start` writes for operators and scripts: `zookeeper_server.pid` in the data folder. It
 * holds a number without a newline, as with `zkServer.sh`.
 *
 * A crash, a full disk or a reboot can leave it empty or naming another process. The folder lock (`folder-lock.ts`)
 * therefore takes precedence.
 */
export class PidFile {
  readonly path: string;

  constructor(path: string) {
    this.path = path;
  }

  /** The number in it; undefined if there is none. */
  read(): number | undefined {
    if (!this.#isFile()) return undefined;
    let text: string;
    try {
      text = readFileSync(this.path, 'utf8').trim();
    } catch {
      // This user can't read the file.
      return undefined;
    }
    return /^[1-9]\d{0,9}$/.test(text) ? Number(text) : undefined;
  }

  /** @throws Error with a system code, after removing the partial file */
  write(pid: number): void {
    try {
      writeFileSync(this.path, String(pid));
    } catch (error) {
      this.remove();
      throw error;
    }
  }

  remove(): void {
    if (!this.#isFile()) return;
    try {
      rmSync(this.path, { force: true });
    } catch {
      // A stale file is harmless, because the pid is verified before use.
    }
  }

  /** The path may be a device such as /dev/null. A device must not be removed, and reading it may block for ever. */
  #isFile(): boolean {
    return isRegularFile(this.path);
  }
}

/** Also false for a missing or inaccessible path. */
export function isRegularFile(path: string): boolean {
  try {
    return statSync(path).isFile();
  } catch {
    return false;
  }
}

/** The command-line argument that identifies a server process. */
export const FOREGROUND = 'start-foreground';

/** Main class of Apache ZooKeeper's own server. */
const ORIGINAL = /^org\.apache\.zookeeper\.server\.(quorum\.QuorumPeerMain|ZooKeeperServerMain)$/;

/**
 * Whether a process is a server that was started with this zoo.cfg, by its command line. This finds servers that take
 * no folder lock, as Apache ZooKeeper's own. False where the system has no /proc.
 */
export function isServerOf(pid: number, zooCfg: string): boolean {
  try {
    const words = readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0');
    const command = words.findIndex((word) => word === FOREGROUND || ORIGINAL.test(word));
    const file = command === -1 ? '' : (words[command + 1] ?? '');
    if (file === '') return false;
    // As that process sees it: in another container the same path is another file.
    const theirs = statSync(isAbsolute(file) ? `/proc/${pid}/root${file}` : `/proc/${pid}/cwd/${file}`);
    const own = statSync(zooCfg);
    return theirs.ino === own.ino && theirs.dev === own.dev;
  } catch {
    // No such process, none that this user may look at, or a file that is gone.
    return false;
  }
}

/** Whether a process is running. A zombie doesn't count. */
export function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0);
  } catch (error) {
    // EPERM means that the process runs under another user.
    return codeOf(error) === 'EPERM';
  }
  try {
    return readFileSync(`/proc/${pid}/cmdline`).length > 0;
  } catch {
    // The system has no /proc, or the process has just ended. The next check will show that.
    return true;
  }
}
