/**
 * The shell (Apache ZooKeeper's `ZooKeeperMain`). It holds one session, runs commands in order, prints watch events and
 * keeps the history. After the session expires or closes, the shell stays disconnected until `connect`.
 *
 * Every command ends in exactly one answer or one failure, also when the shell is closed meanwhile.
 */

import {
  ConnectionLossError,
  hasCode,
  type Ports,
  type SessionState,
  type WatchedEvent,
  type Watcher,
  ZooKeeper,
} from 'zookeeper-client-ts';
import { EventSource, parseConnectString } from 'zookeeper-client-ts/internal';
import { EventType, KeeperState } from 'zookeeper-protocol-ts';
import { argumentsOf, COMMANDS, helpLines, usageLines, usageOf } from './command-table.ts';
import type { Answer, Identity, ShellAccess } from './commands/command.ts';
import { CommandError, ExitCode, toFailure } from './commands/command-error.ts';
import { splitLine } from './commands/command-line.ts';
import type { ShellOptions } from './commands/shell-options.ts';
import { readLongOptions } from './long-options.ts';
import { allowFolderFor, missingFolderOf, refuseMissingFolder } from './missing-folder.ts';
import { permissionHint } from './permission-hint.ts';
import type { Printer } from './printer.ts';

/** How long the shell waits on exit for the server to confirm the close. */
const CLOSE_PATIENCE_MS = 2000;

/** The largest answer, bytes. A list of children may be much longer than any request. */
const REPLY_BYTES_MAX = 256 * 1024 * 1024;

/** The shell's access to the network, the clock, standard input and other packages. */
export interface ShellMachine {
  /** TCP and the system's clock by default. */
  readonly ports?: Ports | undefined;
  /** Reads standard input to its end, where it has data and not the commands. */
  readonly readInput?: (() => Promise<Buffer>) | undefined;
  /** For a line with a `--json` or `--raw` of its own. */
  readonly printerFor?: ((form: 'json' | 'raw') => Printer) | undefined;
}

