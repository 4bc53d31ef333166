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

  it('closes the others where one fails', async () => {
    const result = await stop("closeOnSignals(client, { close() { throw 'the reason' } });", 'SIGTERM');
    expect(result).toMatchObject({ endedBy: 'SIGTERM', isAlive: false });
  });

  it('lets a second signal end what hangs', async () => {
    const hanging = "{ close: () => new Promise(() => console.log('closing')) }";
    const result = await stop(`closeOnSignals(client, ${hanging});`, 'SIGINT', 'SIGINT');
    expect(result).toMatchObject({ endedBy: 'SIGINT', output: 'ready\nclosing\n', isAlive: true });
  });
});
