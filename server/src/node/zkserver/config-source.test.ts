import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { type ConfigArguments, findConfig } from './config-source.ts';
import { readConfig } from './zoo-cfg-file.ts';

const ZOO_CFG = 'dataDir=data\nclientPort=1';

/** Changes to a new folder with these files. A name without a text is a zoo.cfg. */
function prepare(files: readonly string[], environment: Record<string, string> = {}): void {
  const [before, folder] = [process.cwd(), realpathSync(mkdtempSync(join(tmpdir(), 'config-source-')))];
  const { argv } = process;
  process.chdir(folder);
  process.argv = ['node', join(folder, 'prefix', 'bin', 'zkserver')];
  onTestFinished(() => {
    process.chdir(before);
    process.argv = argv;
    rmSync(folder, { recursive: true });
    vi.unstubAllEnvs();
  });
  for (const [name, value] of Object.entries({ ZOOCFGDIR: undefined, ...environment })) vi.stubEnv(name, value);
  for (const [name = '', text = ZOO_CFG] of files.map((file) => file.split(': '))) {
    mkdirSync(dirname(name), { recursive: true });
    writeFileSync(name, text);
  }
}

const find = (given: ConfigArguments = {}) => findConfig(given, { afterFirstTry: 'refuse' });

it.each<[string[], Record<string, string>, ConfigArguments, string]>([
  [['zoo.cfg', 'conf/zoo.cfg'], {}, {}, 'zoo.cfg'],
  [['conf/zoo.cfg'], {}, {}, 'conf/zoo.cfg'],
  [['prefix/conf/zoo.cfg'], {}, {}, 'prefix/conf/zoo.cfg'],
  [['prefix/etc/zookeeper/zoo.cfg'], {}, {}, 'prefix/etc/zookeeper/zoo.cfg'],
  [['zoo.cfg', 'a/zoo.cfg', 'b/zoo.cfg'], { ZOOCFGDIR: 'a', ZOO_CONF_DIR: 'b' }, {}, 'a/zoo.cfg'],
  [['zoo.cfg', 'b/zoo.cfg'], { ZOOCFGDIR: '', ZOO_CONF_DIR: 'b' }, {}, 'b/zoo.cfg'],
  [['a/zoo.cfg', 'b/zoo.cfg'], { ZOOCFGDIR: 'a' }, { config: 'b' }, 'b/zoo.cfg'],
  [['a/zoo.cfg', 'a/x.cfg'], { ZOOCFGDIR: 'a', ZOOCFG: 'x.cfg' }, {}, 'a/x.cfg'],
  [['a/x.cfg'], { ZOOCFGDIR: 'a' }, { name: 'x.cfg' }, 'a/x.cfg'],
  [['conf/x.cfg'], {}, { name: 'x.cfg' }, 'conf/x.cfg'],
  [['x.cfg', 'a/x.cfg'], {}, { config: 'a', name: 'x.cfg' }, 'a/x.cfg'],
  [['b/x.cfg'], {}, { config: 'a', name: 'b/x.cfg' }, 'b/x.cfg'],
  [['a/zoo.cfg', 'a/x.cfg', 'a/zookeeper-env.sh: ZOOCFG=x.cfg'], { ZOOCFGDIR: 'a' }, {}, 'a/x.cfg'],
  [['b/zoo.cfg', 'conf/zookeeper-env.sh: ZOOCFGDIR=b'], {}, {}, 'b/zoo.cfg'],
  [['a/zoo.cfg', 'b/x.cfg', 'a/java.env: ZOOCFG=b/x.cfg'], { ZOOCFGDIR: 'a' }, {}, 'b/x.cfg'],
  [['zoo.cfg: dataDir=zookeeper-data', 'zookeeper-data/version-2/a'], {}, {}, 'zoo.cfg'],
  [['zoo.cfg', 'zookeeper-data/version-2/a'], {}, { name: 'zoo.cfg' }, 'zoo.cfg'],
  [['zoo.cfg', 'java.env: eval x'], {}, {}, 'zoo.cfg'],
  [['zoo.cfg', 'zookeeper-data/version-2/a', 'data/version-2/a'], {}, {}, 'zoo.cfg'],
])('among %j, with %j and %j, the file is %s', (files, environment, given, file) => {
  prepare(files, environment);
  const source = find(given);
  expect(resolve(source.file ?? '')).toBe(resolve(file));
  expect(source.warnings).toEqual([]);
});

it.each<Record<string, string>>([{}, { ZOO_CONF_DIR: 'a' }, { ZOOCFGDIR: 'a', ZOO_DATA_DIR: 'd' }])(
  'with %j and no file, the environment has the settings',
  (environment) => {
    prepare([], environment);
    expect(find().file).toBeUndefined();
  },
);

