/**
 * Clients compete for one mutex while their servers are cut off. Every clock is off by up to 5 %. Three checkers watch from outside:
 *
 * - L1 when a client is granted the mutex, no other client believes that it holds it;
 * - L2 a read after `sync` shows every write that was acknowledged before the `sync` was sent;
 * - L3 the holder sends no `sync` to a server that may not bear it.
 *
 * The contenders' ownerships also pass the checks of {@link Harm}.
 */

import {
  type ConnectionStateErrorPolicy,
  CuratorFramework,
  ExponentialBackoffRetry,
  ZooKeeperError,
} from 'zookeeper-client-ts';
import { internalsOf } from 'zookeeper-client-ts/internal';
import { InterProcessMutex, type Ownership } from 'zookeeper-recipes-ts';
import type { Process } from '../../../simulator/src/machine/process.ts';
import { SeededRandom } from '../../../simulator/src/machine/random.ts';
import type { ServerProgram } from '../../../simulator/src/machine/start-server.ts';
import { ApacheVersion, VERSIONS } from '../../support/simulator/apache-version.ts';
import { AnswerTap } from '../../support/simulator/harm/answer-tap.ts';
import { Harm } from '../../support/simulator/harm/harm.ts';
import type { Party } from '../../support/simulator/harm/party.ts';
import type { Life } from '../../support/simulator/policies.fixture.ts';
import { World } from '../../support/simulator/world.ts';
import { MixedEnsemble, SYNC_LIMIT } from './versions.fixture.ts';

export const CUTS = [
  "the holder's server",
  "the holder's server, outbound",
  "the holder's server, inbound",
  "the holder's server, frozen for a while",
  'a minority with the leader',
  "the holder's server, while the others restart",
] as const;

/** What an operator does while the holder's session lives, by the lines of zoo.cfg before and after each rolling restart. */
const LIMIT_CHANGES = {
  'maximum raised': (shortMs: number, longMs: number) => ({
    askedMs: longMs,
    steps: [[`maxSessionTimeout=${shortMs}`], [`maxSessionTimeout=${longMs}`]],
  }),
  'minimum raised': (shortMs: number, longMs: number) => ({
    askedMs: shortMs,
    steps: [[], [`minSessionTimeout=${longMs}`, `maxSessionTimeout=${longMs}`]],
  }),
  'maximum lowered, and raised higher': (shortMs: number, longMs: number) => ({
    askedMs: longMs,
    steps: [1.5 * shortMs, shortMs, longMs].map((ms) => [`maxSessionTimeout=${ms}`]),
  }),
};
export const LIMITS = Object.keys(LIMIT_CHANGES);

export interface LeaseRunOptions {
  readonly programOf?: (name: string) => ServerProgram | undefined;
  /** One of these happens. Default: {@link CUTS}. */
  readonly cuts?: readonly (typeof CUTS)[number][];
  /** The holder's server: a name, or `leader`. Default: any. */
  readonly home?: string;
  /** Three voters, and the observer s4 behind a follower. A cut often hits both of them. */
  readonly hasObserverMaster?: boolean;
  /** The clients have `proveLease: false`. The servers may end a session before its lease, so an abort needs no cause. */
  readonly isHarmful?: boolean;
  /** What the servers report. Default: the seeds take {@link VERSIONS} in turn. */
  readonly version?: (typeof VERSIONS)[number];
  /** The servers restart with other limits for the timeout, after the holder has connected and before it acquires. */
  readonly changesLimits?: boolean;
}

export const TWO_HOLDERS = 'L1: two holders';
export const STALLING_SYNC = 'L3: a sync that may stall its server';
export const STALE_READ = 'L2: a stale read after sync';

const ignore = () => undefined;
const SILENT = { debug: ignore, info: ignore, warn: ignore, error: ignore };

