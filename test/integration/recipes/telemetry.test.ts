import { channel } from 'node:diagnostics_channel';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { SpanStatusCode, trace } from '@opentelemetry/api';
import { MeterProvider, MetricReader } from '@opentelemetry/sdk-metrics';
import { InMemorySpanExporter, SimpleSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace';
import * as conventions from '@opentelemetry/semantic-conventions';
import { AggregatorRegistry, Registry } from 'prom-client';
import { expect, it, onTestFinished, vi } from 'vitest';
import { connect, ErrorCode } from 'zookeeper-client-ts';
import { internalsOf } from 'zookeeper-client-ts/internal';
import {
  DistributedQueue,
  InterProcessMutex,
  InterProcessSemaphoreV2,
  JobQueue,
  json,
  LeaderLatch,
  shards,
  string,
  withTrace,
} from 'zookeeper-recipes-ts';
import { collectMetrics as collectIntoMeter, collectSpans, tracedSerializer } from 'zookeeper-recipes-ts/opentelemetry';
import { collectMetrics } from 'zookeeper-recipes-ts/prom-client';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { FakeServer } from '../../../client/src/operations/fake-server.fixture.ts';
import { METRICS, type Metric } from '../../../recipes/src/telemetry/metric-table.ts';
import { untilSignal } from '../../support/recipes/shard-owners.fixture.ts';

async function started(options = {}) {
  const server = new FakeServer();
  const client = await connect(server.connectString, { ...options, ports: server.ports });
  onTestFinished(() => void vi.restoreAllMocks());
  return { server, client, mutex: new InterProcessMutex(client, '/lock') };
}

function withMetrics(options = {}) {
  const registry = new Registry();
  const stop = collectMetrics({ ...options, registry });
  onTestFinished(stop);
  const series = async (name: string) =>
    (await registry.metrics())
      .split('\n')
      .flatMap((line) => (line.startsWith(name) ? line.slice(name.length).trim() : []));
  return { registry, series, stop };
}

function withMeter() {
  const reader = new (class extends MetricReader {
    protected async onForceFlush() {}
    protected async onShutdown() {}
  })();
  const meterProvider = new MeterProvider({ readers: [reader] });
  const collect = async () => (await reader.collect()).resourceMetrics.scopeMetrics[0]?.metrics ?? [];
  const points = async (name: string) =>
    (await collect()).find(({ descriptor }) => descriptor.name === name)?.dataPoints;
  return { meterProvider, collect, points };
}

/** Gives every metric a series, as the recipes would. Returns the function that ends the waits, grants and the queue. */
function useEverything(name: string): () => void {
  const publish = (to: string, message: object) => channel(to).publish(message);
  const path = `/${name}`;
  const client = Symbol(name);
  const jobs = { failed: 1, delayed: 2, dependent: 3 };
  const error = Object.assign(new Error('cancelled'), { code: name });
  publish('tracing:zookeeper:request:asyncEnd', { operation: 'getData', error, latencyMs: 1 });
  publish('zookeeper:connection-state', { state: 'LOST' });
  publish('zookeeper:retry', {});
  publish('zookeeper:client', { client, status: 'disconnected' });
  publish('zookeeper:queue-depth', { path, depth: 10, oldestAt: new Date(0), jobs });
  publish('zookeeper:shards', { path, instance: client, event: 'failed', assigned: 2, owned: 1 });
  const item = { path };
  for (const end of ['start', 'end']) publish(`zookeeper:queue-item:${end}`, item);
  const owners = ['lock', 'leadership'].map((kind) => ({ kind, path, znode: kind + path, token: 1n, durationMs: 1 }));
  for (const owner of owners) {
    publish('zookeeper:acquire:start', owner);
    publish('zookeeper:ownership', { ...owner, event: 'won' });
  }
  return () => {
    publish('zookeeper:queue-depth', { path });
    publish('zookeeper:shards', { path, instance: client, event: 'closed' });
    for (const owner of owners) {
      publish('zookeeper:acquire:end', owner);
      publish('zookeeper:ownership', { ...owner, event: 'released' });
    }
  };
}

function withSpans(options = {}) {
  const exporter = new InMemorySpanExporter();
  const tracerProvider = new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] });
  onTestFinished(collectSpans({ ...options, tracerProvider }));
  return (name: string) => exporter.getFinishedSpans().filter((span) => span.name === name);
}

