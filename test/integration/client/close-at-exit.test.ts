// @module-tag long
/** The goodbye of a process that exits or dies of an error. Its session would last a minute, so only the goodbye can end it. */
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it, onTestFinished } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { CertificateAuthority } from 'zookeeper-protocol-ts/tls';
import { JobQueue, LeaderLatch } from 'zookeeper-recipes-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { CLOG, type Leader, library, startLeader, THROW } from '../../support/client/exiting-leader.fixture.ts';
import { TcpProxy } from '../../support/client/tcp-proxy.fixture.ts';
import { eventually } from '../../support/process/program.fixture.ts';

async function start(options = {}) {
  const server = await TestingServer.start({ maxSessionTimeoutMs: 60_000, ...options });
  const proxy = await TcpProxy.start(Number(server.connectString.split(':')[1]));
  onTestFinished(() => proxy.close().then(() => server.close()));
  return { server, proxy, connectString: proxy.connectString };
}

/** `sessions` is how many the server has at the moment when the process is gone. */
async function run(leader: Omit<Leader, 'connectString'>) {
  const { server, connectString } = await start();
  const result = await (await startLeader({ connectString, ...leader })).end();
  return { ...result, sessions: server.sessions.length };
}

const onSignal = (code: string) => `leadership.signal.addEventListener('abort', () => { ${code} });`;
const OUTLAST = 'api.closeOnSignals(client, { closeAtExit: false });';
/** Node's report, and nothing else. */
const REPORT = /^file:.*\n.*\n.*\n\nError: a bug\n( {4}at .*\n)+\nNode\.js v.*\n$/;

describe.each([
  ['an uncaught error', THROW, 1, REPORT],
  ['an unhandled rejection', "Promise.reject(new Error('a bug'));", 1, REPORT],
  ['process.exit', 'process.exit(3);', 3, /^$/],
])('after %s', (_, end, code, report) => {
  const stderr = expect.stringMatching(report);

  it('the exit listeners run, then the signals fire, and no promise goes on', async () => {
    const setUp = `
      process.on('exit', () => say('earlier ' + leadership.isHeld()));
      ${onSignal("say('signal'); Promise.resolve().then(() => say('promise')); process.nextTick(say, 'tick');")}`;
    const late =
      "process.on('exit', () => { say('later ' + leadership.isHeld()); queueMicrotask(() => say('task')); });";
    const stdout = 'earlier true\nlater true\nsignal\n';
    expect(await run({ setUp, end: late + end })).toEqual({ code, stdout, stderr, sessions: 0 });
  });

  it('a listener that exits at the signal changes nothing, and the other signals fire', async () => {
    const setUp = `
      ${onSignal("process.exit(9); say('returned');")}
      client.on('lifecycle', () => process.exit(8));
      const held = await new api.InterProcessMutex(client, '/lock').acquire();
      held.signal.addEventListener('abort', () => say('lock'));`;
    expect(await run({ setUp, end })).toEqual({ code, stdout: 'lock\n', stderr, sessions: 0 });
  });

  it.each([
    ['exits', 'process.exit(5)'],
    ['throws', "{ throw new Error('another bug'); }"],
    ['sets the code', '{ process.exitCode = 6; }'],
    ['closes the client', 'void client.close()'],
  ])('an exit listener that %s keeps its effect, and the session ends', async (_, listener) => {
    const setUp = `process.on('exit', () => ${listener});`;
    const [{ code, sessions }, without] = await Promise.all([
      run({ setUp, end }),
      run({ setUp: setUp + OUTLAST, end }),
    ]);
    expect([code, sessions]).toEqual([without.code, 0]);
  });

  it('nothing happens with closeAtExit: false', async () => {
    expect(await run({ setUp: onSignal("say('signal');") + OUTLAST, end })).toEqual({
      code,
      stdout: '',
      stderr,
      sessions: 1,
    });
  });
});

it('an error that the program handles ends nothing', async () => {
  const setUp = `process.on('uncaughtException', async () => {
    say(await client.create('/alive'));
    process.exit(4);
  });`;
  expect(await run({ setUp })).toEqual({ code: 4, stdout: '/alive\n', stderr: '', sessions: 0 });
});

it.each([
  ['has called closeOnSignals', 'api.closeOnSignals(client);', 0],
  ['has undone closeOnSignals', 'api.closeOnSignals(client)();', 0],
  ['has read its password, so that another may resume the session', 'client.zookeeper.sessionPassword;', 1],
])('a program that %s', async (_, setUp, sessions) => {
  expect(await run({ setUp })).toMatchObject({ code: 1, sessions });
});

it('a closed client leaves no listener on the process', async () => {
  const end = `await client.close();
    say(process.listenerCount('exit') + process.listenerCount('uncaughtExceptionMonitor'));
    process.exit();`;
  expect(await run({ end })).toMatchObject({ stdout: '0\n' });
});

