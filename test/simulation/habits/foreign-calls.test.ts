/** The calls of BullMQ, redlock and node-cron, as a program in JavaScript makes them. It walks the tables of `habits/`. */
import { describe, expect, it } from 'vitest';
import * as recipes from 'zookeeper-recipes-ts';
import * as bullmq from '../../../recipes/src/habits/bullmq.ts';
import * as cron from '../../../recipes/src/habits/cron.ts';
import * as redlock from '../../../recipes/src/habits/redlock.ts';
import { readPublishedTypes } from '../../support/published-types.fixture.ts';
import { connected } from '../../support/recipes/clients.fixture.ts';

const { InterProcessMultiLock, InterProcessMutex, InterProcessReadWriteLock, JobQueue, lockManager, schedule } =
  recipes;
const TABLES = Object.fromEntries(Object.entries({ ...bullmq, ...cron, ...redlock }).filter(([, each]) => each.advice));
const DAILY = { everyMs: 86_400_000 };
const idle = () => undefined;

/** Runs a program on a new server. */
async function perform(program) {
  const run = await connected();
  return await run.perform(async () => {
    const { client } = run;
    const queue = new JobQueue(client, '/mail', { partitions: 1 });
    return await program({
      client,
      queue,
      locks: lockManager(client, '/locks'),
      mutex: new InterProcessMutex(client, '/a'),
    });
  });
}

async function inHandler(queue, handler) {
  const worker = queue.work((job) => void (job.data === 0 && handler(job)), { attempts: 1 });
  queue.on('error', idle);
  await (await queue.add(0)).result().finally(worker);
}

/** Each table of options, with the calls that consult it. */
const CALLS = {
  QUEUE_HABITS: [({ client }, options) => new JobQueue(client, '/b', options)],
  WORK_HABITS: [({ queue }, options) => queue.work(idle, options)(), ({ queue }, options) => queue.consume(options)],
  BATCH_HABITS: [({ queue }, options) => queue.workInBatches(idle, options)()],
  KEEP_HABITS: [({ client }, keepDone) => new JobQueue(client, '/b', { keepDone })],
  JOB_HABITS: [
    ({ queue }, options) => queue.add('text', options),
    ({ queue }, options) => inHandler(queue, (job) => job.followUp(queue, 1, options)),
  ],
  BULK_HABITS: [
    ({ queue }, options) => queue.addBulk([{ data: 1, ...options }]),
    ({ client, queue }, options) => schedule(client, '/b', DAILY, { queue, data: 1, ...options })(),
  ],
  TICK_HABITS: [({ queue }, options) => queue.setSchedule('a', DAILY, 1, options)],
  TIMING_HABITS: [({ queue }, options) => queue.setSchedule('a', { ...DAILY, ...options }, 1)],
  PAGE_HABITS: [
    ({ queue }, options) => queue.getJobs('done', options),
    ({ queue }, options) => queue.getSchedules(options),
  ],
  EDIT_ALL_HABITS: [
    ({ queue }, options) => queue.removeAll('done', options),
    ({ queue }, options) => queue.retryAll('done', options),
  ],
  EVENT_HABITS: [({ queue }, events) => Object.keys(events).map((name) => queue.on(name, idle))],
  SCHEDULE_HABITS: [({ client }, options) => schedule(client, '/b', { ...DAILY, ...options }, idle)()],
  ACQUIRE_HABITS: [
    ({ mutex }, options) => mutex.using(idle, options),
    ({ mutex }, options) => mutex.tryAcquire(options),
  ],
  REQUEST_HABITS: [({ locks }, options) => locks.request('a', options, idle)],
  LOCK_HABITS: [
    ({ client }, options) => new InterProcessMutex(client, '/b', options),
    ({ client }, options) => new InterProcessMultiLock(client, ['/b'], options),
    ({ client }, options) => new InterProcessReadWriteLock(client, '/b', options),
  ],
};

const rowsOf = (callsByTable) =>
  Object.entries(callsByTable).flatMap(([table, calls]) => calls.map((call, index) => [table, index, call]));

