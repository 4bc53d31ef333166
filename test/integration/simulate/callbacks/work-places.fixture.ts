/** The places whose work can pass from one instance to the next. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { CuratorFramework } from 'zookeeper-client-ts';
import {
  DistributedQueue,
  InterProcessMultiLock,
  InterProcessMutex,
  InterProcessSemaphoreV2,
  JobQueue,
  LeaderLatch,
  LeaderSelector,
  lead,
  lockManager,
  migrate,
  type OnMessageOptions,
  oncePerPeriod,
  schedule,
  shards,
  string,
  type WorkOptions,
} from 'zookeeper-recipes-ts';
import { untilSignal } from '../../../support/recipes/shard-owners.fixture.ts';
import { type Behaviour, before, type Code, PATH, type Place, type Start, SYNCHRONOUS } from './place.fixture.ts';

const addJob = (client: CuratorFramework) => jobsOf(client).add('data', { id: 'order-17' });
const jobsOf = (client: CuratorFramework, serializer = string) =>
  new JobQueue(client, PATH, { serializer, partitions: 2 });
const put = (client: CuratorFramework) => queueOf(client).put('data');
const queueOf = (client: CuratorFramework, serializer = string) =>
  new DistributedQueue(client, PATH, { serializer, errorPath: '/errors' });
const reading = (code: Code) => ({ ...string, deserialize: before(code, string.deserialize) });

const JOB_CRASHES = /job order-17 of \/shop failed: TooManyCrashesError/;
const TICK_CRASHES = /tick 2026\S+ of the schedule \/shop failed .*died or lost its session/;
const ITEM_CRASHES = /item queue-0+ of the queue \/shop failed: .*crashed/;
const ITEM_HANGS = /DistributedQueue.*item queue-0+ of the queue \/shop has been running for 3\d\d s/;
const BY_MANAGER = 'the service manager reports the death';
const NO_CRASH_LIMIT = 'without maxCrashes, the item returns after each session, as in Curator';
const NEXT_LEADS = 'somebody must lead, and the next one does when the session has ended';
const NEXT_OWNS = 'somebody must own the key, and the next one does when the session has ended';
const EACH_START = 'the program calls it again at each start';

const locked = (...given: Parameters<typeof guarded>): Place => ({ ...guarded(...given), observable: 'runs' });

const job = (name: string, options: WorkOptions, hangs: RegExp): Place => ({
  name,
  covers: ['JobHandler', 'ObservableOf.subscribe'],
  kind: 'work',
  observable: 'runs',
  names: ['JobQueue', PATH, 'order-17', 'attempt 1'],
  told: { hangs, blocks: JOB_CRASHES, kills: JOB_CRASHES },
  start: (client, code) => jobsOf(client).work(code, options),
  provoke: addJob,
});

const message = (name: string, options: OnMessageOptions, more: Partial<Place>): Place => ({
  name,
  covers: ['CallbackConsumer'],
  kind: 'work',
  observable: options.delivery === 'at-most-once' ? 'runs without a signal' : 'runs',
  names: ['DistributedQueue', PATH, 'queue-0000000000', ...(options.maxAttempts ? ['attempt 1'] : [])],
  start: (client, code) => queueOf(client).onMessage(code, options),
  provoke: put,
  ...more,
});

/** A run that hangs is reported at later ticks. The others have one tick, so that each further call is a repeat. */
const periodOf = (behaviour: Behaviour): number => (behaviour === 'hangs' ? 60_000 : 86_400_000);
const cronOf = (behaviour: Behaviour): string => (behaviour === 'hangs' ? '* * * * *' : '10 0 0 * * *');

const tick = (name: string, covers: string[], start: Start): Place => ({
  name,
  covers,
  kind: 'work',
  observable: 'runs',
  names: ['schedule', PATH, '2026-01-01T00:00', 'attempt 1'],
  told: { hangs: /tick 2026\S+ of the schedule \/shop has been running/, blocks: TICK_CRASHES, kills: TICK_CRASHES },
  start,
});

