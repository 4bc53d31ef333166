/** Each place where data with trace headers meets a reader that was not told of them, and the reverse. */
import { describe, expect, it } from 'vitest';
import { z } from 'zod';
import type { CuratorFramework } from 'zookeeper-client-ts';
import {
  bytes,
  CuratorCache,
  type DeadLetter,
  DistributedDelayQueue,
  DistributedIdQueue,
  DistributedPriorityQueue,
  DistributedQueue,
  JobQueue,
  json,
  model,
  type QueueMessage,
  type Serializer,
  SharedValue,
  string,
  withTrace,
} from 'zookeeper-recipes-ts';
import { connected } from '../../support/recipes/clients.fixture.ts';

const TRACE = { traceparent: '00-1' };
const traced = <T>(inner: Serializer<T>) => withTrace(inner, () => TRACE);

/** A place writes the value `a` with `writer`, and reads it with `reader`. */
interface Meeting {
  readonly client: CuratorFramework;
  readonly path: string;
  readonly writer: Serializer<string>;
  /** Undefined for the default of a job queue, which is `json()`. */
  readonly reader: Serializer<unknown> | undefined;
}

/** `trace` is absent where the reader has no such member. */
type Read = { readonly value: unknown; readonly trace?: unknown };

async function first<T>(items: AsyncIterable<T>): Promise<T> {
  for await (const item of items) return item;
  return expect.unreachable();
}

const queuesOf = ({ client, path, writer, reader }: Meeting) => ({
  producer: new JobQueue(client, path, { serializer: writer, partitions: 1 }),
  jobs: new JobQueue(client, path, { serializer: reader, partitions: 1 }),
});

const ofJob = (read: (jobs: JobQueue, meeting: Meeting) => Promise<Read>) => async (meeting: Meeting) => {
  const { producer, jobs } = queuesOf(meeting);
  jobs.on('error', () => undefined);
  await producer.add('a', { id: 'id' });
  return await read(jobs, meeting);
};

const ofSchedule = (read: (jobs: JobQueue) => Promise<Read>) => async (meeting: Meeting) => {
  const { producer, jobs } = queuesOf(meeting);
  await producer.setSchedule('often', { everyMs: 500 }, 'a');
  return await read(jobs);
};

const work = (jobs: JobQueue) =>
  new Promise<Read>((resolve) => jobs.work(({ data, trace }) => resolve({ value: data, trace })));
const fail = () => Promise.reject(new Error('planned'));

const ofEvent = (event: 'done' | 'retrying' | 'failed', handler: () => unknown) =>
  ofJob((jobs) => {
    jobs.work(handler, { retryPauseMs: 0 });
    return new Promise((resolve) => jobs.on(event, ({ data }: { data?: unknown }) => resolve({ value: data })));
  });

const ofQueue =
  <Queue extends { consume(): AsyncIterable<QueueMessage<unknown>> }>(
    Queue: new (client: CuratorFramework, path: string, options: { serializer: Serializer<unknown> }) => Queue,
    put: (queue: Queue) => Promise<unknown>,
  ) =>
  async ({ client, path, writer, reader = json() }: Meeting) => {
    await put(new Queue(client, path, { serializer: writer }));
    const { value, trace } = await first(new Queue(client, path, { serializer: reader }).consume());
    return { value, trace };
  };

const ofZnode =
  (read: (client: CuratorFramework, path: string, serializer: Serializer<unknown>) => Promise<unknown>) =>
  async ({ client, path, writer, reader = json() }: Meeting) => {
    await client.create(path, { data: writer.serialize('a') });
    return { value: await read(client, path, reader) };
  };

