/** The rows of the queues and their messages. */
import type { CuratorFramework } from 'zookeeper-client-ts';
import {
  DistributedDelayQueue,
  DistributedIdQueue,
  DistributedPriorityQueue,
  DistributedQueue,
  type QueueMessage,
  SimpleDistributedQueue,
  string,
} from 'zookeeper-recipes-ts';
import { messages$ } from 'zookeeper-recipes-ts/rx';
import { bookkeeping, closure, loop, once, query, recipeRequest, request, settlement } from './kinds.fixture.ts';
import {
  closable,
  closeIfObserved,
  closing,
  firstFrom,
  firstOf,
  isText,
  PATH,
  type Row,
  rowsOf,
} from './row.fixture.ts';
import type { Stage } from './stage.fixture.ts';

const ERRORS = '/errors';
const OPTIONS = { serializer: string, errorPath: ERRORS };
const DUE_AT = Date.UTC(2030, 0);

const queueOf = (client: CuratorFramework, maxItems?: number) =>
  new DistributedQueue(client, PATH, { ...OPTIONS, maxItems });
const items = (stage: Stage) => stage.childrenAt(PATH).length;
const isEmpty = (stage: Stage) => items(stage) === 0;
const putByOther = ({ other }: Stage) => queueOf(other).put('job');
const putting = { kind: once(recipeRequest), applied: items, isThin: true };
/** A change of an item needs nothing that closing ends. */
const editing = once(query);

const producers = [
  ...rowsOf(
    closable(({ client }) => queueOf(client)),
    {
      'DistributedQueue.put': {
        ...putting,
        call: (queue, options) => queue.put('job', options),
        createsPath: true,
        isThin: false,
      },
      'DistributedQueue.putMulti': { ...putting, call: (queue, options) => queue.putMulti(['a', 'b'], options) },
      'ItemQueue.flushPuts': {
        kind: { ...putting.kind, recipeClosed: ['result', 'RECIPE_STATE'] },
        call: (queue, options) => {
          // `flushPuts` reports its failure.
          queue.put('job').catch(() => undefined);
          return queue.flushPuts(options);
        },
      },
    },
  ),
  ...rowsOf(
    closable(({ client }) => queueOf(client, 1)),
    {
      'DistributedQueue.put into a full queue': {
        kind: putting.kind,
        call: (queue, options) => queue.put('mine', options),
        applied: (stage) =>
          stage.childrenAt(PATH).filter((name) => stage.textAt(`${PATH}/${name}`)?.includes('mine')).length,
        waitsFor: async (stage) => {
          await putByOther(stage);
          return () => stage.other.delete(`${PATH}/${stage.childrenAt(PATH)[0]}`);
        },
      },
    },
  ),
  ...rowsOf(
    closable(({ client }) => new DistributedPriorityQueue(client, PATH, OPTIONS)),
    {
      'DistributedPriorityQueue.put': { ...putting, call: (queue, options) => queue.put('job', 1, options) },
      'DistributedPriorityQueue.putMulti': {
        ...putting,
        call: (queue, options) => queue.putMulti(['a', 'b'], 1, options),
      },
    },
  ),
  ...rowsOf(
    closable(({ client }) => new DistributedIdQueue(client, PATH, OPTIONS)),
    {
      'DistributedIdQueue.put': {
        ...putting,
        call: (queue, options) => queue.put('job', 'id', options),
        opposite: (queue) => queue.remove('id'),
      },
    },
  ),
  ...rowsOf(
    closable(({ client }) => new DistributedIdQueue(client, PATH, { ...OPTIONS, uniqueIds: true })),
    {
      'DistributedIdQueue.putMulti': {
        ...putting,
        call: (queue, options) => queue.putMulti(['a', 'b'], 'id', options),
        isThin: false,
      },
    },
  ),
  ...rowsOf(
    closable(async ({ client, other }) => {
      await new DistributedIdQueue(other, PATH, OPTIONS).put('job', 'id');
      return new DistributedIdQueue(client, PATH, OPTIONS);
    }),
    {
      'DistributedIdQueue.remove': {
        kind: editing,
        call: (queue, options) => queue.remove('id', options),
        gives: 1,
        applied: isEmpty,
      },
    },
  ),
  ...rowsOf(
    closable(({ client }) => new DistributedDelayQueue(client, PATH, OPTIONS)),
    {
      'DistributedDelayQueue.put': { ...putting, call: (queue, options) => queue.put('job', DUE_AT, options) },
      'DistributedDelayQueue.putMulti': {
        ...putting,
        call: (queue, options) => queue.putMulti(['a', 'b'], DUE_AT, options),
      },
      'DistributedDelayQueue.schedule': {
        ...putting,
        call: (queue, options) => queue.schedule('job', DUE_AT, options),
        gives: (path: string) => path.startsWith(PATH),
      },
    },
  ),
  ...rowsOf(
    {
      make: async ({ client, other }) => ({
        path: await new DistributedDelayQueue(other, PATH, OPTIONS).schedule('job', DUE_AT),
        queue: new DistributedDelayQueue(client, PATH, OPTIONS),
      }),
      close: ({ queue }) => queue.close(),
    },
    {
      'DistributedDelayQueue.cancel': {
        kind: editing,
        call: ({ queue, path }, options) => queue.cancel(path, options),
        applied: isEmpty,
      },
      'DistributedDelayQueue.reschedule': {
        kind: editing,
        call: ({ queue, path }, options) => queue.reschedule(path, DUE_AT + 1, options),
        gives: (path: string) => path.startsWith(PATH),
        applied: (stage, { path }) => items(stage) - Number(stage.has(path)),
      },
    },
  ),
];

