/** The rows of `table.js` for job queues without limits. */
import { DATES, die, forEver, HOUR_MS, planned, TRACE, toPlain, until, upTo } from './tools.js';

export const open = ({ JobQueue, client, path }, options = {}) =>
  new JobQueue(client, path, { partitions: 1, ...options });

/** Starts a worker in a session of its own. @returns what ends the session, so that its claims stay */
export async function startDoomedWorker(tools, work, options) {
  const client = await tools.connect();
  open({ ...tools, client }).work(work, options);
  return () => die(client);
}

/** Starts a worker that returns each job's data. @returns the ids of the jobs that it has run */
export function work(queue, options) {
  const ran = [];
  queue.work(({ id, data }) => ran.push(id) && data, options);
  return ran;
}

export const jobsIn = async (queue, ids) =>
  toPlain(Object.fromEntries(await Promise.all(ids.map(async (id) => [id, await queue.getJob(id)]))));

/** The latest release runs these checks too, and it may lack the state `dependent`. */
const countsOf = async (queue) => ({ dependent: 0, ...(await queue.counts()) });

export const untilCounts = ({ expect }, queue, counts) =>
  expect
    .poll(() => countsOf(queue))
    .toEqual({ waiting: 0, delayed: 0, dependent: 0, running: 0, failed: 0, done: 0, ...counts });

const STATES = {
  done: { state: 'done', result: { of: 'done' } },
  failed: { state: 'failed', attempts: 1, error: { message: 'for good' } },
  retried: { state: 'waiting', attempts: 0 },
  pausing: { state: 'delayed', attempts: 1, error: { message: 'for now' } },
  claimed: { state: 'running' },
  delayed: { state: 'delayed', attempts: 0 },
  late: { state: 'waiting', priority: 7 },
  'ü/1': { state: 'waiting', key: 'a/b' },
  'ü/2': { state: 'waiting', key: 'a/b' },
  'ü/3': { state: 'waiting', key: 'a/b' },
  urgent: { state: 'waiting', priority: -7 },
};
const IDS = Object.keys(STATES);

/** A paused queue with the jobs of `STATES`. Only one partition has a certain order. With more, each job has its folder. */
const inEveryState = (partitions) => ({
  since: 3,
  async write(tools) {
    const queue = open(tools, { partitions });
    const add = (id, options) => queue.add(id, { id, ...options });
    for (const id of ['done', 'failed', 'retried', 'pausing']) await add(id);
    const perform = ({ id }) => {
      if (id === 'done') return { of: id };
      if (id === 'claimed') return forEver();
      throw planned(id === 'pausing' ? new Error('for now') : new tools.UnrecoverableError('for good'));
    };
    const kill = await startDoomedWorker(tools, perform, { retryPauseMs: HOUR_MS });
    await until(() => queue.counts(), { done: 1, failed: 2, delayed: 1, running: 0 });
    await add('claimed');
    await until(() => queue.counts(), { running: 1 });
    await kill();

    await queue.retry('retried');
    await add('delayed', { delayMs: HOUR_MS });
    for (const id of IDS.slice(-5)) await add(id, { priority: STATES[id].priority, key: STATES[id].key });
    await queue.pause();
    return await jobsIn(queue, IDS);
  },
  async soon(tools) {
    const { expect, seen } = tools;
    const queue = open(tools);
    const jobs = await jobsIn(queue, IDS);
    expect(jobs).toMatchObject(STATES);
    expect(jobs).toMatchObject(seen);
    expect(await countsOf(queue)).toEqual({ waiting: 6, delayed: 2, dependent: 0, running: 1, failed: 1, done: 1 });
    expect(await queue.isPaused()).toBe(true);
    await expect(queue.result('failed')).rejects.toThrow('for good');
    // A known id adds nothing, and a new job goes to the end of its key's line.
    await queue.add('again', { id: 'done' });
    await queue.add('ü/4', { id: 'ü/4', key: 'a/b' });

    await queue.resume();
    const ran = work(queue);
    await untilCounts(tools, queue, { done: 9, delayed: 2, failed: 1 });
    for (const order of [['ü/1', 'ü/2', 'ü/3', 'ü/4'], partitions === 1 ? ['urgent', 'retried', 'ü/1', 'late'] : []])
      expect(ran.filter((id) => order.includes(id))).toEqual(order);
    const moved = [queue.promote('delayed'), queue.promote('pausing'), queue.retry('failed')];
    expect(await Promise.all(moved)).toEqual([true, true, true]);
    for (const id of IDS) expect(await queue.result(id)).toEqual(id === 'done' ? { of: id } : id);
    expect(['done', ...ran].sort()).toEqual([...IDS, 'ü/4'].sort());
    expect(await jobsIn(queue, IDS)).toMatchObject({ claimed: { crashes: 1 }, pausing: { attempts: 2 } });
  },
  /** The delay and the pause are over. The first limit takes the queue to layout 2. */
  async later(tools) {
    const queue = open(tools);
    await queue.configure({ concurrency: 1 });
    tools.expect(await queue.isPaused()).toBe(true);
    tools.expect(await queue.cancel('ü/2')).toBe(true);
    await queue.resume();
    const ran = work(queue);
    await untilCounts(tools, queue, { done: 9, failed: 2 });
    tools.expect(['done', 'failed', 'ü/2', ...ran].sort()).toEqual(IDS.toSorted());
  },
});

