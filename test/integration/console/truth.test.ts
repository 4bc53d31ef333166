/** The page says what happens, also when other clients, the network or the user get in the way. */
// @module-tag long
import { setTimeout as sleep } from 'node:timers/promises';
import type { Page } from 'playwright-core';
import { describe, expect, it, onTestFinished } from 'vitest';
import { type CuratorFramework, connect } from 'zookeeper-client-ts';
import { InterProcessMutex, JobQueue } from 'zookeeper-recipes-ts';
import { CONFLICT_STATUS } from '../../../console/src/api.ts';
import { card, hasNoBrowser, openPage, press, shows, visit } from '../../support/console/browser.fixture.ts';
import { createMany, kept, startAll } from '../../support/console/console.fixture.ts';

const AGAIN = 'confirm again';
const JOBS = 'recipe?path=/mail&state=failed';

async function open(view: string, prepare: (client: CuratorFramework) => Promise<unknown>) {
  const { client, server, url } = await startAll({ allowsWrites: true });
  await prepare(client);
  const page = await openPage(`${url}#/${view}`);
  return { client, server, page, main: page.locator('main'), dialog: page.locator('dialog') };
}

const leaf = (client: CuratorFramework) => client.create('/a', { data: 'old' });
const textAt = async (client: CuratorFramework, path: string) => String((await client.getData(path)).data);

/** Adds jobs that fail, and returns the number of all failed ones. */
async function fail(client: CuratorFramework, count: number, message = 'no'): Promise<number> {
  await using queue = new JobQueue(client, '/mail');
  queue.on('error', () => undefined);
  const { failed } = await queue.counts();
  if (count === 0) return failed;
  queue.work(() => Promise.reject(new Error(message)), { attempts: 1, concurrency: 10 });
  await queue.addBulk(Array.from({ length: count }, (_, data) => ({ data, id: `job-${failed + data}` })));
  await expect.poll(() => queue.counts()).toMatchObject({ failed: failed + count });
  return failed + count;
}

async function draft(page: Page, text: string): Promise<void> {
  await press(page, 'Edit');
  await page.locator('dialog textarea').fill(text);
  await press(page, 'Review');
  await shows(page.locator('dialog'), 'This replaces');
}

async function finish(page: Page, verb: string): Promise<void> {
  await press(page.locator('dialog'), verb);
  await page.locator('dialog').waitFor({ state: 'detached' });
}

const focused = (page: Page): Promise<string> =>
  page.evaluate('document.activeElement === document.body ? "nothing" : document.activeElement.innerText');

describe.skipIf(hasNoBrowser)('a write that would reach more than was shown', () => {
  it('is asked again: a delete, after a new child, a replaced child and new data', async () => {
    const { client, page, dialog } = await open('tree?path=/a', leaf);
    await press(page, 'Delete');
    await shows(dialog, 'This deletes /a.');
    const isAskedAgain = async (effect: string) => {
      await Promise.all([page.waitForResponse('**/api/write'), press(dialog, 'Delete')]);
      await shows(dialog, new RegExp(`${AGAIN}.*${effect}`));
      expect(await client.checkExists('/a')).toBeDefined();
    };
    await client.setData('/a', 'new');
    await isAskedAgain('This deletes /a\\.');
    await client.create('/a/b');
    await isAskedAgain('and one znode below it');
    await client.transaction([client.op.delete('/a/b'), client.op.create('/a/c')]);
    await isAskedAgain('and one znode below it');
    // A busy counter must not stay for ever.
    await client.setData('/a', 'newer');
    await finish(page, 'Delete');
    expect(await client.checkExists('/a')).toBeUndefined();
  });

  it.each(['Clean up', 'Retry all'])(
    'is asked again: %s, which then leaves the jobs that ended later',
    async (verb) => {
      const { client, page, dialog } = await open(JOBS, (each) => fail(each, 1));
      await press(page, verb);
      await shows(dialog, 'one failed job');
      await fail(client, 2);
      await press(dialog, verb);
      await shows(dialog, new RegExp(`${AGAIN}.*three failed jobs`));
      expect(await fail(client, 1)).toBe(4);
      await finish(page, verb);
      await using queue = new JobQueue(client, '/mail');
      expect(await queue.getJobs('failed')).toMatchObject([{ id: 'job-3' }]);
    },
  );

  it('is asked again: an import that overwrites', async () => {
    const { client, page, dialog } = await open('tree?path=/a', leaf);
    await press(page, 'Export');
    const [download] = await Promise.all([page.waitForEvent('download'), dialog.getByRole('link').click()]);
    await finish(page, 'Close');
    await press(page, 'Import');
    await dialog.getByLabel('Exported file').setInputFiles(await download.path());
    await dialog.getByLabel('Path').fill(' /copy ');
    await dialog.getByLabel('Overwrite').check();
    await press(dialog, 'Review');
    await shows(dialog, 'This creates one znode at /copy,');
    await client.create('/copy', { data: 'theirs' });
    await press(dialog, 'Import');
    await shows(dialog, new RegExp(`${AGAIN}.*overwrites the data of one existing znode`));
    expect(await textAt(client, '/copy')).toBe('theirs');
  });
});

