/**
 * Two servers on one data folder, as two terminals, two containers with one volume, or a reloading watcher start them. Each is a
 * process of its own, and process 1 of its own namespace where the system allows that. Runs what `npm run build` made.
 */
// @module-tag long
import { spawnSync } from 'node:child_process';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { ErrorCode, OPEN_ACL, operations } from 'zookeeper-protocol-ts';
import { GuardedProcess } from '../../support/process/guarded-process.fixture.ts';
import { RawConnection } from '../../support/server/raw-connection.ts';

const command = fileURLToPath(new URL('../../../dist/zkserver.js', import.meta.url));

/** How often two servers meet: a few times, unless somebody wants to know. */
const MEETINGS = Number(process.env.MEETINGS ?? 5);
const SEED = Number(process.env.SEED ?? Date.now() % 1_000_000);

/** Runs a command as process 1 of a namespace; it dies with `unshare`. */
const CONTAINER = ['unshare', '--pid', '--fork', '--kill-child', '--mount-proc'];
const [unshare = '', ...unshareOptions] = CONTAINER;
const probe = spawnSync(unshare, [...unshareOptions, 'true']);
const hasContainers = probe.status === 0;
if (!hasContainers) console.info(`no process namespaces here: ${probe.error?.message ?? String(probe.stderr).trim()}`);

/** A server that wants the folder. */
class Contestant {
  readonly #process: GuardedProcess;
  /** The server itself, as this process knows it. */
  readonly #pid: number;
  readonly #output: string;

  private constructor(process: GuardedProcess, pid: number, output: string) {
    this.#process = process;
    this.#pid = pid;
    this.#output = output;
  }

  static async start(folder: string, name: string): Promise<Contestant> {
    const output = join(folder, `${name}.log`);
    await writeFile(output, '');
    const server = [process.execPath, command, 'start-foreground', join(folder, 'zoo.cfg')];
    const started = await GuardedProcess.start(hasContainers ? [...CONTAINER, ...server] : server, output);
    return new Contestant(started, hasContainers ? await childOf(started) : started.pid, output);
  }

  output(): Promise<string> {
    return readFile(this.#output, 'utf8');
  }

  /** The port that it serves on; undefined if it has ended without serving. */
  async port(): Promise<number | undefined> {
    for (;;) {
      const { hasExited } = this.#process;
      const port = /serving on \S+:(\d+),/.exec(await this.output())?.[1];
      if (port !== undefined) return Number(port);
      if (hasExited) return undefined;
      await sleep(10);
    }
  }

  signal(signal: NodeJS.Signals): void {
    if (!this.#process.hasExited) process.kill(this.#pid, signal);
  }

  async end(signal: 'SIGKILL' | 'SIGTERM'): Promise<void> {
    if (signal === 'SIGTERM') this.signal(signal);
    else await this.#process.end(signal);
    await this.#process.exited;
  }
}

async function childOf({ pid }: GuardedProcess): Promise<number> {
  for (;;) {
    const [child = ''] = (await readFile(`/proc/${pid}/task/${pid}/children`, 'utf8')).split(' ');
    if (child !== '') return Number(child);
    await sleep(1);
  }
}

let folder: string;
let contestants: Contestant[];

const start = async (): Promise<Contestant> => {
  const contestant = await Contestant.start(folder, `server-${contestants.length}`);
  contestants.push(contestant);
  return contestant;
};

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'data-folder-'));
  const lines = [`dataDir=${folder}/data`, 'clientPort=0', 'clientPortAddress=127.0.0.1', 'preAllocSize=64'];
  await writeFile(join(folder, 'zoo.cfg'), [...lines, 'admin.enableServer=false', ''].join('\n'));
  contestants = [];
});

afterEach(async () => {
  await Promise.all(contestants.map((contestant) => contestant.end('SIGKILL')));
  await rm(folder, { recursive: true });
});

const REFUSED = /data\/version-2: the folder is in use by process \d+/;