it('a lock builds log lines, messages and spans only while they are on', async () => {
  const { client, mutex } = await started();
  const internals = internalsOf(client);
  const { log } = internals;
  const channels = ['zookeeper:ownership', 'zookeeper:acquire:start', 'tracing:zookeeper:request:asyncEnd'];
  const count = async () => {
    let lines = 0;
    internals.log = (level, toEntry) => log.call(internals, level, () => ({ ...toEntry(), number: ++lines }));
    const published = channels.map((name) => vi.spyOn(channel(name), 'publish'));
    await mutex.using(() => undefined);
    const counts = [lines, ...published.map(({ mock }) => mock.calls.length)];
    for (const spy of published) spy.mockRestore();
    return counts;
  };
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv('DEBUG', '');
  withMetrics().stop();
  expect(await count()).toEqual([0, 0, 0, 0]);
  withMetrics();
  vi.stubEnv('DEBUG', 'zookeeper:recipe');
  vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  expect(await count()).toEqual([2, 2, 1, 3]);
});

it('gauges show for how long a lock has been held and waited for, until that ends', async () => {
  const { series } = withMetrics();
  const { mutex } = await started();
  const now = vi.spyOn(performance, 'now').mockReturnValue(0);
  const held = await mutex.acquire();
  now.mockReturnValue(100_000);
  const next = mutex.using(() => undefined);
  now.mockReturnValue(400_000);
  expect(await series('zookeeper_lock_')).toEqual([
    'held_seconds{path="/lock"} 400',
    'waiting_seconds{path="/lock"} 300',
  ]);
  await Promise.all([held.release(), next]);
  expect(await series('zookeeper_lock_')).toEqual([]);
  expect(await series('zookeeper_acquire_duration_seconds_sum')).toEqual([
    '{kind="lock",path="/lock",outcome="granted"} 300',
  ]);
});

it('an outage shows as a disconnected client and an election without a leader; a shutdown ends both', async () => {
  const { series } = withMetrics();
  const { server, client } = await started();
  const now = vi.spyOn(performance, 'now').mockReturnValue(0);
  const both = async () => [
    ...(await series('zookeeper_client_disconnected')),
    ...(await series('zookeeper_election_leading')),
  ];
  await new LeaderLatch(client, '/master').start().leadership();
  expect(await both()).toEqual(['0', '{path="/master"} 1']);
  server.stop();
  await server.clock.settle();
  expect(await both()).toEqual(['1', '{path="/master"} 1']);
  await server.clock.advance(client.zookeeper.sessionTimeoutMs * 0.7);
  expect(await both()).toEqual(['1', '{path="/master"} 0']);
  await Promise.all([client.close(), server.clock.advance(20_000)]);
  now.mockReturnValue(60_000);
  expect(await both()).toEqual(['0', '{path="/master"} 0']);
  now.mockReturnValue(60_001);
  expect(await both()).toEqual(['0']);
});

it.each([
  [undefined, 101, '{kind="lock",path="other"} 3'],
  [(path: string) => path.replace(/\/\d+$/, ''), 1, '{kind="lock",path="/user"} 103'],
])('many lock paths make few series (%#)', async (pathLabel, count, last) => {
  const { series } = withMetrics({ pathLabel });
  const { client } = await started();
  await Promise.all(
    Array.from({ length: 103 }, (_, id) => new InterProcessMutex(client, `/user/${id}`).using(() => id)),
  );
  const found = await series('zookeeper_ownership_duration_seconds_count');
  expect([found.length, found.at(-1)]).toEqual([count, last]);
});

it('locks, elections and queues have 100 labels each', async () => {
  const { series } = withMetrics();
  const { client } = await started();
  const useAll = async (id: number) => {
    await new InterProcessMutex(client, `/lock${id}`).using(() => id);
    await using latch = new LeaderLatch(client, `/election${id}`).start();
    await latch.leadership();
    const item = { recipe: 'DistributedQueue', path: `/queue${id}`, item: 'queue-0' };
    for (const end of ['start', 'end']) channel(`zookeeper:queue-item:${end}`).publish(item);
  };
  await Promise.all(Array.from({ length: 102 }, (_, id) => useAll(id)));
  const owned = 'zookeeper_ownership_duration_seconds_count';
  for (const name of [
    `${owned}{kind="lock"`,
    `${owned}{kind="leadership"`,
    'zookeeper_queue_item_duration_seconds_count',
  ]) {
    const found = await series(name);
    expect([found.length, found.at(-1)]).toEqual([101, expect.stringMatching(/path="other".* 2$/)]);
  }
});

