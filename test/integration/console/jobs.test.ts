/** Job queues: the page and each action in a browser, and the guards and costs without one. */
// @module-tag long
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { type CuratorFramework, connect, OPEN_ACL, Permission } from 'zookeeper-client-ts';
import { JobQueue, UnrecoverableError } from 'zookeeper-recipes-ts';
import { checkAccessibility, folder, shoot } from '../../support/console/appearance.fixture.ts';
import { card, hasNoBrowser, openPage, press, shows, visit } from '../../support/console/browser.fixture.ts';
import { Caller, kept, startAll } from '../../support/console/console.fixture.ts';

const PATH = '/shop/jobs/mail';
const MARKUP = '<img src=x onerror=alert(1)>';

/** Two jobs are done, three have failed, two are delayed, and 30 wait. No worker is left. */
async function fill(client: CuratorFramework, path = PATH) {
  const queue = kept(new JobQueue<Record<string, string>>(client, path));
  queue.on('error', () => undefined);
  const stop = queue.work(({ data }) => {
    const cause = Object.assign(new Error('refused'), { code: 'EENVELOPE' });
    if (data.to?.endsWith('.invalid')) throw new UnrecoverableError(`550 no such mailbox: ${data.to}`, { cause });
    return { messageId: 'm-4711' };
  });
  for (const name of ['ann', 'bob', 'cem.invalid', 'dee.invalid', 'eva.invalid']) {
    const data = {
      to: name.includes('.') ? name.replace('.', '@example.') : `${name}@example.com`,
      template: 'welcome',
    };
    await (await queue.add(data, { id: `welcome-${name.slice(0, 3)}` })).result().catch(() => undefined);
  }
  await stop();
  await queue.add({ to: 'fay@example.com' }, { id: 'reminder-fay', delayMs: 86_400_000, priority: 3, key: 'fay' });
  await queue.add({ text: MARKUP, resetToken: 'sesame' }, { id: `${MARKUP} & ü/#?`, delayMs: 3_600_000 });
  await queue.addBulk(
    Array.from({ length: 30 }, (_, index) => ({ id: `news-${index}`, data: { issue: `${index}` }, priority: index })),
  );
  return queue;
}

async function connected(url: string, path = PATH): Promise<Caller> {
  const caller = new Caller(url);
  await expect.poll(async () => (await caller.poll({ selected: path }))?.selected?.recipe?.details).toBeDefined();
  return caller;
}

const action = (name: string, id = '', state = '', path = PATH) => ({
  edit: { kind: 'action', path, name, id, state },
});
const ACTIONS = [
  action('retry', 'welcome-cem', 'failed'),
  action('retry-all'),
  action('promote', 'reminder-fay', 'delayed'),
  action('remove', 'news-1', 'waiting'),
  action('pause'),
  action('resume'),
];

