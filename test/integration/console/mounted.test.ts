/** `consoleHandler` on Node's own server. `test/installation/console-page.test.ts` has the frameworks. */
// @module-tag long
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import { text } from 'node:stream/consumers';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { CREATOR_ALL_ACL, CuratorFramework, connect, RetryNTimes } from 'zookeeper-client-ts';
import { systemPorts } from 'zookeeper-client-ts/internal';
import { consoleHandler } from 'zookeeper-console-ts/handler';
import { JobQueue } from 'zookeeper-recipes-ts';
import { createCertificateAuthority, TestingServer } from 'zookeeper-server-ts/testing';
import { checkAccessibility } from '../../support/console/appearance.fixture.ts';
import { card, hasNoBrowser, openPage, press, shows, visit } from '../../support/console/browser.fixture.ts';
import { Caller, kept } from '../../support/console/console.fixture.ts';
import { STATUSES, walk } from '../../support/console/mounted.fixture.ts';

async function listen(listener: RequestListener) {
  const http = createServer(listener).listen(0, '127.0.0.1');
  await once(http, 'listening');
  onTestFinished(() => void http.close().closeAllConnections());
  return { http, url: `http://127.0.0.1:${http.address().port}/api/jobs/` };
}

async function start({ authorize = () => 'write', serverOptions = {}, chroot = '', ...options } = {}) {
  const server = kept(await TestingServer.start(serverOptions));
  const outside = kept(await connect(server.connectString));
  await outside.create('/apps/shop', { parents: true });
  const client = kept(await connect(server.connectString + chroot, { namespace: 'apps/shop', ...options }));
  return { server, outside, client, ...(await listen(consoleHandler(client, { authorize }))) };
}

