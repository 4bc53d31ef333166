// @module-tag long
/** `zkconsole`, and the console on the AdminServer's port. The processes run what `npm run build` made. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { connect, Permission } from 'zookeeper-client-ts';
import { EmbeddedConsole, main } from 'zookeeper-console-ts';
import { type HttpHandler, ZooKeeperServer } from 'zookeeper-server-ts';
import { createCertificateAuthority, TestingServer } from 'zookeeper-server-ts/testing';
import { readClientConfiguration } from 'zookeeper-shell-ts/tools';
import { relay } from '../../../server/src/node/http/relay.ts';
import { Caller, kept } from '../../support/console/console.fixture.ts';

const tls = await (await createCertificateAuthority()).issue({ subject: 'CN=zk', hosts: ['127.0.0.1', 'zk.example'] });

async function newFolder(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'console-'));
  onTestFinished(() => rm(folder, { recursive: true, force: true }));
  return folder;
}

/** Starts a command, and waits for the address in its output. */
async function run([name, ...words]: string[], address: RegExp, env = {}) {
  const script = fileURLToPath(new URL(`../../../dist/${name}.js`, import.meta.url));
  const child = spawn(process.execPath, [script, ...words], { env: { ...process.env, ...env } });
  const closed = once(child, 'close');
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text));
  const stop = async (signal: NodeJS.Signals = 'SIGTERM') => {
    child.kill(signal);
    return { code: (await closed)[0], output };
  };
  onTestFinished(async () => void (await stop('SIGKILL')));
  await expect.poll(() => output).toMatch(address);
  return { address: address.exec(output)?.[1] ?? '', stop };
}

