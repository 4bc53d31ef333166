/**
 * Programs with recipes in a simulated world: the shipped recipes, client and server, on machines that are frozen, killed and cut
 * off, while messages get lost, and the server loses its power. Everything is drawn from the seed, also which kinds of faults
 * there are at all: some situations come only where others don't (swarm testing). Three
 * servers are also cut off from each other.
 *
 * What is checked after every event of the world, whoever runs it:
 * - R-CONN: the server ends no session that its client still believes in, and the states of each client follow from each other.
 * - Every abort, repeat and wait that the program reports to {@link RecipeWorld.harm} has a cause.
 * - Whatever {@link RecipeWorld.afterEach} was given.
 *
 * And in the end, when the faults are over: everybody still alive gets done, and is connected.
 */

import { type ConnectionStateErrorPolicy, CuratorFramework, ExponentialBackoffRetry } from 'zookeeper-client-ts';
import { internalsOf } from 'zookeeper-client-ts/internal';
import type { SessionId, Zxid } from 'zookeeper-protocol-ts';
import type { Server } from 'zookeeper-server-ts';
import type { Process } from '../../../simulator/src/machine/process.ts';
import { Draws, type Range, SeededRandom } from '../../../simulator/src/machine/random.ts';
import { ConnectionOrder } from '../../support/client/connection-order.fixture.ts';
import { ApacheVersion, VERSIONS } from '../../support/simulator/apache-version.ts';
import { AnswerTap } from '../../support/simulator/harm/answer-tap.ts';
import { Harm, type Wait } from '../../support/simulator/harm/harm.ts';
import type { Party } from '../../support/simulator/harm/party.ts';
import { FAULT_KINDS, FaultyTransport, type MessageFault } from '../../support/simulator/message-faults.ts';
import { FORCED_OFFERS, type Offers } from '../../support/simulator/offers.fixture.ts';
import { ageZnodes, COUNTER_MAX, type OldAge } from '../../support/simulator/old-age.ts';
import type { Life } from '../../support/simulator/policies.fixture.ts';
import { World } from '../../support/simulator/world.ts';
import { RECOVERED_WITHIN_MS, Servers } from './servers.fixture.ts';
import { WireStrikes } from './wire-strikes.fixture.ts';

const SESSION_TIMEOUTS_MS: Range = [2000, 5000];
const SLOW_MS = 600;
const LATE_MS = 2000;
/** Byte by byte is worth a test of the client, but not most of the time of these. */
const CHOPS = ['whole', 'whole', 'whole', 'cut', 'merge', 'mixed'] as const;
/** After the faults: retries, a session that has to end, locks that go round once more. */
const DONE_WITHIN_MS = 90_000;
/** Then what is done in the background is over, even when each message of it comes late. */
const QUIET_WITHIN_MS = 60_000;
/** What a wait may take beyond a session timeout: a tick of the server, and the pauses of retries. */
const WAIT_SLACK_MS = 3000;
const MESSAGE_FAULTS_MAX = 8;
/** So few that the counters of short-lived znodes reach their end too. */
const AGE_STEPS_MAX = 6;
/** Which of an actor's messages a fault may strike. */
const MESSAGES: Range = [2, 120];

/** What has to have happened in a profile with faults, or it proves nothing. */
export const FAULTS = [
  'frozen',
  'session expired',
  'cut',
  'cut between request and reply',
  'message lost or late',
  'partition',
  'server killed',
  'power lost',
  'killed',
] as const;

/** The `versionEnds` for values and models, which refuse a conditional write at version -1, as Curator does. */
export const BEFORE_ANY = [COUNTER_MAX] as const;

