/** What needs attention, and what an operator can do about it. */
// @module-tag long
import { once } from 'node:events';
import type { Page } from 'playwright-core';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { type CuratorFramework, connect, OPEN_ACL, Permission } from 'zookeeper-client-ts';
import { startConsole } from 'zookeeper-console-ts';
import * as recipes from 'zookeeper-recipes-ts';
import { TestingClock, TestingCluster } from 'zookeeper-server-ts/testing';
import { checkAccessibility } from '../../support/console/appearance.fixture.ts';
import { card, hasNoBrowser, openPage, press, shows, visit } from '../../support/console/browser.fixture.ts';
import { Caller, kept, startAll } from '../../support/console/console.fixture.ts';

const MINUTE = 60_000;
const CARDS = { recipes: { filter: '', kind: '', from: 0, count: 0 } };
const ignore = () => undefined;
const attentionOf = (page: Page) => page.getByRole('region', { name: 'Attention' });
const untilAborted = ({ signal }: { signal: AbortSignal }) => once(signal, 'abort').then(() => signal.throwIfAborted());

/** The server's clock is twenty minutes behind, until `catchUp`. */
async function startInThePast(options: Parameters<typeof startAll>[0] = {}) {
  const clock = new TestingClock({ now: Date.now() - 20 * MINUTE });
  const { server, url, client: withRealClock } = await startAll(options, { clock });
  await withRealClock.close();
  const client = kept(await connect(server.connectString, { clock }));
  client.on('error', ignore);
  return { server, url, client, clock, catchUp: () => clock.advance(20 * MINUTE) };
}

function queueAt(client: CuratorFramework, path: string) {
  const queue = new recipes.JobQueue(client, path, { partitions: 1 });
  queue.on('error', ignore);
  onTestFinished(() => queue.close({ timeoutMs: 0 }));
  return queue;
}

async function confirm(page: Page, effect: string | RegExp, verb: string): Promise<void> {
  const dialog = page.locator('dialog');
  await shows(dialog, effect);
  await press(dialog, verb);
  await dialog.waitFor({ state: 'detached' });
}