describe.skipIf(hasNoBrowser)('a running delete', () => {
  it.each(['Stop', 'Close', 'Escape'])('ends at %s, and the dialog says how far it got', async (way) => {
    const { client, server, page, dialog } = await open('tree?path=/a', async (each) => {
      await leaf(each);
      await createMany(each, 3000, (index) => `/a/${index}`);
    });
    await press(page, 'Delete');
    const slow = server.every('delete').delayAnswer(500);
    await press(dialog, 'Delete');
    await expect.poll(() => slow.count).toBeGreaterThan(0);
    await (way === 'Escape' ? page.keyboard.press(way) : press(dialog, way));
    await shows(dialog, /Stopped after \d+ of 3001 znodes/);
    const done = Number(/after (\d+)/.exec(await dialog.innerText())?.[1]);
    await sleep(1000);
    expect(await client.getChildren('/a')).toHaveLength(3000 - done);
    await finish(page, 'Cancel');
  });

  it("ends at the browser's Back", async () => {
    const { client, server, page, dialog } = await open('recipes', async (each) => {
      await leaf(each);
      await createMany(each, 3000, (index) => `/a/${index}`);
    });
    await visit(page, 'tree?path=/a');
    await press(page, 'Delete');
    const slow = server.every('delete').delayAnswer(500);
    await press(dialog, 'Delete');
    await expect.poll(() => slow.count).toBeGreaterThan(0);
    const [answer] = await Promise.all([page.waitForResponse('**/api/write'), page.goBack()]);
    expect(await answer.text()).toMatch(/Stopped after \d+ of 3001 znodes/);
    expect(await client.checkExists('/a')).toBeDefined();
  });
});

describe.skipIf(hasNoBrowser)('after the server has hung', () => {
  it.each([5000, 9000])('for %d ms, the first page soon lists old and new failures', async (ms) => {
    const { client, server, page } = await open('recipes', (each) => fail(each, 60));
    const attention = page.getByRole('region', { name: 'Attention' });
    await shows(attention, '60 jobs failed');
    await sleep(2000);
    server.pause();
    await sleep(ms);
    server.resume();
    const texts = new Set<string>();
    const looks = setInterval(() => void attention.innerText().then((text) => texts.add(text), String), 50);
    onTestFinished(() => clearInterval(looks));
    await shows(page.locator('.place'), 'Live');
    await sleep(1000);
    await fail(client, 1);
    await expect.poll(() => attention.innerText(), { timeout: 10_000 }).toContain('61 jobs failed');
    expect([...texts].join()).not.toContain('Nothing needs attention');
  });
});

