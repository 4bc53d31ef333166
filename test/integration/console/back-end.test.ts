// @module-tag long
import { afterEach, describe, expect, it, vi } from 'vitest';
import { CREATOR_ALL_ACL, connect, READ_ACL } from 'zookeeper-client-ts';
import { systemPorts } from 'zookeeper-client-ts/internal';
import { startConsole } from 'zookeeper-console-ts';
import { createCertificateAuthority } from 'zookeeper-server-ts/testing';
import { Caller, createMany, kept, startAll } from '../../support/console/console.fixture.ts';
import { writeList } from '../../support/ensemble/changing-ensemble.fixture.ts';
import { EnsembleOfProcesses, ours } from '../../support/ensemble/ensemble-processes.fixture.ts';

const sasl = { mechanism: 'DIGEST-MD5', users: { bob: 'b', eve: 'e' } } as const;
const BOB = { scheme: 'sasl', username: 'bob', password: 'b' };
const OPERATOR = { scheme: 'none', consolePassword: 'sesame' };
const DENIED = 'No permission to read this znode.';

/** Only the console uses intervals, so the test moves the console's time alone. */
const holdIntervals = () => vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
afterEach(() => void vi.useRealTimers());

/** Unlike `expect.poll`, this does not advance fake timers. */
async function until(isTrue: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await isTrue())) await new Promise((resolve) => setTimeout(resolve, 20));
}

async function connected(url: string): Promise<Caller> {
  const caller = new Caller(url);
  await until(async () => (await caller.read('/')) === '');
  return caller;
}

describe('requests', () => {
  it('are refused for a foreign host name, origin or proxy, and for a wrong body', async () => {
    const { url } = await startAll();
    expect(new URL(url).hostname).toBe('127.0.0.1');
    const caller = new Caller(url);
    const statusOf = async (headers: object, body = '{}') => (await caller.send('api/hello', body, headers)).status;
    expect(await statusOf({ origin: new URL(url).origin })).toBe(200);
    expect(await statusOf({ host: 'other.example', origin: 'http://other.example' })).toBe(403);
    expect(await statusOf({ origin: 'null' })).toBe(403);
    expect(await statusOf({ 'x-forwarded-for': '192.0.2.1' })).toBe(403);
    expect(await statusOf({ 'content-type': 'text/plain' })).toBe(415);
    expect((await caller.send('api/hello')).status).toBe(405);
    expect((await caller.send('..%2Findex.js')).status).toBe(404);
    expect((await caller.send('api/poll', '{')).status).toBe(400);
    expect((await caller.send('api/poll', ' '.repeat(300_000))).status).toBe(413);
    await expect(caller.poll({ rowsFrom: -1 })).rejects.toThrow(
      '400 The request: queries[0]: rowsFrom must be a whole number',
    );
    await expect(caller.call('write', { edit: { kind: 'create', path: '/a', base64: '' } })).rejects.toThrow(
      /403.*--allow-writes/,
    );
    expect((await caller.send('')).headers['content-security-policy']).toMatch(
      /^default-src 'none'; script-src 'self';.*frame-ancestors 'none'/,
    );
  });
});

