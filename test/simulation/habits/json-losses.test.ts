/** Each place that stores a program's value as JSON refuses what would be lost. `json/losses.test.ts` has the types. */
import { expect, it } from 'vitest';
import * as recipes from 'zookeeper-recipes-ts';
import { connected } from '../../support/recipes/clients.fixture.ts';

const value = { to: new Set(['ann']) };
const serializer = recipes.json();
const jobs = (client, path, options = {}) => new recipes.JobQueue(client, path, { partitions: 1, ...options });
const shared = (client, path) => new recipes.SharedValue(client, path, 0, { serializer }).start();

async function runOne(client, path, handler) {
  const queue = jobs(client, path);
  queue.on('error', () => undefined);
  queue.work((job) => job.data === 0 && handler(job, queue), { attempts: 1 });
  return await (await queue.add(0)).result();
}

async function register(client, path, instance) {
  const discovery = new recipes.ServiceDiscovery(client, path);
  await discovery.start();
  await discovery.registerService(
    recipes.makeServiceInstance({ name: 'a', id: 'b', address: 'c', registrationTimeUTC: 1, ...instance }),
  );
}

const PLACES = [
  ['add', 'data.to', (client, path) => jobs(client, path).add(value)],
  ['addBulk', 'data.to', (client, path) => jobs(client, path).addBulk([{ data: value }])],
  ['setSchedule', 'data.to', (client, path) => jobs(client, path).setSchedule('a', { everyMs: 1e9 }, value)],
  ['followUp', 'data.to', (client, path) => runOne(client, path, (job, queue) => job.followUp(queue, value))],
  ['result', 'result.to', (client, path) => runOne(client, path, () => value)],
  ['put', 'data.to', (client, path) => new recipes.DistributedQueue(client, path, { serializer }).put(value)],
  ['seed', 'data.to', (client, path) => new recipes.SharedValue(client, path, value, { serializer }).start()],
  ['setValue', 'data.to', async (client, path) => (await shared(client, path)).setValue(value)],
  ['update', 'data.to', async (client, path) => (await shared(client, path)).update(() => value)],
  [
    'atomic',
    'data.to',
    (client, path) => new recipes.DistributedAtomicValue(client, path, { serializer }).forceSet(value),
  ],
  ['node', 'data.to', (client, path) => new recipes.PersistentNode(client, path, { serializer, data: value }).start()],
  [
    'member',
    'data.to',
    (client, path) => new recipes.GroupMember(client, path, 'a', { serializer, data: value }).start(),
  ],
  ['model', 'data.to', (client, path) => recipes.model(path, serializer).at(client).set(value)],
  ['payload', 'data.payload.to', (client, path) => register(client, path, { payload: value })],
];

it.each(PLACES)('%s names %s', async (name, place, write) => {
  const run = await connected();
  await expect(run.perform(async () => write(run.client, `/lossy-${name}`))).rejects.toThrow(
    RegExp(`${place}: .* is a Set, `),
  );
});

it("a payload that is a Map is refused also with Java's class", async () => {
  const run = await connected();
  const instance = { payload: new Map(), payloadClass: 'java.util.HashMap' };
  await expect(run.perform(() => register(run.client, '/java', instance))).rejects.toThrow(
    /^data\.payload: it is a Map/,
  );
});

it('a handler may return the job that it has added', async () => {
  const run = await connected();
  expect(await run.perform(() => runOne(run.client, '/chain', (_, queue) => queue.add(1)))).toMatchObject({
    outcome: 'added',
  });
});

it('a job whose result would be lost is done, runs once and keeps the rest of it, and the log says so once', async () => {
  const lines = [];
  const note = (line) => void lines.push(line);
  const run = await connected({ logger: { debug() {}, info() {}, warn: note, error: note } });
  const queue = jobs(run.client, '/results');
  let runs = 0;
  const done = await run.perform(async () => {
    queue.work(() => ({ ...value, run: ++runs }));
    for (const data of [1, 2]) await expect((await queue.add(data)).result()).rejects.toThrow('result.to');
    return queue.getJobs('done');
  });
  expect(done.map(({ result }) => result.run).sort()).toEqual([1, 2]);
  expect(lines.filter((line) => line.includes('result'))).toEqual([
    expect.stringMatching(/is done, but result\(\) rejects.* is a Set/),
  ]);
});
