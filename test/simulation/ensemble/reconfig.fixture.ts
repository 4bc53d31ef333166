/** A simulated ensemble with `reconfigEnabled`, whose servers rewrite their zoo.cfg. */
import { type ReconfigOptions, ZooKeeper } from 'zookeeper-client-ts';
import { Server, type ServerConfig, type ServerOptions } from 'zookeeper-server-ts';
import type { Ensemble } from '../../../server/src/ensemble.ts';
import type { SimulatedDisk } from '../../../simulator/src/machine/disk.ts';
import type { Observation } from '../../../simulator/src/machine/observation.ts';
import { CONFIG_FOLDER, startServer } from '../../../simulator/src/machine/start-server.ts';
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
  readonly world: World;
  /** The servers store their lists in the data folder then. */
  isZooCfgReadOnly = false;
  /** Why each server has ended, or has not started. */
  readonly failures = new Map<number, string>();
  readonly #servers = new Map<number, Server>();
  readonly #settings: readonly string[];
  readonly #config: Partial<ServerConfig>;
  readonly #prefix: string;

  /** @param beside makes this a second site, on the hosts x1, x2 and so on. The first one has the log of both */
  constructor(settings: readonly string[] = [], config: Partial<ServerConfig> = {}, beside?: Stage) {
    const observe = (seen: Observation): void => {
      if (seen.kind === 'log') this.log += `${seen.process}: ${seen.line}\n`;
    };
    this.world = beside?.world ?? new World({ seed: 1, observe });
    this.#prefix = beside === undefined ? 's' : 'x';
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
      const create = ({ config, configDisk, ...ports }: ServerOptions) =>
        new Server({
          ...ports,
          ...(configDisk === undefined || this.isZooCfgReadOnly ? {} : { configDisk }),
          config: { ...config, ...this.#config },
        });
      const onFailure = ({ message }: Error) => this.failures.set(myid, message);
      const options = { myid, hasConfigFolder: true, create, onFailure };
      this.failures.delete(myid);
      this.#servers.set(myid, startServer(this.world.spawn(this.#host(myid)), options));
    }
  }

  stop(...ids: number[]): void {
    for (const process of ids.flatMap((id) => this.world.running(this.#host(id)) ?? [])) this.world.powerLoss(process);
  }

  async at<T>(server: number | string, use: (client: ZooKeeper) => Promise<T>, options = {}): Promise<T> {
    const process = this.world.spawn('client', { usesPromises: true });
    const connectString = typeof server === 'number' ? `${this.#host(server)}:2181` : server;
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

  #host(id: number): string {
    return `${this.#prefix}${id}`;
  }

  /** For code that runs in {@link at}. */
  readonly pause = (ms: number) =>
    new Promise<void>((resolve) => this.world.running('client')?.clock.after(ms, resolve));
  readonly write = (server: number | string) => this.at(server, (client) => client.setData('/', 'written'));
  readonly mode = (id: number) => this.#servers.get(id)?.view().mode;
  readonly whyOut = (id: number) => this.#servers.get(id)?.view().ensemble?.whyOut;
  readonly list = (id: number): Ensemble | undefined => this.#servers.get(id)?.view().ensemble?.ensemble;
  readonly folder = (id: number): SimulatedDisk => this.world.disk(this.#host(id), CONFIG_FOLDER);
  readonly data = (id: number): SimulatedDisk => this.world.disk(this.#host(id), 'version-2');
  readonly text = (id: number, name: string) =>
    Buffer.from(this.folder(id).durableFile(name)?.read(0, 10_000) ?? []).toString();
}
