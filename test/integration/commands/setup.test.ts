/** The files of `zkserver setup`. `deploy/setup.test.ts` installs them on machines. */
import { X509Certificate } from 'node:crypto';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { ZooKeeperServer } from 'zookeeper-server-ts';
import { requireNoUnit } from '../../../server/src/node/setup/installed-folder.ts';
import { readZooCfg } from '../../../server/src/node/zkserver/zoo-cfg-file.ts';
import { useFreePorts } from '../../support/server/set-up.fixture.ts';
import { authority, inDays } from '../../support/server/tls.fixture.ts';
import { zkserver } from './folder-tools.fixture.ts';

const THREE = ['zk1.example', 'zk2.example', 'zk3.example'];

let out: string;
beforeEach(() => {
  out = join(fs.mkdtempSync(join(tmpdir(), 'setup-')), 'für uns');
});
afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllEnvs();
  fs.rmSync(join(out, '..'), { recursive: true });
});

const setup = (...words) => zkserver('setup', '--out', out, ...words);
const read = (path) => fs.readFileSync(join(out, path), 'utf8');
const edit = (path, change) => fs.writeFileSync(join(out, path), change(read(path)));
const certificate = (path) => new X509Certificate(read(path));
const paths = () => fs.readdirSync(out, { recursive: true, encoding: 'utf8' }).sort();
const files = () =>
  Object.fromEntries(
    paths()
      .filter((path) => fs.statSync(join(out, path)).isFile())
      .map((path) => [path, read(path)]),
  );
const changedSince = (before) => Object.keys(before).filter((path) => before[path] !== read(path));

it.each([
  [['zk1'], 'zk1:2281'],
  [['ZK1.Example.', '192.0.2.2', '[2001:DB8:0::3]'], 'zk1.example:2281,192.0.2.2:2281,[2001:db8::3]:2281'],
  [['a', 'b', 'c', '4d', 'constructor'], 'a:2281,b:2281,c:2281,4d:2281,constructor:2281'],
])('setup writes settings without a warning for %j', async (hosts, connectString) => {
  expect(await setup(...hosts)).toMatch(/^0 (?!.*warning)/s);
  expect(read('application/connect-string')).toBe(`${connectString}\n`);
  for (const [at, host] of connectString
    .replace(/:2281|[[\]]/g, '')
    .split(',')
    .entries()) {
    const folder = host.replaceAll(':', '_');
    const { config, warnings } = await readZooCfg(join(out, folder, 'zoo.cfg'));
    expect(warnings).toEqual([]);
    expect(config).toMatchObject({
      serverId: at + 1,
      dataDir: join(out, folder, 'data'),
      createsDatabase: false,
      purgeIntervalMs: 3_600_000,
    });
    expect(config.ensemble.voters).toHaveLength(hosts.length);
    expect(certificate(`${folder}/server.pem`)[/^\d{3}/.test(host) ? 'checkIP' : 'checkHost'](host)).toBe(host);
  }
});

it('setup warns of an even number of machines', async () => {
  expect(await setup(...THREE, 'zk4')).toMatch(/^0 .*warning: 4 is an even number/s);
});

const MALFORMED = [
  '',
  '..',
  '../x',
  'a b',
  'a,b',
  'a:2181',
  'a;b',
  '$(a)',
  'a\nb',
  'a\n',
  '*.a',
  'a-',
  'a..b',
  'ü',
  '\u212a',
  'a'.repeat(64),
];
const NO_ADDRESSES = [
  '192.0.2',
  '192.0.2.256',
  '192.0.2.01',
  '0x7f',
  '0.0.0.0',
  '0::0',
  '0::0.',
  'fe80::1%eth0',
  '[a]',
  '::ffff:192.0.2.1',
];

it.each([
  ...[...MALFORMED, ...NO_ADDRESSES].map((host) => [['zk1', host], 'is not the name or address']),
  ...[
    ['a', 'b', 'A.'],
    ['2001:db8::1', '2001:db8:0::01'],
    ['localhost', '127.0.0.1'],
  ].map((hosts) => [hosts, 'is named twice']),
  ...[['operator'], ['application'], ['a', '--client=a'], ['a', '--client=operator']].map((words) => [
    words,
    'two folders',
  ]),
  ...['', '../a', 'a,CN=operator', 'Operator'].map((name) => [['a', `--client=${name}`], 'small letters']),
  [['localhost', 'b', 'c'], "can't reach localhost"],
  [[], 'name its hosts'],
  [['a', '--what'], 'Unknown option'],
])('setup refuses %j, and writes nothing', async (words, message) => {
  expect(await setup(...words)).toMatch(new RegExp(`^1 .*${message}`));
  expect(fs.existsSync(out)).toBe(false);
});

