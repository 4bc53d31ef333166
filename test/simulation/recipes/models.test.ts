/** Models on a simulated server: what they store, and what their streams give. */
import { describe, expect, it } from 'vitest';
import { z } from 'zod';
import { watch } from 'zookeeper-client-ts/rx';
import {
  CuratorCache,
  DistributedAtomicValue,
  DistributedQueue,
  GroupMember,
  JobQueue,
  JsonInstanceSerializer,
  json,
  makeServiceInstance,
  model,
  NodeCache,
  PathChildrenCache,
  PersistentNode,
  PersistentWatcher,
  ServiceDiscovery,
  SharedValue,
  string,
  TreeCache,
} from 'zookeeper-recipes-ts';
import { values$ } from 'zookeeper-recipes-ts/rx';
import { connected } from '../../support/recipes/clients.fixture.ts';

const schema = z.object({ rate: z.number().positive() });
const Limits = model('/tenants/{tenant}', schema);
const PATH = '/tenants/a';
const MARK = `${PATH}/_c_00000000-0000-4000-8000-000000000000-write`;
const [GOOD, BAD] = ['{"rate":1}', '{"rate":"fast"}'];
const faster = ({ rate }) => ({ rate: rate + 1 });
const named = expect.stringMatching(/\/tenants\/a \(version \d+, 15 bytes\): field rate: /);

async function start(stored?: string) {
  const faults = [];
  const run = await connected({ faults });
  const errors = [];
  run.client.on('error', (error) => errors.push(error.message));
  /** Another client writes, or deletes. */
  async function store(data: string | undefined, path = PATH) {
    const { other } = run;
    await run.performElsewhere(() =>
      data === undefined ? other.delete(path) : other.create(path, { data, parents: true, orSetData: true }),
    );
    await run.runFor(50);
  }
  async function follow(make) {
    const seen = [];
    const observer = { next: (value) => seen.push(value), error: (error) => seen.push(error.code, error.message) };
    await run.perform(() => make().subscribe(observer));
    await run.runFor(50);
    return seen;
  }
  const failure = (call) => run.perform(async () => call()).catch((error) => error);
  if (stored !== undefined) await store(stored);
  const limits = Limits.at(run.client, { tenant: 'a' });
  return { run, client: run.client, limits, faults, errors, store, follow, failure };
}

describe('a path template', () => {
  it('takes one name or a whole number for each parameter', () => {
    expect(model('/{a}/x/{b}', schema).path({ a: '$&{b} ü', b: 7 })).toBe('/$&{b} ü/x/7');
    expect(model('/', schema).path()).toBe('/');
  });

  it.each(['', '.', '..', 'a/b', '../b', '\0', undefined, null, 1.5, {}, MARK.slice(PATH.length + 1)])(
    'refuses the parameter %j',
    (tenant) => {
      expect(() => Limits.path({ tenant })).toThrow(expect.objectContaining({ argument: 'tenant' }));
    },
  );

  it.each(['a/{b}', '/a/', '/w-{id}', '/{a', '/{}', '/{a}/{a}', undefined])('%j is refused', (template) => {
    expect(() => model(template, schema)).toThrow(expect.objectContaining({ argument: 'template' }));
  });
});

