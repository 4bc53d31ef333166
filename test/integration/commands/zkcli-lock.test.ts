/** `zkcli lock` and its command, as real processes. */
// @module-tag long
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { type CuratorFramework, connect, recommended } from 'zookeeper-client-ts';
import { InterProcessReadWriteLock, lockManager } from 'zookeeper-recipes-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { TcpProxy } from '../../support/client/tcp-proxy.fixture.ts';
import { Terminal, whyNoTerminal } from './terminal.fixture.ts';
import { ZKCLI, Zkcli } from './zkcli.fixture.ts';

let server: TestingServer;
let client: CuratorFramework;
let count = 0;
let path: string;

beforeAll(async () => {
  server = await TestingServer.start();
  client = await connect(server.connectString, { ...recommended, sessionTimeoutMs: 60_000 });
});
beforeEach(() => {
  path = `/locks/${++count}`;
});
afterAll(async () => {
  await client.close();
  await server.close();
});

const lock = (...words: string[]) =>
  new Zkcli(['-server', server.connectString, '-timeout', '60000', 'lock', ...words]);
const sh = (script: string) => ['--', 'sh', '-c', script];
const writeLock = () => new InterProcessReadWriteLock(client, path).writeLock;
const untilInLine = (length: number) => expect.poll(() => client.getChildren(path)).toHaveLength(length);

async function isFree(): Promise<boolean> {
  const held = await writeLock().tryAcquire({ timeoutMs: 60_000 });
  await held?.release();
  return held !== undefined;
}

/** A zombie does not run. */
const isRunning = (pid: number): boolean =>
  /^\s*[^Z\s]/.test(spawnSync('ps', ['-o', 'stat=', '-p', String(pid)], { encoding: 'utf8' }).stdout);

/** Prints its process id, and each SIGTERM. Only SIGKILL ends it, or a minute or two. */
const STUBBORN = 'trap "echo term" TERM; echo "$$ up"; for i in $(seq 1200); do sleep 0.05; done 2>/dev/null';

describe('the command', () => {
  it('gets its arguments as they are, the streams, and the path and token of the lock', async () => {
    const words = ['--json', '-server', '--help', '-n', '--', '', 'a b', `"it's"`, '$HOME', '*'];
    const script = 'printf "[%s]" "$@"; cat; echo "$ZK_LOCK_PATH $ZK_LOCK_TOKEN" >&2; exit 7';
    const run = await lock(path, ...sh(script), 'sh', ...words).prints('[*]');
    const [name] = await client.getChildren(path);
    const stat = await client.checkExists(`${path}/${name}`);
    expect(await run.finish('input')).toEqual({
      code: 7,
      out: `${words.map((word) => `[${word}]`).join('')}input`,
      err: `${path} ${stat?.czxid}\n`,
    });
    expect(await isFree()).toBe(true);
  });

  it.each([
    [127, ['--', 'no-such-command'], 'no-such-command: command not found'],
    [127, ['--', ''], ': command not found'],
    [126, ['--', '/'], "/: can't be run"],
    [137, sh('kill -9 $$'), ''],
    [2, ['--'], 'a command is needed after --'],
  ])('gives the exit code %d for %j', async (code, words, message) => {
    expect(await lock(path, ...words).finish()).toEqual({ code, out: '', err: expect.stringContaining(message) });
    expect(await isFree()).toBe(true);
  });

  it('keeps the lock for as long as a child in the background runs', async () => {
    const run = await lock(path, ...sh('exec 3<&0; (read line <&3; echo child) & echo $$; exit 3')).prints('\n');
    await expect.poll(() => isRunning(Number(run.out))).toBe(false);
    expect(await isFree()).toBe(false);
    expect(await run.finish('go\n')).toMatchObject({ code: 3, out: expect.stringContaining('child') });
  });

  const AS_PROCESS_1 = ['unshare', '--map-root-user', '--pid', '--fork', '--kill-child', '--mount-proc'];
  const hasNamespaces = spawnSync('unshare', [...AS_PROCESS_1.slice(1), 'true']).status === 0;

  it.skipIf(!hasNamespaces)('has ended if only zombies are left, as in a container without an init', async () => {
    const words = ['-server', server.connectString, 'lock', path, ...sh('(sleep 0.2; echo child) &')];
    expect(await new Zkcli(words, AS_PROCESS_1).finish()).toEqual({ code: 0, out: 'child\n', err: '' });
  });

  it('gets the signals of zkcli, with all its children, and keeps the lock until it ends', async () => {
    const names = ['TERM', 'INT', 'HUP', 'QUIT'];
    const child = `for (const name of ${JSON.stringify(names)}) process.on('SIG' + name, () => console.log(name));
      console.log('up'); process.stdin.resume();`;
    const script = `trap : ${names.join(' ')}; "$0" -e "$1"; exit 5`;
    const run = await lock(path, ...sh(script), process.execPath, child).prints('up');
    for (const name of [...names, 'TERM']) {
      run.out = '';
      run.child.kill(`SIG${name}` as NodeJS.Signals);
      await run.prints(name);
    }
    expect(await isFree()).toBe(false);
    expect(await run.finish()).toMatchObject({ code: 5 });
  });

  it.skipIf(whyNoTerminal() !== undefined)('reads a terminal, runs on after Ctrl-Z, and gets Ctrl-C', async () => {
    await using terminal = new Terminal(['bash', '--norc', '--noprofile', '-i'], { HISTFILE: '' });
    const script = 'echo up$((1+1)); while read line; do echo "got $line"; done';
    terminal.type(
      `${process.execPath} ${ZKCLI} -server ${server.connectString} lock ${path} -- sh -c '${script}'; echo "code $?."\n`,
    );
    await terminal.sees('up2');
    terminal.type('\x1a');
    await terminal.sees('zkcli is not suspended');
    terminal.type('a line\n');
    await terminal.sees('got a line');
    terminal.type('\x03');
    await terminal.sees('code 130.');
    expect(await isFree()).toBe(true);
  });
});

