/**
 * The features of a job queue that fe3923a lacks. Some leave the queue in layout 1, which both versions share. The others take it to
 * layout 2, but not while a released worker is present. The release then refuses the queue.
 */
import { describe, expect, it, onTestFinished } from 'vitest';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { describeOnly } from '../releases.ts';
import { IDS, jobsIn, LEFT, leaveJobs, PATH } from './left-jobs.js';
import { versions } from './versions.ts';

const { released, current } = versions;
const HOUR_MS = 3_600_000;
const UPGRADE = `the job queue ${PATH} has layout 2, and this version reads only 1: upgrade curator-ts`;

/** A server, and a client of each version. The errors of their queues are collected. */
async function start() {
  const server = await TestingServer.start({ maxSessionTimeoutMs: 60_000 });
  onTestFinished(() => server.close());
  const [old, client] = await Promise.all(
    [released, current].map((version) => version.connect(server.connectString, { sessionTimeoutMs: 60_000 })),
  );
  onTestFinished(() => Promise.all([old.close(), client.close()]));
  const errors = [];
  const open = (version, user, path) => {
    const queue = new version.JobQueue(user, path, { partitions: 4 });
    queue.on('error', (error) => errors.push(error));
    onTestFinished(() => queue.close({ timeoutMs: 0 }));
    return queue;
  };
  return {
    server,
    client,
    errors,
    fill: () => leaveJobs({ ...released, client: old }, server, 4),
    openReleased: (path = PATH) => open(released, old, path),
    openCurrent: (path = PATH) => open(current, client, path),
    layout: async () => JSON.parse(String((await client.getData(PATH)).data)).jobQueue,
    workers: () => client.getChildren(`${PATH}/workers`),
  };
}

/** Each znode with the zxid of its last write. A worker's own znodes change without our doing. */
async function writesBelow(client, path = PATH) {
  const { stat } = await client.getData(path);
  const below = await Promise.all(
    (await client.getChildren(path)).map((name) => writesBelow(client, `${path}/${name}`)),
  );
  return stat.ephemeralOwner === 0n ? [`${path} ${stat.mzxid}`, ...below.flat()].sort() : [];
}

const untilAborted = ({ signal }) =>
  new Promise((_, reject) =>
    signal.aborted ? reject(signal.reason) : signal.addEventListener('abort', () => reject(signal.reason)),
  );

/** The first use of each feature of layout 2, and what shows that it works. `claimed` is a running job. */
const EXTENDING = [
  {
    feature: 'limits',
    use: (queue) => queue.configure({ rate: { max: 100, perMs: 1_000 }, concurrency: 1 }),
    async check(queue, runs) {
      await queue.addBulk([1, 2, 3].map((data) => ({ data, id: `more ${data}` })));
      await Promise.all([1, 2, 3].map((data) => queue.result(`more ${data}`)));
      expect(Math.max(...runs.map(({ running }) => running))).toBe(1);
    },
  },
  {
    feature: 'stored schedules',
    use: (queue) => queue.setSchedule('often', { everyMs: 50 }, 'tick'),
    async check(queue, runs) {
      await expect.poll(() => runs.filter(({ data }) => data === 'tick').length).toBeGreaterThan(2);
      expect(await queue.removeSchedule('often')).toBe(true);
    },
  },
  {
    feature: "a job's own options",
    use: (queue) => queue.add('fails', { id: 'own', attempts: 5, retryPauseMs: [1] }),
    async check(queue) {
      await expect(queue.result('own')).rejects.toThrow('planned');
      expect(await queue.getJob('own')).toMatchObject({ attempts: 5 });
    },
  },
  {
    feature: 'the cancelling of a running job',
    use: (queue) => queue.cancel('claimed'),
    async check(queue) {
      await queue.add('holds', { id: 'held' });
      await expect.poll(() => queue.getJob('held')).toMatchObject({ state: 'running' });
      expect(await queue.cancel('held')).toBe(true);
      await expect(queue.result('held')).rejects.toThrow('JobCancelledError');
    },
  },
];

/** @returns the runs so far, each with the number of jobs that ran with it */
function work(queue, options = {}) {
  const runs = [];
  const perform = async (job) => {
    runs.push({ id: job.id, data: job.data, running: (await queue.counts()).running });
    if (job.data === 'fails') throw new Error('planned');
    return job.data === 'holds' ? await untilAborted(job) : { of: job.data };
  };
  queue.work(perform, { concurrency: 4, ...options });
  return runs;
}

