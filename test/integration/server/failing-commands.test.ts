/** No word, command, scrape or HTTP handler ends the server, whatever it throws. */
import { execFile } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';
import { join } from 'node:path';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { Server } from '../../../server/src/server.ts';
import { askEverything, startWithAdmin } from '../../support/server/admin-surface.fixture.ts';

afterEach(() => {
  vi.restoreAllMocks();
  syncBuiltinESMExports();
});

const refuse = (): never => {
  throw new Error('refused');
};

function recordingLog() {
  const warnings: string[] = [];
  return { warnings, info: () => undefined, warn: (line: string) => void warnings.push(line), error: refuse };
}

it('a server starts and gives every answer while the system refuses all questions about itself', async () => {
  for (const name of ['hostname', 'homedir', 'userInfo', 'type', 'release', 'networkInterfaces'] as const)
    vi.spyOn(os, name).mockImplementation(refuse);
  syncBuiltinESMExports();
  const server = await startWithAdmin(recordingLog());
  vi.spyOn(process, 'cwd').mockImplementation(refuse);
  vi.spyOn(process.memoryUsage, 'rss').mockImplementation(refuse);
  const answers = await askEverything(server);
  expect([...answers].filter(([, answer]) => answer.includes('failed:'))).toEqual([]);
  expect(answers.get('envi')).toMatch(/^Environment:\n.*node\.version=\d.*user\.home=\nuser\.dir=\n/s);
});

it.each([
  ['an error', new Error('broken'), 'broken'],
  ['a value without text', Object.create(null), 'a value that has no text was thrown'],
])('every word, command and scrape may throw %s: it is answered and logged', async (_, thrown, reason) => {
  const runLog = recordingLog();
  const server = await startWithAdmin(runLog);
  await using client = await connect(server.connectString);
  vi.spyOn(Server.prototype, 'view').mockImplementation(() => {
    throw thrown;
  });
  const answers = await askEverything(server);
  const others = [...answers].filter(([, answer]) => !answer.endsWith("failed: see the server's log\n"));
  // These are turned off, and say so.
  expect(others.map(([name]) => name)).toEqual(['/commands/restore', '/commands/snapshot']);
  expect(runLog.warnings).toContain(`the word conf failed: ${reason}`);
  expect(runLog.warnings).toContain(`the request for /metrics failed: ${reason}`);
  expect(await client.create('/still')).toBe('/still');
});

describe('an HTTP handler', () => {
  /** The test runner catches uncaught errors itself, so this needs a process. It runs what `npm run build` made. */
  async function run(handlers: Record<string, string>, before = '') {
    const dataDir = await mkdtemp(join(os.tmpdir(), 'failing-handlers-'));
    onTestFinished(() => rm(dataDir, { recursive: true }));
    const program = `
      import { createReadStream, stat } from 'node:fs';
      import { ZooKeeperServer } from '${new URL('../../../server/dist/index.js', import.meta.url)}';
      import { Server } from '${new URL('../../../server/dist/server.js', import.meta.url)}';
      const fail = () => { throw new Error('broken'); };
      const quiet = { onOpen() {}, onBytes() {}, onClose() {} };
      const httpHandlers = [${Object.entries(handlers).map(
        ([name, code]) => `{ path: '/${name}', handle(request, response, visitor) { ${code} }, close: fail }`,
      )}];
      const host = '127.0.0.1';
      const server = await ZooKeeperServer.start({
        dataDir: ${JSON.stringify(dataDir)}, clientPort: 0, clientPortAddress: host, httpHandlers,
        admin: { host, port: 0, commandUrl: '/commands', idleTimeoutMs: 30000 },
        runLog: { info() {}, warn: console.log, error: console.log },
      });
      ${before};
      const url = 'http://' + host + ':' + server.adminAddress.port;
      for (const { path } of httpHandlers)
        await fetch(url + path, { method: 'POST', body: 'x' }).then((answer) => answer.text()).catch(() => {});
      console.log(await (await fetch(url + '/ready')).text());
      await server.close();`;
    return new Promise<{ code: unknown; output: string }>((resolve) =>
      execFile(process.execPath, ['--input-type=module', '-e', program], (error, output, errors) =>
        resolve({ code: error?.code ?? 0, output: output + errors }),
      ),
    );
  }

  const ask = (client: string) => `visitor.connect({ ...quiet, ${client} }).write(Buffer.from('srvr'))`;

  const WAYS = {
    throws: 'fail()',
    rejects: 'return Promise.reject(new Error())',
    throwsNothing: 'throw undefined',
    throwsNoText: 'throw Object.create(null)',
    forgottenPromise: 'Promise.resolve().then(fail)',
    timer: 'setTimeout(fail)',
    immediate: 'setImmediate(fail)',
    tick: 'process.nextTick(fail)',
    callback: "stat('.', fail)",
    stream: "createReadStream('missing').pipe(response)",
    requestListener: "request.on('end', fail).resume()",
    responseListener: "response.on('finish', fail).end()",
    socketListener: "request.socket.once('close', fail).destroy()",
    writeAfterEnd: "response.end(); response.write('late')",
    halfAnswer: "response.write('half'); fail()",
    wrongHead: "response.statusMessage = '\\n'; response.setHeader('Content-Length', 999); fail()",
    relayOpen: ask('onOpen: fail'),
    relayBytes: ask('onBytes() { setTimeout(fail); }'),
    relayClose: ask('onClose: fail'),
  };

  it('may fail in any way: the server logs it and goes on', async () => {
    const { code, output } = await run(WAYS);
    expect(code, output).toBe(0);
    const [whileServing = ''] = output.split('ready: standalone');
    expect(Object.keys(WAYS).filter((name) => !whileServing.includes(`handler for /${name} failed`))).toEqual([]);
  });

  it.each([
    [
      'the program',
      { first: 'fail()', second: 'isTime = true' },
      'globalThis.isTime = false; setInterval(() => isTime && fail())',
    ],
    ['the server, on a connection of the handler', { ask: ask('') }, 'Server.prototype.onFourLetterWord = fail'],
  ])('does not hide an error of %s', { tags: ['long'] }, async (_, handlers, before) => {
    expect(await run(handlers, before)).toEqual({ code: 1, output: expect.stringContaining('Error: broken') });
  });
});
