import { type SessionId, shareClasses, toServerId } from 'zookeeper-protocol-ts';
import { ConfigError, completeConfig, type ServerConfig } from '../config/config.ts';
import type { Database } from '../database.ts';
import { Ensemble, type Member } from '../ensemble.ts';
import { DataFolders, type OpenFolders } from '../node/data-folders.ts';
import { nodeGzip } from '../node/gzip.ts';
import { withoutFailures } from '../node/run-log.ts';
import { SystemClock } from '../node/system-clock.ts';
import { systemHash } from '../node/system-hash.ts';
import { SystemMachine } from '../node/system-machine.ts';
import { SystemRandom } from '../node/system-random.ts';
import { TcpNetwork } from '../node/tcp.ts';
import { warnOfUnknownOptions } from '../node/unknown-options.ts';
import type { Address, Clock, Network, RunLog } from '../ports.ts';
import type { Role } from '../quorum-peer.ts';
import { type SavedZnode, saveTree } from '../request/prepare-tree.ts';
import { Server } from '../server.ts';
import { Faults, type FaultyRequests, type TestingOperation, type TestingRequests } from './faults.ts';
import { withFaults } from './faulty-clients.ts';
import { foldersInMemory, IN_MEMORY } from './memory-folders.ts';
import { PausableMachine } from './pausable-machine.ts';
import { PeerWires } from './peer-wires.ts';
import { clocksFor, type TestingClock } from './testing-clock.ts';
import { type TestingSnapshot, type TestingTree, znodesOf } from './testing-tree.ts';

/** What a testing cluster can be told. */
export interface TestingClusterOptions {
  /** Servers that don't vote, behind those that do. Default: 0. */
  readonly observers?: number;
  /** A folder for the data, with one folder for each server in it. Default: the data is in memory. */
  readonly dataDir?: string;
  /** Default: 100 ms. A leader that is cut off gives up within 5 ticks. */
  readonly tickTimeMs?: number;
  /** Where the lines go that an operator reads. Default: nowhere. */
  readonly runLog?: (server: number) => RunLog;
  /** A clock that the test advances; not with a `dataDir`. Default: the real one. */
  readonly clock?: TestingClock | undefined;
}

/** The cluster, or a server of it, is not in the state that was needed. */
export class TestingClusterStateError extends Error {
  override readonly name = 'TestingClusterStateError';
  readonly code = 'TESTING_CLUSTER_STATE';
}

interface ClusterServer {
  readonly id: number;
  /** In memory, the same over all restarts; undefined for data in a folder, and when the cluster is closed. */
  memory: OpenFolders | undefined;
  address: Address;
  running: { readonly server: Server; readonly machine: PausableMachine; readonly folders: OpenFolders } | undefined;
}

const OPTIONS = new Set<keyof TestingClusterOptions>(['observers', 'dataDir', 'tickTimeMs', 'runLog', 'clock']);

const SILENT: RunLog = { info: () => undefined, warn: () => undefined, error: () => undefined };
const CHECK_EVERY_MS = 5;

const aMoment = (): Promise<void> =>
  new Promise((resolve) => {
    const clock = new SystemClock();
    clock.setAlarm(clock.now() + CHECK_EVERY_MS, resolve);
  });

/** An election among servers of one process takes half a second. */
const ESTABLISHED_MS_MAX = 30_000;

/**
 * An ensemble for tests (Curator's `TestingCluster`): shipped servers in this process, 1 to N, each on a free port of the loopback
 * address for clients; between each other they speak in memory, over a network that can be cut.
 *
 * ```ts
 * await using cluster = await TestingCluster.start(3);
 * await using client = await connect(cluster.connectString);
 * await cluster.kill(cluster.leader);
 * ```
 *
 * What differs from a server's defaults is what differs for a `TestingServer`. In the background nothing fails: a server that stops
 * by itself is gone from {@link TestingCluster.servers}, and {@link TestingCluster.failed} says why.
 */
export class TestingCluster implements AsyncDisposable {
  readonly #options: TestingClusterOptions;
  readonly #newClock: () => Clock;
  readonly #clock: Clock;
  readonly #faults = new Faults();
  readonly #wires = new PeerWires((run) => this.#clock.soon(run));
  readonly #ensemble: Ensemble;
  readonly #servers: readonly ClusterServer[];
  #isClosed = false;
  #reportFailure: (error: Error) => void = () => undefined;

  /** Resolves when a server has stopped by itself, with the reason. Not in a test that goes well. */
  readonly failed: Promise<Error> = new Promise((resolve) => {
    this.#reportFailure = resolve;
  });