const LIMITS = {
  concurrency: 5,
  rate: { max: 500, perMs: 1_000 },
  perKey: { concurrency: 2, rate: { max: 200, perMs: 1_000 }, fair: true },
};
const TIMINGS = {
  'leap/ü': { cron: '0 8 29 2 *', timeZone: 'Europe/Berlin' },
  rarely: { everyMs: 1_000_000 * HOUR_MS },
};
const OF_LAYOUT_2 = {
  done: { state: 'done', result: 'second' },
  seated: { state: 'delayed', attempts: 1, key: 'a/b', error: { code: 'PLANNED' } },
  snoozing: { state: 'delayed', attempts: 0 },
  claimed: { state: 'running', progress: 'half of claimed' },
  cancelling: { state: 'running', progress: 'half of cancelling' },
  cancelled: { state: 'failed', error: { name: 'JobCancelledError' } },
  limited: { state: 'waiting' },
};

/** Ends a loop as soon as its first job has come. */
async function leaveJob(queue, options, before = () => undefined) {
  for await (const job of queue.consume(options)) {
    await before(job);
    break;
  }
}

/** A queue under a hard quota of znodes, which has refused a job. With `isShed`, a worker has then deleted tickets for room. */
const underFullQuota = (since, isShed) => {
  const keyOf = (number) => (number % 2 === 0 ? `key ${number % 6}` : undefined);
  return {
    since,
    async write(tools) {
      const { client, path } = tools;
      const queue = open(tools, { partitions: 4 });
      await queue.resume();
      const quota = `/zookeeper/quota${path}`;
      const limitTo = (max) => `count=-1,bytes=-1=;countHardLimit=${max}`;
      await client.create(`${quota}/zookeeper_limits`, { data: limitTo(200), parents: true });
      await client.create(`${quota}/zookeeper_stats`, { data: 'count=0,bytes=0' });
      try {
        for (let number = 0; ; number++) await queue.add(number, { id: `${number}`, key: keyOf(number) });
      } catch (error) {
        if (error.code !== 'QUOTA_EXCEEDED') throw error;
      }
      const { waiting } = await queue.counts();
      if (!isShed) return waiting;
      await client.setData(`${quota}/zookeeper_limits`, limitTo(180));
      const kill = await startDoomedWorker(tools, forEver);
      await until(() => queue.counts(), { running: 1 });
      await until(() => client.checkExists(`${path}/blocked`), { dataLength: 'shed'.length });
      await kill();
      return waiting;
    },
    async soon(tools) {
      const { expect, seen: count } = tools;
      expect(count).toBeGreaterThan(50);
      const queue = open(tools);
      const ran = work(queue, { concurrency: 4 });
      await expect.poll(() => ran.length).toBe(count);
      await expect.poll(() => queue.counts()).toMatchObject({ waiting: 0, running: 0, failed: 0 });
      expect(ran.map(Number).sort((a, b) => a - b)).toEqual(upTo(count));
      for (const key of ['key 0', 'key 2', 'key 4']) {
        const hasKey = (number) => keyOf(number) === key;
        expect(ran.map(Number).filter(hasKey)).toEqual(upTo(count).filter(hasKey));
      }
    },
  };
};

