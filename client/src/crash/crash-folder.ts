/**
 * One session's part in the option `crashFolder`: it shows its sign, and closes the sessions of processes that have died.
 * Decision 25 has the reasons.
 *
 * The signs form a ring, in the order of their names. A session keeps connections to the next four living ones. It looks again
 * when one of these ends, or when a newcomer connects. A newcomer tries each sign once.
 *
 * What must always hold:
 * - A listener closes only when the session is over for this process, also that of a lost sign. Its file may lie elsewhere.
 * - A dead session is tried by one process, and by a second if that one dies or fails. Each handshake renews it, so
 *   repeated failures would keep it alive.
 * - Only a first look connects to a sign that it won't follow. Each connection makes its owner look, so the looks would
 *   never end otherwise.
 * - No failure reaches the program, except that of `outlastProcess`. The session timeout decides, as without the option.
 */
import { createRequire } from 'node:module';
import { createServer, type Server, type Socket } from 'node:net';
import timers from 'node:timers';
import { KeeperState } from 'zookeeper-protocol-ts';
import { FolderError } from '../errors/errors.ts';
import { messageOf } from '../errors/failure.ts';
import type { SessionSign } from '../folder/session-sign.ts';
import type { SessionKey } from '../session/session-options.ts';
import { systemClock } from '../transport/tcp-transport.ts';
import type { CrashOption } from './crash-option.ts';
import { Signs, TRY_MS } from './signs.ts';

/** Taken when this file is loaded, so that a test's fake timers don't stop the client. */
const { setTimeout, clearTimeout } = timers;

/** Between looks. A process without free descriptors hangs up on each connection, and must not keep us busy. */
const PAUSE_MS = 25;
/** So many living sessions see each death, and one of them is enough. */
const FOLLOWED = 4;
/** Both tries, with some time to spare. */
const CLOSING_MS_MAX = 2.5 * TRY_MS;
/** So often a session checks that its sign is still there. */
const CHECK_MS = 10_000;

const CONSEQUENCE = 'so after a crash, a successor waits for the session timeout';

const pause = (): Promise<void> => new Promise((resolve) => setTimeout(resolve, PAUSE_MS).unref());

/** To Deno, a standard `Worker` is a main thread. */
const isMainThread = (): boolean =>
  createRequire('/')('node:worker_threads').isMainThread && !('WorkerGlobalScope' in globalThis);

export interface CrashFolderOptions extends CrashOption {
  /** Only clients that name the same servers meet. */
  servers(): readonly string[];
  /** Whether this session is connected to a server with a quorum. */
  canClose(): boolean;
  /** Resolves to whether the session is known to be over. Never rejects. */
  close(dead: SessionKey): Promise<boolean>;
  /** Lets this session's server catch up with its leader. */
  sync(): Promise<unknown>;
  warn(line: string): void;
}

export class CrashFolder implements SessionSign {
  firstLook: Promise<void> | undefined;
  readonly #options: CrashFolderOptions;
  readonly #startedAt = systemClock.now();
  readonly #listeners: Server[] = [];
  #check: NodeJS.Timeout | undefined;
  /** In both directions. */
  readonly #connections = new Set<Socket>();
  /** The name of a sign → the connection to it. */
  readonly #followed = new Map<string, Socket>();
  /** The name of a dead sign → the end of its session, or of the tries. No look waits for these. */
  readonly #closings = new Map<string, Promise<void>>();
  /** Present from the first connection to the end of the session, if the folder can be used. */
  #signs: Signs | undefined;
  /** The end of the latest look. Each begins after the one before. Never rejects. */
  #looks: Promise<void> | undefined;
  #isLookDue = false;
  #outlastsProcess = false;

  constructor(options: CrashFolderOptions) {
    this.#options = options;
  }