it.each([
  function prometheus() {
    const registry = new Registry();
    const scrape = async () =>
      (await registry.getMetricsAsJSON()).flatMap(({ name, values }) =>
        values.map(({ labels }) => ({ name, label: labels.path ?? labels.code })),
      );
    return { start: () => collectMetrics({ registry }), scrape };
  },
  function openTelemetry() {
    const { meterProvider, collect } = withMeter();
    const scrape = async () =>
      (await collect()).flatMap(({ descriptor: { name }, dataPoints }) =>
        dataPoints.map(({ attributes }) => ({
          name,
          label: attributes['zookeeper.path'] ?? attributes['db.response.status_code'],
        })),
      );
    return { start: () => collectIntoMeter({ meterProvider }), scrape };
  },
])('no metric ever shows more than 100 paths or codes and `other`, also after a new start (%#)', async (toAdapter) => {
  const { start, scrape } = toAdapter();
  const seen = new Map<string, Set<unknown>>();
  const note = async () => {
    for (const { name, label } of await scrape())
      if (label !== undefined) seen.set(name, (seen.get(name) ?? new Set()).add(label));
  };
  for (let round = 0; round < 3; round++) {
    const stop = start();
    const ends = Array.from({ length: 40 }, (_, id) => useEverything(`${round}-${id}`));
    await note();
    for (const end of ends) end();
    await note();
    stop();
  }
  const unbounded = Object.values<Metric>(METRICS).filter(({ labels }) => /path|code/.test(labels.join()));
  expect([...seen.values()].map(({ size }) => size)).toEqual(unbounded.map(() => 101));
});

it('a cluster adds up what each process counts for itself, and nothing else', async () => {
  const { registry } = withMetrics();
  useEverything('ended')();
  useEverything('open');
  const ofWorker = await registry.getMetricsAsJSON();
  const workers = [1, 2, 3, 4].map(() => structuredClone(ofWorker));
  const ofCluster = await AggregatorRegistry.aggregate(workers).getMetricsAsJSON();
  const highest = (all: typeof ofWorker, at: number) => Math.max(...(all[at]?.values ?? []).map(({ value }) => value));
  const manual = readFileSync(new URL('../../../docs/reference/telemetry.md', import.meta.url), 'utf8');
  expect(ofWorker).toHaveLength(Object.keys(METRICS).length);
  for (const [at, { name, type }] of ofWorker.entries()) {
    const isCount =
      String(type) !== 'gauge' || ['zookeeper_client_disconnected', 'zookeeper_shards_keys'].includes(name);
    expect(highest(ofCluster, at) / highest(ofWorker, at), name).toBeCloseTo(isCount ? 4 : 1);
    expect(manual).toMatch(new RegExp(`\\| \`${name}\` .*\\| ${isCount ? 'sum' : 'max'} `));
  }
});

it.each([
  [10, 60_020],
  [100_000, 260_000],
])('a queue of %i items disappears when it has not been measured for %i ms', async (depth, keptMs) => {
  const { series } = withMetrics();
  const now = vi.spyOn(performance, 'now').mockReturnValue(0);
  onTestFinished(() => now.mockRestore());
  channel('zookeeper:queue-depth').publish({ path: '/jobs', depth, oldestAt: new Date() });
  now.mockReturnValue(keptMs - 1);
  expect(await series('zookeeper_queue_')).toHaveLength(2);
  now.mockReturnValue(keptMs + 1);
  expect(await series('zookeeper_queue_')).toEqual([]);
});

it('all clients count, without their namespaces; a lease is a lock, and is logged at debug', async () => {
  const { series } = withMetrics();
  const logger = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() };
  for (const namespace of ['a', 'b']) {
    const { client } = await started({ namespace, logger });
    await (await new InterProcessSemaphoreV2(client, '/pool', 2).acquire()).release();
  }
  expect(await series('zookeeper_ownership_duration_seconds_count')).toContain('{kind="lock",path="/pool"} 2');
  expect(logger.debug.mock.calls.join()).toMatch(/won lock .*released lock /);
  expect([...logger.info.mock.calls, ...logger.warn.mock.calls].join()).not.toContain('/pool');
});

it('tracedSerializer reads plain items, and the plain serializer reads traced ones', () => {
  const [plain, traced] = [json(), tracedSerializer(json())];
  const item = withTrace(plain, () => ({ traceparent: '00' })).serialize(17);
  expect([traced.deserialize(plain.serialize(17)), traced.deserialize(item)]).toEqual([17, 17]);
  expect(plain.deserialize(item)).toBe(17);
});

