// @module-tag long
/** Work that outlives the call that started it leaves that call's trace, and keeps the other async stores. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { randomBytes } from 'node:crypto';
import { subscribe } from 'node:diagnostics_channel';
import { type Context, context, propagation, type Span, TraceFlags, trace } from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import { CompositePropagator, W3CBaggagePropagator, W3CTraceContextPropagator } from '@opentelemetry/core';
import { InMemorySpanExporter, SimpleSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace';
import { afterAll, describe, expect, it, vi } from 'vitest';
import { type CuratorFramework, connect } from 'zookeeper-client-ts';
import { watch } from 'zookeeper-client-ts/rx';
import * as recipes from 'zookeeper-recipes-ts';
import { collectSpans } from 'zookeeper-recipes-ts/opentelemetry';
import { messages$, watchLeader } from 'zookeeper-recipes-ts/rx';
import { TestingServer } from 'zookeeper-server-ts/testing';

const exporter = new InMemorySpanExporter();
trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] }));
context.setGlobalContextManager(new AsyncLocalStorageContextManager());
const propagators = [new W3CTraceContextPropagator(), new W3CBaggagePropagator()];
propagation.setGlobalPropagator(new CompositePropagator({ propagators }));
const tracer = trace.getTracer('test');
const otherLibrary = new AsyncLocalStorage<string>();
const server = await TestingServer.start();
afterAll(collectSpans());
afterAll(() => server.close());

/** The context of each request. */
const requests: { traceId: string | undefined; baggage: string | undefined; store: string | undefined }[] = [];
subscribe('tracing:zookeeper:request:start', () => {
  requests.push({
    traceId: trace.getActiveSpan()?.spanContext().traceId,
    baggage: propagation.getActiveBaggage()?.getEntry('starter')?.value,
    store: otherLibrary.getStore(),
  });
});
// Queues measure their depth only for a subscriber.
subscribe('zookeeper:queue-depth', () => undefined);

/** A request of a service. Its span does not end by itself. */
function newStarter(span: Span = tracer.startSpan('starter')) {
  const { traceId } = span.spanContext();
  const baggage = propagation.createBaggage({ starter: { value: traceId } });
  const active: Context = propagation.setBaggage(trace.setSpan(context.active(), span), baggage);
  let from = 0;
  return {
    span,
    run: <T>(work: () => T): T => otherLibrary.run(traceId, () => context.with(active, work)),
    forgetRequests: () => {
      from = requests.length;
    },
    inTrace: () => requests.slice(from).filter((request) => request.traceId === traceId).length,
    withStores: () =>
      requests.slice(from).filter(({ baggage, store }) => baggage === traceId && store === traceId).length,
  };
}

const serializer = recipes.string;
const ignore = (): void => undefined;
const instance = () => recipes.makeServiceInstance({ name: 'web' });

async function drain<T>(items: AsyncIterable<T>, settle: (item: T) => unknown = ignore): Promise<void> {
  for await (const item of items) await settle(item);
}

/** Takes the first item in the starter's span, and the others outside. */
async function firstOf<T>(items: AsyncIterable<T>, settle: (item: T) => unknown = ignore): Promise<void> {
  const iterator = items[Symbol.asyncIterator]();
  await settle((await iterator.next()).value);
  context.with(trace.deleteSpan(context.active()), () =>
    drain({ [Symbol.asyncIterator]: () => iterator }).catch(ignore),
  );
}

type Start = (client: CuratorFramework, path: string) => unknown;