const PLACES: Record<string, (meeting: Meeting) => Promise<Read>> = {
  work: ofJob(work),
  consume: ofJob((jobs) => first(jobs.consume()).then(({ data, trace }) => ({ value: data, trace }))),
  retry: ofJob(async (jobs) => {
    await jobs.cancel('id');
    await jobs.retry('id');
    return await work(jobs);
  }),
  'the attempt after an update': ofJob(async (jobs) => {
    for await (const job of jobs.consume()) {
      await job.update(job.data);
      break;
    }
    return await work(jobs);
  }),
  getJob: ofJob(async (jobs) => ({ value: (await jobs.getJob('id'))?.data })),
  getJobs: ofJob(async (jobs) => ({ value: (await jobs.getJobs('waiting'))[0]?.data })),
  watchJob: ofJob(async (jobs) => ({ value: (await first(jobs.watchJob('id'))).data })),
  'the event done': ofEvent('done', () => undefined),
  'the event retrying': ofEvent('retrying', fail),
  'the event failed': ofEvent('failed', fail),
  'a dead letter, which is traced too': ofJob(async (jobs, { client, path }) => {
    const deadLetters = new JobQueue(client, `${path}-dead`, { serializer: traced(json()), partitions: 1 });
    jobs.work(fail, { attempts: 1, deadLetters });
    const letters = new JobQueue<DeadLetter>(client, deadLetters.path, { partitions: 1 });
    return { value: (await first(letters.consume())).data.data };
  }),
  getSchedules: ofSchedule(async (jobs) => ({ value: (await jobs.getSchedules())[0]?.data })),
  'the job of a schedule': ofSchedule(work),
  DistributedQueue: ofQueue(DistributedQueue<unknown>, (queue) => queue.put('a')),
  DistributedIdQueue: ofQueue(DistributedIdQueue<unknown>, (queue) => queue.put('a', 'id')),
  DistributedPriorityQueue: ofQueue(DistributedPriorityQueue<unknown>, (queue) => queue.put('a', 1)),
  DistributedDelayQueue: ofQueue(DistributedDelayQueue<unknown>, (queue) => queue.put('a', new Date(1e12))),
  CuratorCache: ofZnode(
    async (client, path, serializer) => (await new CuratorCache(client, path, { serializer }).start()).get(path)?.value,
  ),
  SharedValue: ofZnode(async (client, path, serializer) =>
    (await new SharedValue(client, path, 'seed', { serializer }).start()).getValue(),
  ),
  'a model': ofZnode((client, path, serializer) =>
    model(path as '/', serializer)
      .at(client)
      .get(),
  ),
};

const onTopOfJson: Serializer<string> = {
  serialize: (value) => json().serialize(value),
  deserialize: (data) => z.string().parse(json().deserialize(data)),
};

it.each<[string, Meeting['writer'], Meeting['reader'], unknown]>([
  ['the default serializer reads traced data', traced(json()), undefined, TRACE],
  ['json() reads traced data', traced(json()), json(), TRACE],
  ['json(schema) reads traced data', traced(json()), json(z.string()), TRACE],
  ['json(parse) reads traced data', traced(json()), json(String), TRACE],
  ['string reads traced data', traced(string), string, TRACE],
  ['a serializer that calls json() reads traced data, without the trace', traced(json()), onTopOfJson, undefined],
  ['a tracing serializer reads plain data', json(), traced(json()), undefined],
])('in each place, %s', async (_, writer, reader, trace) => {
  const run = await connected();
  for (const [index, [place, meet]] of Object.entries(PLACES).entries()) {
    const read = await run.perform(() => meet({ client: run.client, path: `/${index}`, writer, reader }));
    expect({ trace, ...read }, place).toEqual({ value: 'a', trace });
  }
});

describe('traced data', () => {
  const data = traced(json()).serialize('a');

  it.each(['work', 'DistributedQueue'])('reaches %s unchanged with bytes', async (place) => {
    const run = await connected();
    const read = await run.perform(() =>
      PLACES[place]({ client: run.client, path: '/raw', writer: traced(json()), reader: bytes }),
    );
    expect([Buffer.from(read.value as Uint8Array), read.trace]).toEqual([data, undefined]);
  });

  it('is still validated, and refused if its headers are damaged', () => {
    expect(() => json(z.number()).deserialize(data)).toThrow(/number/);
    expect(() => json().deserialize(data.subarray(0, 12))).toThrow(/damaged/);
  });

  it('is read although its producer has wrapped its serializer twice', () => {
    expect(json().deserialize(traced(traced(json())).serialize('a'))).toBe('a');
  });

  it('keeps its unknown fields in an update', async () => {
    const run = await connected();
    await run.perform(() => run.client.create('/a', { data: traced(json()).serialize({ old: 1, new: 2 }) }));
    const znode = model('/a', z.object({ old: z.number() })).at(run.client);
    await run.perform(() => znode.update(() => ({ old: 3 })));
    expect(run.textAt('/a')).toBe('{"old":3,"new":2}');
  });
});

it('setSchedule stores new trace headers, and changes nothing for the same ones', async () => {
  const run = await connected();
  let headers = TRACE;
  const jobs = new JobQueue(run.client, '/jobs', { serializer: withTrace(json(), () => headers) });
  const set = () => run.perform(() => jobs.setSchedule('often', { everyMs: 10_000 }, 'a'));
  expect([await set(), await set()]).toEqual([true, false]);
  headers = { traceparent: '00-2' };
  expect(await set()).toBe(true);
  const traces: unknown[] = [];
  jobs.work(({ trace }) => void traces.push(trace));
  await run.runFor(25_000);
  expect(traces.slice(0, 2)).toEqual([headers, headers]);
});
