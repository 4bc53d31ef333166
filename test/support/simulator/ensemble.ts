/**
 * An ensemble of real servers in a simulated world, on machines `s1`, `s2` … Listeners (`Onlooker`) receive events from
 * each server's inputs and log, such as a delivered transaction, a role change or an expired session.
 */
import { type SessionId, toSessionId } from 'zookeeper-protocol-ts';
import { type Disk, Server, type ServerOptions } from 'zookeeper-server-ts';
import type { Database } from '../../../server/src/database.ts';
import type { Role } from '../../../server/src/peer/contract.ts';
import type { BatchConsumer } from '../../../server/src/quorum/batch-consumer.ts';
import { readEpochs, type SavedEpochs } from '../../../server/src/storage/epoch-files.ts';
import type { LinkId } from '../../../server/src/zab/contract.ts';
import type { TouchedSession } from '../../../server/src/zab/messages.ts';
import type { Proposal } from '../../../server/src/zab/proposal.ts';
import type { ClockOptions } from '../../../simulator/src/machine/clock.ts';
import type { SimulatedDisk } from '../../../simulator/src/machine/disk.ts';
import type { Process } from '../../../simulator/src/machine/process.ts';
import { CONFIG_FOLDER, type StartServerOptions, startServer } from '../../../simulator/src/machine/start-server.ts';
import type { World } from './world.ts';

/** A listener for server events. All handlers are optional, and listeners are called in order. */
export interface Onlooker {
  /** The server has loaded its history: at its start, or after a truncation or a snapshot. */
  readonly onRecovered?: (server: ObservedServer) => void;
  /** The server starts serving, or stops if the role is undefined. */
  readonly onRole?: (server: ObservedServer, role: Role | undefined) => void;
  /** The server appends a proposal to its log. For a leader, that means it has proposed it. */
  readonly onAppended?: (server: ObservedServer, proposal: Proposal) => void;
  /** The server has applied a transaction. `before` is the database's previous zxid. */
  readonly onDelivered?: (server: ObservedServer, proposal: Proposal, before: bigint) => void;
  /** The session's client contacted this server, or a learner that reported it. */
  readonly onHeard?: (server: ObservedServer, session: SessionId) => void;
  /** The server has decided that the session is expired. */
  readonly onExpired?: (server: ObservedServer, session: SessionId) => void;
  /** The server resumes after a freeze of `frozenMs`, by its own clock. */
  readonly onThawed?: (server: ObservedServer, frozenMs: number) => void;
}

/** A real server that reports its events to listeners. */
export class ObservedServer extends Server {
  readonly name: string;
  role: Role | undefined;
  readonly #onlookers: readonly Onlooker[];
  readonly #disk: Disk;
  readonly #simulated: SimulatedDisk;
  /** A truncation or a snapshot replaces the database. */
  #observed: Database | undefined;

  constructor(
    { name, disk }: { readonly name: string; readonly disk: SimulatedDisk },
    options: ServerOptions,
    onlookers: readonly Onlooker[],
  ) {
    super(options);
    this.name = name;
    this.#simulated = disk;
    this.#disk = options.logDisk;
    this.#onlookers = onlookers;
  }

