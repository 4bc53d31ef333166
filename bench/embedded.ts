/**
 * `npm run bench -- embedded`: four processes that share a folder, beside four on a separate `zkserver`, and four with
 * `proper-lockfile` from the folder PEERS.
 *
 * Each round of the first measures has a new folder and new processes, which start one after the other. A connection lasts
 * from the call of `connect`, so it leaves out the start of Node and the imports. A succession lasts from the SIGKILL until
 * one of the three waiters holds the lock. The host's memory is compared with the median of the other three.
 *
 * For the rates, each process takes and releases one lock at a time. The systems warm up, and then their rounds alternate.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Order, System } from './embedded-process.ts';
import { sharedNow } from './jobs-systems.ts';
import { TIME_SCALE, watchNoise } from './machine.ts';
import { peer } from './peer.ts';
import { median, printTable } from './rates.ts';
import { killAtExit, MeasuredServer, untilIdle, usageOf } from './servers.ts';

const PROCESSES = 4;
const STORED_JOBS = 10_000;
const LOAD_MS = 1_500 * TIME_SCALE;
const WARM_UP_ROUNDS = 3;
/** Lets the waiters get in line. */
const SETTLE_MS = 300;

const TITLES = {
  first: 'the first connection, ms',
  joining: 'joining, ms',
  holder: 'a successor after `kill -9` of a holder, ms',
  host: 'the same, if it was the host, ms',
  stored: 'the same, with 10,000 stored jobs, ms',
  idle: 'memory that hosting adds, idle, MB',
  loaded: 'the same, after the lock load, MB',
  free: 'free locks, per second',
  freeShare: 'as a share of those on `zkserver`, %',
  contended: 'one lock for all, per second',
  contendedShare: 'as a share of those on `zkserver`, %',
};
type Measure = keyof typeof TITLES;
type Note = (system: System, measure: Measure, value: number) => void;

export async function embedded(rounds: number): Promise<void> {
  const noise = watchNoise();
  const systems: System[] = ['embedded', 'zkserver'];
  if (hasPeer()) systems.push('proper-lockfile');
  const figures = new Map<string, number[]>();
  const valuesOf = (system: System, measure: Measure) => figures.get(`${system} ${measure}`) ?? [];
  const note: Note = (system, measure, value) =>
    figures.set(`${system} ${measure}`, [...valuesOf(system, measure), value]);

  for (let round = 0; round < rounds; round++) {
    await measureFolder(note);
    if (!systems.includes('proper-lockfile')) continue;
    await using group = await Group.start('proper-lockfile');
    note('proper-lockfile', 'holder', await group.successionMs(group.members[0]));
  }
  await measureRates(systems, rounds, note);

  console.log(`Medians of ${rounds} rounds, with ${PROCESSES} processes.\n`);
  printTable(
    ['measure', ...systems],
    (Object.keys(TITLES) as Measure[]).map((measure) => [
      TITLES[measure],
      ...systems.map((system) => median(valuesOf(system, measure))),
    ]),
  );
  console.log(`\n${noise()}`);
}

function hasPeer(): boolean {
  try {
    return peer('proper-lockfile') !== undefined;
  } catch {
    console.log('without proper-lockfile: PEERS names no folder that has it');
    return false;
  }
}

async function measureFolder(note: Note): Promise<void> {
  await using group = await Group.start('embedded');
  for (const [index, { connectMs }] of group.members.entries()) {
    note('embedded', index === 0 ? 'first' : 'joining', connectMs);
  }
  await untilIdle();
  note('embedded', 'idle', await group.hostingMb());
  note('embedded', 'holder', await group.successionMs(group.members.at(-1)));
  note('embedded', 'host', await group.successionMs(await group.host()));
  await group.members[0]?.ask({ kind: 'store', jobs: STORED_JOBS });
  note('embedded', 'stored', await group.successionMs(await group.host()));
}

