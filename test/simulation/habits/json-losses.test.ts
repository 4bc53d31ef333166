/** Each place that stores a program's value as JSON warns of what is lost. `json/losses.test.ts` has the types. */
import { expect, it } from 'vitest';
import * as recipes from 'zookeeper-recipes-ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import { noteWarnings } from './warnings.fixture.ts';

const value = { to: new Set(['ann']) };
const serializer = recipes.json();
const jobs = (client, path, options = {}) => new recipes.JobQueue(client, path, { partitions: 1, ...options });
const shared = (client, path) => new recipes.SharedValue(client, path, 0, { serializer }).start();

async function runOne(client, path, handler) {
  const queue = jobs(client, path);
  queue.work((job) => job.data === 0 && handler(job, queue));
  await (await queue.add(0)).result();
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
  ['progress', 'progress.to', (client, path) => runOne(client, path, (job) => job.progress(value))],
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

it.each(PLACES)('%s names %s and its path', async (name, place, write) => {
  const warnings = noteWarnings();
  const run = await connected();
  await run.perform(() => write(run.client, `/lossy-${name}`));
  expect(warnings).toEqual([expect.stringMatching(`^${place} for /lossy-${name}\\S* is a Set, `)]);
});

it("a payload that is a Map warns also with Java's class", async () => {
  const warnings = noteWarnings();
  const run = await connected();
  await run.perform(() => register(run.client, '/java', { payload: new Map(), payloadClass: 'java.util.HashMap' }));
  expect(warnings).toEqual([expect.stringMatching(/^data\.payload is a Map/)]);
});

it('a handler may return the job that it has added', async () => {
  const warnings = noteWarnings();
  const run = await connected();
  await run.perform(() => runOne(run.client, '/chain', (_, queue) => queue.add(1)));
  expect(warnings).toEqual([]);
});