describe('a login', () => {
  it('by password is needed over HTTPS, and ends at sign-out', async () => {
    const https = await (await createCertificateAuthority()).issue({ subject: 'CN=console', hosts: ['127.0.0.1'] });
    const { url } = await startAll({ https, password: 'sesame' });
    const caller = new Caller(url, { ca: https.ca });
    expect(await caller.call('hello')).toMatchObject({ isAdmitted: false, ensembles: [] });
    await expect(caller.poll()).rejects.toThrow('401');
    await expect(caller.call('sign-in', { ...BOB, scheme: 'digest' })).rejects.toThrow('401');
    const { headers } = await caller.send('api/sign-in', JSON.stringify(OPERATOR));
    expect(headers['set-cookie']?.[0]).toMatch(/=[\w-]{43}; HttpOnly; SameSite=Strict; Secure$/);
    await expect.poll(() => caller.read('/')).toBe('');
    const { cookie } = caller;
    await caller.call('sign-out');
    caller.cookie = cookie;
    await expect(caller.poll()).rejects.toThrow('401');
  });

  it('may fail ten times a minute, and ends after an hour without a page', async () => {
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval', 'Date'] });
    const caller = new Caller((await startAll({ password: 'sesame' })).url);
    for (let count = 0; count < 10; count++)
      await expect(caller.call('sign-in', { scheme: 'none' })).rejects.toThrow('401');
    await expect(caller.call('sign-in', OPERATOR)).rejects.toThrow('429');
    vi.advanceTimersByTime(60_000);
    await caller.call('sign-in', OPERATOR);
    vi.advanceTimersByTime(3_540_000);
    expect(await caller.call('hello')).toMatchObject({ isAdmitted: true });
    vi.advanceTimersByTime(3_600_000);
    expect(await caller.call('hello')).toMatchObject({ isAdmitted: false });
  });

  it('by SASL has its own connection and permissions', async () => {
    const { url, server } = await startAll({ needsSaslLogin: true }, { sasl });
    const owner = kept(
      await connect(server.connectString, { sasl: { mechanism: 'DIGEST-MD5', username: 'bob', password: 'b' } }),
    );
    await owner.create('/diary', { data: 'dear', acl: CREATOR_ALL_ACL });
    const [bob, eve] = [new Caller(url), new Caller(url)];
    for (const scheme of ['digest', 'none'])
      await expect(eve.call('sign-in', { ...BOB, scheme })).rejects.toThrow('401');
    await bob.call('sign-in', BOB);
    await eve.call('sign-in', { ...BOB, username: 'eve', password: 'e' });
    await expect.poll(() => bob.read('/diary')).toBe('dear');
    await expect.poll(() => eve.read('/diary')).toBe(DENIED);
    expect(await eve.call('export', { path: '/' })).toMatchObject({ unreadable: ['/diary'], znodes: [{ path: '/' }] });
  });

  it.each([
    ['rejects it', { sasl }],
    ['keeps failed clients', { sasl: { ...sasl, allowFailedClients: true } }],
    ['has no accounts', {}],
  ])('by SASL fails with a wrong password if the server %s', async (_, options) => {
    const { url } = await startAll({ needsSaslLogin: true }, options);
    await expect(new Caller(url).call('sign-in', { ...BOB, password: 'wrong' })).rejects.toThrow('401');
  });

  it('by SASL opens only the ensembles that know the account', async () => {
    const all = [await startAll(), await startAll({}, { sasl })];
    const ensembles = all.map(({ server: { connectString } }, index) => ({ name: `e${index}`, connectString }));
    const caller = new Caller(kept(await startConsole({ ensembles, needsSaslLogin: true })).url);
    await caller.call('sign-in', BOB);
    expect(await caller.call('hello')).toMatchObject({ ensembles: ['e1'] });
  });

  it('with digest gives a local user its permissions, and the page never gets the hash', async () => {
    const { url, client } = await startAll();
    await client.addAuth('digest', 'bob:b');
    await client.create('/diary', { data: 'dear', acl: CREATOR_ALL_ACL });
    const caller = new Caller(url);
    await caller.call('sign-in', { ...BOB, scheme: 'digest' });
    await expect
      .poll(async () => (await caller.poll({ selected: '/diary' }))?.selected?.value?.acl)
      .toEqual(['digest:bob:•••••• (read, write, create, delete, admin)']);
    await expect.poll(() => new Caller(url).read('/diary')).toBe(DENIED);
  });
});

