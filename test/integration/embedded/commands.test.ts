/** The commands and the consoles with a `file:` string, and the manual's move to an ensemble. */
// @module-tag long
import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { Caller } from '../../support/console/console.fixture.ts';
import { freePorts } from '../../support/process/free-ports.fixture.ts';
import { isSkipped } from '../../support/process/needed-programs.fixture.ts';
import { connecting, HOLDING, heldAt, usePlaces } from './folder.fixture.ts';

describe.skipIf(isSkipped('folders', ['tar'], process.platform === 'win32' ? 'they need signals' : undefined))(
  'a folder',
  () => {
    const newPlace = usePlaces();

    it('is hosted by zkcli if nobody else does, and visited otherwise', async (test) => {
      const { command, startUntil, hostPid } = newPlace(test);
      expect(await command('zkcli', '-server', 'file:./data', 'create', '/app', 'hello').exited).toBe(0);
      const host = await startUntil('connected', connecting());
      const get = command('zkcli', '-server', 'file:./data#/app', '--raw', 'get', '/');
      expect([await get.exited, get.stdout, get.stderr, hostPid()]).toEqual([0, 'hello', '', host.pid]);
    });

    it('is not created by a command that adds no znode', async (test) => {
      const { command, data } = newPlace(test);
      for (const words of ['ls /', 'get /', 'stat /', 'delete /a', 'set /a b', 'jobs', 'schedule /a']) {
        const zkcli = command('zkcli', '-server', 'file:./data', ...words.split(' '));
        expect([await zkcli.exited, zkcli.stderr], words).toEqual([1, expect.stringContaining('it does not exist')]);
      }
      const web = command('zkconsole', 'file:./data', '--port', '0');
      await web.prints(/token=\w+/);
      const caller = new Caller(/http\S+/.exec(web.stdout + web.stderr)?.[0] ?? '');
      await expect.poll(() => caller.read('/')).toContain('it does not exist');
      expect(existsSync(data)).toBe(false);
      expect(await command('zkcli', '-server', 'file:./data', 'create', '/a', 'b').exited).toBe(0);
      await expect.poll(() => caller.read('/a')).toBe('b');
    });

    it('is not begun among other files by a command that adds no znode, but in an empty folder', async (test) => {
      const { command, data } = newPlace(test);
      mkdirSync(join(data, 'empty'), { recursive: true });
      const zkcli = command('zkcli', '-server', 'file:./data', 'ls', '/');
      expect([await zkcli.exited, zkcli.stderr]).toEqual([1, expect.stringContaining('no version-2')]);
      const web = command('zkconsole', 'file:./data', '--port', '0');
      await web.prints(/token=\w+/);
      const caller = new Caller(/http\S+/.exec(web.stdout + web.stderr)?.[0] ?? '');
      await expect.poll(() => caller.read('/')).toContain('no version-2');
      expect(readdirSync(data)).toEqual(['empty']);
      expect(await command('zkcli', '-server', 'file:./data/empty', 'ls', '/').exited).toBe(0);
      expect(await command('zkcli', '-server', 'file:./data', 'create', '/a', 'b').exited).toBe(0);
      await expect.poll(() => caller.read('/a')).toBe('b');
    });

    it('is created by the first line of a script that adds a znode', (test) => {
      const { cwd, data } = newPlace(test);
      const words = [join(cwd, '../node_modules/curator-ts/dist/zkcli.js'), '-server', 'file:./data', '--raw'];
      const script = (input: string) => spawnSync(process.execPath, words, { cwd, input, encoding: 'utf8' });
      expect([script('ls /\n').status, existsSync(data)]).toEqual([1, false]);
      expect(script('create /a hello\nget /a\n')).toMatchObject({
        status: 0,
        stdout: 'hello\n',
        stderr: 'Created /a\n',
      });
    });

    it('is not created by addauth, whose identity counts for the line that does create it', (test) => {
      const { cwd, data } = newPlace(test);
      const words = [join(cwd, '../node_modules/curator-ts/dist/zkcli.js'), '-server', 'file:./data', '--raw'];
      const script = (lines: string) =>
        spawnSync(process.execPath, words, { cwd, input: `addauth digest a:b\n${lines}`, encoding: 'utf8' });
      expect([script('ls /\n').status, existsSync(data)]).toEqual([1, false]);
      expect(script('create /a hello auth::cdrwa\nget /a\n')).toMatchObject({ status: 0, stdout: 'hello\n' });
    });

    it('keeps the lock of a killed zkcli until its timeout, because its command may still run', async (test) => {
      const { command, startUntil } = newPlace(test);
      const work = [process.execPath, '-e', "console.log('works'); setTimeout(() => {}, 600_000)"];
      const zkcli = command('zkcli', '-server', 'file:./data', '-timeout', '9000', 'lock', '/locks/a', '--', ...work);
      await zkcli.prints('works');
      const waiter = await startUntil('asked', connecting() + HOLDING);
      const killedAt = Date.now();
      process.kill(zkcli.pid, 'SIGKILL');
      await waiter.prints('holds');
      expect(heldAt(waiter) - killedAt).toBeGreaterThan(7000);
    });

    it('is shown by zkconsole, also after the death of its host', async (test) => {
      const { command, startUntil } = newPlace(test);
      const host = await startUntil(
        'made',
        `${connecting()} await client.create('/a', { data: 'b' }); console.log('made');`,
      );
      const web = command('zkconsole', 'file:./data', '--port', '0');
      await web.prints(/token=\w+/);
      const caller = new Caller(/http\S+/.exec(web.stdout + web.stderr)?.[0] ?? '');
      await expect.poll(() => caller.read('/a')).toBe('b');
      await host.stop('SIGKILL');
      expect(await command('zkcli', '-server', 'file:./data', 'set', '/a', 'c').exited).toBe(0);
      await expect.poll(() => caller.read('/a')).toBe('c');
    });

    it('is shown by a mounted console, below the chroot and the namespace of its client', async (test) => {
      const service = await newPlace(test).startUntil(
        /port \d+\n/,
        `
      const outside = await connect(embedded('./data'));
      await outside.create('/apps/shop/a', { data: 'b', parents: true });
      const client = await connect('file:./data#/apps', { namespace: 'shop' });
      const { consoleHandler } = await import('curator-ts/console');
      const http = (await import('node:http')).createServer(consoleHandler(client, { authorize: () => 'read' }));
      http.listen(0, '127.0.0.1', () => console.log('port ' + http.address().port));`,
      );
      const caller = new Caller(`http://127.0.0.1:${/\d+/.exec(service.stdout)}/`);
      await expect.poll(() => caller.read('/a')).toBe('b');
    });

    it('moves to an ensemble as the guide says, with its jobs and with higher tokens', async (test) => {
      const { command, startUntil, cwd, data } = newPlace(test);
      const before = await startUntil(
        'holds',
        `${connecting()}
      await new curator.JobQueue(client, '/jobs').add('kept'); ${HOLDING}`,
      );
      await before.stop('SIGKILL');
      const ports = await freePorts(9);
      const members = [1, 2, 3].map((id) => `server.${id}=127.0.0.1:${ports[id + 2]}:${ports[id + 5]}`);
      for (const id of [1, 2, 3]) {
        mkdirSync(join(cwd, `zk${id}`));
        writeFileSync(join(cwd, `zk${id}/myid`), String(id));
        const own = [`dataDir=zk${id}`, `clientPort=${ports[id - 1]}`, 'clientPortAddress=127.0.0.1'];
        writeFileSync(join(cwd, `zk${id}.cfg`), [...own, 'admin.enableServer=false', ...members].join('\n'));
      }
      cpSync(join(data, 'version-2'), join(cwd, 'zk1/version-2'), { recursive: true });
      const recover = command('zkserver', 'recover', 'zk1.cfg');
      expect([await recover.exited, existsSync(join(cwd, 'zk1/version-2/currentEpoch'))], recover.stderr).toEqual([
        0,
        true,
      ]);
      const first = command('zkserver', 'start-foreground', 'zk1.cfg');
      command('zkserver', 'start-foreground', 'zk2.cfg');
      await first.prints('this server is leader');
      command('zkserver', 'start-foreground', 'zk3.cfg');
      const after = await startUntil(
        'holds',
        `${connecting('{ timeoutMs: 60_000 }', `'127.0.0.1:${ports[2]}'`)}
      new curator.JobQueue(client, '/jobs').work(({ data }) => console.log('job ' + data)); ${HOLDING}`,
      );
      await after.prints('job kept');
      const [old, present] = [before, after].map(({ stdout }) => BigInt(/holds (\d+)/.exec(stdout)?.[1] ?? ''));
      expect(present).toBeGreaterThan(old);
    });
  },
);