it('shards count their keys and runs, with no label for a key', async () => {
  const { series } = withMetrics();
  await using server = await TestingServer.start();
  await using client = await connect(server.connectString);
  const work = vi.fn((_key, held) => untilSignal(held)).mockRejectedValueOnce(new TypeError('odd'));
  const instance = shards(client, '/tenants', { keys: ['a', 'b'], settleMs: 0 }, work);
  instance.on('error', () => undefined);
  await expect.poll(() => work.mock.calls).toHaveLength(3);
  expect(await series('zookeeper_shards_keys')).toEqual([
    '{path="/tenants",state="owned"} 2',
    '{path="/tenants",state="waiting"} 0',
  ]);
  await instance.close();
  expect(await series('zookeeper_shards_')).toEqual([
    'runs_total{path="/tenants",outcome="failed"} 1',
    'runs_total{path="/tenants",outcome="stopped"} 2',
  ]);
});

it('a job queue shows its failed, delayed and dependent jobs in both adapters, until it is closed', async () => {
  await using server = await TestingServer.start();
  await using client = await connect(server.connectString);
  await using producer = new JobQueue(client, '/jobs');
  await producer.cancel((await producer.add(0)).id);
  // The last one is due, and so waiting.
  const inputs = await producer.addBulk([3_600_000, 3_600_000, 1].map((delayMs) => ({ data: 0, delayMs })));
  await producer.addBulk([1, 2, 3].map((data) => ({ data, after: inputs })));
  await expect.poll(() => producer.counts()).toMatchObject({ waiting: 1, dependent: 3 });

  const { series } = withMetrics();
  const { meterProvider, points } = withMeter();
  onTestFinished(collectIntoMeter({ meterProvider }));
  await producer.add(0);
  const counts = Object.entries({ failed: 1, delayed: 2, dependent: 3 });
  await expect
    .poll(() => series('zookeeper_queue_jobs'))
    .toEqual(counts.map(([state, count]) => `{path="/jobs",state="${state}"} ${count}`));
  expect(await points('zookeeper.queue.jobs')).toMatchObject(
    counts.map(([state, value]) => ({ attributes: { 'zookeeper.path': '/jobs', 'zookeeper.state': state }, value })),
  );
  await producer.close();
  expect(await series('zookeeper_queue_jobs')).toEqual([]);
});

it('a queue shows its depth, and an item that fails', async () => {
  const { series } = withMetrics();
  const spans = withSpans();
  await using server = await TestingServer.start();
  await using client = await connect(server.connectString);
  const queue = new DistributedQueue(client, '/jobs', { serializer: string });
  await Promise.all([queue.put('a'), queue.put('b')]);
  await queue.backlog();
  await expect.poll(() => series('zookeeper_queue_depth')).toEqual(['{path="/jobs"} 2']);
  expect(await series('zookeeper_queue_jobs')).toEqual([]);
  queue.on('error', () => undefined);
  queue.onMessage(vi.fn().mockRejectedValueOnce(new TypeError('odd')));
  await expect.poll(() => spans('process /jobs')).toHaveLength(3);
  await queue.close();
  expect(await series('zookeeper_queue_depth')).toEqual([]);
  expect(await series('zookeeper_queue_item_duration_seconds_count')).toEqual([
    '{path="/jobs",outcome="failed"} 1',
    '{path="/jobs",outcome="done"} 2',
  ]);
  expect(spans('process /jobs').map(({ attributes }) => attributes['error.type'])).toEqual([
    'TypeError',
    undefined,
    undefined,
  ]);
});

it('the manual lists every metric, and alerts and on-call page name only metrics that exist', () => {
  const read = (file: string) => readFileSync(new URL(`../../../${file}`, import.meta.url), 'utf8');
  const namesIn = (text: string) => text.match(/\bzookeeper_\w+/g)?.map((name) => name.replace(/_count$/, '')) ?? [];
  const names = withMetrics()
    .registry.getMetricsAsArray()
    .map(({ name }) => name);
  const alerts = read('monitoring/client-alerts.yml');
  const [page = ''] = read('docs/operate/on-call.md').split('## Symptoms on a server');
  expect(new Set(namesIn(read('docs/reference/telemetry.md')))).toEqual(new Set(names));
  expect(names).toEqual(expect.arrayContaining(namesIn(alerts + page + read('docs/guides/monitoring.md'))));
  expect(new Set(page.match(/ZooKeeper[A-Z]\w+/g))).toEqual(new Set(alerts.match(/ZooKeeper[A-Z]\w+/g)));
});