export class LeaseRun {
  /** What happened, violations included. */
  readonly marks = new Map<string, number>();
  readonly #world: World;
  readonly #random: SeededRandom;
  readonly #options: LeaseRunOptions;
  readonly #ensemble: MixedEnsemble;
  readonly #tickMs: number;
  readonly #timeoutMs: number;
  /** The longest delay of a message. */
  readonly #delayMs: number;
  readonly #policy: ConnectionStateErrorPolicy;
  /** Whether the servers promise no leases, so that the clients prove theirs. */
  readonly #isProven: boolean;
  /** What the clients learn of their servers' version, if they ask. */
  readonly #version: (typeof VERSIONS)[number];
  #holder: { readonly wire: ApacheVersion; readonly client: CuratorFramework } | undefined;
  readonly #harm: Harm;
  readonly #grants: Ownership[] = [];
  #acknowledgedVersion = 0;
  /** The lines of zoo.cfg that limit the timeout, for servers that start from now on. */
  #limits: readonly string[] = [];
  #mayAcquire = true;
  /** The servers that are cut off: undefined before the cut, and empty after the heal. */
  #cutOff: readonly string[] | undefined;

  constructor({ seed, policy }: Life, options: LeaseRunOptions = {}) {
    this.#options = options;
    this.#random = new SeededRandom(seed, 'lease');
    this.#tickMs = this.#pick([500, 2000]);
    const shortestMs = 2 * this.#tickMs;
    this.#timeoutMs = this.#pick([shortestMs, 10_000, Math.round(this.#between(shortestMs, 10_000))]);
    const drawn = this.#pick(['standard', 'session'] as const);
    this.#isProven = policy === 'proven' || (options.programOf !== undefined && !options.isHarmful);
    this.#policy = policy === 'proven' ? this.#pick(['lease', drawn]) : (policy ?? drawn);
    this.#version = options.version ?? VERSIONS[seed % VERSIONS.length] ?? 'unknown';
    this.#delayMs = this.#pick([2, 20]);
    this.#world = new World({ seed, network: { chop: 'whole', delayMs: [0.1, this.#delayMs] } });
    this.#harm = new Harm(this.#world, (what) => this.#mark(what));
    const size = options.hasObserverMaster
      ? { voters: 3, observers: 1 }
      : { voters: this.#pick([3, 3, 5]), observers: this.#pick([0, 0, 1]) };
    this.#ensemble = new MixedEnsemble(this.#world, { ...size, tickMs: this.#tickMs });
  }

  async run(): Promise<ReadonlyMap<string, number>> {
    const [world, ensemble] = [this.#world, this.#ensemble];
    const change = this.#options.changesLimits ? this.#drawChange() : undefined;
    this.#limits = change?.steps[0] ?? [];
    this.#start(ensemble.names);
    await ensemble.settle();
    const { home: wanted, cuts = CUTS } = this.#options;
    const home = (wanted === 'leader' ? ensemble.leader : wanted) ?? this.#pick(ensemble.names);
    const cut = cuts.length === 0 ? undefined : this.#pick(cuts);
    const minority = this.#minority(home, cut === 'a minority with the leader');
    const majority = ensemble.names.filter((name) => !minority.includes(name));
    this.#mark(`policy ${this.#policy}`);
    this.#mark(`held through the ${ensemble.server(home).view().mode}`);
    const servers = minority.length > 1 && this.#random.next() < 0.5 ? minority : [home];
    const holder = this.#contend('holder', servers, change?.askedMs);
    if (change !== undefined) await this.#changeLimits(holder, change);
    else if (this.#isProven && this.#random.next() < 0.5) await this.#readFirst(holder);
    await this.#runUntil(() => this.#grants.length === 1);
    this.#contend('rival', majority);
    this.#writeAndRead(majority, home);
    await this.#runFor(this.#between(1, 4) * this.#tickMs);
    if (cut === undefined) {
      await this.#runFor(3 * this.#timeoutMs);
      return this.#end();
    }
    this.#cut(cut, minority, majority);
    const limitMs = 2 * (change?.longMs ?? this.#timeoutMs) + 6 * SYNC_LIMIT * this.#tickMs;
    if (this.#random.next() < 0.25) {
      // Old pings, answers and grants arrive now.
      await this.#runFor(this.#between(0, this.#timeoutMs + 3 * this.#tickMs));
      world.network.heal();
      this.#cutOff = [];
      this.#mark('healed');
      await this.#runFor(2 * this.#timeoutMs);
    } else {
      await this.#runUntil(() => this.#grants.length === 2, { withinMs: limitMs });
      this.#mark('handed over');
    }
    return this.#end();
  }

  /**
   * A reader asks for the mutex while its follower hears nothing from the leader, and so reports no session. Then the
   * follower hears again, but is not heard any more. So a write may get its answer just before its session expires.
   */
  async runDeafFollower(): Promise<ReadonlyMap<string, number>> {
    const [world, ensemble] = [this.#world, this.#ensemble];
    // A follower must not leave its silent leader first.
    this.#limits = ['syncLimit=40'];
    this.#start(ensemble.names);
    await ensemble.settle();
    const home = this.#pick(ensemble.names.filter((name) => name !== ensemble.leader));
    const others = ensemble.names.filter((name) => name !== home);
    await this.#readFirst(this.#contend('holder', [home]));
    this.#cutOff = [home];
    this.#mayAcquire = false;
    // Sometimes the holder is a little ahead of the fault.
    const askAfterMs = this.#pick([this.#between(-0.5, 0) * this.#tickMs, this.#between(0.3, 0.9) * this.#timeoutMs]);
    world.at(world.nowMs + this.#tickMs + askAfterMs, () => (this.#mayAcquire = true));
    await this.#runFor(this.#tickMs);
    for (const other of others) world.network.block(other, home);
    await this.#runFor(Math.max(askAfterMs, 0) + this.#between(0.2, 0.5) * this.#tickMs);
    for (const other of others) {
      world.network.block(home, other);
      world.network.unblock(other, home);
    }
    await this.#runFor(this.#tickMs / 2);
    this.#mark(this.#grants.length > 0 ? 'granted in time' : 'not granted');
    const grants = this.#grants.length;
    this.#contend('rival', others);
    await this.#runUntil(() => this.#grants.length > grants, { withinMs: 3 * this.#timeoutMs + 80 * this.#tickMs });
    this.#mark('handed over');
    return this.#end();
  }

  /** The holder owns nothing for longer than its handshake proves anything. */
  async #readFirst(holder: CuratorFramework): Promise<void> {
    this.#mayAcquire = false;
    await this.#runUntil(() => holder.connected);
    await this.#runFor(this.#between(1, 2) * this.#timeoutMs);
    this.#mayAcquire = true;
    this.#mark('was a reader');
  }

  #end(): ReadonlyMap<string, number> {
    if (this.#holder?.wire.questions) this.#mark(`version ${this.#version}`);
    return this.marks;
  }

  /** The short timeout outlasts most restarts. The long one outlasts the short one and an election. */
  #drawChange() {
    const [name, toChange] = this.#pick(Object.entries(LIMIT_CHANGES));
    const shortMs = this.#pick([8, 12]) * this.#tickMs;
    const longMs = this.#pick([3, 5]) * shortMs;
    return { name, longMs, ...toChange(shortMs, longMs) };
  }

  async #changeLimits(holder: CuratorFramework, { name, steps }: { name: string; steps: string[][] }): Promise<void> {
    this.#mayAcquire = false;
    await this.#runUntil(() => holder.connected);
    const { sessionId } = holder;
    for (const limits of steps.slice(1)) {
      this.#limits = limits;
      for (const server of this.#ensemble.names) {
        this.#start([server]);
        await this.#ensemble.settle();
        await this.#runFor(this.#tickMs);
        await this.#runUntil(() => holder.connected);
      }
    }
    this.#mark(holder.sessionId === sessionId ? name : 'new session after the restarts');
    this.#mayAcquire = true;
  }

  #runUntil(condition: () => boolean, limit: { readonly withinMs?: number } = {}): Promise<void> {
    return this.#world.runUntil(() => this.#checkHarm() || condition(), limit);
  }

  #runFor(ms: number): Promise<void> {
    let isOver = false;
    this.#world.at(this.#world.nowMs + ms, () => (isOver = true));
    return this.#runUntil(() => isOver);
  }

  #checkHarm(): false {
    // After a lost connection, a recipe may send a single one.
    const { wire, client } = this.#holder ?? {};
    if (this.#version !== '3.8.0' && wire?.syncs && client && internalsOf(client).stateChanges === 1)
      this.marks.set(STALLING_SYNC, 1);
    const violation = this.#harm.check();
    if (violation !== undefined) throw new Error(`at ${this.#world.nowMs} ms: ${violation}`);
    return false;
  }

  /** Whether one of these servers runs, and serves under a leader that has a quorum. */
  #hasQuorumAt(servers: readonly string[]): boolean {
    const cutOff = this.#cutOff;
    if (cutOff === undefined) return true;
    const modeOf = (name: string) =>
      cutOff.includes(name) || this.#world.running(name)?.state !== 'running'
        ? undefined
        : this.#ensemble.server(name).view().mode;
    return servers.some(modeOf) && this.#ensemble.names.some((name) => modeOf(name) === 'leader');
  }

