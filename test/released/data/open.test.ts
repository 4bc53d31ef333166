/**
 * Data that a released version wrote is there, whole, in this one. `write.js` says what is in the folders.
 *
 * If a test fails because a format has changed: this version must still read the old one. Keep the new format as another fixture
 * (`../README.md`), so that later versions read both.
 */
import { execFileSync } from 'node:child_process';
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createConnection } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text as textOf } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, inject, it } from 'vitest';
import { connect as connectFramework, ZooKeeper } from 'zookeeper-client-ts';
import { operations, toSessionId } from 'zookeeper-protocol-ts';
import { JobQueue } from 'zookeeper-recipes-ts';
import { parseZooCfg, ZooKeeperServer } from 'zookeeper-server-ts';
import { EnsembleOfProcesses, ours, settingsWith } from '../../support/ensemble/ensemble-processes.fixture.ts';
import { freePorts } from '../../support/process/free-ports.fixture.ts';
import { startProgram } from '../../support/process/program.fixture.ts';
import { RawConnection } from '../../support/server/raw-connection.ts';
import { ALICE, readEnsembleId, readSnapshotText, readZnodes, SESSION_MS, SUPER, SUPER_DIGEST } from './contents.js';

const fixtures = fileURLToPath(new URL('../fixtures', import.meta.url));
const zksnapshot = join(inject('project'), 'node_modules/zookeeper-server-ts/bin/zksnapshot.js');

async function connect(connectString, options = {}) {
  const client = new ZooKeeper({ connectString, sessionTimeoutMs: SESSION_MS, ...options });
  // A shared folder has no super user.
  await client.addAuth('digest', connectString.startsWith('file:') ? ALICE : SUPER);
  return client;
}

async function znodesOf(connectString) {
  await using client = await connect(connectString);
  await client.sync('/');
  return await readZnodes(client);
}

/** Goes on with each of these sessions, and ends it: its ephemerals are there, and go with it. */
async function endSessions(connectString, { sessions, znodes }) {
  for (const { id, password } of sessions) {
    const session = { id: toSessionId(BigInt(id)), password: Buffer.from(password, 'hex') };
    const client = await connect(connectString, { session });
    const ephemerals = Object.keys(znodes).filter((path) => znodes[path].ephemeralOwner === id);
    expect(ephemerals).toHaveLength(2);
    expect((await client.getEphemerals()).sort()).toEqual(ephemerals);
    expect(client.sessionId).toBe(session.id);
    await client.close();
  }
  const ownersIn = (tree) => Object.values(tree).flatMap(({ ephemeralOwner: id }) => (id === '0' ? [] : id));
  // Only a shared folder has another session: that of its killed host.
  const others = ownersIn(znodes).filter((owner) => !sessions.some(({ id }) => id === owner));
  expect(ownersIn(await znodesOf(connectString))).toEqual(others);
}

/** The logs or the snapshots of a folder, oldest first. */
function filesOf(folder, kind) {
  const zxidOf = (name) => Number.parseInt(name.split('.')[1], 16);
  const names = readdirSync(folder).filter((name) => name.startsWith(`${kind}.`));
  return names.sort((a, b) => zxidOf(a) - zxidOf(b)).map((name) => join(folder, name));
}

const commit = inject('commit');

