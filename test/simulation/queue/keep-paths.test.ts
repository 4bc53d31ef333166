/** The option `keepPaths`, for each call that can be the first to need a path of a queue. */
import { expect, it } from 'vitest';
import { READ_ACL } from 'zookeeper-client-ts';
import {
  DistributedDelayQueue,
  DistributedIdQueue,
  DistributedPriorityQueue,
  DistributedQueue,
  string,
} from 'zookeeper-recipes-ts';
import { connected } from '../../support/recipes/clients.fixture.ts';

const SWEEP_MS = 61_000;
const [PATH, LOCKS, ERRORS] = ['/app/queue', '/app/queue-locks', '/app/errors'];
const AT_MOST_ONCE = { delivery: 'at-most-once' };
const REJECTING = { errorMode: 'reject' };

const ignore = () => undefined;
const fail = () => {
  throw new Error('the callback fails');
};
const putAndConsume = (callback, options?) => (queue) => queue.put('x').then(() => queue.onMessage(callback, options));
const consumeJunk = (options?) => async (queue, client) => {
  await client.create(`${PATH}/queue-`, { mode: 'PERSISTENT_SEQUENTIAL', data: 'junk', parents: true });
  queue.onMessage(fail, options);
};
const putWithoutMarksFolder = async (queue, client) => {
  await client.create(`${PATH}-producers`, { containers: true, acl: READ_ACL });
  await queue.put('x');
};

/** What creates the path, the path, the class, the use, and further options. */
const CREATORS = [
  ['put', PATH, DistributedQueue, (queue) => queue.put('x')],
  ['put with a priority', PATH, DistributedPriorityQueue, (queue) => queue.put('x', 1)],
  ['put with a due time', PATH, DistributedDelayQueue, (queue) => queue.put('x', 0)],
  ['put with maxItems', PATH, DistributedQueue, (queue) => queue.put('x'), { maxItems: 1 }],
  ['put with uniqueIds', PATH, DistributedIdQueue, (queue) => queue.put('x', 'a'), { uniqueIds: true }],
  ["a producer's mark among the items", PATH, DistributedQueue, putWithoutMarksFolder],
  ['an idle consumer', PATH, DistributedQueue, (queue) => queue.onMessage(ignore)],
  ['an idle at-most-once consumer', PATH, DistributedQueue, (queue) => queue.onMessage(ignore, AT_MOST_ONCE)],
  ["an item's lock", LOCKS, DistributedQueue, putAndConsume(ignore)],
  ['cancel', LOCKS, DistributedDelayQueue, async (queue) => queue.cancel(await queue.schedule('x', 4e12))],
  ['remove', LOCKS, DistributedIdQueue, (queue) => queue.put('x', 'a').then(() => queue.remove('a'))],
  ['a rejected message', ERRORS, DistributedQueue, putAndConsume(fail, REJECTING)],
  ['a rejected at-most-once message', ERRORS, DistributedQueue, putAndConsume(fail, { ...REJECTING, ...AT_MOST_ONCE })],
  ['an unreadable item', ERRORS, DistributedQueue, consumeJunk()],
  ['an unreadable at-most-once item', ERRORS, DistributedQueue, consumeJunk(AT_MOST_ONCE)],
].map(([what, path, Queue, use, options]) => ({ what, path, Queue, use, options }));

/** Lets the path have a child, empties it, and waits for a sweep. */
async function outlastsSweep(run, path): Promise<boolean> {
  const { other } = run;
  await run.performElsewhere(async () => {
    await other.create(`${path}/child`);
    for (const name of await other.getChildren(path)) await other.delete(`${path}/${name}`);
  });
  await run.runFor(SWEEP_MS);
  return run.textAt(path) !== undefined;
}

it.each(CREATORS)('$what makes $path persistent only with keepPaths', async ({ path, Queue, use, options }) => {
  const stays = [];
  for (const keepPaths of [true, false, undefined]) {
    const run = await connected();
    const queue = new Queue(run.client, PATH, { serializer: string, errorPath: ERRORS, keepPaths, ...options });
    queue.on('error', ignore);
    await run.perform(() => use(queue, run.client));
    await run.runFor(500);
    await run.perform(() => queue.close());
    stays.push(await outlastsSweep(run, path));
  }
  expect(stays).toEqual([true, false, false]);
});

it('the parent of a kept path goes when that path is deleted', async () => {
  const run = await connected();
  const queue = new DistributedQueue(run.client, PATH, { serializer: string, keepPaths: true });
  await run.perform(() => queue.put('x').then(() => queue.close()));
  await run.performElsewhere(() => run.other.delete(PATH, { children: true }));
  // The first sweep deletes the folder of the producers' marks.
  for (const _ of [1, 2]) await run.runFor(SWEEP_MS);
  expect(run.textAt('/app')).toBeUndefined();
});

it('the server deletes an existing container one last time, and the consumer then makes both paths persistent', async () => {
  const run = await connected();
  await run.performElsewhere(() => Promise.all([PATH, LOCKS].map((path) => run.other.createContainers(path))));
  const queue = new DistributedQueue(run.client, PATH, { serializer: string, keepPaths: true });
  await run.perform(() => putAndConsume(ignore)(queue));
  await run.runFor(SWEEP_MS + 1_000);
  await run.perform(() => queue.close());
  expect([await outlastsSweep(run, PATH), await outlastsSweep(run, LOCKS)]).toEqual([true, true]);
});

it.each([
  [false, true],
  [true, false],
  [true, undefined],
])('of two consumers of one client with %s and %s, the one with keepPaths wins', async (...values) => {
  const run = await connected();
  const queues = values.map((keepPaths) => new DistributedQueue(run.client, PATH, { keepPaths }));
  await run.perform(() => queues.map((queue) => queue.onMessage(ignore)));
  await run.runFor(2_000);
  await run.performElsewhere(() => run.other.delete(PATH));
  await run.runFor(2_000);
  await run.perform(() => Promise.all(queues.map((queue) => queue.close())));
  expect(await outlastsSweep(run, PATH)).toBe(true);
});

it("refuses the text 'false' for keepPaths", async () => {
  const { client } = await connected();
  expect(() => new DistributedQueue(client, PATH, { keepPaths: 'false' })).toThrow(/keepPaths.*true or false/);
});