  private constructor(voters: number, options: TestingClusterOptions) {
    this.#options = options;
    this.#newClock = clocksFor(options);
    this.#clock = this.#newClock();
    const members = Array.from({ length: voters + (options.observers ?? 0) }, (_, index) =>
      memberOf(index + 1, index < voters ? 'participant' : 'observer'),
    );
    this.#ensemble = new Ensemble({ members });
    this.#servers = members.map(({ id }) => ({
      id,
      memory: options.dataDir === undefined ? foldersInMemory(this.#clock) : undefined,
      address: { host: '127.0.0.1', port: 0 },
      running: undefined,
    }));
  }

  /**
   * @param voters how many servers vote, at least 1
   * @returns when all of them serve
   * @throws ConfigError, StorageError as a server does
   */
  static async start(voters = 3, options: TestingClusterOptions = {}): Promise<TestingCluster> {
    warnOfUnknownOptions('TestingCluster.start(voters, options)', options, {
      names: OPTIONS,
      start: TestingCluster.start,
    });
    for (const [name, count] of Object.entries({ voters, observers: options.observers ?? 0 })) {
      // `3 + '1'` would start 31 servers.
      if (typeof count !== 'number')
        throw new ConfigError(`${name}: a number is needed, not a value of type ${typeof count}`);
    }
    const cluster = new TestingCluster(voters, options);
    try {
      await Promise.all(cluster.#servers.map((server) => cluster.#start(server)));
      await cluster.established();
    } catch (error) {
      await cluster.close();
      throw error;
    }
    return cluster;
  }

  /** What clients connect to: all servers, also those that don't run. */
  get connectString(): string {
    return this.#servers.map(({ address: { host, port } }) => `${host}:${port}`).join(',');
  }

  /** What clients of one server connect to. */
  connectStringOf(server: number): string {
    const { host, port } = this.#server(server).address;
    return `${host}:${port}`;
  }

  /** Those that run. */
  get servers(): number[] {
    return this.#servers.flatMap(({ id, running }) => (running === undefined ? [] : [id]));
  }

  /** What a server does; undefined while it looks for a leader, or doesn't run. */
  roleOf(server: number): Role | undefined {
    return this.#server(server).running?.server.view().mode;
  }

  /**
   * The number of the server that leads. Of two, while one that was cut off has not noticed yet, the one of the later epoch.
   * @throws TestingClusterStateError when there is none: {@link TestingCluster.established} waits for one
   */
  get leader(): number {
    const leader = this.#latestLeader();
    if (leader === undefined) throw new TestingClusterStateError('the testing cluster has no leader');
    return leader.id;
  }

  /**
   * Resolves when the servers have a leader and serve with it: those that are named, or all that run, are not paused and reach a quorum.
   * A leader that was killed, paused or cut off counts no more, also while the others have not noticed yet.
   * @throws TestingClusterStateError when that doesn't come true within 30 s
   */
  async established(servers?: readonly number[]): Promise<void> {
    await this.#established(servers);
  }

  /**
   * Waits for another leader than the one that a test has taken away.
   *
   * ```ts
   * const old = cluster.leader;
   * await cluster.kill(old);
   * const leader = await cluster.newLeader({ not: old });
   * ```
   * @returns its number, when the servers serve with it as {@link established} says
   * @throws TestingClusterStateError when that doesn't come true within 30 s
   */
  async newLeader(options: { readonly not: number }): Promise<number> {
    warnOfUnknownOptions('newLeader(options)', options, { names: new Set(['not']), start: this.newLeader });
    const { not } = options;
    if (typeof not !== 'number') throw new ConfigError('newLeader({ not }) needs the number of a server');
    this.#server(not);
    await this.#established(undefined, not);
    return this.leader;
  }

  async #established(servers: readonly number[] | undefined, not?: number): Promise<void> {
    const deadline = this.#clock.now() + ESTABLISHED_MS_MAX;
    for (;;) {
      const awaited = servers ?? this.#withQuorum();
      const leader = this.#latestLeader()?.id;
      if (leader !== undefined && leader !== not && awaited.every((server) => this.#hasLeader(server))) return;
      if (this.#isClosed) throw new TestingClusterStateError('the testing cluster is closed');
      if (this.#clock.now() > deadline) {
        const roles = awaited.map((server) => `${server}: ${this.roleOf(server) ?? 'looking'}`).join(', ');
        const wanted = not === undefined ? 'not all servers serve' : `no other server than ${not} leads`;
        throw new TestingClusterStateError(`${wanted} within ${ESTABLISHED_MS_MAX} ms (${roles})`);
      }
      await aMoment();
    }
  }

  #latestLeader(): ClusterServer | undefined {
    const leaders = this.#servers.filter(({ id }) => this.roleOf(id) === 'leader');
    return leaders.sort((a, b) => epochOf(b) - epochOf(a))[0];
  }

  /** Whether it serves with the latest leader, and that one can be heard. A follower notices the end of its leader later. */
  #hasLeader(id: number): boolean {
    const leader = this.#latestLeader();
    if (leader === undefined || leader.running?.machine.isPaused || this.roleOf(id) === undefined) return false;
    if (leader.id === id) return this.#reachesQuorum(id);
    return this.#server(id).running?.server.view().ensemble?.leader === leader.id && !this.#wires.isCut(leader.id, id);
  }

  /** Without a quorum anywhere, all that run: none of them will serve. */
  #withQuorum(): readonly number[] {
    const able = this.servers.filter((id) => !this.#server(id).running?.machine.isPaused && this.#reachesQuorum(id));
    return able.length > 0 ? able : this.servers;
  }

  #reachesQuorum(id: number): boolean {
    const { voters } = this.#ensemble;
    const reached = voters.filter((voter) => {
      const { running } = this.#server(voter);
      return running !== undefined && !running.machine.isPaused && (voter === id || !this.#wires.isCut(voter, id));
    });
    return reached.length > voters.length / 2;
  }

  /** Ends a server at once: its connections break, clients and servers are not told. Nothing happens if it doesn't run. */
  async kill(server: number): Promise<void> {
    const killed = this.#server(server);
    const { running } = killed;
    if (running === undefined) return;
    killed.running = undefined;
    running.machine.resume();
    running.machine.dropConnections();
    this.#wires.drop(server);
    try {
      await new Promise<void>((resolve, reject) => {
        running.server.close((error) => (error === null ? resolve() : reject(error)));
      });
    } finally {
      await running.folders.close();
    }
  }

  /** Starts a server again with what it had, on the same port; one that runs is killed before. @returns when it listens */
  async restart(server: number): Promise<void> {
    await this.kill(server);
    await this.#start(this.#server(server));
  }

  /**
   * Cuts the network between groups of servers: `partition([1], [2, 3])`. Who is in no group is alone. Clients reach all of them.
   * A partition replaces the one before.
   */
  partition(...groups: readonly (readonly number[])[]): void {
    for (const server of groups.flat()) this.#server(server);
    this.#wires.partition(groups);
  }

  /** The network is whole again; what was sent meanwhile arrives now. */
  heal(): void {
    this.#wires.heal();
  }

  /** As `TestingServer.pause`. @throws TestingClusterStateError when it doesn't run */
  pause(server: number): void {
    this.#running(server).machine.pause();
  }

  /** Goes on, with all that has arrived meanwhile. */
  resume(server: number): void {
    this.#running(server).machine.resume();
  }

  /**
   * Ends a session as if its client had been silent for too long.
   * @returns when no server that serves knows it any more; false if there was no such session
   * @throws TestingClusterStateError when there is no leader
   */
  async expireSession(sessionId: SessionId): Promise<boolean> {
    const expires = this.#running(this.leader).server.expireSession(sessionId);
    if (expires) await this.#everywhere(({ sessions }) => !sessions.has(sessionId));
    return expires;
  }

  /** As `TestingServer.next`, on whichever server it comes. */
  next(operation?: TestingOperation, requests: TestingRequests = {}): FaultyRequests {
    return this.#faults.choose(operation, requests, { isOnce: true });
  }

  /** As `TestingServer.every`, on all servers. */
  every(operation?: TestingOperation, requests: TestingRequests = {}): FaultyRequests {
    return this.#faults.choose(operation, requests, { isOnce: false });
  }

  /** As `TestingServer.reset`. @returns when all servers that serve have that tree. @throws TestingClusterStateError when there is no leader */
  async reset(tree: TestingTree = {}): Promise<void> {
    await this.#replaceTree(znodesOf(tree));
  }

  /** As `TestingServer.snapshot`: the tree as the leader has it. @throws TestingClusterStateError when there is no leader */
  snapshot(): TestingSnapshot {
    return { znodes: saveTree(this.#running(this.leader).server.database.tree) };
  }

  /** As `TestingServer.restore`. @returns when all servers that serve have that tree. @throws TestingClusterStateError when there is no leader */
  restore({ znodes }: TestingSnapshot): Promise<void> {
    return this.#replaceTree(znodes);
  }

  async #replaceTree(znodes: readonly SavedZnode[]): Promise<void> {
    const zxid = this.#running(this.leader).server.replaceTree(znodes);
    this.#faults.endAll();
    await this.#everywhere(({ lastZxid }) => zxid === undefined || lastZxid >= zxid);
  }

  /** Resolves when that is so on all servers that serve. */
  async #everywhere(isSo: (database: Database) => boolean): Promise<void> {
    const isBehind = ({ id, running }: ClusterServer): boolean =>
      running !== undefined &&
      !running.machine.isPaused &&
      this.roleOf(id) !== undefined &&
      !isSo(running.server.database);
    while (this.#servers.some(isBehind)) await aMoment();
  }

  /** Stops all servers for good. What is in memory is gone; a `dataDir` stays. May be called twice. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all(this.#servers.map(({ id }) => this.kill(id)));
    for (const server of this.#servers) server.memory = undefined;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #server(id: number): ClusterServer {
    const server = this.#servers[id - 1];
    if (server === undefined) throw new TestingClusterStateError(`the testing cluster has no server ${id}`);
    return server;
  }

  #running(id: number): NonNullable<ClusterServer['running']> {
    const { running } = this.#server(id);
    if (running === undefined) throw new TestingClusterStateError(`server ${id} of the testing cluster does not run`);
    return running;
  }

  async #start(member: ClusterServer): Promise<void> {
    if (this.#isClosed) throw new TestingClusterStateError('the testing cluster is closed');
    const { id } = member;
    const machine = new PausableMachine({ clock: this.#newClock(), network: this.#networkOf(id) });
    const config = this.#configOf(member);
    const runLog = withoutFailures(this.#options.runLog?.(id) ?? SILENT);
    const folders = member.memory ?? (await DataFolders.open(config, runLog));
    const server = new Server({
      config,
      clock: machine.clock,
      network: machine.network,
      ...folders.disks,
      gzip: nodeGzip,
      random: new SystemRandom(),
      hash: systemHash,
      runLog,
      machine: new SystemMachine(),
      onFailure: (error) => {
        if (member.running?.server === server) member.running = undefined;
        void folders.close();
        this.#reportFailure(error);
      },
    });
    try {
      member.address = await new Promise<Address>((resolve, reject) => {
        server.start((outcome) => ('error' in outcome ? reject(outcome.error) : resolve(outcome.address)));
      });
    } catch (error) {
      await folders.close();
      throw error;
    }
    member.running = { server, machine, folders };
    // Closed while this one was starting.
    if (this.#isClosed) await this.kill(id);
  }

  #configOf({ id, address }: ClusterServer): ServerConfig {
    const { dataDir, tickTimeMs = 100 } = this.#options;
    return completeConfig({
      serverId: id,
      ensemble: this.#ensemble,
      dataDir: dataDir === undefined ? 'memory' : `${dataDir}/${id}`,
      clientPort: address.port,
      clientPortAddress: address.host,
      tickTimeMs,
      initLimit: 50,
      syncLimit: 5,
      maxSessionTimeoutMs: 60_000,
      maxClientCnxns: 0,
      fourLetterWords: new Set(['*']),
      ...(dataDir === undefined ? IN_MEMORY : {}),
    });
  }

  /** Clients come over TCP, servers in memory. */
  #networkOf(id: number): Network {
    const tcp = withFaults(new TcpNetwork(), this.#faults, this.#newClock);
    const wires = this.#wires.networkOf(id);
    return {
      listen: (address, handler) => (isPeer(address) ? wires : tcp).listen(address, handler),
      dial: (address, handler) => wires.dial(address, handler),
    };
  }
}

shareClasses({ TestingClusterStateError, TestingCluster });

/** The servers' names for each other, which no client uses. */
const PEER_HOST = 'testing-cluster-';

const isPeer = ({ host }: Address): boolean => host.startsWith(PEER_HOST);

function memberOf(id: number, type: Member['type']): Member {
  const host = `${PEER_HOST}${id}`;
  return { id: toServerId(id), type, quorumAddress: { host, port: 2888 }, electionAddress: { host, port: 3888 } };
}

/** Not that of its last transaction: a new leader has none yet. */
const epochOf = ({ running }: ClusterServer): number => running?.server.view().ensemble?.reign?.epoch ?? 0;
