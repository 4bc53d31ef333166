// @module-tag long
/** A program that is told to stop, as `npm run build` made the client. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { closeOnSignals, connect } from 'zookeeper-client-ts';
import { JobQueue } from 'zookeeper-recipes-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { isSkipped } from '../../support/process/needed-programs.fixture.ts';

const recipes = new URL('../../../recipes/dist/index.js', import.meta.url);
const library = new URL('../../../client/dist/index.js', import.meta.url);

/** Holds an ephemeral znode and an interval that nothing ends; says when it is ready. */
const program = (closing: string) => `
  import { closeOnSignals, connect } from '${library}';
  import * as recipes from '${recipes}';
  import { setTimeout as sleep } from 'node:timers/promises';
  const client = await connect(process.env.CONNECT, { sessionTimeoutMs: 60000 });
  await client.create('/alive', { mode: 'EPHEMERAL' });
  setInterval(() => undefined, 1000);
  ${closing}
  console.log('ready');`;

let server: TestingServer;
/** The standard error output of the last program. */
let logged = '';
beforeEach(async () => {
  server = await TestingServer.start();
});
afterEach(() => server.close());

async function stop(closing: string, ...signals: NodeJS.Signals[]) {
  const child = spawn(process.execPath, ['--input-type=module', '-e', program(closing)], {
    env: { ...process.env, CONNECT: server.connectString },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let output = '';
  logged = '';
  child.stderr.on('data', (bytes) => (logged += String(bytes)));
  child.stdout.on('data', (bytes) => (output += String(bytes)));
  for (const signal of signals) {
    await once(child.stdout, 'data');
    child.kill(signal);
  }
  const [code, endedBy] = await once(child, 'close');
  await using client = await connect(server.connectString);
  return { code, endedBy, output, isAlive: (await client.checkExists('/alive')) !== undefined };
}

describe('closeOnSignals', () => {
  it.each(['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGUSR2'] as const)(
    'ends the session at %s, then the process',
    async (signal) => {
      const order = "{ close: () => console.log('second') }, { close: async () => console.log('first') }";
      const result = await stop(`closeOnSignals(client, ${order});`, signal);
      expect(result).toEqual({ code: null, endedBy: signal, output: 'ready\nfirst\nsecond\n', isAlive: false });
    },
  );

  const whyNoContainer =
    spawnSync('unshare', ['--pid', '--fork', 'true']).status === 0 ? undefined : 'it needs root on Linux';
  it.skipIf(isSkipped('process 1', [], whyNoContainer))(
    'ends the first process of a container, which Linux shields from its own signal',
    async () => {
      const poll = "setInterval(() => client.getData('/alive'), 400);";
      const code = program(`${poll} closeOnSignals(client); process.kill(process.pid, 'SIGTERM');`);
      const words = ['--pid', '--fork', '--kill-child', process.execPath, '--input-type=module', '-e', code];
      const child = spawn('unshare', words, {
        env: { ...process.env, CONNECT: server.connectString },
        stdio: 'ignore',
      });
      onTestFinished(() => void child.kill('SIGKILL'));
      expect(await once(child, 'close')).toEqual([143, null]);
      await using client = await connect(server.connectString);
      expect(await client.checkExists('/alive')).toBeUndefined();
    },
  );

  it('leaves the end to a program that listens as well', async () => {
    const own = "process.on('SIGTERM', () => setTimeout(() => process.exit(7), 500));";
    const result = await stop(`${own} closeOnSignals(client);`, 'SIGTERM');
    expect(result).toEqual({ code: 7, endedBy: null, output: 'ready\n', isAlive: false });
  });

  const slow = "{ close: () => new Promise((resolve) => setTimeout(resolve, 100)).then(() => console.log('closed')) }";
  /** What the package signal-exit does. */
  const polite = `process.on('SIGTERM', function alone(signal) {
    if (process.listeners(signal).length > 1) return;
    console.log('hooks');
    process.off(signal, alone);
    process.kill(process.pid, signal);
  });`;
  const own = (method: string) =>
    `process.${method}('SIGTERM', () => { console.log('heard'); setTimeout(() => process.exit(7), 700); });`;
  const copy = new URL('shutdown/close-on-signals.js?copy', library);

  describe.each(['before', 'after'])('with a listener that is added %s it', (order) => {
    it.each([
      ['a library that waits for others', polite, { endedBy: 'SIGTERM', output: 'ready\nclosed\nhooks\n' }],
      ['on', own('on') + polite, { code: 7, output: 'ready\nheard\nclosed\n' }],
      ['once', own('once'), { code: 7, output: 'ready\nheard\nclosed\n' }],
      ['prependOnceListener', own('prependOnceListener'), { code: 7, output: 'ready\nheard\nclosed\n' }],
      [
        'one that sends the signal again',
        "process.once('SIGTERM', (s) => process.kill(process.pid, s));",
        { endedBy: 'SIGTERM' },
      ],
      ['itself', 'closeOnSignals({ close() {} });', { endedBy: 'SIGTERM', output: 'ready\nclosed\n' }],
      ['its copy', `(await import('${copy}')).closeOnSignals({ close() {} });`, { endedBy: 'SIGTERM' }],
    ])('cooperates with %s', async (_, other, expected) => {
      const ours = `closeOnSignals(client, ${slow});`;
      const result = await stop(order === 'before' ? other + ours : ours + other, 'SIGTERM');
      expect(result).toMatchObject({ ...expected, isAlive: false });
    });
  });

  it('takes a signal that arrives twice for one, also when closing blocks the thread', async () => {
    const echo =
      "{ close() { process.kill(process.pid, 'SIGINT'); for (const end = Date.now() + 600; Date.now() < end; ); } }";
    const result = await stop(`closeOnSignals(client, ${slow}, ${echo});`, 'SIGINT');
    expect(result).toMatchObject({ endedBy: 'SIGINT', output: 'ready\nclosed\n', isAlive: false });
  });

  it('does not judge a listener by its text', async () => {
    const own = `process.on('SIGTERM', () => {
      console.log(process.stdout.listenerCount('a') + process.listeners('exit').length >= 0);
      setTimeout(() => process.exit(7), 700);
    });`;
    expect(await stop(`closeOnSignals(client); ${own}`, 'SIGTERM')).toMatchObject({ code: 7, output: 'ready\ntrue\n' });
  });

  it.each(['on', 'once'])('leaves SIGUSR2 to a program that listens with %s', async (method) => {
    const own = `process.${method}('SIGUSR2', () => sleep(300).then(() => console.log(client.lifecycle)));`;
    const result = await stop(`closeOnSignals(client); ${own}`, 'SIGUSR2', 'SIGTERM');
    expect(result).toEqual({ code: null, endedBy: 'SIGTERM', output: 'ready\nSTARTED\n', isAlive: false });
  });

  it('lets an HTTP server answer a request that takes a lock', async () => {
    const service = `const http = (await import('node:http')).createServer(async (_, response) => {
        await new Promise((resolve) => process.once('SIGTERM', resolve) && begin());
        await sleep(300);
        await recipes.lockManager(client, '/locks').request('a', () => console.log('locked'));
        response.end();
      });
      const { promise: begun, resolve: begin } = Promise.withResolvers();
      closeOnSignals(() => process.exit(7), client, http);
      http.listen(0, '127.0.0.1', () => fetch('http://127.0.0.1:' + http.address().port));
      await begun;`;
    expect(await stop(service, 'SIGTERM')).toMatchObject({ code: 7, output: 'ready\nlocked\n', isAlive: false });
  });

  it('waits for a callback in which it was called', async () => {
    const inside = `await new Promise((ready) => recipes.lockManager(client, '/locks').request('a', async ({ signal }) => {
        ready(closeOnSignals(client));
        await sleep(60_000, undefined, { signal }).catch(() => sleep(300));
        console.log('cleaned up');
      }));`;
    expect(await stop(inside, 'SIGTERM')).toMatchObject({ output: 'ready\ncleaned up\n', isAlive: false });
  });

  it('calls functions, and disposes', async () => {
    const resources = "() => console.log('called'), { async [Symbol.asyncDispose]() { console.log('disposed') } }";
    const { output } = await stop(`closeOnSignals(client, ${resources});`, 'SIGTERM');
    expect(output).toBe('ready\ndisposed\ncalled\n');
  });

  it.each(['{}', 'Object.create(null)'])('takes %s for the default options', async (options) => {
    const result = await stop(`closeOnSignals(client, ${slow}, ${options});`, 'SIGTERM');
    expect(result).toEqual({ code: null, endedBy: 'SIGTERM', output: 'ready\nclosed\n', isAlive: false });
  });

  it('skips what is absent', async () => {
    const result = await stop(`closeOnSignals(null, client, false, '', ${slow}, undefined);`, 'SIGTERM');
    expect([result, logged]).toEqual([
      { code: null, endedBy: 'SIGTERM', output: 'ready\nclosed\n', isAlive: false },
      '',
    ]);
  });

  it('runs the job that a closing resource waits for', async () => {
    const closing = `
      const jobs = new recipes.JobQueue(client, '/jobs', { partitions: 1 });
      jobs.work(({ data }) => data * 2);
      closeOnSignals(client, jobs, async () => console.log(await (await jobs.add(2)).result() + ' pages'));`;
    expect(await stop(closing, 'SIGTERM')).toMatchObject({ endedBy: 'SIGTERM', output: 'ready\n4 pages\n' });
    expect(logged).not.toContain('may wait');
  });

  describe('if other code ends the process', () => {
    const worker = `
      const jobs = new recipes.JobQueue(client, '/jobs', { partitions: 1 });
      const started = new Promise((resolve) => jobs.work(() => sleep(600000, resolve())));`;

    it.each([
      ['at once', 'process.exit(0)', 'exits with code 0'],
      ['later', 'setTimeout(process.exit, 50, 143)', 'exits with code 143'],
      ['by an error', "setTimeout(() => { throw 'bad' }, 50)", 'exits with code 1'],
      ['by the signal', "setInterval(() => process.kill(process.pid, 'SIGTERM'), 200)", 'sends itself SIGTERM'],
    ])('%s, says in one line what is cut off', async (_, end, how) => {
      const closing = `${worker} await jobs.add(1, { id: 'mail' }); await started;
        process.once('SIGTERM', () => ${end});
        closeOnSignals(() => undefined, client);`;
      await stop(closing, 'SIGTERM');
      expect(logged.match(/^the process .*?\./gm)).toEqual([
        `the process ${how} during its shutdown, which cuts off the work of /jobs (mail); argument 1 of closeOnSignals.`,
      ]);
    });

    it.each([
      ['no work runs', "process.on('SIGTERM', () => setImmediate(process.exit, 0)); closeOnSignals(client);"],
      ['the last resource does that', 'closeOnSignals(() => process.exit(0), client);'],
    ])('says nothing if %s', async (_, closing) => {
      expect([(await stop(worker + closing, 'SIGTERM')).code, logged]).toEqual([0, '']);
    });
  });

  it('refuses at the call what it cannot close', async () => {
    await using client = await connect(server.connectString);
    const listeners = process.listenerCount('SIGTERM');
    for (const wrong of [true, 8000, new Map(), [], { stop() {} }, Promise.resolve(client), client.usingNamespace('a')])
      expect(() => closeOnSignals(client, wrong)).toThrow(/argument 2 of closeOnSignals/);
    expect(() => closeOnSignals({ timeoutMs: 1 }, client)).toThrow(/Options come last/);
    expect(() => closeOnSignals(client, { timeoutMs: '8000' })).toThrow(/timeoutMs/);
    expect(process.listenerCount('SIGTERM')).toBe(listeners);
  });

  it('goes on at the deadline, and names what hangs', async () => {
    const resources = "{ close: () => console.log('pool') }, client, () => new Promise(() => {})";
    const result = await stop(`closeOnSignals(${resources}, { timeoutMs: 4500 });`, 'SIGTERM');
    expect(result).toEqual({ code: null, endedBy: 'SIGTERM', output: 'ready\npool\n', isAlive: false });
    expect(logged).toMatch(
      /^zookeeper:framework after 4 s, the shutdown still waits for argument 3 .*waits no longer for argument 3/s,
    );
  });

  it.each(['client', 'client, jobs', 'client, stop', 'client, { timeoutMs: 30000 }'])(
    'lets a running job finish, and starts no other, with %s',
    async (resources) => {
      const closing = `
        const jobs = new recipes.JobQueue(client, '/jobs', { partitions: 1 });
        await jobs.addBulk([{ data: 1 }, { data: 2 }]);
        let stop;
        await new Promise((started) => {
          stop = jobs.work(async ({ data, signal }) => {
            started();
            await new Promise((resolve) => process.once('finish', resolve));
            signal.throwIfAborted();
            console.log('done', data);
          });
        });
        closeOnSignals(${resources});
        closeOnSignals(() => void sleep(200).then(() => process.emit('finish')));`;
      const result = await stop(closing, 'SIGTERM');
      expect(result).toEqual({ code: null, endedBy: 'SIGTERM', output: 'ready\ndone 1\n', isAlive: false });
    },
  );

  it('outlasts work that stops by throwing, with no catch above it', async () => {
    const closing = `
      closeOnSignals(() => sleep(200).then(() => console.log('pool')), client);
      await using held = await new recipes.InterProcessMutex(client, '/lock').acquire();
      console.log('holding');
      await sleep(600000, undefined, { signal: held.signal });`;
    const result = await stop(closing, 'SIGINT');
    expect([result, logged]).toEqual([
      { code: null, endedBy: 'SIGINT', output: 'holding\npool\n', isAlive: false },
      '',
    ]);
  });

  it.each([
    ['a closed latch', 'latch', 'await latch.leadership();'],
    ['the closed client', '() => undefined', 'await latch.leadership();'],
    [
      'a loop',
      '() => undefined',
      "for (;;) for await (const _ of new recipes.DistributedQueue(client, '/q').consume());",
    ],
  ])('reports no error if %s ends a wait with no catch above it', async (_, resource, wait) => {
    const closing = `
      await new recipes.LeaderLatch(await connect(process.env.CONNECT), '/l').start().leadership();
      const latch = new recipes.LeaderLatch(client, '/l').start();
      closeOnSignals(client, ${resource});
      setImmediate(console.log, 'waiting');
      ${wait}`;
    const result = await stop(closing, 'SIGINT');
    expect([result, logged]).toEqual([{ code: null, endedBy: 'SIGINT', output: 'waiting\n', isAlive: false }, '']);
  });

  it.each([
    ['before', 'consume(); closeOnSignals(client);'],
    ['after', 'closeOnSignals(client); consume();'],
  ])('uses no attempt if a listener that was added %s it ends a stream', async (_, start) => {
    const closing = `
      const { fromEvent, takeUntil } = await import('rxjs');
      const { messages$ } = await import('${new URL('rx.js', recipes)}');
      const queue = new recipes.JobQueue(client, '/jobs', { partitions: 1 });
      await queue.add('a', { id: 'a', attempts: 1 });
      await new Promise((resolve) => {
        const consume = () => messages$(queue).pipe(takeUntil(fromEvent(process, 'SIGTERM'))).subscribe(resolve);
        ${start}
      });
      setInterval(() => client.lifecycle === 'STOPPED' && client.close().then(() => process.exit()), 20);`;
    await stop(closing, 'SIGTERM');
    await using client = await connect(server.connectString);
    expect(await new JobQueue(client, '/jobs').getJob('a')).toMatchObject({
      state: 'waiting',
      attempts: 0,
      crashes: 0,
    });
  });

  it('undoes one call and keeps the other', async () => {
    const result = await stop(`closeOnSignals(client); closeOnSignals(${slow})();`, 'SIGTERM');
    expect(result).toMatchObject({ endedBy: 'SIGTERM', output: 'ready\n', isAlive: false });
  });

  it('closes the others where one fails', async () => {
    const result = await stop("closeOnSignals(client, { close() { throw 'the reason' } });", 'SIGTERM');
    expect(result).toMatchObject({ endedBy: 'SIGTERM', isAlive: false });
  });

  it('lets a second signal end what hangs', async () => {
    const hanging = "{ close: () => new Promise(() => setTimeout(console.log, 700, 'closing')) }";
    const result = await stop(`closeOnSignals(client, ${hanging});`, 'SIGINT', 'SIGINT');
    expect(result).toMatchObject({ endedBy: 'SIGINT', output: 'ready\nclosing\n', isAlive: true });
  });
});
