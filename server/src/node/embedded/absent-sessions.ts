/**
 * Ends the sessions of a folder whose clients will not come back. `protocol/src/folder/run-folder.ts` lists the files.
 *
 * What must always hold: a session ends here only if its sign is there and refuses connections, or if no host has had a
 * connection of it for its whole timeout. In a copy of its folder, it gets 40 s at most. A closed connection proves nothing.
 */
import { existsSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { SessionId } from 'zookeeper-protocol-ts';
import { type RunFolder, sessionOf, toSessionName } from 'zookeeper-protocol-ts/folder/internal';
import type { Millis } from '../../ports.ts';
import type { Server } from '../../server.ts';

/** All processes of a machine share this clock, and nobody sets it. */
const machineMs = (): Millis => Number(process.hrtime.bigint() / 1_000_000n);

/** The usual timeout on a server. Only a program that has the session's password can resume it in a copy. */
const IN_COPY_MS: Millis = 40_000;

export class AbsentSessions {
  readonly #run: RunFolder;
  readonly #server: Pick<Server, 'database' | 'expireSession'>;
  /** The sessions that have not connected to this host, and when they left the earlier ones at the latest. */
  readonly #absentSince = new Map<SessionId, Millis>();
  /** The sessions whose signs this host is connected to, and what ends each connection. */
  readonly #followed = new Map<SessionId, () => void>();
  /** The sessions whose signs could not be tried. */
  readonly #unclear = new Set<SessionId>();
  #isClosed = false;

  constructor(run: RunFolder, server: Pick<Server, 'database' | 'expireSession'>) {
    this.#run = run;
    this.#server = server;
  }

  /** Must be done before the first client gets in. A script that only tries a lock would otherwise meet its dead holder. */
  async takeOver(): Promise<void> {
    const ids = [...this.#server.database.sessions.keys()];
    const isCopy = this.#isCopy();
    for (const [id, timeoutMs] of this.#server.database.sessions)
      this.#absentSince.set(id, this.#markAbsent(id, isCopy ? Math.max(0, timeoutMs - IN_COPY_MS) : 0));
    await Promise.all(ids.map((id) => this.#follow(id)));
    this.look();
  }

  /** Tools such as `tar` leave sockets out. So no sign in a copy would show that its process has died. */
  #isCopy(): boolean {
    try {
      const [noted, inode] = [this.#run.read('inode'), `${statSync(this.#run.path, { bigint: true }).ino}`];
      if (noted !== inode) writeFileSync(this.#run.pathOf('inode'), inode);
      return Boolean(noted) && noted !== inode;
    } catch {
      // As on a full disk. The sessions then wait for their timeouts.
      return false;
    }
  }

  #isShown(id: SessionId): boolean {
    return existsSync(this.#run.pathOf(toSessionName('session', id)));
  }

  /**
   * Each host gives a session its whole timeout again. Under short-lived hosts, only this file lets it expire.
   * @param spentMs how much of its timeout counts as over
   */
  #markAbsent(id: SessionId, spentMs: Millis): Millis {
    const [name, now] = [toSessionName('absent', id), machineMs() - spentMs];
    try {
      const since = spentMs === 0 && this.#run.read(name);
      if (since) return Number(since);
      writeFileSync(this.#run.pathOf(name), String(now));
    } catch {
      // As on a full disk. The time counts from now.
    }
    return now;
  }

  /** Must be called before the handshake is answered, because the client counts its lease from that. */
  onReturned(id: SessionId): void {
    if (!this.#absentSince.has(id)) return;
    this.#run.remove(toSessionName('absent', id));
    this.#absentSince.delete(id);
  }

  onDisconnected(id: SessionId): void {
    if (this.#server.database.sessions.has(id)) void this.#follow(id);
    else this.#removeFile(toSessionName('session', id));
  }

  /** Call it several times a second. */
  look(): void {
    const now = machineMs();
    for (const [id, since] of this.#absentSince) {
      const timeoutMs = this.#server.database.sessions.get(id);
      // A time in the future is from before the machine's restart.
      if (timeoutMs === undefined) this.#absentSince.delete(id);
      else if (Math.abs(now - since) > timeoutMs) this.#server.expireSession(id);
    }
    for (const id of [...this.#unclear]) void this.#follow(id);
  }

  /** Removes the files of the sessions that have ended. @throws Error with a system code */
  sweep(): void {
    for (const name of readdirSync(this.#run.path)) {
      const id = sessionOf(name);
      if (id !== undefined && !this.#server.database.sessions.has(id)) this.#removeFile(name);
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const leave of this.#followed.values()) leave();
  }

  /** Keeps one connection to the sign, and tries it again when that ends. Never rejects. */
  async #follow(id: SessionId): Promise<void> {
    this.#unclear.delete(id);
    if (this.#followed.has(id) || this.#isClosed || !this.#server.database.sessions.has(id)) return;
    if (!this.#isShown(id)) return;
    this.#followed.set(id, () => undefined);
    const found = await this.#run.probe(toSessionName('session', id)).catch(() => 'busy' as const);
    if (typeof found !== 'string') {
      this.#followed.set(id, () => found.destroy());
      found.once('close', () => this.#followed.delete(id) && this.#follow(id));
      if (this.#isClosed) found.destroy();
      return;
    }
    this.#followed.delete(id);
    if (found === 'busy') this.#unclear.add(id);
    // A session that is to outlast its process removes the sign before it closes it.
    else if (this.#isShown(id)) this.#server.expireSession(id);
  }

  #removeFile(name: string): void {
    try {
      rmSync(join(this.#run.path, name), { force: true });
    } catch {
      // It harms nobody, and the next sweep tries again.
    }
  }
}
