/** The functions that a program passes as options or arguments. */
import { type CuratorFramework, OPEN_ACL, SchemaSet } from 'zookeeper-client-ts';
import { watch } from 'zookeeper-client-ts/rx';
import * as recipes from 'zookeeper-recipes-ts';
import { INSTANCE, register, writeTree } from './listener-places.fixture.ts';
import { before, type Code, PATH, type Place, type Start, SYNCHRONOUS } from './place.fixture.ts';

const { string } = recipes;

/** It runs for a call, and its answer is not awaited. */
const inCall = (name: string, covers: string[], start: Start, more: Partial<Place> = {}): Place => ({
  ...{ name, covers, kind: 'call', names: [], without: SYNCHRONOUS },
  start,
  ...more,
});

const inBackground = (name: string, covers: string[], names: string[], more: Partial<Place>): Place => ({
  ...{ name, covers, kind: 'function', names, provoke: writeTree },
  ...more,
});

const reading = (code: Code) => ({ ...string, deserialize: before(code, string.deserialize) });
/** The first value is read for the caller of `start`. */
const readingLater = (code: Code) => ({
  ...string,
  deserialize: (data: Uint8Array) => (string.deserialize(data) === '1234' ? reading(code) : string).deserialize(data),
});
const schemaOf = (code: Code) =>
  ({
    '~standard': { version: 1, vendor: 'test', validate: before(code, (value: unknown) => ({ value })) },
  }) as const;
const create = (client: CuratorFramework) => client.create(`${PATH}-`, { mode: 'PERSISTENT_SEQUENTIAL', data: 'data' });
const jobsOf = (client: CuratorFramework) => new recipes.JobQueue(client, PATH, { partitions: 2 });
const putWith = (client: CuratorFramework, serializer: recipes.Serializer<string>) =>
  new recipes.DistributedQueue(client, PATH, { serializer }).put('data');

async function choose(client: CuratorFramework, options: recipes.ServiceProviderOptions): Promise<void> {
  const discovery = await new recipes.ServiceDiscovery(client, PATH).start();
  await (await discovery.serviceProvider(INSTANCE.name, options).start()).waitForInstance();
}

const TO_CONNECT = 'the client never gives up connecting';
const AT_EACH_SESSION = 'it loses the session, and the next session needs it again';