  #start(names: readonly string[]): void {
    const zooCfg = [...(this.#options.hasObserverMaster ? ['observerMasterPort=2191'] : []), ...this.#limits];
    for (const name of names)
      this.#ensemble.start(name, { program: this.#options.programOf?.(name), clock: this.#clock(), zooCfg });
  }

  #minority(home: string, withLeader: boolean): string[] {
    const { leader = home, voters, names } = this.#ensemble;
    if (this.#options.hasObserverMaster && this.#random.next() < 0.5) {
      const master = `s${this.#ensemble.server(home).view().ensemble?.master}`;
      this.#mark(master === leader ? 'behind the leader' : 'cut off with its follower');
      return [home, master];
    }
    const hasRoom = voters > 3 || names.indexOf(home) >= voters;
    return withLeader && hasRoom && leader !== home ? [home, leader] : [home];
  }

  #cut(cut: (typeof CUTS)[number], minority: readonly string[], majority: readonly string[]): void {
    const world = this.#world;
    this.#mark(cut);
    this.#cutOff = minority;
    // They elect a leader without waiting for `syncLimit`.
    if (cut.endsWith('restart')) world.at(world.nowMs, () => this.#start(majority));
    for (const inside of minority) {
      for (const outside of majority) {
        if (!cut.endsWith('inbound')) world.network.block(inside, outside);
        if (!cut.endsWith('outbound')) world.network.block(outside, inside);
      }
      const process = world.running(inside);
      if (!cut.includes('frozen') || process === undefined) continue;
      world.freeze(process);
      world.at(world.nowMs + this.#between(1, 4) * this.#tickMs, () => world.thaw(process));
    }
  }

  /** Acquires the mutex and keeps it. Some holders are busy, and so renew their sessions up to the last moment. */
  #contend(name: string, servers: readonly string[], timeoutMs = this.#timeoutMs): CuratorFramework {
    const isBusy = this.#random.next() < 0.5;
    let held: Ownership | undefined;
    return this.#repeat(name, servers, timeoutMs, this.#tickMs / 5, async (client, party) => {
      if (!this.#mayAcquire) return;
      if (held === undefined) {
        held = await new InterProcessMutex(client, '/lock').acquire();
        if (this.#grants.some((other) => other.isHeld())) this.#mark(TWO_HOLDERS);
        this.#grants.push(held);
        if (this.#isJudged(name)) this.#harm.owns(party, 'the mutex', held.signal);
      } else if (isBusy) await client.checkExists('/lock');
    });
  }

  /**
   * In a mixed ensemble, the rival's promise depends on the members that are left. The checks of harm count the latest
   * grant, which may be more than a client can rely on once the limits have changed.
   */
  #isJudged(contender: string): boolean {
    const { programOf, isHarmful, changesLimits } = this.#options;
    return !isHarmful && !changesLimits && (contender === 'holder' || programOf === undefined);
  }

