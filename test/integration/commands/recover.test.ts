// @module-tag long
/** Every recovery procedure of the manual, with its own command line: the data is as stated, and fencing tokens rise. */
import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { CreateMode } from 'zookeeper-protocol-ts';
import { InterProcessMutex } from 'zookeeper-recipes-ts';
import { ConfiguredServer } from '../server/configured-servers.fixture.ts';
import { loseData, zkserver } from './folder-tools.fixture.ts';

const PAGE = readFileSync(new URL('../../../docs/operate/backup.md', import.meta.url), 'utf8');
const COMMANDS = new Map(
  [...PAGE.matchAll(/^\| (.+?) +\| `zkserver (recover.*?)`/gm)].map(([, name, line]) => [name, line]),
);
const HTTP = 'Restore over HTTP';

const AUTHORIZED = { headers: { authorization: 'digest super:test', connection: 'close' } };
const SETTINGS = [
  ...['admin.snapshot.enabled=true', 'admin.restore.enabled=true', 'admin.rateLimiterIntervalInMS=0'],
  'DigestAuthenticationProvider.superDigest=super:D/InIHSb7yEEbrWz8b9l71RjZJU=',
];
const LAYOUTS = {
  'a single server': async () => [await ConfiguredServer.alone(...SETTINGS)],
  'three members': () => ConfiguredServer.three(...SETTINGS),
  'three members with a stored list': () =>
    ConfiguredServer.three(...SETTINGS, 'reconfigEnabled=true', 'standaloneEnabled=false', 'db.autocreate=false'),
};
type Layout = keyof typeof LAYOUTS;

async function tokenOf(server: ConfiguredServer): Promise<bigint> {
  await server.connect();
  await using client = await connect(server.running.connectString, { ensembleTracker: false });
  const { token } = await new InterProcessMutex(client, '/lock').acquire();
  return token;
}

const dataOf = async (server: ConfiguredServer) => (await server.names()).filter((name) => name !== 'lock');
const startAll = async (servers: readonly ConfiguredServer[]) => {
  for (const server of servers) await server.start();
};
const stopAll = (servers: readonly ConfiguredServer[]) => Promise.all(servers.map((server) => server.stop()));
const filesOf = (folder: string) => readdirSync(join(folder, 'version-2'));
const logOf = ({ dataLogDir }: ConfiguredServer) =>
  join(dataLogDir, 'version-2', filesOf(dataLogDir).find((name) => name.startsWith('log.')) ?? expect.unreachable());

/** An ensemble that had `/a` at its backup, then wrote `/b` and `/cut-here`, and then had elections that the first member missed. */
async function history(layout: Layout) {
  const servers = await LAYOUTS[layout]();
  const [first, ...others] = servers;
  const settings = readFileSync(first.zooCfg, 'utf8');
  for (const { dataDir } of others.length > 0 ? servers : []) writeFileSync(join(dataDir, 'initialize'), '');
  await startAll(servers);
  const client = await first.connect();
  await client.create('/a');
  await client.create('/ephemeral', { mode: CreateMode.EPHEMERAL });
  const backup = join(first.folder, 'backup');
  writeFileSync(
    backup,
    Buffer.from(await (await fetch(`${first.adminUrl}/commands/snapshot`, AUTHORIZED)).arrayBuffer()),
  );
  for (const path of ['/b', '/cut-here']) await client.create(path);
  let token = await tokenOf(first);
  await first.stop();
  for (const server of others) {
    await server.start();
    token = await tokenOf(server);
  }
  await stopAll(servers);
  return { servers, first, others, backup, token, settings };
}
type History = Awaited<ReturnType<typeof history>>;

const newestLogOf = ({ dataLogDir }: ConfiguredServer) =>
  join(
    dataLogDir,
    'version-2',
    filesOf(dataLogDir).findLast((name) => name.startsWith('log.')) ?? expect.unreachable(),
  );
const placeOfCut = (server: ConfiguredServer) => readFileSync(newestLogOf(server)).indexOf('/cut-here');

interface Case {
  /** The row of the manual's table, or its section. */
  readonly procedure: string;
  readonly variant?: string;
  /** Does the damage. @returns the members of the new ensemble, if they are not the old ones */
  readonly prepare: (history: History, layout: Layout) => unknown;
  readonly data: readonly string[];
  readonly layouts?: readonly Layout[];
}

