/**
 * `FOLDER/run`, where the processes that share a folder meet. Only its owner may enter it. Any version of these packages
 * may be the next host, so the names and their meanings must never change.
 *
 * | name         | what it is                                                                                      |
 * | ------------ | ----------------------------------------------------------------------------------------------- |
 * | `server`     | the address of the host's server                                                                |
 * | `session-ID` | an address on which the session's thread listens: its **sign**                                  |
 * | `absent-ID`  | the machine's monotonic time, in ms, since which no host has had a connection of that session   |
 * | `turn`       | the host lock, held by the process that starts a host                                           |
 * | `host`       | names that process, for messages                                                                |
 * | `id`         | random text, which tells this data from later data at the same path                             |
 * | `inode`      | the number of this folder's inode, which tells it from a copy                                   |
 *
 * An address is a Unix socket. On Windows, it is a file with the random name of a pipe.
 *
 * What must always hold: an address gets its name only when it listens. So one that refuses has lost its listener for good.
 */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { type Server, Socket } from 'node:net';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type SessionId, toSessionId } from '../ids.ts';
import { codeOf, toError } from '../thrown.ts';
import { patiently } from './held-files.ts';
import { withShortPath } from './short-path.ts';

type SessionName = `${'session' | 'absent'}-${string}`;
export type RunName = 'server' | 'turn' | 'host' | 'id' | 'inode' | SessionName;

export const toSessionName = (kind: 'session' | 'absent', id: SessionId): SessionName => `${kind}-${id.toString(16)}`;

/** The session that a file belongs to, also an unfinished one. */
export function sessionOf(name: string): SessionId | undefined {
  const digits = /^(?:session|absent)-([\da-f]{1,16})(?:\.new)?$/.exec(name)?.[1];
  return digits === undefined ? undefined : toSessionId(BigInt(`0x${digits}`));
}

const isWindows = process.platform === 'win32';

export class RunFolder {
  readonly path: string;

  constructor(folder: string) {
    this.path = join(folder, 'run');
  }

  pathOf(name: RunName): string {
    return join(this.path, name);
  }

  /** @returns undefined if there is no such file. @throws Error with a system code */
  read(name: RunName): string | undefined {
    try {
      return readFileSync(this.pathOf(name), 'utf8');
    } catch (error) {
      if (isMissing(error)) return undefined;
      throw error;
    }
  }

  remove(name: RunName): void {
    rmSync(this.pathOf(name), { force: true });
  }

  /**
   * Makes the server listen under this name, in place of any other. The name stays when the server closes.
   * @param isWanted is asked at the last moment
   * @throws Error with a system code
   */
  async listen(name: RunName, server: Server, isWanted: () => boolean = () => true): Promise<void> {
    const unnamed = `${this.pathOf(name)}.new`;
    // Exclusive: not held by the primary of a cluster.
    const listen = (path: string) =>
      once(server.listen({ path, exclusive: true, writableAll: !isWindows }), 'listening');
    rmSync(unnamed, { force: true });
    if (isWindows) {
      const pipe = `\\\\.\\pipe\\curator-ts-${randomBytes(16).toString('hex')}`;
      await listen(pipe);
      writeFileSync(unnamed, pipe);
    } else {
      await withShortPath(this.path, `${name}.new`, listen);
    }
    // On Windows, the processes that wait for a host read the former file again and again.
    await promisify(patiently)((done) => {
      try {
        if (isWanted()) renameSync(unnamed, this.pathOf(name));
        else rmSync(unnamed, { force: true });
      } catch (error) {
        return done(toError(error));
      }
      done(null);
    });
  }

  /**
   * Begins to connect the socket, which reports the outcome by its events.
   * @throws Error with a system code
   */
  async connect(name: RunName, socket: Socket): Promise<void> {
    const connect = async (path: string) => void (socket.destroyed || socket.connect({ path }));
    await (isWindows ? connect(readFileSync(this.pathOf(name), 'utf8')) : withShortPath(this.path, name, connect));
  }

  /**
   * Finds out whether somebody listens. The system accepts connections for a frozen process too.
   * @returns a connection that keeps no process alive; `busy` if too many wait there; `closed` also if the name is missing
   * @throws Error with a system code
   */
  async probe(name: RunName): Promise<Socket | 'busy' | 'closed'> {
    // Its `close` follows each error.
    const socket = new Socket().on('error', () => undefined).unref();
    try {
      await Promise.all([once(socket, 'connect'), this.connect(name, socket)]);
      return socket.resume();
    } catch (error) {
      socket.destroy();
      if (isMissing(error) || codeOf(error) === 'ECONNREFUSED') return 'closed';
      // A listener that is closing resets those that wait. Windows refuses a file that is being replaced.
      if (/^E(AGAIN|CONNRESET|TIMEDOUT|BUSY|PIPE)$/.test(String(codeOf(error)))) return 'busy';
      if (isWindows && codeOf(error) === 'EPERM') return 'busy';
      throw error;
    }
  }

  /** {@link probe}, for a caller that keeps no connection. */
  async stateOf(name: RunName): Promise<'listening' | 'busy' | 'closed'> {
    const found = await this.probe(name);
    if (typeof found === 'string') return found;
    found.destroy();
    return 'listening';
  }
}

const isMissing = (error: unknown): boolean => codeOf(error) === 'ENOENT' || codeOf(error) === 'ENOTDIR';
