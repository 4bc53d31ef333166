/** A simulated ensemble whose members run today's server, or one that lacks our extensions. */
import { parseZooCfg, Server, type ServerOptions, type Stream, type StreamHandler } from 'zookeeper-server-ts';
import type { ClockOptions } from '../../../simulator/src/machine/clock.ts';
import { type ServerProgram, startServer } from '../../../simulator/src/machine/start-server.ts';
import type { World } from '../../support/simulator/world.ts';

const CLIENT_PORT = 2181;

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

/** Spoils the words by which our servers know each other, in one direction of a stream. A word may span two chunks. */
function spoiler(): (bytes: Uint8Array) => Uint8Array {
  let before = '';
  return (bytes) => {
    const text = before + Buffer.from(bytes).toString('latin1');
    const spoiled = text.replace(/(?<=curator-ts)\/|(?<=standing)=/g, '-').slice(before.length);
    before = text.slice(-'curator-ts'.length);
    return Buffer.from(spoiled, 'latin1');
  };
}

const spoiling = (open: (stream: Stream) => StreamHandler | undefined) => (stream: Stream) => {
  const [sent, received, write] = [spoiler(), spoiler(), stream.write.bind(stream)];
  const handler = open(Object.assign(stream, { write: (bytes: Uint8Array) => write(sent(bytes)) }));
  const onBytes = handler?.onBytes.bind(handler);
  return handler && Object.assign(handler, { onBytes: (bytes: Uint8Array) => onBytes?.(received(bytes)) });
};

/** Unlike {@link likeApache}, it also leads and votes without a version or an ensemble's id, and uses no session secret. */
export const likeApacheInAllRoles: ServerProgram = {
  parseZooCfg,
  Server: class extends Server {
    constructor({ network, config, ...options }: ServerOptions) {
      const dial: typeof network.dial = (address, handler) =>
        network.dial(address, { ...handler, onOpened: spoiling(handler.onOpened) });
      const listen: typeof network.listen = (address, handler) =>
        network.listen(
          address,
          address.port === CLIENT_PORT ? handler : { ...handler, onStream: spoiling(handler.onStream) },
        );
      super({ ...options, config: { ...config, sessionSecretEnabled: false }, network: { dial, listen } });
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