it('each key is in one file, which only its owner can read', async () => {
  await setup(...THREE);
  const keys = Object.values(files()).flatMap((text) => text.match(/BEGIN PRIVATE KEY-----[^-]+/g) ?? []);
  expect([keys.length, new Set(keys).size]).toEqual([7, 7]);
  expect(paths().filter((path) => fs.statSync(join(out, path)).mode & 0o077)).toEqual([]);
  expect(paths().filter((path) => /authority|initialize/.test(path))).toEqual([
    'operator/clients-authority.pem',
    'operator/members-authority.pem',
  ]);
});

it('a second run renews only the certificates, keeps the numbers, and remembers a new client', async () => {
  await setup(...THREE);
  expect(await setup(...THREE.toReversed(), '--client', 'billing')).toMatch(/^0 Renewed/);
  const before = files();
  vi.setSystemTime(inDays(400));
  await setup();
  const clients = ['application', 'billing', 'operator'].map((name) => `${name}/client.pem`);
  const servers = THREE.map((host) => `${host}/server.pem`);
  expect(changedSince(before)).toEqual([...clients, 'operator/setup.json', ...servers]);
  expect(read('zk1.example/data/myid')).toBe('1\n');
  for (const path of [...clients, ...servers]) {
    const trusts = (store) => certificate(path).verify(certificate(`zk1.example/trusted-${store}.pem`).publicKey);
    expect([trusts('members'), trusts('clients')]).toEqual([servers.includes(path), clients.includes(path)]);
    expect(Date.parse(certificate(path).validTo)).toBeGreaterThan(Number(inDays(364)));
  }
});

it('no later run overwrites an edited file, and each names it', async () => {
  await setup('zk1');
  const edited = Object.keys(files()).filter((path) => !/setup\.json|authority/.test(path));
  for (const path of edited) edit(path, (text) => `${text}# mine\n`);
  const before = files();
  for (let run = 0; run < 2; run++) expect((await setup()).match(/was edited/g)).toHaveLength(edited.length);
  expect(changedSince(before)).toEqual([]);
  for (const path of edited) fs.rmSync(join(out, path));
  expect(await setup()).not.toContain('was edited');
  expect(changedSince(before)).toEqual(expect.arrayContaining(edited));
});

it('a run that has failed halfway can be repeated', async () => {
  await setup(...THREE);
  const obstacle = join(out, 'zk2.example/server.pem.unfinished');
  fs.mkdirSync(obstacle);
  for (let run = 0; run < 2; run++) expect(await setup()).toMatch(/^1 /);
  fs.rmdirSync(obstacle);
  expect(await setup()).toMatch(/^0 (?!.*warning)/s);
});

const KEY = /^.*END PRIVATE KEY-----\n/s;

it.each([
  ['the hosts differ', () => ['zk1.example'], 'this ensemble has the hosts'],
  ["the operator's folder is away", () => fs.rmSync(join(out, 'operator'), { recursive: true }), 'folder back'],
  ['the record is missing', () => fs.rmSync(join(out, 'operator/setup.json')), 'folder back'],
  ['the record is damaged', () => edit('operator/setup.json', () => '{"format":1}'), 'it lacks'],
  ['the record is of a later version', () => edit('operator/setup.json', () => '{"format":2}'), 'its format'],
  ['an authority is missing', () => fs.rmSync(join(out, 'operator/clients-authority.pem')), 'Restore it'],
  [
    'an authority has another key',
    () => edit('operator/members-authority.pem', (text) => text.replace(KEY, KEY.exec(read('operator/client.pem'))[0])),
    'not as',
  ],
  ['the authorities have expired', () => void vi.setSystemTime(inDays(21 * 365)), 'expired on'],
])('a second run changes nothing if %s', async (_, prepare, message) => {
  await setup(...THREE);
  const hosts = prepare() ?? THREE;
  const before = files();
  expect(await setup(...hosts)).toMatch(new RegExp(`^1 .*${message}`));
  expect(files()).toEqual(before);
});

it('a certificate never outlasts its authority', async () => {
  await setup('zk1');
  vi.setSystemTime(inDays(20 * 365 - 10));
  await setup();
  expect(certificate('zk1/server.pem').validTo).toBe(certificate('application/ca.pem').validTo);
});

it('paths begin at the working folder unless relativeToConfig is true', async () => {
  await setup('zk1');
  const file = join(out, 'zoo.cfg');
  const foldersWith = async (line) => {
    fs.writeFileSync(file, `clientPort=0\ndataDir=data\ndataLogDir=${tmpdir()}\n${line}`);
    const { config } = await readZooCfg(file);
    return [config.dataDir, config.dataLogDir];
  };
  for (const line of ['', 'relativeToConfig=false']) expect(await foldersWith(line)).toEqual(['data', tmpdir()]);
  expect(await foldersWith('relativeToConfig = True ')).toEqual([join(out, 'data'), tmpdir()]);
  await expect(foldersWith('relativeToConfig=yes')).rejects.toThrow(
    'zoo.cfg:4: relativeToConfig: must be true or false',
  );
});