describe('a typed znode', () => {
  it('is set, read, updated and deleted', async () => {
    const { run, limits } = await start();
    await run.perform(async () => {
      expect(await limits.get()).toBeUndefined();
      await limits.set({ rate: 1 });
      expect(await limits.update(faster)).toEqual({ rate: 2 });
      expect(await limits.read()).toMatchObject({ value: { rate: 2 }, stat: { version: 1 } });
      await limits.delete();
      await limits.delete();
    });
    expect(run.childrenAt('/tenants')).toEqual([]);
  });

  it('counts as missing while it is empty, and can then be created once', async () => {
    const { run, limits, failure } = await start('');
    expect(await run.perform(() => limits.get())).toBeUndefined();
    expect(await failure(() => limits.update(faster))).toMatchObject({ code: 'NO_NODE', path: PATH });
    await run.perform(() => limits.create({ rate: 1 }));
    expect(await failure(() => limits.create({ rate: 1 }))).toMatchObject({ code: 'NODE_EXISTS' });
    expect(run.textAt(PATH)).toBe(GOOD);
  });

  it('keeps empty text as a value', async () => {
    const { run, client } = await start('');
    expect(await run.perform(() => model(PATH, string).at(client).get())).toBe('');
  });

  it.each([
    ['set', (znode) => znode.set({ rate: 1 })],
    ['create', (znode) => znode.create({ rate: 1 })],
    ['update', (znode) => znode.update(faster, { initial: { rate: 1 } })],
  ])('keeps its value when the child goes whose %s made it a parent', async (_, write) => {
    const { run, client, limits } = await start();
    const child = model(`${PATH}/child`, schema).at(client);
    await run.perform(async () => [await write(child), await limits.set({ rate: 1 }), await child.delete()]);
    await run.runFor(70_000);
    expect(run.textAt(PATH)).toBe(GOOD);
  });

  it('follows a version in each write', async () => {
    const { run, client, limits, failure } = await start(GOOD);
    const stale = { version: 5 };
    for (const write of [
      () => limits.set({ rate: 2 }, stale),
      () => limits.delete(stale),
      () => client.transaction([limits.op.set({ rate: 2 }, stale)]),
      () => client.transaction([limits.op.delete(stale)]),
      () => client.transaction([limits.op.check(stale)]),
    ])
      expect(await failure(write), String(write)).toMatchObject({ code: 'BAD_VERSION' });
    await run.perform(() => client.transaction([limits.op.delete({ version: 0 }), limits.op.create({ rate: 3 })]));
    await run.perform(() => limits.set({ rate: 4 }, { version: 0 }));
    expect(run.textAt(PATH)).toBe('{"rate":4}');
    await run.perform(() => limits.delete({ version: 1 }));
    expect(await failure(() => limits.set({ rate: 2 }, { version: 0 }))).toMatchObject({ code: 'NO_NODE' });
  });

  it('rejects reads of bad data, and is repaired by set', async () => {
    const { run, client, limits, failure } = await start(BAD);
    for (const read of [() => limits.get(), () => limits.update(faster), () => Limits.all(client).get()])
      expect(await failure(read)).toMatchObject({ code: 'DESERIALIZATION', message: named });
    await run.perform(() => limits.set({ rate: 1 }));
    expect(run.textAt(PATH)).toBe(GOOD);
  });

  it('is deleted when the update of another client is over, but not with its children', async () => {
    const { run, limits, store, failure } = await start(GOOD);
    await store('', MARK);
    await store('', `${PATH}/child`);
    expect(await failure(() => limits.delete())).toMatchObject({ code: 'NOT_EMPTY' });
    await store(undefined, `${PATH}/child`);
    const { deleted } = await run.perform(() => ({ deleted: limits.delete() }));
    await run.runFor(3000);
    await store(undefined, MARK);
    await run.perform(() => deleted);
    expect(run.textAt(PATH)).toBeUndefined();
  });

  it('gives each attempt of an update the initial value anew', async () => {
    const { run, client, limits } = await start();
    const initial = { rate: 1 };
    const change = (value) => {
      // The first attempt finds the znode missing, and the second one empty.
      void client.ensurePath(PATH);
      value.rate++;
      return value;
    };
    await run.perform(() => client.ensurePath('/tenants'));
    expect(await run.perform(() => limits.update(change, { initial }))).toEqual({ rate: 2 });
  });

  it('is updated once at most after any lost reply, if it is ephemeral', async () => {
    const outcomes = new Set();
    for (let step = 1; step <= 6; step++) {
      const { run, limits, faults, failure } = await start();
      await run.perform(() => limits.create({ rate: 1 }, { mode: 'EPHEMERAL' }));
      faults.push({ direction: 'request', message: run.wire.messages.request + step, kind: 'cut after' });
      const outcome = await failure(() => limits.update(faster));
      outcomes.add(outcome.code ?? outcome.rate);
      expect(run.textAt(PATH)).toBe('{"rate":2}');
    }
    expect(outcomes).toEqual(new Set([2, 'CONNECTION_LOSS']));
  });
});

