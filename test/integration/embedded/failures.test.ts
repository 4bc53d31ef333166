/** A folder that can't be used gets a `FolderError` that names it, the reason and the remedy. */
// @module-tag long
import { execFileSync, spawnSync } from 'node:child_process';
import {
  chmodSync,
  chownSync,
  globSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { describe, it } from 'vitest';
import { Caller } from '../../support/console/console.fixture.ts';
import { isSkipped } from '../../support/process/needed-programs.fixture.ts';
import { connecting, HOLDING, usePlaces } from './folder.fixture.ts';

const isRoot = process.platform === 'linux' && process.geteuid?.() === 0;
/** All modules are loaded by then, so the user needs no access to them. */
const asUser = (id: number) => `process.setgid(${id}); process.setuid(${id});\n`;
/** Only a rejection at once ends such a program within a test's time. */
const CONNECT = connecting('{ timeoutMs: 3_600_000 }');
const HEARING = "client.on('error', (error) => console.log('heard ' + error.code + ': ' + error.message));\n";
/** A session whose password was read is not closed at the exit, so the last write is that of `/n49`. */
const WRITES = `${CONNECT} client.zookeeper.sessionPassword; for (let n = 0; n < 50; n++) await client.create('/n' + n); process.exit();`;

describe.skipIf(isSkipped('folders', ['tar'], process.platform === 'win32' ? 'they need signals' : undefined))(
  'a folder',
  () => {
    const newPlace = usePlaces();

    async function expectRefusal(test, program, ...parts: (string | RegExp)[]) {
      test.expect(await program.exited).toBe(3);
      for (const part of ['FolderError FOLDER_UNUSABLE: ', ...parts]) test.expect(program.stdout).toMatch(part);
      test.expect(program.stderr).toBe('');
    }

    it.concurrent('keeps its data if a cleaner removes the old files before its host ends', async (test) => {
      const { start, startUntil, data } = newPlace(test);
      const files = () => readdirSync(join(data, 'version-2'));
      test.expect(await start(WRITES).exited).toBe(0);
      const host = await startUntil('waits', `${CONNECT} closeOnSignals(client); console.log('waits');`);
      await test.expect.poll(() => files().filter((name) => /^snapshot\.\w+$/.test(name))).toHaveLength(2);
      for (const name of files()) if (/^(snapshot\.|log\.1$)/.test(name)) rmSync(join(data, 'version-2', name));
      await host.stop('SIGTERM');
      await startUntil('has 51', `${CONNECT} console.log('has ' + (await client.getChildren('/')).length);`);
    });

    it.concurrent.for([
      ['a file in its place', (data) => writeFileSync(data, '')],
      [
        'a file in place of run',
        (data) => writeFileSync(join(mkdirSync(data, { recursive: true }) ?? data, 'run'), ''),
      ],
    ])('is refused with %s', async ([, arrange], test) => {
      const { start, data } = newPlace(test);
      arrange(data);
      await expectRefusal(test, start(CONNECT), data, 'A file is in its way');
    });

    it.concurrent.for([
      ['a damaged log', (log) => writeFileSync(log, readFileSync(log).fill(0xff, 300, 310)), /log\.1 at byte \d+/],
      // A server that was not closed would take this for a write that a crash has torn.
      [
        'a damaged last write',
        (log) => writeFileSync(log, readFileSync(log, 'latin1').replace('n49', 'n94'), 'latin1'),
        /transactions up to 0x33 were durable/,
      ],
      ['a missing log', (log) => rmSync(log), /log/],
    ])('is refused with %s, stays as it is, and serves again when it is mended', async ([, damage, reason], test) => {
      const { start, startUntil, data } = newPlace(test);
      await start(WRITES).exited;
      const log = join(data, 'version-2/log.1');
      const whole = readFileSync(log);
      damage(log);
      const names = readdirSync(join(data, 'version-2'));
      const refused = [start(CONNECT), start(CONNECT)];
      for (const program of refused) await expectRefusal(test, program, data, reason, 'When a folder fails');
      test.expect(readdirSync(join(data, 'version-2'))).toEqual(names);
      const built = await startUntil(
        'FolderError',
        `
      const client = curator.CuratorFramework.builder().connectString(embedded('./data')).build().start();
      await client.blockUntilConnected();
      console.log('found ' + (await client.getChildren('/')).length);`,
      );
      writeFileSync(log, whole);
      await built.prints('found 51');
    });

    it.concurrent.for([
      ['deleted', (data) => rmSync(data, { recursive: true, maxRetries: 5 })],
      ['emptied of its data', (data) => renameSync(join(data, 'version-2'), `${data}.old`)],
      ['moved', (data) => renameSync(data, `${data}.old`)],
    ])('that is %s ends all its sessions with an error, and begins again', async ([, remove], test) => {
      const { startUntil, data } = newPlace(test);
      const host = await startUntil('hears', `${CONNECT}${HEARING} console.log('hears');`);
      const holder = await startUntil('holds', CONNECT + HEARING + HOLDING);
      remove(data);
      for (const program of [host, holder])
        await program.prints(`heard FOLDER_UNUSABLE: the folder ${data} was deleted`);
      await holder.prints('aborted');
      await startUntil('holds', CONNECT + HOLDING);
      test.expect(holder.stdout.match(/heard/g)).toHaveLength(1);
    });

    it.concurrent('never has a host beside another server', async (test) => {
      const { start, startUntil, data } = newPlace(test);
      const SERVER = `const { ZooKeeperServer } = await import('curator-ts/server');
      const options = { dataDir: './data', clientPort: 0, clientPortAddress: '127.0.0.1' };
      const server = await ZooKeeperServer.start(options).catch(refused);
      console.log('found ' + (await (await connect(server.connectString)).getChildren('/')).length);`;
      await start(WRITES).exited;
      const server = await startUntil('found 51', SERVER);
      await expectRefusal(test, start(CONNECT), data, `in use by process ${server.pid}. Stop that server`);
      await server.stop('SIGKILL');
      const host = await startUntil('connected', CONNECT);
      await start(SERVER).prints(`FOLDER_IN_USE: ${data}/version-2: the folder is in use by process ${host.pid}`);
    });

    it.concurrent("of an ensemble's member is refused, and stays as it is", async (test) => {
      const { start, data } = newPlace(test);
      mkdirSync(data);
      writeFileSync(join(data, 'myid'), '1');
      await expectRefusal(test, start(CONNECT), data, 'a member of an ensemble', 'copy version-2');
      test.expect(readdirSync(data)).toEqual(['myid']);
    });

    it.concurrent('has no TLS', async (test) => {
      await newPlace(test).startUntil(/TLS_FAILED.*a folder has no TLS/, connecting('{ tls: true }'));
    });

    it.concurrent.for(['undefined', "''", '5', "'file:./data'", "new URL('http://127.0.0.1/')"])(
      'is not named by %s',
      async (value, test) => {
        const code = `try { embedded(${value}) } catch (error) { refused(error) }`;
        await newPlace(test).startUntil(
          "INVALID_ARGUMENT: folder: embedded(folder) needs a path such as './data'",
          code,
        );
      },
    );

    describe.skipIf(isSkipped('other users and mounts', ['mount'], isRoot ? undefined : 'they need root'))(
      'of one user',
      () => {
        function ownedPlace(test) {
          const place = newPlace(test);
          chownSync(place.cwd, 1001, 1001);
          return place;
        }

        it.concurrent.for(['700', '777'])(
          'keeps another user out, if the folder and run have the mode %s',
          async (mode, test) => {
            const { start, startUntil, data } = ownedPlace(test);
            const host = await startUntil('connected', asUser(1001) + CONNECT);
            for (const path of [data, join(data, 'run')]) chmodSync(path, mode);
            await expectRefusal(test, start(asUser(1002) + CONNECT), data, 'Run this process as its owner');
            await host.stop('SIGKILL');
            await expectRefusal(test, start(asUser(1002) + CONNECT), data, 'Run this process as its owner');
          },
        );

        it.concurrent('is refused where that user may not write', async (test) => {
          const { start, data } = newPlace(test);
          await expectRefusal(test, start(asUser(1001) + CONNECT), data, 'permission denied');
        });

        it.concurrent('lets root connect, but not host', async (test) => {
          const { start, startUntil, command, data } = ownedPlace(test);
          mkdirSync(data);
          chownSync(data, 1001, 1001);
          await command('zkcli', '-server', 'file:./data', '-timeout', '1000', 'ls', '/').prints(
            'only the user 1001 may',
          );
          const host = await startUntil('connected', asUser(1001) + CONNECT);
          const root = await startUntil('holds', connecting('{ sessionTimeoutMs: 3_600_000 }') + HOLDING);
          const waiter = await startUntil('asked', asUser(1001) + CONNECT + HOLDING);
          await root.stop('SIGKILL');
          await waiter.prints('holds');
          await Promise.all([host.stop('SIGKILL'), waiter.stop('SIGKILL')]);
          await start(connecting('{ timeoutMs: 1000 }')).prints(/CONNECTION_LOSS.*only the user 1001 may/);
          const files = readdirSync(data, { recursive: true, encoding: 'utf8' }).map((name) =>
            statSync(join(data, name)),
          );
          test.expect(files.filter((file) => file.uid !== 1001 && !file.isSocket())).toEqual([]);
        });

        it.concurrent("is taken by root's program while it is unused, and not by zkconsole", async (test) => {
          const { start, startUntil, command, data } = ownedPlace(test);
          mkdirSync(data);
          chownSync(data, 1001, 1001);
          const web = command('zkconsole', 'file:./data', '--port', '0');
          await web.prints(/token=\w+/);
          const caller = new Caller(/http\S+/.exec(web.stdout + web.stderr)?.[0] ?? '');
          await test.expect.poll(() => caller.read('/zookeeper')).toContain('only the user 1001 may');
          await web.stop();
          test.expect(readdirSync(data)).toEqual([]);
          await (await startUntil('connected', CONNECT)).stop('SIGKILL');
          await expectRefusal(test, start(asUser(1001) + CONNECT), data, 'Run this process as its owner');
          execFileSync('chown', ['-R', '1001:1001', data]);
          await startUntil('connected', asUser(1001) + CONNECT);
        });

        it.concurrent("names chown after root's restore", async (test) => {
          const { start, startUntil, command, cwd, data } = ownedPlace(test);
          await (await startUntil('connected', asUser(1001) + CONNECT)).stop('SIGKILL');
          test.expect(await command('zkserver', 'backup', '--to', 'backups', 'file:./data').exited).toBe(0);
          const backup = globSync('backups/*', { cwd })[0];
          test.expect(await command('zkserver', 'recover', '--from', backup, 'file:./data').exited).toBe(0);
          await expectRefusal(test, start(asUser(1001) + CONNECT), data, 'chown -R');
          const zkserver = join(cwd, '../node_modules/curator-ts/dist/zkserver.js');
          const serve = ['start-foreground', '--data-dir', 'data', '--host', '127.0.0.1', '--port', '0'];
          for (const words of [serve, ['recover', 'file:./data'], ['backup', '--to', 'more', 'file:./data']]) {
            const run = start(
              `${asUser(1001)} process.argv.push(...${JSON.stringify(words)}); await import('${zkserver}');`,
            );
            await run.exited;
            test.expect(run.stderr, words[0]).toMatch(/^(?!.*port).*EACCES.*chown -R/s);
          }
          execFileSync('chown', ['-R', '1001:1001', data]);
          await startUntil('connected', asUser(1001) + CONNECT);
        });

        function mount(test, folder: string, words: readonly string[]): void {
          mkdirSync(folder);
          const { status, stderr } = spawnSync('mount', [...words, folder], { encoding: 'utf8' });
          test.skip(status !== 0, `this machine refuses the mount: ${stderr}`);
          test.onTestFinished(() => void execFileSync('umount', ['--lazy', folder]));
        }

        it.concurrent('says that its disk is full, loses no write, and goes on when there is room', async (test) => {
          const { start, startUntil, data } = newPlace(test);
          mount(test, data, ['-t', 'tmpfs', '-o', 'size=8m', 'tmpfs']);
          const filler = join(data, 'filler');
          const fill = () => test.expect(() => writeFileSync(filler, Buffer.alloc(9e6))).toThrow('ENOSPC');
          fill();
          await expectRefusal(test, start(CONNECT), data, 'no space left', 'Free some space');
          rmSync(filler);
          const writer = await startUntil(
            'wrote 3',
            `${CONNECT}${HEARING}
        for (let n = 0; ; n++) {
          const isWritten = await client.create('/n' + n, { data: 'x'.repeat(20_000) }).then(() => true, () => false);
          if (isWritten) console.log('wrote ' + n);
          await sleep(100);
        }`,
          );
          fill();
          await writer.prints(/heard FOLDER_UNUSABLE: .*no space left.*Free some space/);
          rmSync(filler);
          const before = writer.stdout.length;
          await test.expect.poll(() => writer.stdout.slice(before)).toContain('wrote');
          await writer.stop('SIGKILL');
          const reader = await startUntil('found', `${CONNECT} console.log('found ' + await client.getChildren('/'));`);
          const written = writer.stdout.match(/(?<=wrote )\d+/g)?.map((n) => `n${n}`) ?? [];
          test.expect(reader.stdout.split(/[\s,]/)).toEqual(test.expect.arrayContaining(written));
          test.expect(readFileSync(join(data, '.gitignore'), 'utf8')).toContain('/run/');
        });
      },
    );

    it.concurrent.for([
      ['NFS', 0x6969],
      ['SMB', 0xff534d42 | 0],
      ['FUSE', 0x65735546],
      ['9P', 0x01021997],
    ])('on %s is refused by embedded, and not by ZooKeeperServer', async ([name, type], test) => {
      test.skip(process.platform !== 'linux', 'these are the numbers of Linux');
      const { start, data } = newPlace(test);
      const pretends = `const { default: fs } = await import('node:fs');
      const { statfsSync } = fs;
      fs.statfsSync = (path) => ({ ...statfsSync(path), type: ${type} });
      (await import('node:module')).syncBuiltinESMExports();`;
      await expectRefusal(test, start(pretends + CONNECT), data, `it lies on ${name}`, 'a local disk');
      test.expect(readdirSync(data)).toEqual([]);
      const server = start(`${pretends} const { ZooKeeperServer } = await import('curator-ts/server');
      await (await ZooKeeperServer.start({ dataDir: './data', clientPort: 0, clientPortAddress: '127.0.0.1' })).close();`);
      test.expect(await server.exited).toBe(0);
    });
  },
);