export const FUNCTION_PLACES: Place[] = [
  inCall('the where of a search for jobs', ['JobFilter.where'], async (client, code) => {
    const jobs = jobsOf(client);
    await jobs.add('data');
    await jobs.getJobs('waiting', { where: before(code, () => true), limit: 1 });
  }),
  inBackground("a cache's serializer", ['Serializer.deserialize'], ['CuratorCache', PATH], {
    start: (client, code) => new recipes.CuratorCache(client, PATH, { serializer: reading(code) }).start(),
  }),
  inBackground("a shared value's serializer", ['Serializer.deserialize'], ['SharedValue', PATH], {
    start: (client, code) => new recipes.SharedValue(client, PATH, 'seed', { serializer: readingLater(code) }).start(),
  }),
  inBackground("a model's schema", ["StandardSchema.'~standard'.validate", 'json(parse)'], ['model', PATH], {
    async start(client, code) {
      for await (const _ of recipes.model(PATH, schemaOf(code)).at(client).watch());
    },
  }),
  inBackground('the function of values$', ['WatchedZnode.values$(read)'], ['values$', PATH], {
    start: (client, code) => watch(client, PATH).values$(code).subscribe(),
  }),
  inBackground(
    "a cache's selector",
    ['TreeSelector.acceptChild', 'TreeSelector.traverseChildren'],
    ['CuratorCache', PATH],
    {
      start(client, code) {
        const selector = { acceptChild: before(code, () => true), traverseChildren: () => true };
        return new recipes.CuratorCache(client, PATH, { selector }).start();
      },
      provoke: (client) => client.create(`${PATH}/a`, { parents: true }),
      steady: {
        throws: 'the cache must follow its tree again as soon as the selector lets it',
        blocks: AT_EACH_SESSION,
      },
      pauseMs: 5000,
    },
  ),
  inBackground("a service's payload parser", ['JsonInstanceSerializerOptions.parsePayload'], ['ServiceCache', PATH], {
    async start(client, code) {
      const serializer = new recipes.JsonInstanceSerializer({ parsePayload: code });
      await (await new recipes.ServiceDiscovery(client, PATH, { serializer }).start())
        .serviceCache(INSTANCE.name)
        .start();
    },
    provoke: register,
  }),
  inBackground(
    'the logger',
    ['debug', 'info', 'warn', 'error', 'logWithFields', 'isLevelEnabled'].map((name) => `Logger.${name}`),
    ['the logger threw'],
    {
      options: (code) => ({ logger: { debug() {}, info() {}, warn: code, error() {} } }),
      told: { blocks: 'it is the one that would say so' },
      provoke: 'outage',
    },
  ),
  inBackground('the pause of a job', ['RetryPauses'], ['JobQueue', PATH, 'order-17', 'attempt 1'], {
    start: (client, code) =>
      jobsOf(client).work(({ attempt }) => attempt === 1 && Promise.reject(new Error('an earlier failure')), {
        retryPauseMs: before(code, () => 100),
      }),
    provoke: (client) => jobsOf(client).add('data', { id: 'order-17' }),
  }),
  inBackground("a circuit breaker's policy", ['RetryPolicy.nextDelayMs'], ['circuitBreaking'], {
    options: (code) => ({ circuitBreaking: { nextDelayMs: before(code, () => undefined) } }),
    provoke: 'outage',
  }),
  inBackground(
    'the ensemble provider',
    ['getConnectionString', 'setConnectionString', 'updateServerListEnabled', 'start', 'close'].map(
      (name) => `EnsembleProvider.${name}`,
    ),
    ['ensemble provider'],
    {
      ensemble(code, hosts) {
        let count = 0;
        // The first answer is for the caller of `connect`.
        const getConnectionString = () => (count++ === 0 ? hosts : before(code, () => hosts)());
        return { getConnectionString, setConnectionString() {}, updateServerListEnabled: () => true };
      },
      steady: { blocks: AT_EACH_SESSION },
      provoke: 'outage',
    },
  ),
  {
    name: 'a function for secrets',
    covers: ['Renewable', 'ClientTls'],
    kind: 'function',
    names: ['the option authorization'],
    options(code) {
      let count = 0;
      // The first answer is for the caller of `connect`.
      return { authorization: async () => (count++ === 0 ? undefined : await code()) ?? [] };
    },
    // Its answer is awaited. Each attempt to connect asks it again.
    without: { hangs: undefined, 'hangs at SIGTERM': undefined },
    told: {
      hangs: 'it is an outage, and a logger gets its reason',
      'hangs at SIGTERM': 'the shutdown does not wait for it',
    },
    steady: { throws: TO_CONNECT, hangs: TO_CONNECT, blocks: TO_CONNECT },
    pauseMs: 500,
    provoke: 'outage',
  },
  inCall(
    'the retry policy',
    ['RetryPolicy.nextDelayMs'],
    async (client) => {
      await new Promise((resolve) => setTimeout(resolve, 1500));
      await client.checkExists(PATH);
    },
    { options: (code) => ({ retry: { nextDelayMs: before(code, () => undefined) } }), provoke: 'outage' },
  ),
  inCall('the ACL provider', ['ACLProvider.getAclForPath', 'ACLProvider.getDefaultAcl'], create, {
    options: (code) => ({
      aclProvider: { getAclForPath: before(code, () => OPEN_ACL), getDefaultAcl: () => OPEN_ACL },
    }),
  }),
  inCall('the compression provider', ['CompressionProvider.compress', 'CompressionProvider.decompress'], create, {
    options: (code) => ({
      enableCompression: true,
      compressionProvider: {
        compress: async (_path, data) => (await code()) ?? data,
        decompress: (_path, data) => data,
      },
    }),
    without: {},
    isInWrite: true,
  }),
  inCall("a schema's check", ['Schema.validate'], create, {
    options: (code) => ({
      schemaSet: new SchemaSet([{ name: 'all', path: /.*/, validate: before(code, () => true) }]),
    }),
  }),
  inCall("a producer's serializer", ['Serializer.serialize'], (client, code) =>
    putWith(client, { ...string, serialize: before(code, string.serialize) }),
  ),
  inCall('the headers of a trace', ['withTrace(headers)'], (client, code) =>
    putWith(
      client,
      recipes.withTrace(
        string,
        before(code, () => ({})),
      ),
    ),
  ),
  inCall(
    'the change of an update',
    ['SharedValue.update(change)', 'SharedCount.update(change)', 'TypedZnode.update(change)'],
    async (client, code) =>
      (await new recipes.SharedCount(client, `${PATH}-${client.sessionId}`, 0).start()).update(before(code, () => 1)),
  ),
  inCall(
    'the work of withSession',
    ['CuratorFramework.withSession(work)'],
    (client, code) => client.withSession(async () => code(), { mode: 'FAIL' }),
    {
      without: {},
    },
  ),
  inCall("a semaphore's limit", ['SharedCountReader.getCount'], (client, code) => {
    const limit = { getCount: before(code, () => 9), on: () => () => undefined };
    return new recipes.InterProcessSemaphoreV2(client, `${PATH}-${client.sessionId}`, limit).acquire({
      timeoutMs: 5000,
    });
  }),
  inCall(
    "a provider's strategy",
    ['ProviderStrategy.getInstance'],
    (client, code) => choose(client, { strategy: { getInstance: before(code, () => INSTANCE) } }),
    { provoke: register },
  ),
  inCall(
    "a provider's weights",
    ['WeightedStrategy(weightOf)'],
    (client, code) => choose(client, { strategy: new recipes.WeightedStrategy(before(code, () => 1)) }),
    { provoke: register },
  ),
  inCall(
    "a provider's filter",
    ['ServiceProviderOptions.filters'],
    (client, code) => choose(client, { filters: [before(code, () => true)] }),
    { provoke: register },
  ),
  inCall('the paths of a discovery', ['DiscoveryPathConstructor.getPathForInstances'], async (client, code) => {
    const paths = { basePath: PATH, getPathForInstances: before(code, () => PATH) };
    await (await new recipes.ServiceDiscovery(client, paths).start()).queryForInstances(INSTANCE.name);
  }),
];
