/** Stock programs of NestJS and Fastify raise no false alarm in `simulate`, and a test that should fail does, in each runner. */
import { describe, expect, it } from 'vitest';
import { runTests, TEST_RUNNERS, writeTests } from './test-runners.fixture.ts';

const FRAMEWORKS = `
import { simulate } from 'curator-ts/testing/simulate';
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { Controller, Get, Logger, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { FastifyAdapter } from '@nestjs/platform-fastify';
import Fastify from 'fastify';

class Orders {
  list() {
    return [17];
  }
  async onApplicationShutdown(signal) {
    await sleep(100);
    new Logger('Orders').log('closes at ' + signal);
  }
}
Get()(Orders.prototype, 'list', Object.getOwnPropertyDescriptor(Orders.prototype, 'list'));
Controller()(Orders);
class App {}
Module({ controllers: [Orders] })(App);

function fastify() {
  const app = Fastify({ logger: true });
  app.post('/', { schema: { body: { type: 'object' } } }, async ({ body }) => body);
  process.once('SIGTERM', () => app.close().then(() => app.log.info('closes at SIGTERM')));
  return app;
}

/** Three instances, whose \`main\` resolves to \`expected\` at each start. */
const serves = (expected, main, options = { mayListen: true }) =>
  simulate({ seeds: 3 }, async (world) => {
    let starts = 0;
    const start = async () => (assert.equal(await main(), expected), starts++);
    const [a] = ['a', 'b', 'c'].map((name) => world.process(name, start, options));
    await world.eventually('all serve', () => starts === 3);
    const stoppedAt = Date.now();
    await a.sigterm();
    assert(Date.now() - stoppedAt < 2000);
    assert.match(a.output.join(), /closes at SIGTERM/);
    await world.eventually('it serves again', () => starts === 4);
    await world.faults({ forMs: 60_000 });
  });

test('Nest listens with Express, which it loads late', () =>
  serves('http://127.0.0.1:3000', async () => {
    const app = (await NestFactory.create(App)).enableShutdownHooks();
    await app.listen(3000);
    return app.getUrl();
  }));

test('Nest listens and injects with Fastify', () =>
  serves('[17]', async () => {
    const app = (await NestFactory.create(App, new FastifyAdapter({ logger: true }))).enableShutdownHooks();
    app.enableCors();
    await app.listen(3000);
    return (await app.inject({ url: '/' })).body;
  }));

test('Nest runs without a server', () =>
  serves(17, async () => (await NestFactory.createApplicationContext(App)).enableShutdownHooks().get(Orders).list()[0], {}));

test('Nest exits if a provider fails, and only in its simulated process', () =>
  simulate({ seeds: 1 }, async (world) => {
    class Broken {}
    Module({ providers: [{ provide: 'db', useFactory: () => JSON.parse('{') }] })(Broken);
    const a = world.process('a', () => NestFactory.create(Broken));
    await world.eventually('it is down', () => a.state === 'down');
  }));

test('Fastify listens on localhost', () => serves('http://127.0.0.1:3000', () => fastify().listen({ port: 3000 })));

test('Fastify injects, and needs no mayListen for it', () =>
  serves('{"id":17}', async () => (await fastify().inject({ method: 'POST', url: '/', payload: { id: 17 } })).body, {}));

test('Fastify is told of mayListen', () =>
  assert.rejects(serves('', () => fastify().listen({ port: 3000 }), {}), /option \\{ mayListen: true \\}/));
`;

/** Each test must fail. */
const mistakes = (head: string, checks: readonly string[]): string => `
import { simulate } from 'curator-ts/testing/simulate';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, JobQueue } from 'curator-ts';
${head}

const inJob = (handler) =>
  simulate({ seeds: 1 }, async (world) => {
    const hosts = await world.ensemble(1);
    world.process('a', async () => {
      const jobs = new JobQueue(await connect(hosts), '/jobs', { partitions: 2 });
      jobs.work(handler);
      await jobs.add(17);
    });
    await sleep(60_000);
  });

${checks.map((check, index) => `test('check ${index}', () => inJob(async () => void (await ${check})));`).join('\n')}

test('a forgotten await', () => void simulate({ seeds: 1 }, (world) => world.eventually('never', () => false)));
`;

const EXPECTS = [
  'expect(1).toBe(2)',
  'expect(Promise.reject(1)).resolves.toBe(1)',
  'expect(undefined).toBeGreaterThan(1)',
  "expect(1).toMatchInlineSnapshot('2')",
];
const MISTAKES = {
  vitest: {
    head: "import { expect } from 'vitest';",
    checks: [...EXPECTS, 'expect.soft(1).toBe(2)', 'expect.poll(() => 1, { timeout: 100 }).toBe(2)'],
  },
  // It notes a wrong snapshot itself, and throws nothing.
  jest: { head: "import assert from 'node:assert';", checks: [...EXPECTS.slice(0, 3), 'assert.equal(1, 2)'] },
};

describe.for(['vitest', 'jest', 'node:test'] as const)('%s', (name) => {
  const runner = TEST_RUNNERS[name];

  it('runs NestJS and Fastify', async () => {
    const cwd = await writeTests(`simulate-frameworks-${name.replace(':', '-')}`, runner, { frameworks: FRAMEWORKS });
    const limit = name === 'node:test' ? [] : ['--testTimeout=300000'];
    // Nest's adapter for Fastify requires an ES module, which jest can do only with this flag.
    const node = name === 'jest' ? [process.execPath, '--experimental-vm-modules'] : [];
    const { passes, output } = await runTests([...node, ...runner.command, ...limit], cwd);
    expect(passes, output).toBe(true);
    expect(output).toMatch(/\b7 passed|\bpass 7/);
  });
});

it.for(['vitest', 'jest'] as const)('%s fails for its assertions in a job, and for a forgotten await', async (name) => {
  const { head, checks } = MISTAKES[name];
  const runner = TEST_RUNNERS[name];
  const cwd = await writeTests(`simulate-mistakes-${name}`, runner, { mistakes: mistakes(head, checks) });
  const { output } = await runTests([...runner.command, '--testTimeout=300000'], cwd);
  expect(output).toMatch(new RegExp(`Tests:? +${checks.length + 1} failed`));
  // vitest 3 also prints each message in its list of the tests, without the error's name.
  expect(output.match(/SimulationError: seed 1 fails: an assertion fails in a\b/g), output).toHaveLength(checks.length);
  expect(output).toContain('the test has ended before its simulation');
});
