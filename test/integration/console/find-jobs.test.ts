/** Searching jobs, grouping errors, and acting on both. `CONSOLE_TIMES=1` prints the times. */
// @module-tag long
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { CuratorFramework } from 'zookeeper-client-ts';
import { JobQueue, UnrecoverableError } from 'zookeeper-recipes-ts';
import { checkAccessibility, shoot } from '../../support/console/appearance.fixture.ts';
import { card, hasNoBrowser, openPage, press, shows } from '../../support/console/browser.fixture.ts';
import { Caller, kept, startAll } from '../../support/console/console.fixture.ts';
import { Terminal, whyNoTerminal } from '../commands/terminal.fixture.ts';
import { ZKCLI } from '../commands/zkcli.fixture.ts';

const PATH = '/shop/jobs/invoices';
const MARKUP = '<img src=x onerror=alert()>';

type Queue = JobQueue<{ customer: string }>;

function open(client: CuratorFramework): Queue {
  const queue: Queue = kept(new JobQueue(client, PATH));
  queue.on('error', () => undefined);
  return queue;
}

/** Adds a job for each id, which fails with its message. */
async function fail(queue: Queue, messages: Record<string, string>): Promise<void> {
  await queue.addBulk(Object.keys(messages).map((id) => ({ id, data: { customer: 'Acme' } })));
  const { failed, waiting } = await queue.counts();
  const stop = queue.work(({ id }) => Promise.reject(new UnrecoverableError(messages[id] ?? 'again')), {
    concurrency: 50,
  });
  await expect.poll(() => queue.counts()).toMatchObject({ failed: failed + waiting });
  await stop();
}

async function timed(what: string, work: () => Promise<unknown>): Promise<void> {
  const startedAt = performance.now();
  await work();
  if (process.env.CONSOLE_TIMES === '1') console.log(`${what}: ${Math.round(performance.now() - startedAt)} ms`);
}

it.skipIf(hasNoBrowser)(
  "one customer's job is found among 100,000, and one kind of error is retried",
  async () => {
    const { client, server, url } = await startAll({ allowsWrites: true });
    const queue = open(client);
    const messageOf = (at: number) =>
      at < 200 ? `order ${at}: status code ${at < 150 ? 503 : 404}` : `bad name ${MARKUP} of u${at}@example.com`;
    await fail(queue, Object.fromEntries(Array.from({ length: 272 }, (_, at) => [`invoice-${at}`, messageOf(at)])));
    for (let from = 272; from < 100_000; from += 5000) {
      const numbers = Array.from({ length: Math.min(5000, 100_000 - from) }, (_, at) => from + at);
      await queue.addBulk(
        numbers.map((at) => ({ id: `invoice-${at}`, data: { customer: at === 99_000 ? `Zoë ${MARKUP}` : `c-${at}` } })),
      );
    }
    const rate = { max: 100, perMs: 1000, burst: 20 };
    await queue.configure({ rate, perKey: { rate, ordered: false } });
    const page = await openPage(`${url}#/recipe?path=${PATH}`, { reducedMotion: 'reduce' });
    const [progress, groups] = [page.locator('.progress'), page.locator('.job-groups li')];
    const [rows, dialog] = [page.locator('.entries tbody tr'), page.locator('dialog')];
    await shows(
      card(page, PATH),
      '(bursts of 20) Limits per key 100 starts in 1 s (bursts of 20), no order within a key',
    );

    await page.getByRole('textbox').fill(`zoë ${MARKUP}`);
    await press(page, 'Search');
    await shows(progress, /^Searching for .* of 100,000 jobs/);
    await press(page, 'Stop');
    await shows(progress, 'Stopped searching');
    await timed('a search of 100,000 jobs', async () => {
      await press(page, 'Search');
      await progress.getByText('Searched for').waitFor();
      await shows(rows, `invoice-99000 waiting {"customer":"Zoë ${MARKUP}"}`);
    });
    await shows(progress, `“zoë ${MARKUP}”: 100,000 jobs, one match`);
    expect(await page.locator('main img').count()).toBe(0);
    expect(await page.getByRole('button', { name: /Clean up|Retry all/ }).count()).toBe(0);
    await checkAccessibility(page, 'job-search');

    await timed('grouping 272 failed jobs', async () => {
      await press(page, 'Group by error');
      await shows(groups, /^150 \w+: order …: status code 503 First .* ago Last .* 72 .* 50 .* 404 .*Remove$/);
    });
    await groups.getByRole('link', { name: MARKUP }).click();
    await shows(rows.first(), `bad name ${MARKUP} of u2`);
    await checkAccessibility(page, 'job-groups');
    await shoot(page, 'job-groups');
    await press(groups.first(), 'Retry');
    await shows(dialog, /runs 150 failed jobs .* status code 503/);
    await timed('retrying 150 of them', async () => {
      await press(dialog, 'Retry');
      await shows(groups, /^72 /);
    });
    await press(groups.first(), 'Remove');
    await shows(dialog, 'removes 72 failed jobs');
    expect(await page.locator('main img').count()).toBe(0);
    await press(dialog, 'Remove');
    await shows(rows.first(), 'status code 404');
    expect(await queue.counts()).toMatchObject({ failed: 50, waiting: 99_878 });
    await shows(page.locator('main'), 'Retried 150 failed jobs of a search in the console');
    await page.reload();
    await shows(page.locator('main'), 'no longer has this search');

    // The queue is dear to fill, so it also shows the progress of zkcli.
    if (whyNoTerminal() !== undefined) return;
    await using terminal = new Terminal(
      [process.execPath, ZKCLI, '-server', server.connectString, '-waitforconnection', 'jobs', PATH, 'find', 'nobody'],
      {},
    );
    await terminal.sees('of 99,928 jobs, no matches. Ctrl-C stops.');
    terminal.type('\x03');
    await terminal.sees('interrupted by SIGINT');
  },
  400_000,
);