describe.skipIf(hasNoBrowser)('the first page', () => {
  it('lists the troubles of all recipes with links, also of those without a card, and no look-alike', async () => {
    const { client, server, url, clock, catchUp } = await startInThePast();
    await queueAt(client, '/stuck').add(1);
    const paused = queueAt(client, '/calm/paused');
    await paused.pause();
    await paused.add(1);
    const slow = queueAt(client, '/slow');
    slow.work((job) => (job.data === 'hang' ? untilAborted(job) : job.data === 'fail' ? Promise.reject('no') : 1), {
      attempts: 1,
    });
    for (const data of [1, 2, 3, 'fail']) await (await slow.add(data)).result().catch(ignore);
    await slow.add('hang', { id: 'export-7' });
    await expect.poll(() => slow.counts()).toMatchObject({ running: 1 });
    for (const defaultData of ['web-1', 'web-2']) {
      const each = kept(await connect(server.connectString, { clock, defaultData }));
      kept(new recipes.LeaderLatch(each, '/calm/election').start());
      recipes.lockManager(each, '/locks').request('import/users', untilAborted).catch(ignore);
      await expect.poll(() => client.getChildren('/locks/import%2Fusers')).toHaveLength(Number(defaultData.at(-1)));
    }
    await client.create('/calm/100%/lock-0000000001', { parents: true });
    kept(recipes.schedule(client, '/hangs', { everyMs: 1000 }, untilAborted));
    await expect.poll(async () => (await recipes.readSchedule(client, '/hangs'))?.running).toBeDefined();
    await catchUp();
    const failure = new Error('no ftp://shop:sesame@host/');
    kept(recipes.schedule(client, '/fails', { everyMs: 1000 }, () => Promise.reject(failure)));
    // The key's znode stays empty, as if its owner had given it up.
    await client.create('/tenants', { data: '{"shards":1}' });
    await client.create(`/tenants/members/${crypto.randomUUID()}_1_2-${'0'.repeat(12)}_web-1`, { parents: true });

    const page = await openPage(`${url}#/recipes?filter=import/users`);
    const [attention, entries] = [attentionOf(page), attentionOf(page).locator('li')];
    await shows(page.locator('article h2'), /^\/locks\/import\/users$/);
    await shows(attention, /^Needs attention 7 .*\/tenants/);
    await attention.getByText('1 more').click();
    for (const text of [
      '/stuck One job waits, and no worker is up.',
      /\/slow One job failed (19|20) min/,
      /\/slow The job “export-7” has been running for (19|20) min .* The latest jobs took at most/,
      /\/locks\/import\/users One process waits behind web-1, and the line has not moved for at least (19|20) min/,
      /\/hangs The current run has lasted (19|20) min .* It holds up the next one/,
      /\/fails .*Failed \d+ s ago: no ftp:\/\/shop:••••••@host/,
      '/tenants Two keys have no owner.',
    ])
      await shows(entries, text);
    await page.getByRole('searchbox').fill('');
    await shows(card(page, '/calm/100%'), 'Holder');
    await shows(card(page, '/stuck'), /Waiting jobs now Workers none One job waits, and no worker is up/);
    expect(await page.content()).not.toMatch(/sesame|Last run never|Nobody just now/);
    await checkAccessibility(page, 'attention');
    await attention.getByRole('link', { name: 'export-7' }).click();
    await shows(page.locator('.entries tbody tr'), /^export-7 .* Running for (19|20) min/);
  });

  it('says in one line that all is well, and lists the troubles of another ensemble', async () => {
    const [first, second] = [await startAll(), await startAll()];
    const ensembles = [first, second].map(({ server: { connectString } }, index) => ({
      name: `site-${index}`,
      connectString,
    }));
    const page = await openPage(kept(await startConsole({ ensembles })).url);
    await shows(attentionOf(page), /^ ?Nothing needs attention\.$/);
    const queue = queueAt(second.client, '/mail');
    queue.work(() => Promise.reject(new Error('refused')), { attempts: 1 });
    await queue.add(1, { id: 'welcome' });
    await shows(attentionOf(page), '/mail site-1 One job failed');
    await attentionOf(page).getByRole('link').click();
    await shows(page.locator('.entries tbody tr'), /^welcome .*refused/);
  });

  it('names a member while it is down, and admits it when it cannot see all members', async () => {
    const cluster = kept(await TestingCluster.start(3));
    const open = async (connectString: string) =>
      openPage(kept(await startConsole({ ensembles: [{ name: 'test', connectString }] })).url);
    const follower = (cluster.leader % 3) + 1;
    const address = cluster.connectString.split(',')[follower - 1];
    await shows(attentionOf(await open(address)), /in the recipes that the console sees\. .*cannot tell whether all/);
    const page = await open(cluster.connectString);
    await shows(attentionOf(page), /^ ?Nothing needs attention\.$/);
    await cluster.kill(follower);
    await shows(attentionOf(page), new RegExp(`^Needs attention 2 .*${address} is unreachable.*only 1 of 2 followers`));
    await checkAccessibility(page, 'member-down');
    await attentionOf(page).getByRole('link').first().click();
    await shows(card(page, address), 'unreachable');
    await page.goBack();
    await cluster.restart(follower);
    await shows(attentionOf(page), /^ ?Nothing needs attention\.$/);
  });

  it("takes back the alarm when it learns that its clock is ahead of the servers'", async () => {
    const { client, url } = await startInThePast();
    kept(recipes.schedule(client, '/sweep', { everyMs: 1000 }, ignore));
    const page = await openPage(url);
    await shows(attentionOf(page), /Nothing needs attention\. The console's clock is about (19|20) min .*ahead of/);
  });

  it('shows the name of a lock in the history, and a label and a scale on each chart', async () => {
    const { client, url } = await startAll({ roots: ['/locks'] });
    await queueAt(client, '/mail').addBulk([{ data: 1 }, { data: 2 }, { data: 3 }]);
    const page = await openPage(url);
    await shows(card(page, '/mail').locator('figure'), /^3 0 −\d+ s Waiting jobs now$/);
    recipes.lockManager(client, '/locks').request('import/users', untilAborted).catch(ignore);
    await shows(card(page, '/locks/import/users'), 'Holder');
    await visit(page, 'history?filter=import/users');
    await shows(page.getByRole('table', { name: 'Changes' }), 'holds the lock /locks/import/users');
    await shows(page.locator('figure'), /^(?:[\d,]+ 0 [\d:]+ (Requests|Writes|Changes) a second [\d:]+ ?){3}$/);
  });
});

describe.skipIf(hasNoBrowser)('the page', () => {
  it('of a job queue shows workers, limits, progress and schedules, cancels jobs and cleans up', async () => {
    const { client, url, catchUp } = await startInThePast({ allowsWrites: true });
    const queue = queueAt(client, '/videos');
    await queue.configure({ concurrency: 4, rate: { max: 100, perMs: 1000 }, perKey: { concurrency: 2, fair: true } });
    await queue.setSchedule('digest', { cron: '0 0 1 1 *', timeZone: 'Asia/Tokyo' }, { apiKey: 'sesame' });
    queue.work(async (job) => {
      if (job.data !== 'hang') return;
      await job.progress({ percent: 40, token: 'sesame' });
      await untilAborted(job);
    });
    await (await queue.add('quick', { id: 'teaser' })).result();
    await catchUp();
    await queue.add('hang', { id: 'intro' });
    await queue.add('quick', { id: 'outro' });
    const page = await openPage(`${url}#/recipe?path=/videos&state=running`);
    const [rows, tabs] = [page.locator('.entries tbody tr'), page.locator('.choices')];
    const openTab = (name: string) => tabs.getByRole('link', { name }).click();
    await shows(
      card(page, '/videos'),
      'Workers 1 Limits 4 at once, 100 starts in 1 s Limits per key 2 at once, keys take turns',
    );
    await shows(rows, /^intro .* Progress \{"percent":40,"token":"••••••"\} Running for \d+ s Started [\d-]+ [\d:]+ /);
    await checkAccessibility(page, 'running');
    await openTab('Workers');
    await shows(rows, /^\S+:\d+ Id \S+ One running job Started (19|20) min/);
    await openTab('Schedules');
    await shows(rows, /^digest Cron 0 0 1 1 \* Time zone Asia\/Tokyo \{"apiKey":"••••••"\} Due in /);
    await checkAccessibility(page, 'stored-schedules');
    await page.getByRole('link', { name: 'Show its job' }).click();
    await shows(rows, /delayed Schedule digest/);

    await openTab('Waiting');
    await press(rows.filter({ hasText: 'outro' }), 'Cancel job');
    await confirm(page, 'The job “outro” does not run', 'Cancel job');
    await openTab('Running');
    await press(rows.filter({ hasText: 'intro' }), 'Cancel job');
    await confirm(page, 'The signal of the job “intro” fires', 'Cancel job');
    await expect(queue.result('intro')).rejects.toThrow(/cancel/);
    await shows(tabs, 'Failed 2');
    expect(await card(page, '/videos').textContent()).not.toContain('jobs failed');

    await openTab('Done');
    await shows(rows, /^teaser .* Took \d+ ms Started [\d-]+ [\d:]+ /);
    await press(page, 'Clean up');
    await shows(page.locator('dialog'), 'This removes all done jobs from /videos');
    await page.getByLabel('Which jobs').selectOption('Older than an hour');
    await shows(page.locator('dialog'), 'over 1 h ago');
    await checkAccessibility(page, 'clean-up');
    await confirm(page, 'that ended over 1 h ago', 'Clean up');
    expect(await queue.counts()).toMatchObject({ done: 1, failed: 2 });
    await press(page, 'Clean up');
    await confirm(page, 'all done jobs from', 'Clean up');
    expect(await queue.counts()).toMatchObject({ done: 0, failed: 2 });
    await shows(page.locator('main'), /Removed the done jobs in the console.*Job “intro” cancelled in the console/);
  });

  it('of a schedule shows its runs, and runs, pauses and resumes it, also without an instance', async () => {
    const { client, url } = await startAll({ allowsWrites: true });
    client.on('error', ignore);
    const options = { cron: '@yearly', id: 'web-1', attempts: 1 };
    const instance = kept(recipes.schedule(client, '/report', options, () => Promise.reject(new Error('no database'))));
    const page = await openPage(`${url}#/recipe?path=/report`);
    const isPaused = async () => (await recipes.readSchedule(client, '/report'))?.isPaused;
    await shows(page.locator('main'), 'No run is recorded yet');
    await press(page, 'Run now');
    await confirm(page, '/report runs once', 'Run now');
    await shows(page.getByRole('table', { name: 'Last runs' }), /by hand 1 failed no database .* web-1$/);
    await shows(card(page, '/report'), /Last run failed .* Run by web-1 .* Failed \d+ s ago: no database/);
    await shows(page.getByRole('table', { name: 'Changes' }), /^(?!.*(Created|Deleted)).*Run requested in the console/);
    await checkAccessibility(page, 'failing-schedule');
    await press(page, 'Pause');
    await confirm(page, 'No instance starts a run', 'Pause');
    expect(await isPaused()).toBe(true);
    await instance.close();
    await client.delete('/report', { quietly: true });
    await press(page, 'Resume');
    await confirm(page, 'the latest one starts now', 'Resume');
    expect(await isPaused()).toBe(false);
  });
});

describe('the back end', () => {
  const action = (path: string, name: string, id = '', state = '') => ({
    edit: { kind: 'action', path, name, id, state },
  });

  it('reads recipes off the screen at most every five seconds, and ten a second together', async () => {
    const { client, url } = await startAll();
    for (let index = 0; index < 70; index++) await queueAt(client, `/jobs/${index}`).pause();
    const readAt: number[] = [];
    const { counts } = recipes.JobQueue.prototype;
    vi.spyOn(recipes.JobQueue.prototype, 'counts').mockImplementation(function (this: recipes.JobQueue, options) {
      if (this.path === '/jobs/69') readAt.push(performance.now());
      return counts.call(this, options);
    });
    onTestFinished(() => void vi.restoreAllMocks());
    const caller = new Caller(url);
    await expect.poll(() => caller.poll(CARDS).then(() => readAt.length)).toBe(2);
    expect(readAt[1] - readAt[0]).toBeGreaterThanOrEqual(7000);
    expect((await caller.poll(CARDS))?.attention).toMatchObject({ total: 0, unreadable: 0, isChecking: false });
  });

  it('refuses wrong actions, and says so if a clean-up may not remove every job', async () => {
    const { client, url } = await startAll({ allowsWrites: true });
    const queue = queueAt(client, '/mail');
    await queue.add(1, { id: 'a' });
    await queue.cancel('a');
    kept(recipes.schedule(client, '/report', { cron: '@yearly' }, ignore));
    await expect.poll(async () => (await recipes.readSchedule(client, '/report'))?.cron).toBeDefined();
    await client.setACL('/mail/jobs', [{ ...OPEN_ACL[0], perms: Permission.READ }]);
    const caller = new Caller(url);
    await expect.poll(async () => (await caller.poll())?.isConnected).toBe(true);
    for (const [body, message] of [
      [action('/mail', 'cancel', 'a', 'failed'), "409 A failed job can't be cancelled"],
      [action('/mail', 'retry-all'), 'no failed jobs but cancelled ones'],
      [action('/mail', 'clean-up', '', 'waiting'), '400 Only done and failed jobs'],
      [action('/mail', 'clean-up', '-1', 'done'), '400 The id of a clean-up'],
      [action('/mail', 'clean-up', '', 'failed'), 'Changed no jobs, but not all'],
      [action('/report', 'constructor'), '400 The actions of a schedule'],
    ] as const)
      await expect(caller.write(body)).rejects.toThrow(message);
    expect(await queue.counts()).toMatchObject({ failed: 1 });
  });
});
