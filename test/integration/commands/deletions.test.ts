// @module-tag long
/** Every message and command that advises or causes a deletion of a server's data, followed to the letter beside a healthy majority. */
import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { toFile } from '../../../package/files.js';
import { Database } from '../../../server/src/database.ts';
import { HOW_TO_REJOIN } from '../../../server/src/identity.ts';
import { adviceFor } from '../../../server/src/node/zkserver/full-volume.ts';
import { ConfiguredServer } from '../server/configured-servers.fixture.ts';
import { loseData, zkserver } from './folder-tools.fixture.ts';
import { protection } from './protection.fixture.ts';
import { ServerProcess } from './server-process.fixture.ts';

const AUTHORIZED = { headers: { authorization: 'digest super:test', connection: 'close' } };
const SETTINGS = [
  ...['admin.snapshot.enabled=true', 'admin.restore.enabled=true', 'admin.rateLimiterIntervalInMS=0', 'tickTime=1000'],
  'DigestAuthenticationProvider.superDigest=super:D/InIHSb7yEEbrWz8b9l71RjZJU=',
];
const WRITTEN = ['after-backup', 'before-backup', 'missed'];

/** One member is stopped. The other two serve, and have a write that it lacks. */
async function prepare(settings: readonly string[]) {
  const [first, second, hurt] = await ConfiguredServer.three(...SETTINGS, ...settings);
  for (const server of [first, second, hurt]) await server.start();
  const client = await hurt.connect();
  await client.create('/before-backup');
  const backup = join(hurt.folder, 'backup');
  fs.writeFileSync(
    backup,
    Buffer.from(await (await fetch(`${hurt.adminUrl}/commands/snapshot`, AUTHORIZED)).arrayBuffer()),
  );
  await client.create('/after-backup');
  for (const server of [first, second, hurt]) await untilLogged(server, 'this is ensemble');
  await hurt.stop();
  await (await first.connect()).create('/missed');
  return { hurt, others: [first, second], backup };
}
type Scene = Awaited<ReturnType<typeof prepare>>;

const untilLogged = ({ lines }: ConfiguredServer, text: string) => expect.poll(() => lines.join('\n')).toContain(text);
const inData = ({ dataDir }: ConfiguredServer, name: string) => join(dataDir, 'version-2', name);
const filesOf = ({ dataDir, dataLogDir }: ConfiguredServer, prefix = '') =>
  [dataDir, dataLogDir].flatMap((folder) =>
    fs
      .readdirSync(join(folder, 'version-2'))
      .filter((name) => name.startsWith(prefix))
      .map((name) => join(folder, 'version-2', name)),
  );

function emptyFolders({ dataDir, dataLogDir }: ConfiguredServer): void {
  for (const folder of [dataDir, dataLogDir])
    for (const name of fs.readdirSync(folder)) if (name !== 'myid') fs.rmSync(join(folder, name), { recursive: true });
}

async function rejoin({ hurt, others }: Scene, message: string): Promise<void> {
  expect(message).toContain(HOW_TO_REJOIN);
  await hurt.stop();
  for (const server of others) await server.connect();
  emptyFolders(hurt);
  await hurt.start();
}

async function rejoinAsLogged(scene: Scene, text: string): Promise<void> {
  await untilLogged(await scene.hurt.start(), text);
  await rejoin(
    scene,
    scene.hurt.lines.find((line) => line.includes(text)),
  );
}

/** The folder becomes that of another ensemble, of one member. */
async function serveAlone(server: ConfiguredServer): Promise<void> {
  fs.writeFileSync(inData(server, 'ensemble-id'), `id=${randomBytes(8).toString('hex')},confirmed,1\nshared=false\n`);
  const settings = fs.readFileSync(server.zooCfg, 'utf8');
  fs.writeFileSync(server.zooCfg, settings.replace(/^server\..*/gm, ''));
  const client = await (await server.start()).connect();
  for (let n = 0; n < 10; n++) await client.create(`/alone-${n}`);
  await server.stop();
  fs.writeFileSync(server.zooCfg, settings);
}