const ALL = ['a', 'b', 'cut-here'];
const BAD_LOG = 'the transaction log is damaged, truncated or missing';
const CASES: readonly Case[] = [
  { procedure: 'you have a backup', variant: 'over the data', prepare: () => {}, data: ['a'] },
  { procedure: 'you have a backup', variant: 'on new volumes', prepare: ({ first }) => loseData(first), data: ['a'] },
  { procedure: 'a quorum has lost its data', prepare: () => {}, data: ALL },
  {
    procedure: 'most machines will never return',
    prepare: async ({ first }) => [first],
    data: ALL,
    layouts: ['three members with a stored list'],
  },
  {
    procedure: "you have copied another ensemble's folder",
    async prepare({ servers, first }, layout) {
      const copies = await LAYOUTS[layout]();
      for (const folder of ['dataDir', 'dataLogDir'] as const)
        cpSync(join(first[folder], 'version-2'), join(copies[0][folder], 'version-2'), { recursive: true });
      await startAll(servers);
      return copies;
    },
    data: ALL,
  },
  {
    procedure: BAD_LOG,
    variant: 'damaged',
    prepare: ({ first }) =>
      writeFileSync(
        newestLogOf(first),
        readFileSync(newestLogOf(first)).fill(0xff, placeOfCut(first), placeOfCut(first) + 4),
      ),
    data: ['a', 'b'],
  },
  {
    procedure: BAD_LOG,
    variant: 'cut',
    prepare: ({ first }) => truncateSync(newestLogOf(first), placeOfCut(first)),
    data: ['a', 'b'],
  },
  {
    procedure: BAD_LOG,
    variant: 'missing',
    prepare: ({ first }) => rmSync(first.dataLogDir, { recursive: true }),
    data: ['a'],
  },
  { procedure: 'you have neither data nor a backup', prepare: ({ first }) => loseData(first), data: [] },
  { procedure: HTTP, variant: 'over the data', prepare: () => {}, data: ['a'] },
  {
    procedure: HTTP,
    variant: 'on new volumes',
    prepare: ({ servers }) => servers.forEach(loseData),
    data: ['a'],
  },
];

async function follow(procedure: string, servers: readonly ConfiguredServer[], { backup, token, settings }: History) {
  const [first, ...others] = servers;
  if (procedure === HTTP) {
    await first.start();
    const request = { ...AUTHORIZED, method: 'POST', body: readFileSync(backup) };
    expect((await fetch(`${first.adminUrl}/commands/restore`, request)).status).toBe(200);
    return startAll(others);
  }
  const words = {
    backup,
    'zoo.cfg': first.zooCfg,
    '"$token"': `${token}`,
    '"$members"': /^server\.1=.*/m.exec(settings)?.[0],
  };
  const line = (COMMANDS.get(procedure) ?? expect.unreachable()).split(' ').map((word) => words[word] ?? word);
  expect(await zkserver(...line)).toMatch(/^0 .*new fencing tokens are above/s);
  others.forEach(loseData);
  await startAll(servers);
}

it('the manual has no procedure that is not walked', () => {
  expect(PAGE).toContain(`## ${HTTP}`);
  expect(new Set(CASES.map(({ procedure }) => procedure))).toEqual(new Set([...COMMANDS.keys(), HTTP]));
});

describe.each(Object.keys(LAYOUTS) as Layout[])('with %s', (layout) => {
  const cases = CASES.filter(({ layouts }) => layouts?.includes(layout) ?? true);

  it.each(cases.map((each) => [[each.procedure, each.variant ?? []].flat().join(', '), each] as const))(
    'data and tokens are right when %s',
    async (_, { procedure, prepare, data }) => {
      const before = await history(layout);
      const servers = ((await prepare(before, layout)) as ConfiguredServer[] | undefined) ?? before.servers;
      await follow(procedure, servers, before);
      for (const server of servers) expect(await dataOf(server)).toEqual(data);
      expect(await tokenOf(servers.at(-1))).toBeGreaterThan(before.token);
      await startAll(servers);
      expect(await dataOf(servers[0])).toEqual(data);
      if (!before.servers.includes(servers[0])) expect(await dataOf(before.first)).toEqual(expect.arrayContaining(ALL));
    },
  );

  it.each(['you have a backup', HTTP])(
    'tokens rise when one backup is restored twice, an hour apart: %s',
    async (procedure) => {
      const before = await history(layout);
      vi.useFakeTimers({ toFake: ['Date'], shouldAdvanceTime: true });
      onTestFinished(() => void vi.useRealTimers());
      let highest = before.token;
      for (let round = 0; round < 2; round++) {
        await stopAll(before.servers);
        before.servers.forEach(loseData);
        vi.setSystemTime(Date.now() + 3_600_000);
        await follow(procedure, before.servers, before);
        expect(await tokenOf(before.first)).toBeGreaterThan(highest);
        for (const server of before.servers) await (await server.start()).connect();
        highest = await tokenOf(before.first);
      }
    },
  );
});

