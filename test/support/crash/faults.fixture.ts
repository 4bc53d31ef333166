/**
 * Six processes with one `crashFolder` are killed and frozen at random. Their journal is the judge. `CURATOR_SEED` repeats the
 * faults of a failed run, but not the machine's timing.
 */
import { randomInt } from 'node:crypto';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFailed } from 'vitest';
import { SeededRandom } from '../../../simulator/src/machine/random.ts';
import { type Run, repeatsIn, runsOf, successions, untilRecovered, violationsIn } from '../embedded/checks.fixture.ts';
import { type Entry, Journal, KINDS, machineMs } from '../embedded/journal.fixture.ts';
import { SERVICE } from '../embedded/service.fixture.ts';
import { eventually, type Program, startProgram } from '../process/program.fixture.ts';
import { write } from '../process/user.fixture.ts';

export const FAULTS = 200;
const INSTANCES = 6;
const SESSION_MS = 4_000;
/** The long one outlasts a session. */
const FREEZES_MS = [1_000, 1_000, 5_500];
const FROZEN_MAX = 3;
/**
 * Between two freezes of a process. A holder that wakes up just before its timeout rightly sees its signal unfired. The checks
 * then count it for a while, so it must have time to reach a server.
 */
const AWAKE_MS = 1_000;

/** The leader, or else the process at this share of the list. */
interface Choice {
  readonly isLeader: boolean;
  readonly share: number;
}

class Fleet {
  readonly journal: Journal;
  readonly programs: Program[] = [];
  /** The output of each process that has ended without a kill. */
  readonly crashes: string[] = [];
  readonly #start: () => Program;
  readonly #running = new Set<Program>();
  /** With the timers that thaw them. */
  readonly #frozen = new Map<Program, NodeJS.Timeout>();
  readonly #thawedAt = new Map<Program, number>();

  constructor(cwd: string, env: NodeJS.ProcessEnv) {
    this.journal = new Journal(join(cwd, 'journal'));
    const place = { cwd, env: { ...env, JOURNAL: this.journal.path, SESSION_MS: String(SESSION_MS) } };
    this.#start = () => startProgram(process.execPath, ['service.mjs'], place);
    for (let count = 0; count < INSTANCES; count++) this.#add();
  }

  kill(choice: Choice): void {
    const program = this.#choose([...this.#running], choice);
    this.journal.note(program.pid, 'killed');
    void program.stop('SIGKILL');
    this.#running.delete(program);
    this.#thaw(program);
    this.#add();
  }