  #writeAndRead(majority: readonly string[], home: string): void {
    // Syncs cause pings, which renew leases: half of the runs go without.
    if (this.#random.next() < 0.5) return;
    this.#repeat('writer', majority, 20 * this.#tickMs, this.#tickMs / 2, async (client) => {
      this.#acknowledgedVersion = (await client.setData('/lock', 'written')).version;
    });
    this.#repeat('reader', [home], 20 * this.#tickMs, this.#tickMs / 2, async (client) => {
      const floor = this.#acknowledgedVersion;
      await client.sync('/lock');
      const stat = await client.checkExists('/lock');
      this.#mark((stat?.version ?? 0) < floor ? STALE_READ : 'read after sync');
    });
  }

  /** Runs a client that repeats a step, through outages. */
  #repeat(
    name: string,
    servers: readonly string[],
    timeoutMs: number,
    pauseMs: number,
    step: (client: CuratorFramework, party: Party) => Promise<void>,
  ): CuratorFramework {
    const process: Process = this.#world.spawn(name, { usesPromises: true, clock: this.#clock() });
    const wire = new ApacheVersion(process.network, this.#version);
    const tap = new AnswerTap(process.clock, wire);
    const isPromised = this.#options.programOf === undefined;
    const isCutOff = () => !this.#hasQuorumAt(servers);
    const terms = { policy: this.#policy, isProven: this.#isProven, isPromised };
    // Through an observer and its follower, the leader is three hops away.
    const roundTripMs = this.#options.hasObserverMaster ? 6 * this.#delayMs : 0;
    const party = this.#harm.join({ process, tap, ...terms, isCutOff, roundTripMs, drift: 0.05 });
    const client = CuratorFramework.builder()
      .connectString(servers.map((server) => `${server}:2181`).join())
      .sessionTimeoutMs(timeoutMs)
      .connectionTimeoutMs(timeoutMs)
      .connectionStateErrorPolicy(this.#policy)
      .proveLease(!this.#options.isHarmful)
      .retryPolicy(new ExponentialBackoffRetry(100, 4))
      .ensembleTracker(false)
      .logger(SILENT)
      .ports({ ...process.clientPorts, transport: tap })
      .build();
    client.on('state', () => this.#mark(client.connected ? 'connected' : 'disconnected'));
    if (name === 'holder') this.#holder = { wire, client };
    void process.act(async () => {
      client.start();
      for (;;) {
        await step(client, party).catch((error: unknown) => {
          if (!(error instanceof ZooKeeperError)) throw error;
        });
        await new Promise<void>((resolve) => process.clock.after(pauseMs, resolve));
      }
    });
    return client;
  }

  #clock(): { originMs: number; ratePpm: number } {
    return {
      originMs: this.#between(0, 1e6),
      ratePpm: this.#pick([-50_000, 50_000, Math.round(this.#between(-50_000, 50_000))]),
    };
  }

  #mark(what: string): void {
    this.marks.set(what, (this.marks.get(what) ?? 0) + 1);
  }

  #between(min: number, max: number): number {
    return min + this.#random.next() * (max - min);
  }

  #pick<T>(list: readonly T[]): T {
    return list[Math.floor(this.#between(0, list.length))] as T; // the index is below the length
  }
}