/** Each starts work that sends requests in the client's next session. */
const BACKGROUND_WORK: Record<string, Start> = {
  CuratorCache: (client, path) => new recipes.CuratorCache(client, path).start(),
  NodeCache: (client, path) => new recipes.NodeCache(client, path).start(),
  PathChildrenCache: (client, path) => new recipes.PathChildrenCache(client, path).start(),
  TreeCache: (client, path) => new recipes.TreeCache(client, path).start(),
  PersistentWatcher: (client, path) => new recipes.PersistentWatcher(client, path).start(),
  'a watch stream': (client, path) => firstOf(client.watch(path)),
  'an observable': (client, path) => new Promise((resolve) => watch(client, path).data$.subscribe(resolve)),
  watchLeader: (client, path) => new Promise((resolve) => watchLeader(client, path).subscribe(resolve)),
  SharedCount: (client, path) => new recipes.SharedCount(client, `${path}/count`, 0).start(),
  LeaderLatch: (client, path) => new recipes.LeaderLatch(client, path).start(),
  LeaderSelector: (client, path) =>
    new recipes.LeaderSelector(client, path, { takeLeadership: () => client.sync(path).then(ignore, ignore) })
      .autoRequeue()
      .start(),
  schedule: (client, path) => recipes.schedule(client, path, { everyMs: 100 }, ignore),
  oncePerPeriod: (client, path) => recipes.oncePerPeriod(client, path, 100, ignore),
  shards: (client, path) => recipes.shards(client, path, { keys: ['a'], settleMs: 0 }, ignore),
  PersistentNode: (client, path) => new recipes.PersistentNode(client, `${path}/node`).start(),
  PersistentTtlNode: (client, path) => new recipes.PersistentTtlNode(client, `${path}/node`, { ttlMs: 200 }).start(),
  GroupMember: (client, path) => new recipes.GroupMember(client, path, 'a').start(),
  thisInstance: (client, path) => new recipes.ServiceDiscovery(client, path, { thisInstance: instance() }).start(),
  registerService: (client, path) => new recipes.ServiceDiscovery(client, path).start().registerService(instance()),
  ServiceCache: (client, path) => new recipes.ServiceDiscovery(client, path).start().serviceCache('web').start(),
  ServiceProvider: (client, path) => new recipes.ServiceDiscovery(client, path).start().serviceProvider('web').start(),
  onMessage: (client, path) => new recipes.DistributedQueue(client, path, { serializer }).onMessage(ignore),
  messages$: (client, path) =>
    messages$(new recipes.DistributedQueue(client, path, { serializer })).subscribe({ error: ignore }),
  'a loop over a queue': async (client, path) => {
    const queue = new recipes.DistributedQueue(client, path, { serializer });
    await queue.put('a');
    await firstOf(queue.consume(), (message) => message.ack());
  },
  "a queue's gauge": (client, path) => new recipes.DistributedQueue(client, path, { serializer }).put('a'),
  'a job worker': (client, path) => new recipes.JobQueue(client, `${path}/jobs`).work(ignore),
  'a loop over jobs': async (client, path) => {
    const queue = new recipes.JobQueue(client, `${path}/jobs`);
    await queue.add(1);
    await firstOf(queue.consume(), (job) => job.complete(undefined));
  },
  "a cache's listener": (client, path) => {
    const cache = new recipes.CuratorCache(client, path);
    cache.on('synced', () => client.sync(path).catch(ignore));
    return cache.start();
  },
};

let pathCount = 0;

async function started(client?: CuratorFramework) {
  const connected = client ?? (await connect(server.connectString));
  const path = `/work-${++pathCount}`;
  connected.on('error', ignore);
  await connected.create(path);
  return { client: connected, path, [Symbol.asyncDispose]: () => connected.close() };
}

/** Ends the session, waits for work in the next one, and closes the client. */
async function expectOutsideTrace(starter: ReturnType<typeof newStarter>, client: CuratorFramework): Promise<void> {
  const { sessionId } = client;
  starter.forgetRequests();
  let before = Number.POSITIVE_INFINITY;
  client.on('state', (state) => {
    if (state === 'LOST') before = starter.withStores();
  });
  await server.expireSession(sessionId);
  await vi.waitUntil(() => client.connected && client.sessionId !== sessionId, 20_000);
  await vi.waitUntil(() => starter.withStores() > before, 20_000);
  await client.close();
  expect(starter.inTrace()).toBe(0);
}

