/** The page of `shards`, in a browser. */
// @module-tag long
import { once } from 'node:events';
import { describe, expect, it, onTestFinished } from 'vitest';
import { type CuratorFramework, connect } from 'zookeeper-client-ts';
import { shards } from 'zookeeper-recipes-ts';
import { checkAccessibility } from '../../support/console/appearance.fixture.ts';
import { card, hasNoBrowser, openPage, press, shows, visit } from '../../support/console/browser.fixture.ts';
import { kept, startAll } from '../../support/console/console.fixture.ts';

const MARKUP = '<img src=x onerror=alert(1)>';
const tenants = (count: number) => Array.from({ length: count }, (_, index) => `tenant-${index}`);

/** @param returning the work returns only after this, too */
function start(client: CuratorFramework, id: string, keys: string[], returning?: Promise<void>) {
  const instance = shards(client, '/tenants', { id, keys, settleMs: 200 }, async (_key, { signal }) => {
    if (!signal.aborted) await once(signal, 'abort');
    await returning;
  });
  onTestFinished(() => instance.close());
  return instance;
}

describe.skipIf(hasNoBrowser)('the page of shards', () => {
  it('shows shares, owners and who waits, through a hand-over and until no instance is up', async () => {
    const { client, server, url } = await startAll();
    let letReturn = () => {};
    const returning = new Promise<void>((resolve) => {
      letReturn = resolve;
    });
    const first = start(client, 'web-1', tenants(30), returning);
    onTestFinished(() => letReturn());
    const page = await openPage(url);
    const figures = card(page, '/tenants');
    await shows(figures, /Shards Instances 1 Keys 30 No owner 0 Changing hands 0 Keys each 30$/);
    await shows(page.locator('.choices'), /^All 1 Shards 1$/);
    await page.getByRole('link', { name: '/tenants' }).click();
    const [instances, rows] = [page.getByRole('table', { name: 'Instances' }), page.locator('.entries tbody tr')];
    await shows(rows, /^tenant-0 web-1 Token \d+ tenant-1 .* tenant-24 web-1 Token \d+ $/);

    const second = start(kept(await connect(server.connectString)), 'web-2', tenants(32));
    await shows(figures, /Instances 2 Keys 32 No owner 0 Changing hands [1-9].* Key lists 2: the instances disagree/);
    await shows(instances, /web-1 0x\w+ 30 0 30 web-2 0x\w+ 2 [1-9]\d* 32$/);
    await checkAccessibility(page, 'shards');
    await page.getByRole('link', { name: /Changing hands/ }).click();
    await shows(rows, /^(tenant-\d+ web-1 Token \d+ web-2 waits \d+ s ?)+$/);

    const closing = first.close();
    await shows(instances, /web-1 leaving 0x\w+ 30 0 – web-2 0x\w+ 2 30 32$/);
    await instances.getByRole('link', { name: 'web-2' }).click();
    await shows(page.locator('.choices'), 'web-2 32');
    letReturn();
    await closing;
    await shows(instances, /Knows web-2 0x\w+ 32 0 32$/);
    await shows(page.locator('main'), 'One instance shares the keys');
    await second.close();
    await shows(page.locator('main'), /No instance is up.*No key is owned/);
    await client.setData('/tenants', '{"shards":2}');
    await shows(figures, 'a later version');
  });

  it('shows any key and id as text, hides passwords, and finds a key', async () => {
    const { client, url } = await startAll();
    start(client, `${MARKUP}/é`, ['', '..', 'a/b%2F😀', MARKUP, 'ftp://shop:sesame@host/', 'x'.repeat(4096)]);
    await client.create('/tenants/members/stranger', { parents: true });
    const page = await openPage(`${url}#/recipe?path=/tenants`);
    const rows = page.locator('.entries tbody tr');
    await shows(card(page, '/tenants'), 'Instances 1 Keys 6 No owner 0');
    for (const key of ['the empty key', '..', MARKUP, 'ftp://shop:••••••@host/'])
      await shows(rows, `${key} ${MARKUP}/é Token`);
    await shows(page.getByRole('table', { name: 'Instances' }), /\/é 0x\w+ 6 0 6$/);
    expect(await page.content()).not.toContain('sesame');
    expect(await page.locator('main img').count()).toBe(0);
    await checkAccessibility(page, 'shards-keys');
    await page.getByRole('searchbox').fill('a/b%2F😀');
    await press(page, 'Find');
    await shows(rows, /^a\/b%2F😀 [^T]*Token \d+ $/);
    await visit(page, 'recipe?path=/tenants&id=other');
    await shows(page.locator('main'), 'No key has the name “other”');
  });

  it('counts 10,000 keys, and sends only a page of them', async () => {
    const { server, url } = await startAll();
    const keys = tenants(10_000);
    const clients = await Promise.all(Array.from({ length: 20 }, () => connect(server.connectString)));
    const all = clients.map((client, index) => start(kept(client), `web-${index}`, keys));
    const owned = () => all.reduce((sum, { ownedKeys }) => sum + ownedKeys.size, 0);
    await expect.poll(owned, { timeout: 60_000 }).toBe(keys.length);
    const page = await openPage(`${url}#/recipe?path=/tenants`);
    const sizes: Promise<number>[] = [];
    page.on('response', (response) =>
      sizes.push(
        response.text().then(
          ({ length }) => length,
          () => 0,
        ),
      ),
    );
    await shows(card(page, '/tenants'), /Instances 20 Keys 10,000 No owner 0 Changing hands 0 Keys each \d+ to \d+/);
    const rows = page.locator('.entries tbody tr');
    await page.getByRole('searchbox').fill('tenant-9999');
    await press(page, 'Find');
    await shows(rows, new RegExp(`^tenant-9999 ${all[0].ownerOf('tenant-9999')} Token`));
    expect(Math.max(...(await Promise.all(sizes)))).toBeLessThan(30_000);
  }, 120_000);
});