  async freeze(choice: Choice, ms: number): Promise<void> {
    await this.untilFrozenAtMost(FROZEN_MAX - 1);
    const isAwake = (each: Program) =>
      !this.#frozen.has(each) && machineMs() > (this.#thawedAt.get(each) ?? 0) + AWAKE_MS;
    const program = await eventually(() => this.#choose([...this.#running].filter(isAwake), choice));
    this.journal.note(program.pid, 'frozen');
    void program.stop('SIGSTOP');
    this.#frozen.set(
      program,
      setTimeout(() => this.#thaw(program), ms),
    );
  }

  untilFrozenAtMost(count: number): Promise<void> {
    return eventually(() => expect(this.#frozen.size).toBeLessThanOrEqual(count));
  }

  /** Otherwise most faults would hit a process that is starting. */
  untilConnected(): Promise<void> {
    return eventually(() => {
      const connected = new Set(this.journal.read().flatMap(({ what, pid }) => (what === 'connected' ? [pid] : [])));
      expect([...this.#running].filter((each) => !connected.has(each.pid) && !this.#frozen.has(each))).toEqual([]);
    });
  }

  /** The sessions that the processes say they have closed. */
  closedSessions(): string[] {
    return this.programs.flatMap(({ stderr }) => stderr.match(/(?<=closing the session 0x)\w+(?=,)/g) ?? []);
  }

  #choose(programs: readonly Program[], { isLeader, share }: Choice): Program {
    const leader = this.journal.read().findLast((entry) => entry.what === 'begins' && entry.kind === 'leader');
    const leading = programs.find((each) => isLeader && each.pid === leader?.pid && !this.#frozen.has(each));
    return leading ?? programs[Math.floor(share * programs.length)] ?? expect.unreachable('there is no victim');
  }

  #thaw(program: Program): void {
    this.#thawedAt.set(program, machineMs());
    clearTimeout(this.#frozen.get(program));
    if (this.#frozen.delete(program)) void program.stop('SIGCONT');
  }

  #add(): void {
    const program = this.#start();
    this.programs.push(program);
    this.#running.add(program);
    void program.exited.then((end) => this.#running.has(program) && this.crashes.push(`${end}: ${program.stderr}`));
  }
}

/** The runs whose successor began while they had neither ended nor been killed. Only a frozen holder has such runs. */
const replacedIn = (entries: readonly Entry[]): [earlier: Run, later: Run][] =>
  successions(runsOf(entries)).filter(([{ end }, later]) => end === undefined || later.at < end.at);

/** No server may end a session within its timeout after a request that it has answered. */
function isBeforeTimeout([earlier, later]: [Run, Run], entries: readonly Entry[]): boolean {
  const heard = entries.flatMap((entry) =>
    entry.what === 'added' && entry.pid === earlier.pid && entry.at < later.at ? [entry.askedAt] : [],
  );
  return later.at < Math.max(...heard) + SESSION_MS;
}

function expectNoHarm(fleet: Fleet): void {
  const closed = new Set(fleet.closedSessions());
  const entries = fleet.journal.read();
  const killed = new Set(entries.flatMap(({ what, pid }) => (what === 'killed' ? [pid] : [])));
  const ofLiving = entries.filter(
    (each) => each.what === 'connected' && closed.has(each.name) && !killed.has(each.pid),
  );
  expect(ofLiving, 'the closed sessions of living processes').toEqual([]);
  expect(fleet.crashes).toEqual([]);
}

/** @param cwd an empty folder in a project that has the package */
export async function checkKillsAndFreezes(cwd: string, connectString: string, options: object): Promise<void> {
  const seed = Number(process.env.CURATOR_SEED ?? process.env.PROPERTY_SEED ?? randomInt(2 ** 31));
  onTestFailed(() => console.error(`The same faults again: CURATOR_SEED=${seed}`));
  const random = new SeededRandom(seed, 'faults');
  await write(cwd, { 'service.mjs': SERVICE });
  const fleet = new Fleet(cwd, { CONNECT: connectString, OPTIONS: JSON.stringify({ ...options, crashFolder: 'run' }) });
  const { journal } = fleet;

  for (let count = 0, wasKill = false; count < FAULTS; count++) {
    // It may hit the process that is closing the session of the one before.
    const isSecondKill: boolean = wasKill && random.next() < 0.3;
    if (!isSecondKill) await fleet.untilConnected();
    await sleep(isSecondKill ? 20 + 30 * random.next() : 500 * random.next());
    expectNoHarm(fleet);
    const victim = { isLeader: random.next() < 0.5, share: random.next() };
    wasKill = isSecondKill || random.next() < 0.55;
    if (wasKill) fleet.kill(victim);
    else await fleet.freeze(victim, FREEZES_MS[Math.floor(random.next() * FREEZES_MS.length)] ?? 0);
  }
  await fleet.untilFrozenAtMost(0);
  await untilRecovered(journal);
  const files = () => readdirSync(join(cwd, 'run'), { recursive: true, encoding: 'utf8' });
  await eventually(() => expect(files().filter((name) => /-\w{32}$/.test(name))).toHaveLength(INSTANCES));

  const entries = journal.read();
  const replaced = replacedIn(entries);
  expectNoHarm(fleet);
  expect(violationsIn(entries)).toEqual([]);
  expect(replaced.filter((pair) => isBeforeTimeout(pair, entries))).toEqual([]);

  // The faults have met work of each kind, the timeout has replaced frozen holders, and the option killed ones.
  const runs = runsOf(entries);
  const cutOff = runs.filter(({ end }) => end !== undefined && end.what !== 'returns');
  expect(new Set(cutOff.map(({ kind }) => kind))).toEqual(new Set(KINDS));
  expect(replaced.length).toBeGreaterThan(0);
  const kills = entries.filter(({ what }) => what === 'killed').length;
  const closed = fleet.closedSessions().length;
  expect(closed).toBeGreaterThan(kills / 2);
  const counts = { runs: runs.length, cutOff: cutOff.length, repeats: repeatsIn(entries).length };
  console.log(JSON.stringify({ seed, kills, closed, frozenReplaced: replaced.length, ...counts }));
}