  override onRoleChanged(role: Role | undefined, reason: string): void {
    if (role !== undefined) for (const onlooker of this.#onlookers) onlooker.onRecovered?.(this);
    super.onRoleChanged(role, reason);
    this.role = role;
    for (const onlooker of this.#onlookers) onlooker.onRole?.(this, role);
  }

  /** Passes batches on whole, as a real server does. Overriding `onDeliver` would split them before the pipeline. */
  protected override wrapConsumer(consumer: BatchConsumer): BatchConsumer {
    return {
      onAsked: (link, requests) => consumer.onAsked(link, requests),
      onSyncCompleted: (id) => consumer.onSyncCompleted(id),
      onAppended: (batch) => {
        for (const proposal of batch) for (const onlooker of this.#onlookers) onlooker.onAppended?.(this, proposal);
        consumer.onAppended(batch);
      },
      onDeliver: (batch) => {
        this.#observe(this.database);
        consumer.onDeliver(batch);
      },
    };
  }

  /** The checkers compare the tree after each transaction, also in the middle of a batch. */
  #observe(database: Database): void {
    if (database === this.#observed) return;
    this.#observed = database;
    const apply = database.applyRecord.bind(database);
    database.applyRecord = (record, report) => {
      const before = database.lastZxid;
      apply(record, report);
      const proposal = { zxid: record.stamp.zxid, bytes: record.range.toBytes() };
      for (const onlooker of this.#onlookers) onlooker.onDelivered?.(this, proposal, before);
    };
  }

  override onRequest(request: Parameters<Server['onRequest']>[0]): void {
    super.onRequest(request);
    this.#onHeard(request.sessionId);
  }

  override onTouched(sessions: readonly TouchedSession[]): void {
    super.onTouched(sessions);
    for (const { sessionId } of sessions) this.#onHeard(sessionId);
  }

  override isSessionValid(link: LinkId, sessionId: SessionId, timeoutMs?: number): boolean {
    const isValid = super.isSessionValid(link, sessionId, timeoutMs);
    if (isValid) this.#onHeard(sessionId);
    return isValid;
  }

  /** The current epoch on its disk. */
  get epoch(): number {
    return this.#epochs.current;
  }

  /** The accepted epoch: it follows no leader of an earlier one. */
  get acceptedEpoch(): number {
    return this.#epochs.accepted;
  }

  get #epochs(): SavedEpochs {
    return this.#simulated.withoutFaults(() => readEpochs(this.#disk, this.database.lastZxid));
  }

  #onHeard(session: SessionId): void {
    for (const onlooker of this.#onlookers) onlooker.onHeard?.(this, session);
  }
}

export interface EnsembleOptions {
  readonly voters: number;
  readonly observers: number;
  /** Lines of zoo.cfg beside those of the members. */
  readonly zooCfg: readonly string[];
  /** Gives each server a zoo.cfg on its disk, with this member list. `voters` and `observers` then only count servers. */
  readonly firstListOf?: ((id: number) => readonly string[]) | undefined;
  readonly clocks: readonly ClockOptions[];
  readonly onlookers: readonly Onlooker[];
  /** The files on every server's disk at its first start. Default: none. */
  readonly files?: ReadonlyMap<string, Uint8Array>;
  /** Options for all servers, in addition to their ports. */
  readonly server?: Pick<ServerOptions, 'counterMax'>;
  /** A server can't start, or can't go on: its process ends. Default: the world stops with that error. */
  readonly onStopped?: (name: string, error: Error) => void;
}

export class SimulatedEnsemble {
  readonly names: readonly string[];
  readonly voters: readonly string[];
  readonly #world: World;
  readonly #options: EnsembleOptions;
  readonly #servers = new Map<string, ObservedServer>();
  /** When each frozen server was frozen, by its own clock. */
  readonly #frozenAt = new Map<string, number>();
  readonly #retired = new Set<string>();

  constructor(world: World, options: EnsembleOptions) {
    this.#world = world;
    this.#options = options;
    this.names = Array.from({ length: options.voters + options.observers }, (_, i) => `s${i + 1}`);
    this.voters = this.names.slice(0, options.voters);
    for (const [i, name] of this.names.entries()) {
      const list = options.firstListOf?.(i + 1);
      const lines = ['dataDir=/data', 'clientPort=2181', ...options.zooCfg, ...(list ?? [])];
      if (list !== undefined) world.disk(name, CONFIG_FOLDER).place('zoo.cfg', Buffer.from(lines.join('\n')));
    }
    for (const [file, bytes] of options.files ?? []) {
      for (const name of this.names) world.disk(name, DATA_FOLDER).place(file, bytes);
    }
  }

  /** The servers that have not been retired. */
  get members(): readonly string[] {
    return this.names.filter((name) => !this.#retired.has(name));
  }

  /** The servers whose process is alive. */
  get running(): readonly ObservedServer[] {
    return this.names.flatMap((name) => (this.#process(name) === undefined ? [] : (this.#servers.get(name) ?? [])));
  }

  get leader(): ObservedServer | undefined {
    return this.running.find(({ role }) => role === 'leader');
  }

  /** Never starts it again. */
  retire(name: string): void {
    this.#retired.add(name);
  }

  /** Starts it, unless it runs. */
  start(name: string): void {
    if (this.#process(name) !== undefined || this.#retired.has(name)) return;
    const index = this.names.indexOf(name);
    const clock = this.#options.clocks[index];
    const process = this.#world.spawn(name, clock === undefined ? {} : { clock });
    const members = this.names.map((member, i) => {
      const type = i < this.#options.voters ? 'participant' : 'observer';
      return `server.${i + 1}=${member}:2888:3888:${type}`;
    });
    const server = startServer(process, {
      myid: index + 1,
      hasConfigFolder: this.#options.firstListOf !== undefined,
      zooCfg: [...this.#options.zooCfg, ...members, ...(index < this.#options.voters ? [] : ['peerType=observer'])],
      ...this.#failureOf(name),
      create: (options: ServerOptions) => {
        const runLog = { ...options.runLog, info: (line: string) => this.#onLogged(name, line, options) };
        const machine = { name, disk: this.#world.disk(name, DATA_FOLDER) };
        return new ObservedServer(machine, { ...options, runLog, ...this.#options.server }, this.#options.onlookers);
      },
    });
    this.#servers.set(name, server);
  }

  /** Detects expiries, which the deciding server logs. */
  #onLogged(name: string, line: string, { runLog }: ServerOptions): void {
    runLog.info(line);
    const session = EXPIRES.exec(line)?.[1];
    const server = this.#servers.get(name);
    if (session === undefined || server === undefined) return;
    for (const onlooker of this.#options.onlookers) onlooker.onExpired?.(server, toSessionId(BigInt(session)));
  }

  /** A failed process ends after its current event. */
  #failureOf(name: string): Pick<StartServerOptions, 'onFailure'> {
    const { onStopped } = this.#options;
    if (onStopped === undefined) return {};
    return {
      onFailure: (error) => {
        const process = this.#process(name);
        this.#world.at(this.#world.nowMs, () => process !== undefined && this.#world.kill(process));
        onStopped(name, error);
      },
    };
  }

  kill(name: string): void {
    const process = this.#process(name);
    if (process !== undefined) this.#world.kill(process);
  }

  /** Stops it as SIGTERM does, and calls `stopped` when its process has ended. A frozen one waits for its thaw. */
  stop(name: string, stopped: () => void): void {
    const [process, server] = [this.#process(name), this.#servers.get(name)];
    if (process === undefined || server === undefined) return stopped();
    const end = () => {
      this.#world.kill(process);
      stopped();
    };
    process.clock.soon(() => {
      server.role = undefined;
      server.close(() => this.#world.at(this.#world.nowMs, end));
    });
  }

  powerLoss(name: string): void {
    const process = this.#process(name);
    if (process !== undefined) this.#world.powerLoss(process);
  }

  freeze(name: string): void {
    const process = this.#process(name);
    if (process?.state !== 'running') return;
    this.#frozenAt.set(name, process.clock.now());
    this.#world.freeze(process);
  }

  thaw(name: string): void {
    const process = this.#process(name);
    const server = this.#servers.get(name);
    if (process?.state !== 'frozen' || server === undefined) return;
    this.#world.thaw(process);
    const frozenMs = process.clock.now() - (this.#frozenAt.get(name) ?? process.clock.now());
    for (const onlooker of this.#options.onlookers) onlooker.onThawed?.(server, frozenMs);
  }

  #process(name: string): Process | undefined {
    return this.#world.running(name);
  }
}

const EXPIRES = /^session (0x[0-9a-f]+) expires$/;

/** Below the dataDir; see {@link startServer}. */
export const DATA_FOLDER = 'version-2';
