/** Large trees. These tests assert states and counts. On a quiet machine, `CONSOLE_TIMES=1` also asserts the times. */
// @module-tag long
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { startConsole } from 'zookeeper-console-ts';
import { LeaderLatch } from 'zookeeper-recipes-ts';
import { card, hasNoBrowser, openPage, press, shows, visit } from '../../support/console/browser.fixture.ts';
import { Caller, createMany, kept, startAll } from '../../support/console/console.fixture.ts';
import { ZkServerProcess } from '../../support/process/zkserver-process.fixture.ts';

const isTimed = process.env.CONSOLE_TIMES === '1';

function measured(what: string, ms: number, msMax: number): void {
  if (!isTimed) return;
  console.log(`${what}: ${Math.round(ms)} ms`);
  expect.soft(ms, what).toBeLessThanOrEqual(msMax);
}

/** For measurements, the server has a process of its own. */
async function start(roots: string[] = []) {
  if (!isTimed) return startAll({ roots });
  const { connectString } = kept(await ZkServerProcess.start());
  const client = kept(await connect(connectString));
  return { client, url: kept(await startConsole({ ensembles: [{ name: 'test', connectString }], roots })).url };
}

const numbered = (index: number) => `n${String(index).padStart(6, '0')}`;

describe.skipIf(hasNoBrowser)('the page', () => {
  it('shows a change of leader among 1,000 recipes', async () => {
    const { client, url } = await start(['/app']);
    await client.create('/app');
    await createMany(client, 999, (index) => `/app/${numbered(index)}`);
    await createMany(client, 2997, (index) => `/app/${numbered(index % 999)}/lock-0000${numbered(index).slice(1)}`);
    const latches = [];
    for (let index = 0; index < (isTimed ? 11 : 2); index++) {
      latches.push(kept(new LeaderLatch(client, '/app/zone', { id: `peer-${index}` }).start()));
      await expect.poll(() => client.getChildren('/app/zone')).toHaveLength(index + 1);
    }
    const page = await openPage(url);
    const firstView = await page.waitForFunction(() => document.querySelector('article') && performance.now());
    measured('the first recipes of 1,000', Number(await firstView.jsonValue()), 1000);
    await shows(page.locator('.choices'), 'All 1,000 Elections 1 Locks 999');
    await shows(card(page, '/app/zone'), 'Leader peer-0');
    const times = [];
    for (const [index, latch] of latches.slice(0, -1).entries()) {
      const startedAt = performance.now();
      await latch.close();
      await shows(card(page, '/app/zone'), `Leader peer-${index + 1}`);
      times.push(performance.now() - startedAt);
    }
    measured('the slowest of ten changes of leader', Math.max(...times), 1000);
    await page.getByRole('link', { name: 'Next' }).click();
    await shows(card(page, '/app/n000059'), '2 waiting');
    await page.getByRole('searchbox').fill('n000998');
    await shows(page.locator('article h2'), /^\/app\/n000998$/);
  });

  it('scrolls through 100,000 children with fewer than 300 rows, and can stop a search of them', async () => {
    const { client, url } = await start();
    await client.create('/wide');
    await createMany(client, 100_000, (index) => `/wide/${numbered(index)}`);
    const page = await openPage(`${url}#/tree?open=/wide`);
    const tree = page.getByRole('tree');
    const firstView = await page.waitForFunction(
      () => document.querySelector('[title="/wide/n000000"]') && performance.now(),
    );
    measured('the first rows of 100,000', Number(await firstView.jsonValue()), 1000);
    const { rowsMax, frameMsMax } = await tree.evaluate(
      async (box, frames) => {
        const nextFrame = () => new Promise<number>(requestAnimationFrame);
        let [rowsMax, frameMsMax, last] = [0, 0, await nextFrame()];
        for (let frame = 0; frame < frames; frame++) {
          // The wheel, with a jump of the scroll bar in every tenth frame.
          box.scrollTop += frame % 10 === 9 ? (10 * box.scrollHeight) / frames : 120;
          const now = await nextFrame();
          frameMsMax = Math.max(frameMsMax, now - last);
          rowsMax = Math.max(rowsMax, document.querySelectorAll('[role=treeitem]').length);
          last = now;
        }
        return { rowsMax, frameMsMax };
      },
      isTimed ? 600 : 60,
    );
    expect(rowsMax).toBeGreaterThan(20);
    expect(rowsMax).toBeLessThan(300);
    measured(`the longest frame, with at most ${rowsMax} rows`, frameMsMax, 100);
    await shows(tree, 'n099999 zookeeper');
    await visit(page, 'tree?path=/wide/n054321');
    await shows(tree, 'n054320 n054321 n054322');
    await tree.press('End');
    await shows(page.locator('[aria-selected=true]'), 'zookeeper');
    await visit(page, 'search?filter=N07777&path=/wide');
    await press(page, 'Search');
    await shows(page.locator('main'), /Searching \/wide: [\d,]+ of 100,001 znodes.*10 matches/);
    await press(page, 'Stop');
    await shows(page.locator('main'), 'Stopped searching');
    await visit(page, 'recipes?open=/wide');
    await shows(page.locator('main'), '/wide: only 2,000 of its children are examined');
  });

  if (process.env.CONSOLE_MILLION === '1') {
    it('browses and searches a million znodes', { timeout: 1_800_000 }, async () => {
      const { client, url } = await start();
      await createMany(client, 1000, (index) => `/${numbered(index)}`);
      await createMany(client, 1_000_000, (index) => `/${numbered(index % 1000)}/${numbered(index)}`);
      await client.setData('/n000999/n999999', 'needle');
      const page = await openPage(`${url}#/tree?path=/n000999/n999999`);
      await shows(page.locator('pre'), 'needle');
      await visit(page, 'search?filter=needle&kind=data');
      await press(page, 'Search');
      const startedAt = performance.now();
      await page.getByText('Searched /:').waitFor({ timeout: 0 });
      console.log(`a search of a million znodes: ${Math.round((performance.now() - startedAt) / 1000)} s`);
      await shows(page.locator('main'), /1,001,004 znodes.*One match for “needle” \/n000999\/n999999/);
    });
  }
});

if (isTimed) {
  it('the console leaves the ensemble within ten seconds after a page has vanished without a word', async () => {
    const { server, url } = await startAll();
    await expect.poll(() => new Caller(url).read('/')).toBe('');
    const startedAt = performance.now();
    while (server.sessions.length > 1) await sleep(20);
    measured('from the last poll to the end of the session', performance.now() - startedAt, 10_000);
  });
}
