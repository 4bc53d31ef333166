/** The end of each kind of queue, and queues that lie in the folders of others. */

import { describe, expect, it } from 'vitest';
import type { CuratorFramework } from 'zookeeper-client-ts';
import { internalsOf } from 'zookeeper-client-ts/internal';
import {
  DistributedDelayQueue,
  DistributedIdQueue,
  DistributedQueue,
  JobQueue,
  SimpleDistributedQueue,
  string,
} from 'zookeeper-recipes-ts';
import type { ClientWorld } from '../../support/client/client-world.fixture.ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import { consumerOf, moreClients, newQueue, next, numbers } from '../../support/recipes/queue.fixture.ts';

const serializer = string;
const withAdd = <Queue extends { destroy(): Promise<void> }>(
  queue: Queue,
  add: (queue: Queue) => Promise<unknown>,
) => ({
  add: () => add(queue),
  destroy: () => queue.destroy(),
});

const KINDS = {
  plain: (client: CuratorFramework, path: string) =>
    withAdd(new DistributedQueue(client, path, { serializer }), (queue) => queue.put('x')),
  ids: (client: CuratorFramework, path: string) =>
    withAdd(new DistributedIdQueue(client, path, { serializer, uniqueIds: true }), (queue) =>
      queue.put('x', `${internalsOf(client).random()}`),
    ),
  delays: (client: CuratorFramework, path: string) =>
    withAdd(new DistributedDelayQueue(client, path, { serializer }), async (queue) => {
      await queue.reschedule(await queue.schedule('x', 4e12), 5e12);
    }),
  simple: (client: CuratorFramework, path: string) =>
    withAdd(new SimpleDistributedQueue(client, path), (queue) => queue.offer(Buffer.from('x'))),
  jobs: (client: CuratorFramework, path: string) =>
    withAdd(new JobQueue(client, path, { partitions: 2 }), (queue) => queue.add('x')),
};
const { jobs: _, ...CURATORS } = KINDS;

const treeAt = (run: ClientWorld, path: string): string[] =>
  run.childrenAt(path).flatMap((name) => [`${path}/${name}`, ...treeAt(run, `${path}/${name}`)]);