describe.skipIf(hasNoBrowser)('an edit', () => {
  it('keeps its draft after each conflict, shows the other version, and can go on', async () => {
    const { client, page, dialog } = await open('tree?path=/a', leaf);
    const other = () => dialog.getByLabel('The other version').inputValue();
    await draft(page, 'mine');
    await client.setData('/a', 'theirs');
    await press(dialog, 'Save');
    await shows(dialog, /Your draft is kept.*Nothing was written/);
    await expect.poll(other).toBe('theirs');
    await client.setData('/a', 'theirs again');
    await shows(page.locator('pre'), 'theirs again');
    await press(dialog, 'Review');
    await expect.poll(other).toBe('theirs again');
    await press(dialog, 'Review');
    await finish(page, 'Save');
    expect(await textAt(client, '/a')).toBe('mine');
  });

  it('takes no other version whose secrets are hidden, so that no mask is stored', async () => {
    const { client, page, dialog } = await open('tree?path=/a', leaf);
    await draft(page, 'mine');
    await client.setData('/a', 'password=hunter2');
    await shows(page.locator('pre'), 'password=••••••');
    await press(dialog, 'Save');
    await shows(dialog, /Your draft is kept.*Show the secrets first/);
    expect(await dialog.locator('textarea').count()).toBe(1);
    const [answer] = await Promise.all([page.waitForResponse('**/api/plan'), press(dialog, 'Review')]);
    expect([answer.status(), await dialog.locator('textarea').inputValue()]).toEqual([CONFLICT_STATUS, 'mine']);
  });

  it('keeps its draft, and does not create the znode again that somebody has deleted', async () => {
    const { client, page, dialog } = await open('tree?path=/a', leaf);
    await draft(page, 'mine');
    await client.delete('/a');
    await press(dialog, 'Save');
    await shows(dialog, 'The znode is gone');
    const [answer] = await Promise.all([page.waitForResponse('**/api/plan'), press(dialog, 'Review')]);
    expect([answer.status(), await dialog.locator('textarea').inputValue()]).toEqual([CONFLICT_STATUS, 'mine']);
    await shows(dialog, /Your draft is kept.*New child/);
    expect(await client.checkExists('/a')).toBeUndefined();
  });

  it.each([
    ['the console', false],
    ['the server', false],
    ['the server', true],
  ])('whose answer from %s is lost never says that nothing was written (overwritten: %s)', async (from, isChanged) => {
    const { client, server, page, dialog } = await open('tree?path=/a', leaf);
    await draft(page, 'mine');
    if (from === 'the server') server.next('setData').loseAnswer();
    else await page.route('**/api/write', (route) => route.fetch().then(() => route.abort()), { times: 1 });
    await press(dialog, 'Save');
    await shows(dialog, 'It is not known whether this was written');
    await shows(page.locator('pre'), 'mine');
    if (isChanged) {
      await client.setData('/a', 'theirs');
      await press(dialog, 'Save');
      return shows(dialog, /meanwhile\. Your earlier attempt may have been written\.$/);
    }
    await finish(page, 'Save');
    expect(await client.checkExists('/a')).toMatchObject({ version: 1 });
  });

  it('converts its draft between hex and text, unless bytes would be lost', async () => {
    const { client, page, dialog } = await open('tree?path=/a', leaf);
    const [area, form] = [dialog.locator('textarea'), dialog.getByRole('combobox')];
    await press(page, 'Edit');
    await form.selectOption('hex');
    await expect.poll(() => area.inputValue()).toBe('6f 6c 64');
    await area.fill('00 ff');
    await form.selectOption('lf');
    await shows(dialog, 'they stay hex');
    expect([await area.inputValue(), await form.inputValue()]).toEqual(['00 ff', 'hex']);
    await area.fill('c3 a4 0d 0a');
    await form.selectOption('lf');
    await expect.poll(() => area.inputValue()).toBe('ä\n');
    await press(dialog, 'Review');
    await finish(page, 'Save');
    expect(await textAt(client, '/a')).toBe('ä\r\n');
  });
});

