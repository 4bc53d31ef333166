// @module-tag long
/** `zkserver` as a container runs it: with variables and flags, and under probes. Runs what `npm run build` made. */

import { execFile, execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, it, onTestFinished } from 'vitest';
import { connect as connectClient } from 'zookeeper-client-ts';
import { ZooKeeperServer } from 'zookeeper-server-ts';
import { freePorts } from '../../support/process/free-ports.fixture.ts';
import { protection } from './protection.fixture.ts';

const command = fileURLToPath(new URL('../../../dist/zkserver.js', import.meta.url));
const host = '127.0.0.1';

function newFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'without-zoo-cfg-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/** A working folder with its variables. Its server is stopped after the test. */
function container(variables: Record<string, string>) {
  const cwd = newFolder();
  const run = (words: string, more = {}) =>
    new Promise<{ code: unknown; output: string }>((resolve) => {
      const env = { ...process.env, ...variables, ...more };
      execFile(process.execPath, [command, ...words.split(' ')], { cwd, env }, (error, stdout, stderr) =>
        resolve({ code: error?.code ?? 0, output: stdout + stderr }),
      );
    });
  onTestFinished(async () => void (await run('stop')));
  return { cwd, run, log: () => readFileSync(join(cwd, 'zookeeper.out'), 'utf8') };
}

const success = (output: string) => ({ code: 0, output: expect.stringContaining(output) });

it('every command works with flags alone, and status finds a free port', async () => {
  const { cwd, run, log } = container({ ZOO_ADMINSERVER_ENABLED: 'false', ZOO_LOG_LEVEL: 'WARN' });
  expect(await run('initialize')).toMatchObject({ code: 0 });
  expect(await run('start --port 0')).toEqual(success('STARTED'));
  expect(log()).toMatch(/^.* WARN .* the client port \d+ is open to other machines.*\n$/);
  expect(await run('status --port 0')).toEqual(success('Mode: standalone'));
  expect(await run('cleanup -n 3')).toMatchObject({ code: 0 });
  expect(await run('stop')).toEqual(success('STOPPED'));
  expect(existsSync(join(cwd, 'zookeeper-data', 'zookeeper_server.port'))).toBe(false);
  expect(await run('status --port 0')).toEqual({ code: 1, output: expect.stringContaining('Client port not found') });
});

it('a first try listens on 127.0.0.1, names --host, hides its token, and can be stopped beside a later zoo.cfg', async () => {
  const { cwd, run, log } = container({ SERVER_JVMFLAGS: '-Dzookeeper.admin.serverPort=0' });
  writeFileSync(join(cwd, 'zookeeper.out'), '', { mode: 0o644 });
  expect(await run('start --port 0')).toEqual(success('STARTED'));
  expect(log()).toMatch(/^.*\n.*--host 0\.0\.0\.0\n(.*\n)*.*serving on 127\.0\.0\.1:(.*\n)*.*token=/);
  if (process.platform !== 'win32') expect(statSync(join(cwd, 'zookeeper.out')).mode & 0o077).toBe(0);
  execFileSync('git', ['init', '--quiet'], { cwd });
  expect(execFileSync('git', ['status', '--porcelain'], { cwd, encoding: 'utf8' })).toBe('');
  writeFileSync(join(cwd, 'zoo.cfg'), 'dataDir=production\nclientPort=0\n');
  for (const words of ['start', 'start-foreground', 'restart', 'print-cmd', 'recover'])
    expect((await run(words)).output).toMatch(/production, which has no data.*zookeeper-data/);
  expect(await run('status')).toEqual(success('Mode: standalone'));
  expect(await run('stop')).toEqual(success('STOPPED'));
});