describe('destroy', () => {
  it.each(Object.entries(CURATORS))(
    'of %s follows earlier puts, and leaves no znode until the next',
    async (_, open) => {
      const run = await connected();
      const queue = open(run.client, '/queue');
      await run.perform(queue.add);
      await run.perform(() => Promise.all([open === KINDS.delays || queue.add(), queue.destroy()]));
      expect(run.childrenAt('/')).toEqual(['zookeeper']);
      await run.perform(() => queue.destroy().then(queue.add));
      expect(run.childrenAt('/queue')).toHaveLength(1);
    },
  );

  it('keeps the path while a message is held, so that its acknowledgement deletes no new one', async () => {
    const run = await connected();
    const [{ queue }, { queue: others }] = [newQueue(run.client), newQueue(run.other)];
    await run.perform(() => queue.put('held'));
    const message = await run.perform(() => next(consumerOf(queue)));
    const error = await run.performElsewhere(() => others.destroy().catch((error) => error));
    expect(String(error)).toMatch(/still holds queue-0000000000: close its consumers/);
    await run.performElsewhere(() => others.put('new'));
    await run.perform(() => message.ack());
    expect(run.childrenAt('/queue')).toHaveLength(1);
  });

  it('may be called by a callback, beside items that it has fetched', async () => {
    const run = await connected();
    const { queue } = newQueue(run.client);
    await run.perform(() => Promise.all(numbers(3).map((value) => queue.put(value))));
    await run.perform(
      () =>
        new Promise((resolve) =>
          queue.onMessage(() => resolve(queue.destroy()) ?? new Promise(() => undefined), { prefetch: 3 }),
        ),
    );
    expect(run.childrenAt('/')).toEqual(['zookeeper']);
  });

  it("lets its own object's work finish", async () => {
    const run = await connected();
    const { queue, errors } = newQueue(run.client);
    await run.perform(() => queue.put('slow'));
    const message = await run.perform(() => next(consumerOf(queue)));
    const { destroyed } = await run.perform(() => ({ destroyed: queue.destroy() }));
    await run.runFor(2_000);
    expect(message.held.isHeld()).toBe(true);
    await run.perform(() => message.ack().then(() => destroyed));
    expect([run.childrenAt('/'), errors]).toEqual([['zookeeper'], []]);
  });

  it('may be called by the body of a loop', async () => {
    const run = await connected();
    const { queue } = newQueue(run.client);
    await run.perform(() => queue.put('last'));
    await run.perform(() => next(consumerOf(queue)).then(() => queue.destroy()));
    expect(run.childrenAt('/')).toEqual(['zookeeper']);
  });

  it('waits for a held message, and consumers wait without creating the paths again', async () => {
    const run = await connected();
    const { queue } = newQueue(run.client);
    const got: string[] = [];
    await run.perform(() => queue.put('held'));
    const message = await run.perform(() => next(consumerOf(queue)));
    const fleet = (await moreClients(run, 3)).map((client) => newQueue(client));
    await run.perform(() => fleet.map((each) => each.queue.onMessage((value) => got.push(value))));
    await run.runFor(2_000);
    await run.perform(() => void run.client.clock.after(1_000, () => message.ack()));
    await run.performElsewhere(() => newQueue(run.other).queue.destroy());
    // The producer's mark goes when it is idle, and its folder at the next sweep.
    for (const _ of [1, 2]) await run.runFor(65_000);
    expect(run.childrenAt('/')).toEqual(['zookeeper']);
    await run.perform(() => queue.close());
    await run.performElsewhere(() => newQueue(run.other).queue.put('later'));
    await run.runFor(2_000);
    expect([got, fleet.flatMap(({ errors }) => errors)]).toEqual([['later'], []]);
  });

  it('empties a long queue beside a busy consumer', async () => {
    const run = await connected();
    const { queue } = newQueue(run.client);
    await run.perform(() => Promise.all(numbers(2_500).map((value) => queue.put(value))));
    await run.performElsewhere(() => void newQueue(run.other).queue.onMessage(() => undefined));
    await run.runFor(100);
    await run.perform(() => queue.destroy());
    await run.runFor(2_000);
    expect(run.childrenAt('/')).toEqual(['zookeeper']);
  });

  it('does not wait for puts that wait for room, which then make a new queue', async () => {
    const run = await connected();
    const { queue } = newQueue(run.client, { maxItems: 1 });
    await run.perform(() => queue.put('old'));
    await run.perform(() => Promise.all([queue.put('new'), queue.destroy()]));
    expect(run.childrenAt('/queue').length).toBeLessThanOrEqual(1);
    expect(
      run
        .childrenAt('/queue')
        .map((name) => run.textAt(`/queue/${name}`))
        .join(),
    ).not.toContain('old');
  });

  it("leaves errorPath, children that are not the queue's, a path with data, and a job queue", async () => {
    const run = await connected();
    const { queue } = newQueue(run.client, { errorPath: '/queue/failed' });
    await run.perform(async () => {
      await Promise.all([queue.put('bad'), queue.put('waiting')]);
      await (await next(consumerOf(queue))).reject();
      await queue.close().then(() => queue.destroy());
      await run.client.create('/config', { data: 'mine' });
      await KINDS.plain(run.client, '/config').destroy();
      await KINDS.jobs(run.client, '/jobs').add();
    });
    expect([treeAt(run, '/queue'), run.textAt('/config')]).toEqual([
      ['/queue/failed', '/queue/failed/queue-0000000000'],
      'mine',
    ]);
    await expect(run.perform(KINDS.plain(run.client, '/jobs').destroy)).rejects.toThrow('is a JobQueue');
  });
});

