// @module-tag long
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createServer, request } from 'node:http';
import { gzipSync } from 'node:zlib';
import { describe, expect, it, onTestFinished } from 'vitest';
import { OPEN_ACL, Permission, READ_ACL } from 'zookeeper-client-ts';
import { startConsole } from 'zookeeper-console-ts';
import { DistributedQueue, InterProcessMutex, json } from 'zookeeper-recipes-ts';
import { card, hasNoBrowser, openPage, press, shows, visit } from '../../support/console/browser.fixture.ts';
import { kept, startAll } from '../../support/console/console.fixture.ts';
import { freePort } from '../../support/process/free-ports.fixture.ts';

describe.skipIf(hasNoBrowser)('the page', () => {
  it('finds a new queue in a small tree, and shows it grow and shrink', async () => {
    const { client, url, web, server } = await startAll();
    const jobs = kept(new DistributedQueue(client, '/queues/jobs', { serializer: json() }));
    const page = await openPage(url);
    await shows(page.locator('main'), 'No recipes yet');
    await jobs.put(0);
    await shows(card(page, jobs.path), /Depth 1 In \/ s 0 /);
    await Promise.all([1, 2, 3, 4].map((item) => jobs.put(item)));
    await shows(card(page, jobs.path), /Depth 5 In \/ s (0\.|[1-9])/);
    for await (const message of jobs.consume()) {
      if (message.value === 0) await shows(card(page, jobs.path), 'in progress');
      await message.ack();
      if (message.value === 4) break;
    }
    await shows(card(page, jobs.path), 'Depth 0 ');
    await page.goto('about:blank');
    await expect.poll(() => [web.openPages, server.sessions]).toEqual([0, [client.sessionId]]);
  });

  it('shows the rate of a busy lock', async () => {
    const { client, url } = await startAll();
    await client.create('/lock');
    const mutex = new InterProcessMutex(client, '/lock');
    const held = await mutex.acquire();
    const page = await openPage(url);
    await shows(card(page, '/lock'), 'Holder');
    await held.release();
    const takeTurns = async () => {
      for (let turn = 0; turn < 10; turn++) await (await mutex.acquire()).release();
      return card(page, '/lock').textContent();
    };
    await expect.poll(takeTurns).toMatch(/\d turns a second/);
  });

  it('shows edits made elsewhere: binary, zipped, large and secret data, markup, a refusal and a deletion', async () => {
    const { client, url } = await startAll();
    const markup = '<img src=x onerror=alert(1)> & "#?%';
    const path = await client.create(`/${markup}`, { data: markup });
    await client.create(`${path}/latch-0000000000`, { data: markup });
    const page = await openPage(url);
    const [main, data] = [page.locator('main'), page.locator('pre')];
    await shows(main, `Leader ${markup}`);
    await page.keyboard.press('2');
    await page.getByRole('treeitem', { name: markup }).click();
    await page.reload();
    await shows(data, markup);
    expect(await main.locator('img').count()).toBe(0);
    expect(await main.getByRole('button').allInnerTexts()).toEqual(['Export']);
    const cases = [
      ['{"id":9007199254740993}', '{ "id": 9007199254740993 }'],
      [Buffer.of(0, 255, 65), '00000000 00 ff 41 ..A'],
      [gzipSync('packed text'), /^packed text$/],
      [`${'a line\n'.repeat(142_857)}!`, /^a line/],
    ] as const;
    for (const [value, text] of cases) {
      await client.setData(path, value);
      await shows(data, text);
    }
    await shows(main, /Show the rest.*Size 1 MB/);
    await client.setData(path, 'user=bob\npassword=hunter2');
    await shows(data, 'user=bob password=••••••');
    await press(page, 'Show secrets');
    await shows(data, 'hunter2');
    await page.getByRole('link', { name: 'Hex' }).click();
    await shows(data, '75 73 65 72');
    await client.delete(`${path}/latch-0000000000`);
    await client.delete(path);
    await shows(main, 'This znode does not exist');
    await client.create('/closed', { data: 'readable', acl: [{ ...OPEN_ACL[0], perms: Permission.ADMIN }] });
    await visit(page, 'tree?path=/closed');
    await shows(main, 'No permission to read this znode.');
    await client.setACL('/closed', OPEN_ACL);
    await shows(data, 'readable');
    await visit(page, 'tree?path=no//path');
    await shows(main.locator('.notice'), 'no//path');
  });

  it('recovers from a lost connection, an expired session, and a restart of the console', async () => {
    const port = await freePort();
    const { client, server, web, url } = await startAll({ port });
    await client.create('/a', { data: 'first' });
    const page = await openPage(`${url}#/tree?path=/a&open=/a`);
    const main = page.locator('main');
    const isLive = async (word: string) => {
      await client.setData('/a', word);
      await client.create(`/a/${word}`);
      await shows(page.locator('pre'), word);
      await shows(page.getByRole('tree'), word);
      await expect.poll(() => page.getByRole('alert').count()).toBe(0);
    };
    await shows(main, 'first');
    await server.stop();
    await shows(main, /No connection to the ensemble.*first/);
    await server.start();
    await isLive('second');
    for (const session of server.sessions) if (session !== client.sessionId) await server.expireSession(session);
    await isLive('third');
    await web.close();
    await shows(main, 'The console does not answer.');
    await visit(page, 'history');
    await shows(main, /The connection is back.*The connection was lost/);
    await visit(page, 'tree?path=/a&open=/a');
    const next = kept(await startConsole({ ensembles: [{ name: 'test', connectString: server.connectString }], port }));
    await shows(main, 'Open the console by its address with ?token=');
    await (await page.context().newPage()).goto(next.url);
    await isLive('fourth');
  });

  it('creates, edits, exports, deletes and imports, each after a confirmation', async () => {
    const { client, url } = await startAll({ allowsWrites: true });
    const page = await openPage(`${url}#/tree`);
    const dialog = page.locator('dialog');
    const confirm = async (effect: string, verb: string) => {
      await shows(dialog, effect);
      await press(dialog, verb);
      await dialog.waitFor({ state: 'detached' });
    };
    await press(page, 'New child');
    await dialog.getByLabel('Name').fill('app');
    await dialog.locator('textarea').fill('one');
    await press(dialog, 'Review');
    await shows(dialog, 'This creates');
    expect(await client.checkExists('/app')).toBeUndefined();
    await confirm('/app with three bytes', 'Create');
    await shows(page.locator('pre'), 'one');

    await press(page, 'Edit');
    await dialog.locator('textarea').fill('mine');
    await press(dialog, 'Review');
    await shows(dialog, 'This replaces');
    await client.setData('/app', 'theirs\r\n');
    await press(dialog, 'Save');
    await shows(dialog, 'Somebody has changed or deleted /app meanwhile');
    await press(dialog, 'Close');
    await shows(page.locator('pre'), 'theirs');
    await press(page, 'Edit');
    await dialog.locator('textarea').fill('ä\nb');
    await press(dialog, 'Review');
    await confirm('This replaces eight bytes', 'Save');

    await client.create('/app/bytes', { data: Buffer.of(0, 200), acl: READ_ACL });
    await client.create('/app/member', { mode: 'EPHEMERAL' });
    await press(page, 'Export');
    await shows(dialog, /two znodes.*one ephemeral znode/);
    const [download] = await Promise.all([page.waitForEvent('download'), dialog.getByRole('link').click()]);
    const buffer = await readFile(await download.path());
    await page.keyboard.press('Escape');
    await press(page, 'Delete');
    await confirm('This deletes /app and two znodes below it.', 'Delete');
    expect(await client.checkExists('/app')).toBeUndefined();
    await press(page, 'Import');
    await dialog.getByLabel('Path').fill('/copy');
    const review = async (saved: Buffer) => {
      await dialog
        .getByLabel('Exported file')
        .setInputFiles({ name: 'app.json', mimeType: 'application/json', buffer: saved });
      await press(dialog, 'Review');
    };
    await review(Buffer.from(String(buffer), 'latin1'));
    await shows(dialog, 'The file is not UTF-8. Save it as UTF-8');
    await review(Buffer.from(`\ufeff${buffer}`));
    await confirm('This creates two znodes at /copy', 'Import');
    expect(String((await client.getData('/copy')).data)).toBe('ä\r\nb');
    expect([...(await client.getData('/copy/bytes')).data]).toEqual([0, 200]);
    expect((await client.getACL('/copy/bytes')).acl).toEqual(READ_ACL);
    await visit(page, 'history');
    await shows(page.locator('main'), 'Edited in the console /app a local user');
  });

  it('works below a base path behind a proxy, with the keyboard alone', async () => {
    const proxy = createServer((incoming, response) => {
      const { method, headers } = incoming;
      const forwarded = request(new URL(incoming.url ?? '', url), {
        method,
        agent: false,
        headers: { ...headers, 'x-forwarded-for': '127.0.0.1' },
      });
      forwarded.on('response', (answer) => answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers)));
      incoming.pipe(forwarded.on('error', () => response.destroy()));
    });
    await once(proxy.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => proxy.close().closeAllConnections());
    const publicUrl = `http://127.0.0.1:${Object(proxy.address()).port}/tools/zk`;
    const { client, url, web } = await startAll({ publicUrl });
    await client.ensurePath('/a/b/c');
    const page = await openPage(web.newLaunchUrl());
    const selected = page.locator('[aria-selected=true]');
    const key = async (name: string, where: typeof selected, text: string | RegExp) => {
      await page.keyboard.press(name);
      await shows(where, text);
    };
    await shows(page.locator('main'), 'No recipes');
    await key('2', selected, '/ 2');
    await page.keyboard.type('/a/b');
    await key('Enter', selected, 'b 1');
    await key('ArrowRight', page.getByRole('tree'), 'b 1 c');
    await key('ArrowDown', selected, /^c$/);
    await key('ArrowLeft', selected, 'b 1');
    await key('ArrowLeft', page.getByRole('tree'), 'b 1 zookeeper');
    expect(page.url()).toBe(`${publicUrl}/#/tree?path=/a/b&open=/a`);
    await page.keyboard.press('d');
    await key('?', page.locator('dialog'), 'Next ensemble');
    await page.reload();
    expect(await page.evaluate(() => getComputedStyle(document.body).backgroundColor)).toBe('rgb(14, 17, 23)');
  });
});