describe('a search for jobs', () => {
  async function start(allowsWrites: boolean) {
    const { client, url } = await startAll({ allowsWrites });
    const queue = open(client);
    await fail(queue, { a: 'timeout 1', b: 'timeout 2', c: 'declined' });
    const caller = new Caller(url);
    const poll = async (group = '') =>
      (await caller.poll({ selected: PATH, contents: { state: '', id: '', from: 0, group } }))?.selected;
    await expect.poll(async () => (await poll())?.recipe?.details).toBeDefined();
    /** Resolves to the id of the first group. */
    const search = async (text: string | undefined) => {
      await caller.call('search-jobs', { path: PATH, text });
      await expect.poll(() => poll()).toMatchObject({ jobSearch: { state: 'done' } });
      return (await poll())?.jobSearch?.groups[0]?.id ?? '';
    };
    const write = (name: string, id: string | undefined) =>
      caller.call('write', { edit: { kind: 'action', path: PATH, name, id, state: 'failed' } });
    return { queue, poll, search, write };
  }

  it('removes nothing for a blank text, or for a group that is lost or of an earlier search', async () => {
    const { queue, search, write } = await start(true);
    for (const text of ['', ' ', undefined]) await expect(search(text)).rejects.toThrow('400');
    const earlier = await search('declined');
    await search('acme');
    for (const id of [earlier, '', 'failed', undefined])
      await expect(write('remove-group', id)).rejects.toThrow('Search again');
    expect(await queue.counts()).toMatchObject({ failed: 3 });
  });

  it('spares jobs that have failed since, even with the same id and error', async () => {
    const { queue, search, write } = await start(true);
    const group = await search('timeout');
    await queue.remove('b');
    await fail(queue, { b: 'timeout 2', d: 'timeout 3' });
    await write('remove-group', group);
    expect((await queue.getJobs('failed')).map(({ id }) => id).sort()).toEqual(['b', 'c', 'd']);
  });

  it('removes the waiting and the delayed matches apart, and retries no cancelled job', async () => {
    const { queue, search, write } = await start(true);
    const data = { customer: 'Bolt' };
    await queue.addBulk([
      { id: 'now', data, key: 'k' },
      { id: 'behind', data, key: 'k', delayMs: 1e7 },
      { id: 'later', data, delayMs: 1e7 },
      { id: 'never', data },
    ]);
    await queue.cancel('never');
    await write('remove-group', await search('bolt'));
    expect(await queue.counts()).toMatchObject({ waiting: 0, delayed: 2 });
    await write('remove-group', await search('bolt'));
    await expect(write('retry-group', await search('bolt'))).rejects.toThrow('were cancelled');
  });

  it('works read-only, and is not repeated while its page stays open', async () => {
    const { poll, search, write } = await start(false);
    const group = await search('declined');
    for (const name of ['retry-group', 'remove-group']) await expect(write(name, group)).rejects.toThrow('403');
    const [getJob, getJobs] = [vi.spyOn(JobQueue.prototype, 'getJob'), vi.spyOn(JobQueue.prototype, 'getJobs')];
    onTestFinished(() => void vi.restoreAllMocks());
    await expect.poll(() => poll(group).then(() => getJob.mock.calls.length)).toBeGreaterThan(3);
    expect(getJobs.mock.calls.filter(([, options]) => options?.where)).toEqual([]);
  });
});
