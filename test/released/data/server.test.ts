/** The files that the servers of each release have written are there, whole. `../ensemble/` has those of a member. */
import { execFileSync } from 'node:child_process';
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createConnection } from 'node:net';
import { join } from 'node:path';
import { text as textOf } from 'node:stream/consumers';
import { connect as connectFramework, JobQueue } from 'curator-ts';
import { operations } from 'curator-ts/protocol';
import { parseZooCfg, ZooKeeperServer } from 'curator-ts/server';
import { describe, expect, inject, it } from 'vitest';
import { freePorts } from '../../support/process/free-ports.fixture.ts';
import { startProgram } from '../../support/process/program.fixture.ts';
import { RawConnection } from '../../support/server/raw-connection.ts';
import { current, programOf } from '../installed.ts';
import { readSnapshotText, SESSION_MS, SUPER_DIGEST } from './contents.js';
import { connect, endSessions, filesOf, unpackData, znodesOf } from './stored-folders.ts';

const zksnapshot = programOf(current, 'zksnapshot');

describe.each(inject('formats'))("the server's files of $name", (format) => {
  const { folder, contents } = unpackData(format.folder);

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