it.each([
  ['throws', THROW, 1],
  ['exits', 'process.exit(3);', 3],
])('a worker thread that %s ends its own session, and no other', async (_, end, code) => {
  const { server, connectString } = await start();
  const program = `import('${library}').then(async (api) => {
    const client = await api.connect('${connectString}', { sessionTimeoutMs: 60000 });
    await client.create('/thread', { mode: 'EPHEMERAL' });
    ${end}
  });`;
  const setUp = `
    const { Worker } = await import('node:worker_threads');
    const thread = new Worker(${JSON.stringify(program)}, { eval: true, execArgv: [] }).on('error', () => undefined);
    say(await new Promise((resolve) => thread.on('exit', resolve)));`;
  const leader = await startLeader({ connectString, setUp, end: 'say(leadership.isHeld()); process.exit();' });
  expect(server.sessions).toHaveLength(1);
  expect(await leader.end()).toEqual({ code: 0, stdout: `${code}\ntrue\n`, stderr: '' });
});

it('all of a dozen clients say goodbye, after all their signals', async () => {
  const setUp = `for (let count = 0; count < 11; count++) {
    const other = await api.connect(client.zookeeper.connectString);
    const { signal } = await new api.InterProcessMutex(other.usingNamespace('n' + count), '/lock').acquire();
    signal.addEventListener('abort', () => say('signal'));
  }`;
  expect(await run({ setUp, end: 'process.exit();' })).toEqual({
    code: 0,
    stdout: 'signal\n'.repeat(11),
    stderr: '',
    sessions: 0,
  });
});

it.each([
  ['before its request is sent', 'void client.close(); process.exit();'],
  ['after its request is sent', 'void client.close(); setImmediate(() => process.exit());'],
  ['when it is done', 'await client.close(); process.exit();'],
  ['from a signal that it fires', `${onSignal('process.exit();')} void client.close();`],
])('a process exits during close(), %s', async (_, end) => {
  const setUp = `
    void leadership.signal;
    const held = await new api.InterProcessMutex(client, '/lock').acquire();
    held.signal.addEventListener('abort', () => say('lock'));`;
  expect(await run({ setUp, end })).toEqual({ code: 0, stdout: 'lock\n', stderr: '', sessions: 0 });
});

/** Without a thread there is no new connection. */
const NO_THREAD = ['--permission', '--allow-net', '--allow-fs-read=*', '--no-warnings'];

const authority = new CertificateAuthority();
const secure = { tls: authority.issue({ subject: 'CN=zk', hosts: ['127.0.0.1', 'localhost'] }) };
const tls = JSON.stringify(authority.issue({ subject: 'CN=app' }));
const sasl = "{ mechanism: 'DIGEST-MD5', username: 'ann', password: 'hush' }";
const needsSasl = { sasl: { mechanism: 'DIGEST-MD5', users: { ann: 'hush' } }, requiredAuthSchemes: ['sasl'] };
const pinning = `checkServerIdentity: (name, { raw }) => raw.equals(globalThis.pinned ??= raw) ? undefined : new Error('no')`;

describe.each([
  ['plain TCP', {}, '{}'],
  ['TLS with a client certificate', secure, `{ tls: ${tls} }`],
  ['TLS from a function, with a check of its own', secure, `{ tls: async () => ({ ...${tls}, ${pinning} }) }`],
  ['required SASL', needsSasl, `{ sasl: ${sasl} }`],
  ['TLS, and SASL from a function', { ...secure, ...needsSasl }, `{ tls: ${tls}, sasl: async () => (${sasl}) }`],
  ['a required digest', { requiredAuthSchemes: ['digest'] }, "{ authorization: [{ scheme: 'digest', auth: 'a:b' }] }"],
])('with %s, the session ends', (_, serverOptions, options) => {
  const SILENT = { code: 0, stdout: '', stderr: '' };

  it.each([
    ['on its own connection', '', NO_THREAD],
    ['behind replies that nobody has read', "for (let n = 0; n < 20; n++) void client.getData('/large');", NO_THREAD],
    ['behind a write that has not ended', CLOG, []],
  ])('%s', async (_, before, flags) => {
    const { server, connectString } = await start(serverOptions);
    const setUp = "await client.create('/large', { data: Buffer.alloc(500_000) });";
    const end = `${before} setImmediate(setImmediate, () => process.exit());`;
    const byName = connectString.replace('127.0.0.1', 'localhost');
    const leader = await startLeader({ connectString: byName, options, setUp, end, flags });
    expect([await leader.end(), server.sessions]).toEqual([SILENT, []]);
  });

  it.each([
    ['its connection is silent', ''],
    ['its connection is silent and clogged', CLOG],
  ])('on a new connection, if %s', async (_, before) => {
    const { server, proxy, connectString } = await start(serverOptions);
    const leader = await startLeader({ connectString, options, end: `${before} process.exit();` });
    proxy.silence(undefined, { onlyPresent: true });
    expect([await leader.end(), server.sessions]).toEqual([SILENT, []]);
  });

  it('on a new connection, if it has lost its own', async () => {
    const { server, proxy, connectString } = await start(serverOptions);
    const end = "client.on('state', () => process.exit()); await client.create('/cut');";
    const leader = await startLeader({ connectString, options, end });
    proxy.cutAfter('request', 1);
    expect([await leader.end(), server.sessions]).toEqual([SILENT, []]);
  });
});

