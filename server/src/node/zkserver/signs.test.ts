import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { ConfigError } from '../../config/config.ts';
import { findConfig } from './config-source.ts';
import { answerSigns } from './signs.ts';
import { readConfig } from './zoo-cfg-file.ts';

/**
 * A machine is a list of variables (`NAME=value`), files (`/path: text`) and links (`/path -> /target`). Each absolute
 * path stands for one in a temporary folder.
 */
type Machine = readonly string[];

async function startOn(machine: Machine): Promise<{ stops: boolean; lines: string[] }> {
  const root = realpathSync(mkdtempSync(join(tmpdir(), 'signs-')));
  onTestFinished(() => {
    rmSync(root, { recursive: true });
    vi.unstubAllEnvs();
  });
  for (const entry of machine.map((each) => each.replace(/(?<=^|[= ])\//g, `${root}/`))) {
    const [, name, value] = /^([A-Z_\d]+)=(.*)$/s.exec(entry) ?? [];
    const [path = '', text = ''] = entry.split(/: | -> /);
    if (name !== undefined) vi.stubEnv(name, value);
    else {
      mkdirSync(dirname(path), { recursive: true });
      if (entry.includes(' -> ')) symlinkSync(text, path);
      else writeFileSync(path, text);
    }
  }
  const { config } = await readConfig(findConfig({}));
  try {
    return { stops: false, lines: answerSigns(config, root).map((line) => line.replaceAll(root, '')) };
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    return { stops: true, lines: error.message.replaceAll(root, '').split('\n') };
  }
}

const IMAGE = ['ZOO_IN_CONTAINER=true', 'ZOO_DATA_DIR=/data', 'ZOO_DATA_LOG_DIR=/data'];
const HOST = ['ZOO_DATA_DIR=/srv/zk/data'];
const snapshot = (folder: string, zxid = '0') => `${folder}/version-2/snapshot.${zxid}`;
const log = (folder: string) => `${folder}/version-2/log.1`;
const both = (folder: string) => [snapshot(folder), log(folder)];
const OWN = [...IMAGE, ...both('/data')];
const OFFICIAL = [...IMAGE, snapshot('/data'), log('/datalog')];
const CONFLUENT = [...IMAGE, snapshot('/var/lib/zookeeper/data'), log('/var/lib/zookeeper/log')];
const ALONE = 'dataDir=/data\nclientPort=2181';
const THREE = 'server.1=a:1:2;3\nserver.2=b:1:2;3\nserver.3=c:1:2;3';
const MEMBER = [`ZOO_SERVERS=${THREE}`, 'ZOO_MY_ID=2'];

const LOG_REMEDY = ['ZOO_DATA_LOG_DIR=/datalog'];
const CONF_REMEDY = ['ZOO_CONF_DIR=/conf'];

/** A remedy is part of the message, and with it the start goes on. */
const STOPPING: readonly (readonly [names: string, Machine, remedy?: Machine])[] = [
  ['/datalog', OFFICIAL, LOG_REMEDY],
  ['/datalog', [...IMAGE, log('/datalog')], LOG_REMEDY],
  ['/datalog', [...IMAGE, ...MEMBER, snapshot('/data', '100000005'), log('/datalog')], LOG_REMEDY],
  ['/datalog', [...OFFICIAL, ...CONF_REMEDY, `/conf/zoo.cfg: ${ALONE}`]],
  [
    '/srv/zk/datalog',
    [...HOST, snapshot('/srv/zk/data'), log('/srv/zk/datalog')],
    ['ZOO_DATA_LOG_DIR=/srv/zk/datalog'],
  ],
  [
    '/var/lib/zookeeper/data /var/lib/zookeeper/log',
    CONFLUENT,
    ['ZOO_DATA_DIR=/var/lib/zookeeper/data', 'ZOO_DATA_LOG_DIR=/var/lib/zookeeper/log'],
  ],
  ['/var/lib/zookeeper/log', [...CONFLUENT, 'ZOO_DATA_DIR=/var/lib/zookeeper/data']],
  ['/var/lib/zookeeper', [...IMAGE, ...both('/var/lib/zookeeper')]],
  [
    '/bitnami/zookeeper/data',
    [...IMAGE, ...both('/bitnami/zookeeper/data')],
    ['ZOO_DATA_DIR=/bitnami/zookeeper/data', 'ZOO_DATA_LOG_DIR=/bitnami/zookeeper/data'],
  ],
  ['/bitnami/zookeeper/dataLog', [...IMAGE, log('/bitnami/zookeeper/dataLog')]],
  ['/bitnami/zookeeper/datalog', [...IMAGE, log('/bitnami/zookeeper/datalog')]],
  ['/data/data /data/log', [...IMAGE, snapshot('/data/data'), log('/data/log')]],
  ['/data/datalog', [...IMAGE, snapshot('/data'), log('/data/datalog')]],
  ['/data', [...IMAGE, '/data/snapshot.0', '/data/log.1']],
  ['/conf/zoo.cfg', [...IMAGE, `/conf/zoo.cfg: ${ALONE}`], CONF_REMEDY],
  ['/conf/zoo.cfg', [...OWN, '/data/myid: 1', `/conf/zoo.cfg: dataDir=/data\n${THREE}`], CONF_REMEDY],
  ['/conf/zoo.cfg', [...OWN, `/conf/zoo.cfg: \ufeff${THREE.replaceAll('\n', '\r\n  ').replaceAll('=', ' = ')}`]],
  ['/conf/zoo.cfg.dynamic', [...OWN, `/conf/zoo.cfg.dynamic: ${THREE}`]],
  ['/conf/zoo.cfg.dynamic.10', [...OWN, '/conf/zoo.cfg.dynamic.f', `/conf/zoo.cfg.dynamic.10: ${THREE}`]],
  [
    '/etc/kafka/zookeeper.properties',
    [...IMAGE, `/etc/kafka/zookeeper.properties: ${ALONE}`],
    ['ZOO_CONF_DIR=/etc/kafka', 'ZOOCFG=zookeeper.properties'],
  ],
  ['/opt/bitnami/zookeeper/conf/zoo.cfg', [...IMAGE, '/opt/bitnami/zookeeper/conf/zoo.cfg']],
  ['ZOOKEEPER_SERVERS', [...HOST, 'ZOOKEEPER_SERVERS=a:2888:3888;b:2888:3888']],
  ['ZOOKEEPER_SERVERS', [...OWN, 'ZOOKEEPER_SERVERS="[::1]:1:2:participant; b:1:2:observer"']],
  ['ZOOKEEPER_SERVERS', [...IMAGE, 'ZOO_STANDALONE_ENABLED=false', 'ZOOKEEPER_SERVERS=a:1:2,b:1:2']],
  ['ZOO_SERVERS_FILE', [...IMAGE, 'ZOO_SERVERS_FILE=/run/secrets/servers']],
];

const WARNING: readonly (readonly [name: string, Machine])[] = [
  ['/datalog', [...OWN, log('/datalog')]],
  ['/datalog', [...IMAGE, '/datalog/version-2 -> /datalog/version-2']],
  ['/data', [...OWN, 'ZOO_DATA_DIR=/data/new', 'ZOO_DATA_LOG_DIR=/data/new']],
  ['/bitnami/zookeeper/data', [...IMAGE, snapshot('/data', '5'), ...both('/bitnami/zookeeper/data')]],
  ['/var/lib/zookeeper', [...HOST, ...both('/var/lib/zookeeper')]],
  ['/data/version-2', [...IMAGE, snapshot('/data'), '/data/myid: 1\n']],
  ['/data/version-2', [...IMAGE, ...MEMBER, snapshot('/data'), snapshot('/data', '5')]],
  ['/data/myid', [...OWN, '/data/myid: 2\n']],
  ['/data/myid', [...OWN, '/data/myid: 1\n', '/data/version-2/currentEpoch: 3']],
  ['/conf/zoo.cfg', [...OWN, `/conf/zoo.cfg: ${ALONE}`]],
  ['/conf/zoo.cfg', [...OWN, ...MEMBER, `/conf/zoo.cfg: ${THREE}`]],
  ['/conf/zoo.cfg', [...HOST, `/conf/zoo.cfg: ${THREE}`]],
  ['/conf/zoo.cfg', [...IMAGE, 'ZOOCFGDIR=/own', `/own/zoo.cfg: ${ALONE}`, `/conf/zoo.cfg: ${THREE}`]],
  ['/own/zoo.cfg.dynamic', ['ZOOCFGDIR=/own', `/own/zoo.cfg: ${ALONE}`, `/own/zoo.cfg.dynamic: ${THREE}`]],
  ['ZOOKEEPER_SERVERS', [...IMAGE, ...MEMBER, 'ZOOKEEPER_SERVERS=a:1:2;b:1:2']],
  ['ZOOKEEPER_*', [...IMAGE, 'ZOOKEEPER_CLIENT_PORT=32181']],
  ['ZOOKEEPER_*', [...IMAGE, 'ZOOKEEPER_SERVER_ID=2', 'ZOOKEEPER_SERVERS=a:1:2']],
  ['ZOO_MY_ID', [...IMAGE, 'ZOO_MY_ID=2']],
];

const QUIET: Readonly<Record<string, Machine>> = {
  'a new volume': IMAGE,
  'a restart before the first write': [...IMAGE, snapshot('/data')],
  'a restored backup': [...IMAGE, ...MEMBER, '/data/myid: 2', snapshot('/data', '5')],
  'our volume, and an empty /datalog': [...OWN, '/datalog/lost+found/a', '/datalog/version-2/.keep'],
  'one volume at two paths': [...OWN, '/datalog -> /data'],
  'the id 1 of a server that is alone': [...OWN, 'ZOO_MY_ID=1', '/data/myid: 1\n'],
  'a list that has shrunk to one': [...OWN, `/conf/zoo.cfg.dynamic.1: ${THREE}`, '/conf/zoo.cfg.dynamic.2: server.1=a'],
  "another server's folders on the machine": [...HOST, ...both('/srv/zk/data'), log('/datalog'), '/conf/zoo.cfg'],
  "a client's variables": [...IMAGE, 'ZOOKEEPER_SERVERS=a:2181;b:2181,[fd00:1:2::1]:2181', 'ZOOKEEPER_CONNECT=a:2181'],
  'the variables of Kubernetes': [
    ...IMAGE,
    ...['ZOOKEEPER_PORT=tcp://10.0.0.1:2181', 'ZOOKEEPER_SERVICE_HOST=10.0.0.1', 'ZOOKEEPER_SERVICE_PORT=2181'],
    'ZOOKEEPER_CLIENT_PORT=tcp://10.0.0.2:2181',
  ],
};

const namesOf = (lines: readonly string[]): string => lines.map((line) => line.split(' ')[0]).join(' ');
const SILENCE = { stops: false, lines: [] };

const isWindows = process.platform === 'win32';
if (isWindows) console.warn('skipped, signs of data or members: Windows lacks the paths of Linux');

describe.skipIf(isWindows)('signs of data or members, at the paths of Linux', () => {
  it.each(STOPPING)(
    '%s stops the start with %j, until it is followed or ignored',
    async (...[names, machine, remedy]) => {
      const { stops, lines } = await startOn(machine);
      expect([stops, namesOf(lines)]).toEqual([true, names]);
      expect(await startOn([...machine, `ZOO_IGNORED_SIGNS=${names.replace(' ', '/, ')}`])).toEqual(SILENCE);
      if (remedy === undefined) return;
      for (const setting of remedy) expect(lines.join()).toContain(setting);
      expect(await startOn([...machine, 'ZOO_IGNORED_SIGNS=', ...remedy])).toEqual(SILENCE);
    },
  );

  it.each(WARNING)('%s causes a warning with %j', async (name, machine) => {
    const { stops, lines } = await startOn(machine);
    expect([stops, namesOf(lines)]).toEqual([false, name]);
  });

  it.each(Object.entries(QUIET))('%s is none', async (_, machine) => {
    expect(await startOn(machine)).toEqual(SILENCE);
  });

  it("a warning names Confluent's variables, without their values and without those of Kubernetes", async () => {
    const variables = [
      'ZOOKEEPER_TICK_TIME=2000',
      'ZOOKEEPER_SSL_KEYSTORE_PASSWORD=secret',
      'ZOOKEEPER_SERVICE_PORT=1',
    ];
    const { lines } = await startOn([...IMAGE, ...variables]);
    expect(lines).toEqual([expect.stringContaining('(ZOOKEEPER_SSL_KEYSTORE_PASSWORD, ZOOKEEPER_TICK_TIME)')]);
  });
});
