/** Every view, with real recipes. `CONSOLE_SCREENSHOTS=FOLDER` also lets the charts fill, and keeps the pictures there. */
// @module-tag long
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { startConsole } from 'zookeeper-console-ts';
import * as recipes from 'zookeeper-recipes-ts';
import { TestingCluster } from 'zookeeper-server-ts/testing';
import { checkAccessibility, folder, shoot } from '../../support/console/appearance.fixture.ts';
import { card, hasNoBrowser, openPage, press, shows, visit } from '../../support/console/browser.fixture.ts';
import { kept, startAll } from '../../support/console/console.fixture.ts';

async function startShop(connectString: string) {
  const names = ['web-1:4121', 'web-2:3877', 'worker-1:912', 'worker-2:1045'];
  const clients = (await Promise.all(names.map((defaultData) => connect(connectString, { defaultData })))).map(kept);
  const [client] = clients;
  const untilClosed = (waiting: Promise<unknown>) => void waiting.catch(() => undefined);
  const joined = (path: string, count: number) =>
    expect.poll(() => client.getChildren(path), { interval: 5 }).toHaveLength(count);
  const latches = [];
  for (const [index, each] of clients.entries()) {
    latches.push(kept(new recipes.LeaderLatch(each, '/shop/scheduler', { id: `scheduler-${'abcd'[index]}` }).start()));
    untilClosed(new recipes.InterProcessMutex(each, '/shop/locks/invoices').acquire());
    const catalog = new recipes.InterProcessReadWriteLock(each, '/shop/locks/catalog');
    untilClosed((index === 2 ? catalog.writeLock : catalog.readLock).acquire());
    const lease = new recipes.InterProcessSemaphoreV2(each, '/shop/payment-api', 2).acquire();
    if (index < 2) await lease;
    else untilClosed(lease);
    for (const path of ['scheduler', 'locks/invoices', 'locks/catalog']) await joined(`/shop/${path}`, index + 1);
    if (index === 0) continue;
    untilClosed(new recipes.DistributedDoubleBarrier(each, '/shop/reindex', 4).enter());
    const discovery = kept(await new recipes.ServiceDiscovery(each, '/shop/services').start());
    await discovery.registerService(
      recipes.makeServiceInstance({ name: 'billing', address: `192.0.2.1${index}`, port: 8080 }),
    );
  }
  const mail = kept(new recipes.DistributedQueue(client, '/shop/queues/mail', { serializer: recipes.json() }));
  const thumbnails = kept(new recipes.JobQueue(client, '/shop/jobs/thumbnails'));
  await thumbnails.addBulk(Array.from({ length: 120 }, (_, data) => ({ data, delayMs: data < 14 ? 3_600_000 : 0 })));
  const nightly = { cron: '30 2 * * *', timeZone: 'Europe/Berlin', id: 'web-1' };
  kept({ [Symbol.asyncDispose]: recipes.schedule(client, '/shop/report', nightly, () => undefined) });
  const webhooks = kept(new recipes.JobQueue(client, '/shop/jobs/webhooks'));
  webhooks.on('error', () => undefined);
  await webhooks.configure({ rate: { max: 50, perMs: 1000 } });
  webhooks.work(({ data }) => (Number(data) % 20 === 0 ? Promise.reject(new Error('502')) : 200), { attempts: 1 });
  await webhooks.addBulk(Array.from({ length: 40 }, (_, data) => ({ data })));
  const orders = new recipes.DistributedAtomicLong(client, '/shop/order-number');
  await orders.add(48_210n);
  await Promise.all(Array.from({ length: 40 }, (_, index) => mail.put(index)));
  await new recipes.DistributedBarrier(client, '/shop/barriers/migration').setBarrier();
  const database = { host: 'db.example.com', user: 'shop', password: 'hunter2' };
  await client.create('/shop/config', {
    data: JSON.stringify({ currency: 'EUR', database, checkout: { retries: 3, timeoutMs: 2500 } }),
  });
  const work = async (seconds: number): Promise<void> => {
    for (let step = 0; step < seconds; step++) {
      await Promise.all(Array.from({ length: 14 + 11 * Math.sin(step / 3) }, () => mail.put(step)));
      for (const name of (await client.getChildren(mail.path)).sort().slice(0, 12))
        await client.delete(`${mail.path}/${name}`);
      for (let count = 0; count < 1 + (step % 4); count++) await thumbnails.add(step);
      await orders.add(BigInt(1 + (step % 7)));
      await sleep(1000);
    }
  };
  return { latches, work };
}