it.each<[string[], Record<string, string>, ConfigArguments, RegExp]>([
  [['zoo.cfg'], { ZOOCFGDIR: 'a' }, {}, /Unable to find .*zoo\.cfg: .* ZOOCFGDIR$/],
  [['zoo.cfg'], { ZOOCFG: 'x.cfg', ZOO_DATA_DIR: 'd' }, {}, /Unable to find .*x\.cfg: .* ZOOCFG$/],
  [[], { ZOO_DATA_DIR: 'd' }, { config: 'a' }, /Unable to find .* --config$/],
  [['zoo.cfg', 'zookeeper-env.sh: ZOOCFG=$(hostname).cfg'], {}, {}, /env\.sh:1: only a shell/],
  [['zoo.cfg'], {}, { port: '1' }, /--port is for a server without a zoo\.cfg: set clientPort/],
])('among %j, %j with %j is refused', (files, environment, given, message) => {
  prepare(files, environment);
  expect(() => find(given)).toThrow(message);
});

it.each<[string, Record<string, string>, ConfigArguments]>([
  ['zookeeper-data', {}, {}],
  ['mine', { ZOO_DATA_DIR: 'mine' }, {}],
  ['mine', {}, { 'data-dir': 'mine' }],
])(
  'a zoo.cfg beside a first try in %s, with %j and %j, is refused, and that server is found',
  (tried, environment, given) => {
    prepare(['zoo.cfg', `${tried}/version-2/a`], environment);
    expect(() => find(given)).toThrow(`names the folder ${resolve('data')}, which has no data`);
    expect(() => find(given)).toThrow(`has left data in ${resolve(tried)}`);
    for (const text of [ZOO_CFG, 'clientPort=1']) {
      writeFileSync('zoo.cfg', text);
      expect(findConfig(given, { afterFirstTry: 'findIt' }).file).toBeUndefined();
    }
  },
);

it('a link to a zoo.cfg that is not mounted stops the start', async ({ skip }) => {
  skip(process.platform === 'win32', 'on Windows, a link to a file needs a privilege');
  prepare([], { ZOO_CONF_DIR: '.' });
  symlinkSync('unmounted', 'zoo.cfg');
  await expect(readConfig(find())).rejects.toThrow('zoo.cfg: ENOENT');
});

it.each<[string[], Record<string, string>, ConfigArguments, string]>([
  [['x.cfg', 'a/x.cfg'], { ZOOCFGDIR: 'a' }, { name: 'x.cfg' }, 'Apache ZooKeeper would use'],
  [['zoo.cfg'], { ZOO_CFG_EXTRA: 'enforce.auth.enabled=true' }, {}, 'The server is open'],
  [['zoo.cfg'], { ZOO_ENABLE_AUTH: 'yes' }, {}, 'The server is open'],
  [
    ['zoo.cfg'],
    { ZOO_SERVERS: 'server.1=a:1:2', ZOO_TICK_TIME: '5' },
    {},
    'ZOO_TICK_TIME, ZOO_SERVERS: without effect',
  ],
  [['zoo.cfg', 'logback.xml'], {}, {}, 'logback.xml is not read: ZOO_LOG_LEVEL'],
])('among %j, %j with %j causes a warning', async (files, environment, given, warning) => {
  prepare(files, environment);
  expect((await readConfig(find(given))).warnings).toEqual([expect.stringContaining(warning)]);
});

it('the scripts that choose a file in another folder still set its flags', async () => {
  prepare(['b/zoo.cfg', 'conf/zookeeper-env.sh: ZOOCFGDIR=b; JVMFLAGS=-Dzookeeper.snapCount=5']);
  expect((await readConfig(find())).config.snapCount).toBe(5);
});

it('ZOO_MY_ID counts beside a zoo.cfg, if there is no myid', async () => {
  prepare([`zoo.cfg: ${ZOO_CFG}\nserver.1=a:1:2\nserver.2=b:1:2`], { ZOO_MY_ID: '2' });
  expect(await readConfig(find())).toMatchObject({ config: { serverId: 2 }, warnings: [] });
});

it('a server without a zoo.cfg follows Java properties', async () => {
  prepare([], { SERVER_JVMFLAGS: '-Dzookeeper.enforce.auth.enabled=true -Dzookeeper.enforce.auth.schemes=digest' });
  expect((await readConfig(find())).config.requiredAuthSchemes).toEqual(['digest']);
});

it.each<[Record<string, string>, object]>([
  [{}, { host: '127.0.0.1', port: 8080, isOptional: true }],
  [{ ZOO_DATA_DIR: 'd' }, { host: '0.0.0.0', isOptional: true }],
  [{ ZOO_CFG_EXTRA: 'admin.serverPort=1' }, { port: 1, isOptional: false }],
])('without a zoo.cfg and with %j, the AdminServer is %j', async (environment, admin) => {
  prepare([], environment);
  expect((await readConfig(find())).config.admin).toMatchObject(admin);
});
