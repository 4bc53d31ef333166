/** The program of the guide to `crashFolder`, under pm2 and in other runtimes. `integration/deploy/` runs it under systemd. */
import { readFileSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { expect, inject, it, onTestFinished } from 'vitest';
import type * as Testing from 'zookeeper-server-ts/testing';
import { blocksOf, programsOf } from '../support/manual/blocks.fixture.ts';
import { eventually, startProgram } from '../support/process/program.fixture.ts';
import { run, write } from '../support/process/user.fixture.ts';

const folder = inject('folder');
const binaries = join(folder, 'node_modules/.bin');
const guide = readFileSync(join(folder, 'node_modules/curator-ts/docs/guides/failover.md'), 'utf8');
const { TestingServer }: typeof Testing = createRequire(join(folder, 'package.json'))('curator-ts/testing');

const CLOSES = /closing the session 0x\w+, because its process has died/g;

async function startProject() {
  const server = await TestingServer.start();
  onTestFinished(() => server.close());
  const files = { 'service.mjs': programsOf(guide)['failover.mts'] };
  return { server, cwd: await write(await mkdtemp(join(folder, 'crash-folder-')), files) };
}

it.for([
  ['a neighbour in its cluster', '--instances 2'],
  ['the process that it restarts', ''],
] as const)('under pm2, %s closes the session of a killed leader', async ([, instances]) => {
  const { server, cwd } = await startProject();
  // The path of its sockets must be short. Without the file `touch`, pm2 reports its first start to its makers.
  const home = await write(await mkdtemp(join(tmpdir(), 'pm2-')), { touch: '' });
  const env = {
    PATH: [binaries, dirname(process.execPath), process.env.PATH].join(delimiter),
    HOME: home,
    PM2_HOME: home,
    PM2_DISABLE_VERSION_CHECK: 'true',
    CONNECT: server.connectString,
  };
  onTestFinished(() => run('pm2', ['kill'], { cwd, env }).then(() => rm(home, { recursive: true, force: true })));
  const [command = ''] = blocksOf('sh', guide);
  await run('sh', ['-ec', `${command.trim().replace('--instances 2', instances)} --merge-logs`], { cwd, env });
  const found = (log: string, pattern: RegExp) =>
    readFileSync(join(home, `logs/service-${log}.log`), 'utf8').match(pattern) ?? [];

  for (let kills = 0; ; kills++) {
    await eventually(() => expect(found('error', CLOSES)).toHaveLength(kills));
    await eventually(() => expect(found('out', /leads/g)).toHaveLength(kills + 1));
    await eventually(() => expect(server.sessions).toHaveLength(instances ? 2 : 1));
    if (kills === 3) break;
    process.kill(Number(found('out', /(?<=process )\d+/g).at(-1)), 'SIGKILL');
  }
});

const env = { DENO_NO_UPDATE_CHECK: '1', DO_NOT_TRACK: '1' };

it.for([
  ['bun', []],
  ['deno', ['run', '--allow-all']],
] as const)('in %s, a neighbour replaces a killed leader, and not a frozen one', async ([name, flags]) => {
  const { server, cwd } = await startProject();
  const start = () =>
    startProgram(join(binaries, name), [...flags, 'service.mjs'], {
      cwd,
      env: { ...env, CONNECT: server.connectString },
    });
  const first = start();
  await first.prints('leads');
  void first.stop('SIGSTOP');
  const second = start();
  await second.prints('waiting at');
  expect([second.stdout, second.stderr.match(CLOSES)]).toEqual(['', null]);
  await first.stop('SIGKILL');
  await second.prints(CLOSES);
  await second.prints('leads');
});

it.for([
  ['bun', []],
  ['deno', ['run', '--allow-all']],
] as const)('in a standard Worker of %s, the client warns', async ([name, flags]) => {
  const { server, cwd } = await startProject();
  await write(cwd, { 'main.mjs': "new Worker(new URL('service.mjs', import.meta.url), { type: 'module' });" });
  const place = { cwd, env: { ...env, CONNECT: server.connectString } };
  await startProgram(join(binaries, name), [...flags, 'main.mjs'], place).prints('it needs the main thread');
});

it('Deno without --allow-all warns, and the program works', async () => {
  const { server, cwd } = await startProject();
  const flags = ['--allow-net', '--allow-env', '--allow-read', '--allow-write', '--allow-sys'];
  const place = { cwd, env: { ...env, CONNECT: server.connectString } };
  const program = startProgram(join(binaries, 'deno'), ['run', ...flags, 'service.mjs'], place);
  await program.prints('leads');
  await program.prints(/the crashFolder .* can't be used.*--allow-all/);
});
