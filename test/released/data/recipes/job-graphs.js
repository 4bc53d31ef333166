/** The rows of `table.js` for jobs that wait for other jobs, or expire. */
import { jobsIn, open, untilCounts, work } from './jobs.js';
import { HOUR_MS, planned, until } from './tools.js';

/** A result of this size has a znode of its own. */
const LARGE = 'ü'.repeat(450_000);
const BOOKS = {
  book: { state: 'dependent', waitsFor: [{ id: 'ü/late' }] },
  behind: { state: 'waiting', key: 'a/b', waitsFor: [{ id: 'ü/late' }] },
  spoilt: { state: 'failed', error: { code: 'INPUT_FAILED' } },
  expiring: { state: 'dependent', waitsFor: [{ id: 'book' }] },
};
const IDS = Object.keys(BOOKS);

const openBoth = (tools) => [open(tools), open({ ...tools, path: `${tools.path}-books` }, { partitions: 4 })];

/** Starts a worker for each queue. A book's result is its inputs. @returns the ids of the books that have run */
function workOnBoth(pages, books) {
  const ran = [];
  work(pages);
  books.work(async (job) => {
    ran.push(job.id);
    return (await job.inputs()).map((input) => (input === LARGE ? 'the large result' : input));
  });
  return ran;
}

const BOOK = ['late', 'first', 'the large result'];

export const JOB_GRAPHS = {
  'a graph across two queues that is partly done, with a failed and an expiring job': {
    since: 9,
    async write(tools) {
      const [pages, books] = openBoth(tools);
      const [first, large, torn] = await pages.addBulk(['first', 'large', 'torn'].map((id) => ({ id, data: id })));
      const late = await pages.add('late', { id: 'ü/late', delayMs: HOUR_MS });
      await books.add('', { id: 'book', key: 'a/b', after: [late, first, large] });
      await books.add('', { id: 'behind', key: 'a/b', after: [late] });
      await books.add('', { id: 'spoilt', after: [first, torn] });
      await books.add('', { id: 'expiring', after: ['book'], expiresAt: new Date(Date.now() + HOUR_MS) });
      const stop = pages.work(({ id }) => {
        if (id === 'torn') throw planned(new tools.UnrecoverableError('for good'));
        return id === 'large' ? LARGE : id;
      });
      await until(() => pages.counts(), { done: 2, failed: 1 });
      await until(() => books.counts(), { failed: 1 });
      await until(async () => (await books.getJob('book')).waitsFor, { length: 1 });
      await stop();
      // The results must outlast their jobs.
      await pages.removeAll('done');
      return await jobsIn(books, IDS);
    },
    async soon(tools) {
      const { expect, seen } = tools;
      const [pages, books] = openBoth(tools);
      const jobs = await jobsIn(books, IDS);
      expect(jobs).toMatchObject(BOOKS);
      expect(jobs).toMatchObject(seen);
      expect(jobs.expiring.expiresAt).toMatch(/^2027-01-01T13:1/);
      await untilCounts(tools, books, { waiting: 1, dependent: 2, failed: 1 });

      expect([await pages.retry('torn'), await books.retry('spoilt')]).toEqual([true, true]);
      const ran = workOnBoth(pages, books);
      expect(await books.result('spoilt')).toEqual(['first', 'torn']);
      expect([[...ran], await pages.promote('ü/late')]).toEqual([['spoilt'], true]);
      expect([await books.result('expiring'), await books.result('behind')]).toEqual([[BOOK], ['late']]);
      expect([ran[1], ran.toSorted()]).toEqual(['book', IDS.toSorted()]);
    },
    /** The last input is due, and the expiring job's time is over. */
    async later(tools) {
      const { expect } = tools;
      const [pages, books] = openBoth(tools);
      // The expiry is reported too.
      books.on('error', () => undefined);
      const ran = workOnBoth(pages, books);
      await untilCounts(tools, books, { done: 2, failed: 2 });
      expect(await jobsIn(books, IDS)).toMatchObject({
        book: { result: BOOK },
        behind: { result: ['late'] },
        spoilt: BOOKS.spoilt,
        expiring: { state: 'failed', attempts: 0, error: { code: 'JOB_EXPIRED' } },
      });
      expect(ran).toEqual(['book', 'behind']);
    },
  },
};