async function measureRates(systems: readonly System[], rounds: number, note: Note): Promise<void> {
  await using server = await MeasuredServer.start('ours');
  await using folder = await Group.start('embedded');
  await using separate = await Group.start('zkserver', server.hosts);
  await using files = systems.includes('proper-lockfile') ? await Group.start('proper-lockfile') : undefined;
  for (let round = -WARM_UP_ROUNDS; round < rounds; round++) {
    const keep: Note = round < 0 ? () => undefined : note;
    for (const measure of ['free', 'contended'] as const) {
      const [rate, separateRate] = [await folder.rate(measure), await separate.rate(measure)];
      keep('embedded', measure, rate);
      keep('zkserver', measure, separateRate);
      keep('embedded', `${measure}Share`, (100 * rate) / separateRate);
    }
    if (files !== undefined) keep('proper-lockfile', 'free', await files.rate('free'));
    keep('embedded', 'loaded', await folder.hostingMb());
  }
}

/** The processes of one system, and their folder. */
class Group implements AsyncDisposable {
  members: Member[] = [];
  readonly #system: System;
  readonly #folder: string;
  readonly #address: string;

  private constructor(system: System, folder: string, address: string) {
    this.#system = system;
    this.#folder = folder;
    this.#address = address;
  }

  static async start(system: System, address?: string): Promise<Group> {
    const folder = await mkdtemp(join(tmpdir(), 'bench-embedded-'));
    const group = new Group(system, folder, address ?? folder);
    // It locks only files that exist.
    const files = system === 'proper-lockfile' ? ['held', ...Array(PROCESSES).keys()] : [];
    for (const file of files) await writeFile(join(folder, String(file)), '');
    await group.#fill();
    return group;
  }

  async host(): Promise<Member | undefined> {
    const name = await readFile(join(this.#folder, 'run/host'), 'utf8');
    return this.members.find(({ pid }) => name.startsWith(`process ${pid} `));
  }

  async hostingMb(): Promise<number> {
    const host = await this.host();
    const mbOf = async (members: Member[]) =>
      median(await Promise.all(members.map(async ({ pid }) => (await usageOf(pid)).residentMb)));
    return (await mbOf(host ? [host] : [])) - (await mbOf(this.members.filter((member) => member !== host)));
  }

  /** Kills the holder, and replaces it afterwards. */
  async successionMs(holder: Member | undefined): Promise<number> {
    if (holder === undefined) throw new Error('the folder names none of the processes as its host');
    await holder.ask({ kind: 'hold' });
    this.members = this.members.filter((member) => member !== holder);
    const successions = Promise.all(this.members.map((member) => member.ask({ kind: 'succeed' })));
    await sleep(SETTLE_MS);
    await untilIdle();
    const killedAt = sharedNow();
    await holder.kill();
    const ms = Math.min(...(await successions)) - killedAt;
    await this.#fill();
    return ms;
  }

  async rate(shape: 'free' | 'contended'): Promise<number> {
    await untilIdle();
    const rates = this.members.map((member, index) =>
      member.ask({ kind: 'load', name: shape === 'free' ? String(index) : 'shared', ms: LOAD_MS }),
    );
    return (await Promise.all(rates)).reduce((sum, rate) => sum + rate);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.members.map((member) => member.kill()));
    await rm(this.#folder, { recursive: true, force: true });
  }

  async #fill(): Promise<void> {
    while (this.members.length < PROCESSES) this.members.push(await Member.start(this.#system, this.#address));
  }
}

class Member {
  connectMs = Number.NaN;
  readonly #child: ChildProcess;
  readonly #exited: Promise<unknown>;

  private constructor(child: ChildProcess) {
    this.#child = child;
    this.#exited = once(child, 'exit');
  }

  static async start(system: System, address: string): Promise<Member> {
    const member = new Member(killAtExit(fork(new URL('./embedded-process.js', import.meta.url), [system, address])));
    member.connectMs = await member.#answer();
    return member;
  }

  get pid(): number {
    return this.#child.pid ?? 0;
  }

  ask(order: Order): Promise<number> {
    this.#child.send(order);
    return this.#answer();
  }

  async kill(): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#exited;
  }

  async #answer(): Promise<number> {
    const ended = this.#exited.then(() => Promise.reject(new Error(`the process ${this.pid} has ended`)));
    const [answer] = await Promise.race([once(this.#child, 'message'), ended]);
    return answer;
  }
}