it('another server closes the session if its own is silent', async () => {
  const { server, proxy, connectString } = await start();
  const setUp = `client.zookeeper.updateServerList('${connectString}', { namedServers: '${server.connectString}' });`;
  const leader = await startLeader({ connectString, options: '{ ensembleTracker: false }', setUp });
  proxy.silence();
  await leader.end();
  expect(server.sessions).toEqual([]);
});

describe('the session is left to expire, and the exit is as ever, if its connection is silent and', () => {
  const context = `(await import('node:tls')).createSecureContext(${tls})`;
  const once = "checkServerIdentity: () => globalThis.seen ? new Error('no') : void (globalThis.seen = true)";
  const ports = `(await import('${new URL('../client/dist/internal.js', library)}')).systemPorts()`;
  const custom = `((ports) => ({ ports: { ...ports, transport: { connect: (...args) => ports.transport.connect(...args) } } }))(${ports})`;

  it.each([
    ['the program refuses the certificate', secure, `{ tls: { ...${tls}, ${once} } }`, []],
    ['the program has its own TLS context', secure, `{ tls: { ...${tls}, secureContext: ${context} } }`, []],
    ['it has a custom transport', {}, custom, []],
    ['Node allows no thread', {}, '{}', NO_THREAD],
  ])('%s', async (_, serverOptions, options, flags) => {
    const { server, proxy, connectString } = await start(serverOptions);
    const leader = await startLeader({ connectString, options, flags, end: 'process.exit(3);' });
    proxy.silence(undefined, { onlyPresent: true });
    expect([await leader.end(), server.sessions.length]).toEqual([{ code: 3, stdout: '', stderr: '' }, 1]);
  });
});

describe('what was running', () => {
  it.each([THROW, 'process.exit(1);'])('counts a crash, and its signal fires: %s', async (end) => {
    const { connectString } = await start();
    const setUp = `
      const hang = (name, started) => ({ signal }) => new Promise((_, reject) => {
        signal.addEventListener('abort', () => { say(name); reject(signal.reason); });
        started();
      });
      const queue = new api.JobQueue(client, '/jobs');
      await queue.add('x', { id: 'a' });
      await new Promise((started) => queue.work(hang('job', started)));
      await new Promise((started) => api.schedule(client, '/ticks', { everyMs: 100 }, hang('tick', started)));
      await new Promise((started) => api.lockManager(client, '/locks').request('a', hang('lock', started)));`;
    const { stdout, stderr } = await (await startLeader({ connectString, setUp, end })).end();
    expect(stdout.split('\n').sort()).toEqual(['', 'job', 'lock', 'tick']);
    expect(stderr).toMatch(end === THROW ? REPORT : /^$/);
    await using client = await connect(connectString);
    await using queue = new JobQueue(client, '/jobs');
    queue.work(() => undefined);
    await eventually(async () => expect(await queue.getJob('a')).toMatchObject({ state: 'done', crashes: 1 }));
  });
});

describe('the time', { tags: ['measures'] }, () => {
  it.each([
    ['silent', (proxy: TcpProxy) => proxy.silence()],
    ['absent', (proxy: TcpProxy) => proxy.close()],
  ])('that the exit waits for a server that is %s is below 2 s', async (_, disturb) => {
    const { proxy, connectString } = await start();
    const leader = await startLeader({ connectString, end: 'process.exit(3);' });
    await disturb(proxy);
    const startedAt = performance.now();
    expect((await leader.end()).code).toBe(3);
    expect(performance.now() - startedAt).toBeLessThan(2000);
  });

  it.each([
    ['plain TCP', {}, undefined],
    ['TLS', secure, JSON.parse(tls)],
  ])('until the successor leads is below 0.2 s with %s', async (_, serverOptions, tls) => {
    const { connectString } = await start(serverOptions);
    const leader = await startLeader({ connectString, options: JSON.stringify({ tls }) });
    await using client = await connect(connectString, { tls });
    await using latch = new LeaderLatch(client, '/leader').start();
    await sleep(200);
    const startedAt = performance.now();
    const ended = leader.end();
    await latch.leadership();
    expect(performance.now() - startedAt).toBeLessThan(200);
    await ended;
  });
});