const afterDamage = (damage: (server: ConfiguredServer) => void) => async (scene: Scene) => {
  damage(scene.hurt);
  const message = await scene.hurt.start().then(() => 'it has started', String);
  expect(message).not.toContain('--accept-loss');
  await rejoin(scene, message);
};

async function tryToRecover(scene: Scene, ...flags: string[]): Promise<void> {
  const before = filesOf(scene.hurt);
  const said = await zkserver('recover', ...flags, scene.hurt.zooCfg);
  expect([said[0], filesOf(scene.hurt)], said).toEqual(['1', before]);
  await rejoin(scene, said);
}

/** The member has run with its log in `from`, and is then told to keep it in `to`. It follows the error. */
const afterMoveOfLog = (from: string, to: string) => async (scene: Scene) => {
  const { hurt } = scene;
  const keepLogIn = (name: string) =>
    fs.writeFileSync(
      hurt.zooCfg,
      fs.readFileSync(hurt.zooCfg, 'utf8').replace(/^dataLogDir=.*/m, `dataLogDir=${join(hurt.folder, name)}`),
    );
  const moveAsTold = async (name: string) => {
    keepLogIn(name);
    moveAsIn(await hurt.start().then(() => 'it has started', String));
    // Without a leader, it has only its own files.
    await Promise.all(scene.others.map((server) => server.stop()));
    hurt.lines.length = 0;
    await hurt.start();
    expect(hurt.lines.join('\n')).toMatch(/recovered .* transactions from [1-9]\d* logs/);
    await hurt.stop();
    for (const server of scene.others) await server.start();
  };
  if (from !== 'log') await moveAsTold(from);
  await moveAsTold(to);
};

function moveAsIn(message: string): void {
  const [, what, from, to] =
    /Move (.*?) from (\S+) to (\S+)\. Delete none/.exec(message) ?? expect.unreachable(message);
  const prefixes = what.split(' and ').map((pattern) => pattern.replace('*', ''));
  for (const name of fs.readdirSync(from))
    if (prefixes.some((prefix) => name.startsWith(prefix))) fs.renameSync(join(from, name), join(to, name));
}

const linesOf = ({ zooCfg }: ConfiguredServer) => fs.readFileSync(zooCfg, 'utf8').match(/^server\..*/gm);

interface Deletion {
  readonly name: string;
  /** The files of `server/src` that have this advice, or delete for this command. */
  readonly sources: readonly string[];
  readonly settings?: () => string[];
  readonly follow: (scene: Scene) => Promise<unknown>;
}

