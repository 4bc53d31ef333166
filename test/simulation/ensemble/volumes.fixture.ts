/** An ensemble whose operator mounts the wrong volumes, and the checks that it has one history all the same. */
import { ZooKeeper } from 'zookeeper-client-ts';
import { toEpoch } from 'zookeeper-protocol-ts';
import { Server, type ServerOptions } from 'zookeeper-server-ts';
import { installBackup } from '../../../server/src/admin/restore.ts';
import { parseEnsemble } from '../../../server/src/quorum/membership/ensemble-text.ts';
import { replaceLists } from '../../../server/src/quorum/membership/stored-membership.ts';
import type { Proposal } from '../../../server/src/zab/proposal.ts';
import { type ServerProgram, startServer } from '../../../simulator/src/machine/start-server.ts';
import { World } from '../../support/simulator/world.ts';

export const TICK_MS = 500;

export type Volume = ReadonlyMap<string, Uint8Array>;
export const EMPTY: Volume = new Map();
/** As `zkserver initialize` and the first start leave it. */
export const INITIALIZED: Volume = new Map([['currentEpoch', Buffer.from('0')]]);
export const withoutId = (volume: Volume): Volume => new Map([...volume].filter(([name]) => name !== 'ensemble-id'));
/** As a server leaves it that keeps its lists beside zoo.cfg. */
export const withoutLists = (volume: Volume): Volume =>
  new Map([...volume].filter(([name]) => !name.startsWith('ensemble.dynamic.')));

/** The chart's way: a stored list, and no vote while empty. */
export const AS_IN_THE_CHART = ['reconfigEnabled=true', 'db.autocreate=false', 'quorumListenOnAllIPs=true'];

/** Reads every znode and session, so that it doesn't rest on the digest that the servers compare. */
export function treeOf({ database: { tree, sessions } }: Server): string {
  const znodes = [...tree.znodes()].filter((node) => !tree.pathOf(node).startsWith('/zookeeper/'));
  const lines = znodes.map((node) => `${tree.pathOf(node)} ${tree.mzxid(node)} ${Buffer.from(tree.data(node) ?? [])}`);
  return [...lines, ...[...sessions.keys()].map(String)].sort().join('\n');
}

/** Remembers its tree after each transaction. */
class RecordingServer extends Server {
  readonly trees = new Map<bigint, string>();

  override onDeliver(proposal: Proposal): void {
    this.trees.set(this.database.lastZxid, treeOf(this));
    super.onDeliver(proposal);
  }
}

export interface StartOptions {
  /** Default: the number in its name. */
  readonly myid?: number;
  /** The hosts in its settings. Default: {@link Installation.listed}. */
  readonly listed?: readonly string[];
  /** Default: those of the installation. */
  readonly settings?: readonly string[];
  readonly program?: ServerProgram | undefined;
  /** Its settings lack the other members. */
  readonly alone?: 'standalone' | 'as an ensemble of one';
}

export class Installation {
  readonly world: World;
  readonly log: string[] = [];
  /** The hosts in the settings of servers that start from now on. */
  listed: readonly string[];
  /** The paths whose creation was acknowledged. */
  readonly written: string[] = [];
  readonly #settings: readonly string[];
  readonly #servers = new Map<string, Server>();
  readonly #usesPromises: boolean;
  #clients = 0;

  constructor({ seed = 1, voters = 3, settings = [] as readonly string[], usesPromises = false } = {}) {
    this.#usesPromises = usesPromises;
    this.#settings = settings;
    this.listed = Array.from({ length: voters }, (_, index) => `s${index + 1}`);
    this.world = new World({
      seed,
      observe: (seen) => {
        if (seen.kind !== 'log') return;
        this.log.push(`${seen.process}: ${seen.line}`);
        if (/^this server is (follower|observer)/.test(seen.line)) this.#requireLeadersTree(seen.process);
      },
    });
  }