export interface RecipeWorldOptions extends Life {
  readonly actors: number;
  /** Default: one, or three under the policy `proven`. */
  readonly servers?: 1 | 3;
  /** Default: on, unless SIM_OFFERS says otherwise. Never under the policy `proven`. */
  readonly offers?: Offers;
  /** Further lines of the servers' zoo.cfg. */
  readonly settings?: readonly string[];
  /** Nothing goes wrong, but for the strike. Default: faults, drawn from the seed. */
  readonly isCalm?: boolean;
  readonly strike?: Strike | undefined;
  /** How long programs begin new things, and faults happen. */
  readonly workMs?: number;
  /** Whether every second client takes the server for ZooKeeper 3.5. */
  readonly hasOldClients?: boolean;
  /** Whether each client knows its `host:pid`, with a new pid at each start. */
  readonly hasProcessNames?: boolean;
  /** Default: drawn from the seed. */
  readonly sessionTimeoutMs?: number;
  /** Which versions the znodes of two seeds in five soon pass. Their children's numbers wrap too. Default: both ends. */
  readonly versionEnds?: readonly OldAge['versionEnd'][];
}

/** One thing that goes wrong for the first of the actors, at one step of its life. */
export type Strike =
  | { readonly kind: 'freeze'; readonly afterEvent: number; readonly ms: number }
  | { readonly kind: 'message'; readonly fault: MessageFault };

/** What may go wrong in a run. Each is there for half of the seeds. */
interface Faults {
  readonly freezes: boolean;
  readonly freezesOfHolders: boolean;
  readonly partitions: boolean;
  readonly messages: boolean;
  readonly restarts: boolean;
  readonly cutServers: boolean;
  readonly deaths: boolean;
}

/** The seeds with a proven lease take these in turn. */
const PROVEN_POLICIES = ['lease', 'standard', 'lease', 'session'] as const;

interface ActorOptions {
  readonly faults: MessageFault[];
  readonly sessionTimeoutMs: number;
  readonly policy: ConnectionStateErrorPolicy;
  /** Only if the servers keep no leases. */
  readonly apacheVersion: string | undefined;
  readonly servers: readonly string[];
  readonly isOld: boolean;
  readonly hasProcessName: boolean;
  /** Whether the server is down, or a partition hides it. */
  readonly isCutOff: () => boolean;
}

/** A program on a machine of its own, with a client. */
export class Actor {
  readonly name: string;
  readonly process: Process;
  readonly client: CuratorFramework;
  readonly wire: FaultyTransport;
  readonly party: Party;
  /** When it last went on after a freeze, by the world's clock, ms. */
  thawedAt = Number.NEGATIVE_INFINITY;
  /** What is still to strike. */
  readonly #faults: MessageFault[];
  readonly #random: SeededRandom;
  readonly #strikes: WireStrikes;
  /** How long the client may wait for the answer to an attempt to connect. Its servers share the session timeout. */
  readonly #attemptMs: number;

  constructor(world: World, harm: Harm, name: string, options: ActorOptions) {
    const { faults, sessionTimeoutMs, policy, apacheVersion, servers, isOld, hasProcessName, isCutOff } = options;
    this.name = name;
    this.#faults = faults;
    this.process = world.spawn(name, { usesPromises: true });
    this.#random = new SeededRandom(world.seed, `${name}/program`);
    const { clock, transport, random } = this.process.clientPorts;
    this.wire = new FaultyTransport({ clock, transport, faults, slowMs: SLOW_MS, lateMs: LATE_MS });
    const isProven = apacheVersion !== undefined;
    const tap = new AnswerTap(clock, isProven ? new ApacheVersion(this.wire, apacheVersion) : this.wire);
    const strikes = new WireStrikes(clock, this.wire, tap, (ms) => this.party.hinder(ms));
    this.#strikes = strikes;
    this.#attemptMs = sessionTimeoutMs / servers.length;
    this.party = harm.join({
      process: this.process,
      tap,
      policy,
      isProven,
      isCutOff: () => strikes.look() || isCutOff(),
    });
    this.client = CuratorFramework.builder()
      .connectString(servers.map((server) => `${server}:2181`).join())
      .sessionTimeoutMs(sessionTimeoutMs)
      .connectionTimeoutMs(sessionTimeoutMs)
      .connectionStateErrorPolicy(policy)
      .retryPolicy(new ExponentialBackoffRetry(100, 4))
      .ensembleTracker(false)
      .zookeeperCompatibility(isOld ? 'ZOOKEEPER_3_5' : 'LATEST')
      .ports({
        clock,
        transport: tap,
        random,
        ...(hasProcessName && { processName: `${name}:${this.process.incarnation}` }),
      })
      .build();
  }