describe.skipIf(hasNoBrowser)('the console', () => {
  it('shows every recipe, and every view is accessible: light and dark, at 400 and 2,000 pixels', async () => {
    const { server } = await startAll();
    const cluster = kept(await TestingCluster.start(3, { tickTimeMs: 3000 }));
    const { latches, work } = await startShop(server.connectString);
    const ensembles = [
      { name: 'production', connectString: server.connectString },
      { name: 'staging', connectString: cluster.connectString },
    ];
    const { url } = kept(await startConsole({ ensembles, roots: ['/shop'], allowsWrites: true, password: 'sesame' }));
    const page = await openPage(url, { reducedMotion: 'reduce' });
    const [main, dialog] = [page.locator('main'), page.locator('dialog')];
    await page.getByLabel('Console password').fill('wrong');
    await press(page, 'Sign in');
    await shows(main, 'The console password is wrong.');
    await checkAccessibility(page, 'sign-in');
    await page.getByLabel('Console password').fill('sesame');
    await press(page, 'Sign in');

    await shows(card(page, '/shop/scheduler'), /3 waiting Leader scheduler-a 0x\w+ joined .* ago #1 scheduler-b waits/);
    await shows(card(page, '/shop/locks/invoices'), /Mutex 3 waiting Holder web-1:4121/);
    await shows(
      card(page, '/shop/locks/catalog'),
      /Holder web-1:4121 read .* Holder web-2:3877 read .* #1 worker-1:912 write .* #2 worker-2/,
    );
    await shows(card(page, '/shop/payment-api'), '2 held, 2 waiting');
    await shows(card(page, '/shop/queues/mail'), /Depth 40 .* Oldest \d/);
    await shows(card(page, '/shop/reindex'), 'closed, 3 waiting');
    await shows(card(page, '/shop/barriers/migration'), 'Closed');
    await shows(card(page, '/shop/order-number'), 'Value 48,210');
    await shows(card(page, '/shop/services/billing'), /3 registered.*192.0.2.12:8080/);
    await shows(card(page, '/shop/jobs/thumbnails'), 'Waiting 106 Delayed 14');
    await shows(card(page, '/shop/report'), 'Run by web-1');
    await shows(main, /^Recipes Needs attention .*Two jobs failed.* All 12 /);
    await work(folder ? 30 : 0);
    await latches[0].close();
    await shows(card(page, '/shop/scheduler'), /Leader scheduler-b/);
    await work(folder ? 2 : 0);
    await page.setViewportSize({ width: 1280, height: 1160 });
    await shoot(page, 'recipes');
    await page.setViewportSize({ width: 1280, height: 860 });

    await page.keyboard.press('5');
    await shows(main, /scheduler-b leads \/shop\/scheduler session 0x/);
    await page.emulateMedia({ colorScheme: 'dark' });
    await shoot(page, 'history');
    await checkAccessibility(page, 'history');
    await page.keyboard.press('1');
    await shows(card(page, '/shop/locks/invoices'), '#3 worker-2');
    await checkAccessibility(page, 'recipes');

    await page.getByRole('link', { name: '/shop/locks/invoices' }).click();
    await shows(main, /#3 worker-2:1045 0x\w+ at 127.0.0.1:\d+ waits/);
    await checkAccessibility(page, 'recipe');
    await page.getByRole('link', { name: 'Show the znodes' }).click();
    await press(page, 'Delete');
    await shows(dialog, 'three processes wait for this lock, and web-1:4121 holds it');
    await shoot(page, 'confirmation');
    await checkAccessibility(page, 'confirmation');
    await press(page, 'Cancel');

    await visit(page, 'tree?path=/shop/config&open=/shop/locks&open=/shop/scheduler&open=/shop/queues');
    await shows(main, /latch-0000000003 ephemeral.*"password": "••••••"/);
    await shoot(page, 'tree');
    await checkAccessibility(page, 'tree');
    await press(page, 'New child');
    await checkAccessibility(page, 'form');
    await press(page, 'Close');

    await visit(page, 'search?filter=invoice');
    await press(page, 'Search');
    await shows(main, /Searched.*One match for “invoice” \/shop\/locks\/invoices/);
    await checkAccessibility(page, 'search');

    const { leader } = cluster;
    await cluster.kill((leader % 3) + 1);
    await page.getByRole('link', { name: 'Ensemble' }).click();
    await shows(main, 'standalone');
    await page.getByRole('combobox').selectOption('staging');
    await shows(main, /is unreachable.* leader .*Lag none/);
    await shoot(page, 'ensemble');
    await checkAccessibility(page, 'ensemble');
    await page.keyboard.press('6');
    await shows(main, /production .*standalone.*scheduler-b.*staging .*unreachable/);
    await checkAccessibility(page, 'overview');

    await page.keyboard.press('4');
    await cluster.kill(leader);
    await shows(main, /No connection to the ensemble.*No quorum/);
    await cluster.restart(leader);
    await shows(page.locator('.place'), 'Live');
    await page.getByRole('button', { name: 'Sign out' }).click();
    await shows(main, 'Console password');
  });
});
