/** The examples of `docs/guides/in-a-service.md`, compiled and run as processes with the installed package and the real frameworks. */

import { cp, mkdtemp, readFile, rm } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { beforeAll, beforeEach, describe, expect, inject, it, onTestFinished } from 'vitest';
import type * as Client from 'zookeeper-client-ts';
import type * as Testing from 'zookeeper-server-ts/testing';
import { blocksOf, programsOf } from '../support/manual/blocks.fixture.ts';
import { TUTORIAL_OPTIONS } from '../support/manual/pages.fixture.ts';
import { READERS_FILES } from '../support/manual/service-page.fixture.ts';
import { eventually, type Program } from '../support/process/program.fixture.ts';
import * as processes from '../support/process/service.fixture.ts';
import { root, run, write } from '../support/process/user.fixture.ts';

const page = await readFile(join(root, 'docs/guides/in-a-service.md'), 'utf8');
const folder = inject('folder');
const project = join(folder, 'service-page');
const installed = createRequire(join(folder, 'package.json'));
const { connect }: typeof Client = installed('curator-ts');
const { TestingServer }: typeof Testing = installed('curator-ts/testing');

beforeAll(async () => {
  const programs = programsOf(page);
  expect(Object.keys(programs)).toHaveLength(blocksOf('ts', page).length);
  const compilerOptions = { ...TUTORIAL_OPTIONS, outDir: 'dist' };
  await write(project, {
    'package.json': { type: 'module' },
    'tsconfig.json': { compilerOptions, include: ['*.ts', '*.mts'] },
    ...programs,
    ...READERS_FILES,
    // The page's program, with work that lasts as long as the test wants.
    'express-app.ts': programs['app.mts']?.replace('node:timers/promises', './shop.js') ?? '',
  });
  await run(process.execPath, [join(folder, 'node_modules/typescript7/bin/tsc')], { cwd: project });
});

let server: Testing.TestingServer;
beforeEach(async () => {
  server = await TestingServer.start();
  return () => server.close();
});

const finishWork = ({ pid }: Program) => process.kill(pid, 'SIGUSR2');
const start = (words: readonly string[]) =>
  processes.startNode(words, { cwd: project, connectString: server.connectString });
const startService = (words: readonly string[], { cwd = project } = {}) =>
  processes.startService(words, { cwd, connectString: server.connectString });

it('the Express program checks a cart out, as it stands on the page', async () => {
  const service = await startService(['--import', 'tsx', 'app.mts']);
  expect(await service.call('/carts/17/checkout', 'POST')).toEqual({ status: 200, body: '{"id":"17","paid":true}' });
  expect(await service.stop()).toBe('SIGTERM');
  expect(server.sessions).toEqual([]);
});

it('the Express program finishes a checkout although the server restarts', async () => {
  const service = await startService(['dist/express-app.js']);
  const checkout = service.call('/carts/17/checkout', 'POST');
  await service.prints('checking out');
  await server.restart();
  await service.prints('RECONNECTED');
  finishWork(service);
  expect(await checkout).toMatchObject({ status: 200 });
});

it('the Express program stops a checkout in a long outage', async () => {
  const service = await startService(['dist/express-app.js']);
  const checkout = service.call('/carts/17/checkout', 'POST');
  await service.prints('checking out');
  await server.stop();
  expect(await checkout).toMatchObject({ status: 500 });
});

describe('the Express program', () => {
  it('stays alive during an outage, and is ready again after it', async () => {
    const service = await startService(['dist/express-app.js']);
    await service.answers('/ready', { status: 200 });
    await server.stop();
    await service.answers('/ready', { status: 503 });
    await service.answers('/live', { status: 200 });
    await server.start();
    await service.answers('/ready', { status: 200 });
  });

  it('refuses a second checkout, and finishes the first under its lock after SIGTERM', async () => {
    const service = await startService(['dist/express-app.js']);
    const checkOut = () => service.call('/carts/a%2F..%2Fb/checkout', 'POST');
    const first = checkOut();
    await service.prints('checking out');
    expect(await checkOut()).toMatchObject({ status: 503 });
    const stopping = service.stop();
    await eventually(() => expect(service.call('/live')).rejects.toThrow());
    finishWork(service);
    expect(JSON.parse((await first).body)).toEqual({ id: 'a/../b', paid: true });
    expect(await stopping).toBe('SIGTERM');
    expect(server.sessions).toEqual([]);
    expect(service.stderr).toBe('');
  });
});

