/** The ensemble of a run, with the times of Apache's sample zoo.cfg, and the blocked links around it. */
import { InvalidArgumentError } from 'zookeeper-client-ts';
import type { Server } from 'zookeeper-server-ts';
import { checkInteger } from '../arguments.ts';
import { outsideGuests } from '../guest/guest.ts';
import { startServer } from '../machine/start-server.ts';
import type { Scene } from './scene.ts';

const TICK_MS = 2_000;
const SETTINGS = [`tickTime=${TICK_MS}`, 'extendedTypesEnabled=true', 'maxClientCnxns=0'];
const POLL_MS = 50;

/** What the servers grant a client that asks for `ms`. */
export const toSessionTimeoutMs = (ms: number): number => Math.min(Math.max(ms, 2 * TICK_MS), 20 * TICK_MS);

export class Servers {
  names: readonly string[] = [];
  readonly #scene: Scene;
  /** Faults overlap, so each link counts its blocks. */
  readonly #blocks = new Map<string, number>();

  constructor(scene: Scene) {
    this.#scene = scene;
  }

  /** @returns the connect string, when all servers serve */
  async start(size: number): Promise<string> {
    checkInteger('size', size, [1, 9]);
    if (this.names.length > 0) throw new InvalidArgumentError('size', 'a world has one ensemble: use the first one');
    this.names = Array.from({ length: size }, (_, index) => `zk${index + 1}`);
    for (const name of this.names) this.#scene.claimName(name);
    const servers = this.names.map((name) => outsideGuests(() => this.#boot(name)));
    while (!servers.every((server) => server.maintenance !== undefined)) {
      await this.#scene.until((done) => this.#scene.later(POLL_MS, done));
    }
    return this.names.map((name) => `${name}:2181`).join();
  }

  /** @returns what starts it again; undefined if it is down already */
  crash(name: string, { losesPower }: { readonly losesPower: boolean }): (() => void) | undefined {
    const { world } = this.#scene;
    const process = world.running(name);
    if (process === undefined) return undefined;
    if (losesPower) world.powerLoss(process);
    else world.kill(process);
    return () => void this.#boot(name);
  }

  /** Blocks the links between a machine and all other servers. Returns what unblocks them. */
  isolate(machine: string): () => void {
    const others = this.names.filter((name) => name !== machine);
    const count = (change: number) => {
      for (const other of others) {
        this.#count(machine, other, change);
        this.#count(other, machine, change);
      }
    };
    count(1);
    return () => count(-1);
  }

  #count(from: string, to: string, change: number): void {
    const link = `${from}>${to}`;
    const blocks = (this.#blocks.get(link) ?? 0) + change;
    this.#blocks.set(link, blocks);
    if (blocks > 0) this.#scene.world.network.block(from, to);
    else this.#scene.world.network.unblock(from, to);
  }

  #boot(name: string): Server {
    const { names } = this;
    const members = names.length === 1 ? [] : names.map((each, index) => `server.${index + 1}=${each}:2888:3888`);
    const options = { myid: names.indexOf(name) + 1, zooCfg: [...SETTINGS, ...members] };
    return startServer(this.#scene.world.spawn(name), options);
  }
}
