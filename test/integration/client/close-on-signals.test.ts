// @module-tag long
/** A program that is told to stop, as `npm run build` made the client. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';

const library = new URL('../../../client/dist/index.js', import.meta.url);

/** Holds an ephemeral znode and an interval that nothing ends; says when it is ready. */
const program = (closing: string) => `
  import { closeOnSignals, connect } from '${library}';
  const client = await connect(process.env.CONNECT, { sessionTimeoutMs: 60000 });
  await client.create('/alive', { mode: 'EPHEMERAL' });
  setInterval(() => undefined, 1000);
  ${closing}
  console.log('ready');`;

let server: TestingServer;
beforeEach(async () => {
  server = await TestingServer.start();
});
afterEach(() => server.close());

async function stop(closing: string, ...signals: NodeJS.Signals[]) {
  const child = spawn(process.execPath, ['--input-type=module', '-e', program(closing)], {
    env: { ...process.env, CONNECT: server.connectString },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  let output = '';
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
  it.each(['SIGINT', 'SIGTERM', 'SIGHUP'] as const)('ends the session at %s, then the process', async (signal) => {
    const order = "{ close: () => console.log('second') }, { close: async () => console.log('first') }";
    const result = await stop(`closeOnSignals(client, ${order});`, signal);
    expect(result).toEqual({ code: null, endedBy: signal, output: 'ready\nfirst\nsecond\n', isAlive: false });
  });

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
  const copy = new URL('framework/close-on-signals.js?copy', library);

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
