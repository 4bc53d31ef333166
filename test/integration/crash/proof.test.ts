/** Rules 1 to 3: what proves a death. Above all, a living process never loses its session. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import { connect as dial } from 'node:net';
import { basename, dirname, join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { lacksLinux, lacksRoot } from '../../support/crash/needs.fixture.ts';
import { CONNECTS, REGISTERS, startMachine } from './machine.fixture.ts';

/** A connection that is given up stays in the backlog until its process accepts it. */
async function fillBacklog(sign: string): Promise<void> {
  // The whole path is too long for a socket.
  const folder = fs.openSync(dirname(sign), 'r');
  let failure: string | undefined;
  while (failure === undefined) {
    const socket = dial(`/proc/self/fd/${folder}/${basename(sign)}`);
    await once(socket, 'connect').catch((error) => (failure = error.code));
    socket.destroy();
  }
  fs.closeSync(folder);
  expect(failure).toBe('EAGAIN');
}

describe.skipIf(lacksLinux())('a living process keeps its session', () => {
  it('if a copy of its sign refuses', async () => {
    const { hold, visit, home, folder, signs } = await startMachine();
    await hold('a');
    const copy = join(home, 'copy');
    execFileSync('cp', ['-a', folder, copy]);
    const copied = signs(copy);
    expect(copied).toHaveLength(1);

    expect(await visit({ crashFolder: copy })).toMatchObject({ holders: ['a'], warnings: [] });
    expect(copied.filter(fs.existsSync), 'such a sign is removed').toEqual([]);
  });

  it('if its folder is restored from a backup', async () => {
    const { hold, visit, home, folder } = await startMachine();
    await hold('a');
    execFileSync('sh', ['-ec', 'cp -a "$0" backup; rm -r "$0"; cp -a backup "$0"', folder], { cwd: home });
    expect((await visit()).holders).toEqual(['a']);
  });

  it('if it is frozen with a full backlog, and loses it when it is killed after that', async () => {
    const { hold, visit, signs } = await startMachine();
    const frozen = await hold('a');
    void frozen.stop('SIGSTOP');
    expect((await visit()).holders).toEqual(['a']);
    const [sign = ''] = signs().toSorted((one, other) => fs.statSync(one).ctimeMs - fs.statSync(other).ctimeMs);
    await fillBacklog(sign);
    expect((await visit()).holders).toEqual(['a']);

    await frozen.kill();
    expect((await visit()).holders).toEqual([]);
  });

  it('if it hangs up on its neighbours', async () => {
    const { hold, visit, holders } = await startMachine();
    const before = `const { subscribe } = await import('node:diagnostics_channel');
      subscribe('net.server.socket', ({ socket }) => console.log('hangs up') || socket.destroy());`;
    const holder = await hold('a', { before });
    const { warnings } = await visit();
    await holder.prints(/(hangs up.*){4}/s);
    expect([await holders(), warnings]).toEqual([['a'], []]);
  });

  it('if its sign is missing', async () => {
    const { hold, visit, signs, holders } = await startMachine();
    await hold('a');
    const [sign = ''] = signs();
    await visit();
    fs.rmSync(sign);
    await visit();
    expect(await holders()).toEqual(['a']);
  });
});