type Destroyable = Pick<SimpleDistributedQueue, 'destroy'>;

const destroying = {
  kind: query,
  call: (queue: Destroyable, options: Parameters<Destroyable['destroy']>[0]) => queue.destroy(options),
  applied: (stage: Stage) => !stage.has(PATH),
  outlastsAbort: true,
  mayTakeLong: true,
};

const job = { gives: { value: 'job' }, waitsFor: async (stage: Stage) => () => putByOther(stage) };

/** A queue that has handed out its only message. */
const holding = {
  make: async (stage: Stage) => {
    await putByOther(stage);
    const queue = queueOf(stage.client);
    const { value } = await queue.consume()[Symbol.asyncIterator]().next();
    return { queue, message: value as QueueMessage<string> }; // The queue is open.
  },
  close: ({ queue }: { queue: DistributedQueue<string> }) => queue.close(),
};

const consumers = [
  ...rowsOf(
    closable(({ client }) => queueOf(client)),
    {
      'ItemQueue.consume': {
        kind: loop,
        call: (queue, options, stage) => firstOf(stage, queue.consume(options)),
        ...job,
      },
      messages$: { kind: loop, isThin: true, call: (queue, options) => firstFrom(messages$(queue, options)), ...job },
    },
  ),
  ...rowsOf(
    closable((stage) => putByOther(stage).then(() => queueOf(stage.client))),
    {
      'ItemQueue.backlog': { kind: query, call: (queue, options) => queue.backlog(options), gives: { waiting: 1 } },
    },
  ),
  ...rowsOf<Awaited<ReturnType<typeof holding.make>>>(holding, {
    'QueueMessage.ack': {
      kind: settlement,
      outlastsAbort: true,
      mayTakeLong: true,
      call: ({ message }, options) => message.ack(options),
      applied: isEmpty,
    },
    'QueueMessage.requeue': {
      kind: settlement,
      outlastsAbort: true,
      mayTakeLong: true,
      call: ({ message }, options) => message.requeue(options),
      // The count of failed attempts follows the tag of its note.
      applied: (stage, { message }) => stage.textAt(message.path)?.split('\x03\0\0\0').at(1)?.charCodeAt(0) ?? 0,
    },
    'QueueMessage.reject': {
      kind: settlement,
      outlastsAbort: true,
      mayTakeLong: true,
      isThin: true,
      call: ({ message }, options) => message.reject(options),
      applied: (stage) => stage.childrenAt(ERRORS).length,
    },
  }),
  ...rowsOf(
    closable(async (stage) => {
      const { queue, message } = await holding.make(stage);
      await queue.put('another');
      // A close would wait for it. The consumer then reads the next one ahead.
      await message.ack();
      return queue;
    }),
    closing('ItemQueue', { kind: { ...closure, limit: ['result'] } }),
  ),
  // The call is that of the returned function. The running callback then returns, which acknowledges its message.
  ...rowsOf(
    {
      make: async (stage) => {
        await putByOther(stage);
        const queue = queueOf(stage.client);
        const work = new AbortController();
        const stop = queue.onMessage(
          () => work.signal.aborted || new Promise((resolve) => work.signal.addEventListener('abort', resolve)),
        );
        return { queue, work, stop };
      },
      close: ({ queue, work }) => {
        work.abort();
        return queue.close();
      },
    },
    {
      'ConsumerHandle.close of onMessage': {
        kind: { ...closure, limit: ['result'] },
        call: ({ work, stop }, options) => {
          work.abort();
          return stop.close(options);
        },
        tidy: ({ queue }, stage) => closeIfObserved(queue, stage),
        outlastsAbort: true,
        mayTakeLong: true,
        isThin: true,
      },
      'ConsumerHandle[Symbol.asyncDispose]': {
        kind: bookkeeping,
        call: ({ work, stop }) => {
          work.abort();
          return stop[Symbol.asyncDispose]();
        },
        applied: isEmpty,
        isVolatile: true,
      },
    },
  ),
];

