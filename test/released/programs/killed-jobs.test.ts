/** Workers and producers of a release and of today share a job queue as processes, and both kinds get `kill -9`. */
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { connect, JobQueue } from 'curator-ts';
import { TestingServer } from 'curator-ts/testing';
import { expect, it, onTestFinished } from 'vitest';
import { GuardedProcess } from '../../support/process/guarded-process.fixture.ts';
import { current, released } from '../installed.ts';

const PROGRAM = fileURLToPath(new URL('job-process.js', import.meta.url));
const FOLDERS = { released, current };
const [PATH, LOG] = ['/jobs', '/log'];
const LIMITS = { concurrency: 12 };
const OFTEN = { interval: 10 };
/** A busy machine can cost a process its session. */
const HARMLESS = /^(planned|CONNECTION_LOSS|SESSION_EXPIRED|SESSION_FAILED|OWNERSHIP_LOST|OPERATION_TIMEOUT)$/;

it.for([
  { both: ['released', 'current'], hasOffers: false },
  { both: ['current', 'released'], hasOffers: false },
  { both: ['current', 'released'], hasOffers: true },
])('the first makes the queue: under kills, each job is completed once and in order: %j', async (row) => {
  const { both, hasOffers } = row;
  const server = await TestingServer.start({
    tickTimeMs: 500,
    maxSessionTimeoutMs: 60_000,
    ...(!hasOffers && { offersBytesMax: 0 }),
  });
  onTestFinished(() => server.close());
  await using client = await connect(server.connectString, { sessionTimeoutMs: 60_000 });
  await client.create(LOG);
  const crew = await newCrew(server.connectString);
  const members = () => client.getChildren(`${PATH}/workers`).catch(() => []);
  const completed = async () => (await client.checkExists(LOG)).numChildren;
  const goOn = async () => expect.poll(completed, OFTEN).toBeGreaterThan((await completed()) + 30);

  // The first three workers keep the house, so both versions do. From five on, the current ones become passive without offers.
  for (const [index, version] of [...both, ...both, 'current', 'current'].entries()) {
    await crew.start('worker', version);
    await expect.poll(members, OFTEN).toHaveLength(index + 1);
  }
  for (const version of both) await crew.start('producer', version);

  // One of the two runs changes to layout 2 while all are at work.
  const hasLimits = both[0] === 'released';
  if (hasLimits) await new JobQueue(client, PATH).configure(LIMITS);

  for (const version of both) {
    let victim: GuardedProcess | undefined = crew.living('worker', version).at(-1);
    if (!hasOffers)
      await expect.poll(async () => (victim = await findMonitor(client, crew.living('worker'))), OFTEN).toBeDefined();
    await crew.replace(victim, 'SIGKILL');
    await crew.replace(crew.living('worker', version)[0], 'SIGURG');
    await crew.replace(crew.living('producer', version)[0], 'SIGKILL');
    await expect.poll(members, OFTEN).toHaveLength(6);
    await goOn();
  }
  for (const producer of crew.living('producer')) await producer.end('SIGKILL');

  // When their sessions have ended, no add is under way.
  await expect.poll(async () => (await client.checkExists(`${PATH}-producers`))?.numChildren ?? 0).toBe(0);
  await expect.poll(() => client.getChildren(`${PATH}/jobs`)).toEqual([]);
  await Promise.all(crew.living('worker').map((worker) => worker.end('SIGTERM')));
  await new JobQueue(client, '/unused', { partitions: 32 }).resume();
  if (hasLimits) await new JobQueue(client, '/unused').configure(LIMITS);
  const unused = await pathsBelow(client, '/unused');
  await expect.poll(() => pathsBelow(client, PATH), { message: 'nothing is left over' }).toEqual(unused);

  const read = async (name) => JSON.parse(String((await client.getData(`${LOG}/${name}`)).data));
  const log = await Promise.all((await client.getChildren(LOG)).sort().map(read));
  const events = await crew.events();
  checkLog(log, events);
  expect(new Set(log.map(({ pid }) => crew.versionOf(pid)))).toEqual(new Set(both));
  expect(events.filter(({ error }) => error !== undefined && !HARMLESS.test(error))).toEqual([]);
  expect(
    events.filter(({ warning }) => /had lost/.test(warning)),
    'no repair was needed',
  ).toEqual([]);
});

