/** Sockets, folders and commands have the defaults and limits that the manual states. Runs what `npm run build` made. */
// @module-tag long
import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect, Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { HttpEndpoint } from '../../../server/src/node/admin-http.ts';
import { Others } from '../../../server/src/node/lock/folder-lock.ts';
import { addressesOf } from '../../../server/src/node/name-lookup.ts';
import { TcpNetwork } from '../../../server/src/node/tcp.ts';
import { setTimeout } from '../../../server/src/node/time/real-timers.ts';
import { SystemClock } from '../../../server/src/node/time/system-clock.ts';
import { startForeground } from '../../../server/src/node/zkserver/foreground.ts';
import { readZooCfg } from '../../../server/src/node/zkserver/zoo-cfg-file.ts';
import { ZooKeeperServer } from '../../../server/src/node/zookeeper-server.ts';
import { freePorts } from '../../support/process/free-ports.fixture.ts';
import { limit, stated } from '../../support/server/server-manual.fixture.ts';

vi.mock(import('../../../server/src/node/name-lookup.ts'), { spy: true });
vi.mock(import('../../../server/src/node/time/real-timers.ts'), { spy: true });

const command = fileURLToPath(new URL('../../../dist/zkserver.js', import.meta.url));
const host = '127.0.0.1';

afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
});

function newFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'server-manual-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return folder;
}

function dial(port: number): Socket {
  // The server may reset a connection that it refuses.
  const socket = connect({ host, port }).on('error', () => undefined);
  onTestFinished(() => void socket.destroy());
  return socket;
}

/** Opens an HTTP port. The result sends a request on a new connection, leaves that open, and returns the status. */
async function httpPort(): Promise<(header?: string) => Promise<string | undefined>> {
  const route = () => ({ contentType: 'text/plain', body: '' });
  const endpoint = await HttpEndpoint.listen({ host, port: 0, idleTimeoutMs: 0 }, route);
  onTestFinished(() => endpoint.close());
  return (header = '') =>
    new Promise((resolve) => {
      dial(endpoint.address.port)
        .once('data', (bytes) => resolve(String(bytes).split(' ')[1]))
        .once('close', () => resolve('closed'))
        .write(`GET / HTTP/1.1\r\nHost: ${host}\r\nX: ${header}\r\n\r\n`);
    });
}

it('an HTTP port closes the connection that exceeds its limit', async () => {
  const request = await httpPort();
  for (let i = 0; i < limit('connections to an HTTP port'); i++) expect(await request()).toBe('200');
  expect(await request()).toBe('closed');
});

it('an HTTP port accepts headers up to their limit', async () => {
  const request = await httpPort();
  expect(await request('x'.repeat(limit('HTTP headers') - 100))).toBe('200');
  expect(await request('x'.repeat(limit('HTTP headers')))).toMatch(/431|closed/);
});

it.each(['without progress', 'in total'])('a closing connection is dropped at its time limit %s', async (kind) => {
  const idleTimer = vi.spyOn(Socket.prototype, 'setTimeout');
  await new Promise<void>((resolve, reject) => {
    const listener = new TcpNetwork().listen(
      { host, port: 0 },
      {
        onListening: ({ port }) => void dial(port),
        onFailure: reject,
        onStream: (stream) => {
          stream.close();
          resolve();
          return undefined;
        },
      },
    );
    onTestFinished(() => listener.close());
  });
  const expire =
    kind === 'in total'
      ? vi.mocked(setTimeout).mock.calls.findLast(([, ms]) => ms === limit('a closing connection, in total'))?.[0]
      : idleTimer.mock.calls.findLast(([ms]) => ms === limit('a closing connection without progress'))?.[1];
  const socket = idleTimer.mock.contexts.at(-1);
  expect(socket).toHaveProperty('destroyed', false);
  expire?.();
  expect(socket).toHaveProperty('destroyed', true);
});

it('a connection to another server fails after cnxTimeout', async () => {
  vi.mocked(addressesOf).mockReturnValueOnce(new Promise(() => undefined));
  const failure = await new Promise((onFailure) => {
    new TcpNetwork({ dialMsMax: 20 }).dial({ host: 'localhost', port: 0 }, { onOpened: vi.fn(), onFailure });
  });
  expect(String(failure)).toContain('within 20 ms');
});

it('a second server waits for the folder as long as stated', async () => {
  const waitMs = stated(/A second server waits up to (\d+ s)/);
  const now = vi.spyOn(SystemClock.prototype, 'now').mockReturnValue(0);
  vi.spyOn(SystemClock.prototype, 'setAlarm').mockImplementation((_at, wake) => wake());
  const others = new Others('/data', { runLog: { info: vi.fn(), warn: vi.fn(), error: vi.fn() } });
  now.mockReturnValue(waitMs - 100);
  await others.wait(undefined);
  now.mockReturnValue(waitMs);
  await expect(others.wait(undefined)).rejects.toMatchObject({ code: 'FOLDER_IN_USE' });
});

it('start-foreground without a file asks for the stated port and folder', async () => {
  const start = vi.spyOn(ZooKeeperServer, 'start').mockRejectedValue(new Error('a test opens no fixed port'));
  vi.spyOn(console, 'error').mockReturnValue();
  // This process belongs to the test runner: the command must not take its signals or write to its channel.
  vi.spyOn(process, 'once').mockReturnThis();
  // Vitest keeps its own `send`. It also reads `connected`, and its worker exits if that is false for a moment.
  const { send } = process;
  process.send = undefined;
  onTestFinished(() => void Object.assign(process, { send }));
  await startForeground({ file: undefined, flags: {} });
  expect(start.mock.lastCall?.[0]).toMatchObject({
    clientPort: stated(/serves on port (\d+)/),
    dataDir: 'zookeeper-data',
  });
});

it('SERVER_JVMFLAGS sets Java properties', async () => {
  const file = join(newFolder(), 'zoo.cfg');
  writeFileSync(file, 'dataDir=data\nclientPort=0\n');
  vi.stubEnv('SERVER_JVMFLAGS', '-Dzookeeper.snapCount=1000');
  expect((await readZooCfg(file)).config.snapCount).toBe(1000);
});

it('without a quorum, start succeeds and logs to the working folder, and status exits with 1', async () => {
  const cwd = newFolder();
  const [client, ...ports] = await freePorts(5);
  const lines = [
    ...['dataDir=.', `clientPort=${client}`, `clientPortAddress=${host}`, 'admin.enableServer=false'],
    ...[
      'initLimit=10',
      'syncLimit=5',
      `server.1=${host}:${ports[0]}:${ports[1]}`,
      `server.2=${host}:${ports[2]}:${ports[3]}`,
    ],
  ];
  writeFileSync(join(cwd, 'zoo.cfg'), lines.join('\n'));
  writeFileSync(join(cwd, 'myid'), '1');
  vi.stubEnv('ZOO_LOG_DIR', undefined);
  const zkserver = (word: string) => spawnSync(process.execPath, [command, word, 'zoo.cfg'], { cwd, encoding: 'utf8' });
  try {
    expect(zkserver('start')).toMatchObject({ status: 0, stdout: expect.stringContaining('STARTED') });
    expect(existsSync(join(cwd, 'zookeeper.out'))).toBe(true);
    expect(zkserver('status').status).toBe(1);
  } finally {
    zkserver('stop');
  }
});