describe('a bad value is refused, and nothing is stored, by', () => {
  const [bad, good, options] = [{ rate: -1 }, { rate: 1 }, { serializer: Limits }];
  const shared = (client) => new SharedValue(client, PATH, good, options).start();
  const atomic = (client) => new DistributedAtomicValue(client, PATH, options);
  const careless = { serialize: (value) => Buffer.from(JSON.stringify(value)), deserialize: Limits.deserialize };

  it.each(
    Object.entries({
      set: (_, limits) => limits.set(bad),
      create: (client) => Limits.at(client, { tenant: 'b' }).create(bad),
      update: (_, limits) => limits.update(() => bad),
      'op.set': (client, limits) => client.transaction([limits.op.set(bad)]),
      'op.create': (client, limits) => client.transaction([limits.op.delete(), limits.op.create(bad)]),
      'a model whose serializer checks only reads': (client) => model(PATH, careless).at(client).set(bad),
      'a queue with such a model': (client) =>
        new DistributedQueue(client, '/tenants/b', { serializer: model(PATH, careless) }).put(bad),
      'a seed': (client) => new SharedValue(client, '/tenants/b', bad, options).start(),
      setValue: async (client) => (await shared(client)).setValue(bad),
      trySetValue: (client) => shared(client).then((value) => value.trySetValue(value.getVersionedValue(), bad)),
      'SharedValue.update': async (client) => (await shared(client)).update(() => bad),
      forceSet: (client) => atomic(client).forceSet(bad),
      compareAndSet: (client) => atomic(client).compareAndSet(good, bad),
      put: (client) => new DistributedQueue(client, '/tenants/b', options).put(bad),
      add: (client) => new JobQueue(client, '/jobs', options).add(bad),
      registerService(client) {
        const serializer = new JsonInstanceSerializer({ parsePayload: schema.parse });
        const discovery = new ServiceDiscovery(client, '/tenants', { serializer }).start();
        return discovery.registerService(
          makeServiceInstance({ name: 'b', id: 'b', address: 'a', registrationTimeUTC: 0, payload: bad }),
        );
      },
      PersistentNode: (client) => new PersistentNode(client, PATH, { ...options, data: bad }).start(),
      GroupMember: (client) => new GroupMember(client, '/tenants', 'a', { ...options, data: bad }).start(),
    }),
  )('%s', async (_, write) => {
    const { run, client, limits, failure } = await start(GOOD);
    expect(await failure(() => write(client, limits))).toMatchObject({
      code: 'INVALID_ARGUMENT',
      message: expect.stringContaining('field rate'),
    });
    expect([run.textAt(PATH), run.childrenAt('/tenants')]).toEqual([GOOD, ['a']]);
  });

  it('but not as the value that compareAndSet expects', async () => {
    const { run, client } = await start(GOOD);
    expect(await run.perform(() => atomic(client).compareAndSet(bad, good))).toMatchObject({ succeeded: false });
  });
});

it.each([
  ['a model', (client) => Limits.at(client, { tenant: 'a' })],
  ['a model of json(parse)', (client) => model(PATH, json(schema.parse)).at(client)],
  ['a SharedValue', (client) => new SharedValue(client, PATH, { rate: 1 }, { serializer: Limits }).start()],
])('the update of %s keeps the field of a newer version', async (_, make) => {
  const { run, client } = await start('{"rate":1,"burst":5}');
  await run.perform(async () => (await make(client)).update(faster));
  expect(run.textAt(PATH)).toBe('{"rate":2,"burst":5}');
});

