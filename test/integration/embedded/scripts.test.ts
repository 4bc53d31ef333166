// @module-tag long
/** Only short scripts use a folder. No host lives long enough for the timers with which a server cleans up. */
import { readdirSync, statSync } from 'node:fs';
import { mkdtemp } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { RunFolder } from 'zookeeper-protocol-ts/folder/internal';
import { complaintsIn } from '../../support/embedded/checks.fixture.ts';
import { hostOf, machineMs } from '../../support/embedded/journal.fixture.ts';
import { installExamples } from '../../support/process/installed-examples.fixture.ts';
import { type Program, startProgram } from '../../support/process/program.fixture.ts';
import { write } from '../../support/process/user.fixture.ts';

const MIB = 2 ** 20;
const ROUNDS = 60;
const SESSION_MS = 8_000;
/** Three snapshots are kept, with up to nine logs of 1 MiB behind each. A file for each round would be more. */
const FILES_MAX = 50;
/** The kept snapshots, a new one, an unfinished one, and the logs that first had the data. */
const COPIES_MAX = 6;
/** Those of the scripts that run, and of the last few. */
const LOCKS_MAX = 15;
const ENDS = { close: 0, exit: 0, kill: 'SIGKILL' } as const;

const OPENING = `
import { closeOnSignals, connect, lockManager } from 'curator-ts';
import { embedded } from 'curator-ts/embedded';

const [word] = process.argv.slice(2);
const client = await connect(embedded('data'), { sessionTimeoutMs: Number(process.env.SESSION_MS) });
const locks = lockManager(client, '/locks');`;

const PROGRAMS = {
  'script.mjs': `${OPENING}
await locks.request(crypto.randomUUID(), async () => {
  console.log((await client.getChildren('/locks')).length);
  if (word === 'exit') process.exit();
  if (word === 'kill') process.kill(process.pid, 'SIGKILL');
});
await client.close();`,
  'fill.mjs': `${OPENING}
for (let i = 0; i < 2 * word; i++) await client.create('/value-' + i, { data: Buffer.alloc(${MIB / 2}, i) });
await client.close();`,
  'holder.mjs': `${OPENING}
closeOnSignals(client, { closeAtExit: word !== 'outlast' });
await locks.request(word, () => new Promise(() => console.log('holds')));`,
  'try.mjs': `${OPENING}
await locks.request(word, { ifAvailable: true }, (lock) => console.log(lock === null ? 'taken' : 'free'));
await client.close();`,
};

const inProject = installExamples();

async function newProject(sessionMs: number) {
  const cwd = await write(await mkdtemp(inProject('scripts-')), PROGRAMS);
  const start = (...words: string[]): Program =>
    startProgram(process.execPath, words, { cwd, env: { SESSION_MS: String(sessionMs) } });
  /** @returns its output, when it has ended and left no process in its group */
  async function run(words: readonly string[], end: number | string = 0): Promise<string> {
    const program = start(...words);
    expect({ end: await program.exited, stderr: complaintsIn(program.stderr) }).toEqual({ end, stderr: '' });
    expect(() => process.kill(-program.pid, 0)).toThrow('ESRCH');
    return program.stdout.trim();
  }
  return { folder: join(cwd, 'data'), start, run };
}

function sizeOf(folder: string): { files: number; mib: number } {
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .map((name) => statSync(join(folder, name)))
    .filter((stat) => !stat.isDirectory());
  return { files: files.length, mib: files.reduce((sum, { size }) => sum + size, 0) / MIB };
}

it.each([
  { how: 'one after the other', atOnce: 1, dataMib: 0 },
  { how: 'three at a time', atOnce: 3, dataMib: 0 },
  { how: 'on 30 MiB of data', atOnce: 1, dataMib: 30 },
])('scripts that run $how leave no process, and a folder of bounded size', async ({ atOnce, dataMib }) => {
  // No session may end by its timeout.
  const { folder, run } = await newProject(600_000);
  await run(['fill.mjs', String(dataMib)]);
  const ends = Object.entries(ENDS);
  for (let round = 0; round < ROUNDS; round++) {
    const scripts = Array.from({ length: atOnce }, (_, index) => {
      // Each way of ending has a third of the rounds to itself, so that no other one cleans up for it.
      const [word, end] = ends[(Math.floor((ends.length * round) / ROUNDS) + index) % ends.length];
      return run(['script.mjs', word], end);
    });
    const locks = Math.max(...(await Promise.all(scripts)).map(Number));
    expect(await new RunFolder(folder).stateOf('server')).toBe('closed');
    const { files, mib } = sizeOf(folder);
    expect(files, `files after round ${round}`).toBeLessThanOrEqual(FILES_MAX);
    expect(mib, `MiB after round ${round}`).toBeLessThanOrEqual(COPIES_MAX * dataMib + FILES_MAX);
    expect(locks, `znodes of locks in round ${round}`).toBeLessThanOrEqual(LOCKS_MAX);
  }
});

it.each([
  { holder: 'a killed holder, closeAtExit: false', word: 'outlast', signal: 'SIGKILL' },
  { holder: 'a frozen holder', word: 'frozen', signal: 'SIGSTOP' },
] as const)(
  'the lock of $holder is free after its session timeout, under short-lived hosts',
  async ({ word, signal }) => {
    const { folder, start, run } = await newProject(SESSION_MS);
    // A frozen host would stall all others, so another process hosts first.
    const host = start('holder.mjs', 'another');
    await host.prints('holds');
    const holder = start('holder.mjs', word);
    await holder.prints('holds');
    expect(hostOf(folder)).toBe(host.pid);
    const stoppedAt = machineMs();
    void holder.stop(signal);
    await host.stop('SIGKILL');

    expect(await run(['try.mjs', word])).toBe('taken');
    // The first host has missed the session by now. A later one must not begin to count again.
    const dueAt = machineMs() + SESSION_MS;
    for (let answer = 'taken'; answer === 'taken';) {
      const startedAt = machineMs();
      answer = await run(['try.mjs', word]);
      if (startedAt > dueAt) expect(answer).toBe('free');
      expect(machineMs() - startedAt, 'the life of a host').toBeLessThan(SESSION_MS);
    }
    expect(machineMs() - stoppedAt).toBeGreaterThan(SESSION_MS);
  },
);
