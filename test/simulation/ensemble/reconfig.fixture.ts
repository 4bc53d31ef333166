/** A simulated ensemble with `reconfigEnabled`, whose servers rewrite their zoo.cfg. */
import { type ReconfigOptions, ZooKeeper } from 'zookeeper-client-ts';
import { Server, type ServerConfig, type ServerOptions } from 'zookeeper-server-ts';
import type { Ensemble } from '../../../server/src/ensemble.ts';
import type { SimulatedDisk } from '../../../simulator/src/machine/disk.ts';
import { CONFIG_FOLDER, type ServerProgram, startServer } from '../../../simulator/src/machine/start-server.ts';
import { World } from '../../support/simulator/world.ts';

export const line = (id: number, role = 'participant'): string => `server.${id}=s${id}:2888:3888:${role};0.0.0.0:2181`;
export const lines = (...ids: number[]): string[] => ids.map((id) => line(id));
export const SETTINGS = [
  'dataDir=/data',
  'tickTime=200',
  'maxSessionTimeout=600000',
  'reconfigEnabled=true',
  'standaloneEnabled=false',
  'skipACL=yes',
];
/** Enough for an election and its retries. */
export const SETTLE_MS = 3000;

export class Stage {
  log = '';
  readonly world = new World({
    seed: 1,
    observe: (seen) => {
      if (seen.kind === 'log') this.log += `${seen.process}: ${seen.line}\n`;
    },
  });
  /** The servers that don't run today's version. */
  readonly programs = new Map<number, ServerProgram>();
  readonly #servers = new Map<number, Server>();
  readonly #settings: readonly string[];
  readonly #config: Partial<ServerConfig>;

  constructor(settings: readonly string[] = [], config: Partial<ServerConfig> = {}) {
    this.#settings = [...SETTINGS, ...settings];
    this.#config = config;
  }

  /** Starts the voters, of which the last one leads, and spare servers that follow without a vote. */
  async begin(voters = [1, 2, 3], spares: number[] = []): Promise<this> {
    for (const id of voters) this.place(id, lines(...voters));
    for (const id of spares) this.place(id, [...lines(...voters), line(id, 'observer')]);
    await this.start(...voters, ...spares);
    return this;
  }

  place(id: number, list: readonly string[]): void {
    this.folder(id).place('zoo.cfg', Buffer.from([...this.#settings, ...list].join('\n')));
  }

  /** Starts or restarts them, and gives them time for an election. */
  async start(...ids: number[]): Promise<void> {
    this.launch(...ids);
    await this.world.runFor(SETTLE_MS);
  }

  launch(...ids: number[]): void {
    this.stop(...ids);
    for (const myid of ids) {
      const program = this.programs.get(myid);
      const server = startServer(this.world.spawn(`s${myid}`), {
        ...{ myid, program, hasConfigFolder: true, onFailure: () => undefined },
        create: (options: ServerOptions) =>
          new (program?.Server ?? Server)({ ...options, config: { ...options.config, ...this.#config } }),
      });
      this.#servers.set(myid, server);
    }
  }

  stop(...ids: number[]): void {
    for (const process of ids.flatMap((id) => this.world.running(`s${id}`) ?? [])) this.world.powerLoss(process);
  }

  async at<T>(server: number | string, use: (client: ZooKeeper) => Promise<T>, options = {}): Promise<T> {
    const process = this.world.spawn('client', { usesPromises: true });
    const connectString = typeof server === 'number' ? `s${server}:2181` : server;
    try {
      return await this.world.perform(process, () =>
        use(new ZooKeeper({ connectString, sessionTimeoutMs: 600_000, ports: process.clientPorts, ...options })),
      );
    } finally {
      this.world.kill(process);
    }
  }

  async change(server: number, change: ReconfigOptions): Promise<void> {
    await this.at(server, (client) => client.reconfig(change));
    await this.world.runFor(SETTLE_MS);
  }

  /** For code that runs in {@link at}. */
  readonly pause = (ms: number) =>
    new Promise<void>((resolve) => this.world.running('client')?.clock.after(ms, resolve));
  readonly write = (server: number | string) => this.at(server, (client) => client.setData('/', 'written'));
  readonly mode = (id: number) => this.#servers.get(id)?.view().mode;
  readonly list = (id: number): Ensemble | undefined => this.#servers.get(id)?.view().ensemble?.ensemble;
  readonly folder = (id: number): SimulatedDisk => this.world.disk(`s${id}`, CONFIG_FOLDER);
  readonly data = (id: number): SimulatedDisk => this.world.disk(`s${id}`, 'version-2');
  readonly text = (id: number, name: string) =>
    Buffer.from(this.folder(id).durableFile(name)?.read(0, 10_000) ?? []).toString();
}