/** Compares the completions with what the producers have printed. */
function checkLog(log, events) {
  const storedAt = new Map(events.filter(({ stored }) => stored).map(({ stored, at }) => [stored, at]));
  const offers = events
    .filter(({ offered }) => offered)
    .map(({ offered: { data, ...options }, at }) => ({ ...data, ...options, at, storedAt: storedAt.get(data.name) }));
  const names = log.map(({ name }) => name);
  const done = names.flatMap((name) => offers.filter((offer) => offer.name === name));

  const followUps = done.filter(({ hasFollowUp }) => hasFollowUp).map(({ name }) => `after ${name}`);
  const owed = offers.filter(({ storedAt, ifKnown }) => storedAt !== undefined && ifKnown === undefined);
  const expected = new Set([...owed, ...done].map(({ name }) => name).concat(followUps));
  expect(names.toSorted(), 'each job and follow-up is completed once').toEqual([...expected].sort());

  // Within a bulk, no job is stored before the next is offered.
  const isOfOneProducer = (a, b) => a.name.split('-')[0] === b.name.split('-')[0];
  const precedes = (a, b) => a.storedAt < b.at || (isOfOneProducer(a, b) && a.at < b.at);
  for (const id of ['replaced', 'replaced in line']) {
    const last = done.findLast((job) => job.id === id);
    const lost = offers.filter((job) => job.id === id && job.storedAt !== undefined && precedes(last, job));
    expect(lost, 'the last replacement has run').toEqual([]);
  }
  for (const key of ['key 0', 'key 2', 'key 4']) {
    const line = done.filter((job) => job.key === key);
    const overtaken = line.filter((job, index) => line.slice(0, index).some((earlier) => precedes(job, earlier)));
    expect(overtaken, `${key} keeps its order`).toEqual([]);
    const tokens = log.filter((entry) => entry.key === key).map(({ token }) => BigInt(token));
    expect(tokens.filter((token, index) => token <= tokens[index - 1])).toEqual([]);
  }
}

/** The processes of one test. They end with it. */
async function newCrew(connectString) {
  const folder = await mkdtemp(join(tmpdir(), 'killed-jobs-'));
  const output = join(folder, 'output');
  const started = new Map();
  onTestFinished(async () => {
    await Promise.all([...started.keys()].map((each) => each.end('SIGKILL')));
    await rm(folder, { recursive: true });
  });
  async function start(role, version) {
    const command = [process.execPath, PROGRAM, role, FOLDERS[version], connectString, PATH, LOG];
    started.set(await GuardedProcess.start(command, output), { role, version });
  }
  return {
    start,
    /** Oldest first. */
    living: (role, version?) =>
      [...started].flatMap(([each, kind]) =>
        !each.hasExited && kind.role === role && kind.version === (version ?? kind.version) ? [each] : [],
      ),
    versionOf: (pid) => [...started].find(([each]) => each.pid === pid)[1].version,
    /** The signal must lead to a `kill -9`. */
    async replace(victim, signal) {
      victim.signal(signal);
      expect(await victim.exited).toBe(128 + 9);
      await start(started.get(victim).role, started.get(victim).version);
    },
    events: async () =>
      (await readFile(output, 'utf8'))
        .trimEnd()
        .split('\n')
        .map((line) => (line.startsWith('{') ? JSON.parse(line) : { error: line })),
  };
}

/** Undefined unless a monitor has renewed its promise, so that the others have had time to become passive. */
async function findMonitor(client, workers) {
  const monitor = await client.checkExists(`${PATH}/lookout`);
  if (!monitor?.version) return undefined;
  for (const name of await client.getChildren(`${PATH}/workers`)) {
    const { data, stat } = await client.getData(`${PATH}/workers/${name}`);
    if (stat.ephemeralOwner === monitor.ephemeralOwner)
      return workers.find(({ pid }) => String(data).endsWith(`:${pid}`));
  }
}

async function pathsBelow(client, path) {
  const names = (await client.getChildren(path)).sort();
  const below = await Promise.all(names.map((name) => pathsBelow(client, `${path}/${name}`)));
  return names.flatMap((name, index) => [name, ...below[index].map((each) => `${name}/${each}`)]);
}