describe.skipIf(hasNoBrowser)('the page', () => {
  it.each([1, 4])("shows the end of a holder's name of %d parts, and how to free its lock", async (parts) => {
    const { server, page, main } = await open('recipes', leaf);
    const defaultData = `${'checkout-worker-of-the-shop-in-production-'.repeat(parts)}7d9f8b6c5-x2x9z:4121`;
    await new InterProcessMutex(kept(await connect(server.connectString, { defaultData })), '/lock').acquire();
    await shows(card(page, '/lock'), '-x2x9z:4121');
    const [name, box] = await Promise.all(
      ['bdi', '.who'].map((part) => card(page, '/lock').locator(part).boundingBox()),
    );
    expect(name.x + name.width).toBeLessThanOrEqual(box.x + box.width + 1);
    await page.getByRole('link', { name: '/lock' }).click();
    await shows(main, 'To free the lock, stop or restart the process');
    await page.getByRole('link', { name: 'its znode' }).click();
    await press(page, 'Delete');
    await finish(page, 'Delete');
    await shows(main.getByRole('region', { name: 'Details' }), 'Children 0');
  });

  it('keeps the focus after a dialog and a page turn, also if its button is gone', async () => {
    const { page, main, dialog } = await open(JOBS, (each) => fail(each, 60));
    for (const way of ['Cancel', 'Close', 'Escape']) {
      await press(page, 'Clean up');
      await shows(dialog, 'This removes');
      await (way === 'Escape' ? page.keyboard.press(way) : press(dialog, way));
      await expect.poll(() => focused(page)).toBe('Clean up');
    }
    await page.getByRole('link', { name: 'Next' }).click();
    await shows(main, /job-\d+.*Page 2 of 3/);
    expect(await focused(page)).toBe('Next');
    await page.keyboard.press('Enter');
    await shows(main, /job-\d+.*Page 3 of 3/);
    await page.keyboard.press('Tab');
    expect(await focused(page)).toBe('Previous');
    await press(main.locator('.entries tbody tr').first(), 'Remove');
    await finish(page, 'Remove');
    await expect.poll(() => main.locator('.entries tbody tr').count()).toBe(9);
    expect(await focused(page)).not.toBe('nothing');
  });

  it('trims the spaces of what is pasted into any field', async () => {
    const { client, page, main, dialog } = await open('tree', (each) => fail(each, 1));
    for (const [view, label, text, expected] of [
      ['tree', 'Go to a path', '/mail', 'Job queue'],
      ['recipes', 'Filter by path', 'nobody', 'No recipe matches'],
      ['recipes?filter=nobody', 'Filter by path', '/mail', 'Workers none'],
      [JOBS, 'Find a job by id', 'job-0', /job-0 failed.*Back to the list/],
      [JOBS, 'Search id', 'job-0', 'for “job-0”: one job, one match'],
      ['search', 'Name contains', 'mail', 'for “mail” /mail'],
      ['search?filter=mai', 'Below', '/mail', 'for “mai”'],
    ] as const) {
      await visit(page, 'ensemble');
      await shows(main, 'standalone');
      await visit(page, view);
      await page.getByLabel(label).fill(` ${text}\u00a0 `);
      await page.keyboard.press('Enter');
      await shows(main, expected);
    }
    await visit(page, 'tree');
    await press(page, 'New child');
    await dialog.getByLabel('Name').fill(' b ');
    await press(dialog, 'Review');
    await finish(page, 'Create');
    expect(await client.checkExists('/b')).toBeDefined();
  });

  it("shows a parser's unexpected token, and still hides a real one", async () => {
    const { main } = await open(JOBS, (each) => fail(each, 1, 'unexpected token: <html> for invalid token: hunter2'));
    await shows(main, 'unexpected token: <html> for invalid token: ••••••');
  });

  it.each(['expected', 'illegal', 'unrecognized'])('hides an %s token', async (word) => {
    const { main } = await open(JOBS, (each) => fail(each, 1, `auth failed, ${word} token: hunter2`));
    await shows(main, `${word} token: ••••••`);
  });
});
