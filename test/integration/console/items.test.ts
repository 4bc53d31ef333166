/** The pages of Curator's queues and of schedules, in a browser. */
// @module-tag long
import { gzipSync } from 'node:zlib';
import { describe, expect, it, onTestFinished } from 'vitest';
import { connect, OPEN_ACL, Permission } from 'zookeeper-client-ts';
import * as recipes from 'zookeeper-recipes-ts';
import { checkAccessibility } from '../../support/console/appearance.fixture.ts';
import { card, hasNoBrowser, openPage, press, shows, visit } from '../../support/console/browser.fixture.ts';
import { createMany, kept, startAll } from '../../support/console/console.fixture.ts';

const serializer = recipes.json();
const MARKUP = '<img src=x onerror=alert(1)>';

describe.skipIf(hasNoBrowser)('the page', () => {
  it('finds the queues of a namespace beside a wide folder, and lists their items in the order of delivery', async () => {
    const { client, server, url } = await startAll();
    await client.create('/users');
    await createMany(client, 3000, (index) => `/users/${index}`);
    const shop = kept(await connect(server.connectString, { namespace: 'shop' }));
    const later = kept(new recipes.DistributedDelayQueue(shop, '/queues/later', { serializer }));
    await later.put({ to: 'ann' }, Date.now() + 86_400_000);
    await later.put({ to: 'bob' }, Date.now() + 3_600_000);
    const ranked = kept(new recipes.DistributedPriorityQueue(shop, '/queues/ranked', { serializer }));
    for (let priority = 27; priority >= -2; priority--) await ranked.put(`job ${priority}`, priority);
    const named = kept(new recipes.DistributedIdQueue(shop, '/queues/named', { serializer }));
    for (const id of ['first', 'second', 'a/b']) await named.put({ of: id }, id);
    await kept(new recipes.SimpleDistributedQueue(shop, '/queues/simple')).offer(Buffer.from('plain'));

    await shop.create('/queues/closed', { acl: [{ ...OPEN_ACL[0], perms: Permission.ADMIN }], data: 'x' });

    const page = await openPage(url);
    const [main, rows] = [page.locator('main'), page.locator('.entries tbody tr')];
    await shows(main, /All 4 .*small folders \/users /);
    await shows(main, '/shop/queues/closed: No permission to read this znode.');
    await shows(card(page, '/shop/queues/later'), /Delay queue .*First due in 59 min/);
    await page.getByRole('link', { name: '/shop/queues/later' }).click();
    await shows(rows, /delayed \{"to":"bob"\} Due in 59 min.* delayed \{"to":"ann"\} Due in 23 h/);
    await visit(page, 'recipe?path=/shop/queues/ranked');
    await shows(rows, /^#29 waiting Priority -2 "job -2" .*"job 22" Added [^#]*$/);
    await page.getByRole('link', { name: 'Next' }).click();
    await shows(rows, /^#4 waiting Priority 23 /);
    await visit(page, 'recipe?path=/shop/queues/simple');
    await shows(rows, 'waiting plain Added');
    await visit(page, 'recipe?path=/shop/queues/named');
    await page.getByRole('searchbox').fill('second');
    await press(page, 'Find');
    await shows(rows, /^second waiting Znode queue-\|second\|\d+ \{ "of": "second" \}/);
    await visit(page, 'recipe?path=/shop/queues/named&id=a/b');
    await shows(rows, /^a\/b waiting Znode queue-\|a_b\|/);
    await visit(page, 'recipe?path=/shop/queues/named&id=third');
    await shows(main, 'No item has the id or name “third”');
  });

  it('shows attempts, traces and several values, hides secrets, and survives any data', async () => {
    const { client, url } = await startAll();
    const traced = recipes.withTrace(serializer, () => ({ traceparent: '00-4bf92f3577b34da6-01' }));
    const options = { serializer: traced, errorPath: '/dead' };
    const queue = kept(new recipes.DistributedQueue(client, '/mail', options));
    await queue.put('fails');
    await queue.put('runs');
    const messages = queue.consume({ prefetch: 1, maxAttempts: 3, retryPauseMs: 600_000 })[Symbol.asyncIterator]();
    await (await messages.next()).value?.requeue();
    const running = (await messages.next()).value;
    await queue.putMulti([1, 2, 3, 4, 5]);
    await queue.put({ text: MARKUP, password: 'sesame' });
    await queue.put('long '.repeat(100_000));
    for (const data of [Buffer.of(0, 1, 0, 1, 1, 255), gzipSync(Buffer.alloc(50_000_000)), Buffer.alloc(0)])
      await client.create('/mail/queue-', { data, mode: 'PERSISTENT_SEQUENTIAL' });

    const page = await openPage(`${url}#/recipe?path=/mail`);
    const answers: Promise<string>[] = [];
    page.on('response', (response) => answers.push(response.text().catch(() => '')));
    await page.reload();
    const rows = page.locator('.entries tbody tr');
    await shows(rows, /retry pause Failed attempts 1 "fails" Trace \{"traceparent":"00-4bf9.* Retry in 9 min/);
    await shows(rows, /in progress Session 0x\w+ "runs"/);
    await shows(rows, /Values 5 1 Trace .* 3 Trace \S+ and 2 more/);
    await shows(rows, `{"text":"${MARKUP}","password":"••••••"}`);
    await shows(rows, /not in Curator's format. 00 01 00 01 01 ff Binary.*Too large to show here.*No data/);
    expect((await Promise.all(answers)).join()).not.toContain('sesame');
    expect(await page.locator('main img').count()).toBe(0);
    await checkAccessibility(page, 'items');
    await press(page, 'Show secrets');
    await shows(rows, '"password":"sesame"');
    await press(page, 'Hide secrets');
    await shows(rows, '"password":"••••••"');
    await page.getByRole('link', { name: 'Show more' }).first().click();
    await shows(rows, /"long long .* The beginning of 500 kB/);
    await running?.ack();
    await messages.return?.();
  });

  it('shows a schedule with its runs, its leader and its error, also when no instance is up', async () => {
    const { client, server, url } = await startAll();
    client.on('error', () => undefined);
    const start = (path: string, options: recipes.ScheduleOptions, work: () => unknown = () => undefined) => {
      const stop = recipes.schedule(client, path, options, work);
      onTestFinished(() => stop());
      return stop;
    };
    const nightly = { cron: '30 2 * * *', timeZone: 'Asia/Tokyo' };
    const stopFirst = start('/shop/report', { ...nightly, id: 'web-1' });
    start('/shop/sweep', { everyMs: 1000, id: 'web-1' });
    start('/shop/sync', { everyMs: 1000 }, () => Promise.reject(new Error(`${MARKUP} at ftp://shop:sesame@host/`)));
    const page = await openPage(url);
    const report = card(page, '/shop/report');
    await shows(
      report,
      /Next run in .* 02:30:00 Last run never When 30 2 \* \* \* Time zone Asia\/Tokyo Run by web-1 /,
    );
    await shows(card(page, '/shop/sweep'), /Last run \d s ago .*When Every 1 s .*Last run took .* on web-1/);
    await shows(card(page, '/shop/sync'), `${MARKUP} at ftp://shop:••••••@host/`);
    await shows(card(page, '/shop/sync'), /Last run failed /);
    await shows(page.locator('.choices'), /^All 3 Schedules 3$/);
    const second = kept(await connect(server.connectString));
    const stopSecond = recipes.schedule(second, '/shop/report', { ...nightly, id: 'web-2' }, () => undefined);
    await shows(report, 'Run by web-1, 1 standing by');
    await checkAccessibility(page, 'schedules');
    await page.getByRole('link', { name: '/shop/report' }).click();
    await shows(page.getByRole('table', { name: 'Members' }), /Runs it web-1 .*#1 web-2/);
    await stopFirst.pause();
    await stopFirst.runNow();
    await shows(report, /Next run paused .*The schedule is paused/);
    await shows(page.getByRole('table', { name: 'Last runs' }), /by hand 1 done .* ms web-1$/);
    await checkAccessibility(page, 'schedule');
    await stopFirst.resume();
    await stopFirst();
    await shows(page.locator('main'), /Run by web-2 .*web-2 runs the schedule/);
    await stopSecond();
    await client.delete('/shop/report', { quietly: true });
    const other = await openPage(url);
    await shows(card(other, '/shop/report'), /02:30:00 .*No instance is up/);
    await client.setData('/shop/report-schedule-state', '{"schedule":2}');
    await shows(card(other, '/shop/report'), 'a later version');
  });
});