  /** From then on its ownerships say that they have ended, even if it is frozen. */
  get trustEnd(): number {
    return Math.min(this.client.leaseEnd, internalsOf(this.client).proofEnd);
  }

  /** How long no fault has held it up. A silent attempt to connect does so until it times out, but justifies no abort. */
  get undisturbedMs(): number {
    return Math.min(this.party.undisturbedMs, this.party.now - this.#strikes.silentAttemptAt - this.#attemptMs);
  }

  /** No message is struck from here on, and connections that were are given up. */
  heal(): void {
    this.#faults.length = 0;
    this.wire.heal();
  }

  between([min, max]: Range): number {
    return min + Math.floor(this.#random.next() * (max - min + 1));
  }

  chance(probability: number): boolean {
    return this.#random.next() < probability;
  }

  /** Lets simulated time go by. */
  pause(ms: Range): Promise<void> {
    return new Promise((resolve) => this.process.clock.after(this.between(ms), resolve));
  }

  /** Aborts after some time. */
  abortAfter(ms: Range): AbortSignal {
    const controller = new AbortController();
    this.process.clock.after(this.between(ms), () => controller.abort(new GaveUp()));
    return controller.signal;
  }
}

/** Why a program's own signal was aborted. */
export class GaveUp extends Error {
  override readonly name = 'GaveUp';
}

export class RecipeWorld {
  readonly world: World;
  readonly actors: Actor[];
  readonly harm: Harm;
  readonly policy: Life['policy'];
  readonly #newActor: (index: number) => Actor;
  readonly #sessionTimeoutMs: number;
  /** The actors that a partition hides from the server. */
  readonly #partitioned = new Set<string>();
  readonly #marks = new Map<string, number>();
  readonly #draws: Draws;
  readonly #faults: Faults;
  readonly #workMs: number;
  readonly #offers: Offers;
  readonly #checks: (() => void)[] = [];
  readonly #liveSessions = new Set<SessionId>();
  readonly #ownerOf = new Map<SessionId, Actor>();
  /** Still to come. */
  #strike: Strike | undefined;
  readonly #hasFaults: boolean;
  #disturbances = 0;
  #eventsOfWork = 0;
  readonly #servers: Servers;
  #lastZxid: Zxid | undefined;
  #isWorking = true;
  /** The first. */
  #violation: Error | undefined;

  constructor(options: RecipeWorldOptions) {
    const { seed, policy, actors, isCalm = false, strike, workMs = 15_000, hasOldClients = false } = options;
    this.#draws = new Draws(seed, 'recipe-world');
    const chop = CHOPS[this.#draws.between([0, CHOPS.length - 1], 0)] ?? 'whole';
    this.world = new World({ seed, trace: process.env.SIM_TRACE !== undefined, network: { chop } });
    this.policy = policy;
    this.#workMs = workMs;
    this.#strike = strike;
    this.#hasFaults = !isCalm || strike !== undefined;
    const drawn = (name: string): boolean => !isCalm && new Draws(seed, `fault/${name}`).chance(0.5, 0);
    const serverCount = policy === 'proven' ? 3 : (options.servers ?? 1);
    this.#offers = policy === 'proven' ? 'off' : (options.offers ?? FORCED_OFFERS ?? 'on');
    this.#faults = {
      freezes: drawn('freezes'),
      freezesOfHolders: drawn('freezes of holders'),
      partitions: drawn('partitions'),
      messages: drawn('messages'),
      restarts: drawn('restarts'),
      cutServers: serverCount > 1 && drawn('cut servers'),
      deaths: drawn('deaths'),
    };
    this.#servers = new Servers(this.world, serverCount, this.#offers, options.settings);
    this.#sessionTimeoutMs = options.sessionTimeoutMs ?? this.#draws.between(SESSION_TIMEOUTS_MS, 1);
    this.harm = new Harm(this.world, (what) => this.mark(what));
    this.#newActor = (index) => {
      const name = `c${index + 1}`;
      return new Actor(this.world, this.harm, name, {
        faults: this.#messageFaults(index),
        sessionTimeoutMs: this.#sessionTimeoutMs,
        policy:
          policy === 'proven' ? (PROVEN_POLICIES[seed % PROVEN_POLICIES.length] ?? 'lease') : (policy ?? 'standard'),
        apacheVersion: policy === 'proven' ? VERSIONS[(seed + index) % VERSIONS.length] : undefined,
        servers: this.#servers.names,
        isOld: hasOldClients && index % 2 === 0,
        hasProcessName: options.hasProcessNames ?? false,
        isCutOff: () => this.#servers.areTroubled || this.#partitioned.has(name),
      });
    };
    this.actors = Array.from({ length: actors }, (_, index) => this.#newActor(index));
    for (const actor of this.actors) this.#followClient(actor);
    const { versionEnds = [COUNTER_MAX, -1] } = options;
    const versionEnd = versionEnds[(seed % 5) % versionEnds.length];
    // Only one server's tree can be aged.
    if (seed % 5 >= 3 && !isCalm && serverCount === 1 && versionEnd !== undefined)
      this.#age({ versionEnd, stepsMax: AGE_STEPS_MAX });
  }

  #followClient(actor: Actor): void {
    const { client, name } = actor;
    client.on('state', () => {
      this.#disturbances++;
      this.#ownerOf.set(client.sessionId, actor);
    });
    new ConnectionOrder(client, (what) => this.violation(`R-CONN: ${name}: ${what}`));
  }

  /** Starts the program again on the machine of a dead actor. Its successor takes its place, and its faults. */
  revive(dead: Actor): void {
    const index = this.actors.indexOf(dead);
    const actor = this.#newActor(index);
    if (!this.#isWorking) actor.heal();
    this.actors[index] = actor;
    this.#followClient(actor);
    this.#startProgram?.(actor);
  }
  #startProgram: ((actor: Actor) => void) | undefined;

  get server(): Server {
    return this.#servers.latest.server;
  }

  /** What the server's wall clock shows. */
  get serverTime(): number {
    return this.#servers.latest.process.clock.wallTime();
  }

  /** The actor whose client has, or had, the session. */
  ownerOf(sessionId: SessionId): Actor | undefined {
    return this.#ownerOf.get(sessionId);
  }

  get marks(): ReadonlyMap<string, number> {
    return this.#marks;
  }

  /** How often something went wrong for somebody, or was mended, as far as it can be seen from outside or by a client. */
  get disturbances(): number {
    return this.#disturbances;
  }

  /** Of the first actor, until its program was done, or as long as there was work. */
  get eventsOfWork(): number {
    return this.#eventsOfWork;
  }

  /** Whether programs may begin something new. */
  get isWorking(): boolean {
    return this.#isWorking;
  }

  /** The server has had the time to read what it had written. */
  get isServing(): boolean {
    return this.#servers.areServing;
  }

  /** Whether a fault hinders a living program, or has just done so: its client may still be in the pause of a retry. */
  get isRecovering(): boolean {
    const recovers = (actor: Actor) => !isDead(actor) && actor.undisturbedMs < WAIT_SLACK_MS;
    return this.#hasFaults && this.actors.some(recovers);
  }

  /** Whether the server still has a session whose program has died or given it up. Its znodes stay until it expires. */
  get hasAbandonedSession(): boolean {
    return [...this.#liveSessions].some((id) => {
      const owner = this.#ownerOf.get(id);
      return owner !== undefined && (isDead(owner) || owner.client.sessionId !== id);
    });
  }

  /**
   * H-WAIT: while something is due, it happens again and again. A dead or lost session may be in its way until it expires.
   * @param pauseMs what the program itself adds, such as a delay
   */
  awaits(what: string, isDue: () => boolean, pauseMs = 0): Wait {
    return this.harm.awaits(what, { isDue, withinMs: this.#sessionTimeoutMs + WAIT_SLACK_MS + pauseMs });
  }

  mark(what: string): void {
    this.#marks.set(what, (this.#marks.get(what) ?? 0) + 1);
  }

  /** Ends the run, also where somebody catches this. */
  violation(what: string): never {
    this.#violation ??= new Error(`at ${this.world.nowMs} ms: ${what}`);
    throw this.#violation;
  }

  /** Called after each event; what it throws ends the run. `changed`: the replicated state may have changed. */
  afterEach(check: (changed: boolean) => void): void {
    this.#checks.push(() => check(this.#hasChanged));
  }
  #hasChanged = false;

  /** Shows each state of the tree. One event can apply several transactions, and answer reads between them. */
  afterEachTransaction(observe: () => void): void {
    const observed = new Set<Server['database']>();
    let shown: Server['database'] | undefined;
    this.afterEach(() => {
      const { database } = this.server;
      // A new leader may have a transaction that the former one never applied.
      if (database !== shown && this.#servers.hadElection) observe();
      shown = database;
      if (observed.has(database)) return;
      observed.add(database);
      const apply = database.applyRecord.bind(database);
      database.applyRecord = (record, report) => {
        apply(record, report);
        if (database === this.server.database) observe();
      };
    });
  }

  /** The names of a znode's children on the server. */
  childrenOf(path: string): string[] {
    const { tree } = this.server.database;
    const node = tree.find(path);
    return node === undefined ? [] : tree.children(node);
  }

  /** Runs the program on all machines, with the faults; then without, until all that live are done, and it is quiet. */
  async play(program: (actor: Actor) => Promise<void>): Promise<void> {
    await this.world.runFor(50);
    if (this.#servers.names.length > 1) await this.#runUntil(() => this.isServing);
    const done = new Set<Actor>();
    const failures: string[] = [];
    this.#startProgram = (actor) => {
      const run = async () => {
        actor.client.start();
        await program(actor);
      };
      actor.process.act(run).then(
        () => {
          done.add(actor);
          if (actor === this.actors[0]) this.#eventsOfWork = actor.process.events;
        },
        (error: unknown) => failures.push(`${actor.name} threw ${error instanceof Error ? error.stack : error}`),
      );
    };
    for (const actor of this.actors) this.#startProgram(actor);
    this.#scheduleFaults();
    const until = this.world.nowMs + this.#workMs;
    this.world.at(until, () => undefined);
    const failed = () => failures.length > 0;
    await this.#runUntil(() => failed() || this.world.nowMs >= until);
    this.#heal();
    const isOver = () => failed() || this.actors.every((actor) => done.has(actor) || isDead(actor));
    await this.#runUntil(isOver, DONE_WITHIN_MS).catch((cause: unknown) => {
      const late = this.actors.filter((actor) => !done.has(actor) && !isDead(actor));
      throw new Error(`not done: ${late.map(({ name, client }) => `${name} (${client.state})`).join(', ')}: ${cause}`);
    });
    if (failed()) this.violation(failures.join('\n'));
    await this.#quiet();
    if (this.#servers.hadElection) this.mark('election');
  }

  /** Freezes somebody who holds something, in those runs that have such faults. */
  perhapsFreeze(actor: Actor): void {
    if (!this.#faults.freezesOfHolders || !this.#isWorking || !actor.chance(0.15)) return;
    const ms = actor.between([0, 40]);
    this.world.at(this.world.nowMs + ms, () => this.#freeze(actor, actor.between([100, 9000]), 'frozen while holding'));
  }

  /**
   * Runs on until it holds.
   * @throws WorldError that has `what` if it doesn't become true
   */
  async until(what: string, condition: () => boolean): Promise<void> {
    try {
      await this.#runUntil(condition, QUIET_WITHIN_MS);
    } catch (cause) {
      if (this.#violation !== undefined) throw this.#violation;
      throw new Error(`never: ${what}`, { cause });
    }
  }

  /** After the faults. */
  async #quiet(): Promise<void> {
    const areConnected = () => this.actors.every((actor) => isDead(actor) || actor.client.connected);
    await this.until('R-CONN: everybody is connected', areConnected);
    // Clients may not have noticed a restart yet. The checks read the tree, so the server must have recovered it.
    if (!this.isServing) await this.world.runFor(RECOVERED_WITHIN_MS);
    for (const { wire } of this.actors) {
      for (const { direction, kind } of wire.struck) {
        // What was asked for has its effect, and who has asked is not told.
        const isReplyLost =
          direction === 'reply' ? kind !== 'cut after' && kind.startsWith('cut') : kind === 'cut after';
        if (isReplyLost) this.mark('cut between request and reply');
        else this.mark(kind.startsWith('cut') ? 'cut' : 'message lost or late');
      }
    }
  }

  /** Closes the clients of those who live. */
  async close(): Promise<void> {
    for (const actor of this.actors) {
      if (!isDead(actor)) await this.world.perform(actor.process, () => actor.client.close());
    }
  }

  async #runUntil(condition: () => boolean, withinMs?: number): Promise<void> {
    const check = () => {
      this.#servers.observe();
      this.#strikeInTime();
      const { lastZxid } = this.server.database;
      // A server that recovers goes through what was.
      this.#hasChanged = lastZxid !== this.#lastZxid && lastZxid >= (this.#lastZxid ?? lastZxid);
      if (this.#hasChanged) {
        this.#lastZxid = lastZxid;
        this.#checkSessions();
      }
      for (const each of this.#checks) each();
      const harm = this.harm.check();
      if (harm !== undefined) this.violation(harm);
      if (this.#violation !== undefined) throw this.#violation;
      return condition();
    };
    await this.world.runUntil(check, withinMs === undefined ? {} : { withinMs });
  }

  #strikeInTime(): void {
    const [actor] = this.actors;
    if (this.#strike?.kind !== 'freeze' || actor === undefined) return;
    const { afterEvent, ms } = this.#strike;
    if (actor.process.events < afterEvent) return;
    this.#strike = undefined;
    this.#freeze(actor, ms, 'frozen');
  }

  #checkSessions(): void {
    const { sessions } = this.server.database;
    for (const id of this.#liveSessions) {
      if (sessions.has(id)) continue;
      this.#liveSessions.delete(id);
      const owner = this.#ownerOf.get(id);
      if (owner !== undefined && !isDead(owner)) this.mark('session expired');
      for (const actor of this.actors) {
        const { client, process } = actor;
        if (isDead(actor) || client.sessionId !== id || client.lifecycle === 'STOPPED') continue;
        // A proven lease leaves the work a third of the timeout, and a little less in a session of four ticks.
        if (
          process.clock.now() < Math.min(client.leaseEnd, internalsOf(client).proofEnd + 0.3 * this.#sessionTimeoutMs)
        )
          this.violation(`R-CONN: the session of ${actor.name} ended before its lease, in state ${client.state}`);
      }
    }
    for (const id of sessions.keys()) this.#liveSessions.add(id);
  }

  #age(age: OldAge): void {
    let aged: Server['database'] | undefined;
    this.mark('old age');
    this.afterEach(() => {
      if (this.server.database === aged) return;
      aged = this.server.database;
      ageZnodes(aged.tree, age);
    });
  }

  #messageFaults(actor: number): MessageFault[] {
    if (this.#strike?.kind === 'message' && actor === 0) return [this.#strike.fault];
    if (!this.#faults.messages) return [];
    const draws = new Draws(this.world.seed, `messages/${actor}`);
    const count = draws.between([0, MESSAGE_FAULTS_MAX], 0);
    return Array.from({ length: count }, (_, index) => ({
      direction: draws.chance(0.5, 1, index) ? 'request' : 'reply',
      message: draws.between(MESSAGES, 2, index),
      kind: FAULT_KINDS[draws.between([0, FAULT_KINDS.length - 1], 3, index)] ?? 'cut after',
    }));
  }

  #scheduleFaults(): void {
    for (const index of this.actors.keys()) {
      const actor = () => this.actors[index] as Actor;
      if (this.#faults.freezes) {
        this.#often(`freeze/${index}`, [1000, 12_000], (draws, at) =>
          this.#freeze(actor(), draws.between([10, 8000], 1, at), 'frozen'),
        );
      }
      if (this.#faults.partitions) {
        this.#often(`partition/${index}`, [1500, 15_000], (draws, at) =>
          this.#cutOff(actor(), draws.between([50, 8000], 1, at), draws.between([0, 2], 2, at)),
        );
      }
      // The first stays, so that somebody does.
      if (this.#faults.deaths && index > 0) {
        const draws = new Draws(this.world.seed, `death/${index}`);
        if (draws.chance(0.4, 0)) this.#at(draws.between([0, this.#workMs], 1), () => this.#kill(actor()));
      }
    }
    if (this.#faults.cutServers)
      this.#often('cut server', [1500, 12_000], (draws, at) => this.#cutServer(draws.between([50, 9000], 1, at)));
    if (this.#faults.restarts) {
      this.#often('restart', [3000, 15_000], (draws, at) =>
        this.restartServer(draws.between([1, 2500], 1, at), draws.chance(0.5, 2, at)),
      );
    }
  }

  /** Again and again, after times that are drawn. */
  #often(stream: string, everyMs: Range, strike: (draws: Draws, at: number) => void): void {
    const draws = new Draws(this.world.seed, stream);
    let ms = 0;
    for (let count = 0; ; count++) {
      ms += draws.between(everyMs, 0, count);
      if (ms > this.#workMs) return;
      this.#at(ms, () => strike(draws, count));
    }
  }

  #at(ms: number, run: () => void): void {
    this.world.at(this.world.nowMs + ms, () => {
      if (this.#isWorking) run();
    });
  }

  #freeze(actor: Actor, ms: number, mark: string): void {
    if (!this.#isWorking || actor.process.state !== 'running') return;
    this.mark(mark);
    this.#disturbances++;
    this.world.freeze(actor.process);
    this.world.at(this.world.nowMs + ms, () => this.#thaw(actor));
  }

  #thaw(actor: Actor): void {
    if (actor.process.state !== 'frozen') return;
    actor.thawedAt = this.world.nowMs;
    this.#disturbances++;
    this.world.thaw(actor.process);
  }

  #cutOff(actor: Actor, ms: number, direction: number): void {
    this.mark('partition');
    const { network } = this.world;
    this.#partitioned.add(actor.name);
    for (const server of this.#servers.names) {
      if (direction !== 1) network.block(actor.name, server);
      if (direction !== 2) network.block(server, actor.name);
    }
    this.world.at(this.world.nowMs + ms, () => {
      this.#partitioned.delete(actor.name);
      for (const server of this.#servers.names) {
        network.unblock(actor.name, server);
        network.unblock(server, actor.name);
      }
    });
  }

  #kill(actor: Actor): void {
    this.mark('killed');
    this.#disturbances++;
    this.world.kill(actor.process);
  }

  /** Takes a server away for so long, unless it is away already. */
  restartServer(ms: number, isPowerLoss: boolean): void {
    if (!this.#servers.restart(ms, isPowerLoss)) return;
    this.mark(isPowerLoss ? 'power lost' : 'server killed');
    if (this.#offers === 'changing') this.mark('changeover');
    this.#disturbances++;
  }

  #cutServer(ms: number): void {
    const role = this.#servers.cut(ms);
    if (role === undefined) return;
    this.mark(`${role} cut off`);
    this.#disturbances++;
  }

  #heal(): void {
    this.#isWorking = false;
    this.world.network.heal();
    this.#partitioned.clear();
    for (const actor of this.actors) {
      actor.heal();
      this.#thaw(actor);
    }
    this.#servers.reviveAll();
  }
}

export const isDead = ({ process }: Actor): boolean => process.state === 'dead';
