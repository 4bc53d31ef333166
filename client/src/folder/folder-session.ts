/**
 * What a session does in a folder, beside its connection.
 *
 * It shows a **sign**: a socket on which its thread listens. The system closes that when the thread ends in any way, and
 * keeps it open for a frozen one. The host ends the session as soon as the sign refuses, and removes the file.
 *
 * What must always hold: a sign closes only when the session is over for this process. A missing sign proves nothing, so
 * the session then ends by its timeout.
 */
import { createServer, type Server, type Socket } from 'node:net';
import { KeeperState, type SessionId } from 'zookeeper-protocol-ts';
import { RunFolder, type RunName, toFolderPath, toSessionName } from 'zookeeper-protocol-ts/folder/internal';
import { FolderError, hasCode } from '../errors/errors.ts';
import { namesFolder } from '../session/connect-string.ts';
import type { SessionKey } from '../session/session-options.ts';
import type { SessionSign } from './session-sign.ts';

interface FolderSessionOptions {
  /** Whether the folders that the session reaches are this machine's. */
  readonly isLocal: boolean;
  report(error: FolderError): void;
  /** Ends the session for this process. */
  abandon(): void;
}

interface ShownSign {
  readonly run: RunFolder;
  readonly name: RunName;
  readonly listener: Server;
  /** The host keeps a connection, whose end makes it look again. */
  readonly peers: Set<Socket>;
}

export class FolderSession implements SessionSign {
  /** The folder of the latest connection. */
  #visited: { readonly folder: string; readonly id: string | undefined } | undefined;
  #sign: ShownSign | undefined;
  #showsSign = true;
  /** The failure that was reported in this outage. */
  #reported: string | undefined;
  readonly #options: FolderSessionOptions;

  constructor(options: FolderSessionOptions) {
    this.#options = options;
  }

  onState(state: KeeperState, server: string | undefined, session: SessionKey): void {
    if (server !== undefined && namesFolder(server) && this.#options.isLocal) this.#onConnected(server, session.id);
    else if (state !== KeeperState.Closed && this.#isGone()) this.#options.abandon();
  }

  /** @param server the folder's string */
  #onConnected(server: string, sessionId: SessionId): void {
    const folder = toFolderPath(server);
    this.#visited = { folder, id: idOf(folder) };
    this.#reported = undefined;
    if (this.#showsSign && this.#sign === undefined) this.#show(new RunFolder(folder), sessionId);
  }

  #show(run: RunFolder, sessionId: SessionId): void {
    const peers = new Set<Socket>();
    const listener = createServer((peer) => {
      peers.add(peer.unref().resume());
      // Its `close` follows each error.
      peer.on('error', () => undefined).on('close', () => peers.delete(peer));
    });
    // A connection could not be accepted: the sign is there all the same.
    listener.on('error', () => undefined).unref();
    const sign = { run, name: toSessionName('session', sessionId), listener, peers };
    this.#sign = sign;
    run
      .listen(sign.name, listener, () => this.#sign === sign)
      // As on a full disk. The session does without a sign until its next connection.
      .catch(() => this.#sign === sign && this.#closeSign());
  }

  /** A folder that can't be used is reported once for each reason. */
  onConnectionFailure(error: Error): void {
    if (!hasCode<FolderError>(error, 'FOLDER_UNUSABLE') || error.message === this.#reported) return;
    this.#reported = error.message;
    this.#options.report(error);
  }

  /** Whether the folder of the latest connection is gone, and the session with it. It says so once, and reports it. */
  #isGone(): boolean {
    const { folder, id } = this.#visited ?? {};
    if (folder === undefined || id === undefined || (idOf(folder) ?? id) === id) return false;
    this.#visited = undefined;
    this.#options.report(
      new FolderError(
        `the folder ${folder} was deleted or replaced while it was in use. Its locks have ended. If its data is gone, ` +
          'fencing tokens start again. Stop all processes before you delete or move a folder',
      ),
    );
    return true;
  }

  outlastProcess(): void {
    this.#showsSign = false;
    try {
      this.#sign?.run.remove(this.#sign.name);
    } catch {
      // A sign that stays must go on listening.
      return;
    }
    this.#closeSign();
  }

  /** If the server has not heard of the end, it sees it now. */
  onEnded(): void {
    this.#closeSign();
  }

  #closeSign(): void {
    this.#sign?.listener.close();
    for (const peer of this.#sign?.peers ?? []) peer.destroy();
    this.#sign = undefined;
  }
}

/** Empty if the folder is gone; undefined if it can't be read. */
function idOf(folder: string): string | undefined {
  try {
    return new RunFolder(folder).read('id') ?? '';
  } catch {
    // The next attempt to connect reports why.
    return undefined;
  }
}
