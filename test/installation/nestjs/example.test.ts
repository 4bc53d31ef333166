/** `examples/nestjs` as processes, its own tests, and the program of the guide. */
import { cp, readdir, readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { beforeAll, beforeEach, describe, expect, inject, it } from 'vitest';
import type * as Client from 'zookeeper-client-ts';
import type * as Recipes from 'zookeeper-recipes-ts';
import type * as Testing from 'zookeeper-server-ts/testing';
import { programsOf } from '../../support/manual/blocks.fixture.ts';
import { eventually, type Program } from '../../support/process/program.fixture.ts';
import { startNode, startService } from '../../support/process/service.fixture.ts';
import { root, run, write } from '../../support/process/user.fixture.ts';
import { runJest } from './jest.fixture.ts';

const EACH_SECOND = { INVOICES_CRON: '* * * * * *' };

/** Rolls a deployment of the unchanged program, with its logger and its HTTP server. */
const SIMULATION = `
import { simulate } from 'curator-ts/testing/simulate';
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';

process.env.INVOICES_CRON = '* * * * * *'; // a decorator reads it, and all processes share that module
await simulate({ seeds: 5 }, async (world) => {
  const options = { env: { CONNECT: await world.ensemble(3) }, mayListen: true };
  const all = ['a', 'b', 'c'].map((name) => world.process(name, new URL('./dist/src/main.js', import.meta.url), options));
  const printed = (word) => all.flatMap(({ output }) => output.flatMap((line) => line.split(word).slice(1)));
  for (const word of ['billing ', 'sending: '])
    world.always(word + 'once', () => new Set(printed(word)).size === printed(word).length);
  for (const each of [...all, ...all]) {
    await sleep(3_000 + Math.random() * 1_000);
    await each.sigterm();
  }
  await world.eventually('the mails go on', () => printed('sent: ').length > 25);
  assert.ok(printed('listening on').length > 6);
});
console.log('passed');`;

const printed = (programs: readonly Program[], pattern: RegExp): string[] =>
  programs.flatMap(({ stdout }) => [...stdout.matchAll(new RegExp(pattern, 'g'))].map(([, found]) => found)).sort();

describe.for(inject('nestProjects'))('Nest $major', (project) => {
  const installed = createRequire(join(project.cwd, 'package.json'));
  const { connect, JobQueue }: typeof Client & typeof Recipes = installed('curator-ts');
  const { TestingServer }: typeof Testing = installed('curator-ts/testing');
  const asModules = join(project.cwd, '.modules');

  beforeAll(async () => {
    await cp(join(project.cwd, 'tsconfig.json'), join(asModules, 'tsconfig.json'), { recursive: true });
    await write(asModules, { 'package.json': { type: 'module' } });
    for (const name of await readdir(join(project.cwd, 'src'))) {
      const text = await readFile(join(project.cwd, 'src', name), 'utf8');
      await write(asModules, { [`src/${name}`]: text.replaceAll(/from '(\.[^']+)'/g, "from '$1.js'") });
    }
    await run(join(project.cwd, 'node_modules/.bin/tsc'), [], { cwd: asModules });
  });

  let server: Testing.TestingServer;
  beforeEach(async () => {
    server = await TestingServer.start();
    return () => server.close();
  });

  const start = (env = {}, cwd = project.cwd) =>
    startService(['dist/src/main.js'], { cwd, connectString: server.connectString, env: { NO_COLOR: '1', ...env } });

  it('runs each tick once on three instances, and a rolling deployment repeats no tick and no job', async () => {
    const running = await Promise.all([1, 2, 3].map(() => start(EACH_SECOND)));
    const all = [...running];
    await eventually(() => expect(printed(all, /billing (\S+)/).length).toBeGreaterThanOrEqual(3));

    await using admin = await connect(server.connectString, { namespace: 'shop' });
    const mails = new JobQueue(admin, '/jobs/mail');
    const subjects: string[] = [];
    for (const old of running.splice(0)) {
      // The new version is of the other kind of module.
      const fresh = await start(EACH_SECOND, asModules);
      running.push(fresh);
      all.push(fresh);
      const more = Array.from({ length: 40 }, (_, at) => `letter ${subjects.length + at}`);
      subjects.push(...more);
      await mails.addBulk(more.map((subject) => ({ data: { subject } })));
      await old.prints(`sending: letter `);
      await eventually(() =>
        expect(printed([old], /sending: (.*)/).length).toBeGreaterThan(printed([old], /sent: (.*)/).length),
      );
      expect(await old.stop()).toBe('SIGTERM');
    }
    await eventually(() => expect(printed(all, /sent: (letter \d+)/)).toEqual(subjects.toSorted()));
    await eventually(() => expect(printed(running, /billing (\S+)/).length).toBeGreaterThanOrEqual(2));
    expect(await Promise.all(running.map((each) => each.stop()))).toEqual(['SIGTERM', 'SIGTERM', 'SIGTERM']);

    const begun = printed(all, /sending: (.*)/);
    expect(begun).toEqual([...new Set(begun)]);
    expect(printed(all, /sent: (.*)/)).toEqual(begun);
    const ticks = printed(all, /billing (\S+)/).map(Date.parse);
    expect(ticks).toEqual(ticks.map((_, at) => ticks[0] + at * 1000));
    expect(all.flatMap(({ stdout, stderr }) => `${stdout}${stderr}`.match(/.*(WARN|ERROR|Warning).*/g) ?? [])).toEqual(
      [],
    );
    expect(server.sessions).toHaveLength(1);
  });

  it('has one leader, whose loop moves on after SIGTERM and after kill -9', async () => {
    const services = [await start()];
    await services[0].prints('reading the prices');
    services.push(await start(), await start());
    const leaders = () => services.filter(({ stdout }) => stdout.includes('reading the prices'));
    expect(leaders()).toHaveLength(1);
    await services[0].stop();
    await eventually(() => expect(leaders()).toEqual(services.slice(0, 2)));
    await services[1].stop('SIGKILL');
    await services[2].prints('reading the prices');
    const [first, second, third] = services.map((each) => BigInt(printed([each], /with token (\d+)/)[0]));
    expect([first < second, second < third]).toEqual([true, true]);
  });

  it('locks a cart across instances, and finishes its checkout after SIGTERM', async () => {
    const [one, other] = await Promise.all([start(), start()]);
    const statuses = await Promise.all([one, other].map((each) => each.call('/carts/17/checkout', 'POST')));
    expect(statuses.map(({ status }) => status).sort()).toEqual([201, 409]);

    await using admin = await connect(server.connectString, { namespace: 'shop' });
    const checkout = one.call('/carts/18/checkout', 'POST');
    await eventually(async () => expect(await admin.getChildren('/locks/cart-18')).toHaveLength(1));
    expect(await one.stop()).toBe('SIGTERM');
    expect(await checkout).toEqual({ status: 201, body: '{"id":"18","paid":true}' });
    await other.prints('sent: receipt for cart 18');
  });

  it('follows its settings, and keeps them through bad data', async () => {
    await using admin = await connect(server.connectString, { namespace: 'shop' });
    await admin.create('/settings', { data: '{"isOpen":false,"reminderDelayMs":1}' });
    const service = await start();
    const checkOut = () => service.call('/carts/1/checkout', 'POST');
    expect(await checkOut()).toMatchObject({ status: 403 });
    await admin.setData('/settings', '{"isOpen":"yes"}');
    await service.prints(/ERROR \[Curator\] .*isOpen/);
    expect(await checkOut()).toMatchObject({ status: 403 });
    await admin.delete('/settings');
    await eventually(async () => expect(await checkOut()).toMatchObject({ status: 201 }));
  });

  it('is not ready during an outage, and works again after it', async () => {
    const service = await start();
    await service.answers('/ready', { status: 200, body: expect.stringContaining('"zookeeper":{"status":"up"') });
    await server.stop();
    await service.answers('/ready', { status: 503 });
    await server.start();
    await service.answers('/ready', { status: 200 });
    await service.call('/carts/1/checkout', 'POST');
    await service.prints('sent: receipt for cart 1');
  });

  it('stops at SIGTERM during an outage', async () => {
    const service = await start();
    await service.prints('reading the prices');
    await server.stop();
    await service.answers('/ready', { status: 503 });
    expect(await service.stop()).toBe('SIGTERM');
    expect(service.stdout).not.toContain('the shutdown');
  });

  it('gives its session up when it dies of an error', async () => {
    await write(project.cwd, { 'bug.cjs': "process.on('SIGUSR1', () => { throw new Error('a bug'); });" });
    const service = await start({ NODE_OPTIONS: '--require ./bug.cjs' });
    await service.prints('reading the prices');
    expect(await service.stop('SIGUSR1')).toBe(1);
    expect(server.sessions).toEqual([]);
  });

  it('runs the program of the guide twice, and each report is sent once', async () => {
    const programs = programsOf(await readFile(join(root, 'docs/guides/nestjs.md'), 'utf8'));
    const cwd = await write(join(project.cwd, '.guide'), programs);
    await cp(join(project.cwd, 'tsconfig.json'), join(cwd, 'tsconfig.json'));
    await run(join(project.cwd, 'node_modules/.bin/tsc'), [], { cwd });
    const both = [1, 2].map(() => startNode(['dist/nest-app.mjs'], { cwd, connectString: server.connectString }));
    await eventually(() => expect(server.sessions).toHaveLength(2));
    const reports = () => printed(both, /sending the report for ([\w:.-]+)/).map(Date.parse);
    const before = reports().length;
    await eventually(() => expect(reports().length).toBeGreaterThan(before + 2));
    expect(await Promise.all(both.map((each) => each.stop()))).toEqual(['SIGTERM', 'SIGTERM']);
    expect(reports()).toEqual(reports().map((_, at) => reports()[0] + at * 2000));
    expect(server.sessions).toEqual([]);
  });

  it('tests a nightly tick and a delayed job in jest, in less than five seconds', async () => {
    const { tests } = await runJest(project, 'nightly.spec');
    expect(tests).toMatchObject([{ status: 'passed' }]);
    expect(tests[0].duration).toBeLessThan(5_000);
  });

  it('runs unchanged in simulate, where a rolling deployment repeats no tick and no job', async () => {
    await write(asModules, { 'simulation.js': SIMULATION });
    expect(await run(process.execPath, ['simulation.js'], { cwd: asModules })).toBe('passed\n');
  });

  it('runs in simulate, in jest', async () => {
    const { tests } = await runJest(project, 'faults.spec');
    expect(tests).toMatchObject([{ status: 'passed' }]);
  });
});