it('a log that the server would leave out stops the start, until a variable names it', async () => {
  const { run, log } = container({ ZOO_ADMINSERVER_ENABLED: 'false', ZOO_DATA_DIR: 'data', ZOO_MY_ID: '2' });
  const [start, withLog] = [`start --host ${host} --port 0`, { ZOO_DATA_LOG_DIR: 'datalog' }];
  expect(await run(start, withLog)).toEqual(success('STARTED'));
  expect(log()).toContain('ZOO_MY_ID has no effect');
  const session = await connectClient(/serving on (\S+:\d+)/.exec(log())?.[1] ?? '');
  await session.close();
  await run('stop');
  expect(await run(start)).toEqual({ code: 2, output: expect.stringMatching(/set ZOO_DATA_LOG_DIR=\S+datalog/) });
  expect(await run(start, withLog)).toEqual(success('STARTED'));
});

it('a taken port of an optional AdminServer only causes a warning', async () => {
  const warnings: string[] = [];
  const runLog = { info() {}, warn: (line: string) => warnings.push(line), error() {} };
  const options = { clientPort: 0, clientPortAddress: host, runLog };
  await using other = await ZooKeeperServer.start({ ...options, dataDir: newFolder() });
  const admin = { host, port: other.address.port, commandUrl: '/commands', idleTimeoutMs: 1000, isOptional: true };
  await using server = await ZooKeeperServer.start({ ...options, dataDir: newFolder(), admin });
  expect(server.adminAddress).toBeUndefined();
  expect(warnings).toContainEqual(expect.stringContaining('goes on without it'));
});

it.each(['no protection', 'SASL', 'TLS'])(
  'variables make an ensemble with %s, and probes add nothing to its log',
  async (kind) => {
    const free = await freePorts(8);
    const ports = [free.slice(0, 4), free.slice(4)];
    const ZOO_SERVERS = ports
      .map(([client, quorum, election], at) => `server.${at + 1}=${host}:${quorum}:${election};${host}:${client}`)
      .join(' ');
    const { extra, JVMFLAGS } = kind === 'no protection' ? { extra: [], JVMFLAGS: '' } : protection(newFolder());
    const members = ports.map(([client, , , admin], at) => {
      const tls =
        kind === 'TLS' ? ['sslQuorum=true', `secureClientPort=${client}`, `secureClientPortAddress=${host}`] : [];
      const ZOO_CFG_EXTRA = [
        `admin.serverPort=${admin}`,
        `admin.serverAddress=${host}`,
        'preAllocSize=64',
        ...extra,
        ...tls,
      ].join('\n');
      return container({
        ZOO_SERVERS,
        ZOO_CFG_EXTRA,
        JVMFLAGS,
        ZOO_MY_ID: `${at + 1}`,
        ZOO_DATA_DIR: 'data',
        ZOO_LOG_LEVEL: 'debug',
      });
    });
    for (const started of await Promise.all(members.map(({ run }) => run('start'))))
      expect(started).toEqual(success('STARTED'));
    const logs = () => members.map(({ log }) => log());
    await expect
      .poll(
        () => logs().every((log) => log.includes("from the ensemble's secret") && log.includes('this is ensemble')),
        { timeout: 20_000 },
      )
      .toBe(true);

    const before = logs();
    for (const port of free) {
      const socket = connect({ host, port });
      await once(socket, 'connect');
      await once(socket.end().resume(), 'close');
    }
    for (const [, , , admin] of ports)
      for (const path of ['ready', 'commands/ruok'])
        expect((await fetch(`http://${host}:${admin}/${path}`)).status).toBe(200);
    for (const { run } of members) expect(await run('status')).toEqual(success('Mode: '));
    const added = logs().flatMap((log, at) => log.slice(before[at].length).split('\n'));
    expect(added.filter((line) => line !== '' && !line.includes(' DEBUG '))).toEqual([]);
    expect(added).toContainEqual(expect.stringMatching(/ DEBUG .* ended: answered/));

    const [{ cwd, run }] = members;
    expect(readFileSync(join(cwd, 'data', 'myid'), 'utf8')).toBe('1\n');
    expect(await run('restart', { ZOO_MY_ID: '2' })).toEqual({
      code: 2,
      output: expect.stringContaining('belongs to server 1'),
    });
  },
  60_000,
);