export const JOBS = {
  'jobs in every state': inEveryState(1),
  'jobs in every state, in 20 partitions': inEveryState(20),

  'jobs of the default queue, with large data and a follow-up': {
    since: 3,
    async write({ JobQueue, client, path }) {
      const queue = new JobQueue(client, path);
      const stop = queue.work((job) => void job.followUp(queue, 'follows', { id: 'follow-up', delayMs: HOUR_MS }));
      await (await queue.add('first', { id: 'first' })).result();
      await stop();
      await queue.add('ü'.repeat(100_000), { id: 'large' });
      return (await queue.addBulk(upTo(30).map((data) => ({ data })))).map(({ id }) => id);
    },
    async later(tools) {
      const { expect, seen: ids } = tools;
      const queue = open(tools);
      const ran = work(queue);
      expect(await Promise.all(ids.map((id) => queue.result(id)))).toEqual(upTo(30));
      expect([await queue.result('follow-up'), await queue.result('large')]).toEqual(['follows', 'ü'.repeat(100_000)]);
      expect(ran.toSorted()).toEqual([...ids, 'follow-up', 'large'].sort());
    },
  },

  'a job that was replaced while a worker died in it': {
    since: 3,
    async write(tools) {
      const queue = open(tools);
      await queue.add('old', { id: 'job' });
      const kill = await startDoomedWorker(tools, forEver);
      await until(() => queue.counts(), { running: 1 });
      await queue.add('new', { id: 'job', ifKnown: 'replace' });
      await kill();
    },
    async soon(tools) {
      const queue = open(tools);
      const ran = work(queue);
      tools.expect(await queue.result('job')).toBe('new');
      await untilCounts(tools, queue, { done: 1 });
      tools.expect(ran).toEqual(['job']);
    },
  },

  'jobs in which two workers have died': {
    since: 3,
    async write(tools) {
      const queue = open(tools);
      await queue.addBulk(['a', 'b'].map((id) => ({ id, data: id })));
      for (const _ of upTo(2)) {
        const started = [];
        const perform = ({ id }) => started.push(id) && forEver();
        const kill = await startDoomedWorker(tools, perform, { concurrency: 2, maxCrashes: 10 });
        await until(() => started, { length: 2 });
        await kill();
      }
    },
    async soon(tools) {
      const queue = open(tools);
      const twice = (job) => ({ a: job, b: job });
      tools.expect(await jobsIn(queue, ['a', 'b'])).toMatchObject(twice({ state: 'running', crashes: 1 }));
      const ran = work(queue);
      await untilCounts(tools, queue, { done: 2 });
      tools.expect(await jobsIn(queue, ran)).toMatchObject(twice({ attempts: 1, crashes: 2 }));
      tools.expect(ran).toHaveLength(2);
    },
  },

  'jobs that fill a quota': underFullQuota(3, false),
  'jobs without tickets, under a full quota': underFullQuota(4, true),

  'a done job that is kept for an hour, and a dead letter': {
    since: 4,
    async write(tools) {
      const queue = open(tools, { keepDone: { ageMs: HOUR_MS } });
      const perform = ({ id, progress }) => {
        progress(`half of ${id}`);
        if (id === 'failed') throw planned(new tools.UnrecoverableError('for good'));
      };
      const stop = queue.work(perform, { deadLetters: open({ ...tools, path: `${tools.path}-letters` }) });
      for (const id of ['done', 'failed']) await queue.add(id, { id });
      await until(() => queue.counts(), { done: 1, failed: 1 });
      await until(() => tools.client.checkExists(`${tools.path}/done`), { version: 1 });
      await stop();
      return await jobsIn(queue, ['done', 'failed']);
    },
    async soon(tools) {
      const { expect, path, seen } = tools;
      const jobs = await jobsIn(open(tools), ['done', 'failed']);
      expect(jobs).toMatchObject({ done: { progress: 'half of done', durationMs: expect.any(Number) } });
      expect(jobs).toMatchObject(seen);
      expect(await open({ ...tools, path: `${path}-letters` }).getJobs('waiting')).toMatchObject([
        { data: { queue: path, id: 'failed', data: 'failed', error: { message: 'for good' } } },
      ]);
    },
    async later(tools) {
      tools.expect(Object.keys(await jobsIn(open(tools), ['done', 'failed']))).toEqual(['failed']);
    },
  },

  'jobs of layout 2, with their own options, cancels and stored schedules': {
    since: 4,
    async write(tools) {
      const queue = open(tools);
      await queue.configure(LIMITS);
      for (const [name, timing] of Object.entries(TIMINGS))
        await queue.setSchedule(name, timing, `for ${name}`, { priority: 3, attempts: 4 });

      const perform = ({ id, data, progress, snooze }) => {
        if (id === 'done') return data;
        if (id === 'snoozing') throw snooze(HOUR_MS);
        if (id === 'seated') throw planned(new Error('for now'));
        return new Promise(() => progress(`half of ${id}`));
      };
      const kill = await startDoomedWorker(tools, perform, { concurrency: 4 });
      for (const data of ['first', 'second']) await (await queue.add(data, { id: 'done', ifKnown: 'join' })).result();
      const ofSeated = { key: 'a/b', attempts: 5, retryPauseMs: [HOUR_MS, 1], jitter: 0.1 };
      for (const id of ['seated', 'snoozing', 'claimed', 'cancelling']) {
        await queue.add(id, { id, ...(id === 'seated' && ofSeated) });
        const { state, progress } = OF_LAYOUT_2[id];
        await until(() => queue.getJob(id), { state, progress });
      }
      await kill();

      await queue.add('cancelled', { id: 'cancelled' });
      await queue.add('limited', { id: 'limited', attempts: 1, timeLimitMs: 20 });
      for (const id of ['cancelling', 'cancelled']) await queue.cancel(id);
      await queue.pause();
      return { jobs: await jobsIn(queue, Object.keys(OF_LAYOUT_2)), schedules: await queue.getSchedules() };
    },
    async soon(tools) {
      const { expect, seen } = tools;
      const queue = open(tools);
      const ids = Object.keys(OF_LAYOUT_2);
      const [jobs, schedules] = [await jobsIn(queue, ids), await queue.getSchedules()];
      expect(jobs).toMatchObject(OF_LAYOUT_2);
      expect(schedules).toMatchObject(Object.entries(TIMINGS).map(([name, timing]) => ({ name, timing })));
      expect(toPlain({ jobs, schedules })).toMatchObject(seen);
      expect([await queue.getLimits(), await queue.isPaused()]).toMatchObject([LIMITS, true]);
      expect(await queue.retryAll('failed'), 'a cancelled job is left out').toBe(0);

      const ran = [];
      // The failures are meant, and the jobs' errors are checked below.
      queue.on('error', () => undefined);
      queue.work(({ id, data, signal }) => {
        ran.push(id);
        if (id === 'seated') throw new Error('again');
        return id === 'limited' ? new Promise((_, reject) => (signal.onabort = () => reject(signal.reason))) : data;
      });
      await queue.resume();
      for (const id of ['seated', 'snoozing', schedules[0].jobId]) expect(await queue.promote(id), id).toBe(true);
      await untilCounts(tools, queue, { delayed: 2, failed: 4, done: 4 });
      expect(await jobsIn(queue, ids)).toMatchObject({
        seated: { state: 'failed', attempts: 5 },
        snoozing: { state: 'done', attempts: 1 },
        claimed: { state: 'done', crashes: 1 },
        cancelling: OF_LAYOUT_2.cancelled,
        limited: { state: 'failed', attempts: 1 },
      });
      expect(ran.filter((id) => id.startsWith('cancel'))).toEqual([]);

      expect(await queue.result(schedules[0].jobId)).toBe('for leap/ü');
      const [next] = await queue.getSchedules();
      expect(next.tick).toEqual(new Date('2032-02-29T07:00Z'));
      expect(await queue.getJob(next.jobId)).toMatchObject({ state: 'delayed', priority: 3 });
    },
  },

  'a stored schedule that becomes due': {
    since: 4,
    write: (tools) => open(tools).setSchedule('daily', { cron: '0 14 * * *', timeZone: 'Europe/Berlin' }, 'digest'),
    async later(tools) {
      const { expect } = tools;
      const queue = open(tools);
      const ticks = [];
      queue.work(({ data, schedule }) => void ticks.push({ data, ...schedule }));
      await untilCounts(tools, queue, { done: 1, delayed: 1 });
      expect(ticks).toEqual([{ data: 'digest', name: 'daily', tick: new Date('2027-01-01T13:00Z') }]);
      expect(await queue.getSchedules()).toMatchObject([{ tick: new Date('2027-01-02T13:00Z') }]);
      expect(await queue.removeSchedule('daily')).toBe(true);
      await untilCounts(tools, queue, { done: 1 });
    },
  },

  'a job that loops have updated, and left twice': {
    since: 5,
    async write(tools) {
      const queue = open(tools);
      await queue.add('first', { id: 'job' });
      for (const data of ['second', 'third']) await leaveJob(queue, {}, (job) => job.update(data));
      await until(() => queue.getJob('job'), { state: 'waiting' });
    },
    async soon(tools) {
      const queue = open(tools);
      tools.expect(await queue.getJob('job')).toMatchObject({ state: 'waiting', attempts: 0, data: 'third' });
      // The job's failure is reported too.
      queue.on('error', () => undefined);
      // Its two free exits are used up.
      await leaveJob(queue, { attempts: 1 });
      // The changelog's step: the third exit no longer uses an attempt, but causes a pause.
      if (!('QueueFullError' in tools)) return await untilCounts(tools, queue, { failed: 1 });
      const { attempts, dueAt } = await queue.getJob('job');
      tools.expect([attempts, dueAt > DATES.soon]).toEqual([0, true]);
    },
  },

  'a traced job': {
    since: 5,
    write: (tools) => open(tools, { serializer: tools.withTrace(tools.json(), () => TRACE) }).add({ to: 'ann' }),
    async soon(tools) {
      const job = await new Promise((resolve) => open(tools).work(resolve));
      tools.expect([job.data, job.trace]).toEqual([{ to: 'ann' }, TRACE]);
    },
  },
};
