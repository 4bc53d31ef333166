/** `zkcli lock` and its command, as real processes. */
// @module-tag long
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { type CuratorFramework, connect } from 'zookeeper-client-ts';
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
  client = await connect(server.connectString, { sessionTimeoutMs: 60_000 });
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

function guardOf(run: Zkcli): number {
  const found = spawnSync('pgrep', ['-P', String(run.child.pid), '-f', 'The guard of zkcli'], { encoding: 'utf8' });
  expect(found.stdout).toMatch(/^\d+\n$/);
  return Number(found.stdout);
}

/** A folder with these shell scripts. */
async function withScripts(scripts: Record<string, string>): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'zkcli-lock-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  for (const [name, text] of Object.entries(scripts))
    await writeFile(join(folder, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  return folder;
}

it.each([0, 3])("the manual's cron line sleeps, and exits with the backup's %d", async (code) => {
  const manual = await readFile(new URL('../../../docs/reference/zkcli.md', import.meta.url), 'utf8');
  const folder = await withScripts({
    zkcli: 'exec "$NODE" "$ZKCLI" "$@"',
    sleep: 'echo sleeps; cat',
    'backup.sh': `exit ${code}`,
  });
  const line = String(/^0 3 \* \* \* (.*)/m.exec(manual)?.[1])
    .replace(/zk1\S+/, server.connectString)
    .replace('/opt', folder);
  const cron = () => new Zkcli([], ['sh', '-c', `export NODE="$0" ZKCLI="$1" PATH="${folder}:$PATH"; ${line}`]);
  const first = await cron().prints('sleeps');
  expect(await cron().finish()).toEqual({ code: 0, out: '', err: '' });
  expect(await first.finish()).toEqual({ code, out: 'sleeps\n', err: '' });
});

describe('the command', () => {
  it('gets the environment as it is, also what a shell would change', async () => {
    const variables = ['log.level=a b', 'IFS=x', 'PWD=/nowhere', 'OPTIND=z', '_=', 'V0=\'"\\c $V1\n#'];
    const words = ['-server', server.connectString, 'lock', path, '--', 'env'];
    const { out } = await new Zkcli(words, ['env', '-i', ...variables]).finish();
    expect(out.replace(/^ZK_LOCK_.*\n/gm, '')).toBe(`${variables.join('\n')}\n`);
  });

  it.each(['plain', 'day=1'])('is a child of zkcli, and leads its group, with the name %s', async (name) => {
    const run = lock(path, '--', join(await withScripts({ [name]: 'kill -0 -$$ && echo $PPID' }), name));
    expect(await run.finish()).toEqual({ code: 0, out: `${run.child.pid}\n`, err: '' });
  });

  it('gets SIGUSR1 and SIGUSR2 without its children, and no debugger opens', async () => {
    const script =
      'trap "echo SIGUSR1" USR1; trap "echo SIGUSR2" USR2; exec 3<&0; cat <&3 & echo up; until wait; do :; done';
    const run = await writeLock().using(async () => {
      const waiter = lock(path, ...sh(script));
      await untilInLine(2);
      waiter.child.kill('SIGUSR1');
      return waiter;
    });
    await run.prints('up');
    for (const name of ['SIGUSR1', 'SIGUSR2'] as const) {
      process.kill(guardOf(run), name);
      run.child.kill(name);
      await run.prints(name);
    }
    expect(await run.finish('end')).toEqual({ code: 0, out: 'up\nSIGUSR1\nSIGUSR2\nend', err: '' });
  });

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
    const names = ['TERM', 'INT', 'HUP', 'QUIT', 'ALRM', 'WINCH'];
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

/** An option for Node that changes `fs` or `cp` before the program starts. */
function preload(code: string): string {
  const text = `import fs from 'fs'; import cp from 'child_process'; import m from 'module'; ${code}; m.syncBuiltinESMExports();`;
  return `--import=data:text/javascript;base64,${btoa(text)}`;
}

describe.each(['/proc', 'ps', 'a ps without session ids'])('other process groups, found with %s,', (source) => {
  /** The ways to make a group. Each runs `work`, which prints its process id. */
  const GROUPS = [
    'timeout 100 work',
    `timeout 100 sh -c 'timeout 100 work; :'`,
    `bash -c 'set -m; work & wait'`,
    `bash -c 'set -m; true | work; :'`,
    `perl -e 'setpgrp; exec "work"'`,
  ];
  interface Scene {
    readonly run: Zkcli;
    readonly proxy: TcpProxy;
    readonly pids: readonly number[];
  }
  /** The command itself has ended, and the lock stays taken. */
  async function outliveCommand({ run, pids }: Scene): Promise<void> {
    await expect.poll(() => isRunning(Number.parseInt(run.out, 10))).toBe(false);
    expect(await lock(path, '-w', '1', '--', 'true').finish()).toMatchObject({ code: 1 });
    expect(pids.filter(isRunning)).toEqual(pids);
  }
  const ENDS: Record<string, (scene: Scene) => unknown> = {
    SIGHUP: ({ run }) => run.child.kill('SIGHUP'),
    SIGSTOP: ({ run }) => run.child.kill('SIGSTOP'),
    'kill -9': ({ run }) => run.child.kill('SIGKILL'),
    'a silent network': ({ proxy }) => proxy.silence(),
    'a SIGTERM that they ignore, and kill -9': async (scene) => {
      scene.run.child.kill('SIGTERM');
      await outliveCommand(scene);
      scene.run.child.kill('SIGKILL');
    },
    "the command's own end": async (scene) => {
      // The script exits at both. Without session ids, zkcli must look while the parent lives, as it does at SIGWINCH.
      scene.run.child.kill(source.includes('without') ? 'SIGWINCH' : 'SIGUSR1');
      await outliveCommand(scene);
      for (const pid of scene.pids) process.kill(pid, 'SIGKILL');
    },
    'the deletion of the znode': async ({ run }) => {
      await client.delete(`${path}/${(await client.getChildren(path))[0]}`);
      await once(run.child, 'exit');
    },
  };
  const HIDE_PROC = `const read = fs.readFileSync;
    fs.readFileSync = (file, ...rest) => read(String(file).startsWith('/proc/') ? '/nowhere' : file, ...rest);`;
  const ALSO_IN_GUARD = `const { spawn } = cp;
    cp.spawn = (file, words, options) =>
      spawn(file, file === process.execPath ? ['-e', ${JSON.stringify(HIDE_PROC)} + words[1]] : words, options);`;

  it.each(Object.entries(ENDS))('do not outlive the lock after %s', async (_, end) => {
    const folder = await withScripts({
      work: 'trap "" TERM; echo "$$ up"; exec sleep 100',
      ps: `${source === 'ps' ? '' : 'case "$*" in *sid=*) exit 1; esac;'} exec /bin/ps "$@"`,
    });
    await using proxy = await TcpProxy.start(server.port);
    const script = `echo $$; trap exit USR1 WINCH; ${GROUPS.join(' & ')} & wait`;
    const options = source === '/proc' ? '' : preload(HIDE_PROC + ALSO_IN_GUARD);
    const run = new Zkcli(
      ['-server', proxy.connectString, '-timeout', '6000', 'lock', path, ...sh(script)],
      ['env', `PATH=${folder}:${process.env.PATH}`, `NODE_OPTIONS=${options}`],
    );
    const started = () => (run.out.match(/\d+(?= up)/g) ?? []).map(Number);
    await expect.poll(started).toHaveLength(GROUPS.length);
    const pids = started();
    await end({ run, proxy, pids });
    expect(await writeLock().using(() => pids.filter(isRunning), { timeoutMs: 40_000 })).toEqual([]);
  });
});

describe.each([
  ['SIGTERM', 'TERM'],
  ['SIGHUP', 'HUP'],
  ['SIGKILL', 'TERM'],
] as const)('after %s to zkcli, a worker in a group of its own gets one %s', (sent, name) => {
  const worker = `setpgrp; $| = 1; $SIG{${name}} = sub { print "signal\\n"; $left = 10 }; $left = 600; print "up\\n";
    select undef, undef, undef, 0.1 while $left--; print "clean\\n"`;
  const forwards = `trap 'sleep 0.3; kill -${name} $!' ${name}; "$1" & wait; wait`;

  it.each([
    ['forwards it', 'exec "$0" "$1"', forwards],
    ['forwards it, and its wrapper dies', '"$0" "$1"; :', forwards],
    ['dies', 'exec "$0" "$1"', '"$1"; :'],
    ['ends a while after its wrapper', '"$0" "$1"; :', `trap 'sleep 0.3; exit' ${name}; "$1" & wait`],
  ])('if the script %s', async (_, wrapper, script) => {
    const folder = await withScripts({ script, worker: `exec perl -e '${worker}'` });
    const run = await lock(path, ...sh(wrapper), join(folder, 'script'), join(folder, 'worker')).prints('up');
    run.child.kill(sent);
    expect((await run.prints('clean')).out).toBe('up\nsignal\nclean\n');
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

  it('after kill -9 of zkcli, but not a process that has left the session', async () => {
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

  it.each(['SIGSTOP', 'SIGKILL'])('if zkcli gets %s as soon as it has made the process', async (signal) => {
    const strike = preload(`const { spawn } = cp;
      cp.spawn = (file, words, options) => {
        const child = spawn(file, words, options);
        if (file === process.execPath) return child;
        fs.writeSync(2, 'made\\n');
        process.kill(process.pid, '${signal}');
        return child;
      };`);
    const words = ['-server', server.connectString, '-timeout', '5000', 'lock', path, '--', 'echo', 'ran'];
    const run = new Zkcli(words, ['env', `NODE_OPTIONS=${strike}`]);
    await expect.poll(() => run.err).toContain('made');
    await writeLock().using(() => run.child.kill('SIGCONT'));
    expect((await run.ended).out).toBe('');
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
  process.kill(guardOf(run), 'SIGKILL');
  await expect.poll(() => run.err).toContain('the guard process has ended');
  expect(await run.finish('end')).toMatchObject({ code: 0, out: 'up\nend' });
});

it('a command is killed when its znode is deleted', async () => {
  const run = await lock(path, ...sh(STUBBORN)).prints(' up');
  await client.delete(`${path}/${(await client.getChildren(path))[0]}`);
  expect(await run.ended).toMatchObject({ code: 137, err: expect.stringContaining('its znode was deleted') });
});