describe('the lock', () => {
  it('excludes that of lockManager, in both directions', async () => {
    const locks = lockManager(client, '/locks');
    let waiting: Zkcli | undefined;
    const token = await locks.request(String(count), async (held) => {
      expect(await lock('-n', path, ...sh('echo ran')).finish()).toEqual({ code: 1, out: '', err: '' });
      expect(await lock(path, '-w', '0', '-s', '-E', '0', ...sh('echo ran')).finish()).toEqual({
        code: 0,
        out: '',
        err: '',
      });
      const began = performance.now();
      expect(await lock(path, '-w', '0.8', '-E', '42', ...sh('echo ran')).finish()).toEqual({
        code: 42,
        out: '',
        err: '',
      });
      expect(performance.now() - began).toBeGreaterThan(800);
      waiting = lock(path, '-w', '600', ...sh('echo $ZK_LOCK_TOKEN; cat'));
      await untilInLine(2);
      return held.token;
    });
    await waiting?.prints('\n');
    expect(BigInt(waiting?.out ?? '')).toBeGreaterThan(token);
    expect(await locks.request(String(count), { ifAvailable: true, mode: 'shared' }, (held) => held)).toBeNull();
    expect(await waiting?.finish()).toMatchObject({ code: 0 });
  });

  it('is shared among readers with -s', async () => {
    const run = await lockManager(client, '/locks').request(String(count), { mode: 'shared' }, () =>
      lock(path, '-sn', ...sh('echo up; cat')).prints('up'),
    );
    expect(await isFree()).toBe(false);
    await new InterProcessReadWriteLock(client, path).readLock.using(() => run.finish());
    expect(await isFree()).toBe(true);
  });

  it('is held until a signal without a command, and a signal ends a wait', async () => {
    const holder = await lock(path).prints('\n');
    const waiter = lock(path, ...sh('echo ran'));
    await untilInLine(2);
    waiter.child.kill('SIGINT');
    expect(await waiter.ended).toEqual({ code: 130, out: '', err: '' });
    expect(await client.getChildren(path)).toHaveLength(1);
    holder.child.kill('SIGTERM');
    expect(await holder.ended).toEqual({ code: 143, out: expect.stringMatching(/^\d+\n$/), err: '' });
    expect(await isFree()).toBe(true);
  });

  it('lies below the chroot, and outlasts a restart of the server', async () => {
    await client.ensurePath('/chroot');
    const words = ['-server', `${server.connectString}/chroot`, '-timeout', '60000', 'lock', path];
    const run = await new Zkcli([...words, ...sh('echo up; cat')]).prints('up');
    await server.restart();
    await expect.poll(() => client.getChildren(`/chroot${path}`)).toHaveLength(1);
    expect(await run.finish('end')).toEqual({ code: 0, out: 'up\nend', err: '' });
  });

  it('is no conflict if no server answers, and a wait without a limit goes on', async () => {
    await using proxy = await TcpProxy.start(server.port);
    proxy.silence();
    const options = ['-server', proxy.connectString, '-timeout', '2000', '-waitforconnection'];
    const standby = new Zkcli([...options, 'lock', path, '--', 'echo', 'ran']);
    const { code, out, err } = await new Zkcli([
      ...options,
      '--json',
      'lock',
      path,
      '-n',
      '-E',
      '0',
      '--',
      'true',
    ]).finish();
    expect([code, out, JSON.parse(err).error.code]).toEqual([125, '', 'CONNECTION_LOSS']);
    await expect.poll(() => standby.err).toContain('ConnectionLoss');
    proxy.heal();
    await standby.prints('ran');
  });

  it('is taken over TLS with -client-configuration', async () => {
    await using secure = await TestingServer.start({ tls: { clientAuth: 'none' } });
    const folder = await mkdtemp(join(tmpdir(), 'zkcli-lock-'));
    onTestFinished(() => rm(folder, { recursive: true }));
    const [store, file] = [join(folder, 'trusted.pem'), join(folder, 'client.properties')];
    await writeFile(store, secure.certificateAuthority.cert);
    await writeFile(file, `zookeeper.client.secure=true\nzookeeper.ssl.trustStore.location=${store}\n`);
    const words = ['-server', secure.connectString, '-client-configuration', file, 'lock', path, '--', 'echo', 'ran'];
    expect(await new Zkcli(words).finish()).toEqual({ code: 0, out: 'ran\n', err: '' });
  });

  it('is refused inside the shell', async () => {
    const { code, err } = await new Zkcli(['-server', server.connectString]).finish(`lock ${path} -- true\n`);
    expect([code, err]).toEqual([1, expect.stringContaining('lock does not run inside this shell')]);
  });
});