describe('the settings', () => {
  it('survive a broken value, a deletion and an outage', async () => {
    await using admin = await connect(server.connectString);
    await admin.create('/shop/settings', { parents: true, data: '{"maxItems":3}' });
    const service = await startService(['dist/settings-app.js']);
    expect((await service.call('/settings')).body).toBe('{"maxItems":3}');
    await admin.setData('/shop/settings', '{"maxItems":"many"}');
    await service.prints('maxItems must be a positive integer');
    await admin.delete('/shop/settings');
    await admin.create('/shop/settings', { parents: true, data: '{' });
    await service.prints('SyntaxError');
    await server.stop();
    await service.answers('/ready', { status: 503 });
    expect((await service.call('/settings')).body).toBe('{"maxItems":3}');
  });

  it('start with the fallback if the znode is broken, and follow its repair', async () => {
    await using admin = await connect(server.connectString);
    await admin.create('/shop/settings', { parents: true, data: '{' });
    const service = await startService(['dist/settings-app.js']);
    expect((await service.call('/settings')).body).toBe('{"maxItems":10}');
    await admin.setData('/shop/settings', '{"maxItems":4}');
    await service.answers('/settings', { body: '{"maxItems":4}' });
  });
});

it('the daily report runs in one instance, and moves to another if SIGTERM interrupts it', async () => {
  await using admin = await connect(server.connectString);
  const first = start(['dist/daily-report.js']);
  await first.prints(/report for .*T00:00:00.000Z/);
  const second = start(['dist/daily-report.js']);
  await eventually(async () => expect(await admin.getChildren('/shop/jobs/report')).toHaveLength(2));
  expect(second.stdout).not.toContain('report for');
  expect(await first.stop()).toBe('SIGTERM');
  expect(first.stderr).toBe('');
  await second.prints('report for');
  finishWork(second);
  await eventually(async () =>
    expect(String((await admin.getData('/shop/jobs/report-last-run')).data)).toMatch('T00:00'),
  );
});

it('a report from cron is skipped while another one runs', async () => {
  const first = start(['dist/report-now.js']);
  await first.prints('report for');
  const second = start(['dist/report-now.js']);
  await second.prints('another report is running');
  finishWork(first);
  expect([await first.exited, await second.exited]).toEqual([0, 0]);
  expect(server.sessions).toEqual([]);
});

it('the tracing file records the wait for a lock and its requests', async () => {
  const service = await startService(['--import', './dist/tracing.js', 'dist/express-app.js']);
  const checkout = service.call('/carts/1/checkout', 'POST');
  await service.prints('checking out');
  finishWork(service);
  expect(await checkout).toMatchObject({ status: 200 });
  await service.prints("name: 'acquire lock'");
  // The release.
  await service.prints(/name: 'acquire lock'.*'db\.operation\.name': 'multi'/s);
  expect(await service.stop()).toBe('SIGTERM');
});

it('the steps of the Dockerfile give a service that runs, in an empty folder instead of an image', async () => {
  // Outside the shared folder, whose packages would hide a missing one.
  const outside = await mkdtemp(join(tmpdir(), 'curator-ts-image-'));
  onTestFinished(() => rm(outside, { recursive: true }));
  const tarball = basename(inject('tarball'));
  const context = await write(join(outside, 'context'), { 'package.json': { type: 'module' } });
  await cp(inject('tarball'), join(context, tarball));
  await cp(join(project, 'dist'), join(context, 'dist'), { recursive: true });
  const env = { npm_config_prefer_offline: 'true', npm_config_audit: 'false' };
  await run('npm', ['install', '--package-lock-only', `./${tarball}`, 'express@5'], { cwd: context, env });

  const cwd = join(outside, 'image');
  for (const [, step, rest = ''] of page.matchAll(/^(COPY|RUN) (.*)$/gm)) {
    if (step === 'RUN') await run('sh', ['-c', rest], { cwd, env });
    else {
      const sources = rest.replace('curator-ts-*.tgz', tarball).split(' ');
      const target = sources.pop() ?? '';
      for (const name of sources) {
        await cp(join(context, name), join(cwd, target, target.endsWith('/') ? name : ''), { recursive: true });
      }
    }
  }
  const [program, ...words] = JSON.parse(/^CMD (.*)$/m.exec(page)?.[1] ?? '');
  expect(program).toBe('node');
  const service = await startService(words, { cwd });
  await service.answers('/ready', { status: 200 });
  expect(await service.stop()).toBe('SIGTERM');
});