it.each(['NO_NODE', 'NODE_EXISTS', 'BAD_VERSION', 'NOT_EMPTY', 'NO_WATCHER', 'NO_AUTH'] as const)(
  'a request span has conventional names, and is an error only for an unexpected answer: %s',
  async (code) => {
    const spans = withSpans();
    const { server, client } = await started();
    server.fate = () => ErrorCode[code];
    await client.delete('/a').catch(String);
    const [span] = spans('delete');
    expect(span?.status.code).toBe(code === 'NO_AUTH' ? SpanStatusCode.ERROR : SpanStatusCode.UNSET);
    expect(span?.attributes).toEqual({
      [conventions.ATTR_DB_SYSTEM_NAME]: 'zookeeper',
      [conventions.ATTR_DB_OPERATION_NAME]: 'delete',
      [conventions.ATTR_DB_RESPONSE_STATUS_CODE]: code,
      [conventions.ATTR_SERVER_ADDRESS]: 'zk1',
      [conventions.ATTR_SERVER_PORT]: 2181,
      [conventions.ATTR_ERROR_TYPE]: code === 'NO_AUTH' ? code : undefined,
      'zookeeper.path': '/a',
    });
  },
);

it('a wait that times out is an error, and a cancelled one is not', async () => {
  const spans = withSpans();
  const { server, mutex } = await started();
  await mutex.acquire();
  await Promise.allSettled([mutex.acquire({ timeoutMs: 10 }), server.clock.advance(10)]);
  await mutex.acquire({ signal: AbortSignal.abort() }).catch(String);
  expect(spans('acquire lock').map(({ attributes }) => attributes['error.type'])).toEqual([
    undefined,
    'ACQUIRE_TIMEOUT',
    undefined,
  ]);
});

it('requireParentSpan leaves out a request outside any span', async () => {
  const spans = withSpans({ requireParentSpan: true });
  await (await started()).client.getData('/');
  expect(spans('getData')).toEqual([]);
});

it("OpenTelemetry's meter gets the metrics, and a released lock does not look held", async () => {
  const { meterProvider, points } = withMeter();
  onTestFinished(collectIntoMeter({ meterProvider }));
  const held = await (await started()).mutex.acquire();
  expect(await points(conventions.METRIC_DB_CLIENT_OPERATION_DURATION)).toContainEqual(
    expect.objectContaining({ attributes: expect.objectContaining({ 'db.operation.name': 'create2' }) }),
  );
  expect(await points('zookeeper.lock.held')).toMatchObject([
    { attributes: { 'zookeeper.path': '/lock' }, value: expect.toSatisfy((age) => age > 0) },
  ]);
  await held.release();
  expect(await points('zookeeper.lock.held')).toMatchObject([{ value: 0 }]);
});

it("a stopped adapter leaves no lock that looks held in OpenTelemetry's meter", async () => {
  const { meterProvider, points } = withMeter();
  const stop = collectIntoMeter({ meterProvider });
  useEverything('lock');
  await points('zookeeper.lock.held');
  stop();
  expect(await points('zookeeper.lock.held')).toMatchObject([{ value: 0 }]);
});

it("the zeros of a stopped adapter do not hide its successor's values", async () => {
  const { meterProvider, points } = withMeter();
  const stop = collectIntoMeter({ meterProvider });
  useEverything('jobs');
  await points('zookeeper.queue.depth');
  stop();
  onTestFinished(collectIntoMeter({ meterProvider }));
  useEverything('jobs');
  for (let round = 0; round < 3; round++) expect(await points('zookeeper.queue.depth')).toMatchObject([{ value: 10 }]);
});

it.each([
  ['registry', collectMetrics],
  ['pathLabel', collectMetrics],
  ['tracerProvider', collectSpans],
  ['meterProvider', collectIntoMeter],
])('a wrong %s is refused by name', (name, collect) => {
  expect(() => collect({ [name]: 'text' })).toThrow(`${name}: `);
});

it('spans and metrics reach the global providers that come later, and through another copy of the API', async () => {
  const required = createRequire(import.meta.url)('@opentelemetry/api');
  expect(required.trace).not.toBe(trace);
  for (const stop of [collectSpans(), collectIntoMeter()]) onTestFinished(stop);
  const { client, mutex } = await started();
  await mutex.acquire();
  const exporter = new InMemorySpanExporter();
  const { meterProvider, points } = withMeter();
  required.trace.setGlobalTracerProvider(
    new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] }),
  );
  required.metrics.setGlobalMeterProvider(meterProvider);
  for (const api of [required.trace, required.metrics]) onTestFinished(() => api.disable());
  await client.create('/late');
  expect(exporter.getFinishedSpans().map(({ attributes }) => attributes['zookeeper.path'])).toContain('/late');
  expect(await points('db.client.operation.duration')).not.toHaveLength(0);
  expect(await points('zookeeper.lock.held')).toMatchObject([{ attributes: { 'zookeeper.path': '/lock' } }]);
});