describe('consoleHandler', () => {
  it('asks authorize for every route, and gives a stranger nothing and a reader no write', async () => {
    const authorize = vi.fn(async ({ headers }) => headers.right ?? false);
    const { server, client, http, url } = await start({ authorize });
    let requests = 0;
    http.on('request', () => requests++);
    expect(await walk(url, 'apps/shop', {})).toEqual(STATUSES.stranger);
    expect(server.sessions).toHaveLength(2);
    expect(await walk(url, 'apps/shop', { right: 'read' })).toEqual(STATUSES.reader);
    expect(await client.checkExists('/made')).toBeUndefined();
    expect(await walk(url, 'apps/shop', { right: 'write' })).toEqual(STATUSES.writer);
    expect(await client.checkExists('/made')).toBeDefined();
    expect(authorize).toHaveBeenCalledTimes(requests);
  });

  it.each([
    [403, { origin: 'https://other.example' }],
    [403, { origin: 'null' }],
    [403, { origin: 'http://shop.test:81', host: 'shop.test' }],
    [403, { origin: 'http://other.example', 'x-forwarded-host': 'other.example' }],
    [403, { 'sec-fetch-site': 'cross-site' }],
    [403, { 'sec-fetch-site': 'same-site' }],
    [415, { 'content-type': 'text/plain' }],
    [200, { origin: 'http://shop.test', host: 'shop.test' }],
    [200, { origin: 'https://shop.test', host: 'shop.test' }],
    [200, { origin: 'https://shop.test', 'sec-fetch-site': 'same-origin', 'x-forwarded-for': '192.0.2.7' }],
  ])('answers an admitted call with %i if it has %j', async (status, headers) => {
    const { url } = await start();
    expect((await new Caller(url).send('api/hello', '{}', headers)).status).toBe(status);
  });

  it.each([
    ['a namespace', {}],
    ['a chroot', { chroot: '/apps/shop', namespace: '' }],
    ['both', { chroot: '/apps', namespace: 'shop' }],
  ])('sends no request that leads outside of %s', async (_, options) => {
    const sent: Buffer[] = [];
    const ports = systemPorts();
    const transport = {
      connect(...args) {
        const connection = ports.transport.connect(...args);
        const write = (bytes) => connection.write(sent[sent.push(Buffer.from(bytes)) - 1].subarray());
        return { write, close: () => connection.close() };
      },
    };
    const { outside, client, url } = await start({
      ...options,
      ports: { ...ports, transport },
      ensembleTracker: false,
    });
    await outside.create('/apps/shop-secret', { data: 'sesame' });
    await kept(new JobQueue(client, '/mail')).add(1);
    sent.length = 0;
    const caller = new Caller(url);
    const rows = async () => (await caller.poll({ rowsFrom: 0 })).tree.rows.map(({ path }) => path);
    await expect.poll(rows).toEqual(['/', '/mail', '/mail-producers']);
    for (const path of ['/../shop-secret', '-secret', '/apps/shop-secret', '/zookeeper/config']) {
      await expect.poll(() => caller.read(path)).toMatch(/does not exist|invalid path/i);
      await expect(caller.call('export', { path })).rejects.toThrow(/^(400|409)/);
    }
    await caller.call('search', { path: '/', text: 'sesame', includesData: true });
    await caller.call('write', { edit: { kind: 'action', path: '/mail', name: 'pause' } });
    const file = JSON.stringify(await caller.call('export', { path: '/' }));
    await caller.call('write', { edit: { kind: 'import', path: '/copy', file } });
    await expect(caller.call('write', { edit: { kind: 'delete', path: '/', czxid: '' } })).rejects.toThrow(/^400/);
    expect((await caller.poll()).ensemble.servers).toEqual([]);
    // On the wire, a path follows its length. A four-letter word is a write of four bytes.
    const paths = Buffer.concat(sent)
      .toString('latin1')
      .match(/(?<=\0\0\0[^\0])\/[\w/.-]+/g);
    expect(paths.length).toBeGreaterThan(100);
    // With these two, every client finds out what its server can do.
    const PROBES = ['/zookeeper/leases', '/keeper/api_version'];
    expect(paths.filter((path) => !/^\/apps\/shop(\/|$)/.test(path))).toEqual(PROBES);
    expect(sent.filter(({ length }) => length === 4)).toEqual([]);
  });

  const digest = { scheme: 'digest', auth: 'ann:a' };
  const sasl = { mechanism: 'DIGEST-MD5', username: 'bob', password: 'b' };
  const serverOptions = { sasl: { mechanism: 'DIGEST-MD5', users: { bob: 'b' } } };
  it.each([
    ['authorization', { authorization: [digest] }],
    ['a function for authorization', { authorization: async () => [digest] }],
    ['addAuth', {}, (client) => client.addAuth(digest.scheme, digest.auth)],
    ['sasl', { sasl, serverOptions }],
    ['a function for sasl', { sasl: () => sasl, serverOptions }],
  ])('reads with the credentials of %s, and with no others', async (_, options, prepare) => {
    const { outside, client, url } = await start(options);
    await prepare?.(client);
    await client.create('/own', { data: 'ours', acl: CREATOR_ALL_ACL });
    await outside.addAuth('digest', 'eve:e');
    await outside.create('/apps/shop/foreign', { data: 'theirs', acl: CREATOR_ALL_ACL });
    const caller = new Caller(url);
    await expect.poll(() => caller.read('/own')).toBe('ours');
    await expect.poll(() => caller.read('/foreign')).toMatch(/permission|ACL/i);
  });

  it('connects over TLS as its client does', async () => {
    const tls = await (await createCertificateAuthority()).issue({ subject: 'CN=zk', hosts: ['127.0.0.1'] });
    const server = kept(await TestingServer.start({ tls }));
    const client = kept(await connect(server.connectString, { tls }));
    await client.create('/limit', { data: '5' });
    const caller = new Caller((await listen(consoleHandler(client, { authorize: () => 'read' }))).url);
    await expect.poll(() => caller.read('/limit')).toBe('5');
  });

  it('shows a namespace that comes to exist only later', async () => {
    const { client, url } = await start({ namespace: 'new' });
    const caller = new Caller(url);
    await expect.poll(() => caller.read('/limit')).toMatch('does not exist');
    await client.create('/limit', { data: '5' });
    await expect.poll(() => caller.read('/limit')).toBe('5');
  });

  it('has a session only while a page is open, and ends it with the client', async () => {
    const { server, client, url } = await start();
    const caller = new Caller(url);
    const sessions = () => server.sessions.length;
    await caller.poll();
    await expect.poll(sessions).toBe(3);
    await caller.call('leave');
    await expect.poll(sessions).toBe(2);
    // An idle page would end by itself.
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
    onTestFinished(() => void vi.useRealTimers());
    await caller.poll();
    expect(vi.getTimerCount()).toBe(1);
    await client.close();
    expect(vi.getTimerCount()).toBe(0);
    vi.useRealTimers();
    await expect.poll(sessions).toBe(1);
    await expect(caller.poll()).rejects.toThrow("503 The application's client is closed.");
  });

  it.each([
    ['throws', () => Promise.reject(new Error('database at 10.0.0.7')), /10\.0\.0\.7/],
    ['returns true', () => true, /authorize.*return 'read', 'write' or false/],
    ['returns another word', () => 'admin', /authorize.*return 'read', 'write' or false/],
  ])('admits nobody, and tells only the application, if authorize %s', async (_, authorize, message) => {
    const { client, url } = await start({ authorize });
    const errors = [];
    client.on('error', (error) => errors.push(error.message));
    expect(await new Caller(url).send('')).toMatchObject({ status: 500, text: expect.not.stringMatching(message) });
    await expect.poll(() => errors).toEqual([expect.stringMatching(message)]);
  });

  it.each([
    ['an object', JSON.parse, 200],
    ['text', String, 200],
    ['bytes', Buffer.from, 200],
    ['nothing', () => undefined, 500],
  ])('answers if a body parser has left %s', async (_, parse, status) => {
    const { client } = await start();
    const handler = consoleHandler(client, { authorize: () => 'read' });
    const { url } = await listen(async (request, response) =>
      handler(Object.assign(request, { body: parse(await text(request)), raw: 'as a webhook keeps it' }), response),
    );
    const answer = await new Caller(url).send('api/leave', '{"page":"a"}');
    expect(answer).toMatchObject({
      status,
      text: status === 200 ? 'null' : expect.stringMatching(/before the body parser/),
    });
  });

  it('refuses wrong arguments at once, and a request before the start of the client', async () => {
    const client = CuratorFramework.builder().connectString('127.0.0.1:1').retryPolicy(new RetryNTimes(0, 0)).build();
    const authorize = () => 'read';
    for (const [args, argument] of [
      [[client], 'authorize'],
      [[client, {}], 'authorize'],
      [[client, { authorize: 'write' }], 'authorize'],
      [[client, { authorize, roots: '/jobs' }], 'roots'],
      [[client, { authorize, roots: ['jobs'] }], 'roots'],
      [[Promise.resolve(client), { authorize }], 'client'],
      [['zk1:2181', { authorize }], 'client'],
    ]) {
      expect(() => consoleHandler(...args)).toThrow(expect.objectContaining({ code: 'INVALID_ARGUMENT', argument }));
    }
    const { url } = await listen(consoleHandler(client, { authorize }));
    await expect(new Caller(url).poll()).rejects.toThrow(/^503 .*not been started/);
  });
});

