/** The option `keepPaths`, for each call that can be the first to need a path of a queue. */
import { expect, it } from 'vitest';
import { READ_ACL } from 'zookeeper-client-ts';
import {
  DistributedDelayQueue,
  DistributedIdQueue,
  DistributedPriorityQueue,
  DistributedQueue,
  SimpleDistributedQueue,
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

/** It has no serializer, no `errorPath` and no events. */
class Simple extends SimpleDistributedQueue {
  on = ignore;
  constructor(client, path, { keepPaths }) {
    super(client, path, { keepPaths });
  }
}

/** What creates the path, the path, the class, the use, and further options. */
const CREATORS = [
  ['put', PATH, DistributedQueue, (queue) => queue.put('x')],
  ['offer', PATH, Simple, (queue) => queue.offer(Buffer.from('x'))],
  ['put with uniqueIds', `${PATH}-ids`, DistributedIdQueue, (queue) => queue.put('x', 'a'), { uniqueIds: true }],
  ['put with a priority', PATH, DistributedPriorityQueue, (queue) => queue.put('x', 1)],
  ['put with a due time', PATH, DistributedDelayQueue, (queue) => queue.put('x', 0)],
  ['put with maxItems', PATH, DistributedQueue, (queue) => queue.put('x'), { maxItems: 1 }],
  ['put with uniqueIds', PATH, DistributedIdQueue, (queue) => queue.put('x', 'a'), { uniqueIds: true }],
  ["a producer's mark among the locks", LOCKS, DistributedQueue, putWithoutMarksFolder],
  ['an idle consumer', LOCKS, DistributedQueue, (queue) => queue.onMessage(ignore)],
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

it.each(CREATORS)('$what makes $path persistent unless keepPaths is false', async ({ path, Queue, use, options }) => {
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
  expect(stays).toEqual([true, false, true]);
});

it('the parent of a kept path goes when that path is deleted', async () => {
  const run = await connected();
  const queue = new DistributedQueue(run.client, PATH, { serializer: string });
  await run.perform(() => queue.put('x').then(() => queue.close()));
  await run.performElsewhere(() => run.other.delete(PATH, { children: true }));
  // The first sweep deletes the folder of the producers' marks.
  for (const _ of [1, 2]) await run.runFor(SWEEP_MS);
  expect(run.textAt('/app')).toBeUndefined();
});

it('the server deletes an existing container one last time, and the consumer then makes both paths persistent', async () => {
  const run = await connected();
  await run.performElsewhere(() => Promise.all([PATH, LOCKS].map((path) => run.other.createContainers(path))));
  const queue = new DistributedQueue(run.client, PATH, { serializer: string });
  await run.perform(() => putAndConsume(ignore)(queue));
  await run.runFor(SWEEP_MS + 1_000);
  await run.perform(() => queue.close());
  expect([await outlastsSweep(run, PATH), await outlastsSweep(run, LOCKS)]).toEqual([true, true]);
});

/** Each leaves the queue empty. */
const TEMPORARY_USES = {
  'a consumer that gets no item': (client, options) => new DistributedQueue(client, PATH, options).onMessage(ignore),
  'a consumed item': (client, options) => putAndConsume(ignore)(new DistributedQueue(client, PATH, options)),
  'unique ids': async (client, options) => {
    const queue = new DistributedIdQueue(client, PATH, { ...options, uniqueIds: true });
    await queue.put('x', 'a').then(() => queue.remove('a'));
  },
  'a put that has waited for room': async (client, options) => {
    const queue = new DistributedQueue(client, PATH, { ...options, maxItems: 1 });
    await queue.put('x');
    await queue.put('y', { timeoutMs: 100 }).catch(ignore);
    queue.onMessage(ignore);
  },
  'an empty simple queue': (client, { keepPaths }) => new SimpleDistributedQueue(client, PATH, { keepPaths }).poll(),
};

it.each(Object.entries(TEMPORARY_USES))('a temporary queue leaves nothing, even unclosed: %s', async (_, use) => {
  const run = await connected();
  await run.perform(async () => void (await use(run.client, { serializer: string, keepPaths: false })));
  await run.runFor(1_000);
  await run.perform(() => run.client.close());
  for (const _ of [1, 2, 3]) await run.runFor(SWEEP_MS);
  expect(run.childrenAt('/')).toEqual(['zookeeper']);
});

it("refuses the text 'false' for keepPaths", async () => {
  const { client } = await connected();
  expect(() => new DistributedQueue(client, PATH, { keepPaths: 'false' })).toThrow(/keepPaths.*true or false/);
});
