/**
 * Calls every public function, constructor and method that takes options, as JavaScript might: with a number, a text, a function, a
 * misspelt option, and text for each flag and number. Each must be refused. The calls come from the published types, so a new one
 * is covered by itself; at most it needs a sample below.
 */
// biome-ignore-all lint/suspicious/noExplicitAny: these are the calls that types forbid
// @module-tag long
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { firstValueFrom, isObservable } from 'rxjs';
import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from 'vitest';
import * as clients from 'zookeeper-client-ts';
import * as clientRx from 'zookeeper-client-ts/rx';
import * as recipes from 'zookeeper-recipes-ts';
import * as recipesRx from 'zookeeper-recipes-ts/rx';
import * as servers from 'zookeeper-server-ts';
import * as testing from 'zookeeper-server-ts/testing';
import { type PublicCall, publicCalls } from './public-calls.fixture.ts';

const MODULES: Record<string, any> = {
  'client/dist/index': clients,
  'client/dist/rx': clientRx,
  'recipes/dist/index': recipes,
  'recipes/dist/rx': recipesRx,
  'server/dist/index': servers,
  'server/dist/testing/testing-server': testing,
};

const NOT_CALLED = [
  // Their second argument is that of JavaScript's `Error`.
  /^new \w+Error$/,
  // Only the library constructs these, from its own parts.
  /^new (\w+Builder|ServiceProvider|ServiceCache|Server|MemoryDisk|Znode|Ownership|LeaderHandle|TestingFault|CertificateAuthority)$/,
  // Their argument is a record that the library has made.
  /\.(nextDelayMs|restore|onAppended|reportError|__@REPORT@\d+)$/,
  // Interfaces and base classes: their implementations are called.
  /\b(InterProcessLock|FairLock|ConsumableQueue|AtomicZnode|DistributedAtomicNumber)\b/,
  // They are checks themselves.
  /^(validatePath|checkSignalOption)$/,
];

/** They ignore what events and timers pass, and take a number that is no exit code for their time limit. */
const LENIENT = ['start', 'close', 'release', 'ack', 'requeue', 'reject', 'complete', 'fail'];

/** Their path is that of an item of the queue. */
const TAKE_AN_ITEM = ['DistributedDelayQueue.cancel', 'DistributedDelayQueue.reschedule'];

/** Numbers that are meant to be given as text as well, because they come from the environment. */
const READ_AS_TEXT = ['port', 'sslPort'];

const titleOf = ({ owner, kind, method }: PublicCall) =>
  kind === 'constructor' ? `new ${owner}` : kind === 'function' ? owner : `${owner}.${method}`;
const ALL = publicCalls(Object.keys(MODULES)).map((call) => ({ ...call, title: titleOf(call) }));
const CALLS = ALL.filter(({ title }) => !NOT_CALLED.some((pattern) => pattern.test(title)));
type Call = (typeof ALL)[number];

const folder = mkdtempSync(join(tmpdir(), 'wrong-options-'));
let server: testing.TestingServer;
let client: clients.CuratorFramework;
let results: Promise<any>[] = [];
let count = 0;

beforeAll(async () => {
  server = await testing.TestingServer.start({ extendedTypesEnabled: true });
});
beforeEach(async () => {
  client = await clients.connect(server.connectString);
  client.on('error', () => undefined);
});
afterEach(async () => {
  // Many calls still hold what they have got.
  await client.close({ timeoutMs: 0 });
  await Promise.allSettled(results.map(async (result) => (await result)?.close?.()));
  results = [];
});
afterAll(async () => {
  await server.close();
  rmSync(folder, { recursive: true });
});

const newPath = () => `/p${count++}`;
const nothing = async () => undefined;
const newZnode = () => recipes.model(newPath(), recipes.bytes).at(client);

/** Right arguments, by the names of parameters and of required options. */
const SAMPLES: readonly (readonly [RegExp, (owner: string) => unknown])[] = [
  [/^client$/, () => client],
  [/^(path|\w+Path|prefix)$/, newPath],
  [/^connectString$/, () => server.connectString],
  [/^dataDir$/, () => join(folder, newPath())],
  [
    /^(value|expected|delta|seed\w*)$/,
    (owner) => (/Long/.test(owner) ? 1n : /Integer|Count/.test(owner) ? 1 : Buffer.from('1')),
  ],
  // The data of jobs is JSON.
  [/^(data|stored)$/, (owner) => (/Job/.test(owner) ? 1 : Buffer.from('1'))],
  [/^values$/, () => [Buffer.from('1')]],
  [/^(count|priority|not|quantity|maxLeases|voters|member\w+)$/, () => 1],
  [/^dueAt$/, () => new Date()],
  [/^ms$|Ms$/, () => 60_000],
  [/^(name|id|thisId|file)$/, () => 'a'],
  [/^(attempt|work|watcher|consumer|job)$/, () => nothing],
  [/^change$/, () => (value: unknown) => value],
  [/^previous$/, () => ({ version: 0, zxid: 0n, value: 1 })],
  [/^timing$/, () => ({ cron: '@yearly' })],
  [/^limits$/, () => ({ concurrency: 1 })],
  [/^state$/, (owner) => (owner === 'JobQueue' ? 'failed' : 'CONNECTED')],
  [/^(result|error)$/, () => 'a'],
  [/^subject$/, () => 'CN=a'],
  [/^scheme$/, () => 'digest'],
  [/^auth$/, () => 'a:b'],
  [/^acl$/, () => clients.OPEN_ACL],
  [/^(ops|multi)$/, () => [client.op.check('/')]],
  [/^(reads|schemas|jobs)$/, () => []],
  [/^json$/, () => '[]'],
  [/^text$/, () => 'dataDir=/data\nclientPort=2181'],
  [/^operation$/, () => 'reconfig'],
  [/^locks$/, () => [newPath()]],
  [/^(steps|keys)$/, () => []],
  [/^read$/, () => nothing],
  [/^znode$/, newZnode],
  [/^listener$/, () => ({ takeLeadership: nothing })],
  [/^instance$/, () => recipes.makeServiceInstance({ name: 'a' })],
  [/^queue$/, (owner) => new (/Job$/.test(owner) ? recipes.JobQueue : recipes.DistributedQueue)(client, newPath())],
];