/** Its caller receives its error. The other instances wait for it, and log that. */
const guarded = (name: string, covers: string[], start: Start, more: Partial<Place> = {}): Place => ({
  name,
  covers,
  kind: 'work',
  names: ['the caller got'],
  told: { hangs: 'its caller decides how long it may take; those who wait log the holder', kills: BY_MANAGER },
  steady: { kills: EACH_START },
  start,
  ...more,
});

const leader = { kind: 'work', steady: { blocks: NEXT_LEADS, kills: NEXT_LEADS } } as const;

export const WORK_PLACES: Place[] = [
  job('a job', {}, /JobQueue, attempt 1: job order-17 of \/shop .* running for 3\d\d s/),
  job('a job with timeoutMs', { timeoutMs: 60_000 }, /JobQueue.*job order-17 of \/shop failed: OperationTimeoutError/),
  {
    ...job('a batch of jobs', {}, /JobQueue, attempt 1: job order-17 of \/shop .* running for 3\d\d s/),
    covers: ['BatchHandler'],
    start: (client, code) => jobsOf(client).workInBatches((_jobs, batch) => code(batch)),
  },
  {
    ...job("a job's serializer", {}, /./),
    covers: ['Serializer.deserialize'],
    names: ['JobQueue', PATH, 'order-17'],
    observable: undefined,
    told: { blocks: JOB_CRASHES, kills: JOB_CRASHES },
    without: SYNCHRONOUS,
    start: (client, code) => jobsOf(client, reading(code)).work(() => sleep(1)),
  },
  message(
    'a message',
    {},
    {
      told: { hangs: ITEM_HANGS, kills: BY_MANAGER },
      steady: {
        throws: 'without maxAttempts, the pause of each consumer grows to 30 s',
        blocks: NO_CRASH_LIMIT,
        kills: NO_CRASH_LIMIT,
      },
    },
  ),
  message(
    'a message with limits',
    { maxAttempts: 3, maxCrashes: 3 },
    {
      told: { hangs: ITEM_HANGS, blocks: ITEM_CRASHES, kills: ITEM_CRASHES },
    },
  ),
  message(
    'a message that is delivered at most once',
    { delivery: 'at-most-once', maxAttempts: 3 },
    {
      told: { hangs: ITEM_HANGS, kills: BY_MANAGER },
    },
  ),
  message(
    "a message's serializer",
    {},
    {
      covers: ['Serializer.deserialize'],
      observable: undefined,
      told: { kills: BY_MANAGER },
      without: SYNCHRONOUS,
      start: (client, code) => queueOf(client, reading(code)).onMessage(() => sleep(1), { maxCrashes: 3 }),
    },
  ),
  tick('a tick', ['schedule(work)'], (client, code, { behaviour }) =>
    schedule(client, PATH, { cron: cronOf(behaviour) }, code),
  ),
  tick('a period', ['oncePerPeriod(work)'], (client, code, { behaviour }) =>
    oncePerPeriod(client, PATH, periodOf(behaviour), code),
  ),
  {
    ...tick("the data of a tick's job", ['ScheduledJob.data', 'ScheduledJob.id'], (client, code, { behaviour }) =>
      schedule(client, PATH, { cron: cronOf(behaviour) }, { queue: { add: () => undefined }, data: code }),
    ),
    observable: undefined,
  },
  tick("the queue of a tick's job", ['ScheduledJob.queue.add'], (client, code, { behaviour }) =>
    schedule(client, PATH, { cron: cronOf(behaviour) }, { queue: { add: code }, data: 'data' }),
  ),
  {
    ...leader,
    name: 'takeLeadership',
    observable: 'runs',
    covers: ['LeaderSelectorListener.takeLeadership'],
    names: ['LeaderSelector', PATH, 'takeLeadership', 'attempt 1'],
    told: { hangs: /LeaderSelector \/shop: takeLeadership must return/, kills: BY_MANAGER },
    steady: { ...leader.steady, throws: 'somebody must lead, so the pause of each instance grows only to 30 s' },
    start(client, code, { behaviour }) {
      const selector = new LeaderSelector(client, PATH, { takeLeadership: code });
      // Work that returns would otherwise lead again and again, as it should.
      if (!behaviour.endsWith('SIGTERM')) selector.autoRequeue();
      selector.start();
      // A leader may run for ever. It hangs if it ignores its signal.
      if (behaviour === 'hangs') setTimeout(() => selector.interruptLeadership(), 5000);
    },
  },
  {
    ...leader,
    name: 'the work of lead',
    observable: 'runs',
    covers: ['lead(work)'],
    names: ['lead', PATH, 'the work threw', 'attempt 1'],
    told: { hangs: /lead \/shop: the work must return/, kills: BY_MANAGER },
    steady: { ...leader.steady, throws: 'somebody must lead, so the pause of each instance grows only to 30 s' },
    start(client, code, { behaviour }) {
      const handle = lead(client, PATH, code);
      // A leader may run for ever. It hangs if it ignores its signal.
      if (behaviour === 'hangs') setTimeout(() => handle.close(), 5000);
    },
  },
  {
    name: 'the work for a key',
    observable: 'runs',
    covers: ['shards(work)'],
    kind: 'work',
    names: ['shards', PATH, 'key "acme"', 'attempt 1'],
    told: { hangs: /shards: the work for the key "acme" of \/shop must return/, kills: BY_MANAGER },
    steady: { blocks: NEXT_OWNS, kills: NEXT_OWNS, throws: 'the key must be served, so its pause grows only to 30 s' },
    start(client, code, { behaviour }) {
      const instance = shards(
        client,
        PATH,
        { keys: ['acme'] },
        async (_key, held) => (await code(held)) ?? untilSignal(held),
      );
      // The work may run for ever. It hangs if it ignores its signal.
      if (behaviour === 'hangs') setTimeout(() => instance.setKeys([]), 5000);
    },
  },
  {
    ...leader,
    name: 'a leader listener',
    covers: ['LeaderLatch.on(leader)'],
    names: ['LeaderLatch', PATH, 'event leader'],
    told: { hangs: /latch at \/shop waits no longer for its leader listener/, kills: BY_MANAGER },
    steady: { ...leader.steady, throws: 'somebody must lead, so the pause of each instance grows only to 30 s' },
    start(client, code, { behaviour }) {
      const latch = new LeaderLatch(client, PATH).start();
      latch.on('leader', code);
      if (behaviour === 'hangs') setTimeout(() => latch.close(), 5000);
    },
  },
  {
    name: 'a notLeader listener',
    covers: ['LeaderLatch.on(notLeader)'],
    kind: 'work',
    names: ['LeaderLatch', PATH, 'event notLeader'],
    told: { hangs: /LeaderLatch \/shop, event notLeader: the latch has been waiting/, kills: BY_MANAGER },
    steady: { kills: EACH_START },
    async start(client, code) {
      const latch = new LeaderLatch(client, PATH).start();
      latch.on('notLeader', code);
      await latch.leadership();
      await sleep(100);
      await latch.pause();
    },
  },
  locked("a lock's callback", ['FairLock.using(work)'], (client, code) =>
    new InterProcessMutex(client, PATH).using(code),
  ),
  locked("a multi-lock's callback", ['InterProcessMultiLock.using(work)'], (client, code) =>
    new InterProcessMultiLock(client, [PATH, `${PATH}-2`]).using(code),
  ),
  locked(
    "a semaphore's callback",
    ['InterProcessSemaphoreV2.using(work)', 'InterProcessSemaphoreMutex.using(work)'],
    (client, code) => new InterProcessSemaphoreV2(client, PATH, 1).using(code),
  ),
  locked("a web lock's callback", ['LockManager.request(callback)'], (client, code) =>
    lockManager(client, PATH).request('cart', code),
  ),
  guarded(
    "a migration's step",
    ['MigrationStep.run'],
    (client, code) => migrate(client, PATH, [{ name: 'first', run: async () => (await code()) ?? [] }]),
    {
      names: ['the caller got', PATH, 'first'],
      steady: {
        kills: EACH_START,
        blocks: 'the program cannot start without it, so it runs again under the next lock',
      },
    },
  ),
];