const DELETIONS: readonly Deletion[] = [
  {
    name: 'a stranger is told how to join',
    sources: ['identity.ts', 'quorum/guard/admission.ts'],
    follow: (scene) => serveAlone(scene.hurt).then(() => rejoinAsLogged(scene, 'and has a quorum')),
  },
  {
    name: 'a member with another tree takes a snapshot, and is told to delete its former files',
    sources: ['quorum/guard/own-tree.ts', 'storage/history-change.ts'],
    async follow({ hurt }) {
      await serveAlone(hurt);
      fs.rmSync(inData(hurt, 'ensemble-id'));
      await (await hurt.start()).connect();
      await untilLogged(hurt, "delete them when you don't need them");
      for (const file of filesOf(hurt, 'aside-')) fs.rmSync(file);
    },
  },
  {
    name: 'a member without its lines is told to put them back',
    sources: ['storage/identity/identity-file.ts'],
    async follow({ hurt }) {
      const settings = fs.readFileSync(hurt.zooCfg, 'utf8');
      fs.writeFileSync(hurt.zooCfg, settings.replace(/^server\..*/gm, ''));
      await expect(hurt.start()).rejects.toThrow('Put its server.N lines back');
      fs.writeFileSync(hurt.zooCfg, settings);
    },
  },
  {
    name: 'an empty member beside one that lags is told to wait for the others',
    sources: ['quorum/guard/history-guard.ts'],
    async follow({ hurt, others: [kept, emptied] }) {
      for (const server of [kept, emptied]) await server.stop();
      emptyFolders(emptied);
      await hurt.start();
      await untilLogged(await emptied.start(), 'Start the other members');
      await kept.start();
    },
  },
  {
    name: "a member's digest differs from that in Apache's transactions",
    sources: ['quorum/guard/own-tree.ts'],
    async follow(scene) {
      using _ = vi.spyOn(Database.prototype, 'digestMismatches', 'get').mockReturnValue(1);
      await rejoinAsLogged(scene, "Apache ZooKeeper's leader");
    },
  },
  {
    name: 'a log is missing',
    sources: ['quorum/stored-history.ts', 'storage/log-note.ts'],
    follow: afterDamage(({ dataLogDir }) => fs.rmSync(dataLogDir, { recursive: true })),
  },
  {
    name: 'a log is cut',
    sources: ['quorum/stored-history.ts'],
    follow: afterDamage((server) => fs.truncateSync(filesOf(server, 'log.').at(-1), 40)),
  },
  {
    name: 'all snapshots are damaged',
    sources: ['quorum/stored-history.ts'],
    follow: afterDamage((server) => filesOf(server, 'snapshot.').map((file) => fs.truncateSync(file, 40))),
  },
  ...[
    ['gets a disk of its own', 'data', 'log'],
    ['gets another disk', 'log', 'other'],
    ['returns to dataDir', 'log', 'data'],
  ].map(([what, from, to]) => ({
    name: `the log ${what}`,
    sources: ['storage/log-note.ts'],
    follow: afterMoveOfLog(from, to),
  })),
  {
    name: 'snapshots lie in the folder of the log',
    sources: ['storage/recovery.ts'],
    async follow({ hurt }) {
      for (const file of filesOf(hurt, 'snapshot.')) fs.renameSync(file, file.replace(hurt.dataDir, hurt.dataLogDir));
      moveAsIn(await hurt.start().then(() => 'it has started', String));
    },
  },
  {
    // The tests with default settings, below, follow what `zkserver` says then.
    name: 'the folders of a running member are emptied',
    sources: ['node/zkserver/rescue.ts'],
    async follow({ hurt, others }) {
      await (await hurt.start()).connect();
      emptyFolders(hurt);
      for (const server of others) await server.connect();
      await untilLogged(hurt, 'save that with the AdminServer');
    },
  },
  ...[[], ['--accept-loss'], ['--token-floor', '0']].map((flags) => ({
    name: `zkserver recover ${flags.join(' ')} is run`,
    sources: ['node/zkserver/recover.ts', 'storage/identity/recovery-epoch.ts'],
    follow: (scene) => tryToRecover(scene, ...flags),
  })),
  {
    name: 'zkserver recover --members names only this member',
    sources: ['node/zkserver/recover.ts'],
    settings: () => ['reconfigEnabled=true', 'standaloneEnabled=false'],
    follow(scene) {
      const list = /^dynamicConfigFile=(.*)/m.exec(fs.readFileSync(scene.hurt.zooCfg, 'utf8'))[1];
      return tryToRecover(scene, '--members', linesOf({ zooCfg: list })[2]);
    },
  },
  {
    name: 'zkserver recover is run among members with TLS and SASL',
    sources: ['node/zkserver/recover.ts'],
    settings() {
      const folder = fs.mkdtempSync(join(tmpdir(), 'deletions-'));
      const { extra, JVMFLAGS } = protection(folder);
      vi.stubEnv('JVMFLAGS', JVMFLAGS);
      onTestFinished(() => {
        vi.unstubAllEnvs();
        fs.rmSync(folder, { recursive: true });
      });
      return [...extra, 'sslQuorum=true'];
    },
    follow: tryToRecover,
  },
  {
    name: 'a backup in an empty folder asks for zkserver recover --from',
    sources: ['storage/snapshot-naming.ts'],
    async follow(scene) {
      const { hurt, backup } = scene;
      loseData(hurt);
      fs.cpSync(backup, inData(hurt, 'backup'));
      await untilLogged(await hurt.start(), 'stop the server, and run "zkserver recover --from" with it');
      await hurt.stop();
      await tryToRecover(scene, '--from', backup);
    },
  },
  {
    name: 'a backup beside other files asks to move them out',
    sources: ['storage/snapshot-naming.ts'],
    async follow({ hurt, backup }) {
      fs.cpSync(backup, inData(hurt, 'snapshot.0'));
      await untilLogged(await hurt.start(), 'move all other files out of');
      await hurt.stop();
      for (const file of filesOf(hurt)) if (!file.endsWith('snapshot.0')) fs.rmSync(file);
      fs.rmSync(join(hurt.dataDir, 'txnlog-location'));
    },
  },
  {
    name: 'a copied folder asks for zkserver recover, which asks to empty the other members',
    sources: [
      'quorum/membership/moved-folder.ts',
      'quorum/guard/admission.ts',
      'quorum/membership/list-store.ts',
      'node/zkserver/recover.ts',
    ],
    async follow({ hurt }) {
      const [second, third, copy] = await ConfiguredServer.three('reconfigEnabled=true');
      for (const folder of ['dataDir', 'dataLogDir'])
        fs.cpSync(join(hurt[folder], 'version-2'), join(copy[folder], 'version-2'), { recursive: true });
      fs.writeFileSync(inData(copy, 'ensemble.dynamic.100000000'), linesOf(hurt).join('\n'));
      await untilLogged(await copy.start(), 'make a new ensemble of it with "zkserver recover"');
      await copy.stop();
      expect(await zkserver('recover', copy.zooCfg)).toMatch(
        /^0 .*this member and only one other voter. When this member leads, start the rest$/s,
      );
      for (const server of [second, copy]) await server.start();
      await copy.connect();
      expect(await (await third.start()).names()).toEqual(WRITTEN.slice(0, 2));
    },
  },
  {
    name: 'a list without effect asks to be removed',
    sources: ['quorum/membership/list-store.ts'],
    async follow({ hurt }) {
      fs.writeFileSync(inData(hurt, 'ensemble.dynamic.100000000'), linesOf(hurt).join('\n'));
      await untilLogged(await hurt.start(), 'remove the files ensemble.dynamic.*');
      for (const file of filesOf(hurt, 'ensemble.dynamic.')) fs.rmSync(file);
    },
  },
  {
    // `full-volume.test.ts` follows it on a volume that is really full.
    name: 'a full volume asks for zkserver cleanup',
    sources: [
      'node/zkserver/full-volume.ts',
      'node/zkserver/cleanup.ts',
      'storage/space/room.ts',
      'storage/snapshots.ts',
      'storage/retention.ts',
    ],
    async follow({ others }) {
      const [, command] = /run "zkserver (.*)"/.exec(adviceFor(new Error('ENOSPC'), { purgeIntervalMs: 0 }));
      for (const server of others) {
        for (let n = 0; n < 5; n++) {
          await server.connect();
          await fetch(`${server.adminUrl}/commands/snapshot?streaming=false`, AUTHORIZED);
        }
        expect(await zkserver(...command.split(' '), `--configfile=${server.zooCfg}`)).toMatch(/^0 Removing file/);
      }
    },
  },
  {
    name: 'zkserver initialize asks for --force, on each member',
    sources: ['node/zkserver/initialize.ts'],
    async follow({ hurt, others }) {
      for (const server of [hurt, ...others]) {
        expect(await zkserver('initialize', `--configfile=${server.zooCfg}`)).toContain('use --force');
        expect(await zkserver('initialize', '--force', `--configfile=${server.zooCfg}`)).toMatch(
          server === hurt ? /^0/ : /in use/,
        );
      }
    },
  },
  {
    name: 'a backup is restored over HTTP, on a member that serves and on one that stays out',
    sources: ['admin/restore.ts', 'node/running-core.ts'],
    async follow(scene) {
      const { hurt, others, backup } = scene;
      const restore = ({ adminUrl }) =>
        fetch(`${adminUrl}/commands/restore`, { ...AUTHORIZED, method: 'POST', body: fs.readFileSync(backup) });
      expect((await restore(others[0])).status).toBe(409);
      await serveAlone(hurt);
      expect((await restore(await hurt.start())).status).toBe(200);
      hurt.lines.length = 0;
      await rejoinAsLogged(scene, 'and has a quorum');
    },
  },
];

