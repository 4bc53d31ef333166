/** A recipe stores what its caller's buffer or object held at the call. Each row changes them right after it. */
import { describe, expect, it } from 'vitest';
import * as recipes from 'zookeeper-recipes-ts';
import { connected } from '../../support/recipes/clients.fixture.ts';

const { DistributedQueue, JobQueue } = recipes;
const jobs = (client, serializer) => new JobQueue(client, '/a', { partitions: 1, serializer });
const instance = (payload) =>
  recipes.makeServiceInstance({ name: 's', id: 'i', address: 'h', registrationTimeUTC: 1, payload });

/** `make` gets the client and the serializer, and its result is there before the call. */
const after = (make, call) => async (client, serializer) => {
  const recipe = await make(client, serializer);
  return (value) => call(recipe, value);
};
const atOnce = (call) => (client, serializer) => (value) => call(client, value, serializer);
const made =
  (Class, ...rest) =>
  (client, serializer) =>
    new Class(client, '/a', ...rest, { serializer });
const started = (make) => (client, serializer) => make(client, serializer).start();

async function takeJob(client, serializer) {
  const queue = new JobQueue(client, '/a', { partitions: 1, serializer });
  await queue.add(serializer.deserialize(Buffer.from('"none"')));
  return Object.assign((await queue.consume()[Symbol.asyncIterator]().next()).value, { queue });
}

const OF_VALUES = {
  put: after(made(DistributedQueue), (queue, value) => queue.put(value)),
  putMulti: after(made(DistributedQueue), (queue, value) => queue.putMulti([value, value])),
  'a put with an id': after(made(recipes.DistributedIdQueue), (queue, value) => queue.put(value, 'b')),
  'a delayed item': after(made(recipes.DistributedDelayQueue), (queue, value) => queue.schedule(value, 0)),
  add: after(jobs, (queue, value) => queue.add(value)),
  addBulk: after(jobs, (queue, data) => queue.addBulk([{ data }])),
  setSchedule: after(jobs, (queue, value) => queue.setSchedule('b', { everyMs: 1e9 }, value)),
  followUp: after(takeJob, (job, value) => job.followUp(job.queue, value) && job.complete()),
  'the update of a job': after(takeJob, (job, value) => job.update(value)),
  'the job of a schedule': after(
    jobs,
    (queue, data) => void recipes.schedule(run.client, '/b', { everyMs: 500 }, { queue, data }),
  ),
  'a new PersistentNode': atOnce((client, data, serializer) =>
    new recipes.PersistentNode(client, '/a', { data, serializer }).start(),
  ),
  'PersistentNode.setData': after(started(made(recipes.PersistentNode)), (node, value) => node.setData(value)),
  'a new GroupMember': atOnce((client, data, serializer) =>
    new recipes.GroupMember(client, '/a', 'b', { data, serializer }).start(),
  ),
};

const lockWith = (make) => atOnce((client, data) => make(client, { data }).acquire());
const OF_BYTES = {
  offer: atOnce((client, data) => new recipes.SimpleDistributedQueue(client, '/a').offer(data)),
  'a mutex': lockWith((client, options) => new recipes.InterProcessMutex(client, '/a', options)),
  'a plain name': lockWith(
    (client, options) => new recipes.InterProcessMutex(client, '/a', { ...options, plainName: 'b-' }),
  ),
  'a write lock': lockWith((client, options) => new recipes.InterProcessReadWriteLock(client, '/a', options).writeLock),
  'a semaphore': lockWith((client, options) => new recipes.InterProcessSemaphoreV2(client, '/a', 2, options)),
  'a semaphore mutex': lockWith((client, options) => new recipes.InterProcessSemaphoreMutex(client, '/a', options)),
  "a job's write": after(takeJob, (job, data) => {
    job.write([{ kind: 'create', path: '/b', data }]);
    return job.complete();
  }),
};

const OF_OBJECTS = {
  progress: after(takeJob, (job, value) => job.progress(value)),
  result: after(takeJob, (job, value) => job.complete(value)),
  registerService: after(
    (client) => new recipes.ServiceDiscovery(client, '/a').start(),
    (discovery, value) => discovery.registerService(instance(value)),
  ),
  thisInstance: atOnce(async (client, value) => {
    const discovery = new recipes.ServiceDiscovery(client, '/a', { thisInstance: instance(value) });
    await client.sync('/');
    discovery.start();
  }),
};

let run: Awaited<ReturnType<typeof connected>>;

const textsBelow = (path) =>
  run
    .childrenAt(path)
    .map((name) => `${path === '/' ? '' : path}/${name}`)
    .flatMap((child) => [run.textAt(child), ...textsBelow(child)]);

async function expectFirst(row, serializer, value, change) {
  run = await connected();
  await run.perform(async () => {
    const result = (await row(run.client, serializer))(value);
    change();
    await result;
  });
  await run.runFor(2000);
  expect(
    new Set(
      textsBelow('/')
        .join()
        .match(/first|later/g),
    ),
  ).toEqual(new Set(['first']));
}

describe.each([
  ['a Buffer', () => Buffer.from('first')],
  ['a Uint8Array', () => new TextEncoder().encode('first')],
])('%s is stored as it was by', (_, make) => {
  it.each(Object.entries({ ...OF_VALUES, ...OF_BYTES }))('%s', async (_, row) => {
    const data = make();
    await expectFirst(row, recipes.bytes, data, () => data.set(Buffer.from('later')));
  });
});

it.each(Object.entries({ ...OF_VALUES, ...OF_OBJECTS }))('an object is stored as it was by %s', async (_, row) => {
  const value = { list: ['first'] };
  await expectFirst(row, recipes.json(), value, () => value.list.fill('later'));
});

const { 'the job of a schedule': _, ...SERIALIZED_AT_ONCE } = OF_VALUES;

it.each(Object.entries(SERIALIZED_AT_ONCE))("a serializer's own buffer is stored as it was by %s", async (_, row) => {
  const scratch = Buffer.alloc(16);
  const serializer = { serialize: (text) => scratch.subarray(0, scratch.write(text)), deserialize: String };
  await expectFirst(row, serializer, 'first', () => serializer.serialize('later'));
});