describe('the ensemble', () => {
  it('has no connection of the console before the first page, or eight seconds after the last poll', async () => {
    holdIntervals();
    const { server, client } = await startAll();
    const tcp = systemPorts().transport;
    const open = new Set<object>();
    const transport: typeof tcp = {
      connect(address, handler) {
        open.add(handler);
        const connection = tcp.connect(address, {
          ...handler,
          onClose: (error) => open.delete(handler) && handler.onClose(error),
        });
        return { write: (bytes) => connection.write(bytes), close: () => open.delete(handler) && connection.close() };
      },
    };
    const web = kept(
      await startConsole({ ensembles: [{ name: 'test', connectString: server.connectString, transport }] }),
    );
    await new Caller(web.url).call('hello');
    expect(open.size).toBe(0);
    await connected(web.url);
    vi.advanceTimersByTime(7000);
    expect(web.openPages).toBe(1);
    vi.advanceTimersByTime(1000);
    expect(web.openPages).toBe(0);
    await expect.poll(() => [open.size, server.sessions]).toEqual([0, [client.sessionId]]);
  });

  it('loses the watches of a closed folder', async () => {
    const { url, client } = await startAll();
    await client.create('/a');
    await createMany(client, 100, (index) => `/a/${index}`);
    const watches = async (open: string[]) =>
      (await new Caller(url).poll({ open }))?.ensemble.servers[0]?.figures.watches;
    await expect.poll(() => watches(['/a'])).toBeGreaterThan(200);
    await expect.poll(() => watches([])).toBeLessThan(10);
  });

  it('is searched for recipes and data, but not for secrets', async () => {
    holdIntervals();
    const { url, client } = await startAll();
    await client.ensurePath('/a/b/c/lock-0000000000');
    await client.setData('/a', 'password=needle');
    await client.setData('/a/b', `${' '.repeat(5000)}Needle`);
    const caller = await connected(url);
    await caller.call('search', { path: '/', text: 'needle', includesData: true });
    await expect
      .poll(() => caller.poll({ wantsMatches: true }))
      .toMatchObject({
        search: { state: 'done', visited: 8, total: 8, matches: ['/a/b'] },
        recipes: { counts: { lock: 1 } },
      });
  });
});

describe('an edit', () => {
  it('imports a read-only folder, overwrites only on request, and checks the whole file first', async () => {
    holdIntervals();
    const { url, client } = await startAll({ allowsWrites: true });
    await client.ensurePath('/a/b/c');
    await client.setData('/a', 'new');
    await client.setACL('/a/b', READ_ACL);
    await client.create('/copy', { data: 'old' });
    const caller = await connected(url);
    const subtree = await caller.call<{ znodes: object[] }>('export', { path: '/a' });
    const [root, , leaf] = subtree.znodes;
    const restore = (znodes: unknown[], overwrites = true) =>
      caller.write({
        edit: { kind: 'import', path: '/copy', overwrites, file: JSON.stringify({ ...subtree, znodes }) },
      });
    await expect(restore([root, leaf])).rejects.toThrow('/b/c without its parent');
    await expect(restore([root, { ...leaf, path: '/../x' }])).rejects.toThrow('znodes[1]: path is wrong');
    await expect(restore([{ ...root, base64: '!' }])).rejects.toThrow('must be base64');
    await restore(subtree.znodes, false);
    expect(String((await client.getData('/copy')).data)).toBe('old');
    expect(await client.getChildren('/copy/b')).toEqual(['c']);
    expect((await client.getACL('/copy/b')).acl).toEqual(READ_ACL);
    await expect(restore(subtree.znodes)).rejects.toThrow('Stopped after 2 of 3 znodes');
    expect(String((await client.getData('/copy')).data)).toBe('new');
  });

  it("deletes neither the root, nor ZooKeeper's own znodes, nor a znode that was replaced", async () => {
    holdIntervals();
    const { url, client } = await startAll({ allowsWrites: true });
    await client.create('/a');
    const caller = await connected(url);
    for (const [path, status] of [
      ['/', '400'],
      ['/zookeeper/quota', '403'],
      ['/a', '409'],
    ]) {
      await expect(caller.call('write', { edit: { kind: 'delete', path, czxid: '0x0' } })).rejects.toThrow(status);
    }
  });
});

it('the view of the ensemble finds the members that the connect string does not name, but not below a chroot', async () => {
  const ensemble = kept(await EnsembleOfProcesses.prepare({ runners: [ours, ours, ours] }));
  for (const member of ensemble.members) await writeList(member, ensemble.members);
  await ensemble.startAll();
  const first = ensemble.member(1).connectString;
  const client = kept(await connect(first));
  const { data } = await client.getData('/zookeeper/config');
  await client.create('/app/zookeeper/config', { data, parents: true });
  const open = async (connectString: string) =>
    new Caller(kept(await startConsole({ ensembles: [{ name: 'test', connectString }] })).url);
  const [below, whole] = [await open(`${first}/app`), await open(first)];
  const count = async (caller: Caller) => (await caller.poll())?.ensemble.servers.length;
  await expect.poll(async () => [await count(below), await count(whole)]).toEqual([1, 3]);
});