it.each(DELETIONS.map((each) => [each.name, each] as const))(
  'no acknowledged write is lost when %s',
  async (_, { settings, follow }) => {
    const scene = await prepare(settings?.() ?? []);
    await follow(scene);
    const all = [scene.hurt, ...scene.others];
    await scene.hurt.start();
    for (const server of all) expect(await server.names()).toEqual(WRITTEN);
    // With the highest number, that member wins the next election.
    await Promise.all(all.map((server) => server.stop()));
    for (const server of all) await server.start();
    for (const server of all) expect(await server.names()).toEqual(WRITTEN);
  },
);

describe('with default settings, no confirmed write is lost when dataDir is deleted', () => {
  const hasNoticed = ({ log }: ServerProcess) => log.includes('the memory is saved in');

  /** Clients of all servers write, until those of `hurt` are refused. @returns the names that were confirmed */
  async function deleteUnderLoad(all: ServerProcess[], hurt: ServerProcess[]): Promise<string[]> {
    await Promise.all(all.map((server) => server.start()));
    const clients = await Promise.all(all.map((server) => server.connect()));
    const confirmed: string[] = [];
    let isOver = false;
    const writers = clients.map(async (client, at) => {
      for (let n = 0; !isOver; n++) confirmed.push((await client.create(`/${at}-${n}`)).path.slice(1));
    });
    const ended = Promise.allSettled(writers);
    await expect.poll(() => confirmed.length).toBeGreaterThan(150);
    // In one step, so that the test knows which folder gets the file.
    for (const { dataDir } of hurt) fs.renameSync(dataDir, `${dataDir}-deleted`);
    for (const { dataDir } of hurt) fs.rmSync(`${dataDir}-deleted`, { recursive: true });
    // Once two of three have left, no write reaches the third. It then notices at its stop.
    await expect.poll(() => hurt.filter(hasNoticed).length).toBeGreaterThanOrEqual(Math.min(hurt.length, 2));
    isOver = true;
    await ended;
    return confirmed;
  }

  async function stopAsTold(server: ServerProcess) {
    if (hasNoticed(server))
      expect((await server.rescued()).message).toContain(`Stop this server (process ${server.pid})`);
    expect(await server.stop()).toBe(0);
    const rescued = await server.rescued();
    const [, id, myid] = /Otherwise write (\d+) into (.*?myid), and create its folder/.exec(rescued.message) ?? [];
    if (id !== undefined) {
      fs.mkdirSync(dirname(myid));
      fs.writeFileSync(myid, id);
    }
    return { server, ...rescued };
  }

  const expectAll = async (all: ServerProcess[], confirmed: string[]) => {
    for (const server of all) expect(await server.names()).toEqual(expect.arrayContaining(confirmed));
  };

  it('on one server', async () => {
    const server = await ServerProcess.alone();
    const confirmed = await deleteUnderLoad([server], [server]);
    await server.runAsTold((await stopAsTold(server)).message);
    await expectAll([await server.start()], confirmed);
  });

  /** No write reaches the first server after its folder is gone, because it has lost its leader. */
  async function deleteOneWithoutLeader([first, ...others]: ServerProcess[]): Promise<string[]> {
    const confirmed = await deleteUnderLoad([first, ...others], others);
    await expect.poll(() => first.ask('srvr')).not.toContain('Mode: ');
    fs.rmSync(first.dataDir, { recursive: true });
    return confirmed;
  }

  it.each([
    ['on all of three', (all: ServerProcess[]) => deleteUnderLoad(all, all)],
    ['on all of three, of which one has lost its leader before', deleteOneWithoutLeader],
  ])('%s', async (_, deleteFolders) => {
    const all = await ServerProcess.three();
    const confirmed = await deleteFolders(all);
    const stopped = await Promise.all(all.map(stopAsTold));
    const [newest, second, third] = stopped.sort((one, other) => Number(other.zxid - one.zxid));
    expect(newest.message).toContain('stop them all, and recover only one: a member with the highest zxid');
    expect(await newest.server.runAsTold(newest.message)).toMatch(
      /Start this member and only one other voter. When this member leads, start the rest/,
    );
    for (const { server } of [newest, second]) await server.start();
    await expect.poll(() => newest.server.ask('srvr')).toContain('Mode: leader');
    await third.server.start();
    await expectAll(all, confirmed);
  });

  it.each([1, 3])('on member %i of three', async (id) => {
    const all = await ServerProcess.three();
    const confirmed = await deleteUnderLoad(all, [all[id - 1]]);
    const { server, message } = await stopAsTold(all[id - 1]);
    expect(message).toContain('If the other members serve, empty its data folders except for myid, and start it.');
    for (const other of all) if (other !== server) await other.connect();
    await server.start();
    await expectAll(all, confirmed);
  });
});