describe.each([
  ['values$ of a model', ({ limits }, options) => values$(limits, options)],
  [
    'values$ of watch',
    ({ client }, options) => watch(client, PATH).values$(({ data }) => Limits.deserialize(data), options),
  ],
])('%s', (_, stream) => {
  const fallback = { default: { rate: 9 } };

  it('gives the default for a missing znode, and keeps the last good value after a bad write', async () => {
    const test = await start();
    const seen = await test.follow(() => stream(test, fallback));
    for (const data of [GOOD, BAD, undefined, BAD, GOOD]) await test.store(data);
    expect(seen.map(({ rate }) => rate)).toEqual([9, 1, 9, 1]);
    expect(test.errors).toEqual(Array(2).fill(expect.stringContaining('field rate')));
  });

  it('does not repeat the default after an outage while the znode is missing', async () => {
    const test = await start();
    const seen = await test.follow(() => stream(test, fallback));
    test.run.world.network.resetConnections('c1');
    await test.run.runFor(5_000);
    await test.store(GOOD);
    expect(test.run.states).toContain('RECONNECTED');
    expect(seen).toEqual([{ rate: 9 }, { rate: 1 }]);
  });

  it('gives the default for bad data at the start, reports it, and goes on', async () => {
    const test = await start(BAD);
    const seen = await test.follow(() => stream(test, fallback));
    await test.store(GOOD);
    expect([seen, test.errors]).toEqual([[{ rate: 9 }, { rate: 1 }], [named]]);
  });

  it('fails for bad data at the start if there is no default, and leaves no watch', async () => {
    const test = await start(BAD);
    expect(await test.follow(() => stream(test))).toEqual(['DESERIALIZATION', named]);
    expect([test.errors, test.run.server.view().watches.total]).toEqual([[], 0]);
  });

  it('gives undefined for an empty znode at the start', async () => {
    const test = await start('');
    expect([await test.follow(() => stream(test)), test.errors]).toEqual([[undefined], []]);
  });
});

describe('a live value', () => {
  it('follows its znode through bad data, a deletion and an outage, until it is closed', async () => {
    const { run, limits, store, errors } = await start(GOOD);
    const live = await run.perform(() => limits.live({ default: { rate: 9 } }));
    const rates = [live.value.rate];
    for (const data of [BAD, undefined]) rates.push(await store(data).then(() => live.value.rate));
    run.world.network.resetConnections('c1');
    await store('{"rate":2}');
    await run.runFor(5_000);
    rates.push(live.value.rate);
    await run.perform(async () => live.close());
    await store('{"rate":3}');
    expect([...rates, live.value.rate]).toEqual([1, 1, 9, 2, 2]);
    expect([errors, run.server.view().watches.total]).toEqual([[named], 0]);
  });

  it('rejects for bad data at the start if there is no default, and leaves no watch', async () => {
    const { run, limits, failure } = await start(BAD);
    expect(await failure(() => limits.live())).toMatchObject({ code: 'DESERIALIZATION', message: named });
    await run.runFor(50);
    expect(run.server.view().watches.total).toBe(0);
  });

  it('outlasts the signal of its start', async () => {
    const { run, limits, store } = await start();
    const starting = new AbortController();
    const live = await run.perform(() => limits.live({ signal: starting.signal }));
    expect(live.value).toBeUndefined();
    starting.abort();
    await store(GOOD);
    expect(live.value).toEqual({ rate: 1 });
  });
});

it('SharedValue and NodeCache name path, version and field of bad data at the start', async () => {
  const { run, client, errors, failure } = await start(BAD);
  await run.perform(() => new NodeCache(client, PATH, { serializer: Limits }).start());
  expect(errors).toEqual([named]);
  const shared = new SharedValue(client, PATH, { rate: 1 }, { serializer: Limits });
  expect(await failure(() => shared.start())).toMatchObject({ code: 'DESERIALIZATION', message: named });
});

