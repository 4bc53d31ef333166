/** A simulated ensemble whose members run today's server or the released one, which knows neither leases nor the session secret. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { parseZooCfg, Server, type ServerOptions, type Stream } from 'zookeeper-server-ts';
import type { ClockOptions } from '../../../simulator/src/machine/clock.ts';
import { type ServerProgram, startServer } from '../../../simulator/src/machine/start-server.ts';
import type { World } from '../../support/simulator/world.ts';

/** The server of a release, as it was published. */
export async function loadReleasedServer(commit = '0102efa'): Promise<ServerProgram> {
  const archive = fileURLToPath(new URL(`../../released/fixtures/${commit}/packages.tgz`, import.meta.url));
  const folder = mkdtempSync(join(tmpdir(), 'released-server-'));
  try {
    const modules = join(folder, 'node_modules');
    mkdirSync(modules);
    execFileSync('tar', ['-xzf', archive, '-C', modules, 'zookeeper-server-ts', 'zookeeper-protocol-ts']);
    return await import(pathToFileURL(join(modules, 'zookeeper-server-ts/dist/index.js')).href);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Today's server, which hides its version from its leader and sees none in return. So it follows as Apache's does. */
export const likeApache: ServerProgram = {
  parseZooCfg,
  Server: class extends Server {
    constructor({ network, ...options }: ServerOptions) {
      const hide = (bytes: Uint8Array) =>
        Buffer.from(Buffer.from(bytes).toString('latin1').replace('curator-ts/', 'something--'), 'latin1');
      const dial: typeof network.dial = (address, { onOpened, onFailure }) => {
        const open = (stream: Stream) => {
          const write = stream.write.bind(stream);
          const handler = onOpened(Object.assign(stream, { write: (bytes: Uint8Array) => write(hide(bytes)) }));
          const onBytes = handler?.onBytes.bind(handler);
          return handler && Object.assign(handler, { onBytes: (bytes: Uint8Array) => onBytes?.(hide(bytes)) });
        };
        network.dial(address, { onOpened: open, onFailure });
      };
      super({ ...options, network: { dial, listen: (address, handler) => network.listen(address, handler) } });
    }
  },
};

export interface MemberOptions {
  readonly program?: ServerProgram | undefined;
  readonly clock?: ClockOptions;
  /** More lines of zoo.cfg. */
  readonly zooCfg?: readonly string[];
}

export const SYNC_LIMIT = 5;

export class MixedEnsemble {
  /** The list in zoo.cfg, for servers that start from now on. */
  voters: number;
  readonly #observers: number;
  readonly #tickMs: number;
  readonly #world: World;
  readonly #servers = new Map<string, Server>();

  constructor(world: World, { voters = 3, observers = 0, tickMs = 500 } = {}) {
    this.#world = world;
    this.voters = voters;
    this.#observers = observers;
    this.#tickMs = tickMs;
  }

  get names(): string[] {
    return Array.from({ length: this.voters + this.#observers }, (_, i) => `s${i + 1}`);
  }

  get leader(): string | undefined {
    return [...this.#servers].find(([, server]) => server.view().mode === 'leader')?.[0];
  }

  server(name: string | undefined): Server {
    const server = this.#servers.get(name ?? '');
    if (server === undefined) throw new Error(`${name} does not run`);
    return server;
  }

  /** Starts the member, or restarts it. */
  start(name: string, { program, clock = {}, zooCfg = [] }: MemberOptions = {}): void {
    this.kill(name);
    const typeOf = (index: number) => (index < this.voters ? 'participant' : 'observer');
    const index = this.names.indexOf(name);
    const lines = [
      ...[`tickTime=${this.#tickMs}`, 'initLimit=10', `syncLimit=${SYNC_LIMIT}`, `peerType=${typeOf(index)}`],
      ...this.names.map((member, i) => `server.${i + 1}=${member}:2888:3888:${typeOf(i)}`),
      ...zooCfg,
    ];
    this.#servers.set(
      name,
      startServer(this.#world.spawn(name, { clock }), { program, myid: index + 1, zooCfg: lines }),
    );
  }

  kill(name: string): void {
    const process = this.#world.running(name);
    if (process !== undefined) this.#world.kill(process);
    this.#servers.delete(name);
  }

  /** Stops it as SIGTERM does. */
  stop(name: string): void {
    const server = this.server(name);
    this.#world
      .running(name)
      ?.clock.soon(() => server.close(() => this.#world.at(this.#world.nowMs, () => this.kill(name))));
  }

  /** Runs until all members that run serve. */
  async settle(): Promise<void> {
    await this.#world.runFor(10);
    await this.#world.runUntil(() => [...this.#servers.values()].every((server) => server.view().mode !== undefined));
  }
}
