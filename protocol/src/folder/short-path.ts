import { randomBytes } from 'node:crypto';
import { closeSync, openSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** The longest socket path that every system supports. Node silently truncates a longer one. */
const SOCKET_PATH_BYTES_MAX = 103;

const fitsSocket = (path: string): boolean => Buffer.byteLength(path) <= SOCKET_PATH_BYTES_MAX;

/** Gives a path to a socket that is short enough, and valid until the work is done. */
export async function withShortPath<T>(place: string, name: string, work: (path: string) => Promise<T>): Promise<T> {
  const path = join(place, name);
  if (fitsSocket(path)) return work(path);
  if (process.platform === 'linux') {
    const descriptor = openSync(place, 'r');
    try {
      return await work(`/proc/self/fd/${descriptor}/${name}`);
    } finally {
      closeSync(descriptor);
    }
  }
  const ticket = randomBytes(7).toString('hex');
  // On macOS, a user's temporary folder alone takes 48 bytes.
  const link = join(fitsSocket(join(tmpdir(), ticket, name)) ? tmpdir() : '/tmp', ticket);
  symlinkSync(place, link);
  try {
    return await work(join(link, name));
  } finally {
    rmSync(link);
  }
}
