/**
 * One life of an ensemble: servers, clients, faults, and then peace, in which everything must come right within a bound: first
 * among a majority, then everywhere. All of it is drawn from the seed, the configuration first.
 */
import { toHex } from 'zookeeper-protocol-ts';
import { StorageError } from '../../../server/src/storage/storage-error.ts';
import type { DiskOptions } from '../../../simulator/src/machine/disk.ts';
import type { Observation } from '../../../simulator/src/machine/observation.ts';
import { SeededRandom } from '../../../simulator/src/machine/random.ts';
import { SystemError } from '../../../simulator/src/machine/system-error.ts';
import { CallChecker } from '../../support/simulator/checkers/calls.ts';
import { DurabilityChecker } from '../../support/simulator/checkers/durability.ts';
import { ExpiryChecker } from '../../support/simulator/checkers/expiry.ts';
import { HistoryChecker } from '../../support/simulator/checkers/history.ts';
import {
  changeOf,
  hasUnbegunEpoch,
  needsRestart,
  waitsForLaggard,
} from '../../support/simulator/checkers/membership.ts';
import { HistoryModel } from '../../support/simulator/checkers/model.ts';
import { type ObservedServer, SimulatedEnsemble } from '../../support/simulator/ensemble.ts';
import { EnsembleMarks } from '../../support/simulator/ensemble-marks.ts';
import { Faults } from '../../support/simulator/faults.ts';
import { drawStory, type Story } from '../../support/simulator/stories.ts';
import { operationsPerTurn, WorkloadClient } from '../../support/simulator/workload/client.ts';
import { drawHabits, drawValueBytesMax } from '../../support/simulator/workload/habits.ts';
import { Records } from '../../support/simulator/workload/records.ts';
import { World } from '../../support/simulator/world.ts';
import { MembershipChanges, SERVERS } from './ensemble-changes.fixture.ts';
import { drawLimits, drawUnusualSettings, type Limits } from './ensemble-settings.fixture.ts';

/** How long a life is, and how much is asked for in it. */
export interface LifeProfile {
  readonly name: string;
  /** How long there are faults. */
  readonly faultsMs: readonly number[];
  readonly pausesMs: readonly number[];
  /** About so many, if servers can be found. */
  readonly operations: number;
  /** Whether the members change while there are faults. */
  readonly changesMembers?: boolean;
  /** How many observers there may be. Default: 0 to 2. */
  readonly observers?: readonly number[];
  /** More lines for every zoo.cfg. */
  readonly zooCfg?: readonly string[];
}

/** 150 to 300 operations and 20 to 60 s. */
export const QUICK: LifeProfile = {
  name: 'quick',
  faultsMs: [4000, 8000, 16_000],
  pausesMs: [400, 1500, 4000],
  operations: 300,
};

/** 1000 operations and more, 3 to 6 min. */
export const STANDARD: LifeProfile = {
  name: 'standard',
  faultsMs: [120_000, 180_000, 240_000],
  pausesMs: [1500, 5000, 15_000],
  operations: 1700,
};

/** With membership changes. These lives are shorter, because five servers that often restart cost more. */
export const QUICK_CHANGES: LifeProfile = {
  ...QUICK,
  faultsMs: [2000, 4000, 6000],
  operations: 80,
  changesMembers: true,
};
export const STANDARD_CHANGES: LifeProfile = {
  ...STANDARD,
  faultsMs: [20_000, 30_000, 40_000],
  operations: 300,
  changesMembers: true,
};

const TICK_MS = 200;
/** An operator follows the advice of a log line. */
const RESTARTED_AFTER_MS = 500;
/** A commit gets to everybody, and an event to its client. */
const RESTED_AFTER_MS = 600;
/** With a lost packet on either way, or two; with a disk that stalls, and what is read of the leader waiting for it. */
const RESTED_AFTER_SLOWLY_MS = 2000;
/** Clients find a server, finish, and close; what they left behind expires. */
const ENDED_WITHIN_MS = 40_000;
const CLOCK_RATE_PPM = 50_000;
const BEFORE_FAULTS_MS = 1500;
const SMALL_BYTES_MAX = 2000;
const STORY_LINES = 2000;