describe('zkserver recover', () => {
  it('keeps the former files aside, and the former members out', async () => {
    const { servers, first, others, backup } = await history('three members');
    const log = readFileSync(logOf(first));
    expect(await zkserver('recover', '--from', backup, first.zooCfg)).toMatch(
      /^0 the former logs and snapshots are kept as/,
    );
    const aside = filesOf(first.dataLogDir).find((name) => name.startsWith('aside-')) ?? expect.unreachable();
    expect(readFileSync(join(first.dataLogDir, 'version-2', aside))).toEqual(log);
    loseData(others[0]);
    await startAll(servers.slice(0, 2));
    await first.connect();
    const { adminUrl } = await others[1].start();
    await expect.poll(async () => (await fetch(`${adminUrl}/ready`)).text()).toContain('another ensemble runs at');
  });

  it('is what a copied folder asks for, also on the machine of an original that is down', async () => {
    const layout = 'three members with a stored list';
    const { first, others, settings } = await history(layout);
    const [copy] = await LAYOUTS[layout]();
    for (const folder of ['dataDir', 'dataLogDir'] as const)
      cpSync(join(first[folder], 'version-2'), join(copy[folder], 'version-2'), { recursive: true });
    // As a server without a writable zoo.cfg stores it.
    writeFileSync(
      join(copy.dataDir, 'version-2/ensemble.dynamic.100000000'),
      settings.match(/^server\..*/gm).join('\n'),
    );
    await startAll(others);
    await others[0].connect();
    const { adminUrl } = await copy.start();
    expect(await (await fetch(`${adminUrl}/ready`)).text()).toMatch(/stays out: the stored list.*zkserver recover/);
  });

  it('leaves out no log that lies beside the data folder', async () => {
    const { first } = await history('a single server');
    writeFileSync(first.zooCfg, readFileSync(first.zooCfg, 'utf8').replace(/^dataLogDir=.*/m, ''));
    const before = filesOf(first.dataDir);
    expect(await zkserver('recover', '--accept-loss', first.zooCfg)).toMatch(
      /^1 .*holds a transaction log.*dataLogDir=/,
    );
    expect(filesOf(first.dataDir)).toEqual(before);
  });

  it('reads a backup from the standard input, and goes above a floor that is ahead of the clock', async () => {
    const { first, backup } = await history('a single server');
    const floor = 0x6fff_ffff_0000_0005n;
    const command = fileURLToPath(new URL('../../../dist/zkserver.js', import.meta.url));
    const words = [command, 'recover', '--from', '-', '--token-floor', `${floor}`, first.zooCfg];
    const { status, stderr } = spawnSync(process.execPath, words, { input: readFileSync(backup), encoding: 'utf8' });
    expect([status, stderr]).toEqual([0, expect.stringContaining('the clock is behind')]);
    expect(await dataOf(await first.start())).toEqual(['a']);
    expect(await tokenOf(first)).toBeGreaterThan(floor);
  });

  it('names what is wrong, and changes nothing', async () => {
    const { first, others, backup } = await history('three members with a stored list');
    const [cut, running] = others;
    truncateSync(backup, 100);
    truncateSync(logOf(cut), 20);
    for (const name of filesOf(cut.dataDir))
      if (name.startsWith('snapshot.')) rmSync(join(cut.dataDir, 'version-2', name));
    const empty = await ConfiguredServer.alone();
    const refusals = [
      [first, ['--from', backup], backup],
      [first, ['--from', `${backup}.missing`], 'backup.missing'],
      [first, ['--token-floor', '1e9'], 'must be a whole number'],
      [first, ['--token-floor', `${2n ** 63n}`], 'must be a whole number'],
      [first, ['--members', 'zk1:2888:3888'], 'is not like server.1='],
      [first, ['--members', 'server.2=zk2:2888:3888'], "server 1 can't lead"],
      [cut, [], '--accept-loss'],
      [empty, [], 'has no data'],
      [empty, ['--members', 'server.1=zk1:2888:3888'], 'needs an ensemble with reconfigEnabled'],
      [await running.start(), [], 'in use'],
    ] as const;
    for (const [server, words, message] of refusals) {
      const contents = () => [server.dataDir, server.dataLogDir].filter((folder) => existsSync(folder)).map(filesOf);
      const before = contents();
      const said = await zkserver('recover', ...words, server.zooCfg);
      expect([said[0], said, contents()]).toEqual(['1', expect.stringContaining(message), before]);
    }
  });
});
