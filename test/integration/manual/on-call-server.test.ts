/** Plays each symptom of a server in docs/operate/on-call.md, and compares the lines of the page with the real ones. */
// @module-tag long

import { existsSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, type TestContext, test } from 'vitest';
import { connect, QuotaExceededError, ZooKeeper } from 'zookeeper-client-ts';
import {
  parseZooCfg,
  type RunLogFields,
  type RunLogLevel,
  ZooKeeperServer,
  type ZooKeeperServerOptions,
} from 'zookeeper-server-ts';
import { noteBackup } from '../../../server/src/node/health/backup-note.ts';
import { TextRunLog } from '../../../server/src/node/run-log.ts';
import { freePorts } from '../../support/process/free-ports.fixture.ts';
import { RawConnection } from '../../support/server/raw-connection.ts';
import { authority, inDays, writeStores } from '../../support/server/tls.fixture.ts';
import { OMITTED, PUBLISHED } from '../server/dashboard-metrics.fixture.ts';

const read = (path: string): string => readFileSync(new URL(`../../../${path}`, import.meta.url), 'utf8');
const symptoms = (
  read('docs/operate/on-call.md')
    .split('\n## ')
    .find((part) => part.startsWith('Symptoms on a server')) ?? ''
)
  .split('\n### ')
  .slice(1)
  .map((text) => ({
    title: text.slice(0, text.indexOf('\n')),
    lines: [...text.matchAll(/```text\n(.*?)\n```/gs)].flatMap(([, block = '']) => block.split('\n')),
  }));

let folder: string;
let servers: ZooKeeperServer[];
/** Of all servers, as `ZOO_LOG_FORMAT=json` writes them. */
let entries: (RunLogFields & { level: RunLogLevel; msg: string })[];
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'on-call-'));
  [servers, entries] = [[], []];
});
afterEach(async () => {
  await Promise.all(servers.map((server) => server.close()));
  rmSync(folder, { recursive: true, force: true });
});

async function start(
  settings: readonly string[],
  myid = 1,
  options: Partial<ZooKeeperServerOptions> = {},
): Promise<ZooKeeperServer> {
  const lines = [
    ...['dataDir=data', 'clientPort=0', 'clientPortAddress=127.0.0.1', 'initLimit=30', 'syncLimit=30'],
    ...[
      'admin.serverPort=0',
      'admin.serverAddress=127.0.0.1',
      'metricsProvider.httpPort=0',
      'metricsProvider.httpHost=127.0.0.1',
    ],
    'metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider',
    ...settings,
  ];
  const { config } = parseZooCfg(lines.join('\n'), { file: 'zoo.cfg', readMyid: () => String(myid) });
  const runLog = new TextRunLog({ myid, format: 'json', output: (line) => entries.push(JSON.parse(line)) > 0 });
  const dataDir = join(folder, String(myid));
  const server = await ZooKeeperServer.start({ ...config, dataDir, dataLogDir: dataDir, runLog, ...options });
  servers.push(server);
  return server;
}

/** Status and body. */
async function get(address: { port: number } | undefined, path: string): Promise<string> {
  const response = await fetch(`http://127.0.0.1:${address?.port}${path}`);
  return `${response.status} ${(await response.text()).trim()}`;
}
const ready = (server: ZooKeeperServer): Promise<string> => get(server.adminAddress, '/ready');
const metrics = (server: ZooKeeperServer): Promise<string> => get(server.prometheusAddress, '/metrics');
const metric = async (server: ZooKeeperServer, name: string): Promise<number> =>
  Number(new RegExp(`^${name} (.*)`, 'm').exec(await metrics(server))?.[1]);

async function startEnsemble(...more: string[]) {
  const ports = await freePorts(6);
  const members = [1, 2, 3].map((id) => `server.${id}=127.0.0.1:${ports[id - 1]}:${ports[id + 2]}`);
  const settings = [...members, 'tickTime=500', ...more];
  const all = await Promise.all([1, 2, 3].map((id) => start(settings, id)));
  const states = () => Promise.all(all.map(ready));
  await expect
    .poll(async () => (await states()).sort())
    .toEqual(['200 ready: follower', '200 ready: follower', '200 ready: leader']);
  const at = (await states()).indexOf('200 ready: leader');
  const [leader, follower, other] = [...all, ...all].slice(at) as [ZooKeeperServer, ZooKeeperServer, ZooKeeperServer];
  entries.length = 0;
  return { leader, follower, other, settings, idOf: (server: ZooKeeperServer) => all.indexOf(server) + 1 };
}

/** Of a server with one client. They share a certificate. */
async function metricsWithTls(notAfter: Date): Promise<string> {
  const tls = authority.issue({ subject: 'CN=both', hosts: ['127.0.0.1'], notAfter });
  const server = await start(['client.portUnification=true', ...writeStores(folder, 'ssl', tls)], 4);
  await using _client = await connect(server.connectString, { tls });
  return await metrics(server);
}

const untilLogged = (fields: object) => expect.poll(() => entries).toContainEqual(expect.objectContaining(fields));