  onState(state: KeeperState, _server: string | undefined, session: SessionKey): void {
    if (state !== KeeperState.SyncConnected) return;
    // A try on the former server may fail later than the next look.
    for (const closing of this.#closings.values()) void closing.then(() => this.#lookSoon());
    if (this.#looks !== undefined) return this.#lookSoon();
    this.#looks = this.#begin(session).catch(this.#warn);
    this.firstLook = new Promise((resolve) => {
      const end = (): void => {
        clearTimeout(timer);
        this.firstLook = undefined;
        resolve();
      };
      const timer = setTimeout(end, this.#waitMsMax()).unref();
      // Another process may have closed a session just now, on another server.
      void this.#untilIdle()
        .then(() => this.#signs && this.#options.sync())
        .then(end, end);
    });
  }

  outlastProcess(): void {
    const code = this.#signs?.hide();
    if (code !== undefined)
      throw new FolderError(
        `the session can't outlast its process, which can no longer write to the crashFolder ${this.#options.path} ` +
          `(${code}): change the user before you connect, or leave that option out`,
      );
    this.#outlastsProcess = true;
  }

  onEnded(): void {
    const signs = this.#signs;
    this.#signs = undefined;
    signs?.hide();
    clearTimeout(this.#check);
    for (const listener of this.#listeners) listener.close();
    for (const connection of this.#connections) connection.destroy();
    void this.#untilIdle().then(() => signs?.close());
  }

  /** Another process's trouble must not use up the time that a `connect` has left. */
  #waitMsMax(): number {
    const { connectMs } = this.#options;
    const leftMs = this.#startedAt + connectMs - systemClock.now();
    return Math.min((leftMs > 0 ? leftMs : connectMs) / 2, CLOSING_MS_MAX);
  }

  /** The end of the looks that are due by now, and of the closings that they begin. */
  async #untilIdle(): Promise<void> {
    await this.#looks;
    await Promise.all(this.#closings.values());
  }

  readonly #warn = (error: unknown): void =>
    this.#options.warn(`the crashFolder ${this.#options.path} can't be used, ${CONSEQUENCE}: ${messageOf(error)}`);

  /** Makes a lost sign anew, with its folders. */
  #checkLater(signs: Signs, session: SessionKey): void {
    this.#check = setTimeout(() => {
      // After `process.setuid`, the sign is only out of our reach.
      if (!signs.isLost() || signs.hide() !== undefined) return void this.#check?.refresh();
      this.#looks = this.#untilIdle()
        .then(() => this.#signs && this.#begin(session))
        .catch(this.#warn);
    }, CHECK_MS).unref();
  }

  async #begin(session: SessionKey): Promise<void> {
    // A thread's sign would close with the thread, while the rest of the process may still work under its locks.
    if (!isMainThread()) throw new Error('it needs the main thread');
    const signs = new Signs(this.#options.path, this.#options.servers());
    this.#signs?.close();
    // Only a new connection tells the others of a new sign.
    for (const connection of this.#followed.values()) connection.destroy();
    this.#followed.clear();
    this.#signs = signs;
    this.#checkLater(signs, session);
    const listener = createServer((follower) => {
      this.#keep(follower);
      this.#lookSoon();
    });
    // A connection could not be accepted: the sign is there all the same.
    this.#listeners.push(listener.on('error', () => undefined).unref());
    try {
      // First, so that of two newcomers at least one sees the other.
      if (!this.#outlastsProcess) await signs.show(session, listener);
      if (this.#outlastsProcess) signs.hide();
    } finally {
      // Also on a full disk.
      await this.#look({ triesAll: true });
    }
  }

  #lookSoon(): void {
    if (this.#isLookDue || this.#signs === undefined) return;
    this.#isLookDue = true;
    this.#looks = this.#looks?.then(pause).then(() => {
      this.#isLookDue = false;
      // The folder can't be read, so the timeout decides.
      return this.#look({ triesAll: false }).catch(() => undefined);
    });
  }

  async #look({ triesAll }: { readonly triesAll: boolean }): Promise<void> {
    const signs = this.#signs;
    if (signs === undefined || !this.#options.canClose()) return;
    const names = signs.listOthers();
    const next = new Set<string>();
    while (names.length > 0 && (triesAll || next.size < FOLLOWED)) {
      const follows = next.size < FOLLOWED;
      const batch = names.splice(0, FOLLOWED - (follows ? next.size : 0));
      await Promise.all(batch.map((name) => this.#visit(signs, name, follows)));
      for (const name of batch) if (this.#followed.has(name)) next.add(name);
    }
    // Newcomers have taken their places, and follow them now.
    for (const [name, connection] of this.#followed) {
      if (next.has(name)) continue;
      this.#followed.delete(name);
      connection.destroy();
    }
  }

  async #visit(signs: Signs, name: string, follows: boolean): Promise<void> {
    if (this.#followed.has(name) || this.#closings.has(name)) return;
    const found = await signs.probe(name);
    switch (found.kind) {
      case 'living':
        return follows ? this.#follow(name, found.connection) : void found.connection.destroy();
      case 'dead': {
        const closing = this.#close(signs, name, found.session).then(() => void this.#closings.delete(name));
        return void this.#closings.set(name, closing);
      }
      case 'closing':
        return this.#lookSoon();
      case 'worthless':
        return signs.remove(name);
      case 'unclear':
        return;
    }
  }

  /** Also waits for another process that is closing it: the session may be that of this one's predecessor. */
  async #close(signs: Signs, name: string, dead: SessionKey): Promise<void> {
    for (let ms = 0; ms < CLOSING_MS_MAX && this.#options.canClose(); ms += PAUSE_MS) {
      const outcome = signs.tryLock(name);
      // After a failure, the next try is left to a process on another server, or to a later look.
      if (outcome === 'won' && (await this.#options.close(dead))) signs.remove(name);
      if (outcome !== 'busy') return;
      await pause();
    }
  }

  /** The end of a connection proves nothing. It is only a reason to look. */
  #follow(name: string, connection: Socket): void {
    this.#followed.set(name, connection);
    this.#keep(connection);
    connection.once('close', () => {
      if (this.#followed.get(name) !== connection) return;
      this.#followed.delete(name);
      this.#lookSoon();
    });
  }

  #keep(connection: Socket): void {
    this.#connections.add(connection.unref().resume());
    // Its `close` follows each error.
    connection.on('error', () => undefined).on('close', () => this.#connections.delete(connection));
    if (this.#signs === undefined) connection.destroy();
  }
}
