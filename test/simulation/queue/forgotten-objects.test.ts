/** Queue objects that a program makes for each request, and never closes. */
import { expect, it } from 'vitest';
import { type CuratorFramework, OPEN_ACL, READ_ACL } from 'zookeeper-client-ts';
import { DistributedIdQueue, DistributedQueue, JobQueue, SimpleDistributedQueue, string } from 'zookeeper-recipes-ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import { newQueue, numbers } from '../../support/recipes/queue.fixture.ts';

const serializer = string;
const IDLE_MS = 62_000;
const simple = (client: CuratorFramework) => new SimpleDistributedQueue(client, '/queue');

const REQUESTS: Record<string, (client: CuratorFramework, id: string) => Promise<unknown>> = {
  add: (client, id) => new JobQueue(client, '/queue', { partitions: 2 }).add(id),
  put: (client, id) => newQueue(client).queue.put(id),
  'put into a full queue': (client, id) =>
    newQueue(client, { maxItems: 1 }).queue.put(id, { timeoutMs: 100 }).catch(String),
  'put with uniqueIds': (client, id) =>
    new DistributedIdQueue(client, '/queue', { serializer, uniqueIds: true }).put(id, id),
  remove: (client, id) => {
    const queue = new DistributedIdQueue(client, '/queue', { serializer });
    return queue.put(id, id).then(() => queue.remove('other'));
  },
  peek: (client, id) =>
    simple(client)
      .offer(Buffer.from(id))
      .then(() => simple(client).peek()),
  poll: (client, id) =>
    simple(client)
      .offer(Buffer.from(id))
      .then(() => simple(client).poll()),
};

it.each(Object.entries(REQUESTS))('objects for %s share a mark, and leave nothing when idle', async (_, request) => {
  const run = await connected();
  await run.runFor(1_000);
  const { timers } = run;
  for (const id of numbers(20)) await run.perform(() => request(run.client, id));
  expect(run.childrenAt('/queue-producers')).toHaveLength(1);
  await run.runFor(IDLE_MS);
  expect([run.childrenAt('/queue-producers'), run.timers]).toEqual([[], timers]);
  await expect(run.perform(() => run.client.removeWatches('/queue'))).rejects.toMatchObject({ code: 'NO_WATCHER' });
});

it('an object goes on after it was idle, and a busy one keeps its mark', async () => {
  const run = await connected();
  const queue = simple(run.client);
  const pass = () => run.perform(() => queue.offer(Buffer.from('x')).then(() => queue.take()));
  const marks: string[] = [];
  for (const pauseMs of [40_000, 40_000, IDLE_MS, 0]) {
    expect(String(await pass())).toBe('x');
    marks.push(...run.childrenAt('/queue-producers'));
    await run.runFor(pauseMs);
  }
  expect(marks.map((mark) => mark === marks[0])).toEqual([true, true, true, false]);
});

it.each(['queue', 'client'] as const)('the close of the %s leaves no timer', async (closed) => {
  const run = await connected();
  await run.runFor(1_000);
  const { timers } = run;
  const { queue } = newQueue(run.client, { maxItems: 5 });
  await run.perform(() => queue.put('x').then(() => ({ queue, client: run.client })[closed].close()));
  await run.runFor(1_000);
  expect(run.timers).toBe(closed === 'queue' ? timers : 0);
});

it.each([
  ['one queue', () => '/app/queue'],
  ['a queue each', (id: string) => `/app/${id}`],
])('a burst of objects for %s has a bounded number of marks', { tags: ['long'] }, async (_, pathOf) => {
  const run = await connected();
  const put = (id: string) => new DistributedQueue(run.client, pathOf(id), { serializer }).put(id);
  await run.perform(() => Promise.all(numbers(2_500).map(put)));
  await run.runFor(1_000);
  const count = (isMarks: boolean) =>
    run
      .childrenAt('/app')
      .filter((name) => name.endsWith('-producers') === isMarks)
      .flatMap((name) => run.childrenAt(`/app/${name}`)).length;
  expect([count(false), count(true)]).toEqual([2_500, 1_000]);
});

it('where nothing may be created beside the queue, the mark lies among the locks, or the put names the remedy', async () => {
  const run = await connected();
  await run.perform(async () => {
    for (const path of ['/app', '/app/a', '/app/a-locks', '/app/b']) await run.client.create(path, { acl: OPEN_ACL });
    await run.client.setACL('/app', READ_ACL);
  });
  const put = (path: string) => run.perform(() => new DistributedQueue(run.client, path, { serializer }).put('x'));
  await put('/app/a');
  await expect(put('/app/b')).rejects.toMatchObject({
    code: 'NO_AUTH',
    message: expect.stringContaining('create /app/b-producers with an ACL'),
  });
  expect(['/app/a', '/app/a-locks', '/app/b'].map((path) => run.childrenAt(path))).toEqual([
    ['queue-0000000000'],
    [expect.stringMatching(/^producer-/)],
    [],
  ]);
});