describe.skipIf(hasNoBrowser)('the page of a mounted console', () => {
  it('works over plain HTTP with a host name, has no login or servers, and follows the rights of the moment', async () => {
    let right = 'read';
    const { client, url } = await start({ authorize: () => right });
    await kept(new JobQueue(client, '/mail')).add(1);
    const page = await openPage(url.replace('127.0.0.1', 'shop.test').slice(0, -1));
    expect(await page.evaluate('isSecureContext')).toBe(false);
    await shows(card(page, '/mail'), 'Waiting 1');
    await shows(page.locator('header.top'), /Search History apps\/shop Live Read-only$/);
    await checkAccessibility(page, 'mounted');
    await visit(page, 'history');
    await shows(page.locator('main h2'), /^Changes in followed folders/);
    right = false;
    await shows(page.locator('body'), /^zkconsole The application does not admit you/);
    right = 'write';
    await shows(page.locator('header.top'), 'Writes allowed');
  });

  it('does not keep a closing server open', async () => {
    const { http, url } = await start();
    const page = await openPage(url);
    await shows(page.locator('header.top'), 'Live');
    // A connection that is idle at this moment is closed by Node itself.
    await once(http, 'request');
    http.keepAliveTimeout = 0;
    await once(http.close(), 'close');
  });

  it('stays with one instance behind a load balancer, and moves on when that has gone', async () => {
    const server = kept(await TestingServer.start());
    const clients = await Promise.all([1, 2, 3].map(async () => kept(await connect(server.connectString))));
    const queue = kept(new JobQueue(kept(await connect(server.connectString)), '/mail'));
    await queue.add(1);
    let handlers = clients.map((client) => consoleHandler(client, { authorize: () => 'write' }));
    let [turn, serving] = [0, undefined];
    const { url } = await listen(async (request, response) => {
      const handler = handlers[turn++ % handlers.length];
      await handler(request, response);
      if (request.url.endsWith('poll') && response.statusCode === 200) serving = handler;
    });
    const page = await openPage(`${url}#/recipe?path=/mail`);
    await press(page, 'Pause');
    await press(page.getByRole('dialog'), 'Pause');
    await expect.poll(() => queue.isPaused()).toBe(true);
    expect(server.sessions).toHaveLength(clients.length + 2);
    handlers = handlers.filter((handler) => handler !== serving);
    await queue.add(2);
    await shows(card(page, '/mail'), 'Waiting 2');
    await press(page, 'Resume');
    await press(page.getByRole('dialog'), 'Resume');
    await expect.poll(() => queue.isPaused()).toBe(false);
  });
});