function sampleOf(name: string, owner: string): unknown {
  const sample = SAMPLES.find(([pattern]) => pattern.test(name));
  if (sample === undefined) throw new Error(`add a sample of ${name} for ${owner}`);
  return sample[1](owner);
}

const argumentsOf = ({ parameters, owner }: Call) => parameters.map((name) => sampleOf(name, owner));
const optionsOf = ({ required, owner }: Call) => ({
  ...Object.fromEntries(required.map((name) => [name, sampleOf(name, owner)])),
  ...(owner === 'ZooKeeperServer' && { clientPort: 0, clientPortAddress: '127.0.0.1' }),
});

const acquireGroup = () => new recipes.InterProcessMultiLock(client, [newPath()]).acquire();

const newShards = () => recipes.shards(client, newPath(), { keys: [] }, nothing);

const newJobQueue = () => new recipes.JobQueue(client, newPath(), { partitions: 1 });

async function takeJob() {
  const queue = newJobQueue();
  await queue.add('a');
  return (await queue.consume()[Symbol.asyncIterator]().next()).value;
}

async function takeBatchJob() {
  const queue = newJobQueue();
  await queue.add('a');
  const { promise, resolve } = Promise.withResolvers();
  queue.workInBatches(
    async ([job], { signal }) => {
      resolve(job);
      await once(signal, 'abort');
    },
    { size: 1 },
  );
  return await promise;
}

/** Objects that no constructor with options makes. */
const INSTANCES: Record<string, () => unknown> = {
  CuratorFramework: () => client,
  WatcherRemoveCuratorFramework: () => client.newWatcherRemoveCuratorFramework(),
  ZooKeeper: () => client.zookeeper,
  TransactionBuilder: () => client.transaction().check().forPath('/'),
  DistributedBarrier: () => new recipes.DistributedBarrier(client, newPath()),
  DistributedDoubleBarrier: () => new recipes.DistributedDoubleBarrier(client, newPath(), 1),
  SimpleDistributedQueue: () => new recipes.SimpleDistributedQueue(client, newPath()),
  SharedCount: () => new recipes.SharedCount(client, newPath(), 0),
  CachedAtomicLong: () => new recipes.CachedAtomicLong(new recipes.DistributedAtomicLong(client, newPath()), 2),
  CachedAtomicInteger: () =>
    new recipes.CachedAtomicInteger(new recipes.DistributedAtomicInteger(client, newPath()), 2),
  ServiceCache: () => new recipes.ServiceDiscovery(client, newPath()).serviceCache('a'),
  ServiceProvider: () => new recipes.ServiceDiscovery(client, newPath()).serviceProvider('a'),
  Ownership: () => new recipes.InterProcessMutex(client, newPath()).acquire(),
  OwnershipGroup: acquireGroup,
  LockManager: () => recipes.lockManager(client, newPath()),
  QueueMessage: async () => {
    const queue = new recipes.DistributedQueue(client, newPath());
    await queue.put(Buffer.from('1'));
    return (await queue.consume()[Symbol.asyncIterator]().next()).value;
  },
  TypedZnode: newZnode,
  TypedChildren: () => recipes.model(`${newPath()}/{id}`, recipes.bytes).all(client),
  WatchedZnode: () => clientRx.watch(client, newPath()),
  ScheduleHandle: () => recipes.schedule(client, newPath(), { cron: '@yearly' }, () => undefined),
  ShardsHandle: newShards,
  LeaderHandle: () => recipes.lead(client, newPath(), nothing),
  ConsumerHandle: () => newJobQueue().work(nothing),
  WorkerHandle: () => newJobQueue().work(nothing),
  JobQueue: newJobQueue,
  AddedJob: () => newJobQueue().add('a'),
  Job: takeJob,
  ActiveJob: takeJob,
  ResumableJob: takeJob,
  HeldJob: takeJob,
  BatchJob: takeBatchJob,
  CertificateAuthority: () => testing.createCertificateAuthority(),
  TestingServer: () => testing.TestingServer.start(),
  TestingCluster: () => testing.TestingCluster.start(1),
};