describe.skipIf(lacksLinux())('a sign', () => {
  const sockets = () => fs.readFileSync('/proc/net/unix', 'utf8');

  it('has its name only while it listens', async () => {
    const { visit, signs } = await startMachine();
    const { renameSync, unlinkSync } = fs;
    const steps: string[] = [];
    let unnamed = '';
    const note = (step: string) =>
      steps.push(`${step}: ${new RegExp(` 00010000 .*${unnamed}`).test(sockets()) ? 'listens' : 'refuses'}`);
    onTestFinished(() => void vi.restoreAllMocks());
    vi.spyOn(fs, 'renameSync').mockImplementation((from, to) => {
      unnamed = basename(String(from));
      note('named');
      renameSync(from, to);
    });
    vi.spyOn(fs, 'unlinkSync').mockImplementation((path) => {
      note('removed');
      unlinkSync(path);
    });

    await (await visit()).client.close();
    note('closed');
    expect([steps, signs()]).toEqual([['named: listens', 'removed: listens', 'closed: refuses'], []]);
  });

  it('keeps the password from other users', async () => {
    const { visit, signs } = await startMachine();
    await visit();
    const [first = ''] = signs();
    // As Kubernetes does with the volumes of a pod that has an `fsGroup`.
    fs.chmodSync(dirname(first), 0o770);
    const { client } = await visit();
    const masked = signs().map((sign) => sign.slice(-32));
    expect(fs.statSync(dirname(first)).mode & 0o777).toBe(0o700);
    expect(masked.filter((each) => sockets().includes(each))).toEqual([]);
    expect(masked).not.toContain(Buffer.from(client.zookeeper.sessionPassword).toString('hex'));
  });

  it("ends with its cluster's worker, while the primary lives", async () => {
    const { hold, visit } = await startMachine();
    const program = `import cluster from 'node:cluster';
      if (cluster.isPrimary) {
        cluster.fork().on('exit', () => console.log('the worker is dead'));
        setInterval(() => undefined, 1000);
      } else {
        console.log('worker ' + process.pid);
        ${CONNECTS} ${REGISTERS}
      }`;
    const primary = await hold('a', { program });
    process.kill(Number(/worker (\d+)/.exec(primary.stdout)?.[1]), 'SIGKILL');
    await primary.prints('the worker is dead');
    expect((await visit()).holders).toEqual([]);
  });

  it('ends with its process, while a child lives', async () => {
    const { hold, visit } = await startMachine();
    const after = "(await import('node:child_process')).spawn('sleep', ['600'], { stdio: 'ignore' });";
    const parent = await hold('a', { after });
    onTestFinished(() => void process.kill(-parent.pid, 'SIGKILL'));
    process.kill(parent.pid, 'SIGKILL');
    await parent.exited;
    expect((await visit()).holders).toEqual([]);
  });

  it('is shown before the first call is sent', async () => {
    const { start, holders, server } = await startMachine();
    const program = `fs.renameSync = () => process.kill(process.pid, 'SIGKILL');
      const client = curator.CuratorFramework.builder(options).connectString(hosts).build().start();
      await client.create('/holders/a', { mode: 'EPHEMERAL', parents: true });`;
    const requests = server.every('write').delayAnswer(1);
    expect(await start('a', { program }).exited).toBe('SIGKILL');
    expect([server.sessions.length, requests.count, await holders()]).toEqual([1, 0, []]);
  });
});

describe.skipIf(lacksRoot())('containers with one volume', { tags: ['long'] }, () => {
  it('close the session of a killed one, and keep that of a frozen one', async () => {
    const { hold, holders, folder } = await startMachine();
    fs.mkdirSync(folder, { recursive: true });
    const start = (name: string) =>
      hold(name, { mounts: `mkdir ${name}; mount --bind run/shop ${name}`, options: { crashFolder: name } });
    const [killed, frozen] = [await start('a'), await start('b')];
    void frozen.stop('SIGSTOP');
    await start('c');
    await killed.kill();
    await expect.poll(holders).toEqual(['b', 'c']);
  });
});

describe.skipIf(lacksRoot())('a refusal proves nothing', { tags: ['long'] }, () => {
  it('through an overlay, where a living socket refuses', async () => {
    const { hold, holders } = await startMachine();
    await hold('a');
    const mounts = `mkdir upper work merged
      mount -t overlay -o lowerdir=run,upperdir=upper,workdir=work overlay merged`;
    const container = await hold('b', { mounts, options: { crashFolder: 'merged/shop' } });
    expect([await holders(), container.stderr]).toEqual([['a', 'b'], '']);
  });

  it('after a reboot, or on another kernel', async () => {
    const { hold, visit, signs } = await startMachine();
    const mounts = 'echo another > boot_id; mount --bind boot_id /proc/sys/kernel/random/boot_id';
    await (await hold('a', { mounts })).kill();
    const [sign = ''] = signs();
    expect([(await visit()).holders, fs.existsSync(sign)]).toEqual([['a'], false]);
  });
});
