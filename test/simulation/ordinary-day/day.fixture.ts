/**
 * Servers with the manual's timing, and three instances of a service without options. No event of an ordinary day
 * counts as a hindrance, so {@link Harm} accepts no abort, no repeat, and no wait beyond its bound.
 */
import { type CuratorFramework, connect } from 'zookeeper-client-ts';
import type { Process } from '../../../simulator/src/machine/process.ts';
import { type Range, SeededRandom } from '../../../simulator/src/machine/random.ts';
import { ApacheVersion, VERSIONS } from '../../support/simulator/apache-version.ts';
import { AnswerTap } from '../../support/simulator/harm/answer-tap.ts';
import { Harm } from '../../support/simulator/harm/harm.ts';
import type { Party } from '../../support/simulator/harm/party.ts';
import { World } from '../../support/simulator/world.ts';
import { MixedEnsemble } from '../ensemble/versions.fixture.ts';
import { OneSidedProxy } from './proxy.fixture.ts';

const TICK_MS = 2000;
const INSTANCES = ['a', 'b', 'c'];
/** A server that has started or thawed serves within this time. */
const JOINS_WITHIN_MS = 6000;

export interface Instance {
  readonly name: string;
  readonly process: Process;
  readonly client: CuratorFramework;
  readonly party: Party;
  readonly proxy: OneSidedProxy;
  pause(ms: Range): Promise<void>;
}

export class Day {
  readonly world: World;
  readonly ensemble: MixedEnsemble;
  readonly harm: Harm;
  readonly instances: Instance[] = [];
  readonly marks = new Map<string, number>();
  /** Whether programs may begin something new. */
  isWorking = true;
  readonly #isProven: boolean;
  readonly #random: SeededRandom;
  /** The first. */
  #violation: string | undefined;

  constructor(seed: number, servers: number, isProven = false) {
    this.#isProven = isProven;
    this.#random = new SeededRandom(seed, 'day');
    this.world = new World({ seed, trace: process.env.SIM_TRACE !== undefined, network: { chop: 'whole' } });
    this.ensemble = new MixedEnsemble(this.world, { voters: servers, tickMs: TICK_MS });
    this.harm = new Harm(this.world, (what) => this.mark(what));
  }

  /** Starts the servers, and connects the instances. */
  async begin(): Promise<void> {
    for (const name of this.ensemble.names) this.ensemble.start(name);
    await this.ensemble.settle();
    // A new ensemble makes its promise once all members have confirmed each other.
    await this.world.runFor(TICK_MS / 2);
    for (const name of INSTANCES) this.instances.push(await this.#connect(name));
  }

  serverThatIs(mode: 'leader' | 'follower'): string {
    return this.pick(this.ensemble.names.filter((name) => this.ensemble.server(name).view().mode === mode));
  }

  pass(ms: number): Promise<void> {
    let isOver = false;
    this.world.at(this.world.nowMs + ms, () => (isOver = true));
    return this.until('the time passes', () => isOver, ms + 1);
  }

  untilAllServe(): Promise<void> {
    const { ensemble } = this;
    const allServe = () => ensemble.names.every((name) => ensemble.server(name).view().mode !== undefined);
    return this.until('LIVENESS: all servers serve', allServe, JOINS_WITHIN_MS);
  }

  /** Runs the world with all checks. */
  async until(what: string, condition: () => boolean, withinMs: number): Promise<void> {
    const isOver = () => {
      const harm = this.harm.check();
      if (harm !== undefined) this.violation(harm);
      return this.#violation !== undefined || condition();
    };
    await this.world.runUntil(isOver, { withinMs }).catch((cause: unknown) => {
      throw new Error(`${what}: ${cause}`, { cause });
    });
    if (this.#violation !== undefined) throw new Error(this.#violation);
  }

  /** Ends the run after the present event. */
  violation(what: string): void {
    this.#violation ??= `at ${this.world.nowMs} ms: ${what}`;
  }

  mark(what: string): void {
    this.marks.set(what, (this.marks.get(what) ?? 0) + 1);
  }

  between([min, max]: Range): number {
    return min + Math.floor(this.#random.next() * (max - min + 1));
  }

  pick<T>(list: readonly T[]): T {
    const item = list[this.between([0, list.length - 1])];
    if (item === undefined) throw new Error('there is nothing to pick');
    return item;
  }

  async #connect(name: string): Promise<Instance> {
    const process = this.world.spawn(name, { usesPromises: true });
    const { clock, network, clientPorts } = process;
    const proxy = new OneSidedProxy(clock, network);
    const tap = new AnswerTap(clock, this.#isProven ? new ApacheVersion(proxy, this.pick(VERSIONS)) : proxy);
    const hosts = this.ensemble.names.map((server) => `${server}:2181`).join();
    const ignore = () => undefined;
    const logger = { debug: ignore, info: ignore, warn: ignore, error: ignore };
    const options = { logger, ports: { ...clientPorts, transport: tap } };
    const client = await this.world.perform(process, () => connect(hosts, options));
    client.on('error', (error) => this.violation(`${name} reports ${error}`));
    client.on('state', (state) => {
      this.mark(state);
      if (state === 'LOST') this.violation(`R-CONN: ${name} has lost its session`);
    });
    const party = this.harm.join({ process, tap, policy: 'lease', isProven: this.#isProven });
    const pause = (ms: Range) => new Promise<void>((resolve) => clock.after(this.between(ms), resolve));
    return { name, process, client, party, proxy, pause };
  }
}
