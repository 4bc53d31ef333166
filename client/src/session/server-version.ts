/**
 * Finds out whether the server of one connection bears a `sync` at any time. In Apache 3.9.0 to 3.9.3, a follower answers
 * one only after its snapshot, and hears nothing from its leader meanwhile. So all its sessions may expire (ZOOKEEPER-4858).
 *
 * No reply names a version, so this sends `srvr` on a connection of its own. Apache answers that whatever its whitelist
 * says. The answer is not kept for later connections, because an upgrade restarts the server.
 */
import type { Connection, ConnectionHandler } from './ports.ts';

/** Enough for the start of the first line, as in `Zookeeper version: 3.9.3-c26634f…`. */
const ANSWER_CHARACTERS = 32;
const VERSION = /^Zookeeper version: (\d+\.\d+\.\d+)\D/;
const STALLED_BY_SYNC = /^3\.9\.[0-3]$/;

export class ServerVersion {
  /** False while the version is unknown. */
  bearsSyncs = false;
  readonly #dial: (handler: ConnectionHandler) => Connection;
  #connection: Connection | undefined;

  /** @param dial opens another connection to the same server */
  constructor(dial: (handler: ConnectionHandler) => Connection) {
    this.#dial = dial;
  }

  /** Only the first call asks. A server that stays silent keeps the connection until {@link stop}. */
  ask(): void {
    let answer = '';
    this.#connection ??= this.#dial({
      onOpen: () => this.#connection?.write(Buffer.from('srvr')),
      onBytes: (bytes) => {
        answer += Buffer.from(bytes).toString('latin1');
        const version = VERSION.exec(answer)?.[1];
        this.bearsSyncs = version !== undefined && !STALLED_BY_SYNC.test(version);
        if (version !== undefined || answer.length >= ANSWER_CHARACTERS) this.stop();
      },
      onClose: () => undefined,
    });
  }

  stop(): void {
    this.#connection?.close();
  }
}