const zooCfg = () => join(out, '127.0.0.1/zoo.cfg');
const status = () => zkserver('status', zooCfg());

async function serve() {
  await setup('127.0.0.1');
  await useFreePorts(out);
  await zkserver('initialize', '--configfile', zooCfg());
  const server = await ZooKeeperServer.start((await readZooCfg(zooCfg())).config);
  await expect.poll(status).toMatch(/^0 .*Mode: leader/s);
  return server;
}

it('status names the certificate that keeps it from asking a server', async () => {
  await using server = await serve();
  const file = join(out, '../other.pem');
  vi.stubEnv('CLIENT_JVMFLAGS', `-Dzookeeper.ssl.keyStore.location=${file}`);
  expect(await status()).toMatch(/^1 (?!.*not running).*the key store does not load/s);
  for (const [days, cause] of [
    [1, 'refuses the certificate in \\S+other.pem'],
    [-1, 'other.pem expired on'],
  ] as const) {
    const { key, cert } = authority.issue({ subject: 'CN=other', notAfter: inDays(days) });
    fs.writeFileSync(file, key + cert);
    expect(await status()).toMatch(new RegExp(`^1 (?!.*not running).*${cause}`, 's'));
  }
  fs.writeFileSync(file, read('application/client.pem'));
  expect(await status()).toMatch(/^0 /);
  await server.close();
  expect(await status()).toMatch(/^1 (?!.*certificate).*probably not running/s);
});

it("the metrics follow the server's renewal, and show each client's earliest end", async () => {
  await using server = await serve();
  const ends = async () => {
    const page = await (await fetch(`http://127.0.0.1:${server.prometheusAddress.port}/metrics`)).text();
    return Object.fromEntries(
      [...page.matchAll(/certificate_expiry\w+\{\w+="(.*)",\} (.*)/g)].map(([, key, end]) => [key, Number(end)]),
    );
  };
  const endOf = (path) => Date.parse(certificate(path).validTo) / 1000;
  const open = (own = read('application/client.pem')) =>
    connect(read('application/connect-string').trim(), {
      tls: { ca: read('application/ca.pem'), cert: own, key: own },
    });
  await using first = await open();
  const earlier = endOf('application/client.pem');
  vi.setSystemTime(inDays(0.5));
  await setup();
  vi.useRealTimers();
  await server.reloadCertificates();
  await using _second = await open();
  const renewed = endOf('127.0.0.1/server.pem');
  expect(renewed).toBeGreaterThan(earlier);
  expect(await ends()).toEqual({ client: renewed, quorum: renewed, 'CN=application': earlier });
  await first.close();
  await expect.poll(ends).toMatchObject({ 'CN=application': renewed });
});

it.for(['start', 'restart'])('%s refuses an installed folder, however it is named', async (command, { skip }) => {
  skip(process.platform === 'win32', 'it makes symbolic links');
  await setup('zk1.example');
  const folder = join(out, 'zk1.example');
  fs.writeFileSync(join(folder, 'member'), `${/^member='(.*)'/m.exec(read('zk1.example/install.sh'))[1]}\n`);
  fs.symlinkSync(folder, join(out, 'link'));
  fs.symlinkSync(join(folder, 'zoo.cfg'), join(out, 'link.cfg'));
  const refusal = new RegExp(`^1 .*sudo systemctl ${command} zkserver`, 's');
  for (const file of ['zk1.example/zoo.cfg', 'link/zoo.cfg', 'link.cfg'])
    expect(await zkserver(command, join(out, file))).toMatch(refusal);
  vi.stubEnv('ZOOCFGDIR', folder);
  expect(await zkserver(command)).toMatch(refusal);
  vi.stubEnv('ZOOCFGDIR', '');
  expect(await zkserver('--config', folder, command)).toMatch(refusal);
  expect(await zkserver('stop', join(folder, 'zoo.cfg'))).toMatch(/^0 /);
});

it('another file or folder with the name "member" marks no installation', async () => {
  await setup('zk1.example');
  const [file, member] = ['zoo.cfg', 'member'].map((name) => join(out, 'zk1.example', name));
  const start = () => requireNoUnit(file, 'start');
  expect(start).not.toThrow();
  fs.writeFileSync(member, 'server 1 of ensemble production\n');
  expect(start).not.toThrow();
  fs.rmSync(member);
  fs.mkdirSync(member);
  expect(start).not.toThrow();
});
