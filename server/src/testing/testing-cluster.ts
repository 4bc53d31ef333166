import { type SessionId, toServerId } from 'zookeeper-protocol-ts';
import { shareClasses } from 'zookeeper-protocol-ts/internal';
import type { CertificateAuthority } from 'zookeeper-protocol-ts/tls';
import { ConfigError, completeConfig, type ServerConfig } from '../config/config.ts';
import type { Database } from '../database.ts';
import { Ensemble, type Member } from '../ensemble.ts';
import type { OpenFolders } from '../node/data-folders.ts';
import { SystemClock } from '../node/time/system-clock.ts';
import { checkOptions } from '../node/unknown-options.ts';
import type { Role } from '../peer/contract.ts';
import type { Address, Clock, Network } from '../ports.ts';
import { type SavedZnode, saveTree } from '../request/prepare-tree.ts';
import { CLUSTER_OPTIONS, checkGroups, checkSize, securityOf, type TestingClusterOptions } from './cluster-options.ts';
import { Faults, type FaultyRequests, type TestingOperation, type TestingRequests } from './faults.ts';
import { withFaults } from './faulty-clients.ts';
import { foldersInMemory } from './memory-folders.ts';
import { PeerWires } from './peer-wires.ts';
import { clocksFor, type ServerClocks } from './server-clocks.ts';
import { type ServerRun, startServerRun, testingDefaults } from './server-run.ts';
import { type TestingTls, withCertificate } from './testing-certificates.ts';
import { type TestingSnapshot, type TestingTree, znodesOf } from './testing-tree.ts';

/** The cluster or one of its servers is in the wrong state for the call. */
export class TestingClusterStateError extends Error {
  override readonly name = 'TestingClusterStateError';
  readonly code = 'TESTING_CLUSTER_STATE';
}

interface ClusterServer {
  readonly id: number;
  /** In-memory data, which survives restarts. Undefined with a `dataDir`, and after the cluster is closed. */
  memory: OpenFolders | undefined;
  address: Address;
  running: ServerRun | undefined;
}

const CHECK_EVERY_MS = 5;

const nextPoll = (): Promise<void> =>
  new Promise((resolve) => {
    const clock = new SystemClock();
    clock.setAlarm(clock.now() + CHECK_EVERY_MS, resolve);
  });

/**
 * For this long, a change is checked in every turn of the event loop. The call then returns before a client can react
 * to the change, and the test can still wait for that reaction.
 */
const CLOSE_WATCH_MS = 250;

/** An election among servers of one process takes half a second. */
const ESTABLISHED_MS_MAX = 30_000;

/**
 * An ensemble for tests (Curator's `TestingCluster`). It runs real servers, numbered 1 to N, in this process. Clients
 * connect to free loopback ports. The servers talk over an in-memory network that a test can partition.
 *
 * ```ts
 * await using cluster = await TestingCluster.start(3);
 * await using client = await connect(cluster.connectString);
 * await cluster.kill(cluster.leader);
 * ```
 *
 * The defaults are those of `TestingServer`. Nothing throws in the background: a server that fails disappears from
 * {@link TestingCluster.servers}, and {@link TestingCluster.failed} says why.
 */
export class TestingCluster implements AsyncDisposable {
  readonly #options: TestingClusterOptions;
  readonly #certificates: TestingTls;
  readonly #clocks: ServerClocks;
  readonly #leaveClock: () => void;
  readonly #clock: Clock;
  readonly #faults = new Faults();
  readonly #wires = new PeerWires((run) => this.#clock.soon(run));
  readonly #ensemble: Ensemble;
  readonly #servers: readonly ClusterServer[];
  #isClosed = false;
  #reportFailure: (error: Error) => void = () => undefined;

  /** Resolves with the error if a server fails. Otherwise it stays pending. */
  readonly failed: Promise<Error> = new Promise((resolve) => {
    this.#reportFailure = resolve;
  });

