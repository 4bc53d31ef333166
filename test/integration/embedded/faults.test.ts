// @module-tag long
/**
 * Four processes share a folder, and are killed and frozen at random. `CURATOR_SEED` repeats the faults of a failed run, but
 * not the machine's timing.
 */
import { randomInt } from 'node:crypto';
import { mkdtemp } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFailed } from 'vitest';
import { SeededRandom } from '../../../simulator/src/machine/random.ts';
import { repeatsIn, runsOf, untilRecovered, violationsIn } from '../../support/embedded/checks.fixture.ts';
import { hostOf, Journal, KINDS, machineMs } from '../../support/embedded/journal.fixture.ts';
import { SERVICE } from '../../support/embedded/service.fixture.ts';
import { installExamples } from '../../support/process/installed-examples.fixture.ts';
import { eventually, type Program, startProgram } from '../../support/process/program.fixture.ts';
import { write } from '../../support/process/user.fixture.ts';

const FAULTS = 200;
const SESSIONS_MS = [2_000, 2_000, 4_000, 16_000];
/** The long one outlasts the short sessions, and the server's next tick. */
const FREEZES_MS = { 'short freeze': 500, 'long freeze': 3_500 };

const inProject = installExamples();

interface Fault {
  readonly kind: 'SIGKILL' | 'SIGTERM' | keyof typeof FREEZES_MS;
  /** `next host` is the process that takes over from the host that the fault before has killed. */
  readonly victim: 'host' | 'next host' | 'leader' | 'any';
  /** Chooses among several victims. */
  readonly share: number;
  readonly afterMs: number;
}

function drawFaults(random: SeededRandom): Fault[] {
  const oneOf = <T>(...choices: T[]): T => choices[Math.floor(random.next() * choices.length)];
  const faults: Fault[] = [];
  while (faults.length < FAULTS) {
    const last = faults.at(-1);
    const isTakeover = last?.kind === 'SIGKILL' && last.victim.endsWith('host') && random.next() < 0.6;
    const freeze = oneOf('short freeze', 'long freeze' as const);
    faults.push({
      kind: oneOf<Fault['kind']>('SIGKILL', 'SIGKILL', 'SIGTERM', freeze),
      victim: isTakeover ? 'next host' : oneOf('host', 'host', 'leader', 'any', 'any' as const),
      share: random.next(),
      afterMs: random.next() * (isTakeover ? 250 : 500),
    });
  }
  return faults;
}

interface Instance {
  readonly program: Program;
  readonly sessionMs: number;
  /** It was told to end, and has a replacement. */
  isReplaced?: true;
  thaw?: NodeJS.Timeout;
}

class Fleet {
  readonly journal: Journal;
  /** The output of each process that has ended without being told to, or has failed. */
  readonly crashes: string[] = [];
  readonly #cwd: string;
  readonly #running = new Map<number, Instance>();

  constructor(cwd: string) {
    this.#cwd = cwd;
    this.journal = new Journal(join(cwd, 'journal'));
    for (const sessionMs of SESSIONS_MS) this.#start(sessionMs);
  }

  async strike({ kind, victim, share, afterMs }: Fault): Promise<void> {
    if (victim === 'next host') await this.#host();
    else await this.#untilServed();
    await sleep(afterMs);
    const instance = victim.endsWith('host') ? await this.#host() : this.#choose(victim, share);
    const { program } = instance;
    if (kind !== 'SIGKILL' && kind !== 'SIGTERM') return this.#freeze(instance, FREEZES_MS[kind]);
    this.journal.note(program.pid, kind === 'SIGKILL' ? 'killed' : 'terminated');
    if (!instance.isReplaced) this.#start(instance.sessionMs);
    instance.isReplaced = true;
    void program.stop(kind);
    if (kind === 'SIGKILL') this.#running.delete(program.pid);
  }

  /** Waits until the frozen processes go on, and those that were told to end have ended. */
  untilCalm(): Promise<void> {
    const isTroubled = ({ isReplaced, thaw }: Instance) => isReplaced || thaw !== undefined;
    return eventually(() => expect([...this.#running.values()].filter(isTroubled)).toEqual([]));
  }

  #start(sessionMs: number): void {
    const env = { FOLDER: 'data', JOURNAL: this.journal.path, SESSION_MS: String(sessionMs) };
    const program = startProgram(process.execPath, ['service.mjs'], { cwd: this.#cwd, env });
    const instance: Instance = { program, sessionMs };
    this.#running.set(program.pid, instance);
    void program.exited.then((end) => {
      this.#running.delete(program.pid);
      if (!instance.isReplaced || typeof end === 'number') this.crashes.push(`${end}: ${program.stderr}`);
    });
  }

  #freeze(instance: Instance, ms: number): void {
    const { program } = instance;
    this.journal.note(program.pid, 'frozen');
    void program.stop('SIGSTOP');
    clearTimeout(instance.thaw);
    instance.thaw = setTimeout(() => {
      delete instance.thaw;
      void program.stop('SIGCONT');
    }, ms);
  }

  #host(): Promise<Instance> {
    return eventually(() => this.#running.get(hostOf(join(this.#cwd, 'data'))) ?? expect.fail('nobody takes over'));
  }

  #choose(victim: Fault['victim'], share: number): Instance {
    const leader = this.journal.read().findLast((entry) => entry.what === 'begins' && entry.kind === 'leader');
    const all = [...this.#running.values()];
    return (victim === 'leader' && this.#running.get(leader?.pid ?? 0)) || all[Math.floor(share * all.length)];
  }

  /** Otherwise most faults would hit a folder that nobody serves. */
  #untilServed(): Promise<void> {
    const since = machineMs();
    const addedAt = () => this.journal.read().findLast(({ what }) => what === 'added')?.at ?? 0;
    return eventually(() => expect(addedAt(), 'no job can be added').toBeGreaterThan(since));
  }
}

it(`${FAULTS} kills and freezes give no two holders, no falling token, no needless repeat and no lost job`, async () => {
  const seed = Number(process.env.CURATOR_SEED ?? process.env.PROPERTY_SEED ?? randomInt(2 ** 31));
  onTestFailed(() => console.error(`The same faults again: CURATOR_SEED=${seed} npx vitest run embedded/faults`));
  const fleet = new Fleet(await write(await mkdtemp(inProject('faults-')), { 'service.mjs': SERVICE }));
  const { journal } = fleet;

  for (const [index, fault] of drawFaults(new SeededRandom(seed, 'faults')).entries()) {
    await fleet.strike(fault);
    expect(fleet.crashes).toEqual([]);
    if (index % 20 === 19) expect(violationsIn(journal.read())).toEqual([]);
  }
  await fleet.untilCalm();
  await untilRecovered(journal);

  const entries = journal.read();
  expect(violationsIn(entries)).toEqual([]);
  expect(fleet.crashes).toEqual([]);
  // The faults have met work of each kind, and have cost sessions.
  const runs = runsOf(entries);
  const cutOff = runs.filter(({ end }) => end !== undefined && end.what !== 'returns');
  expect(new Set(cutOff.map(({ kind }) => kind))).toEqual(new Set(KINDS));
  const lost = entries.filter(({ what }) => what === 'lost').length;
  expect(lost).toBeGreaterThan(0);
  const counts = Object.fromEntries(KINDS.map((kind) => [kind, runs.filter((run) => run.kind === kind).length]));
  console.log(JSON.stringify({ seed, ...counts, cutOff: cutOff.length, repeats: repeatsIn(entries).length, lost }));
});
