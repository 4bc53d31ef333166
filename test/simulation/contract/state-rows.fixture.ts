/** The rows of the recipes that keep state: values, caches, nodes and discovery. */
import { RetryNTimes } from 'zookeeper-client-ts';
import {
  CachedAtomicLong,
  CuratorCache,
  DistributedAtomicLong,
  GroupMember,
  makeServiceInstance,
  NodeCache,
  PathChildrenCache,
  PersistentNode,
  PersistentTtlNode,
  PersistentWatcher,
  type ServiceCache,
  ServiceDiscovery,
  SharedCount,
  SharedValue,
  string,
  TreeCache,
} from 'zookeeper-recipes-ts';
import {
  closure,
  limitedBookkeeping,
  once,
  query,
  recipeRequest,
  recipeWait,
  request,
  start,
  upkeep,
} from './kinds.fixture.ts';
import { type Call, closable, closing, isStarted, type Options, PATH, type Row, rowsOf } from './row.fixture.ts';
import type { Stage } from './stage.fixture.ts';

const TEXT = { serializer: string };
const CHILD = `${PATH}/n`;

/** The last byte of the znode's data: a small number. */
const numberAt = (stage: Stage) => Buffer.from(stage.textAt(PATH) ?? '', 'latin1').at(-1) ?? 0;
const above = (before: number) => (stage: Stage) => numberAt(stage) - before;
const below = (before: number) => (stage: Stage) => before - numberAt(stage);
const isNew = (path: string) => (stage: Stage) => stage.textAt(path) === 'new';

const changing = (postValue: bigint) => ({
  kind: once(request),
  gives: { succeeded: true, postValue },
  applied: postValue > 5n ? above(5) : below(5),
  isThin: true,
});
const five = (stage: Stage) =>
  new DistributedAtomicLong(stage.other, PATH).forceSet(5n).then(() => new DistributedAtomicLong(stage.client, PATH));

const atomics = [
  ...rowsOf(
    { make: five },
    {
      'AtomicZnode.get': { kind: request, call: (number, options) => number.get(options), gives: { postValue: 5n } },
      'AtomicZnode.forceSet': {
        kind: once(request),
        call: (number, options) => number.forceSet(6n, options),
        applied: above(5),
        opposite: (number) => number.forceSet(5n),
      },
      'AtomicZnode.trySet': {
        ...changing(6n),
        call: (number, options) => number.trySet(6n, options),
        opposite: (number) => number.forceSet(5n),
      },
      'AtomicZnode.compareAndSet': {
        ...changing(6n),
        call: (number, options) => number.compareAndSet(5n, 6n, options),
      },
      'DistributedAtomicNumber.increment': {
        ...changing(6n),
        call: (number, options) => number.increment(options),
        isThin: false,
      },
      'DistributedAtomicNumber.decrement': { ...changing(4n), call: (number, options) => number.decrement(options) },
      'DistributedAtomicNumber.add': { ...changing(6n), call: (number, options) => number.add(1n, options) },
      'DistributedAtomicNumber.subtract': { ...changing(4n), call: (number, options) => number.subtract(1n, options) },
    },
  ),
  ...rowsOf(
    { make: (stage) => five(stage).then((number) => new CachedAtomicLong(number, 1)) },
    {
      'CachedAtomicNumber.next': { ...changing(6n), call: (ids, options) => ids.next(options) },
    },
  ),
  ...rowsOf(
    { make: ({ client }) => new DistributedAtomicLong(client, CHILD, { retry: new RetryNTimes(0, 0) }) },
    {
      'AtomicZnode.initialize': {
        kind: once(request),
        call: (number, options) => number.initialize(1n, options),
        gives: true,
        applied: (stage) => stage.has(CHILD),
        createsPath: true,
      },
    },
  ),
];

interface Startable extends AsyncDisposable {
  start(options?: Options): Promise<unknown>;
  close(): Promise<void>;
}

/** The rows of `start`, and those of the started recipe. */
function startedRows<S extends Startable>(
  name: string,
  make: (stage: Stage) => S | Promise<S>,
  calls: Record<string, Call<S>>,
  more: Partial<Call<S>> = {},
): Row[] {
  const started = async (stage: Stage) => {
    const recipe = await make(stage);
    await recipe.start();
    return recipe;
  };
  return [
    ...rowsOf(closable(make), {
      [name]: { kind: start, call: (recipe, options) => recipe.start(options), gives: isStarted, ...more },
    }),
    ...rowsOf(closable(started), calls),
  ];
}