const INCIDENTS: Record<string, (context: TestContext) => Promise<void>> = {
  'A follower is gone': async () => {
    const { leader, follower, idOf } = await startEnsemble();
    await follower.close();
    const server = idOf(follower);
    await untilLogged({
      myid: idOf(leader),
      server,
      msg: expect.stringContaining(`connection with server ${server} `),
    });
    expect(await metric(leader, 'synced_followers')).toBe(1);
    expect(await ready(leader)).toBe('200 ready: leader');
  },
  "The servers' leader changes": async () => {
    const { leader, follower } = await startEnsemble();
    const elections = await metric(follower, 'election_time_count');
    await leader.close();
    for (const state of ['looking', 'leader', 'follower']) await untilLogged({ state });
    expect(await metric(follower, 'election_time_count')).toBeGreaterThan(elections);
  },
  'There is no quorum': async () => {
    const { leader, follower, other } = await startEnsemble();
    await other.close();
    await leader.close();
    const reason = 'not ready: no leader: waiting for a quorum of the 3 voters';
    await expect.poll(() => ready(follower)).toBe(`503 ${reason}`);
    expect(read('docs/operate/on-call.md')).toContain(reason);
    expect(await get(follower.prometheusAddress, '/ready')).toMatch(/^503 /);
    expect(await get(follower.adminAddress, '/commands/ruok')).toMatch(/^200 /);
    expect([await metric(follower, 'quorum_size'), await metric(follower, 'leader_uptime')]).toEqual([3, Number.NaN]);
  },
  // `simulation/ensemble/unfinished-change.test.ts` stages the stalls, and follows the steps.
  'No leader after an interrupted reconfig': async () => {
    const { leader, settings, idOf } = await startEnsemble('reconfigEnabled=true', 'skipACL=yes');
    await using client = await connect(leader.connectString);
    const ports = await freePorts(3);
    const listed = settings.slice(0, 3).map((line, at) => `${line};127.0.0.1:${ports[at]}`);
    // The change moves the client ports, which may cost the reply.
    await client.reconfig({ newMembers: listed }).catch((error) => expect(error.code).toBe('CONNECTION_LOSS'));
    const ofLists = () =>
      entries.flatMap(
        ({ myid, msg }) => (myid === idOf(leader) && /^(a change needs|the members are now)/.exec(msg)?.[0]) || [],
      );
    await expect.poll(() => ofLists().slice(-2)).toEqual(['a change needs', 'the members are now']);
  },
  "A member refuses its leader's epoch": async () => {
    const { leader, follower, settings, idOf } = await startEnsemble();
    const [id, leaderId] = [idOf(follower), idOf(leader)];
    await follower.close();
    const file = join(folder, `${id}/version-2/acceptedEpoch`);
    writeFileSync(file, String(Number(readFileSync(file, 'utf8')) + 1));
    const returned = await start(settings, id);
    await untilLogged({ myid: id, msg: expect.stringContaining('restart the leader') });
    await leader.close();
    await start(settings, leaderId);
    await expect.poll(() => ready(returned)).toMatch(/^200 /);
  },
  'A member stays out, or had another tree': async () => {
    const [old, next] = [await startEnsemble(), [] as ZooKeeperServer[]];
    const write = async (server: ZooKeeperServer, path: string) => {
      await using client = await connect(server.connectString);
      for (let count = path.length; count > 0; count--) await client.create(`${path}${count}`);
    };
    await write(old.leader, '/old');
    const idFile = join(folder, '3/version-2/ensemble-id');
    await expect.poll(() => existsSync(idFile) && readFileSync(idFile, 'utf8')).toContain('confirmed');
    await Promise.all(servers.map((server) => server.close()));
    for (const id of [1, 2]) rmSync(join(folder, `${id}`), { recursive: true });
    for (const id of [1, 2]) next.push(await start(old.settings, id));
    await write(next[0], '/much-newer');
    const stranger = await start(old.settings, 3);
    await expect.poll(() => ready(stranger)).toContain('another ensemble runs at');
    await untilLogged({ msg: expect.stringContaining('and has a quorum') });
    await stranger.close();
    rmSync(idFile);
    const returned = await start(old.settings, 3);
    await expect.poll(() => ready(returned)).toBe('200 ready: follower');
    expect(await metric(returned, 'digest_mismatches_count')).toBe(1);
    await Promise.all(next.map((server) => server.close()));
    rmSync(join(folder, '1'), { recursive: true });
    const emptied = await start(old.settings, 1);
    await expect.poll(() => ready(emptied)).toContain('it has no data');
  },
  'The disk is full': async ({ skip }) => {
    skip(!existsSync('/dev/full'), 'this system has no /dev/full');
    const server = await start([], 1, { preallocateBytes: 0 });
    symlinkSync('/dev/full', join(folder, '1/version-2/log.1'));
    await expect(RawConnection.withSession(server.address.port)).rejects.toThrow('closed');
    await server.failed;
    expect(await ready(server)).toBe('503 not ready: the server has stopped');
  },
  'The data folder is gone': async () => {
    const server = await start(['tickTime=100']);
    expect(await metric(server, 'unrecoverable_error_count')).toBe(0);
    rmSync(join(folder, '1'), { recursive: true });
    await expect(RawConnection.withSession(server.address.port)).rejects.toThrow('closed');
    await expect.poll(() => ready(server)).toContain('See "The data folder is gone" in the manual');
    expect(await metric(server, 'unrecoverable_error_count')).toBe(1);
  },
  'Writes are slow': async () => {
    const server = await start(['fsync.warningthresholdms=0']);
    await RawConnection.withSession(server.address.port);
    expect(await metric(server, 'fsynctime_count')).toBeGreaterThan(0);
  },
  'A certificate ends soon': async () => {
    const notAfter = inDays(5);
    const page = await metricsWithTls(notAfter);
    const end = Math.floor(Number(notAfter) / 1000);
    expect(page).toContain(`\ncertificate_expiry_timestamp_seconds{port="client",} ${end}.0`);
    expect(page).toContain(`\nclient_certificate_expiry_timestamp_seconds{subject="CN=both",} ${end}.0`);
  },
  'Clients are rejected': async () => {
    const server = await start(['maxClientCnxns=1']);
    await RawConnection.withSession(server.address.port);
    await (await RawConnection.open(server.address.port)).closed;
    expect(await metric(server, 'connection_rejected')).toBe(1);
  },
  'Watches are refused': async () => {
    const server = await start(['connectionWatchBytesMax=1']);
    await using zookeeper = new ZooKeeper({ connectString: server.connectString });
    await expect(zookeeper.exists('/jobs/17', { watcher: () => undefined })).rejects.toThrow(QuotaExceededError);
    await untilLogged({ path: '/jobs/17', session: expect.stringMatching(/^0x/), limit: 'connectionWatchBytesMax' });
  },
};

