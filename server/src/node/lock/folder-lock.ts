import { createHash } from 'node:crypto';
import { existsSync, realpathSync, statSync } from 'node:fs';
import { codeOf, toError } from 'zookeeper-protocol-ts/internal';
import type { Millis, RunLog } from '../../ports.ts';
import { StorageError } from '../../storage/storage-error.ts';
import { SystemClock } from '../time/system-clock.ts';
import { FolderSockets, type OtherSocket } from './folder-sockets.ts';
import { describeFolderUser, isOfThisHost, newFolderUserName, parseFolderUser } from './folder-user.ts';
import { connectLocally, listenLocally } from './local-socket.ts';

/**
 * Keeps a second server out of a data folder. The holder listens on a socket there, whose name identifies the process.
 * Containers that share the volume see the socket too. After a crash the socket refuses connections, and the next start
 * removes it. A frozen server keeps its lock.
 *
 * Invariant: each process creates its own socket before it looks for others. If two start together, at least one sees
 * the other, so they never both continue. The one with the later name yields, and the other checks again.
 *
 * Windows and some file systems have no socket files. There the lock is a machine-wide address that only one process
 * can bind. That fallback doesn't detect servers in other containers.
 */
export interface FolderLock {
  /** Releases the lock. May be called twice. */
  release(): Promise<void>;
}

export interface FolderLockOptions {
  readonly runLog: RunLog;
  /** How long to wait for a server that is closing. Default: 5 s. */
  readonly waitMs?: Millis;
}

const WAIT_MS: Millis = 5000;

/**
 * @param folder exists, and holds the files that only one server may write
 * @returns when this process alone uses the folder
 * @throws StorageError FOLDER_IN_USE if another process still uses it after the wait
 */
export async function lockFolder(folder: string, options: FolderLockOptions): Promise<FolderLock> {
  const others = new Others(folder, options);
  const address = machineAddress(folder);
  if (process.platform === 'win32') return lockAddress(address, others);
  const sockets = new FolderSockets(folder);
  try {
    const lock = await lockSockets(sockets, others);
    warnOfOtherHosts(folder, sockets.removed, options.runLog);
    return lock;
  } catch (error) {
    if (error instanceof StorageError) throw error;
    // The file system is full or has no sockets. Other processes may still have created theirs.
    for (let other = await sockets.earliest(); other !== undefined; other = await sockets.earliest()) {
      await others.wait(other);
    }
    const reason = toError(error).message;
    options.runLog.warn(`${folder}: servers of other containers are not kept out of this folder: ${reason}`);
    return hasMachineAddresses ? lockAddress(address, others) : { release: () => Promise.resolve() };
  }
}

/** A socket only shows whether a local process is alive. A process on another machine may still be running. */
function warnOfOtherHosts(folder: string, ended: readonly string[], runLog: RunLog): void {
  for (const name of ended) {
    const user = parseFolderUser(name);
    if (user === undefined || isOfThisHost(user)) continue;
    const what = `process ${user.pid} on host ${user.host} has not closed this folder`;
    runLog.warn(`${folder}: ${what}: if that is another machine, make sure that its server has ended`);
  }
}

/** The process that uses a folder now; undefined if none does. Its connection has to be closed. */
export async function whoUses(folder: string): Promise<OtherSocket | undefined> {
  if (!existsSync(folder)) return undefined;
  const other = process.platform === 'win32' ? undefined : await new FolderSockets(folder).earliest();
  if (other !== undefined || !hasMachineAddresses) return other;
  const peer = await connectLocally(machineAddress(folder));
  return peer && { name: await peer.greeting(), peer };
}

async function lockSockets(sockets: FolderSockets, others: Others): Promise<FolderLock> {
  let own = await sockets.show();
  try {
    for (;;) {
      const other = await sockets.earliest(own.name);
      if (other === undefined) return own;
      const givesWay = other.name < own.name;
      if (givesWay) await own.release();
      await others.wait(other);
      if (givesWay) own = await sockets.show();
    }
  } catch (error) {
    await own.release();
    throw error;
  }
}

/** Binds a machine-wide address, such as a Windows named pipe. */
export async function lockAddress(address: string, others: Others): Promise<FolderLock> {
  const name = newFolderUserName();
  for (;;) {
    try {
      const listener = await listenLocally(address, name);
      return { release: () => listener.close() };
    } catch (error) {
      if (codeOf(error) !== 'EADDRINUSE') throw error;
    }
    const peer = await connectLocally(address);
    await others.wait(peer && { name: await peer.greeting(), peer });
  }
}

/** Named pipes, and the abstract sockets of Linux: they vanish with their process. */
const hasMachineAddresses = process.platform === 'win32' || process.platform === 'linux';

/** A named pipe or Linux abstract socket that is unique to the folder, whichever path leads to it. */
export function machineAddress(folder: string, platform: NodeJS.Platform = process.platform): string {
  const { dev, ino } = statSync(folder, { bigint: true });
  const identity = ino === 0n ? realpathSync.native(folder).toLowerCase() : `${dev}:${ino}`;
  const name = `zookeeper-data-${createHash('sha256').update(identity).digest('hex').slice(0, 32)}`;
  return platform === 'win32' ? `\\\\.\\pipe\\${name}` : `\0${name}`;
}

/** The retry interval for an address that is in use but accepts no connection. */
const AGAIN_MS: Millis = 20;

/** Waits for other processes to release a folder, with one overall deadline. */
export class Others {
  readonly #folder: string;
  readonly #runLog: RunLog;
  readonly #clock = new SystemClock();
  readonly #deadline: Millis;
  #isReported = false;

  constructor(folder: string, { runLog, waitMs = WAIT_MS }: FolderLockOptions) {
    this.#folder = folder;
    this.#runLog = runLog;
    this.#deadline = this.#clock.now() + waitMs;
  }

  /** @throws StorageError FOLDER_IN_USE when the time is over */
  async wait(other: OtherSocket | undefined): Promise<void> {
    const user = describeFolderUser(other && parseFolderUser(other.name));
    if (!this.#isReported) this.#runLog.info(`${this.#folder}: waiting for ${user} to leave the folder`);
    this.#isReported = true;
    const remainingMs = this.#deadline - this.#clock.now();
    const hasEnded = await (other?.peer.hasEndedWithin(remainingMs) ?? this.#pause(remainingMs));
    other?.peer.close();
    if (hasEnded) return;
    throw new StorageError('FOLDER_IN_USE', `the folder is in use by ${user}`, { file: this.#folder });
  }

  async #pause(remainingMs: Millis): Promise<boolean> {
    await new Promise<void>((resolve) => this.#clock.setAlarm(this.#clock.now() + AGAIN_MS, resolve));
    return remainingMs > 0;
  }
}
