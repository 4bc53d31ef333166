/** The programs of the guides, and a reader who runs them against a server of their own. */

import { randomUUID } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { basename, join } from 'node:path';
import { expect, inject, type TestContext } from 'vitest';
import type * as Client from 'zookeeper-client-ts';
import type * as Recipes from 'zookeeper-recipes-ts';
import type * as Testing from 'zookeeper-server-ts/testing';
import { blocksOf, programsOf } from '../../support/manual/blocks.fixture.ts';
import { TUTORIAL_OPTIONS } from '../../support/manual/pages.fixture.ts';
import { eventually, type Program, startProgram } from '../../support/process/program.fixture.ts';
import { root, run, write } from '../../support/process/user.fixture.ts';

const folder = inject('folder');
/** Each test file has its own. */
export const project = join(folder, `guides-${randomUUID()}`);
const installed = createRequire(join(folder, 'package.json'));
const { connect }: typeof Client = installed('curator-ts');
export const { DistributedQueue, InterProcessReadWriteLock, JobQueue, string }: typeof Recipes =
  installed('curator-ts');
const { TestingServer }: typeof Testing = installed('curator-ts/testing');

export interface GuideProgram {
  /** The file's name without `.mts`. */
  readonly name: string;
  readonly code: string;
  /** The text of its page, from the end of the code on. */
  readonly rest: string;
}

export async function programsOfGuide(guide: string): Promise<GuideProgram[]> {
  const page = await readFile(join(root, `docs/guides/${guide}.md`), 'utf8');
  return Object.entries(programsOf(page)).map(([file, code]) => {
    expect(page, 'the command that runs it').toContain(`npx tsx ${file}`);
    return { name: basename(file, '.mts'), code, rest: page.slice(page.indexOf(code) + code.length) };
  });
}

/**
 * `npx tsx` is a chain of processes, and each loads this. Only the last one is the program. Its callbacks print, so a
 * `console.log` that throws makes them fail as they stand.
 */
const PRELOAD = `
const fs = require('node:fs');
if (require('node:worker_threads').isMainThread && process.argv[1]?.endsWith('.mts')) {
  fs.writeFileSync(process.env.PID_FILE, String(process.pid));
  const { log } = console;
  console.log = (...words) => {
    try {
      fs.unlinkSync(process.env.THROW_FILE);
    } catch {
      return log(...words);
    }
    throw new Error('planned failure');
  };
}`;

/** The JavaScript files that a program loads, by their names. */
const modulesIn = (text: string): [string, string][] =>
  blocksOf('js', text).flatMap(
    (code) =>
      /^\/\/ (\S+\.mjs)\n/
        .exec(code)
        ?.slice(1)
        .map((file): [string, string] => [file, code]) ?? [],
  );

/** Writes the programs to a project that has the installed package, and checks their types. */
export async function saveAndCheck(programs: readonly GuideProgram[]): Promise<void> {
  const compilerOptions = {
    ...TUTORIAL_OPTIONS,
    noUncheckedIndexedAccess: true,
    exactOptionalPropertyTypes: true,
    // Piscina's declarations fail under that option. `compilers.test.ts` checks ours.
    skipLibCheck: true,
    noUnusedLocals: true,
    verbatimModuleSyntax: true,
    noEmit: true,
  };
  await write(project, {
    'tsconfig.json': { compilerOptions, include: ['*.mts'] },
    'preload.cjs': PRELOAD,
    ...Object.fromEntries(programs.map(({ name, code }) => [`${name}.mts`, code])),
    ...Object.fromEntries(programs.flatMap(({ rest }) => modulesIn(rest))),
  });
  await run(process.execPath, [join(folder, 'node_modules/typescript7/bin/tsc')], { cwd: project });
}

export interface Instance {
  readonly program: Program;
  /** Sends SIGTERM, and expects that it ends the program. */
  terminate(): Promise<void>;
  crash(): Promise<void>;
}

export interface Reader {
  readonly server: Testing.TestingServer;
  /** For the test's own looks at the znodes. */
  readonly client: Client.CuratorFramework;
  /** Starts `npx tsx NAME.mts` with these arguments. */
  start(...words: string[]): Instance;
  /** Starts it without the variable `CONNECT`. */
  startWithoutServer(...words: string[]): Instance;
  /** Runs it to its end, and resolves to its standard output. */
  finish(...words: string[]): Promise<string>;
  /** The next `console.log` of any of the programs throws `planned failure`. */
  throwOnce(): Promise<void>;
  /** Runs a line of the page's shell block, which calls `npx zkcli`. */
  zkcli(line: number): Promise<void>;
  /** The first block of that language behind the program. */
  block(language: string): string;
  /** Waits until a znode has so many children. */
  hasChildren(path: string, count: number): Promise<void>;
}

const ZKCLI = /^npx zkcli -server file:\.\/data/;

/** A contender that waits for some seconds says for whom. That is no error. */
export const WAIT_NOTICE = /^zookeeper:recipe waiting at .*\n/gm;

/** Runs a scenario. Afterwards no program may have a session, or have written anything but `stderr` to its error output. */
export async function play(
  { name, rest }: GuideProgram,
  scenario: (reader: Reader) => Promise<void>,
  { test, stderr = /^$/ }: { readonly test: TestContext; readonly stderr?: RegExp | undefined },
): Promise<void> {
  await using server = await TestingServer.start();
  await using client = await connect(server.connectString);
  const programs: Program[] = [];
  const THROW_FILE = join(project, `${randomUUID()}.throw`);
  const env = { NODE_OPTIONS: '--require ./preload.cjs', THROW_FILE };

  const startWith = (CONNECT: string | undefined, words: readonly string[]): Instance => {
    const PID_FILE = join(project, `${randomUUID()}.pid`);
    const program = startProgram('npx', ['--no', 'tsx', `${name}.mts`, ...words], {
      cwd: project,
      env: { ...env, CONNECT, PID_FILE },
      test,
    });
    programs.push(program);
    return {
      program,
      async terminate() {
        // Not the whole group: tsx kills a program that takes more than 60 ms to confirm a signal, as one on a busy machine may.
        process.kill(Number(await readFile(PID_FILE, 'utf8')), 'SIGTERM');
        expect(await program.exited, program.stderr).toBe(128 + 15);
      },
      crash: async () => void (await program.stop('SIGKILL')),
    };
  };
  const start = (...words: string[]): Instance => startWith(server.connectString, words);
  const block = (language: string): string => blocksOf(language, rest)[0] ?? expect.unreachable(`no ${language} block`);

  await scenario({
    server,
    client,
    start,
    startWithoutServer: (...words) => startWith(undefined, words),
    block,
    throwOnce: () => writeFile(THROW_FILE, ''),
    async finish(...words) {
      const { program } = start(...words);
      expect(await program.exited, program.stderr).toBe(0);
      return program.stdout;
    },
    async zkcli(line) {
      const command = block('sh').split('\n')[line] ?? '';
      expect(command).toMatch(ZKCLI);
      await run('sh', ['-c', command.replace(ZKCLI, `npx --no -- zkcli -server ${server.connectString}`)], {
        cwd: project,
      });
    },
    hasChildren: (path, count) =>
      eventually(async () => void expect(await client.getChildren(path)).toHaveLength(count)),
  });
  for (const program of programs) expect(program.stderr.replace(WAIT_NOTICE, '')).toMatch(stderr);
  expect(server.sessions).toEqual([client.sessionId]);
}