describe.each(Object.entries(KINDS))('an inner queue of %s', (_, open) => {
  it.each(['/mail/failed/late', '/mail/jobs/urgent', '/mail/keys/a/b', '/mail/lookout'])(
    'is not created at %s in a job queue',
    async (path) => {
      const run = await connected();
      await run.perform(KINDS.jobs(run.client, '/mail').add);
      await expect(run.perform(open(run.client, path).add)).rejects.toThrow('belongs to the job queue /mail');
      expect(run.textAt(path)).toBeUndefined();
    },
  );

  it.each(['/mail/failed', '/mail/jobs', '/mail/keys', '/mail/failed/late', '/mail/jobs/urgent', '/mail/done/0/a/b'])(
    'that is stored at %s opens, and stops the outer destroy',
    async (path) => {
      const run = await connected();
      const outer = KINDS.jobs(run.client, '/mail');
      await run.perform(async () => {
        await outer.add();
        // Without its head, nothing refuses the inner queue.
        const { data } = await run.client.getData('/mail');
        await run.client.setData('/mail', '');
        await open(run.client, path).add();
        await run.client.setData('/mail', data);
        await open(run.client, path).add();
      });
      const before = treeAt(run, '/mail');
      await expect(run.perform(outer.destroy)).rejects.toThrow(`the queue ${path} lies in its folders`);
      expect(treeAt(run, '/mail')).toEqual(before);
      await run.perform(() => open(run.client, path).destroy().then(outer.destroy));
      expect(run.textAt('/mail/jobs')).toBeUndefined();
    },
  );

  it.each(['/mail-locks', '/mail-locks/inner', '/mail-unreadable'])(
    "at %s stops the destroy of Curator's queue",
    async (path) => {
      const run = await connected();
      const [outer, inner] = [KINDS.plain(run.client, '/mail'), open(run.client, path)];
      await run.perform(() => outer.add().then(inner.add));
      await expect(run.perform(outer.destroy)).rejects.toThrow('lies in its folders');
      expect([run.childrenAt('/mail').length, run.childrenAt(path).length > 0]).toEqual([1, true]);
    },
  );
});

it('no job queue is created in the folder of failed jobs, and an id that looks like an item stops no destroy', async () => {
  const run = await connected();
  const outer = new JobQueue(run.client, '/mail');
  await run.perform(() => outer.add('x', { id: 'queue-0000000001', key: 'qn-0000000001' }));
  await expect(run.perform(KINDS.jobs(run.client, '/mail/failed').add)).rejects.toMatchObject({ code: 'RECIPE_STATE' });
  await run.perform(() => outer.destroy());
  expect(run.textAt('/mail/jobs')).toBeUndefined();
});

describe.each(['/mail/failed', '/mail/jobs', '/mail/waiting/1'])('the folder %s of a job queue', (path) => {
  const REFUSAL = 'belongs to the job queue /mail';

  it.each(Object.entries(CURATORS))('takes no item of %s', async (_, open) => {
    const run = await connected();
    await run.perform(KINDS.jobs(run.client, '/mail').add);
    const before = treeAt(run, '/mail');
    const inner = open(run.client, path);
    for (const _ of [1, 2]) await expect(run.perform(inner.add)).rejects.toThrow(REFUSAL);
    expect(treeAt(run, '/mail')).toEqual(before);
  });

  it('refuses consumers', async () => {
    const run = await connected();
    await run.perform(KINDS.jobs(run.client, '/mail').add);
    await expect(run.perform(() => new SimpleDistributedQueue(run.client, path).take())).rejects.toThrow(REFUSAL);
    const errors: unknown[] = [];
    const queue = new DistributedQueue(run.client, path, { serializer });
    queue.on('error', (error) => errors.push(error));
    await run.perform(() => queue.onMessage(() => undefined));
    await run.runFor(1_000);
    expect(errors.join()).toContain(REFUSAL);
  });
});
