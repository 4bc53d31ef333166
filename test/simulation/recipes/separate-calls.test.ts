/** What one call of a program's code changes does not reach the next: its bytes, and its async context. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { expect, it } from 'vitest';
import { watch } from 'zookeeper-client-ts/rx';
import { bytes, DistributedQueue, InterProcessMutex, JobQueue, lead, schedule, shards } from 'zookeeper-recipes-ts';
import { messages$ } from 'zookeeper-recipes-ts/rx';
import { connected } from '../../support/recipes/clients.fixture.ts';

const ignore = () => undefined;
const ORDER = Buffer.from('ORDER');

async function jobs(client, count = 3) {
  const queue = new JobQueue(client, '/jobs', { serializer: bytes });
  queue.on('error', ignore);
  for (let added = 0; added < count; added++) await queue.add(ORDER);
  return queue;
}

async function messages(client, count = 3) {
  const queue = new DistributedQueue(client, '/queue');
  queue.on('error', ignore);
  for (let added = 0; added < count; added++) await queue.put(ORDER);
  return queue;
}

async function leave(queue, call) {
  for (let count = 0; count < 3; count++)
    for await (const item of queue.consume()) {
      call(item.value ?? item.data);
      break;
    }
}

const failing = (call) => (data) => {
  call(data);
  throw new Error('the database is down');
};

it.each(
  Object.entries({
    'a failed job': async (client, call) => (await jobs(client, 1)).work(({ data }) => failing(call)(data)),
    'a snoozed job': async (client, call) => (await jobs(client, 1)).work((job) => call(job.data) && job.snooze(100)),
    'a job that is left': async (client, call) => leave(await jobs(client, 1), call),
    'a failed message': async (client, call) => (await messages(client, 1)).onMessage(failing(call)),
    'a failed message without a lock': async (client, call) =>
      (await messages(client, 1)).onMessage(failing(call), { delivery: 'at-most-once' }),
    'a message that is left': async (client, call) => leave(await messages(client, 1), call),
  }),
)('%s comes again with the bytes that were put, although the program has changed them', async (_, start) => {
  const run = await connected();
  const seen: string[] = [];
  await run.perform(() => start(run.client, (data) => seen.push(Buffer.from(data).toString()) && data.fill(0)));
  await run.runFor(5_000);
  expect(seen.slice(0, 3)).toEqual(['ORDER', 'ORDER', 'ORDER']);
});

it.each(
  Object.entries({
    'the handler of a job': async (client, call) => (await jobs(client)).work(call),
    'the callback of a message': async (client, call) => (await messages(client)).onMessage(call),
    'a subscriber of jobs': async (client, call) =>
      messages$(await jobs(client)).subscribe((job) => void job.complete(call())),
    'a subscriber of messages': async (client, call) =>
      messages$(await messages(client)).subscribe((message) => void message.ack(call())),
    'a listener of done jobs': async (client, call) => {
      const queue = await jobs(client);
      queue.on('done', call);
      queue.work(ignore);
    },
    'a listener of errors': async (client, call) => {
      const queue = await messages(client);
      queue.on('error', call);
      queue.onMessage(failing(ignore));
    },
    'the work of a tick': (client, call) => void schedule(client, '/ticks', { everyMs: 1_000 }, call),
    'the work of a leader': (client, call) => {
      client.on('error', ignore);
      lead(client, '/leader', failing(call));
    },
    'the work of a key': (client, call) => void shards(client, '/shards', { keys: ['a', 'b', 'c'] }, call),
    'the callback of a lock': async (client, call) => {
      const mutex = new InterProcessMutex(client, '/lock');
      await Promise.all([1, 2, 3].map(() => mutex.using(call)));
    },
    'a subscriber of a znode': async (client, call) => {
      await client.create('/data');
      watch(client, '/data').data$.subscribe(call);
      for (const text of 'abcdef') await client.setData('/data', text).then(() => client.getData('/data'));
    },
  }),
)('%s does not inherit what an earlier call has entered', async (_, start) => {
  const run = await connected();
  const tenants = new AsyncLocalStorage();
  const inherited: unknown[] = [];
  const call = () => {
    inherited.push(tenants.getStore());
    tenants.enterWith('red');
  };
  await run.perform(() => start(run.client, call));
  await run.runFor(10_000);
  expect(inherited.slice(0, 3)).toEqual([undefined, undefined, undefined]);
});