it('overlapping calls of next get the values in order, and return ends one that waits', async () => {
  const { run, limits, store } = await start(GOOD);
  const values = limits.watch()[Symbol.asyncIterator]();
  const { calls } = await run.perform(() => ({ calls: [1, 2, 3, 4].map(() => values.next()) }));
  await run.runFor(50);
  for (const data of [BAD, '{"rate":2}', '{"rate":3}']) await store(data);
  await run.perform(() => values.return());
  expect((await run.perform(() => Promise.all(calls))).map(({ value }) => value?.rate)).toEqual([1, 2, 3, undefined]);
  expect(run.server.view().watches.total).toBe(0);
});

describe('all children', () => {
  it('are read by name, without empty ones and marks', async () => {
    const { run, client, store } = await start();
    const all = model('/tenants/{tenant}/{plan}', schema).all(client, { tenant: 'a' });
    expect(await run.perform(() => all.get())).toEqual(new Map());
    const names = Array.from({ length: 70 }, (_, index) => `p${index}`);
    await store(GOOD, MARK);
    await store('', `${PATH}/empty`);
    await run.perform(() =>
      client.transaction(names.map((name) => client.op.create(`${PATH}/${name}`, { data: GOOD }))),
    );
    expect([...(await run.perform(() => all.get()))]).toEqual(names.sort().map((name) => [name, { rate: 1 }]));
  });

  it('are watched, each with its last good value', async () => {
    const { client, errors, store, follow } = await start(BAD);
    const seen = await follow(() => values$(Limits.all(client)));
    await store('{"rate":2}', '/tenants/b');
    for (const data of [GOOD, BAD]) await store(data);
    await store(undefined, '/tenants/b');
    await store('');
    const texts = seen.map((children) => [...children].map(([name, { rate }]) => name + rate).join());
    expect([texts, errors]).toEqual([
      ['', 'b2', 'a1,b2', 'a1', ''],
      [named, named],
    ]);
  });

  it('need a template that ends in a parameter', async () => {
    const { client } = await start();
    expect(() => model('/{a}/b', schema).all(client, { a: 'a' })).toThrow('ends in a parameter');
  });
});

describe('the marks of writes do not appear in', () => {
  const listening = (Recipe, event, options?) => async (client, tell) => {
    const recipe = new Recipe(client, PATH, options);
    recipe.on(event, (...args) => tell(args.map((arg) => arg?.path)));
    await recipe.start();
  };
  const streaming = (name, toNames) => (client, tell) =>
    watch(client, PATH)[name].subscribe((change) => tell(toNames(change)));

  it.each(
    Object.entries({
      CuratorCache: listening(CuratorCache, 'created'),
      TreeCache: listening(TreeCache, 'nodeAdded'),
      PathChildrenCache: listening(PathChildrenCache, 'childAdded'),
      PersistentWatcher: listening(PersistentWatcher, 'event', { recursive: true }),
      children$: streaming('children$', ({ children, added, removed }) => [children, added, removed]),
      entries$: streaming('entries$', (entries) => [...entries.keys()]),
      tree$: streaming('tree$', ({ path }) => path),
      all: (client, tell) => values$(model(`${PATH}/{name}`, string).all(client)).subscribe((all) => tell([...all])),
    }),
  )('%s', async (_, listen) => {
    const { run, client, store } = await start(GOOD);
    const told = [];
    await store('', MARK);
    await run.perform(() => listen(client, (names) => told.push(names)));
    await run.runFor(50);
    await store(undefined, MARK);
    await store('', MARK);
    await run.performElsewhere(() => Limits.at(run.other, { tenant: 'a' }).update(faster));
    await store('', `${PATH}/_c_own-write`);
    expect(String(told)).toContain('_c_own-write');
    expect(String(told)).not.toMatch(/_c_[\da-f]/);
  });
});
