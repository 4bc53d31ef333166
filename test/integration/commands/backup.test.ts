import { once } from 'node:events';
import * as fs from 'node:fs';
import { createServer } from 'node:http';
import { basename, extname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { freePort } from '../../support/process/free-ports.fixture.ts';
import { ConfiguredServer } from '../server/configured-servers.fixture.ts';
import { loseData, zkserver } from './folder-tools.fixture.ts';

async function prepare() {
  const port = await freePort();
  const server = await ConfiguredServer.alone(
    ...[`admin.serverPort=${port}`, 'admin.snapshot.enabled=true', 'admin.rateLimiterIntervalInMS=0'],
    ...['metricsProvider.httpHost=127.0.0.1', 'metricsProvider.httpPort=0'],
    'metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider',
    'DigestAuthenticationProvider.superDigest=super:D/InIHSb7yEEbrWz8b9l71RjZJU=',
  );
  await (await (await server.start()).connect()).create('/saved');
  const [folder, login] = ['backups', 'login'].map((name) => join(server.folder, name));
  fs.writeFileSync(login, '\ufeffsuper:test\r\n');
  const backup = (keep = '1') => zkserver('backup', '--to', folder, '--login', login, '--keep', keep, server.zooCfg);
  const [, first] = /^0 saved (.*): 6 znodes/.exec(await backup());
  const list = () =>
    fs
      .readdirSync(folder)
      .filter((name) => !name.startsWith('.'))
      .sort()
      .map((name) => join(folder, name));
  return { server, port, folder, login, backup, first, list };
}

it('backup saves a private file that recover accepts', async () => {
  const { server, first } = await prepare();
  expect(fs.statSync(first).mode & 0o077).toBe(0);
  await server.stop();
  loseData(server);
  expect(await zkserver('recover', '--from', first, server.zooCfg)).toMatch(/^0 /);
  expect(await (await server.start()).names()).toEqual(['saved']);
});

it('backup removes only its own old files, and keeps the new one if the clock has gone back', async () => {
  const { folder, backup, first, list } = await prepare();
  const [unmarked, future, foreign] = ['20000101T000000.000Z', '29990101T000000.000Z', 'of-mine'].map((name) =>
    join(folder, `backup-${name}`),
  );
  const mark = extname(fs.readdirSync(folder).find((name) => name.startsWith('.backup-')));
  const [ofFuture, killed] = [mark, `${mark}.unchecked`].map((end) => join(folder, `.${basename(future)}${end}`));
  for (const file of [unmarked, future, foreign, ofFuture, killed]) fs.writeFileSync(file, '');
  const saved = async (keep) => /^0 saved (.*): /.exec(await backup(keep))[1];
  expect([unmarked, first, await saved('3'), future, foreign]).toEqual(list());
  expect([unmarked, await saved('1'), foreign]).toEqual(list());
  expect(fs.readdirSync(folder).filter((name) => name.startsWith('.backup-'))).toHaveLength(1);
});

it('backup rotates although its dataDir leads elsewhere, as a relative one does from another folder', async () => {
  const { server, backup, list } = await prepare();
  fs.writeFileSync(server.zooCfg, fs.readFileSync(server.zooCfg, 'utf8').replace(/^dataDir=.*/m, '$&-elsewhere'));
  const [, second] = /^0 saved (.*): /.exec(await backup());
  expect(list()).toEqual([second]);
});

it.each(['recover --from', 'a restore over HTTP'])('backups from before %s stay', async (way) => {
  const { server, backup, first, list } = await prepare();
  if (way === 'recover --from') {
    await server.stop();
    expect(await zkserver('recover', '--from', first, server.zooCfg)).toMatch(/^0 /);
    await server.start();
  } else {
    await withSetting('admin.restore.enabled=true')({ server });
    const headers = { authorization: 'digest super:test', connection: 'close' };
    const request = { method: 'POST', headers, body: new Uint8Array(fs.readFileSync(first)) };
    expect((await fetch(`${server.adminUrl}/commands/restore`, request)).status).toBe(200);
  }
  await backup();
  await server.start();
  const [, last] = /^0 saved (.*): /.exec(await backup());
  expect(list()).toEqual([first, last]);
});

async function gaugeOf({ running }: ConfiguredServer) {
  const page = await (await fetch(`http://127.0.0.1:${running.prometheusAddress?.port}/metrics`)).text();
  return page.match(/(?<=^last_backup_timestamp_seconds ).*/gm)?.map(Number);
}
const secondsOf = (file: string) =>
  Date.parse(file.replace(/.*backup-(....)(..)(..T..)(..)(..).*/, '$1-$2-$3:$4:$5Z')) / 1000;

it('the gauge has the time of the newest checked backup, also after a restart', async () => {
  const { server, first } = await prepare();
  await server.start();
  await expect.poll(() => gaugeOf(server)).toEqual([secondsOf(first)]);
});

it('the gauge is missing until a backup is tried, and is 0 until one succeeds', async () => {
  const { server, login, backup } = await prepare();
  fs.rmSync(join(server.dataDir, 'last-backup'));
  await expect.poll(() => gaugeOf(server)).toBeUndefined();
  fs.writeFileSync(login, 'super:wrong');
  expect(await backup()).toMatch(/^1/);
  await expect.poll(() => gaugeOf(server)).toEqual([0]);
  fs.writeFileSync(login, 'super:test');
  const [, file] = /^0 saved (.*): /.exec(await backup());
  await expect.poll(() => gaugeOf(server)).toEqual([secondsOf(file)]);
});

it('backup succeeds with a warning if it cannot write its note', async () => {
  const { server, backup, list } = await prepare();
  fs.mkdirSync(join(server.dataDir, 'last-backup.tmp'));
  const said = await backup();
  expect(said).toMatch(/^0 saved .*\nwarning: .*last-backup can't be written/);
  expect(list()).toEqual([/^0 saved (.*): /.exec(said)[1]]);
});

/** Puts another program on the AdminServer's port. */
const answering =
  (answer) =>
  async ({ server, port, first }) => {
    await server.stop();
    const other = createServer((_, response) => answer(response, fs.readFileSync(first)));
    onTestFinished(() => void other.close().closeAllConnections());
    await once(other.listen(port, '127.0.0.1'), 'listening');
  };
const announce = (response, length) => response.writeHead(200, { last_zxid: '0x1', 'content-length': length });
const withSetting =
  (line) =>
  ({ server }) => {
    fs.appendFileSync(server.zooCfg, line);
    return server.start();
  };

it.each([
  ['the server is down', ({ server }) => server.stop(), 'Is the server running'],
  ['the password is wrong', ({ login }) => fs.writeFileSync(login, 'super:wrong'), 'refuses the login'],
  ['the login is malformed', ({ login }) => fs.writeFileSync(login, 'test'), 'user:password'],
  ['backups are turned off', withSetting('admin.snapshot.enabled=false'), 'set admin.snapshot.enabled=true'],
  ['there is no AdminServer', withSetting('admin.enableServer=false'), 'needs the AdminServer'],
  ['another program has the port', answering((response) => response.end('hello')), 'another program'],
  [
    'the file is damaged',
    answering((response, bytes) =>
      announce(response, bytes.length).end(bytes.fill('X', bytes.indexOf('saved'), bytes.indexOf('saved') + 1)),
    ),
    'the received file',
  ],
  [
    'the server dies halfway',
    answering((response, bytes) => announce(response, bytes.length).write('ZKSN', () => response.destroy())),
    'no new backup',
  ],
  [
    'the volume is short of room',
    answering((response) => announce(response, 2 ** 52).flushHeaders()),
    'room that the server needs',
  ],
])('backup fails, and keeps the earlier one, if %s', async (_, harm, message) => {
  const scene = await prepare();
  const note = () => fs.readFileSync(join(scene.server.dataDir, 'last-backup'), 'utf8');
  const noted = note();
  await harm(scene);
  expect(await scene.backup()).toMatch(new RegExp(`^1 .*${message}`));
  expect([scene.list(), note()]).toEqual([[scene.first], noted]);
});

it.each([{}, { data_mark: '../mark' }])('backup removes nothing, and warns, if the server sends %j', async (mark) => {
  const scene = await prepare();
  await answering((response, bytes) => response.writeHead(200, { last_zxid: '0x1', ...mark }).end(bytes))(scene);
  expect(await scene.backup()).toMatch(/^0 saved .*\nwarning: no backup is removed/);
  expect(scene.list()).toHaveLength(2);
});

it('backup refuses to keep none', async () => {
  const { backup, first, list } = await prepare();
  for (const keep of ['0', '', '1.5', 'all']) expect(await backup(keep)).toMatch(/^1 --keep must be/);
  expect(list()).toEqual([first]);
});