/** Numbers may differ, and `…` stands for any text. */
const patternOf = (line: string): RegExp =>
  new RegExp(
    `^${line
      .replace(/[.*+?^$()[\]|\\]/g, '\\$&')
      .replace(/0x\w+|\d+/g, '\\w+')
      .replaceAll('…', '.*')}$`,
  );

test("the probes for Kubernetes use the AdminServer's default port, which is open on all addresses", () => {
  const { admin } = parseZooCfg('dataDir=/data\nclientPort=2181', { file: 'zoo.cfg' }).config;
  expect(read('docs/operate/deploy.md').match(/(?<=port: )\d+/g)).toEqual(Array(3).fill(String(admin?.port)));
  expect(['::', '0.0.0.0']).toContain(admin?.host);
});

test('each symptom has an incident', () => {
  expect(symptoms.filter(({ lines }) => lines.length > 0).map(({ title }) => title)).toEqual(Object.keys(INCIDENTS));
});

test.for(symptoms)('$title', async ({ title, lines }, context) => {
  await INCIDENTS[title]?.(context);
  const logged = () =>
    entries.map(({ level, msg }) => `${level.toUpperCase().padEnd(5)} - ${msg.replace(join(folder, '1'), '/data')}`);
  for (const line of lines) await expect.poll(logged).toContainEqual(expect.stringMatching(patternOf(line)));
});

test('an ensemble counts its work, in the metrics of the public dashboard and of the shipped alerts', async () => {
  const { leader, follower, idOf } = await startEnsemble();
  await using client = await connect(follower.connectString);
  await client.create('/app', { data: 'hello' });
  await client.getData('/app');

  // Two transactions: the session and the create.
  for (const name of ['proposal_count', 'commit_count', 'quorum_ack_latency_count']) {
    expect([await metric(leader, name), await metric(follower, name)], name).toEqual([2, 0]);
  }
  for (const name of ['learner_proposal_received_count', 'learner_commit_received_count', 'proposal_latency_count']) {
    expect([await metric(leader, name), await metric(follower, name)], name).toEqual([0, 2]);
  }
  expect((await metric(leader, 'diff_count')) + (await metric(leader, 'snap_count'))).toBeGreaterThanOrEqual(2);
  noteBackup(join(folder, `${idOf(leader)}`), Date.now());
  const pages = `${await metrics(leader)}\n${await metrics(follower)}`;
  expect(pages).toContain('write_per_namespace_sum{key="app",} 9.0');
  expect(pages).toContain('read_per_namespace_sum{key="app",} 77.0');

  const names = new Set(`${pages}\n${await metricsWithTls(inDays(99))}`.match(/^\w+/gm));
  const ofAlerts = read('monitoring/server-alerts.yml').match(/(?<=expr:.*)\b[a-z]+_\w+/g) ?? [];
  expect(ofAlerts).toContain('election_time_count');
  expect([...PUBLISHED, ...ofAlerts].filter((name) => !names.has(name))).toEqual([]);
  expect(
    Object.values(OMITTED)
      .flat()
      .filter((name) => names.has(name)),
  ).toEqual([]);
});