describe('the tables', () => {
  it('each have a call here', () => {
    expect(Object.keys(CALLS).sort()).toEqual(Object.keys(TABLES).sort());
  });

  it('advise only calls and options that the published types have', () => {
    const { exported, namesIn } = readPublishedTypes(['recipes/dist/opentelemetry']);
    const known = namesIn(exported);
    const texts = Object.values(TABLES).flatMap(({ advice, usage = '' }) => [usage, ...advice.values()]);
    const named = new Set(texts.join(' ').match(/\b[a-z]+[A-Z]\w*|\w+(?=\()|(?<=\w\.)\w+/g));
    expect(named.size).toBeGreaterThan(30);
    expect([...named].filter((name) => !known.has(name))).toEqual([]);
  });

  it.each(rowsOf(CALLS))('refuse each option or event with its advice: %s, call %i', async (table, _, call) => {
    const rows = [...TABLES[table].advice];
    const answers = [];
    await perform(async (parts) => {
      for (const [name] of rows) {
        const error = await Promise.try(call, parts, { [name]: 1 }).catch((thrown) => thrown);
        answers.push(/"(.+?)".*?: (.*)/.exec(error?.message)?.slice(1));
      }
    });
    expect(answers).toEqual(rows);
  });
});

it.each([
  [() => new JobQueue('mail', { connection: {} }), "write new JobQueue(client, '/mail')"],
  [({ client }) => new JobQueue(client, { connection: {} }), "write new JobQueue(client, '/mail')"],
  [({ client }) => new JobQueue(client, 'mail:high'), 'write "/mail:high"'],
  [({ client }) => new JobQueue(client, '/b', { keepDone: true }), 'write { count, ageMs }'],
  [({ queue }) => queue.add('welcome', 'ann'), 'jobs have no names'],
  [({ queue }) => queue.work('./processor.js'), 'write work(handler'],
  [({ queue }) => queue.getJobs(['failed'], 0, 10), 'one state is needed, not a list: pass one of waiting'],
  [({ queue }) => queue.getJobs(), 'one state is needed'],
  [({ queue }) => queue.getJobs('failed', 0, 10), 'write { offset, limit }'],
  ...[...bullmq.STATE_HABITS].map(([theirs, ours]) => [({ queue }) => queue.getJobs(theirs), `: write ${ours}`]),
  [({ queue }) => queue.removeAll('active'), /is not one of waiting, delayed, dependent, failed, done$/],
  [({ queue }) => queue.setSchedule('a', '0 3 * * *', 1), "write { cron: '0 3 * * *' }"],
  [() => lockManager([{}], { retryCount: 1 }), "write lockManager(client, '/locks')"],
  [({ locks }) => locks.request(['a'], 5000, idle), 'a lock has no duration'],
  [({ locks }) => locks.request(['a'], 5000, {}, idle), 'a lock has no duration'],
  [({ locks }) => locks.request(['a'], 5000), 'a lock has no duration'],
  [({ mutex }) => mutex.acquire(['a'], 5000), 'a lock has no duration'],
  [({ mutex }) => mutex.using(['a'], 5000, idle), 'using(work, { timeoutMs })'],
  [({ locks }) => locks.request(['a'], { duration: 5000 }, idle), 'maxHoldMs'],
  [() => schedule('0 3 * * *', idle), 'write schedule(client, '],
  [({ client }) => schedule(client, '0 3 * * *', idle), 'write schedule(client, '],
  [({ client }) => schedule(client, '/b', '0 3 * * *', idle), 'write schedule(client, '],
  [
    ({ client }) => new recipes.DistributedQueue(client, '/b', { serializer: { '~standard': { validate: idle } } }),
    'json(schema)',
  ],
])('%s is refused with our way to write it', async (program, advice) => {
  await expect(perform(program)).rejects.toThrow(advice);
});

describe("BullMQ's add", () => {
  it.each([
    [{ id: 'user-17' }, { delayMs: 1 }],
    [{ id: 'user-17' }, { jobId: 'a' }],
    [{ id: 'user-17' }, {}],
    [{ to: 'ann' }, { unknown: 1 }],
    [undefined, { delay: 1 }],
  ])('with the data %j and the options %j is refused, and adds nothing', async (data, options) => {
    await perform(async ({ queue }) => {
      await expect(queue.add('welcome', data, options)).rejects.toThrow(/no third argument.*jobs have no names/);
      expect(await queue.getJobs('waiting')).toEqual([]);
    });
  });

  it.each([[undefined], [0], [['a']], [new Map()], [{ request: 1 }]])(
    'is not seen in a text with an id, which a caller follows with %j',
    async (third) => {
      expect(await perform(({ queue }) => queue.add('text', { id: 'a' }, third))).toMatchObject({ id: 'a' });
    },
  );
});
