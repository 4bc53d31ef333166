/** `zkserver start`, `stop` and `restart`, and what may happen between two of them. Runs what `npm run build` made. */
// @module-tag long
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { OPEN_ACL, operations } from 'zookeeper-protocol-ts';
import { ZooKeeperServer } from 'zookeeper-server-ts';
import { freePort } from '../../support/process/free-ports.fixture.ts';
import { RawConnection } from '../../support/server/raw-connection.ts';

const command = fileURLToPath(new URL('../../../dist/zkserver.js', import.meta.url));

let folder: string;
/** Of all servers that a test has seen: none outlives it. */
let pids: Set<number>;

interface Configured {
  readonly file: string;
  readonly port: number;
  readonly pidFile: string;
}

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'zkserver-daemon-'));
  pids = new Set();
});

afterEach(async () => {
  for (const pid of pids) if (isAlive(pid)) process.kill(pid, 'SIGKILL');
  await rm(folder, { recursive: true });
});

async function configure(name: string): Promise<Configured> {
  const port = await freePort();
  const dataDir = join(folder, name);
  mkdirSync(dataDir);
  const file = join(folder, `${name}.cfg`);
  const lines = [`dataDir=${dataDir}`, `clientPort=${port}`, 'clientPortAddress=127.0.0.1', 'admin.enableServer=false'];
  writeFileSync(file, [...lines, 'preAllocSize=64', ''].join('\n'));
  return { file, port, pidFile: join(dataDir, 'zookeeper_server.pid') };
}

interface Outcome {
  readonly code: number | null;
  readonly output: string;
}

async function zkserver(words: readonly string[], env: Record<string, string> = {}, cwd = folder): Promise<Outcome> {
  const child = spawn(process.execPath, [command, ...words], {
    cwd,
    env: { ...process.env, ZOO_LOG_DIR: folder, ...env },
  });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (bytes) => (output += String(bytes)));
  const [code] = await once(child, 'close');
  return { code, output };
}

/** The process that serves on a port, by what it says itself; undefined if nobody does. */
async function serves({ port }: Configured): Promise<boolean> {
  try {
    const word = await RawConnection.open(port, { framed: false });
    word.write(Buffer.from('srvr'));
    await word.closed;
    return word.text.includes('Mode: standalone');
  } catch {
    return false;
  }
}

const pidIn = (file: string): number => {
  const pid = Number(readFileSync(file, 'utf8'));
  pids.add(pid);
  return pid;
};

function isAlive(pid: number): boolean {
  try {
    return readFileSync(`/proc/${pid}/cmdline`).length > 0;
  } catch {
    return false;
  }
}

async function started(configured: Configured, env: Record<string, string> = {}): Promise<number> {
  expect(await zkserver(['start', configured.file], env)).toMatchObject({ code: 0 });
  return pidIn(env.ZOOPIDFILE ?? configured.pidFile);
}

