/** The application of `docs/guides/nextjs.md`, with the real Next.js and the scripts of the page. */
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { afterAll, beforeAll, expect, inject, it } from 'vitest';
import { blocksOf, programsOf } from '../../support/manual/blocks.fixture.ts';
import { freePorts } from '../../support/process/free-ports.fixture.ts';
import { eventually, startProgram } from '../../support/process/program.fixture.ts';
import { root, run, write } from '../../support/process/user.fixture.ts';

const installed = createRequire(join(inject('folder'), 'package.json'));
const { connect, JobQueue } = installed('curator-ts');
const { TestingServer } = installed('curator-ts/testing');

const page = await readFile(join(root, 'docs/guides/nextjs.md'), 'utf8');
const files = programsOf(page);
const { scripts } = JSON.parse(blocksOf('json', page)[0]);
const cwd = await mkdtemp(join(tmpdir(), 'nextjs-'));
const env = { NEXT_TELEMETRY_DISABLED: '1', PATH: `${cwd}/node_modules/.bin${delimiter}${process.env.PATH}` };

/** It uses the client only when the test sends a signal that nobody else heeds. */
const SLOW_ROUTE = files['app/mail/route.ts'].replace(
  'const { id }',
  "await new Promise((done) => { process.once('SIGWINCH', done); console.log('slow request'); }); $&",
);

beforeAll(async () => {
  // Next.js would ask the internet for advisories.
  const config = files['next.config.ts'].replace('{', '{ experimental: { agentUpgrade: false },');
  await write(cwd, {
    ...files,
    'next.config.ts': config,
    'package.json': { scripts },
    'app/slow/route.ts': SLOW_ROUTE,
  });
  const packages = ['next@16', 'react@19', 'react-dom@19', '@types/react@19', 'typescript@5', inject('tarball')];
  await run('npm', ['install', '--no-audit', '--no-fund', ...packages], { cwd });
  // A connection would fail the build.
  await run('npm', ['run', 'build'], { cwd, env: { ...env, CONNECT: ':no address' } });
});
afterAll(() => rm(cwd, { recursive: true, force: true }));

async function start(script, server) {
  const [port] = await freePorts(1);
  const command = `exec env ${script} --hostname 127.0.0.1 --port ${port}`;
  const program = startProgram('sh', ['-c', command], { cwd, env: { ...env, CONNECT: server.connectString } });
  await program.prints('Ready');
  const post = (path, body = '') => fetch(`http://127.0.0.1:${port}${path}`, { method: 'POST', body });
  return Object.assign(program, { post });
}

it('next start finishes its job and its request on SIGTERM, and closes its one session', async () => {
  await using server = await TestingServer.start();
  const next = await start(scripts.start, server);
  const slow = next.post('/slow');
  await next.prints('slow request');
  expect((await next.post('/mail', 'ann@example.org')).status).toBe(202);
  await next.prints('sending to ann@example.org');
  expect(server.sessions).toHaveLength(1);

  const exited = next.stop();
  await next.prints('sent to ann@example.org');
  process.kill(next.pid, 'SIGWINCH');
  expect(await exited).toBe('SIGTERM');
  expect((await slow).status).toBe(202);
  expect([server.sessions, next.stderr]).toEqual([[], '']);
  await using client = await connect(server.connectString);
  await using mails = new JobQueue(client, '/jobs/mail');
  expect(await mails.counts()).toMatchObject({ done: 1, waiting: 1, running: 0 });
});

it('without the variable, next start cuts the job off, and the log names the remedy', async () => {
  await using server = await TestingServer.start();
  const next = await start('next start', server);
  await next.post('/mail', 'ann@example.org');
  await next.prints('sending to ann@example.org');
  await next.stop();
  expect(next.stderr).toMatch(/cuts off .*NEXT_MANUAL_SIG_HANDLE/);
});

it('next dev keeps its session through reloads, and finishes its job on Ctrl-C', async () => {
  await using server = await TestingServer.start();
  const next = await start(scripts.dev, server);
  await next.post('/mail', 'ann@example.org');
  const { sessions } = server;
  expect(sessions).toHaveLength(1);
  for (const edit of ['first edit', 'second edit']) {
    await write(cwd, { 'lib/zookeeper.ts': `${files['lib/zookeeper.ts']}console.log('${edit}');\n` });
    await eventually(async () => {
      await next.post('/mail', 'ann@example.org');
      expect(next.stdout).toContain(edit);
    });
  }
  await next.post('/mail', 'bob@example.org');
  await next.prints('sending to bob@example.org');
  expect(server.sessions).toEqual(sessions);

  await next.stop('SIGINT');
  expect(next.stdout).toContain('sent to bob@example.org');
  expect(server.sessions).toEqual([]);
});