const simpleOf = (client: CuratorFramework) => new SimpleDistributedQueue(client, PATH);
const offerByOther = ({ other }: Stage) => simpleOf(other).offer(Buffer.from('job'));
/** A deletion that is unconfirmed at the limit is an unknown outcome. */
const taking = { ...once(recipeRequest), limit: ['ACQUIRE_TIMEOUT', 'CONNECTION_LOSS'] };

const simple = [
  ...rowsOf(
    closable(({ client }) => simpleOf(client)),
    {
      'SimpleDistributedQueue.offer': {
        ...putting,
        call: (queue, options) => queue.offer(Buffer.from('job'), options),
      },
      'SimpleDistributedQueue.take': {
        kind: taking,
        call: (queue, options) => queue.take(options),
        gives: isText('job'),
        waitsFor: async (stage) => () => offerByOther(stage),
      },
    },
  ),
  ...rowsOf(
    closable((stage) => offerByOther(stage).then(() => simpleOf(stage.client))),
    {
      'SimpleDistributedQueue.peek': {
        kind: { ...request, recipeClosed: ['result', 'RECIPE_STATE'] },
        call: (queue, options) => queue.peek(options),
        gives: isText('job'),
      },
      'SimpleDistributedQueue.poll': {
        kind: { ...taking, limit: ['empty', 'CONNECTION_LOSS'] },
        call: async (queue, options) => (await queue.poll(options)) ?? Promise.reject({ code: 'empty' }),
        gives: isText('job'),
        applied: isEmpty,
        isThin: true,
      },
    },
  ),
  ...rowsOf(
    closable(async ({ client }) => {
      const queue = simpleOf(client);
      await queue.offer(Buffer.from('job'));
      await queue.take();
      // Closing rejects it.
      queue.take().catch(() => undefined);
      return queue;
    }),
    closing('SimpleDistributedQueue'),
  ),
];

const ends = [
  ...rowsOf(
    closable((stage) => putByOther(stage).then(() => queueOf(stage.client))),
    { 'ItemQueue.destroy': destroying },
  ),
  ...rowsOf(
    closable((stage) => offerByOther(stage).then(() => simpleOf(stage.client))),
    { 'SimpleDistributedQueue.destroy': { ...destroying, isThin: true } },
  ),
];

export const QUEUE_ROWS: readonly Row[] = [...producers, ...consumers, ...simple, ...ends];
