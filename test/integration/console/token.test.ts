/** A proxy or tunnel makes any caller look local. So no call of the console works without the token or a login. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, open, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { describe, expect, it, onTestFinished } from 'vitest';
import { EmbeddedConsole, startConsole } from 'zookeeper-console-ts';
import { READS, WRITES } from '../../../console/src/http/calls.ts';
import { Caller, startAll } from '../../support/console/console.fixture.ts';
import { startWithAdmin } from '../../support/server/admin-surface.fixture.ts';

const CALLS = ['hello', 'sign-in', 'sign-out', ...READS.keys(), ...WRITES.keys()];

async function embed(token?: string, env = {}): Promise<string> {
  const web = new EmbeddedConsole('/console', { ZKCONSOLE_ALLOW_WRITES: 'true', ...env }, token);
  const server = await startWithAdmin(
    { info() {}, warn() {}, error() {} },
    { httpHandlers: [{ path: '/console', handle: (...args) => web.handle(...args), close: () => web.close() }] },
  );
  return `http://127.0.0.1:${server.adminAddress?.port}/console/?token=${web.token}`;
}

async function newFolder(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'console-token-'));
  onTestFinished(() => rm(folder, { recursive: true, force: true }));
  return folder;
}

describe.each([
  ['on its own port', async () => (await startAll({ allowsWrites: true, basePath: '/console' })).url],
  ['in a server', () => embed()],
])('the console %s', (_, start) => {
  it('refuses every call without the right token, says what to do, and serves the empty page', async () => {
    const url = await start();
    const [page, token] = url.split('?token=');
    expect(token).toMatch(/^[\da-f]{48}$/);
    // The owner's visit opens nothing for others.
    await new Caller(url).poll();
    const stranger = new Caller(page);
    for (const wrong of ['', token.slice(0, -1), 'undefined']) {
      const headers = { cookie: `zkconsole-token-${new URL(url).port}=${wrong}`, authorization: `token ${wrong}` };
      for (const name of CALLS) {
        const answer = await stranger.send(`api/${name}?token=${wrong}`, '{"scheme":"digest"}', headers);
        expect(answer, name).toMatchObject({ status: 401, text: expect.stringContaining('address with ?token=') });
      }
    }
    const answer = await stranger.send('?token=wrong');
    expect(answer.status).toBe(200);
    expect(JSON.stringify(answer)).not.toContain(token);
  });

  it('moves the token of its address into a cookie', async () => {
    const [page, token] = (await start()).split('?token=');
    const browser = new Caller(page);
    expect((await browser.send(`../console?token=${token}`)).headers.location).toBe(`./console/?token=${token}`);
    expect((await browser.send(`?token=${token}`)).headers['set-cookie']?.[0]).toMatch(/; HttpOnly; SameSite=Strict$/);
    await expect.poll(() => browser.read('/')).toBe('');
  });
});

it.each([
  ['on its own port', async () => (await startAll({ allowsHttp: true })).url],
  ['in a server', () => embed(undefined, { ZKCONSOLE_ALLOW_HTTP: 'true' })],
])('with plain HTTP allowed, the console %s admits a visitor from elsewhere only with the token', async (_, start) => {
  const [page, token] = (await start()).split('?token=');
  const mapped = { host: 'docker.example:18080', 'x-forwarded-for': '192.0.2.7' };
  const send = (name: string, headers = {}) => new Caller(page).send(name, '{}', { ...mapped, ...headers });
  for (const name of CALLS) expect((await send(`api/${name}`)).status, name).toBe(401);
  const { headers } = await send(`api/hello?token=${token}`);
  // Consoles behind several mapped ports of one host must not replace each other's cookie.
  const cookie = headers['set-cookie']?.[0].split(';')[0];
  expect(cookie).toBe(`zkconsole-token-18080=${token}`);
  expect(JSON.parse((await send('api/hello', { cookie })).text)).toMatchObject({ isAdmitted: true });
  expect((await send('api/hello', { cookie, origin: 'http://other.example' })).status).toBe(403);
});

it('the address that zkconsole passes to a browser works once', async () => {
  const { web, url } = await startAll();
  const [page] = url.split('?');
  const { search } = new URL(web.newLaunchUrl());
  expect(url).not.toContain(search);
  const [first, second] = [new Caller(page), new Caller(page)];
  for (const browser of [first, second]) await browser.send(search);
  expect(await first.call('hello')).toMatchObject({ isAdmitted: true });
  await expect(second.call('hello')).rejects.toThrow('401');
});

it.each([{ password: 'sesame' }, { needsSaslLogin: true }])('there is no token with %j', async (options) => {
  expect((await startAll(options)).url).toMatch(/\d\/$/);
});

it.each(['', ' ', '\n'])('the password or token %j admits nobody, wherever it is set', async (empty) => {
  const file = join(await newFolder(), 'password');
  await writeFile(file, empty);
  await expect(startConsole({ ensembles: [], password: empty })).rejects.toThrow('the password is empty');
  for (const env of [{ ZKCONSOLE_PASSWORD: empty }, { ZKCONSOLE_PASSWORD_FILE: file }])
    expect(() => new EmbeddedConsole('/console', env)).toThrow('the password is empty');
  expect(() => new EmbeddedConsole('/console', { ZKCONSOLE_PASSWORD_FILE: '' })).toThrow('the password file');
  const [page] = (await embed(empty)).split('?');
  await expect(new Caller(page).call(`hello?token=${encodeURIComponent(empty)}`)).rejects.toThrow('401');
});

it('a SASL account with an empty password admits nobody', async () => {
  const { url } = await startAll({ needsSaslLogin: true });
  await expect(new Caller(url).call('sign-in', { scheme: 'sasl', username: 'bob', password: '' })).rejects.toThrow(
    '401 The password is empty',
  );
});

it('zkserver start prints the address, and the run log keeps it', { tags: ['long'] }, async () => {
  const cwd = await newFolder();
  const addresses = 'clientPort=0\nclientPortAddress=127.0.0.1\nadmin.serverAddress=127.0.0.1\nadmin.serverPort=0';
  await writeFile(join(cwd, 'zoo.cfg'), `dataDir=${cwd}/data\n${addresses}\n`);
  const script = fileURLToPath(new URL('../../../dist/zkserver.js', import.meta.url));
  const zkserver = (command: string) => promisify(execFile)(process.execPath, [script, command, 'zoo.cfg'], { cwd });
  try {
    const { stdout, stderr } = await zkserver('start');
    expect(stdout).toBe('Starting zookeeper ... STARTED\n');
    const [, url = ''] = /^The console is at (\S+\?token=\w+)$/m.exec(stderr) ?? [];
    await expect.poll(() => new Caller(url).read('/')).toBe('');
    expect(await readFile(join(cwd, 'zookeeper.out'), 'utf8')).toContain(url);
  } finally {
    await zkserver('stop');
  }
});

it('zkconsole closes a file that gets its token to other users', { tags: ['long'] }, async ({ skip }) => {
  skip(process.platform === 'win32', 'Windows has no file modes');
  const path = join(await newFolder(), 'console.log');
  await using log = await open(path, 'w');
  await log.chmod(0o644);
  const script = fileURLToPath(new URL('../../../dist/zkconsole.js', import.meta.url));
  const { server } = await startAll();
  const words = [script, '--port', '0', server.connectString];
  const child = spawn(process.execPath, words, { stdio: ['ignore', log.fd, 'ignore'] });
  const exited = once(child, 'exit');
  onTestFinished(async () => void (child.kill() && (await exited)));
  await expect.poll(() => readFile(path, 'utf8')).toContain('token=');
  expect((await log.stat()).mode & 0o777).toBe(0o600);
});