describe('before the lock passes on, the command is ended', () => {
  /** The command has a sixth of the session to die. */
  async function holdStubbornly(
    connectString: string,
    script = STUBBORN,
    wrapper: string[] = [],
  ): Promise<{ run: Zkcli; pid: number }> {
    const words = ['-server', connectString, '-timeout', '5000', 'lock', path, ...sh(script)];
    const run = await new Zkcli(words, wrapper).prints(' up');
    return { run, pid: Number.parseInt(run.out, 10) };
  }
  const runsAtHandOver = (pid: number) => writeLock().using(() => isRunning(pid));

  it('after kill -9 of zkcli, but not a process that has left the group', async () => {
    const away = `require('child_process').spawn('sleep', ['120'], { detached: true, stdio: 'ignore' })`;
    const leave = `"${process.execPath}" -e "const c = ${away}; c.unref(); console.error(String(c.pid))"`;
    const { run, pid } = await holdStubbornly(server.connectString, `${leave}; ${STUBBORN}`);
    await expect.poll(() => run.err).toMatch(/^\d+\n$/);
    const daemon = Number(run.err);
    onTestFinished(() => void process.kill(daemon));
    run.child.kill('SIGKILL');
    await once(run.child, 'exit');
    expect(await runsAtHandOver(pid)).toBe(false);
    expect((await run.ended).out).toContain('term');
    expect(isRunning(daemon)).toBe(true);
  });

  /** After its timers, Node handles the exit of a child before the timers that have become due since. */
  const STOP_IN_TIMER = "process.on('SIGURG',()=>setTimeout(()=>process.kill(process.pid,'SIGSTOP')))";

  it.each([
    ['at any moment', 'SIGSTOP', []],
    [
      "so that it sees the command's end first",
      'SIGURG',
      ['env', `NODE_OPTIONS=--import=data:text/javascript,${STOP_IN_TIMER}`],
    ],
  ])('while zkcli is stopped %s', async (_, signal, wrapper) => {
    const { run, pid } = await holdStubbornly(server.connectString, STUBBORN, wrapper);
    run.child.kill(signal);
    expect(await runsAtHandOver(pid)).toBe(false);
    run.child.kill('SIGCONT');
    expect(await run.ended).toMatchObject({ code: 137, err: expect.stringContaining('is given up') });
  });

  it('when the network is silent, and a command that then ends with 0 has not succeeded', async () => {
    await using proxy = await TcpProxy.start(server.port);
    const { run, pid } = await holdStubbornly(proxy.connectString, STUBBORN.replace('echo term', 'echo term; exit 0'));
    proxy.silence();
    expect(await runsAtHandOver(pid)).toBe(false);
    expect(await run.ended).toEqual({
      code: 125,
      out: `${pid} up\nterm\n`,
      err: expect.stringContaining('is given up'),
    });
  });
});

it('a command runs on without its guard, with a warning', async () => {
  const run = await lock(path, ...sh('echo up; cat')).prints('up');
  const found = spawnSync('pgrep', ['-P', String(run.child.pid), '-f', 'The guard of zkcli'], { encoding: 'utf8' });
  expect(found.stdout).toMatch(/^\d+\n$/);
  process.kill(Number(found.stdout), 'SIGKILL');
  await expect.poll(() => run.err).toContain('the guard process has ended');
  expect(await run.finish('end')).toMatchObject({ code: 0, out: 'up\nend' });
});

it('a command is killed when its znode is deleted', async () => {
  const run = await lock(path, ...sh(STUBBORN)).prints(' up');
  await client.delete(`${path}/${(await client.getChildren(path))[0]}`);
  expect(await run.ended).toMatchObject({ code: 137, err: expect.stringContaining('its znode was deleted') });
});