describe(`data of ${commit}`, () => {
  const archive = join(fixtures, commit, 'data.tgz');
  const contents = JSON.parse(execFileSync('tar', ['-xzOf', archive, 'contents.json'], { encoding: 'utf8' }));
  let folder: string;

  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), 'released-data-'));
    execFileSync('tar', ['-xzf', archive, '-C', folder]);
  });

  afterAll(() => rmSync(folder, { recursive: true, force: true }));

  describe('a server alone', () => {
    const { sessions, ...stored } = contents.standalone;
    const start = (dataDir) =>
      ZooKeeperServer.start({
        dataDir,
        clientPort: 0,
        clientPortAddress: '127.0.0.1',
        maxSessionTimeoutMs: SESSION_MS,
        extendedTypesEnabled: true,
        superDigest: SUPER_DIGEST,
      });

    it.each([
      ['all logs', 0],
      ['a snapshot compressed with gz, and three logs', 1],
      ['a snapshot compressed with snappy, and two logs', 2],
      ['a snapshot and a log', 3],
    ])('is there from %s, and again from what this version makes of it', async (title, kept) => {
      const dataDir = join(folder, title);
      cpSync(join(folder, 'standalone'), dataDir, { recursive: true });
      const files = join(dataDir, 'version-2');
      // What is older or newer could stand in for a snapshot that can't be read.
      const [snapshots, logs] = [filesOf(files, 'snapshot'), filesOf(files, 'log')];
      for (const file of [...snapshots.toSpliced(kept, 1), ...logs.slice(0, kept)]) rmSync(file);

      const server = await start(dataDir);
      expect(await znodesOf(server.connectString)).toEqual(stored.znodes);
      // What was replayed is written to a new one.
      await expect.poll(() => filesOf(files, 'snapshot')).toHaveLength(2);
      await server.close();
      const newest = filesOf(files, 'snapshot').at(-1);
      const text = execFileSync(process.execPath, [zksnapshot, newest], { encoding: 'utf8', maxBuffer: 2 ** 26 });
      expect(readSnapshotText(text)).toEqual({ owners: stored.owners, sessionTimeouts: stored.sessionTimeouts });

      await using again = await start(dataDir);
      expect(await znodesOf(again.connectString)).toEqual(stored.znodes);
      const { connection } = await RawConnection.withSession(again.address.port);
      const { body } = await connection.call(operations.getData, { path: '/life 1/no data', watch: false });
      expect(body.data).toBe(null);
      connection.destroy();
      await endSessions(again.connectString, { sessions, znodes: stored.znodes });
    });

    it('goes on after a recovery, with higher zxids, and keeps the files that were put aside', async ({ skip }) => {
      skip(contents.recovered === undefined, 'this release had no `zkserver recover`');
      const { znodes } = contents.recovered;
      await using server = await start(join(folder, 'recovered'));
      expect(await znodesOf(server.connectString)).toEqual(znodes);
      await using client = await connect(server.connectString);
      expect((await client.create('/new')).stat.czxid).toBeGreaterThan(BigInt(znodes['/after'].pzxid));
      await endSessions(server.connectString, contents.recovered);
      const files = readdirSync(join(folder, 'recovered/version-2'));
      expect(files.filter((name) => name.startsWith('aside-'))).toHaveLength(2);
    });
  });

  it('an ensemble goes on with what a member had, and brings it to a new one and to one of the released version', async () => {
    const { sessions, znodes, ensembleId } = contents.member;
    const released = join(inject('project'), 'released/node_modules/zookeeper-server-ts/bin/zkserver.js');
    const theirs = (zooCfg) => [process.execPath, released, 'start-foreground', zooCfg];
    await using ensemble = await EnsembleOfProcesses.prepare({
      runners: [ours, ours, ours, theirs],
      settings: settingsWith(
        // No member may give up on another because the machine is busy.
        'initLimit=300',
        'syncLimit=300',
        'dataDir=data',
        'dataLogDir=log',
        `maxSessionTimeout=${SESSION_MS}`,
        `DigestAuthenticationProvider.superDigest=${SUPER_DIGEST}`,
      ),
    });
    const [whole, purged] = ensemble.members.map((member) => member.folder);
    for (const target of [whole, purged]) {
      const keepsId = (source) => !source.endsWith('myid');
      cpSync(join(folder, 'member'), target, { recursive: true, filter: keepsId });
    }
    const files = [filesOf(join(purged, 'data/version-2'), 'snapshot'), filesOf(join(purged, 'log/version-2'), 'log')];
    for (const file of files.flatMap((each) => each.slice(0, -1))) rmSync(file);
    await ensemble.startAll();
    // Each server writes it when it starts.
    const { '/zookeeper/config': _, ...expected } = znodes;
    for (const { connectString } of ensemble.members) {
      const { '/zookeeper/config': _, ...found } = await znodesOf(connectString);
      expect(found).toEqual(expected);
    }
    if (ensembleId !== undefined) {
      for (const member of ensemble.members)
        await expect.poll(() => readEnsembleId(join(member.folder, 'data'))).toBe(ensembleId);
    }
    await using client = await connect(ensemble.connectString);
    const { stat } = await client.create('/new');
    const epoch = readFileSync(join(folder, 'member/data/version-2/acceptedEpoch'), 'utf8');
    expect(stat.czxid >> 32n).toBeGreaterThan(BigInt(epoch));
    await endSessions(ensemble.member(3).connectString, { sessions, znodes });
  });

  it('`embedded` goes on with a shared folder, with its sessions and its jobs', async ({ skip }) => {
    skip(contents.embedded === undefined, 'this release had no `embedded`');
    const { znodes, jobs } = contents.embedded;
    const shared = join(folder, 'embedded');
    // These say since when a session is away, by the clock of another machine.
    for (const name of readdirSync(join(shared, 'run')))
      if (name.startsWith('absent-')) rmSync(join(shared, 'run', name));
    const code = `
      import { connect } from 'curator-ts';
      import { embedded } from 'curator-ts/embedded';
      await connect(embedded(process.argv[1]));
      console.log('hosts');`;
    const host = startProgram(process.execPath, ['--input-type=module', '--eval', code, shared], {
      cwd: inject('project'),
    });
    await host.prints('hosts');

    const connectString = `file:${shared}`;
    expect(await znodesOf(connectString)).toEqual(znodes);
    await endSessions(connectString, contents.embedded);
    await using client = await connectFramework(connectString);
    await using queue = new JobQueue(client, '/jobs');
    queue.work(({ data }) => data);
    expect(await Promise.all(jobs.map((id) => queue.result(id)))).toEqual(['first', 'second']);
  });

  it('a server goes on with the members that `reconfig` stored in its folder', async ({ skip }) => {
    skip(contents.reconfigured === undefined, 'this release was kept without such a folder');
    const { settings, ports, znodes } = contents.reconfigured;
    // The ports of that day may be taken today.
    const free = await freePorts(ports.length);
    const moved = (text) => text.replace(/(?<=:)\d+/g, (port) => free[ports.indexOf(Number(port))] ?? port);
    const dataDir = join(folder, 'reconfigured');
    for (const file of filesOf(join(dataDir, 'version-2'), 'ensemble'))
      writeFileSync(file, moved(readFileSync(file, 'utf8')));

    const lines = [moved(settings), `dataDir=${dataDir}`, '4lw.commands.whitelist=conf'];
    const { config } = parseZooCfg(lines.join('\n'), { file: 'zoo.cfg', readMyid: () => '1' });
    await using server = await ZooKeeperServer.start({ ...config, configFile: undefined });
    expect(await znodesOf(server.connectString)).toEqual(znodes);
    const socket = createConnection(server.address.port, '127.0.0.1');
    socket.write('conf');
    expect(await textOf(socket)).toContain(moved(znodes['/zookeeper/config'].data));
  });
});