it(`a folder has one server, whatever happens to it, in ${MEETINGS} meetings (MEETINGS and SEED set them)`, {
  timeout: 60_000 + MEETINGS * 60_000,
}, async () => {
  const random = randomOf(SEED);
  const acknowledged: string[] = [];
  let server: { readonly contestant: Contestant; readonly port: number } | undefined;

  /** Whoever serves has all that was acknowledged before, and acknowledges more. */
  const write = async (port: number, meeting: number): Promise<void> => {
    const { connection } = await RawConnection.withSession(port);
    const { body } = await connection.call(operations.getChildren, { path: '/', watch: false });
    const present = new Set(body?.children);
    expect(acknowledged.filter((name) => !present.has(name))).toEqual([]);
    for (let i = 0; i < 5; i++) {
      const name = `m${meeting}-${acknowledged.length}`;
      const { err } = await connection.call(operations.create, {
        ...{ path: `/${name}`, data: Buffer.from(name), acl: OPEN_ACL, flags: 0 },
      });
      expect(err).toBe(ErrorCode.OK);
      acknowledged.push(name);
    }
    connection.destroy();
  };

  /** Two that start at about the same moment; one may be frozen at any point of its start. */
  const startTwo = async (): Promise<typeof server> => {
    const first = await start();
    const freezes = random() < 0.5;
    if (freezes) {
      await sleep(random() * 800);
      first.signal('SIGSTOP');
    } else if (random() < 0.5) await sleep(random() * 300);
    const second = await start();
    const secondPort = freezes ? await second.port() : undefined;
    first.signal('SIGCONT');
    const ports = [await first.port(), secondPort ?? (await second.port())] as const;
    const outcome = `${ports}\n${await first.output()}\n${await second.output()}`;
    expect(
      ports.filter((port) => port !== undefined),
      outcome,
    ).toHaveLength(1);
    const [winner, loser, port = 0] =
      ports[0] === undefined ? ([second, first, ports[1]] as const) : ([first, second, ports[0]] as const);
    expect(await loser.output()).toMatch(REFUSED);
    return { contestant: winner, port };
  };

  /** One that starts while another serves, which may be frozen, or end meanwhile. */
  const challenge = async ({ contestant, port }: NonNullable<typeof server>): Promise<typeof server> => {
    const isFrozen = random() < 0.5;
    if (isFrozen) contestant.signal('SIGSTOP');
    const challenger = await start();
    if (random() < 0.5) {
      expect(await challenger.port()).toBeUndefined();
      expect(await challenger.output()).toMatch(REFUSED);
      contestant.signal('SIGCONT');
      return { contestant, port };
    }
    await sleep(random() * 3000);
    await contestant.end(isFrozen || random() < 0.5 ? 'SIGKILL' : 'SIGTERM');
    const newPort = await challenger.port();
    expect(newPort, await challenger.output()).toBeDefined();
    return { contestant: challenger, port: newPort ?? 0 };
  };

  for (let meeting = 0; meeting < MEETINGS; meeting++) {
    server = server === undefined ? await startTwo() : await challenge(server);
    if (server === undefined) throw new Error('nobody serves');
    await write(server.port, meeting);
    if (random() < 0.5) continue;
    await server.contestant.end(random() < 0.7 ? 'SIGKILL' : 'SIGTERM');
    server = undefined;
    if (random() < 0.5) continue;
    // What a dead server leaves keeps nobody waiting.
    const next = await start();
    const port = await next.port();
    expect(await next.output()).not.toContain('waiting for');
    server = { contestant: next, port: port ?? 0 };
  }
  console.info(`seed ${SEED}: ${MEETINGS} meetings, ${acknowledged.length} acknowledged writes, none lost`);
});

/** Random numbers that a seed repeats (mulberry32). */
function randomOf(seed: number): () => number {
  let state = seed;
  return () => {
    state = (state + 0x6d2b79f5) | 0;
    let t = Math.imul(state ^ (state >>> 15), 1 | state);
    t = (t + Math.imul(t ^ (t >>> 7), 61 | t)) ^ t;
    return ((t ^ (t >>> 14)) >>> 0) / 4294967296;
  };
}