const shared = [
  ...startedRows('SharedValue.start', ({ client }) => new SharedValue(client, PATH, 'old', TEXT), {
    'SharedValue.setValue': {
      kind: recipeRequest,
      call: (value, options) => value.setValue('new', options),
      applied: isNew(PATH),
      opposite: (value) => value.setValue('old'),
    },
    'SharedValue.trySetValue': {
      kind: once(recipeRequest),
      call: (value, options) => value.trySetValue(value.getVersionedValue(), 'new', options),
      gives: true,
      applied: isNew(PATH),
    },
    'SharedValue.update': {
      kind: once(recipeRequest),
      call: (value, options) => value.update(() => 'new', options),
      gives: 'new',
      applied: isNew(PATH),
      opposite: (value) => value.setValue('old'),
    },
    ...closing('SharedValue'),
  }),
  ...startedRows(
    'SharedCount.start',
    ({ client }) => new SharedCount(client, PATH, 5),
    {
      'SharedCount.setCount': {
        isThin: true,
        kind: recipeRequest,
        call: (count, options) => count.setCount(6, options),
        applied: above(5),
        opposite: (count) => count.setCount(5),
      },
      'SharedCount.trySetCount': {
        isThin: true,
        kind: once(recipeRequest),
        call: (count, options) => count.trySetCount(count.getVersionedValue(), 6, options),
        gives: true,
        applied: above(5),
      },
      'SharedCount.update': {
        isThin: true,
        kind: once(recipeRequest),
        call: (count, options) => count.update((value) => value + 1, options),
        gives: 6,
        applied: above(5),
      },
      'SharedCount.update behind another one': {
        kind: once(recipeRequest),
        call: (count, options) => {
          // Only the second call is judged.
          count.update((value) => value).catch(() => undefined);
          return count.update((value) => value + 1, options);
        },
        gives: 6,
        applied: above(5),
      },
      ...closing('SharedCount'),
    },
    { createsPath: true },
  ),
];

const withTree =
  <S>(make: (stage: Stage) => S) =>
  (stage: Stage) =>
    stage.other.create(CHILD, { parents: true }).then(() => make(stage));
const rebuilding = {
  // Only its first request, a `sync`, has the client's limit.
  kind: { ...upkeep, clientLimit: ['OPERATION_TIMEOUT', 'result'] },
  call: (cache: { rebuild(options: Options): Promise<void> }, options: Options) => cache.rebuild(options),
};

const caches = [
  ...startedRows<CuratorCache>(
    'CuratorCache.start',
    withTree(({ client }) => new CuratorCache(client, PATH)),
    { 'CuratorCache.rebuild': rebuilding, ...closing('CuratorCache') },
    { gives: { size: 2 } },
  ),
  ...startedRows(
    'CuratorCache.start that creates its path',
    ({ client }) => new CuratorCache(client, PATH, { createPath: true }),
    {},
    { createsPath: true },
  ),
  ...startedRows<NodeCache>(
    'CacheView.start of a NodeCache',
    withTree(({ client }) => new NodeCache(client, PATH)),
    { 'CacheView.rebuild': rebuilding, ...closing('CacheView') },
  ),
  ...startedRows(
    'CacheView.start of a PathChildrenCache',
    withTree(({ client }) => new PathChildrenCache(client, PATH)),
    {},
    { isThin: true },
  ),
  ...startedRows(
    'CacheView.start of a TreeCache',
    withTree(({ client }) => new TreeCache(client, PATH)),
    {},
    { isThin: true },
  ),
  ...rowsOf(
    closable(({ client }) => new PersistentWatcher(client, PATH).start()),
    closing('PersistentWatcher'),
  ),
];

const DATA = { ...TEXT, data: 'old' };
const nodeOf = ({ client }: Stage) => new PersistentNode(client, CHILD, DATA);
const ttlNodeOf = ({ client }: Stage) => new PersistentTtlNode(client, CHILD, { ...DATA, ttlMs: 60_000 });

function nodeRows(
  owner: string,
  make: (stage: Stage) => PersistentNode<string> | PersistentTtlNode<string>,
  gives: unknown,
): Row[] {
  return [
    ...rowsOf(closable(make), {
      [`${owner}.waitForInitialCreate`]: {
        kind: upkeep,
        call: (node, options) => node.start().waitForInitialCreate(options),
        gives,
        createsPath: true,
      },
    }),
    ...rowsOf(
      closable((stage) => make(stage).start()),
      {
        [`${owner}.setData`]: {
          kind: upkeep,
          call: (node, options) => node.setData('new', options),
          applied: isNew(CHILD),
          isVolatile: true,
          opposite: (node) => node.setData('old'),
        },
        ...closing(owner),
      },
    ),
  ];
}

