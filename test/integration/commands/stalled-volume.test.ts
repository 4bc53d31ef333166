// @module-tag long
/** A volume answers nothing, as a hard mount does while its server is away. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { freePorts } from '../../support/process/free-ports.fixture.ts';
import { ServerProcess } from './server-process.fixture.ts';

/** While the file `stalled` exists, calls for `data` wait. Each is noted in `blocking` or in `waiting`. */
const STALL = `
  const fs = require('node:fs'), { existsSync, appendFileSync } = fs, volume = process.cwd() + '/data';
  const hangs = (path) => String(path).startsWith(volume) && existsSync('stalled');
  const end = async (name, path) => {
    if (hangs(path)) appendFileSync('waiting', name + '\\n');
    while (hangs(path)) await new Promise((go) => setTimeout(go, 10));
  };
  for (const name of ['stat', 'lstat', 'statfs', 'exists', 'access', 'open', 'readdir', 'readFile', 'realpath']) {
    const [now, later, promised] = [fs[name + 'Sync'], fs[name], fs.promises[name]];
    fs[name + 'Sync'] = Object.assign((path, ...rest) => {
      if (hangs(path)) appendFileSync('blocking', name + ' ' + path + '\\n');
      return now(path, ...rest);
    }, now);
    if (promised === undefined) continue;
    fs[name] = (path, ...rest) => void end(name, path).then(() => later(path, ...rest));
    fs.promises[name] = (path, ...rest) => end(name, path).then(() => promised(path, ...rest));
  }
  require('node:module').syncBuiltinESMExports();`;

it.each([
  ['dataDir, while it writes to its log elsewhere', ['dataLogDir=log'], true],
  [
    'dataDir, while snapshots and purges are due',
    ['dataLogDir=log', 'snapCount=2', 'autopurge.purgeInterval=50ms'],
    true,
  ],
  ['its only volume, while nobody writes', [], false],
])('a server does not wait for %s', async (_, settings, writes) => {
  const [admin, metrics] = await freePorts(2);
  const server = await ServerProcess.alone(
    ...['tickTime=50', 'maxSessionTimeout=40000', `admin.serverPort=${admin}`, 'admin.snapshot.enabled=true'],
    ...['4lw.commands.whitelist=*', `metricsProvider.httpPort=${metrics}`, 'metricsProvider.httpHost=127.0.0.1'],
    ...['metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider', ...settings],
  );
  server.preload = STALL;
  const inFolder = (name: string) => join(server.folder, name);
  for (const name of ['blocking', 'waiting']) fs.writeFileSync(inFolder(name), '');
  const client = await (await server.start()).connect();
  const get = async (port: number, path: string) => (await fetch(`http://127.0.0.1:${port}${path}`)).text();
  const noteBackup = (time: string) => fs.writeFileSync(inFolder('data/last-backup'), time);
  noteBackup('1970-01-01T00:01:00Z');
  await client.create('/a');
  await expect.poll(() => get(metrics, '/metrics')).toContain('last_backup_timestamp_seconds 60.0');

  await expect.poll(() => server.ask('dirs')).toMatch(/^datadir_size: [1-9]/);
  fs.writeFileSync(inFolder('stalled'), '');
  noteBackup('1970-01-01T00:02:00Z');
  for (let round = 0; round < 5; round++) {
    await (writes ? client.setData('/a', Buffer.of(round)) : client.getData('/a'));
    expect(await get(metrics, '/metrics')).toMatch(/^data_dir_free_bytes .*^last_backup_timestamp_seconds 60.0/ms);
    expect(await get(admin, '/ready')).toContain('ready: standalone');
    expect(await get(admin, '/commands/snapshot')).not.toContain('turned off');
    for (const word of ['srvr', 'stat', 'mntr', 'ruok', 'isro', 'cons']) expect(await server.ask(word)).not.toBe('');
    expect(await server.ask('dirs')).toMatch(/^datadir_size: [1-9]/);
    expect(await server.ask('conf')).toMatch(/^dataDirSize=[1-9]/m);
    expect(await get(admin, '/commands/dirs')).toMatch(/"datadir_size" : [1-9]/);
    for (const name of ['srvr', 'stat'])
      expect(await get(admin, `/commands/${name}`)).toMatch(/"data_dir_size" : [1-9]/);
    await sleep(100);
  }
  expect(fs.readFileSync(inFolder('blocking'), 'utf8')).toBe('');
  // Each waiting call takes one of the threads that the log's syncs need.
  expect(fs.readFileSync(inFolder('waiting'), 'utf8')).toMatch(/^\w+\n$/);

  fs.rmSync(inFolder('stalled'));
  await expect.poll(() => get(metrics, '/metrics')).toContain('last_backup_timestamp_seconds 120.0');
});