describe('zkserver stop', () => {
  it.each([
    ['is gone', (file: string) => rmSync(file)],
    ['is empty', (file: string) => writeFileSync(file, '')],
    ['has the number of a process that is no server', (file: string) => writeFileSync(file, String(process.pid))],
  ])('ends the server when its pid file %s', async (_what, spoil) => {
    const server = await configure('a');
    const pid = await started(server);
    spoil(server.pidFile);
    expect(await zkserver(['stop', server.file])).toMatchObject({
      code: 0,
      output: expect.stringMatching(/STOPPED$/m),
    });
    expect(isAlive(pid)).toBe(false);
  });

  it('leaves other servers alone, whatever the pid file says', async () => {
    const [a, b] = [await configure('a'), await configure('b')];
    const pid = await started(a);
    writeFileSync(b.pidFile, String(pid));
    expect(await zkserver(['stop', b.file])).toMatchObject({
      code: 0,
      output: expect.stringContaining('no zookeeper to stop'),
    });
    expect(await serves(a)).toBe(true);
    // One pid file for several servers.
    const env = { ZOOPIDFILE: join(folder, 'shared.pid') };
    const other = await started(b, env);
    expect(await zkserver(['stop', a.file], env)).toMatchObject({ code: 0 });
    expect([isAlive(pid), isAlive(other)]).toEqual([false, true]);
    expect(await zkserver(['stop', b.file], env)).toMatchObject({ code: 0 });
    expect(isAlive(other)).toBe(false);
  });

  it('does not end a program that contains a server', async () => {
    const { file } = await configure('a');
    await using server = await ZooKeeperServer.start({ dataDir: join(folder, 'a'), clientPort: 0 });
    expect(await zkserver(['stop', file])).toMatchObject({
      code: 1,
      output: expect.stringContaining(`in use by process ${process.pid}, which can't be stopped from here`),
    });
    expect(server.address.port).toBeGreaterThan(0);
  });

  it('ends a frozen server, and one whose zoo.cfg has become wrong', async () => {
    const server = await configure('a');
    process.kill(await started(server), 'SIGSTOP');
    expect(await zkserver(['stop', server.file])).toMatchObject({
      code: 0,
      output: expect.stringMatching(/STOPPED$/m),
    });
    const pid = await started(server);
    writeFileSync(server.file, `${readFileSync(server.file, 'utf8')}clientPort=none\n`);
    expect(await zkserver(['restart', server.file])).toMatchObject({ code: 2 });
    expect(await serves(server)).toBe(true);
    expect(await zkserver(['stop', server.file])).toMatchObject({ code: 0 });
    expect(isAlive(pid)).toBe(false);
  });

  it('ends a server of an earlier version, which does not show itself in its folder', async () => {
    const { file, pidFile } = await configure('a');
    const earlier: ChildProcess = spawn(process.execPath, [
      '-e',
      'setInterval(() => {}, 1000)',
      '--',
      'start-foreground',
      file,
    ]);
    await once(earlier, 'spawn');
    writeFileSync(pidFile, String(earlier.pid));
    pidIn(pidFile);
    expect(await zkserver(['start', file])).toMatchObject({
      code: 1,
      output: expect.stringContaining(`already running as process ${earlier.pid}`),
    });
    const ended = once(earlier, 'exit');
    expect(await zkserver(['stop', file])).toMatchObject({ code: 0, output: expect.stringMatching(/STOPPED$/m) });
    expect((await ended)[1]).toBe('SIGTERM');
  });

  it('succeeds if the server is gone before the next signal', async () => {
    const { file, pidFile } = await configure('a');
    const quick = spawn(process.execPath, ['-e', 'setInterval(() => {}, 1000)', '--', 'start-foreground', file]);
    await once(quick, 'spawn');
    writeFileSync(pidFile, String(quick.pid));
    pidIn(pidFile);
    // As on a busy machine, the command goes on only when the process has ended.
    const stall = `const kill = process.kill.bind(process);
      process.kill = (pid, signal) => {
        kill(pid, signal);
        if (signal === 'SIGTERM') try { for (;;) kill(pid, 0); } catch {}
      };`;
    const env = { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(stall)}` };
    expect(await zkserver(['stop', file], env)).toMatchObject({ code: 0, output: expect.stringMatching(/STOPPED$/m) });
    expect(existsSync(pidFile)).toBe(false);
  });
});

describe('zkserver start', () => {
  it('waits for a server that is closing', async () => {
    const server = await configure('a');
    const pid = await started(server);
    process.kill(pid, 'SIGTERM');
    expect(await started(server)).not.toBe(pid);
    expect(await serves(server)).toBe(true);
  });

  it('starts one server when it is called twice at the same moment', async () => {
    const server = await configure('a');
    const outcomes = await Promise.all([zkserver(['start', server.file]), zkserver(['start', server.file])]);
    expect(outcomes.map(({ code }) => code === 0).sort()).toEqual([false, true]);
    const pid = pidIn(server.pidFile);
    expect(await serves(server)).toBe(true);
    expect(await zkserver(['stop', server.file])).toMatchObject({ code: 0 });
    expect(isAlive(pid)).toBe(false);
  });

  it('starts a server that can be stopped, though neither its number nor any message can be written', async () => {
    const server = await configure('a');
    // A file where the folder of the pid file should be.
    const env = { ZOOPIDFILE: join(server.file, 'zk.pid'), ZOO_LOG_DIR: folder };
    const full = spawn(
      'sh',
      ['-c', `exec "$0" "$@" >/dev/full 2>&1`, process.execPath, command, 'start', server.file],
      {
        env: { ...process.env, ...env },
      },
    );
    expect(await once(full, 'exit')).toEqual([0, null]);
    expect(await serves(server)).toBe(true);
    expect(await zkserver(['stop', server.file], env)).toMatchObject({
      code: 0,
      output: expect.stringMatching(/STOPPED$/m),
    });
    expect(await serves(server)).toBe(false);
  });

  it('says why a server does not start, though its run log is on a full disk', async () => {
    const [a, b] = [await configure('a'), await configure('b')];
    writeFileSync(b.file, readFileSync(b.file, 'utf8').replace(`clientPort=${b.port}`, `clientPort=${a.port}`));
    await started(a);
    symlinkSync('/dev/full', join(folder, 'b', 'zookeeper.out'));
    expect(await zkserver(['start', b.file], { ZOO_LOG_DIR: join(folder, 'b') })).toMatchObject({
      code: 1,
      output: expect.stringMatching(/FAILED TO START\n.*b\.cfg:2: clientPort: .*EADDRINUSE/),
    });
    expect(existsSync(b.pidFile)).toBe(false);
    expect(await serves(a)).toBe(true);
  });
});

it.each([
  ['--help', /^usage: zkserver/],
  ['-h', /^usage: zkserver/],
  ...['start', 'start-foreground', 'stop', 'restart', 'status', 'print-cmd'].flatMap((name) =>
    ['--help', 'zoo.cfg -h'].map((words) => [`${name} ${words}`, /^usage: zkserver/]),
  ),
  ['--version', /^Apache ZooKeeper, version \d/],
])('zkserver %s answers, and ends with 0', async (words, answer) => {
  expect(await zkserver(words.split(' '))).toMatchObject({ code: 0, output: expect.stringMatching(answer) });
});

it.each([
  ['stop', 'a/version-2', /its memory is saved in .*zkserver-rescue-/],
  ['restart', 'a/version-2', /its memory is saved in .*zkserver-rescue-/],
  ['restart', 'a/version-2/log.1', /its memory is saved in .*zkserver-rescue-/],
  ['restart', 'a', /the files in .* are gone. The run log may name a rescue file/],
])('%s warns after the deletion of %s', async (name, lost, warning) => {
  const { file, port } = await configure('a');
  const env = { ZOOPIDFILE: join(folder, 'pid'), TMPDIR: folder };
  await zkserver(['start', file], env);
  pidIn(env.ZOOPIDFILE);
  expect((await zkserver(['restart', file], env)).output).not.toContain('warning');
  pidIn(env.ZOOPIDFILE);
  (await RawConnection.withSession(port)).connection.destroy();
  rmSync(join(folder, lost), { recursive: true });
  const { output } = await zkserver([name, file], env);
  if (output.includes('STARTED')) pidIn(env.ZOOPIDFILE);
  expect(output).toMatch(warning);
  expect(readFileSync(join(folder, 'zookeeper.out'), 'utf8')).toContain('the memory is saved in');
});

it('stop does not name a rescue file from which the server was recovered', async () => {
  const { file, port, pidFile } = await configure('a');
  await zkserver(['start', file]);
  pidIn(pidFile);
  (await RawConnection.withSession(port)).connection.destroy();
  rmSync(join(folder, 'a/version-2'), { recursive: true });
  const [, rescue] = /saved in (\S+)\. /.exec((await zkserver(['stop', file])).output);
  expect(await zkserver(['recover', '--from', rescue, file])).toMatchObject({ code: 0 });
  await zkserver(['start', file]);
  pidIn(pidFile);
  expect((await zkserver(['stop', file])).output).toMatch(/STOPPED\n$/);
});

it('stop does not look for a relative dataDir from another working folder', async () => {
  const { file } = await configure('a');
  writeFileSync(file, readFileSync(file, 'utf8').replace(/dataDir=.*/, 'dataDir=data'));
  const env = { ZOOPIDFILE: join(folder, 'pid') };
  await zkserver(['start', file], env);
  pidIn(env.ZOOPIDFILE);
  expect(await zkserver(['stop', file], env, join(folder, 'a'))).toMatchObject({
    code: 0,
    output: expect.stringMatching(/STOPPED\n$/),
  });
});

it('writes its run log as JSON with ZOO_LOG_FORMAT=json', async () => {
  const { file, port, pidFile } = await configure('json');
  await zkserver(['start', file], { ZOO_LOG_FORMAT: 'json' });
  pidIn(pidFile);
  const { session } = await RawConnection.withSession(port);
  await zkserver(['stop', file]);
  const lines = readFileSync(join(folder, 'zookeeper.out'), 'utf8').trim().split('\n');
  expect(lines.map((line) => JSON.parse(line))).toContainEqual({
    time: expect.stringMatching(/Z$/),
    level: 'info',
    session: `0x${session.sessionId.toString(16)}`,
    client: expect.stringContaining('127.0.0.1'),
    msg: expect.stringContaining('established'),
  });
});

it("with Windows' signals, stop kills the server, which loses no acknowledged write", async () => {
  // As Node on Windows: SIGTERM kills, and SIGCONT is unknown.
  const likeWindows = `Object.defineProperty(process, 'platform', { value: 'win32' });
    const { kill } = process;
    process.kill = (pid, signal) => kill(pid, { SIGTERM: 'SIGKILL', SIGCONT: 'unknown' }[signal] ?? signal);`;
  writeFileSync(join(folder, 'windows.cjs'), likeWindows);
  const env = { NODE_OPTIONS: `--require ${join(folder, 'windows.cjs')}` };
  const { file, port, pidFile } = await configure('data');
  expect(await zkserver(['start', file], env)).toMatchObject({ code: 0 });
  pidIn(pidFile);
  const { connection } = await RawConnection.withSession(port);
  await connection.call(operations.create, { path: '/kept', data: null, acl: OPEN_ACL, flags: 0 });
  expect(await zkserver(['stop', file], env)).toMatchObject({ code: 0, output: expect.stringContaining('STOPPED') });
  await connection.closed;
  expect(existsSync(pidFile)).toBe(false);
  await using again = await ZooKeeperServer.start({
    dataDir: join(folder, 'data'),
    clientPort: 0,
    clientPortAddress: '127.0.0.1',
  });
  const reader = await RawConnection.withSession(again.address.port);
  expect(await reader.connection.call(operations.exists, { path: '/kept', watch: false })).toMatchObject({ err: 0 });
});