const nodes = [
  ...nodeRows('PersistentNode', nodeOf, CHILD),
  ...nodeRows('PersistentTtlNode', ttlNodeOf, undefined),
  ...startedRows(
    'GroupMember.start',
    ({ client }) => new GroupMember(client, PATH, 'n', DATA),
    {
      'GroupMember.setThisData': {
        kind: upkeep,
        call: (member, options) => member.setThisData('new', options),
        applied: isNew(CHILD),
        isVolatile: true,
        opposite: (member) => member.setThisData('old'),
      },
      ...closing('GroupMember'),
    },
    { createsPath: true },
  ),
];

const instance = makeServiceInstance({ name: 'web', id: 'n', port: 1 });
const INSTANCE = `${PATH}/web/n`;
const MAINTENANCE = `${PATH}-maintenance/web/n`;
const discoveryOf = ({ client }: Pick<Stage, 'client'>) => new ServiceDiscovery(client, PATH).start();
const registerByOther = ({ other }: Stage) => discoveryOf({ client: other }).registerService(instance);
const afterOther = (work: (stage: Stage) => Promise<void>) => (stage: Stage) =>
  work(stage).then(() => discoveryOf(stage));

const discovery = [
  ...rowsOf(closable(discoveryOf), {
    'ServiceDiscovery.registerService': {
      kind: upkeep,
      call: (services, options) => services.registerService(instance, options),
      applied: (stage) => stage.has(INSTANCE),
      opposite: (services) => services.unregisterService(instance),
      isVolatile: true,
      isAllOrNothing: true,
      createsPath: true,
    },
    'ServiceDiscovery.startMaintenance': {
      kind: query,
      call: (services, options) => services.startMaintenance(instance, options),
      applied: (stage) => stage.has(MAINTENANCE),
      opposite: (services) => services.endMaintenance(instance),
      createsPath: true,
    },
  }),
  ...rowsOf(closable(afterOther(({ other }) => discoveryOf({ client: other }).startMaintenance(instance))), {
    'ServiceDiscovery.endMaintenance': {
      kind: query,
      call: (services, options) => services.endMaintenance(instance, options),
      applied: (stage) => !stage.has(MAINTENANCE),
      opposite: (services) => services.startMaintenance(instance),
    },
  }),
  ...rowsOf(
    closable(async (stage) => {
      const services = discoveryOf(stage);
      await services.registerService(instance);
      return services;
    }),
    {
      'ServiceDiscovery.updateService': {
        kind: upkeep,
        call: (services, options) => services.updateService({ ...instance, port: 2 }, options),
        applied: (stage) => stage.textAt(INSTANCE)?.includes('"port":2') === true,
        opposite: (services) => services.updateService(instance),
        isVolatile: true,
      },
      'ServiceDiscovery.unregisterService': {
        kind: limitedBookkeeping,
        call: (services, options) => services.unregisterService(instance, options),
        applied: (stage) => !stage.has(INSTANCE),
        opposite: (services) => services.registerService(instance),
      },
      ...closing('ServiceDiscovery'),
    },
  ),
  ...rowsOf(closable(afterOther(registerByOther)), {
    'ServiceDiscovery.queryForNames': {
      kind: query,
      call: (services, options) => services.queryForNames(options),
      gives: ['web'],
    },
    'ServiceDiscovery.queryForInstances': {
      kind: query,
      call: (services, options) => services.queryForInstances('web', options),
      gives: [{ id: 'n' }],
    },
    'ServiceDiscovery.queryForInstance': {
      kind: query,
      call: (services, options) => services.queryForInstance('web', 'n', options),
      gives: { id: 'n' },
    },
  }),
  ...startedRows<ServiceCache>(
    'ServiceCache.start',
    (stage) => afterOther(registerByOther)(stage).then((services) => services.serviceCache('web')),
    {
      'ServiceCache.rebuild': rebuilding,
      'ServiceCache.close': { kind: closure, call: (cache, options) => cache.close(options) },
    },
  ),
  ...rowsOf(
    closable((stage) => discoveryOf(stage).serviceProvider('web').start()),
    {
      'ServiceProvider.waitForInstance': {
        kind: recipeWait,
        call: (provider, options) => provider.waitForInstance(options),
        gives: { id: 'n' },
        alwaysWaits: true,
        waitsFor: async (stage) => () => registerByOther(stage),
      },
    },
  ),
];

export const STATE_ROWS: readonly Row[] = [...atomics, ...shared, ...caches, ...nodes, ...discovery];