describe.concurrent('background work leaves the trace of its starter, and keeps other stores', {
  timeout: 45_000,
}, () => {
  it.each(Object.entries(BACKGROUND_WORK))('%s', async (_name, start) => {
    await using place = await started();
    const starter = newStarter();
    await starter.run(() => start(place.client, place.path));
    await expectOutsideTrace(starter, place.client);
  });

  it.each([
    ['remote', TraceFlags.SAMPLED],
    ['not sampled', TraceFlags.NONE],
  ])('under a span that is %s', async (_name, traceFlags) => {
    await using place = await started();
    const ids = { traceId: randomBytes(16).toString('hex'), spanId: randomBytes(8).toString('hex') };
    const starter = newStarter(trace.wrapSpanContext({ ...ids, traceFlags, isRemote: true }));
    await starter.run(() => new recipes.NodeCache(place.client, place.path).start());
    expect(starter.inTrace()).toBeGreaterThan(0);
    await expectOutsideTrace(starter, place.client);
  });

  it('a client that was connected in a span, its listeners and its watchers', async () => {
    const starter = newStarter();
    await using place = await started(await starter.run(() => connect(server.connectString)));
    const { client, path } = place;
    const read = () => client.sync(path).catch(ignore);
    client.on('state', read);
    await client.getData(path, { watcher: read });
    await expectOutsideTrace(starter, client);
  });

  it('a guaranteed delete', async () => {
    await using place = await started();
    const starter = newStarter();
    const giveUp = new AbortController();
    const deleting = starter.run(() => place.client.delete(place.path, { guaranteed: true, signal: giveUp.signal }));
    starter.forgetRequests();
    giveUp.abort();
    await deleting.catch(ignore);
    await vi.waitUntil(() => starter.withStores() > 0, 20_000);
    expect(starter.inTrace()).toBe(0);
  });

  it('a function that renews secrets', async () => {
    const spans: unknown[] = [];
    const authorization = () => {
      spans.push(trace.getActiveSpan());
      return [];
    };
    await using client = await newStarter().run(() => connect(server.connectString, { authorization }));
    await server.expireSession(client.sessionId);
    await vi.waitUntil(() => spans.length > 1, 20_000);
    expect(spans.filter(Boolean)).toEqual([]);
  });

  it('the watch of a held lock', async () => {
    await using place = await started();
    const starter = newStarter();
    const held = await starter.run(() => new recipes.InterProcessMutex(place.client, place.path).acquire());
    starter.forgetRequests();
    const [name] = await place.client.getChildren(place.path);
    await place.client.setData(`${place.path}/${name}`, 'changed');
    await place.client.delete(`${place.path}/${name}`);
    await vi.waitUntil(() => held.signal.aborted, 20_000);
    expect(starter.inTrace()).toBe(0);
  });
});

describe('what stays in the trace', () => {
  it.each(['CuratorCache', 'NodeCache', 'a watch stream', 'an observable', 'registerService', 'ServiceProvider'])(
    'the requests of the start: %s',
    async (name) => {
      await using place = await started();
      const starter = newStarter();
      await starter.run(() => BACKGROUND_WORK[name]?.(place.client, place.path));
      expect(starter.inTrace()).toBeGreaterThan(0);
      expect(starter.inTrace()).toBe(starter.withStores());
    },
  );

  it("the program's own calls, also after the span has ended", async () => {
    await using place = await started();
    const { client, path } = place;
    const starter = newStarter();
    await starter.run(async () => {
      await new recipes.NodeCache(client, path).start();
      starter.span.end();
      const { later } = await new recipes.InterProcessMutex(client, path).using(() => ({
        later: new Promise((resolve) => setTimeout(resolve, 50)).then(() => {
          starter.forgetRequests();
          return client.getData(path);
        }),
      }));
      await later;
    });
    expect(starter.inTrace()).toBeGreaterThan(0);
  });

  it("a participant's wait is a trace of its own, with a link to the starter", async () => {
    await using place = await started();
    const starter = newStarter();
    await starter.run(() => new recipes.LeaderLatch(place.client, place.path).start().leadership());
    const wait = exporter.getFinishedSpans().findLast(({ name }) => name === 'acquire leadership');
    expect(wait?.parentSpanContext).toBeUndefined();
    expect(wait?.links.map((link) => link.context)).toEqual([starter.span.spanContext()]);
  });

  it("a consumer's callback has the item's span and the starter's baggage", async () => {
    await using place = await started();
    const queue = new recipes.DistributedQueue(place.client, place.path, { serializer });
    const starter = newStarter();
    const seen = new Promise<Context>((resolve) => starter.run(() => queue.onMessage(() => resolve(context.active()))));
    await queue.put('a');
    expect(trace.getSpan(await seen)).toMatchObject({ name: `process ${place.path}`, parentSpanContext: undefined });
    expect(propagation.getBaggage(await seen)?.getEntry('starter')).toBeDefined();
  });
});
