/** Simulated servers with the manual's timing, and clients that hold locks on them. */
import { type ConnectOptions, connect } from 'zookeeper-client-ts';
import { InterProcessMutex } from 'zookeeper-recipes-ts';
import { parseZooCfg, Server, type ServerOptions } from 'zookeeper-server-ts';
import type { Process } from '../../../simulator/src/machine/process.ts';
import type { ServerProgram } from '../../../simulator/src/machine/start-server.ts';
import { ApacheVersion } from '../../support/simulator/apache-version.ts';
import { World } from '../../support/simulator/world.ts';
import { type MemberOptions, MixedEnsemble } from '../ensemble/versions.fixture.ts';

export const TICK_MS = 2000;
export const TIMEOUT_MS = 40_000;

export class Stage {
  readonly world: World;
  readonly ensemble: MixedEnsemble;
  #clients = 0;

  constructor({ voters = 3, seed = 1 } = {}) {
    this.world = new World({ seed, network: { chop: 'whole' } });
    this.ensemble = new MixedEnsemble(this.world, { voters, tickMs: TICK_MS });
  }

  /** The last server leads. */
  async start(optionsOf: (name: string) => MemberOptions | undefined = () => undefined): Promise<this> {
    for (const name of this.ensemble.names.toReversed()) this.ensemble.start(name, optionsOf(name));
    await this.ensemble.settle();
    await this.world.runFor(TICK_MS);
    return this;
  }

  /** A client, and what it has logged and gone through. */
  async connect(servers = this.ensemble.names, options: ConnectOptions = {}) {
    const { world } = this;
    const process = world.spawn(`c${++this.#clients}`, { usesPromises: true });
    const warnings: string[] = [];
    const logger = { debug() {}, info() {}, warn: (line: string) => void warnings.push(line), error() {} };
    const wire = new ApacheVersion(process.network, '3.8.0');
    const all = { ensembleTracker: false, logger, ports: { ...process.clientPorts, transport: wire }, ...options };
    const run = <T>(work: () => Promise<T>) => world.perform(process, work);
    const client = await run(() => connect(servers.map((name) => `${name}:2181`).join(), all));
    const states: string[] = [];
    client.on('state', (state) => void states.push(state));
    const lock = async (path = '/lock') => {
      const held = await run(() => new InterProcessMutex(client, path).acquire());
      const end: { at?: number; reason?: string } = {};
      held.signal.addEventListener('abort', () => {
        Object.assign(end, { at: world.nowMs, reason: held.signal.reason.reason });
      });
      return { held, end };
    };
    const server = () => client.zookeeper.server?.split(':')[0] ?? '';
    return { name: process.name, process, client, wire, warnings, states, run, lock, server };
  }

  freeze(name: string): void {
    this.world.freeze(this.#process(name));
  }

  thaw(name: string): void {
    this.world.thaw(this.#process(name));
  }

  /** Copies the files of a running server to another folder of its machine. */
  backUp(name: string, folder: string): void {
    const disk = this.#process(name).disk('version-2');
    for (const each of disk.list()) {
      const file = disk.open(each);
      this.world.disk(name, folder).place(each, file.readAt(0, file.size));
      file.close();
    }
  }

  /** Restarts a server on another folder, which is empty unless it has a backup. */
  restartOn(name: string, folder: string): void {
    const diskOf = () => this.#process(name).disk(folder);
    const program: ServerProgram = {
      parseZooCfg,
      Server: class extends Server {
        constructor(options: ServerOptions) {
          super({ ...options, logDisk: diskOf() });
        }
      },
    };
    this.ensemble.start(name, { program });
  }

  /** How much simulated time passes until `work` is done. */
  async msOf(work: () => Promise<unknown>): Promise<number> {
    const start = this.world.nowMs;
    await work();
    return this.world.nowMs - start;
  }

  #process(name: string): Process {
    const process = this.world.running(name);
    if (process === undefined) throw new Error(`${name} does not run`);
    return process;
  }
}