describe.skipIf(hasNoBrowser)('the page of a job queue', () => {
  it('shows the jobs of each state live, finds one by its id, and has no buttons without --allow-writes', async () => {
    const { client, url } = await startAll();
    const queue = await fill(client);
    const page = await openPage(url);
    const [main, rows] = [page.locator('main'), page.locator('.entries tbody tr')];
    const openTab = (name: string) => page.locator('.choices').getByRole('link', { name }).click();
    await shows(card(page, PATH), 'Job queue Waiting 30 Delayed 2 Dependent 0 Running 0 Failed 3 Done 2');
    await shows(page.locator('.choices'), /^All 1 Job queues 1$/);
    await page.getByRole('link', { name: PATH }).click();
    await shows(
      rows,
      /^welcome-eva Attempts 1 Worker \S+:\d+ \{"to":"eva@example.invalid".* Error UnrecoverableError: 550 no such/,
    );
    await shows(rows.first(), /; caused by Error: refused \(code EENVELOPE\)/);
    await rows.first().getByText('Stack').click();
    await shows(rows.first(), / at .*jobs.test.* caused by Error: refused .* at .* Failed \d+ s ago/);
    await openTab('Done');
    await shows(rows, /^welcome-bob .* Result \{"messageId":"m-4711"\} Done \d+ s ago/);
    await openTab('Waiting');
    await shows(rows, /^news-0 .* news-24 (?!.*news)/);
    await page.getByRole('link', { name: 'Next' }).click();
    await shows(rows, /^news-25 /);
    await openTab('Delayed');
    await shows(rows, `${MARKUP} & ü/#? {"text":"${MARKUP}","resetToken":"••••••"} Due in 59 min`);
    await shows(rows, /reminder-fay Priority 3 Key fay .* Due in 23 h 59 min/);
    expect(await main.locator('img').count()).toBe(0);
    await rows.first().getByRole('link').click();
    await press(page, 'Show secrets');
    await shows(rows, /#\? delayed \{ "text": .* "resetToken": "sesame" \}/);
    await page.getByRole('searchbox').fill('welcome-cem');
    await press(page, 'Find');
    await shows(rows, /^welcome-cem failed .* at /);
    expect(await main.getByRole('button').allInnerTexts()).toEqual(['Find']);
    await page.getByRole('searchbox').fill('nobody');
    await press(page, 'Find');
    await shows(main, 'No job has the id “nobody”');

    await openTab('Running');
    await shows(main, 'No running jobs');
    let finish = (): void => undefined;
    const finished = new Promise<void>((resolve) => (finish = resolve));
    onTestFinished(finish);
    queue.work(() => finished);
    await shows(rows, /^news-\d+ Attempt 1 Worker \S+:\d+ /);
    finish();
    await shows(page.locator('.choices'), 'Waiting 0 Delayed 2 Dependent 0 Running 0 Failed 3 Done 32');
  });

  it('retries, runs, removes, pauses and resumes, each after a confirmation and with a line in the history', async () => {
    const { client, url } = await startAll({ allowsWrites: true });
    const queue = await fill(client);
    const page = await openPage(`${url}#/recipe?path=${PATH}`, { reducedMotion: 'reduce' });
    const [main, dialog, tabs] = [page.locator('main'), page.locator('dialog'), page.locator('.choices')];
    const row = (id: string) => page.locator('.entries tbody tr').filter({ hasText: id });
    const stateOf = async (id: string) => (await queue.getJob(id))?.state;
    const confirm = async (effect: string, verb: string) => {
      await shows(dialog, effect);
      await press(dialog, verb);
      await dialog.waitFor({ state: 'detached' });
    };
    await shows(row('welcome-cem'), '550 no such mailbox');
    if (folder) await sleep(3000);
    await shoot(page, 'jobs');
    await checkAccessibility(page, 'jobs');
    await press(row('welcome-cem'), 'Retry');
    await shows(dialog, 'runs again');
    await checkAccessibility(page, 'job-confirmation');
    await press(dialog, 'Cancel');
    expect(await stateOf('welcome-cem')).toBe('failed');
    await press(row('welcome-cem'), 'Retry');
    await confirm('The failed job “welcome-cem” runs again', 'Retry');
    expect(await stateOf('welcome-cem')).toBe('waiting');
    await shows(tabs, 'Failed 2');

    await press(page, 'Pause');
    await confirm('No worker starts a job', 'Pause');
    expect(await queue.isPaused()).toBe(true);
    await shows(card(page, PATH), 'paused');
    await row('welcome-dee').getByRole('link').click();
    await shows(row('welcome-dee'), 'welcome-dee failed');
    await checkAccessibility(page, 'job');
    await page.getByRole('link', { name: 'Back to the list' }).click();
    await press(page, 'Retry all');
    await confirm('two failed jobs', 'Retry all');
    await shows(main, /Waiting 33 .*No failed jobs/);
    await press(page, 'Resume');
    await confirm('It has 33 waiting jobs', 'Resume');
    expect(await queue.isPaused()).toBe(false);

    await visit(page, `recipe?path=${PATH}&state=delayed`);
    await press(row('reminder-fay'), 'Run now');
    await confirm('may run now', 'Run now');
    expect(await stateOf('reminder-fay')).toBe('waiting');
    await press(row('onerror'), 'Remove');
    await shows(dialog, `This removes the delayed job “${MARKUP}`);
    await queue.promote(`${MARKUP} & ü/#?`);
    await press(dialog, 'Remove');
    await shows(dialog, 'is waiting now. Nothing was written.');
    await press(dialog, 'Cancel');
    await visit(page, `recipe?path=${PATH}&state=done`);
    await press(row('welcome-ann'), 'Remove');
    await confirm('Its outcome is lost', 'Remove');
    expect(await stateOf('welcome-ann')).toBeUndefined();
    await visit(page, 'history');
    for (const text of [
      'Job “welcome-cem” retried',
      'Paused',
      'Retried two failed jobs',
      'Resumed',
      'Job “reminder-fay” made due',
      'Job “welcome-ann” removed',
    ])
      await shows(main, `${text} in the console ${PATH} a local user`);
  });

  it('links a dependent job to its inputs, shows when it expires, and cancels, finds and removes such jobs', async () => {
    const { client, url } = await startAll({ allowsWrites: true });
    const [pages, books] = [kept(new JobQueue(client, '/pages')), kept(new JobQueue(client, '/books'))];
    const ids = [`${MARKUP} & ü/#?`, 'page-1', 'page-2', 'page-3', 'page-4'];
    const after = await pages.addBulk(ids.map((id) => ({ id, data: 1 })));
    await books.add(1, { id: 'book', after, expiresAt: new Date(Date.now() + 3_600_000) });
    await books.add(1, { id: 'shelf', after: ['book'], delayMs: 7_200_000 });
    await books.add(1, { id: 'poster', after: after.slice(1, 2) });
    const page = await openPage(`${url}#/recipe?path=/books`, { reducedMotion: 'reduce' });
    const [rows, dialog, tabs] = [page.locator('.entries tbody tr'), page.locator('dialog'), page.locator('.choices')];
    const confirm = async (effect: string, verb: string) => {
      await shows(dialog, effect);
      await press(dialog, verb);
      await dialog.waitFor({ state: 'detached' });
    };
    await shows(tabs, 'Dependent 3');
    await shows(rows, `book 1 Waits for five jobs ${ids[0]} in /pages page-1 in /pages page-2 in /pages and 2 more`);
    await shows(rows, /Expires in 59 min.* shelf 1 Waits for one job book Due in 1 h 59 min/);
    expect(await page.locator('main img').count()).toBe(0);
    await checkAccessibility(page, 'dependent-jobs');
    await page.getByRole('link', { name: 'and 2 more' }).click();
    await shows(rows, /^book dependent .* page-4 in \/pages Expires/);
    await rows.getByRole('link', { name: 'onerror' }).click();
    await shows(rows, `${ids[0]} waiting`);

    await visit(page, 'recipe?path=/books&state=dependent');
    await shows(rows, /^book 1 /);
    await press(rows.first(), 'Cancel job');
    await confirm('Any job that waits for it fails.', 'Cancel job');
    await shows(tabs, 'Dependent 1 Running 0 Failed 2');
    await visit(page, 'recipe?path=/books&id=shelf');
    await shows(rows, 'the job book of /books, was cancelled');
    await press(rows, 'Retry');
    await shows(dialog, 'Retry its failed inputs first');
    await press(dialog, 'Cancel');

    await visit(page, 'recipe?path=/books&state=dependent');
    await page.getByRole('textbox').fill('poster');
    await press(page, 'Search');
    await shows(page.locator('.job-groups'), '1 All dependent matches');
    await press(page.locator('.job-groups'), 'Remove');
    await confirm('This removes one dependent job', 'Remove');
    expect(await books.counts()).toMatchObject({ dependent: 0, failed: 2 });
  });
});

describe('an action on jobs', () => {
  it('is refused without the token, the login, or --allow-writes', async () => {
    for (const [options, usesToken, status] of [
      [{ allowsWrites: true }, false, '401'],
      [{ allowsWrites: true, password: 'sesame' }, true, '401'],
      [{}, true, '403'],
    ] as const) {
      const { client, url } = await startAll(options);
      const queue = await fill(client);
      const caller = status === '403' ? await connected(url) : new Caller(usesToken ? url : url.replace(/\?.*/, ''));
      for (const body of ACTIONS)
        for (const call of ['plan', 'write']) await expect(caller.call(call, body)).rejects.toThrow(status);
      expect([await queue.counts(), await queue.isPaused()]).toMatchObject([
        { waiting: 30, delayed: 2, failed: 3 },
        false,
      ]);
    }
  });

  it('is refused for a wrong name, id, state or path, and creates no queue', async () => {
    const { client, url } = await startAll({ allowsWrites: true });
    await fill(client);
    const caller = await connected(url);
    for (const [body, message] of [
      [action('constructor'), '400 The actions of a job queue are'],
      [action('retry', 'nobody', 'failed'), '409 The job “nobody” is gone now'],
      [action('retry', 'news-1', 'waiting'), "409 A waiting job can't be retried"],
      [action('remove', '', 'done'), 'it has 0 characters'],
      [action('pause', '', '', '/shop'), '409 /shop is no recipe with actions'],
      [action('pause', '', '', '/other'), '409 /other is no recipe with actions'],
    ] as const)
      await expect(caller.call('write', body)).rejects.toThrow(message);
    expect(await client.checkExists('/other')).toBeUndefined();
  });

  it('is carried out on a queue with limits and a stored schedule, which keeps both', async () => {
    const { client, url } = await startAll({ allowsWrites: true });
    const queue = await fill(client);
    const limits = { concurrency: 2, perKey: { concurrency: 2 } };
    await queue.configure(limits);
    await queue.setSchedule('digest', { everyMs: 1e13 }, { to: 'all' });
    const [{ jobId }] = await queue.getSchedules();
    const caller = await connected(url);
    const shown = async () =>
      (await caller.poll({ selected: PATH, contents: { state: 'delayed', id: '', from: 0 } }))?.selected;
    await expect.poll(shown).toMatchObject({
      recipe: { details: { isPaused: false, counts: { waiting: 30, delayed: 3, failed: 3 } } },
      contents: { value: { jobs: [{}, { id: 'reminder-fay' }, { id: jobId }] } },
    });

    for (const body of [...ACTIONS.slice(0, -1), action('remove', jobId, 'delayed')]) await caller.write(body);
    await expect.poll(shown).toMatchObject({
      recipe: { details: { isPaused: true, counts: { waiting: 33, delayed: 2, failed: 0 } } },
    });
    await caller.call('write', action('resume'));
    expect([await queue.isPaused(), await queue.getLimits()]).toEqual([false, limits]);
    // Removing the job has skipped one tick.
    expect(await queue.getSchedules()).toMatchObject([{ name: 'digest', tick: new Date(2e13) }]);
  });

  it("gives new znodes the ACL of the queue, and needs the visitor's own permissions", async () => {
    const { server, url } = await startAll({ allowsWrites: true });
    const authorization = [{ scheme: 'digest', auth: 'ops:pw' }];
    const acl = [
      { perms: Permission.ALL, id: { scheme: 'auth', id: '' } },
      { ...OPEN_ACL[0], perms: Permission.READ },
    ];
    const aclProvider = { getDefaultAcl: () => acl, getAclForPath: () => undefined };
    const owner = kept(await connect(server.connectString, { authorization, aclProvider }));
    await fill(owner);
    const caller = await connected(url);
    for (const body of ACTIONS) await expect(caller.call('write', body)).rejects.toThrow('403');
    await caller.call('sign-in', { scheme: 'digest', username: 'ops', password: 'pw' });
    await expect.poll(async () => (await caller.poll())?.isConnected).toBe(true);
    for (const body of ACTIONS) await caller.write(body);
    const expected = (await owner.getACL(PATH)).acl;
    for (const paths = [PATH]; paths.length > 0;) {
      const path = paths.pop() ?? '';
      expect((await owner.getACL(path)).acl, path).toEqual(expected);
      for (const name of await owner.getChildren(path)) paths.push(`${path}/${name}`);
    }
  });
});

describe('the console', () => {
  it('lists a long queue rarely and on request, counts it every second, and writes nothing meanwhile', async () => {
    const { client, url } = await startAll();
    await fill(client);
    const counts = vi
      .spyOn(JobQueue.prototype, 'counts')
      .mockResolvedValue({ waiting: 1e6, delayed: 0, dependent: 0, running: 0, failed: 0, done: 0 });
    const getJobs = vi.spyOn(JobQueue.prototype, 'getJobs');
    onTestFinished(() => void vi.restoreAllMocks());
    const caller = await connected(url);
    const zxid = async () => (await client.setData('/shop', '')).mzxid;
    const before = await zxid();
    const poll = (refreshes: number) =>
      caller.poll({ selected: PATH, contents: { state: 'waiting', id: '', from: 0 }, refreshes });
    await expect.poll(() => poll(0).then(() => counts.mock.calls.length)).toBeGreaterThan(4);
    expect(getJobs).toHaveBeenCalledTimes(1);
    expect((await poll(0))?.selected?.contents?.pauseMs).toBeGreaterThanOrEqual(50_000);
    await expect.poll(() => poll(1).then(() => getJobs.mock.calls.length)).toBe(2);
    expect(await zxid()).toBe(before + 1n);
  });

  it('sends only the first of 10,000 inputs, reads such jobs less often, and removes one', async () => {
    const { client, url } = await startAll({ allowsWrites: true });
    const queue = kept(new JobQueue(client, PATH));
    const after = await queue.addBulk(Array.from({ length: 10_000 }, (_, data) => ({ data })));
    await queue.add(0, { id: 'sum', after });
    const caller = await connected(url);
    for (const [id, length] of Object.entries({ '': 3, sum: 100 })) {
      const first = after.slice(0, length).map(({ id }) => ({ queue: PATH, id }));
      await expect
        .poll(
          async () => (await caller.poll({ selected: PATH, contents: { state: 'dependent', id, from: 0 } }))?.selected,
        )
        .toMatchObject({
          contents: {
            pauseMs: expect.toSatisfy((ms) => ms >= 500),
            value: { jobs: [{ id: 'sum', waitsFor: { first, count: 10_000 } }] },
          },
        });
    }
    const edit = { kind: 'create', path: `${PATH}/layout-3/countdowns/x`, base64: '' };
    expect((await caller.call('plan', { edit })).effects).toContainEqual(
      expect.stringContaining('this is a job queue'),
    );
    await caller.write(action('remove', 'sum', 'dependent'));
    expect(await queue.getJob('sum')).toBeUndefined();
  });

  it('enters a job queue neither in a search nor for an open folder, and warns of an edit inside it', async () => {
    const { client, url } = await startAll({ allowsWrites: true, roots: ['/shop'] });
    await fill(client);
    const inner = await client.create(`${PATH}/keys/lock-0000000001`);
    const caller = await connected(url);
    await caller.call('search', { path: '/shop', text: 'news' });
    await expect
      .poll(() => caller.poll({ open: [PATH, `${PATH}/keys`] }))
      .toMatchObject({
        search: { state: 'done', matching: 0, sealed: 1, visited: 5, total: 5 },
        recipes: { isLoading: false, counts: { 'job-queue': 1, lock: 0 } },
      });
    const { effects } = await caller.call('plan', { edit: { kind: 'create', path: `${inner}/x`, base64: '' } });
    expect(effects).toEqual([expect.any(String), expect.stringContaining(`${PATH}: this is a job queue`)]);
  });
});