  get serving(): string[] {
    return [...this.#servers].filter(([, server]) => server.view().mode !== undefined).map(([name]) => name);
  }

  get leaders(): string[] {
    return this.serving.filter((name) => this.server(name).view().mode === 'leader');
  }

  server(name: string): Server {
    const server = this.#servers.get(name);
    if (server === undefined) throw new Error(`${name} does not run`);
    return server;
  }

  volume(name: string): Volume {
    return this.world.disk(name, 'version-2').image();
  }

  /** Starts or restarts the server, with another volume if one is given. */
  start(name: string, volume?: Volume, options: StartOptions = {}): void {
    const { myid = Number(name.slice(1)), listed = this.listed, program, alone } = options;
    this.stop(name);
    if (volume !== undefined) {
      this.world.powerLoss(this.world.spawn(name));
      this.world.disk(name, 'version-2').replaceWith(volume);
    }
    const zooCfg = [
      ...[
        `tickTime=${TICK_MS}`,
        'initLimit=10',
        'syncLimit=5',
        `standaloneEnabled=${alone === 'standalone'}`,
        'skipACL=yes',
      ],
      ...listed
        .map((host, index) => `server.${index + 1}=${host}:2888:3888;2181`)
        .filter((_, index) => !alone || index + 1 === myid),
      ...(options.settings ?? this.#settings),
    ];
    const create = (ports: ServerOptions) => new (program?.Server ?? RecordingServer)(ports);
    const onFailure = (error: Error) => {
      if (error.message.includes('no other member is listed')) return void this.log.push(`${name}: ${error.message}`);
      if (name !== 'copy' || !error.message.startsWith('another server answers')) throw error;
    };
    const process = this.world.spawn(name, { usesPromises: this.#usesPromises });
    this.#servers.set(name, startServer(process, { myid, zooCfg, program, create, onFailure }));
  }

  stop(name: string): void {
    const process = this.world.running(name);
    if (process !== undefined) this.world.kill(process);
    this.#servers.delete(name);
  }

  /** Stops the server, and does to its folder what `zkserver recover` does. */
  async recover(name: string, hosts = this.listed): Promise<void> {
    const { database, config } = this.server(name).view();
    this.stop(name);
    const process = this.world.spawn(name);
    const [folder, epoch] = [process.disk('version-2'), toEpoch(100)];
    const list = parseEnsemble(hosts.map((host, at) => `server.${at + 1}=${host}:2888:3888;2181`).join('\n'));
    const members = config.reconfigEnabled ? list?.withVersion(BigInt(epoch) << 32n) : list;
    const ports = { logDisk: folder, snapshotDisk: folder, random: process.random, runLog: process.runLog };
    let steps = 0;
    const done = (): void => void steps++;
    installBackup(database, { ...ports, config, former: 'setAside', epoch, members }, done);
    await this.world.runUntil(() => steps === 1);
    replaceLists(config.reconfigEnabled ? members : undefined, { ...ports, config }, done);
    await this.world.runUntil(() => steps === 2);
  }

  /** Begins a new ensemble on all listed hosts. */
  async install(): Promise<this> {
    for (const name of this.listed) this.start(name, INITIALIZED);
    await this.untilServing(this.listed);
    await this.ticks(2);
    return this;
  }

  ticks(count: number): Promise<void> {
    return this.world.runFor(count * TICK_MS);
  }

  untilServing(names: readonly string[]): Promise<void> {
    return this.world.runUntil(() => names.every((name) => this.#servers.get(name)?.view().mode !== undefined));
  }

  /** Uses one session on that server for a tick, and then lets its process die. Faults may end the work early. */
  async use(name: string, work: (client: ZooKeeper) => Promise<unknown>): Promise<void> {
    const process = this.world.spawn(`client ${++this.#clients}`, { usesPromises: true });
    process.clock.soon(() => {
      const client = new ZooKeeper({
        connectString: `${name}:2181`,
        ports: process.clientPorts,
        sessionTimeoutMs: 2000,
      });
      work(client).catch((error) => this.log.push(`${process.name}: ${error}`));
    });
    await this.ticks(1);
    this.world.kill(process);
  }

  write(name: string, count = 1): Promise<void> {
    return this.use(name, async (client) => {
      for (let i = 0, session = this.#clients; i < count; i++) {
        await client.create(`/${session}-${i}`);
        this.written.push(`/${session}-${i}`);
      }
    });
  }

  /** Why each server that runs and doesn't serve says that it stays out. */
  whyOut(name: string): string | undefined {
    return this.server(name).view().ensemble?.whyOut;
  }

  /** @throws Error unless those that serve have one leader and one tree. No write may be under way */
  requireOneTree(): void {
    const { serving, leaders } = this;
    if (serving.length > 0 && leaders.length !== 1) throw new Error(`${serving} serve, with the leaders [${leaders}]`);
    if (new Set(serving.map((name) => treeOf(this.server(name)))).size > 1) throw new Error(`${serving} differ`);
  }

  #requireLeadersTree(name: string): void {
    const learner = this.server(name);
    const leader = this.#servers.get(`s${learner.view().ensemble?.leader}`);
    if (!(leader instanceof RecordingServer) || !(learner instanceof RecordingServer)) return;
    const { lastZxid } = learner.database;
    const expected = leader.database.lastZxid === lastZxid ? treeOf(leader) : leader.trees.get(lastZxid);
    if (expected !== undefined && expected !== treeOf(learner))
      throw new Error(`${name} begins to serve another tree than its leader had at zxid ${lastZxid.toString(16)}`);
  }
}