async function instanceFor({ owner, entry, method }: Call): Promise<any> {
  const construct = ALL.find(({ title }) => title === `new ${owner}`);
  const instance =
    (owner === 'CuratorFramework' && method === 'close' ? await clients.connect(server.connectString) : undefined) ??
    (await INSTANCES[owner]?.()) ??
    (construct && new MODULES[entry][owner](...argumentsOf(construct), optionsOf(construct)));
  if (instance === undefined) throw new Error(`add an instance of ${owner}`);
  results.push(instance);
  if (entry.startsWith('recipes') && method !== 'start') await instance.start?.();
  return instance;
}

/** Options are checked at the call: one that has not objected after a round trip has taken them. */
async function outcomeOf(
  call: Call,
  options: unknown,
): Promise<'throws' | 'rejects' | 'aborts' | 'returns' | 'goes on'> {
  const exported = MODULES[call.entry][call.owner];
  const target = call.kind === 'method' ? await instanceFor(call) : exported;
  const given = [...argumentsOf(call), options];
  if (TAKE_AN_ITEM.includes(call.title)) given[0] = await target.schedule(Buffer.from('1'), new Date());
  let returned: any;
  const result = (async () => {
    if (call.kind === 'constructor') return new target(...given);
    returned = call.kind === 'function' ? target(...given) : target[call.method](...given);
    // A setter may still replace a value, so a builder checks them last.
    if (call.method === 'builder') return returned.connectString(server.connectString).build();
    // A stream does nothing before its first step.
    if (isObservable(returned)) return firstValueFrom(returned);
    return returned?.[Symbol.asyncIterator]?.().next() ?? returned;
  })();
  results.push(result);
  let error: any;
  result.catch((thrown) => (error = thrown));
  await client.sync('/');
  const isAsync = returned instanceof Promise;
  if (['InvalidArgumentError', 'ConfigError', 'TlsSettingError'].includes(error?.name))
    return isAsync ? 'rejects' : 'throws';
  if (error?.code === 'OWNERSHIP_LOST') return 'aborts';
  return isAsync ? 'goes on' : 'returns';
}

it('finds the calls, with their flags and numbers', () => {
  expect(CALLS.length).toBeGreaterThan(200);
  expect(CALLS.find(({ title }) => title === 'new CuratorCache')?.flags).toContain('singleNode');
  expect(CALLS.find(({ title }) => title === 'new DistributedQueue')?.numbers).toContain('maxItems');
});

it.each(CALLS.map((call) => [call.title, call] as const))('%s', async (_, call) => {
  const silent: string[] = [];
  const check = async (what: string, options: unknown, ...accepted: string[]) => {
    const outcome = await outcomeOf(call, options);
    if (!accepted.includes(outcome)) silent.push(`${what}: ${outcome}`);
  };
  const usual = await outcomeOf(call, optionsOf(call));
  expect(['goes on', 'returns']).toContain(usual);
  // A call that returns a promise never throws.
  const refusal = usual === 'goes on' ? 'rejects' : 'throws';
  await check('an unknown option that is undefined', { ...optionsOf(call), unset: undefined }, usual);
  if (call.kind === 'method' && LENIENT.includes(call.method)) {
    if (call.method === 'start' && usual === 'goes on' && call.names.includes('signal'))
      await check('misspelt', { misspelt: 1 }, refusal);
    for (const passed of [0, 1, 5000, 'SIGTERM', null, new Event('abort')]) await check(String(passed), passed, usual);
  } else {
    for (const wrong of [5, 'text', nothing]) await check(typeof wrong, wrong, refusal);
    await check('misspelt', { ...optionsOf(call), misspelt: 1 }, refusal);
  }
  for (const name of call.flags) await check(name, { ...optionsOf(call), [name]: 'true' }, refusal);
  // A builder takes no `timeoutMs`.
  const unchecked = call.method === 'builder' ? ['timeoutMs'] : READ_AS_TEXT;
  for (const name of call.numbers.filter((each) => !unchecked.includes(each)))
    await check(name, { ...optionsOf(call), [name]: '2' }, refusal);
  if (call.names.includes('signal') && usual === 'goes on' && call.required.length === 0) {
    const lock = await recipes.lockManager(client, newPath()).request('a', (granted) => granted);
    const held = await new recipes.InterProcessMutex(client, newPath()).acquire();
    await held.release();
    const ofSignal = await outcomeOf(call, { signal: held.signal });
    const mayCollide = call.names.some((name) => ['id', 'name', 'mode'].includes(name));
    for (const handle of [lock, held])
      await check(`the signal of ${handle.constructor.name}`, handle, ofSignal, ...(mayCollide ? [refusal] : []));
  }
  expect(silent.join(', ')).toBe('');
});
