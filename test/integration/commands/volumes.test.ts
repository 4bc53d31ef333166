/** `zkserver` on the volumes of containers: settings that can't be replaced, and a user id that changes. Needs a superuser. */
// @module-tag long
import { spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { freePorts } from '../../support/process/free-ports.fixture.ts';
import { GuardedProcess } from '../../support/process/guarded-process.fixture.ts';

const ZKSERVER = [process.execPath, fileURLToPath(new URL('../../../dist/zkserver.js', import.meta.url))];
const GROUP = 2000;
const asUser = (id: number): string[] => ['setpriv', `--reuid=${id}`, `--regid=${GROUP}`, '--clear-groups'];
const run = ([command = '', ...words]: readonly string[]) => spawnSync(command, words, { encoding: 'utf8' });

let folder: string;
let zooCfg: string;
let settings: string[];
/** The line of the only member, with its first or its second client port. */
let lines: string[];
let addresses: string[];

beforeEach(async () => {
  folder = fs.mkdtempSync(join(tmpdir(), 'volumes-'));
  zooCfg = join(folder, 'conf/zoo.cfg');
  const [quorum, election, ...ports] = await freePorts(4);
  addresses = ports.map((port) => `127.0.0.1:${port}`);
  lines = addresses.map((address) => `server.1=127.0.0.1:${quorum}:${election}:participant;${address}`);
  settings = [`dataDir=${folder}/data`, `dataLogDir=${folder}/log`, 'initLimit=10', 'syncLimit=5', 'preAllocSize=16'];
  settings.push('reconfigEnabled=true', 'standaloneEnabled=false', 'skipACL=yes', 'admin.enableServer=false');
  fs.mkdirSync(join(folder, 'conf'));
  fs.writeFileSync(zooCfg, [...settings, lines[0], ''].join('\n'));
  onTestFinished(() => fs.rmSync(folder, { recursive: true }));
});

/** Runs the server twice, with a kill -9 after each. The first one moves its port. @returns the run log */
async function moveAndRestart(wrappers: readonly (readonly string[])[], source = [zooCfg]): Promise<string> {
  const output = join(folder, 'output');
  for (const [life, wrapper] of wrappers.entries()) {
    const server = await GuardedProcess.start([...wrapper, ...ZKSERVER, 'start-foreground', ...source], output);
    try {
      await using client = await connect(addresses[life] ?? '', { connectionTimeoutMs: 30_000 });
      if (life === 0) await client.reconfig({ newMembers: lines.slice(1) });
      await client.create(`/${life}`);
      expect(await client.checkExists('/0')).toBeTruthy();
      await expect.poll(() => run([...wrapper, ...ZKSERVER, 'status', ...source]).stdout).toContain('Mode: leader');
    } catch (cause) {
      throw new Error(fs.readFileSync(output, 'utf8'), { cause });
    } finally {
      await server.end('SIGKILL');
    }
  }
  return fs.readFileSync(output, 'utf8');
}

const readOnly = (path: string): string => `mount --bind ${path} ${path} && mount -o remount,bind,ro ${path}`;

it.for<[string, string, boolean]>([
  ['a writable file that is mounted alone', 'mount --bind zoo.cfg zoo.cfg', true],
  ['a read-only file that is mounted alone', readOnly('zoo.cfg'), true],
  ['a link in a read-only folder', `${readOnly('../kept')} && ${readOnly('$PWD')}`, true],
  ['writable, and names a read-only list', readOnly('zoo.cfg.dynamic'), false],
])('a change survives a restart if zoo.cfg is %s', async ([, mounts, isInData], { skip }) => {
  skip(run(['unshare', '-m', 'true']).status !== 0, 'there are no mount namespaces here');
  fs.mkdirSync(join(folder, 'data'));
  fs.writeFileSync(join(folder, 'data/myid'), '1');
  fs.cpSync(join(folder, 'conf'), join(folder, 'kept'), { recursive: true });
  if (mounts.includes('kept')) {
    fs.rmSync(zooCfg);
    fs.symlinkSync('../kept/zoo.cfg', zooCfg);
  }
  if (!isInData) {
    fs.writeFileSync(`${zooCfg}.dynamic`, lines[0] ?? '');
    fs.writeFileSync(zooCfg, [...settings, `dynamicConfigFile=${zooCfg}.dynamic`].join('\n'));
  }
  const script = `cd ${folder}/conf && ${mounts} && exec "$@"`;
  const wrapper = ['unshare', '-m', 'sh', '-c', script, 'sh'];
  const log = await moveAndRestart([wrapper, wrapper]);
  expect(/the members come from \S+ensemble\.dynamic\./.test(log)).toBe(isInData);
});

it('a change survives a restart without a zoo.cfg', async () => {
  const variables = [`ZOO_DATA_DIR=${folder}/data`, `ZOO_DATA_LOG_DIR=${folder}/log`, `ZOO_CONF_DIR=${folder}`];
  const wrapper = [
    'env',
    ...variables,
    'ZOO_MY_ID=1',
    `ZOO_SERVERS=${lines[0]}`,
    `ZOO_CFG_EXTRA=${settings.slice(2).join(' ')}`,
  ];
  expect(await moveAndRestart([wrapper, wrapper], [])).toContain('the members come from');
});

it('with the umask 002, another user of the group takes over after a crash', async ({ skip }) => {
  skip(run([...asUser(1001), ...ZKSERVER, 'version']).status !== 0, 'no other user can run zkserver here');
  for (const each of [folder, join(folder, 'conf'), zooCfg]) {
    fs.chownSync(each, 0, GROUP);
    fs.chmodSync(each, each === zooCfg ? 0o660 : 0o770);
  }
  const [first = [], second = []] = [1001, 1002].map((id) => [
    ...asUser(id),
    'sh',
    '-c',
    'umask 002 && exec "$@"',
    'sh',
  ]);
  expect(run([...first, ...ZKSERVER, 'initialize', `--configfile=${zooCfg}`, '--myid=1']).status).toBe(0);
  expect(await moveAndRestart([first, second])).not.toMatch(/EACCES|EPERM/);
  const names = fs.readdirSync(folder, { recursive: true, encoding: 'utf8' });
  expect(names).toEqual(expect.arrayContaining(['data/session-secret', 'data/txnlog-location', 'conf/zoo.cfg.bak']));
  const made = names.filter((name) => name !== 'output' && !/in-use\.|\.gitignore$/.test(name));
  expect(made.filter((name) => (fs.statSync(join(folder, name)).mode & 0o067) !== 0o060)).toEqual([]);
});