/** @returns how often each situation was met */
export async function liveEnsemble(seed: number, profile: LifeProfile): Promise<ReadonlyMap<string, number>> {
  const life = new EnsembleLife(seed, profile);
  try {
    return await life.run();
  } catch (cause) {
    const story = life.world.trace.story.slice(-STORY_LINES); // with SIM_TRACE
    throw new Error([...story, causesOf(cause).join(': ')].join('\n'), { cause });
  }
}

class EnsembleLife {
  readonly world: World;
  readonly #profile: LifeProfile;
  readonly #faultsMs: number;
  readonly #random: SeededRandom;
  readonly #limits: Limits;
  /** What is left of a fault, an election, synchronization, and all that once more. */
  readonly #healedWithinMs: number;
  readonly #lossRate: number;
  readonly #disk: Partial<DiskOptions>;
  readonly #story: Story;
  readonly #activations: { name: string; atMs: number; change: bigint }[] = [];
  readonly #history: HistoryChecker;
  readonly #durability: DurabilityChecker;
  readonly #expiry = new ExpiryChecker({ tickMs: TICK_MS });
  readonly #seen: EnsembleMarks;
  readonly #ensemble: SimulatedEnsemble;
  readonly #clients: readonly WorkloadClient[];
  readonly #records = new Records();
  readonly #changes: MembershipChanges | undefined;
  #faults: Faults | undefined;

