/**
 * `node write.js FOLDER`: writes data folders that hold everything a server can store, and `contents.json`, the list of it.
 *
 * - `standalone/`: four lives of a server alone, with a log of each, and snapshots without compression, with gz and with snappy.
 * - `member/`: server 1 of an ensemble, after crashes of each member. Its log has a folder of its own. It has the ensemble's id.
 * - `reconfigured/`: a single voter without a zoo.cfg, to which `reconfig` has added an observer. Its folder has the member lists.
 * - `recovered/`: a server alone, with a life before `zkserver recover` and one after it. Its new zxids have 19 digits.
 * - `embedded/`: a shared folder with a job queue. Its first host has ended in order, and the second was killed. It lacks the sockets.
 *
 * It runs beside the package whose data is to be kept.
 */
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, lstatSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { createConnection, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { CreateMode, OPEN_ACL, ZooKeeper } from 'curator-ts';
import { connectRequest, JuteWriter, OpCode, operations } from 'curator-ts/protocol';
import { parseZooCfg, ZooKeeperServer } from 'curator-ts/server';
import {
  ALICE,
  hashOf,
  readEnsembleId,
  readSnapshotText,
  readZnodes,
  SESSION_MS,
  SUPER,
  SUPER_DIGEST,
} from './contents.js';

/** The longest that the protocol has: 34 years. */
const TTL_MS_MAX = 0xff_ffff_ffff;
const SETTINGS = [
  'tickTime=500',
  `maxSessionTimeout=${SESSION_MS}`,
  'preAllocSize=64',
  'extendedTypesEnabled=true',
  `DigestAuthenticationProvider.superDigest=${SUPER_DIGEST}`,
  'clientPortAddress=127.0.0.1',
  'admin.enableServer=false',
  'initLimit=100',
  'syncLimit=20',
];

const require = createRequire(import.meta.url);
const manifest = require.resolve('curator-ts/package.json');
const commandOf = (command) => join(dirname(manifest), require(manifest).bin[command]);
const [target] = process.argv.slice(2);
const scratch = mkdtempSync(join(tmpdir(), 'write-data-'));

async function freePorts(count) {
  const servers = Array.from({ length: count }, () => createServer().listen(0, '127.0.0.1'));
  await Promise.all(servers.map((server) => once(server, 'listening')));
  const ports = servers.map((server) => server.address().port);
  await Promise.all(servers.map((server) => once(server.close(), 'close')));
  return ports;
}

const running = new Set();

/** Starts Node. @returns the process, and what ends it */
function startNode(words, stdout = 'ignore') {
  const child = spawn(process.execPath, words, { stdio: ['ignore', stdout, 'inherit'] });
  running.add(child);
  const end = async (signal) => {
    running.delete(child);
    const exited = once(child, 'exit');
    child.kill(signal);
    await exited;
  };
  return { child, end };
}

/** Starts `zkserver`. @returns what ends it */
function startServer(folder, settings) {
  mkdirSync(folder, { recursive: true });
  const zooCfg = join(folder, 'zoo.cfg');
  writeFileSync(zooCfg, `${[...SETTINGS, ...settings].join('\n')}\n`);
  return startNode([commandOf('zkserver'), 'start-foreground', zooCfg]).end;
}

/** @returns a client that may do everything, when it is served */
async function connect(connectString) {
  const client = new ZooKeeper({ connectString, sessionTimeoutMs: SESSION_MS });
  while (!(await client.exists('/').catch(() => undefined))) await new Promise((resolve) => setTimeout(resolve, 100));
  // A shared folder has no super user.
  await client.addAuth('digest', connectString.startsWith('file:') ? ALICE : SUPER);
  return client;
}

/** Our client sends empty data instead of none. Others don't. */
async function createWithoutData(connectString, path) {
  const socket = connectString.startsWith('file:')
    ? createConnection(join(connectString.slice('file:'.length), 'run/server'))
    : createConnection(/:(\d+)/.exec(connectString)[1], '127.0.0.1');
  const ask = async (write) => {
    const writer = new JuteWriter();
    const frame = writer.startFrame();
    write(writer);
    writer.endFrame(frame);
    socket.write(writer.take());
    await once(socket, 'data');
  };
  const session = { protocolVersion: 0, lastZxidSeen: 0n, timeoutMs: 10_000, sessionId: 0n, readOnly: false };
  await ask((writer) => connectRequest.write(writer, { ...session, password: Buffer.alloc(16) }));
  await ask((writer) => {
    writer.writeInt(1);
    writer.writeInt(OpCode.create);
    operations.create.request.write(writer, { path, data: null, acl: OPEN_ACL, flags: CreateMode.PERSISTENT });
  });
  await ask((writer) => {
    writer.writeInt(2);
    writer.writeInt(OpCode.closeSession);
  });
  socket.destroy();
}

function setQuota(connectString, ...words) {
  const command = commandOf('zkcli');
  const { status, stderr } = spawnSync(process.execPath, [command, '-server', connectString, 'setquota', ...words]);
  if (status !== 0) throw new Error(`setquota ${words.join(' ')}: ${stderr}`);
}

/** Every kind of znode and transaction, below a path. @returns a session that stays open, with its ephemerals */
async function writeEverything(connectString, path) {
  const client = await connect(connectString);
  await client.create(path, { data: 'one life' });
  await client.create(`${path}/empty`, { data: '' });
  await createWithoutData(connectString, `${path}/no data`);
  await client.create(`${path}/bytes`, { data: Uint8Array.from({ length: 256 }, (_, byte) => byte) });
  await client.create(`${path}/large`, { data: 'a megabyte, nearly. '.repeat(50_000) });
  await client.create(`${path}/ünïcödé 名前`, { data: 'ünïcödé 名前 🔒' });
  await client.create(`${path}/changed`, { data: 'once' });
  for (const data of ['twice', 'three times']) await client.setData(`${path}/changed`, data);
  await client.create(`${path}/deleted`);
  await client.delete(`${path}/deleted`);

  await client.create(`${path}/container`, { mode: CreateMode.CONTAINER });
  await client.create(`${path}/container/child`);
  await client.create(`${path}/ttl`, { mode: CreateMode.PERSISTENT_WITH_TTL, ttlMs: TTL_MS_MAX });
  for (const mode of [CreateMode.PERSISTENT_SEQUENTIAL, CreateMode.PERSISTENT_SEQUENTIAL_WITH_TTL]) {
    const ttlMs = mode === CreateMode.PERSISTENT_SEQUENTIAL ? undefined : TTL_MS_MAX - 1;
    for (const data of ['first', 'second']) await client.create(`${path}/item-`, { data, mode, ttlMs });
  }

  const acl = [
    { perms: 31, id: { scheme: 'digest', id: `alice:${hashOf(ALICE)}` } },
    { perms: 5, id: { scheme: 'ip', id: '127.0.0.0/8' } },
    { perms: 1, id: { scheme: 'world', id: 'anyone' } },
  ];
  await client.create(`${path}/protected`, { acl });
  await client.create(`${path}/protected later`);
  await client.setACL(`${path}/protected later`, acl.slice(0, 1));

  await client.create(`${path}/quota`);
  await client.create(`${path}/quota/child`, { data: 'counted' });
  setQuota(connectString, '-n', '10', `${path}/quota`);
  setQuota(connectString, '-B', '1000', `${path}/changed`);

  await client.multi([
    { kind: 'create', path: `${path}/multi`, data: 'in one transaction' },
    { kind: 'check', path: `${path}/changed`, version: 2 },
    { kind: 'setData', path: `${path}/multi`, data: 'with this' },
    { kind: 'create', path: `${path}/multi/child-`, mode: CreateMode.PERSISTENT_SEQUENTIAL },
    { kind: 'delete', path: `${path}/empty` },
    { kind: 'create', path: `${path}/empty` },
  ]);
  const refused = [
    { kind: 'create', path: `${path}/never` },
    { kind: 'check', path: `${path}/changed`, version: 7 },
  ];
  await client.multi(refused).then(
    () => Promise.reject(new Error('a refused multi was applied')),
    () => undefined,
  );

  const owner = new ZooKeeper({ connectString, sessionTimeoutMs: SESSION_MS / 2 });
  await owner.create(`${path}/ephemeral`, { data: 'while the session lives', mode: CreateMode.EPHEMERAL });
  await owner.create(`${path}/ephemeral-`, { mode: CreateMode.EPHEMERAL_SEQUENTIAL });
  await client.create(`${path}/gone with its session`, { mode: CreateMode.EPHEMERAL });
  await client.close();
  owner.abandon();
  return {
    id: `${owner.sessionId}`,
    password: Buffer.from(owner.sessionPassword).toString('hex'),
    timeoutMs: owner.sessionTimeoutMs,
  };
}

async function listOf(connectString) {
  const client = await connect(connectString);
  await client.sync('/');
  const znodes = await readZnodes(client);
  await client.close();
  return znodes;
}

/** What the tool prints of the newest snapshot. */
function snapshotText(folder) {
  const zxidOf = (name) => Number.parseInt(name.split('.')[1], 16);
  const names = readdirSync(folder).filter((name) => name.startsWith('snapshot.'));
  const newest = names.sort((a, b) => zxidOf(a) - zxidOf(b)).at(-1);
  const command = commandOf('zksnapshot');
  return spawnSync(process.execPath, [command, join(folder, newest)], { encoding: 'utf8', maxBuffer: 2 ** 26 }).stdout;
}

async function writeStandalone() {
  const folder = join(scratch, 'standalone');
  const [port] = await freePorts(1);
  const connectString = `127.0.0.1:${port}`;
  const sessions = [];
  for (const [life, compression] of ['', 'gz', 'snappy', ''].entries()) {
    // The tests start from each snapshot, so all must stay.
    const settings = [`dataDir=${folder}/data`, `clientPort=${port}`, 'autopurge.purgeInterval=0'];
    if (compression !== '') settings.push(`snapshot.compression.method=${compression}`);
    const end = startServer(folder, settings);
    sessions.push(await writeEverything(connectString, `/life ${life + 1}`));
    await end(life < 3 ? 'SIGTERM' : 'SIGKILL');
  }
  cpSync(`${folder}/data/version-2`, join(target, 'standalone/version-2'), { recursive: true });
  cpSync(`${folder}/data/session-secret`, join(target, 'standalone/session-secret'));
  // Looking at it changes it: that is done to what stays here.
  const end = startServer(folder, [`dataDir=${folder}/data`, `clientPort=${port}`]);
  const znodes = await listOf(connectString);
  await end('SIGTERM');
  return { sessions, znodes, ...readSnapshotText(snapshotText(`${folder}/data/version-2`)) };
}

async function writeMember() {
  const ids = [1, 2, 3];
  const ports = await freePorts(9);
  const clientPorts = ports.slice(0, 3);
  const members = ids.map((id) => `server.${id}=127.0.0.1:${ports[2 + id]}:${ports[5 + id]}`);
  const start = (id) => {
    const folder = join(scratch, `${id}`);
    mkdirSync(join(folder, 'data'), { recursive: true });
    writeFileSync(join(folder, 'data/myid'), `${id}\n`);
    const folders = [`dataDir=${folder}/data`, `dataLogDir=${folder}/log`];
    return startServer(folder, [...folders, `clientPort=${clientPorts[id - 1]}`, ...members]);
  };
  const ends = ids.map(start);
  const sessions = [];
  // When server 1 starts for the second time, it writes a snapshot. Server 3 leads at first.
  for (const [round, id] of [1, 2, 1, 3].entries()) {
    await ends[id - 1]('SIGKILL');
    const others = clientPorts.filter((_, index) => index !== id - 1).map((port) => `127.0.0.1:${port}`);
    sessions.push(await writeEverything(others.join(), `/round ${round + 1}`));
    ends[id - 1] = start(id);
    // A member without data votes only after it has followed a leader.
    await (await connect(`127.0.0.1:${clientPorts[id - 1]}`)).close();
  }
  const znodes = await listOf(`127.0.0.1:${clientPorts[0]}`);
  await Promise.all(ends.map((end) => end('SIGKILL')));
  for (const folder of ['data/myid', 'data/session-secret', 'data/version-2', 'log/version-2']) {
    cpSync(join(scratch, '1', folder), join(target, 'member', folder), { recursive: true });
  }
  return { sessions, znodes, ensembleId: readEnsembleId(join(target, 'member/data')) };
}

async function writeReconfigured() {
  const ports = await freePorts(6);
  const voter = `server.1=127.0.0.1:${ports[0]}:${ports[1]}:participant;127.0.0.1:${ports[2]}`;
  const observer = `server.2=127.0.0.1:${ports[3]}:${ports[4]}:observer;127.0.0.1:${ports[5]}`;
  const settings = [...SETTINGS, 'reconfigEnabled=true', 'standaloneEnabled=false', voter].join('\n');
  const text = `${settings}\ndataDir=${join(target, 'reconfigured')}`;
  const { config } = parseZooCfg(text, { file: 'zoo.cfg', readMyid: () => '1' });
  const server = await ZooKeeperServer.start({ ...config, configFile: undefined });
  const client = await connect(server.connectString);
  await client.reconfig({ joining: [observer] });
  await client.create('/after the change');
  await client.close();
  const znodes = await listOf(server.connectString);
  await server.close();
  return { settings, ports, znodes };
}

async function writeRecovered() {
  const folder = join(scratch, 'recovered');
  const [port] = await freePorts(1);
  const connectString = `127.0.0.1:${port}`;
  const start = () => startServer(folder, [`dataDir=${folder}/data`, `clientPort=${port}`]);
  const endFirst = start();
  await writeEverything(connectString, '/before');
  await endFirst('SIGKILL');
  execFileSync(process.execPath, [commandOf('zkserver'), 'recover', join(folder, 'zoo.cfg')]);
  const endSecond = start();
  const sessions = [await writeEverything(connectString, '/after')];
  const znodes = await listOf(connectString);
  await endSecond('SIGKILL');
  for (const name of ['session-secret', 'version-2'])
    cpSync(join(folder, 'data', name), join(target, 'recovered', name), { recursive: true });
  return { sessions, znodes };
}

/** It hosts the folder, and adds a job whose id and data are its second argument. */
const HOST = `
  import { closeOnSignals, connect, JobQueue } from 'curator-ts';
  import { embedded } from 'curator-ts/embedded';
  const [folder, id] = process.argv.slice(1);
  const client = await connect(embedded(folder));
  closeOnSignals(client);
  await new JobQueue(client, '/jobs', { partitions: 1 }).add(id, { id });
  console.log('ready');`;

async function writeEmbedded() {
  const folder = join(scratch, 'embedded');
  const connectString = `file:${folder}`;
  const jobs = ['first', 'second'];
  const sessions = [];
  let znodes;
  for (const [life, id] of jobs.entries()) {
    const { child, end } = startNode(['--input-type=module', '--eval', HOST, folder, id], 'pipe');
    await once(child.stdout, 'data');
    sessions.push(await writeEverything(connectString, `/life ${life + 1}`));
    znodes = await listOf(connectString);
    await end(life === 0 ? 'SIGTERM' : 'SIGKILL');
  }
  cpSync(folder, join(target, 'embedded'), { recursive: true, filter: (path) => !lstatSync(path).isSocket() });
  return { sessions, znodes, jobs };
}

try {
  mkdirSync(target, { recursive: true });
  const contents = {
    standalone: await writeStandalone(),
    member: await writeMember(),
    reconfigured: await writeReconfigured(),
    recovered: await writeRecovered(),
    embedded: await writeEmbedded(),
  };
  writeFileSync(join(target, 'contents.json'), `${JSON.stringify(contents, null, 2)}\n`);
} finally {
  for (const child of running) child.kill('SIGKILL');
  rmSync(scratch, { recursive: true, force: true });
}
