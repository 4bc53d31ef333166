/**
 * The right to start the host of a folder. It keeps the other processes from starting needless threads.
 *
 * On Windows and macOS, it is a file that the system lets only one process open, and the host keeps it to its end. It then
 * also backs up the server's lock of the folder: a pipe is unknown in other containers, and on macOS a frozen process's
 * socket refuses connections when too many wait. Elsewhere it is a socket, and two processes may get it in a rare race.
 */
import { once } from 'node:events';
import { closeSync, constants, openSync } from 'node:fs';
import { createServer } from 'node:net';
import { type RunFolder, withShortPath } from 'zookeeper-protocol-ts/folder/internal';
import { codeOf } from 'zookeeper-protocol-ts/internal';

export interface HostLock {
  onServing(): void;
  /** Call it once. */
  release(): void;
}

/** libuv's `UV_FS_O_EXLOCK`, which Node does not name; on macOS with `O_NONBLOCK`. */
const EXCLUSIVE_FLAGS: Partial<Record<NodeJS.Platform, number>> = { win32: 0x1000_0000, darwin: 0x20 | 0x4 };

/** @returns undefined if another process has it. @throws Error with a system code */
export async function takeHostLock(run: RunFolder): Promise<HostLock | undefined> {
  const flags = EXCLUSIVE_FLAGS[process.platform];
  return flags === undefined ? takeSocket(run) : takeFile(run, flags);
}

function takeFile(run: RunFolder, flags: number): HostLock | undefined {
  try {
    const descriptor = openSync(run.pathOf('turn'), constants.O_RDWR | constants.O_CREAT | flags, 0o600);
    return { onServing: () => undefined, release: () => closeSync(descriptor) };
  } catch (error) {
    if (codeOf(error) === 'EBUSY' || codeOf(error) === 'EAGAIN') return undefined;
    throw error;
  }
}

async function takeSocket(run: RunFolder): Promise<HostLock | undefined> {
  // A connection could not be accepted: the socket is held all the same.
  const listener = createServer((peer) => peer.destroy()).on('error', () => undefined);
  try {
    // Exclusive: not held by the primary of a cluster.
    await withShortPath(run.path, 'turn', (path) => once(listener.listen({ path, exclusive: true }), 'listening'));
  } catch (error) {
    if (codeOf(error) !== 'EADDRINUSE') throw error;
    if ((await run.stateOf('turn')) === 'closed') run.remove('turn');
    return undefined;
  }
  listener.unref();
  // Node removes the socket. One with a long path stays, like that of a killed process, until somebody wants the host lock.
  const release = (): void => void listener.close();
  return { onServing: release, release };
}