  constructor(seed: number, profile: LifeProfile) {
    this.#profile = profile;
    this.#random = new SeededRandom(seed, 'configuration');
    this.#limits = drawLimits(new SeededRandom(seed, 'limits'));
    const { initLimit, syncLimit } = this.#limits;
    this.#healedWithinMs = 4 * (initLimit + syncLimit) * TICK_MS + 10_000;
    const unusual = new SeededRandom(seed, 'unusual');
    const valueBytesMax = drawValueBytesMax(unusual);
    const isLarge = valueBytesMax > SMALL_BYTES_MAX;
    // With losses, the simulated network moves 64 KiB in 5 ms on average: too slow for large values and these timeouts.
    this.#lossRate = this.#random.next() < 0.3 && !isLarge ? 0.02 : 0;
    // Bytes in single pieces cost the most time, and show nothing that depends on much else.
    const chop = this.#pick(['mixed', 'merge', 'whole'] as const);
    this.#disk = this.#random.next() < 0.25 ? SLOW_DISK : {};
    this.world = new World({
      seed,
      trace: process.env.SIM_TRACE !== undefined,
      observe: (observation) => this.#observe(observation),
      network: {
        backsOff: new SeededRandom(seed, 'retransmission').next() < 0.3,
        lossRate: this.#lossRate,
        chop: valueBytesMax > 0 && chop === 'mixed' ? 'merge' : chop,
      },
      disk: this.#disk,
    });
    const story = drawStory(this.#random, process.env.SIM_STORY);
    this.#story = story;
    const voters = this.#pick(profile.changesMembers ? [1, 2, 3, 3, 3, 5] : [3, 3, 3, 5]);
    this.#seen = new EnsembleMarks(voters, (name, line) => this.#mayStayOut(name, line));
    this.#seen.mark(`story: ${story.name}`);
    this.#history = new HistoryChecker(story.lastZxid);
    const mark = (name: string) => this.#seen.mark(name);
    const changes = profile.changesMembers
      ? new MembershipChanges(this.world, { voters, txns: this.#history.txns, mark })
      : undefined;
    this.#changes = changes;
    this.#durability = new DurabilityChecker({
      ...{ world: this.world, voters, history: this.#history },
      ...(changes && { voters: SERVERS, isQuorum: changes.checker.isQuorum }),
      isExcused: (name) => this.#faults?.isLiar(name) === true,
    });
    this.#ensemble = new SimulatedEnsemble(this.world, {
      voters,
      observers: this.#pick(profile.observers ?? [0, 0, 1, 2]),
      ...(changes && { observers: SERVERS - voters, firstListOf: changes.firstListOf }),
      zooCfg: [
        ...(changes?.settings ?? []),
        ...(profile.zooCfg ?? []),
        ...[`tickTime=${TICK_MS}`, `initLimit=${initLimit}`, `syncLimit=${syncLimit}`],
        `snapCount=${story.snapCount ?? this.#pick([10, 60, 100_000])}`,
        `commitLogCount=${story.commitLogCount ?? this.#pick([5, 40, 500])}`,
        `logQueuedBytesMax=${this.#pick([100, 67_108_864, 67_108_864])}`,
        `snapshotSizeFactor=${this.#pick([-1, 0, 0, 0.33])}`,
        ...this.#pick([[], ['autopurge.purgeInterval=500ms', 'autopurge.snapRetainCount=3']]),
        ...drawUnusualSettings(unusual),
      ],
      clocks: Array.from({ length: 7 }, () => ({
        originMs: this.#random.next() * 1e6,
        ratePpm: Math.round((this.#random.next() - 0.5) * 2 * CLOCK_RATE_PPM),
      })),
      onlookers: [
        ...(changes ? [changes.checker, changes] : []),
        this.#history,
        this.#durability,
        this.#expiry,
        {
          onRole: ({ name }, role) => {
            this.#seen.onRole(name, role);
            this.#faults?.triggers.onRole(name, role);
          },
        },
      ],
      ...(story.files === undefined ? {} : { files: story.files }),
      server: story.counterMax === undefined ? {} : { counterMax: story.counterMax },
      onStopped: (name, error) => this.#onStopped(name, error),
    });
    for (const name of this.#ensemble.names) this.#ensemble.start(name);
    this.#faultsMs = this.#pick(profile.faultsMs);
    const count = this.#pick([2, 4]);
    this.#clients = Array.from({ length: count }, (_, i) => {
      const [window, sessionTimeoutMs] = [this.#pick([1, 4, 16]), this.#pick([1000, 2000, 4000])];
      const turns = profile.operations / count / operationsPerTurn(window);
      const thinkMs = Math.ceil((2 * (this.#faultsMs + BEFORE_FAULTS_MS)) / turns);
      return new WorkloadClient(this.world.spawn(`c${i + 1}`), {
        ...{ records: this.#records, seed, sessionTimeoutMs, window, thinkMs },
        servers: this.#ensemble.names,
        moveRate: story.moveRate ?? this.#pick([0.003, 0.003, 0.05]),
        habits: drawHabits(unusual, valueBytesMax),
      });
    });
  }

  async run(): Promise<ReadonlyMap<string, number>> {
    const { world } = this;
    await world.runFor(BEFORE_FAULTS_MS);
    const faults = new Faults({
      ...{ world, ensemble: this.#ensemble, pausesMs: this.#profile.pausesMs },
      clients: this.#clients.map((_, i) => `c${i + 1}`),
      story: this.#story,
      // Any server may become the only voter, so no disk may lose what it has synced.
      without: this.#changes ? ['syncLost'] : [],
    });
    this.#faults = faults;
    this.#changes?.start(this.#ensemble, Math.max(800, this.#faultsMs / 20));
    await world.runFor(this.#faultsMs);
    this.#changes?.stop();
    if (this.#random.next() < 0.4) {
      const core = this.#changes?.drawCore() ?? this.#drawCore();
      faults.healSome(core);
      this.#seen.mark('healed among a majority only');
      await (this.#changes ? this.#awaitLeader(core, this.#changes, faults) : this.#settle(core));
    }
    faults.heal();
    await this.#settle(this.#ensemble.members);
    await this.#rest();
    for (const client of this.#clients) client.stop();
    await world.runUntil(() => this.#clients.every(({ isEnded }) => isEnded), { withinMs: ENDED_WITHIN_MS });
    await world.runFor(5000 + this.#limits.syncLimit * TICK_MS); // sessions that were left behind expire
    this.#check();
    return this.#marks();
  }

  #observe(observation: Observation): void {
    const packets = this.#seen.observe(observation);
    const triggers = this.#faults?.triggers;
    if (triggers === undefined) return;
    for (const packet of packets) triggers.onPacket(packet);
    if (observation.kind === 'disk') triggers.onDisk(observation);
  }

  /** Restarts a member that rightly asks for it, as an operator would. */
  #mayStayOut(name: string, line: string): boolean {
    const ensemble = this.#ensemble;
    const member = ensemble.running.find((server) => server.name === name);
    const { nowMs } = this.world;
    if (member !== undefined && line.startsWith('the members are now'))
      this.#activations.push({ name, atMs: nowMs, change: changeOf(member) });
    const changeAtRollCall = (rival: string): bigint =>
      this.#activations.findLast((each) => each.name === rival && each.atMs <= nowMs - 1000)?.change ?? 0n;
    // One that has never followed can't know that its disk is no new one.
    if (line.startsWith('this server stays out: it has no data')) return member?.epoch === 0;
    if (hasUnbegunEpoch(ensemble.running, { name, line }, this.#history.wasBegun)) return true;
    if (!needsRestart(ensemble.running, name, line))
      return waitsForLaggard(ensemble.running, { name, line }, changeAtRollCall);
    this.world.at(this.world.nowMs + RESTARTED_AFTER_MS, () => {
      if (!ensemble.running.some((server) => server === member)) return;
      ensemble.kill(name);
      ensemble.start(name);
    });
    return true;
  }

  #onStopped(name: string, error: Error): void {
    this.world.note(name, `stopped: ${error.message}`);
    const faults = this.#faults;
    const causes = causesOf(error);
    if (faults !== undefined && causes.some((cause) => cause instanceof SystemError)) return faults.onStopped(name);
    const isDamaged = causes.some((cause) => cause instanceof StorageError) && faults?.isLiar(name) === true;
    if (!isDamaged) throw new Error(`${name} stops`, { cause: error });
    // Rather than serve guesses: its disk has lost what it had said was saved.
    this.#seen.mark('disk: a server does not start on what its disk has lost');
    this.#ensemble.retire(name);
  }

  /** More than half of the voters, and maybe observers. */
  #drawCore(): readonly string[] {
    const { members, voters } = this.#ensemble;
    const rank = new Map(members.map((name) => [name, this.#random.next()]));
    const shuffled = [...members].sort((a, b) => (rank.get(a) ?? 0) - (rank.get(b) ?? 0));
    const quorum = shuffled.filter((name) => voters.includes(name)).slice(0, Math.floor(voters.length / 2) + 1);
    return [...quorum, ...shuffled.filter((name) => !voters.includes(name) && this.#random.next() < 0.5)];
  }

  /**
   * After changes, a server in the core may know only servers outside it. So only a leader is required. If a late change
   * needs further servers, just those are healed too, and the same is required again.
   */
  async #awaitLeader(core: readonly string[], changes: MembershipChanges, faults: Faults): Promise<void> {
    const until = this.world.nowMs + this.#healedWithinMs;
    do {
      if (this.world.nowMs >= until) {
        if (!changes.needsOthers(core))
          throw new Error(`LIVENESS: no leader ${this.#healedWithinMs} ms after ${core} were healed`);
        const wider = changes.drawCore(core);
        faults.healSome(wider);
        this.#seen.mark('healed more servers for a late change');
        return await this.#awaitLeader(wider, changes, faults);
      }
      await this.world.runFor(2 * this.#limits.syncLimit * TICK_MS);
    } while (!this.#ensemble.running.some(({ name, role }) => role === 'leader' && core.includes(name)));
  }

  /** One leader among these, and all the others of them with it. */
  async #settle(names: readonly string[]): Promise<void> {
    const ensemble = this.#ensemble;
    const members = () => ensemble.running.filter(({ name }) => names.includes(name));
    const isSettled = () =>
      members().length === names.filter((name) => ensemble.members.includes(name)).length &&
      members().every(({ role }) => role !== undefined) &&
      members().filter(({ role }) => role === 'leader').length === 1;
    let until = this.world.nowMs + this.#healedWithinMs;
    while (!isSettled()) {
      if (this.world.nowMs >= until) {
        if (this.#electAgain(members())) {
          until = this.world.nowMs + this.#healedWithinMs;
          continue;
        }
        const roles = ensemble.running.map(({ name, role }) => `${name} ${role ?? 'looking'}`);
        throw new Error(`LIVENESS: ${this.#healedWithinMs} ms after ${names} were healed: ${roles.join(', ')}`);
      }
      await this.world.runFor(100);
    }
  }

  /**
   * Who has accepted an epoch that nobody has begun can't follow a leader of an earlier one, and comes back with the next election,
   * as in the original. An operator would restart the leader; here that is done if it is all that is in the way.
   */
  #electAgain(members: readonly ObservedServer[]): boolean {
    const leader = members.find(({ role }) => role === 'leader');
    const away = members.filter(({ role }) => role === undefined);
    if (leader === undefined || away.length === 0) return false;
    if (away.some(({ acceptedEpoch }) => acceptedEpoch <= leader.epoch)) return false;
    this.#seen.mark('left out until the next election');
    this.#ensemble.kill(leader.name);
    this.#ensemble.start(leader.name);
    return true;
  }

  /** All but one ask for nothing any more, and are told all the same what they watch, without another word of theirs. */
  async #rest(): Promise<void> {
    const clients = this.#clients;
    const areIdle = () => clients.every(({ isIdle }) => isIdle);
    for (const client of clients) client.rest();
    await this.world
      .runUntil(() => clients.every(({ couldWrite }) => couldWrite), { withinMs: ENDED_WITHIN_MS })
      .catch((cause) => Promise.reject(new Error('LIVENESS: every client can write to a healthy ensemble', { cause })));
    await this.world.runUntil(areIdle, { withinMs: ENDED_WITHIN_MS });
    clients[0]?.setSome();
    await this.world.runUntil(areIdle, { withinMs: ENDED_WITHIN_MS });
    const isSlow = this.#lossRate > 0 || this.#disk === SLOW_DISK;
    // A session may expire at the end of the wait, and its events need time too.
    const { last } = this.#history;
    await this.world.runFor(isSlow ? RESTED_AFTER_SLOWLY_MS : RESTED_AFTER_MS);
    for (const client of clients) client.markRested(last);
  }

  #check(): void {
    checkEnd(this.#ensemble, this.#history);
    this.#changes?.checkEnd(this.#ensemble);
    this.#durability.check('at the end');
    this.#expiry.check(this.#history.txns);
    const model = new HistoryModel(this.#history.txns);
    checkTrees(this.#ensemble, model);
    const calls = new CallChecker(this.#history, model);
    calls.check(this.#records);
    for (const [mark, count] of calls.marks) this.#seen.mark(mark, count);
  }

  #marks(): ReadonlyMap<string, number> {
    const faults = this.#faults?.marks ?? new Map<string, number>();
    for (const [mark, count] of [...this.#history.marks, ...faults, ...this.#records.marks])
      this.#seen.mark(mark, count);
    if (this.#records.expired.length > 0) this.#seen.mark('session expired', this.#records.expired.length);
    const struck = [...faults].filter(([mark]) => /^(fault|moment): /.test(mark));
    this.#seen.mark('simulated seconds', this.world.nowMs / 1000);
    this.#seen.mark(
      'fault events',
      struck.reduce((sum, [, count]) => sum + count, 0),
    );
    this.#seen.mark('operations', this.#records.calls.length);
    return this.#seen.counts;
  }

  #pick<T>(list: readonly T[]): T {
    return list[Math.floor(this.#random.next() * list.length)] as T; // the index is below the length
  }
}

const SLOW_DISK: Partial<DiskOptions> = { syncMs: [1, 30], stallRate: 0.01, stallMs: [50, 800] };

const causesOf = (error: unknown): unknown[] => (error instanceof Error ? [error, ...causesOf(error.cause)] : [error]);

/** Everybody has all of the history, and nothing is left of clients that are gone. */
function checkEnd(ensemble: SimulatedEnsemble, { last }: HistoryChecker): void {
  for (const server of ensemble.running) {
    const { name, database } = server;
    const { lastZxid, tree, sessions } = database;
    if (lastZxid !== last) throw new Error(`LIVENESS: ${name} is at ${toHex(lastZxid)}, not at ${toHex(last)}`);
    tree.assertConsistent();
    if (sessions.size > 0) throw new Error(`C3: ${name} has ${sessions.size} sessions, and no client lives`);
    if (tree.ephemeralCount > 0) throw new Error(`C1: ${name} has ${tree.ephemeralCount} ephemerals without sessions`);
    const { watches, outstanding } = server.view();
    if (watches.total > 0) throw new Error(`E1: ${name} has ${watches.total} watches, and no client lives`);
    if (outstanding > 0) throw new Error(`E1: ${name} has ${outstanding} requests under way, and no client lives`);
  }
}

function checkTrees(ensemble: SimulatedEnsemble, model: HistoryModel): void {
  const expected = model.paths.filter((path) => path !== '/').sort();
  for (const { name, database } of ensemble.running) {
    const { tree } = database;
    const paths = [...tree.znodes()].map((node) => tree.pathOf(node)).filter((path) => /^\/[nq]/.test(path));
    if (paths.sort().join() !== expected.join()) throw new Error(`A2: ${name} has [${paths}], not [${expected}]`);
    for (const path of expected) {
      const node = tree.find(path);
      const data = node === undefined ? undefined : Buffer.from(tree.data(node) ?? []).toString();
      if (data !== model.now(path)?.data) throw new Error(`A2: ${path} at ${name} is ${data}`);
    }
  }
}