describeOnly('fe3923a', 'a job queue beside a version without layout 2', () => {
  describe('a queue that the release has filled with jobs in every state', () => {
    // The next tests cancel its running job.
    it.each(EXTENDING.slice(0, -1))('opens whole, and takes $feature', async ({ use, check }) => {
      const { fill, openCurrent, layout } = await start();
      const left = await fill();
      const [jobs, counts] = [await jobsIn(left), await left.counts()];
      const queue = openCurrent();
      await use(queue);
      expect(await layout()).toBe(2);
      expect(await jobsIn(queue)).toMatchObject(jobs);
      expect(await queue.counts()).toMatchObject({ running: 1, failed: counts.failed, done: counts.done });
      expect(await queue.isPaused()).toBe(true);

      const runs = work(queue);
      await queue.resume();
      await check(queue, runs);
      const moved = [queue.promote('delayed'), queue.promote('pausing'), queue.retry('failed')];
      expect(await Promise.all(moved)).toEqual([true, true, true]);
      for (const id of IDS) expect(await queue.result(id)).toEqual({ of: id });
      const ran = runs.map(({ id }) => id).filter((id) => IDS.includes(id));
      expect(['done', ...ran].sort()).toEqual(IDS.toSorted());
      expect(ran.filter((id) => LEFT[id].key)).toEqual(['ü/1', 'ü/2']);
      expect(await jobsIn(queue)).toMatchObject({ claimed: { crashes: 1 }, pausing: { attempts: 2 } });
    });

    it('lets both jobs of its key run at once, under a limit for keys', async () => {
      const { fill, openCurrent } = await start();
      await fill();
      const queue = openCurrent();
      await queue.configure({ perKey: { concurrency: 2, rate: { max: 100, perMs: 1_000 }, fair: true } });
      await queue.resume();
      const started = [];
      const perform = async ({ id, key }) => {
        if (key !== undefined) started.push(id);
        await expect.poll(() => key === undefined || started.length === 2).toBe(true);
      };
      queue.work(perform, { concurrency: 8 });
      await Promise.all([queue.result('ü/1'), queue.result('ü/2')]);
      expect(started).toEqual(['ü/1', 'ü/2']);
    });

    it('lets each unfinished job be cancelled, also that of the dead worker', async () => {
      const { fill, openCurrent, layout } = await start();
      await fill();
      const queue = openCurrent();
      const idle = IDS.filter((id) => !['done', 'failed', 'claimed'].includes(id));
      for (const id of idle) expect(await queue.cancel(id), id).toBe(true);
      expect([await queue.cancel('done'), await queue.cancel('failed'), await layout()]).toEqual([false, false, 1]);
      expect(await queue.cancel('claimed')).toBe(true);
      const runs = work(queue);
      await queue.resume();
      for (const id of [...idle, 'claimed']) await expect(queue.result(id)).rejects.toThrow('JobCancelledError');
      expect(await queue.counts()).toEqual({ waiting: 0, delayed: 0, running: 0, failed: idle.length + 2, done: 1 });
      expect(runs).toEqual([]);
    });

    it('refuses to cancel the job of a released worker that has joined while the layout changed', async () => {
      const { client, fill, openCurrent } = await start();
      await fill();
      const queue = openCurrent();
      await queue.configure({ concurrency: 1 });
      const [claim] = await client.getChildren(`${PATH}/running`);
      await client.create(`${PATH}/workers/${claim.split('-')[0]}`, { mode: 'EPHEMERAL', data: 'host:17' });
      await expect(queue.cancel('claimed')).rejects.toThrow('workers of an earlier curator-ts (host:17)');
    });

    it('takes the bulk calls and join, and the release then finishes it', async () => {
      const { fill, openCurrent, openReleased, layout } = await start();
      await fill();
      const queue = openCurrent();
      const outcomeOf = async (id) => (await queue.add(`${id} again`, { id, ifKnown: 'join' })).outcome;
      expect([await outcomeOf('done'), await outcomeOf('late'), await outcomeOf('claimed')]).toEqual([
        'added',
        'ignored',
        'ignored',
      ]);
      expect([await queue.removeAll('delayed'), await queue.retryAll('failed'), await layout()]).toEqual([2, 1, 1]);

      const heir = openReleased();
      work(heir);
      await heir.resume();
      await expect
        .poll(() => heir.counts())
        .toEqual({ waiting: 0, delayed: 0, running: 0, failed: 0, done: IDS.length - 2 });
      expect([await heir.result('done'), await heir.result('failed')]).toEqual([
        { of: 'done again' },
        { of: 'failed' },
      ]);
    });
  });

  describe('with the features of layout 1', () => {
    it('a current worker serves a released producer, and a released worker takes over what it leaves', async () => {
      const { openCurrent, openReleased, layout } = await start();
      const [producer, queue] = [openReleased(), openCurrent()];
      const ids = ['done', 'fails', 'snoozes', 'pauses'];
      await producer.addBulk(ids.map((id) => ({ id, data: id, key: id === 'snoozes' ? 'line' : undefined })));
      await producer.add('behind', { id: 'behind', key: 'line' });
      const events = [];
      for (const name of ['done', 'retrying', 'failed']) queue.on(name, ({ id }) => events.push(`${name}: ${id}`));
      const perform = async (job) => {
        job.progress(`half of ${job.id}`);
        // The release reads a claim that has the progress.
        await expect.poll(() => queue.getJob(job.id)).toMatchObject({ progress: `half of ${job.id}` });
        expect(await producer.getJob(job.id)).toMatchObject({ state: 'running' });
        if (job.id === 'snoozes') throw job.snooze(HOUR_MS);
        if (job.id === 'fails') throw new current.UnrecoverableError('for good');
        if (job.id === 'pauses') throw new Error('for now');
        return 'first';
      };
      const stop = queue.work(perform, { retryPauseMs: [HOUR_MS], jitter: 0.5, deadLetters: openCurrent('/letters') });
      await expect.poll(() => producer.counts()).toEqual({ waiting: 1, delayed: 2, running: 0, failed: 1, done: 1 });
      await stop();
      expect(events.sort()).toEqual(['done: done', 'failed: fails', 'retrying: pauses']);
      expect(await producer.result('done')).toBe('first');
      await expect(producer.result('fails')).rejects.toThrow('for good');

      const letters = work(openReleased('/letters'));
      const runs = work(producer);
      expect([await producer.promote('snoozes'), await producer.promote('pauses')]).toEqual([true, true]);
      await Promise.all(['behind', 'pauses'].map((id) => queue.result(id)));
      expect(runs.map(({ id }) => id).filter((id) => id !== 'pauses')).toEqual(['snoozes', 'behind']);
      expect([await queue.getJob('snoozes'), await queue.getJob('pauses')]).toMatchObject([
        { attempts: 1 },
        { attempts: 2 },
      ]);
      await expect
        .poll(() => letters)
        .toMatchObject([{ data: { queue: PATH, id: 'fails', error: { message: 'for good' } } }]);
      expect(await layout()).toBe(1);
    });

    it('a released worker serves a current producer that follows, joins, cancels and retries jobs', async () => {
      const { openCurrent, openReleased, layout, errors } = await start();
      const [worker, queue] = [openReleased(), openCurrent()];
      let letEnd = () => undefined;
      const mayEnd = new Promise((resolve) => (letEnd = resolve));
      const ran = [];
      await queue.addBulk(['first', 'second', 'third'].map((id) => ({ id, data: id, key: 'line' })));
      worker.work(({ data }) => ran.push(data) && mayEnd.then(() => data));
      const states = [];
      for await (const { state } of queue.watchJob('first')) {
        states.push(state);
        if (state !== 'running') continue;
        expect(await queue.cancel('second')).toBe(true);
        expect(await queue.add('ignored', { id: 'first', ifKnown: 'join' })).toMatchObject({ outcome: 'ignored' });
        letEnd();
      }
      expect(states.slice(-2)).toEqual(['running', 'done']);
      expect(await queue.result('third')).toBe('third');
      await expect(worker.result('second')).rejects.toThrow('was cancelled');
      expect(await (await queue.add('again', { id: 'first', ifKnown: 'join' })).result()).toBe('again');
      expect(await worker.retry('second')).toBe(true);
      expect(await queue.result('second')).toBe('second');
      expect(ran).toEqual(['first', 'third', 'again', 'second']);

      // Neither of these has anything to store.
      await queue.configure({});
      expect(await queue.removeSchedule('none')).toBe(false);
      expect([await queue.removeAll('done'), await layout(), errors]).toEqual([3, 1, []]);
    });

    it('a released worker recovers the job of a current one that has died after a progress', async () => {
      const { server, openCurrent, openReleased } = await start();
      const queue = openCurrent();
      await queue.add('claimed', { id: 'claimed' });
      const dying = await current.connect(server.connectString);
      dying.on('error', () => undefined);
      new current.JobQueue(dying, PATH).work((job) => new Promise(() => job.progress('half')));
      await expect.poll(() => queue.getJob('claimed')).toMatchObject({ progress: 'half' });
      await dying.close();
      work(openReleased());
      expect(await queue.result('claimed')).toEqual({ of: 'claimed' });
      expect(await queue.getJob('claimed')).toMatchObject({ crashes: 1, progress: undefined });
    });
  });

  describe('with the features of layout 2', () => {
    it.each(EXTENDING)('refuses $feature until the released worker has left', async ({ feature, use, check }) => {
      const { client, openCurrent, openReleased, layout } = await start();
      const [worker, queue] = [openReleased(), openCurrent()];
      await queue.add('claimed', { id: 'claimed' });
      let letEnd = () => undefined;
      const mayEnd = new Promise((resolve) => (letEnd = resolve));
      worker.work(() => mayEnd.then(() => 'by the release'));
      await expect.poll(() => queue.counts()).toMatchObject({ running: 1 });
      const before = await writesBelow(client);
      const error = await use(queue).catch((thrown) => thrown);
      expect(error).toBeInstanceOf(current.RecipeStateError);
      expect(error.message).toBe(
        `${PATH} has workers of an earlier curator-ts (${client.lockData}), which would not obey ${feature}: ` +
          'upgrade every process that uses the queue, then try again',
      );
      expect(await writesBelow(client)).toEqual(before);

      letEnd();
      expect(await queue.result('claimed')).toBe('by the release');
      await worker.close();
      // This worker is present while the layout changes.
      const runs = work(queue);
      await (await queue.add('before')).result();
      await use(queue);
      await check(queue, runs);
      expect(await layout()).toBe(2);
    });

    /** It has a job with a seat that pauses, one with options of its own, a schedule and a waiting job. */
    async function extend(queue) {
      await queue.configure({ concurrency: 2, perKey: { concurrency: 2 } });
      await queue.setSchedule('rarely', { everyMs: 10_000 * HOUR_MS }, 'tick');
      await queue.add('seated', { id: 'seated', key: 'line', attempts: 2, retryPauseMs: HOUR_MS });
      const stop = queue.work(() => Promise.reject(new Error('planned')));
      await expect.poll(() => queue.getJob('seated')).toMatchObject({ state: 'delayed' });
      await stop();
      await queue.add('waiting', { id: 'waiting' });
    }

    it('the release refuses each call and its workers, says to upgrade, and changes nothing', async () => {
      const { client, openCurrent, openReleased, errors, workers } = await start();
      await extend(openCurrent());
      const before = await writesBelow(client);
      const queue = openReleased();
      const calls = {
        add: ['new'],
        addBulk: [[{ data: 'new', id: 'seated', ifKnown: 'replace' }]],
        ...Object.fromEntries(['result', 'getJob', 'retry', 'promote', 'remove'].map((name) => [name, ['seated']])),
        getJobs: ['waiting'],
        ...Object.fromEntries(['counts', 'pause', 'resume', 'isPaused'].map((name) => [name, []])),
      };
      for (const [name, args] of Object.entries(calls))
        await expect(queue[name](...args), name).rejects.toThrow(UPGRADE);
      const runs = work(queue);
      await expect.poll(() => errors.map(({ message }) => message)).toContain(UPGRADE);
      expect([runs, await workers(), await writesBelow(client)]).toEqual([[], [], before]);
    });

    it('a released producer that was open before still adds jobs, but can neither edit nor resume', async () => {
      const { client, openCurrent, openReleased } = await start();
      const [producer, queue] = [openReleased(), openCurrent()];
      await producer.add('early', { id: 'early', delayMs: HOUR_MS });
      await extend(queue);
      await queue.pause();
      await producer.addBulk(['one', 'two'].map((id) => ({ id, data: id, key: 'line' })));
      const before = await writesBelow(client);
      await expect(producer.remove('seated')).rejects.toThrow(UPGRADE);
      await expect(producer.resume()).rejects.toThrow(UPGRADE);
      expect(await writesBelow(client)).toEqual(before);

      const runs = work(queue);
      await queue.resume();
      await Promise.all(['one', 'two'].map((id) => queue.result(id)));
      expect(runs.map(({ id }) => id).filter((id) => id !== 'waiting')).toEqual(['one', 'two']);
    });
  });
});