it('zkserver recover takes members with different ids for no quorum', async () => {
  const { hurt, others } = await prepare([]);
  for (const server of others) await serveAlone(server);
  for (const server of others) await server.start();
  expect(await zkserver('recover', hurt.zooCfg)).toMatch(/^0 /);
});

it.each([
  ['an ensemble of one', 'standaloneEnabled=false'],
  ['a standalone server', ''],
])('zkserver recover asks to drop the lost hosts from connect strings, if it leaves %s', async (_, setting) => {
  const { hurt, others } = await prepare([setting]);
  await (await hurt.start()).connect();
  for (const server of [hurt, ...others]) await server.stop();
  fs.writeFileSync(hurt.zooCfg, fs.readFileSync(hurt.zooCfg, 'utf8').replace(/^server\.[12]=.*/gm, ''));
  expect(await zkserver('recover', hurt.zooCfg)).toMatch(/^0 .*no longer a member out of every connect string/s);
  expect(await (await hurt.start()).names()).toEqual(WRITTEN);
});

it('the server has no such advice or command that is not on the list', () => {
  const advises =
    /HOW_TO_REJOIN|"zkserver (recover|cleanup|backup)|use --force|Delete none|\b(empty|delete|remove|move(?! them into)) (the|its|their|them|all)\b[^'"`\n]*(folder|files|need)/i;
  const deletes = /\b(installBackup|removeHistory|removeObsolete)\b/;
  const sources = fs
    .readdirSync(toFile('server/src'), { recursive: true, encoding: 'utf8' })
    .filter((file) => /(?<!\.test|\.fixture)\.ts$/.test(file));
  const found = sources.filter((file) => {
    const code = fs.readFileSync(toFile(`server/src/${file}`), 'utf8').replace(/^\s*(\/\/|\/?\*).*/gm, '');
    return advises.test(code) || deletes.test(code);
  });
  expect(new Set(found)).toEqual(new Set(DELETIONS.flatMap(({ sources }) => sources)));
});