  private constructor(voters: number, options: TestingClusterOptions, certificates: TestingTls) {
    this.#options = options;
    this.#certificates = certificates;
    this.#clocks = clocksFor(options);
    this.#clock = this.#clocks.forTest();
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
    this.#leaveClock = this.#clocks.add({
      running: () => this.#servers.flatMap(({ running }) => running?.server ?? []),
      areSteady: () => this.servers.every((id) => !this.#running(id).machine.isPaused && this.#hasLeader(id)),
      holdsAnswers: () => this.#faults.delaysAnswers,
    });
  }

  /**
   * @param voters how many servers vote, at least 1
   * @returns when all of them serve
   * @throws ConfigError for an impossible number of servers; ConfigError, StorageError as a server does
   */
  static async start(voters = 3, options: TestingClusterOptions = {}): Promise<TestingCluster> {
    checkOptions('TestingCluster.start(voters, options)', options, CLUSTER_OPTIONS);
    checkSize(voters, options.observers ?? 0);
    const cluster = new TestingCluster(voters, options, await withCertificate(options.tls, undefined));
    try {
      await Promise.all(cluster.#servers.map((server) => cluster.#start(server)));
      await cluster.established();
    } catch (error) {
      await cluster.close();
      throw error;
    }
    return cluster;
  }

  /**
   * The issuer of the certificate that all servers share. `issue({ subject: 'CN=app' })` returns the option `tls` for a
   * client.
   * @throws TestingClusterStateError unless the cluster has created its own certificate
   */
  get certificateAuthority(): CertificateAuthority {
    const { authority } = this.#certificates;
    if (authority !== undefined) return authority;
    throw new TestingClusterStateError('the testing cluster has no certificate authority: start it with tls: true');
  }

  /** The connect string for all servers, including stopped ones. */
  get connectString(): string {
    return this.#servers.map(({ address: { host, port } }) => `${host}:${port}`).join(',');
  }

  /** The connect string for one server. */
  connectStringOf(server: number): string {
    const { host, port } = this.#server(server).address;
    return `${host}:${port}`;
  }

  /** The ids of the running servers. */
  get servers(): number[] {
    return this.#servers.flatMap(({ id, running }) => (running === undefined ? [] : [id]));
  }

  /** The role of a server; undefined while it is stopped or has no leader. */
  roleOf(server: number): Role | undefined {
    const mode = this.#server(server).running?.server.view().mode;
    return mode === 'read-only' ? undefined : mode;
  }

  /**
   * The id of the leader. If a partitioned old leader has not stepped down yet, this is the one with the later epoch.
   * @throws TestingClusterStateError when there is none: {@link TestingCluster.established} waits for one
   */
  get leader(): number {
    const leader = this.#latestLeader();
    if (leader === undefined) throw new TestingClusterStateError('the testing cluster has no leader');
    return leader.id;
  }

  /**
   * Waits until the given servers serve under one leader. The default is all running, unpaused servers that can reach a
   * quorum. A killed, paused or partitioned leader doesn't count, even if the others have not noticed yet.
   * @throws TestingClusterStateError after 30 s
   */
  async established(servers?: readonly number[]): Promise<void> {
    await this.#established(servers);
  }

  /**
   * Waits for a leader other than `not`.
   *
   * ```ts
   * const old = cluster.leader;
   * await cluster.kill(old);
   * const leader = await cluster.newLeader({ not: old });
   * ```
   * @returns the new leader's id, once the cluster is {@link established}
   * @throws TestingClusterStateError after 30 s
   */
  async newLeader(options: { readonly not: number }): Promise<number> {
    checkOptions('newLeader(options)', options, new Set(['not']));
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
      await nextPoll();
    }
  }

  #latestLeader(): ClusterServer | undefined {
    const leaders = this.#servers.filter(({ id }) => this.roleOf(id) === 'leader');
    return leaders.sort((a, b) => epochOf(b) - epochOf(a))[0];
  }

  /** Whether the server serves under the latest leader and can reach it. Its own role may be out of date. */
  #hasLeader(id: number): boolean {
    const leader = this.#latestLeader();
    if (leader === undefined || leader.running?.machine.isPaused || this.roleOf(id) === undefined) return false;
    if (leader.id === id) return this.#reachesQuorum(id);
    return this.#server(id).running?.server.view().ensemble?.leader === leader.id && !this.#wires.isCut(leader.id, id);
  }

  /** The servers that can reach a quorum. If none can, all running servers, so that the caller keeps waiting. */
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

  /** Stops a server abruptly, breaking its connections without notice. Does nothing if it isn't running. */
  async kill(server: number): Promise<void> {
    const killed = this.#server(server);
    const { running } = killed;
    if (running === undefined) return;
    killed.running = undefined;
    running.machine.resume();
    running.machine.dropConnections();
    this.#wires.drop(killed.id);
    await running.stop();
  }

  /**
   * Restarts a server with the same data and port. Kills it first if it is running.
   * @returns once it listens
   */
  async restart(server: number): Promise<void> {
    await this.kill(server);
    await this.#start(this.#server(server));
  }

  /**
   * Cuts the network between groups of servers: `partition([1], [2, 3])`. A server in no group is isolated. Clients can
   * still reach all servers. A new partition replaces the previous one.
   * @throws ConfigError for an empty group, or a server in two; TestingClusterStateError for an unknown server
   */
  partition(...groups: readonly (readonly number[])[]): void {
    checkGroups(groups);
    for (const server of groups.flat()) this.#server(server);
    this.#wires.partition(groups);
  }

  /** Ends the partition, and delivers the data that it held back. */
  heal(): void {
    this.#wires.heal();
  }

  /** As `TestingServer.pause`. @throws TestingClusterStateError when it doesn't run */
  pause(server: number): void {
    this.#running(server).machine.pause();
  }

  /** Resumes a paused server, which then processes its queued input. */
  resume(server: number): void {
    this.#running(server).machine.resume();
  }

  /**
   * Ends a session as if its client had been silent for too long.
   * @returns once all serving members have removed the session; false if there was no such session
   * @throws TestingClusterStateError when there is no leader
   */
  async expireSession(sessionId: SessionId): Promise<boolean> {
    const expires = this.#running(this.leader).server.expireSession(sessionId);
    if (expires) await this.#everywhere(({ sessions }) => !sessions.has(sessionId));
    return expires;
  }

  /** Like `TestingServer.next`, on whichever server receives the request. */
  next(operation?: TestingOperation, requests: TestingRequests = {}): FaultyRequests {
    return this.#faults.choose(operation, requests, { isOnce: true });
  }

  /** As `TestingServer.every`, on all servers. */
  every(operation?: TestingOperation, requests: TestingRequests = {}): FaultyRequests {
    return this.#faults.choose(operation, requests, { isOnce: false });
  }

  /**
   * Like `TestingServer.reset`.
   * @returns once all serving members have the new tree
   * @throws TestingClusterStateError when there is no leader
   */
  async reset(tree: TestingTree = {}): Promise<void> {
    await this.#replaceTree(znodesOf(tree));
  }

  /**
   * Like `TestingServer.snapshot`, with the leader's tree.
   * @throws TestingClusterStateError when there is no leader
   */
  snapshot(): TestingSnapshot {
    return { znodes: saveTree(this.#running(this.leader).server.database.tree) };
  }

  /**
   * Like `TestingServer.restore`.
   * @returns once all serving members have the restored tree
   * @throws TestingClusterStateError when there is no leader
   */
  restore({ znodes }: TestingSnapshot): Promise<void> {
    return this.#replaceTree(znodes);
  }

  async #replaceTree(znodes: readonly SavedZnode[]): Promise<void> {
    const zxid = this.#running(this.leader).server.replaceTree(znodes);
    this.#faults.endAll();
    await this.#everywhere(({ lastZxid }) => zxid === undefined || lastZxid >= zxid);
  }

  /** Waits until the condition holds on all serving members. */
  async #everywhere(condition: (database: Database) => boolean): Promise<void> {
    const isBehind = ({ id, running }: ClusterServer): boolean =>
      running !== undefined &&
      !running.machine.isPaused &&
      this.roleOf(id) !== undefined &&
      !condition(running.server.database);
    const closelyUntil = this.#clock.now() + CLOSE_WATCH_MS;
    while (this.#servers.some(isBehind)) {
      await (this.#clock.now() < closelyUntil ? new Promise<void>((resolve) => this.#clock.soon(resolve)) : nextPoll());
    }
  }

  /** Stops all servers permanently. In-memory data is lost, and a `dataDir` stays. May be called twice. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#leaveClock();
    await Promise.all(this.#servers.map(({ id }) => this.kill(id)));
    for (const server of this.#servers) server.memory = undefined;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #server(id: number): ClusterServer {
    const server = this.#servers[id - 1];
    if (server !== undefined) return server;
    throw new TestingClusterStateError(`the testing cluster has no server ${id}: use 1 to ${this.#servers.length}`);
  }

  #running(id: number): ServerRun {
    const { running } = this.#server(id);
    if (running === undefined) throw new TestingClusterStateError(`server ${id} of the testing cluster does not run`);
    return running;
  }

  async #start(member: ClusterServer): Promise<void> {
    if (this.#isClosed) throw new TestingClusterStateError('the testing cluster is closed');
    const { id } = member;
    const run = await startServerRun({
      config: this.#configOf(member),
      runLog: this.#options.runLog?.(id),
      clock: this.#clocks.forServer(),
      memory: member.memory,
      toNetwork: (tcp) => this.#networkOf(id, withFaults(tcp, this.#faults, this.#clocks.forTest)),
      onFailure: (error, server) => {
        if (member.running?.server === server) member.running = undefined;
        this.#reportFailure(error);
      },
    });
    member.address = run.address;
    member.running = run;
    // The cluster was closed while this server was starting.
    if (this.#isClosed) await this.kill(id);
  }

  #configOf({ id, address }: ClusterServer): ServerConfig {
    const { dataDir, tickTimeMs } = this.#options;
    const defaults = testingDefaults(dataDir === undefined ? undefined : `${dataDir}/${id}`);
    return completeConfig({
      ...defaults,
      ...securityOf(this.#options),
      tls: this.#certificates.tls,
      serverId: id,
      ensemble: this.#ensemble,
      clientPort: address.port,
      tickTimeMs: tickTimeMs ?? defaults.tickTimeMs,
      initLimit: 50,
      syncLimit: 5,
    });
  }

  /** Clients connect over TCP, and peers in memory. */
  #networkOf(id: number, tcp: Network): Network {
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

/** The leader's own epoch. Its last zxid won't do, because a new leader has no transaction yet. */
const epochOf = ({ running }: ClusterServer): number => running?.server.view().ensemble?.reign?.epoch ?? 0;