export class Shell implements ShellAccess, AsyncDisposable {
  printsWatches = true;
  /** Whether any command has failed so far. */
  hasFailed = false;
  readonly #options: ShellOptions;
  readonly #printer: Printer;
  readonly #machine: ShellMachine;
  readonly #events = new EventSource<{ event: [] }>();
  readonly #history: string[] = [];
  /** One function for all watches: an event that matches several is printed once. */
  readonly #watcher: Watcher = (event) => {
    // The session listener prints session changes, once for all watches.
    if (event.type !== EventType.None) this.#printEvent(event);
  };
  #connectString: string;
  /** For a missing folder it opens late, because the first command may create that. */
  #session: ZooKeeper | undefined;
  /** Those of the present session. */
  #identities: readonly Identity[] = [];
  /** The arguments of each `addauth` that waits for a missing folder. */
  #postponedAuth: (readonly string[])[] = [];
  #exitCode: ExitCode = ExitCode.OK;
  readonly #end = new AbortController();

  /**
   * Starts connecting.
   * @throws InvalidConnectStringError
   */
  constructor(options: ShellOptions, printer: Printer, machine: ShellMachine = {}) {
    this.#options = options;
    this.#printer = printer;
    this.#machine = machine;
    this.#connectString = options.connectString;
    printer.greet(`Connecting to ${options.connectString}`);
    this.#begin();
  }

  get #zookeeper(): ZooKeeper {
    this.#session ??= this.#open();
    return this.#session;
  }

  #begin(): void {
    parseConnectString(this.#connectString);
    this.#session = missingFolderOf(this.#connectString) === undefined ? this.#open() : undefined;
  }

  /** The exit code of the last command. */
  get exitCode(): ExitCode {
    return this.#exitCode;
  }

  /** Whether the shell has been closed. */
  get isOver(): boolean {
    return this.#end.signal.aborted;
  }

  get history(): readonly string[] {
    return this.#history;
  }

  get usage(): readonly string[] {
    return helpLines();
  }

  /** The present session, which may be over. */
  get zookeeper(): ZooKeeper {
    return this.#zookeeper;
  }

  /** `[zk: localhost:2181(CONNECTED) 3] ` */
  get prompt(): string {
    return `[zk: ${this.#connectString}(${STATE_NAMES[this.#zookeeper.state]}) ${this.#history.length}] `;
  }

  /** Calls `listener` after each printed event. Returns a function that removes the listener. */
  onEvent(listener: () => void): () => void {
    return this.#events.on('event', listener);
  }

  /** With `waitsForConnection`, waits for the first connection. If that fails, prints the reason and returns false. */
  async isReady(): Promise<boolean> {
    try {
      if (this.#options.waitsForConnection) await this.#untilConnected();
      return true;
    } catch (error) {
      this.fail(error);
      return false;
    }
  }

  /** Runs a line and adds it to the history. Expected command failures are printed, not thrown. */
  async execute(line: string): Promise<void> {
    const typed = splitLine(line);
    if (typed.length === 0) return;
    this.#history.push(line);
    await this.run(typed);
  }

  /** Runs one command and prints its result. */
  async run(typed: readonly string[]): Promise<void> {
    const { words, form } = readLongOptions(typed);
    const printer = (form && this.#machine.printerFor?.(form)) ?? this.#printer;
    try {
      await printer.answer(await this.#perform(words));
      // `quit` keeps the exit code of the previous command.
      if (!this.isOver) this.#exitCode = ExitCode.OK;
    } catch (error) {
      this.fail(error, await this.#hintFor(error, typed[0]), printer);
    }
  }

  async #hintFor(error: unknown, command: string | undefined): Promise<string | undefined> {
    if (!hasCode(error, 'NO_AUTH') || error.path === undefined) return undefined;
    // Without TLS and SASL, the output equals Apache ZooKeeper's.
    if ((this.#options.tls ?? this.#options.sasl) === undefined) return undefined;
    return permissionHint(this.#zookeeper, { command, path: error.path });
  }

  /**
   * Closes the session without printing events. Pending commands fail. If the server does not answer in time, the
   * session is left to expire. Never rejects. May be called again.
   */
  async close(): Promise<void> {
    this.printsWatches = false;
    const zookeeper = this.#session;
    const late = zookeeper?.clock.after(CLOSE_PATIENCE_MS, () => zookeeper.abandon());
    await this.quit();
    late?.cancel();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  // For the commands.

  async connect(connectString = this.#connectString): Promise<void> {
    parseConnectString(connectString);
    await this.#session?.close();
    if (this.isOver) throw notConnected();
    this.#connectString = connectString;
    this.#identities = [];
    this.#postponedAuth = [];
    this.#begin();
    if (this.#options.waitsForConnection) await this.#untilConnected();
  }

  async disconnect(): Promise<void> {
    if (this.#zookeeper.state === 'CLOSED') throw notConnected();
    await this.#zookeeper.close();
  }

  async quit(): Promise<void> {
    this.#end.abort(notConnected());
    await this.#session?.close();
  }

  async redo(index: number): Promise<Answer> {
    const line = this.#history[index];
    // The last one is the redo itself.
    if (line === undefined || index >= this.#history.length - 1) throw new CommandError('Command index out of range');
    const typed = splitLine(line);
    if (typed[0] === 'redo') throw new CommandError('No redoing redos');
    this.#history[this.#history.length - 1] = line;
    return this.#perform(readLongOptions(typed).words);
  }

  // Internals.

  async #perform([name = '', ...rest]: readonly string[]): Promise<Answer> {
    const command = COMMANDS.get(name);
    if (command === undefined) {
      throw new CommandError(`Command not found: ${name}`, { exitCode: ExitCode.COMMAND_NOT_FOUND });
    }
    if (command.kind === 'program') {
      throw new CommandError(`${name} does not run inside this shell. Quit, and run: zkcli ${usageOf(name, command)}`);
    }
    const typed = argumentsOf(name, command, rest);
    if (command.kind === 'shell') return command.run(typed, this);
    allowFolderFor(name, this.#connectString);
    const missing = missingFolderOf(this.#connectString);
    // Only the next command shows whether the folder may be created.
    if (missing !== undefined && name === 'addauth') {
      this.#postponedAuth.push(rest);
      return { json: { scheme: typed.words[0] } };
    }
    refuseMissingFolder(missing);
    for (const words of this.#postponedAuth.splice(0)) await this.#perform(['addauth', ...words]);
    const zookeeper = this.#zookeeper;
    if (zookeeper.state === 'CLOSED' || zookeeper.state === 'AUTH_FAILED') throw notConnected();
    const { readInput } = this.#machine;
    if (command.kind === 'client') {
      const options = { ...this.#options, connectString: this.#connectString };
      return command.run(typed, { options, identities: this.#identities, signal: this.#end.signal, readInput });
    }
    await this.#reachServer();
    const onIdentity = (identity: Identity) => {
      this.#identities = [...this.#identities, identity];
    };
    const { frameBytesMax } = this.#options;
    return command.run(typed, { zookeeper, frameBytesMax, watcher: this.#watcher, readInput, onIdentity });
  }

  /** A request fails with the next failed connection attempt, so give each untried host a turn first. */
  async #reachServer(): Promise<void> {
    const zookeeper = this.#zookeeper;
    const { hosts } = parseConnectString(this.#connectString);
    for (let left = hosts.length - zookeeper.connectFailures.size; left > 1; left--) {
      if (isConnected(zookeeper.state)) return;
      try {
        await zookeeper.exists('/');
      } catch (error) {
        // Any other answer comes from a server.
        if (!(error instanceof ConnectionLossError)) return;
      }
    }
  }

  /** Prints a failure and sets the exit code. @throws the error itself if it is unexpected */
  fail(error: unknown, hint?: string, printer = this.#printer): void {
    const plain = toFailure(error);
    const detail = hint ?? this.#session?.authFailure?.message;
    const failure = detail === undefined ? plain : { ...plain, message: `${plain.message}\n${detail}` };
    this.#exitCode = failure.exitCode;
    this.hasFailed = true;
    printer.failure(failure, failure.exitCode === ExitCode.COMMAND_NOT_FOUND ? usageLines() : []);
  }

  #open(): ZooKeeper {
    const { timeoutMs, canBeReadOnly, frameBytesMax, tls, sasl } = this.#options;
    const zookeeper = new ZooKeeper({
      connectString: this.#connectString,
      sessionTimeoutMs: timeoutMs,
      canBeReadOnly,
      frameBytesMax,
      replyBytesMax: Math.max(REPLY_BYTES_MAX, frameBytesMax ?? 0),
      tls,
      sasl,
      ports: this.#machine.ports,
    });
    zookeeper.on('session', (state) => this.#printEvent({ type: EventType.None, state, path: '' }));
    return zookeeper;
  }

  #printEvent(event: WatchedEvent): void {
    if (!this.printsWatches) return;
    this.#printer.event(event);
    this.#events.emit('event');
  }

  /** @throws ConnectionLossError when the session timeout has passed without a connection, or the session is over */
  async #untilConnected(): Promise<void> {
    const zookeeper = this.#zookeeper;
    if (isConnected(zookeeper.state)) return;
    const { timeoutMs } = this.#options;
    await new Promise<void>((resolve, reject) => {
      const end = (settle: () => void) => {
        timer.cancel();
        stopListening();
        settle();
      };
      const lose = () => reject(new ConnectionLossError('no connection', { failures: zookeeper.connectFailures }));
      const timer = zookeeper.clock.after(timeoutMs, () => end(lose));
      const stopListening = zookeeper.on('session', (state) => {
        if (isConnected(zookeeper.state)) end(resolve);
        else if (state !== KeeperState.Disconnected) end(lose);
      });
      if (zookeeper.state === 'CLOSED' || zookeeper.state === 'AUTH_FAILED') end(lose);
    });
  }
}

const isConnected = (state: SessionState): boolean => state === 'CONNECTED' || state === 'CONNECTED_READ_ONLY';

const notConnected = (): CommandError => new CommandError('Not connected');

/** As Java writes them. */
const STATE_NAMES: Readonly<Record<SessionState, string>> = {
  NOT_CONNECTED: 'CONNECTING',
  CONNECTING: 'CONNECTING',
  CONNECTED: 'CONNECTED',
  CONNECTED_READ_ONLY: 'CONNECTEDREADONLY',
  AUTH_FAILED: 'AUTH_FAILED',
  CLOSED: 'CLOSED',
};
