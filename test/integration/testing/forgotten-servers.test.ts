/** Programs that don't close their server and client, as `npm run build` made both: a test run ends, everything else goes on. */
// @module-tag long
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';

const built = (path: string) => JSON.stringify(new URL(`../../../${path}`, import.meta.url).href);
const HEAD = `
  import { test } from 'node:test';
  import { connect } from ${built('client/dist/index.js')};
  import { TestingServer } from ${built('server/dist/testing/testing-server.js')};
  const open = async () => {
    const server = await TestingServer.start();
    return { server, client: await connect(server.connectString, { sessionTimeoutMs: 2000 }) };
  };
  const becomes = (client, state) => new Promise((resolve) => client.on('state', (now) => now === state && resolve()));
  `;

let folder: string;
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'forgotten-'));
});
afterAll(() => rm(folder, { recursive: true }));

async function start(program: string, ...options: string[]) {
  const file = join(folder, 'program.test.mjs');
  await writeFile(file, program);
  return spawn(process.execPath, [...options, file], { stdio: ['ignore', 'pipe', 'inherit'] });
}

async function run(program: string): Promise<{ code: number; output: string }> {
  return outcomeOf(await start(HEAD + program, '--test', '--test-reporter=tap'));
}

async function outcomeOf(child: Awaited<ReturnType<typeof start>>): Promise<{ code: number; output: string }> {
  let output = '';
  child.stdout.on('data', (bytes) => (output += String(bytes)));
  const [code] = await once(child, 'close');
  return { code, output };
}

it('a failed test that skips close() does not keep node --test running', async () => {
  const { code, output } = await run("test('fails', async () => { await open(); throw new Error('the assertion'); });");
  expect(code).toBe(1);
  expect(output).toContain('the assertion');
});

it('tests that only await an event go on, also after others that were awaited', async () => {
  const { code, output } = await run(`
    const { server, client } = await open();
    await test('first', () => client.create('/a'));
    await test('second', async () => {
      const lost = becomes(client, 'LOST');
      server.pause();
      await lost;
    });`);
  expect(output).toContain('# pass 2');
  expect(code).toBe(0);
});

it('jest ends also when a test is the first to load the server: it takes no hooks then', async () => {
  const child = await start(`
    globalThis.afterAll = () => { throw new Error('no hooks from inside a test'); };
    globalThis[Symbol('JEST_STATE_SYMBOL')] = { hasStarted: true };
    const { TestingServer } = await import(${built('server/dist/testing/testing-server.js')});
    await TestingServer.start();
    console.log('started');`);
  const { code, output } = await outcomeOf(child);
  expect(output).toContain('started');
  expect(code).toBe(0);
});

it('a script that only starts a server goes on', async () => {
  const child = await start(`${HEAD} await open(); console.log('serves');`);
  try {
    await once(child.stdout, 'data');
    const outcome = await Promise.race([
      once(child, 'exit').then(() => 'ended'),
      new Promise((resolve) => setTimeout(resolve, 2000, 'goes on')),
    ]);
    expect(outcome).toBe('goes on');
  } finally {
    child.kill('SIGKILL');
  }
});