describe('zkconsole', () => {
  it('serves an ensemble with TLS, and closes its session on SIGTERM', async () => {
    const server = kept(await TestingServer.start({ tls: { ...tls, clientAuth: 'none' } }));
    const folder = await newFolder();
    const [ca, properties, password] = ['ca.pem', 'client.properties', 'password'].map((name) => join(folder, name));
    await writeFile(ca, tls.ca);
    await writeFile(password, '\uFEFFsesame\r\n');
    await writeFile(properties, `zookeeper.client.secure=true\nzookeeper.ssl.trustStore.location=${ca}\n`);
    const flags = [
      '--port=0',
      '--base-path=/zk/',
      '--root=/a/',
      `--client-configuration=${properties}`,
      `--password-file=${password}`,
    ];
    const { address, stop } = await run(['zkconsole', `prod=${server.connectString}`, ...flags], /at (\S+\/zk\/) /);
    const caller = new Caller(address);
    await caller.call('sign-in', { scheme: 'none', consolePassword: 'sesame' });
    expect(await caller.call('hello')).toMatchObject({ ensembles: ['prod'], roots: ['/a'], allowsWrites: false });
    await expect.poll(() => caller.read('/')).toBe('');
    await expect.poll(() => caller.poll()).toMatchObject({ ensemble: { servers: [{ role: 'standalone' }] } });
    expect(await stop()).toEqual({ code: 0, output: `The console is at ${address} (read-only)\n` });
    await expect.poll(() => server.sessions).toEqual([]);
  });

  it.each([
    ['--host 0.0.0.0', 'needs HTTPS'],
    ['--host 0.0.0.0 --sasl-login', 'needs HTTPS'],
    ['--host :: --tls-cert LICENSE --tls-key LICENSE', 'and a login'],
    ['--public-url https://zk.example/', 'and a login'],
    ['--public-url http://zk.example/ --sasl-login', 'needs https://'],
    ['--tls-cert LICENSE --tls-key LICENSE', 'as PEM'],
    ['--tls-cert LICENSE', 'need each other'],
    ['--password-file /dev/null', 'the password is empty'],
    ['--password-file missing', 'ENOENT'],
    ['--port 80a', '--port'],
    ['--root app', '--root'],
    ['--base-path zk', '--base-path'],
    ['--allow-write', '--allow-write'],
    ['zk1:port', 'zk1:port'],
    ['a=zk1 a=zk2', 'two ensembles are called a'],
  ])('refuses %s', async (words, message) => {
    const printed = vi.spyOn(console, 'error').mockImplementation(() => undefined);
    onTestFinished(() => printed.mockRestore());
    expect(await main(words.split(' '), readClientConfiguration)).toBe(2);
    expect(printed.mock.calls).toEqual([[expect.stringContaining(message)]]);
  });

  it('has the flags that the manual lists', async () => {
    const printed = vi.spyOn(console, 'log').mockImplementation(() => undefined);
    onTestFinished(() => printed.mockRestore());
    expect(await main(['--help'], readClientConfiguration)).toBe(0);
    const manual = await readFile(new URL('../../../docs/reference/console.md', import.meta.url), 'utf8');
    expect([...(manual.match(/(?<=^\| `)--[\w-]+/gm) ?? []), '--help']).toEqual(
      printed.mock.calls[0][0].match(/(?<=^ {2})--[\w-]+/gm),
    );
  });
});

describe('the AdminServer', () => {
  async function runServer(env: object, printed = /The console is at (\S+)\n/) {
    const folder = await newFolder();
    const file = join(folder, 'zoo.cfg');
    await writeFile(
      file,
      `dataDir=${folder}/data\nclientPort=0\nclientPortAddress=127.0.0.1\nadmin.serverAddress=127.0.0.1\nadmin.serverPort=0\n`,
    );
    const { address, stop } = await run(['zkserver', 'start-foreground', file], printed, env);
    return { caller: new Caller(address.replace(/^(?!http)/, 'http://')), stop };
  }

  async function embed(options: object, env = {}) {
    const embedded = new EmbeddedConsole('/console', env);
    const httpHandlers: HttpHandler[] = [
      { path: '/console', handle: (...args) => embedded.handle(...args), close: () => embedded.close() },
      { path: '/broken', handle: () => Promise.reject(new Error('broken')) },
    ];
    const admin = {
      host: '127.0.0.1',
      port: 0,
      commandUrl: '/commands',
      idleTimeoutMs: 30_000,
      tls: { ...tls, clientAuth: 'none' },
    } as const;
    const dataDir = await newFolder();
    const server = kept(
      await ZooKeeperServer.start({
        dataDir,
        clientPort: 0,
        clientPortAddress: '127.0.0.1',
        admin,
        httpHandlers,
        ...options,
      }),
    );
    const callerWith = (more: object = {}) =>
      new Caller(`https://127.0.0.1:${server.adminAddress?.port}/console/?token=${embedded.token}`, {
        ca: tls.ca,
        ...more,
      });
    return { server, callerWith };
  }

  it('of zkserver has a read-only console, names the missing setting, and stops in order with an open page', async () => {
    const { caller, stop } = await runServer({ ZKCONSOLE_ROOTS: '/a, /b' });
    expect((await caller.send('')).text).toContain('<title>zkconsole');
    expect(await caller.call('hello')).toMatchObject({ allowsWrites: false, roots: ['/a', '/b'] });
    await expect.poll(() => caller.read('/')).toBe('');
    await expect
      .poll(async () => (await caller.poll())?.ensemble.problems.at(-1)?.text)
      .toContain('Add mntr, dirs, cons to 4lw.commands.whitelist');
    expect(await caller.send('', undefined, { host: 'zk.example' })).toMatchObject({
      status: 403,
      text: expect.stringContaining('admin.forceHttps'),
    });
    expect(await stop()).toEqual({ code: 0, output: expect.not.stringMatching(/ERROR|failed/) });
  });

  it('of zkserver has no console with ZKCONSOLE_ENABLED=false', async () => {
    const { caller, stop } = await runServer({ ZKCONSOLE_ENABLED: 'false' }, /AdminServer on (\S+)\/commands/);
    expect((await caller.send('/console/')).status).toBe(404);
    expect((await stop()).output).not.toContain('token');
  });

  it("applies ip ACLs to the visitor's address, and survives a failing handler", async () => {
    const { server, callerWith } = await embed({});
    const client = kept(await connect(server.connectString));
    const data = 'x'.repeat(1_000_000);
    await client.create('/local', { data, acl: [{ perms: Permission.READ, id: { scheme: 'ip', id: '127.0.0.1' } }] });
    expect((await callerWith().send('../broken')).status).toBe(500);
    await expect.poll(async () => (await callerWith().read('/local')) === data).toBe(true);
    await expect.poll(() => callerWith({ localAddress: '127.0.0.2' }).read('/local')).toContain('No permission');
  });

  it('requires a login under another name, and binds it to the address', async () => {
    const { callerWith } = await embed(
      { sasl: { mechanism: 'DIGEST-MD5', users: { bob: 'b' } }, requiredAuthSchemes: ['sasl'] },
      { ZKCONSOLE_ALLOW_WRITES: 'true' },
    );
    await expect.poll(() => callerWith().read('/')).toContain('requires SASL');
    const headers = { host: 'zk.example' };
    const [caller, other] = [callerWith({ headers }), callerWith({ headers, localAddress: '127.0.0.2' })];
    await expect(caller.poll()).rejects.toThrow('401');
    await expect(caller.call('sign-in', { scheme: 'digest', username: 'bob', password: 'b' })).rejects.toThrow('401');
    await caller.call('sign-in', { scheme: 'sasl', username: 'bob', password: 'b' });
    await expect.poll(() => caller.read('/')).toBe('');
    expect(await caller.call('hello')).toMatchObject({ user: 'bob', allowsWrites: true });
    other.cookie = caller.cookie;
    await expect(other.poll()).rejects.toThrow('401');
  });

  it.each([
    ['need', /ssl.clientAuth/],
    ['none', /^$/],
  ])('follows ssl.clientAuth=%s of the client port', async (clientAuth, outcome) => {
    const { callerWith } = await embed({ tls: { ...tls, clientAuth } });
    await expect.poll(() => callerWith().read('/')).toMatch(outcome);
  });

  it('does not connect another machine to a client port on the loopback', async () => {
    const handler = { onStream: vi.fn(), onListening: vi.fn(), onFailure: vi.fn() };
    const port = { bound: { host: '127.0.0.1', port: 2181 }, handler, needsTls: false };
    const visitor = { remote: { host: '192.0.2.7', port: 5000 }, localHost: '192.0.2.1' };
    const error = await new Promise((onClose) =>
      relay([port], visitor, { onOpen: vi.fn(), onBytes: vi.fn(), onClose }),
    );
    expect(String(error)).toContain('no client port is open to 192.0.2.7');
    expect(handler.onStream).not.toHaveBeenCalled();
  });
});
