/** Every place where we start a program's work under a lock, a leadership, a message or a tick. */
import { mergeMap } from 'rxjs';
import type { CuratorFramework } from 'zookeeper-client-ts';
import {
  DistributedQueue,
  InterProcessMultiLock,
  InterProcessMutex,
  InterProcessReadWriteLock,
  InterProcessSemaphoreMutex,
  InterProcessSemaphoreV2,
  JobQueue,
  LeaderLatch,
  LeaderSelector,
  lead,
  lockManager,
  migrate,
  type Ownership,
  oncePerPeriod,
  type QueueMessage,
  shards,
  string,
} from 'zookeeper-recipes-ts';
import { messages$ } from 'zookeeper-recipes-ts/rx';

type Work = (held: { readonly signal: AbortSignal }) => Promise<unknown>;

export interface Place {
  /** Returns the recipe, if the program can close that. */
  readonly start: (client: CuratorFramework, work: Work) => unknown;
  /** Gives it something to do. */
  readonly feed?: (client: CuratorFramework) => Promise<unknown>;
  /** How a drain treats it. */
  readonly kind: 'job' | 'callback' | 'handle';
  /** Nothing is left for the successor once it has ended. */
  readonly isDoneOnce?: boolean;
  /** No async context shows that a call comes from the work. */
  readonly isLoop?: boolean;
  readonly isElection?: boolean;
}

export const jobsOf = (client: CuratorFramework, path = '/w') => new JobQueue<string>(client, path, { partitions: 1 });
export const queueOf = (client: CuratorFramework, path = '/w', more = {}) =>
  new DistributedQueue(client, path, { serializer: string, errorPath: '/errors', ...more });
/** One failure or crash would end the job, or the message. */
export const JOB = { attempts: 1, maxCrashes: 1 };
const MESSAGE = { maxAttempts: 1, maxCrashes: 1 };
const job = { kind: 'job', isDoneOnce: true, feed: (client: CuratorFramework) => jobsOf(client).add('a') } as const;
const message = {
  kind: 'job',
  isDoneOnce: true,
  feed: (client: CuratorFramework) => queueOf(client).put('a'),
} as const;
const election = { kind: 'callback', isElection: true } as const;
const using = (lock: (client: CuratorFramework) => { using(work: Work): unknown }): Place => ({
  kind: 'callback',
  start: (client, work) => lock(client).using(work),
});
const settle = (message: QueueMessage<string>, work: Work) =>
  work(message.held as Ownership)
    .then(() => message.ack())
    .catch(() => message.held?.release());
let instances = 0;

function inBackground<Queue>(queue: Queue, consume: (queue: Queue) => unknown): Queue {
  Promise.resolve(consume(queue)).catch(() => undefined);
  return queue;
}

export const PLACES: Record<string, Place> = {
  'a job': { ...job, start: (client, work) => jobsOf(client).work(work, JOB) },
  'a job of a loop': {
    ...job,
    isLoop: true,
    start: (client, work) =>
      inBackground(jobsOf(client), async (jobs) => {
        for await (const held of jobs.consume(JOB)) await work(held).then(held.complete).catch(held.fail);
      }),
  },
  'a message': {
    ...message,
    start: (client, work) => queueOf(client).onMessage((_, { held }) => work(held as Ownership), MESSAGE),
  },
  'a message of a loop': {
    ...message,
    isLoop: true,
    start: (client, work) =>
      inBackground(queueOf(client), async (queue) => {
        for await (const held of queue.consume(MESSAGE)) await settle(held, work);
      }),
  },
  'a message of a stream': {
    ...message,
    isLoop: true,
    start: (client, work) =>
      inBackground(queueOf(client), (queue) =>
        messages$(queue, MESSAGE)
          .pipe(mergeMap((held) => settle(held, work)))
          .subscribe(),
      ),
  },
  'a tick': {
    kind: 'job',
    isDoneOnce: true,
    start: (client, work) => oncePerPeriod(client, '/w', 86_400_000, work, { ...JOB, id: `instance ${++instances}` }),
  },
  'a mutex': using((client) => new InterProcessMutex(client, '/w')),
  'a write lock': using((client) => new InterProcessReadWriteLock(client, '/w').writeLock),
  'a lease': using((client) => new InterProcessSemaphoreV2(client, '/w', 1)),
  'a semaphore mutex': using((client) => new InterProcessSemaphoreMutex(client, '/w')),
  'a multi lock': using((client) => new InterProcessMultiLock(client, ['/w', '/x'])),
  'a web lock': { kind: 'callback', start: (client, work) => lockManager(client, '/w').request('a', work) },
  'a list of names': { kind: 'callback', start: (client, work) => lockManager(client, '/w').request(['a', 'b'], work) },
  'a lock of a view': using((client) => new InterProcessMutex(client.usingNamespace('w'), '/w')),
  'a step of a migration': {
    kind: 'callback',
    start: (client, work) => migrate(client, '/w', [{ name: 'a', run: (step) => work(step).then(() => []) }]),
  },
  'a handle': {
    kind: 'handle',
    async start(client, work) {
      await using held = await new InterProcessMutex(client, '/w').acquire();
      await work(held);
    },
  },
  'a leader': { ...election, start: (client, work) => lead(client, '/w', work) },
  'a selector': {
    ...election,
    start: (client, work) =>
      new LeaderSelector(client, '/w', { takeLeadership: (_, held) => work(held) }).autoRequeue().start(),
  },
  'a latch': {
    ...election,
    start(client, work) {
      const latch = new LeaderLatch(client, '/w');
      latch.on('leader', work);
      return latch.start();
    },
  },
  // The first instance has the key, and the second is still settling when the first one stops.
  'a key of shards': {
    kind: 'callback',
    start: (client, work) => shards(client, '/w', { keys: ['a'], settleMs: 250 }, (_key, held) => work(held)),
  },
};
