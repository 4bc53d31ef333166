/** What happens to the sessions of a folder when their processes, or the host, end or freeze. */
import { cpSync, readdirSync, readFileSync, readlinkSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, it } from 'vitest';
import { ZooKeeperServer } from 'zookeeper-server-ts';
import { isSkipped } from '../../support/process/needed-programs.fixture.ts';
import { eventually } from '../../support/process/program.fixture.ts';
import { connecting, HOLDING, heldAt, usePlaces, WITHOUT_IMPORT } from './folder.fixture.ts';

const long = { tags: ['long'] };
/** No test waits that long, so only the proof of a death can free a lock. */
const ENDLESS = '{ sessionTimeoutMs: 3_600_000 }';
const SHORT = '{ sessionTimeoutMs: 6000, connectionTimeoutMs: 6000, timeoutMs: 60_000 }';
/** A session of `SHORT` lasts at least this long after its process has stopped. */
const SHORT_LEAST_MS = 4000;

describe.skipIf(isSkipped('folders', ['tar'], process.platform === 'win32' ? 'they need signals' : undefined))(
  'a folder',
  () => {
    const newPlace = usePlaces();

    it('keeps a lock through the death of its host, and passes it on when the holder is killed', async (test) => {
      const { startUntil, hostPid } = newPlace(test);
      const host = await startUntil('connected', connecting());
      // Without options, too.
      const holder = await startUntil(
        'holds',
        `${connecting('{ sessionTimeoutMs: 3_600_000 }')}${HOLDING}
      client.on('state', (state) => console.log(state));`,
      );
      const waiter = await startUntil('asked', connecting(ENDLESS) + HOLDING);
      await host.stop('SIGKILL');
      await holder.prints('RECONNECTED');
      test.expect([holder.pid, waiter.pid]).toContain(hostPid());
      test.expect(holder.stdout).not.toContain('aborted');
      test.expect(waiter.stdout).not.toContain('holds');
      await holder.stop('SIGKILL');
      await waiter.prints('holds');
      test.expect(host.stderr + holder.stderr + waiter.stderr).toBe('');
    });

    it('frees the lock of a killed process in a copy that has no sockets', long, async (test) => {
      const [original, copy] = [newPlace(test), newPlace(test)];
      await (await original.startUntil('holds', connecting() + HOLDING)).stop('SIGKILL');
      cpSync(original.data, copy.data, { recursive: true, filter: (path) => !statSync(path).isSocket() });
      await copy.startUntil('holds', connecting() + HOLDING);
    });

    it('frees the lock of a killed process within the timeout of a server that takes its data', long, async (test) => {
      const { data, startUntil } = newPlace(test);
      await (await startUntil('holds', connecting() + HOLDING)).stop('SIGKILL');
      const settings = { dataDir: data, clientPort: 0, clientPortAddress: '127.0.0.1', tickTimeMs: 200 };
      await using server = await ZooKeeperServer.start(settings);
      await startUntil('holds', connecting(undefined, `'127.0.0.1:${server.address.port}'`) + HOLDING);
    });

    const ENDS = {
      'is killed': "process.kill(process.pid, 'SIGKILL')",
      'calls process.exit': 'process.exit()',
      'calls process.exit, with closeOnSignals': 'closeOnSignals(client); process.exit()',
      throws: "throw new Error('the end')",
      'abandons its session': 'client.zookeeper.abandon(); await client.close()',
    };
    describe.for(['hosts', 'does not host', 'lacks the import'])(
      'frees at once the lock of a process that %s',
      (role) => {
        it.concurrent.for(Object.entries(ENDS))('and %s', long, async ([, end], test) => {
          const { startUntil } = newPlace(test);
          if (role !== 'hosts') await startUntil('connected', connecting());
          const [to, imports] = role === 'lacks the import' ? ["'file:./data'", WITHOUT_IMPORT] : [];
          const code = `${connecting(ENDLESS, to)}${HOLDING} process.on('SIGURG', async () => { ${end} }); console.log('ready');`;
          const holder = await startUntil(/holds[\s\S]*ready|ready[\s\S]*holds/, code, imports);
          const waiter = await startUntil('asked', connecting(ENDLESS) + HOLDING);
          test.expect(waiter.stdout).not.toContain('holds');
          process.kill(holder.pid, 'SIGURG');
          await waiter.prints('holds');
        });
      },
    );

    it.concurrent('frees the lock of a worker thread that is terminated', long, async (test) => {
      const { startUntil, write } = newPlace(test);
      const file = write(connecting(ENDLESS) + HOLDING);
      const parent = await startUntil(
        'holds',
        `const { Worker } = await import('node:worker_threads');
      const worker = new Worker('./${file}');
      process.on('SIGURG', () => worker.terminate());
      await sleep(600_000);`,
      );
      const waiter = await startUntil('asked', connecting(ENDLESS) + HOLDING);
      test.expect(waiter.stdout).not.toContain('holds');
      process.kill(parent.pid, 'SIGURG');
      await waiter.prints('holds');
    });

    it.concurrent.for([
      ['is frozen', '', 'SIGSTOP'],
      ['has closeAtExit: false', 'closeOnSignals(client, { closeAtExit: false });', 'SIGKILL'],
      [
        'has closeAtExit: false, in a later session',
        "closeOnSignals(client, { closeAtExit: false }); client.zookeeper.abandon(); await client.sync('/');",
        'SIGKILL',
      ],
      ['has read its password', 'client.zookeeper.sessionPassword;', 'SIGKILL'],
    ])('waits for the timeout of a holder that %s, also under a new host', long, async ([, code, signal], test) => {
      const { startUntil } = newPlace(test);
      const host = await startUntil('connected', connecting());
      const holder = await startUntil('holds', connecting(SHORT) + code + HOLDING);
      const waiter = await startUntil('asked', connecting(ENDLESS) + HOLDING);
      const stoppedAt = Date.now();
      process.kill(holder.pid, signal);
      await sleep(500);
      await host.stop('SIGKILL');
      await waiter.prints('holds');
      test.expect(heldAt(waiter) - stoppedAt).toBeGreaterThan(SHORT_LEAST_MS);
    });

    it.concurrent('lets another process resume a session, and a third one after that', long, async (test) => {
      const { start } = newPlace(test);
      const first = start(`const zk = new curator.ZooKeeper({ connectString: embedded('./data') });
      await zk.create('/mine', { mode: curator.CreateMode.EPHEMERAL });
      console.log(\`{ id: \${zk.sessionId}n, password: Buffer.from([\${[...zk.sessionPassword]}]) }\`);
      process.exit();`);
      await first.exited;
      for (let round = 0; round < 2; round++) {
        const next =
          start(`const zk = new curator.ZooKeeper({ connectString: embedded('./data'), session: ${first.stdout} });
        console.log((await zk.exists('/mine')).ephemeralOwner === zk.sessionId);
        process.exit();`);
        await next.exited;
        test.expect(next.stdout + next.stderr).toBe('true\n');
      }
    });

    it.concurrent('serves the others while the event loop of its host is blocked', long, async (test) => {
      const { startUntil } = newPlace(test);
      await startUntil('connected', `${connecting()} Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);`);
      await startUntil('holds', connecting() + HOLDING);
    });

    it.concurrent(
      'fires the signals in time when its host is frozen, names it, and goes on afterwards',
      long,
      async (test) => {
        const { startUntil, start } = newPlace(test);
        const host = await startUntil('connected', connecting());
        const holder = await startUntil('holds', connecting(SHORT) + HOLDING);
        process.kill(host.pid, 'SIGSTOP');
        await holder.prints('aborted');
        const late = start(connecting('{ connectionTimeoutMs: 1000, timeoutMs: 5000 }'));
        test.expect(await late.exited).toBe(3);
        test.expect(late.stdout).toContain(`no answer from the folder's host, process ${host.pid} on `);
        process.kill(host.pid, 'SIGCONT');
        await startUntil('holds', connecting() + HOLDING);
      },
    );

    it.concurrent('fails the calls that a frozen host does not answer, long before a lock ends', long, async (test) => {
      const { startUntil } = newPlace(test);
      const host = await startUntil('connected', connecting());
      const calling = `${connecting('{ retry: new curator.RetryNTimes(0, 0) }')}
        const held = await new curator.InterProcessMutex(client, '/lock').acquire();
        console.log('holds');
        for (;;) await client.checkExists('/').catch((error) => console.log(error.code, 'held:', held.isHeld()));`;
      const holder = await startUntil('holds', calling);
      process.kill(host.pid, 'SIGSTOP');
      await holder.prints('CONNECTION_LOSS held: true');
      process.kill(host.pid, 'SIGCONT');
    });

    it.concurrent('refuses to leave the locks of a dead process for an hour', async (test) => {
      const program = newPlace(test).start(`${connecting()}closeOnSignals(client, { closeAtExit: false });`);
      test.expect(await program.exited).not.toBe(0);
      test.expect(program.stdout + program.stderr).toContain("set the client's sessionTimeoutMs");
    });

    it.concurrent(
      'tells a program without the import what it lacks, and serves it once there is a host',
      long,
      async (test) => {
        const { start, startUntil, cwd } = newPlace(test);
        const alone = start(connecting('{ timeoutMs: 1000 }', "'file:./data'"), WITHOUT_IMPORT);
        test.expect(await alone.exited).toBe(3);
        test.expect(alone.stdout).toMatch(/CONNECTION_LOSS.*no process hosts this folder.*'curator-ts\/embedded'/);
        test.expect(readdirSync(cwd)).not.toContain('data');
        const code = connecting('{ timeoutMs: 60_000 }', "'file:./data'");
        const patient = await startUntil('curator-ts/embedded', code, WITHOUT_IMPORT);
        start(connecting());
        await patient.prints('connected');
      },
    );

    it.concurrent.for([
      ['a long path', `'./${'long '.repeat(40)}/${'é'.repeat(60)}'`],
      ['a path that looks like a chroot', "'./C#/data'"],
      ['a URL', "new URL('./my data', import.meta.url)"],
    ])('works with %s, a chroot and a chdir', long, async ([, folder], test) => {
      const { startUntil } = newPlace(test);
      const host = await startUntil(
        'made',
        `${connecting(ENDLESS, `embedded(${folder})`)}
      await client.create('/app'); console.log('made');`,
      );
      const inRoot = connecting(ENDLESS, `embedded(${folder}) + '#/app'`);
      const holder = await startUntil('holds', `${inRoot} process.chdir('/'); ${HOLDING}`);
      const waiter = await startUntil('asked', `${inRoot} process.chdir('/'); ${HOLDING}`);
      await host.stop('SIGKILL');
      await holder.stop('SIGKILL');
      await waiter.prints('holds');
      await startUntil(
        'found locks',
        `${connecting(ENDLESS, `embedded(${folder})`)}
      console.log('found ' + await client.getChildren('/app'));`,
      );
    });

    it.concurrent('is shared by the ES module and the CommonJS copy of the package', long, async (test) => {
      await newPlace(test).startUntil(
        'true',
        `
      const required = (await import('node:module')).createRequire(import.meta.url);
      console.log((await connect(required('curator-ts/embedded').embedded('./data'))).connected);`,
      );
    });

    it.concurrent('is hosted by a worker of a cluster, and by its successor', long, async (test) => {
      const { startUntil, write } = newPlace(test);
      const file = write(`${connecting(ENDLESS)}
      await lockManager(client, '/locks').request('a', () => process.kill(process.pid, 'SIGKILL'));`);
      await startUntil(
        'all have held',
        `const { default: cluster } = await import('node:cluster');
      cluster.setupPrimary({ exec: './${file}' });
      const ends = [1, 2, 3, 4].map(() => new Promise((end) => cluster.fork().on('exit', (_, signal) => end(signal))));
      console.log((await Promise.all(ends)).every((signal) => signal === 'SIGKILL') ? 'all have held' : 'no');`,
      );
    });

    it.concurrent('is hosted by a process whose thread pool is stuck', long, async (test) => {
      const { startUntil } = newPlace(test);
      // Opening a pipe waits for a writer, which never comes.
      const stuck = `(await import('node:child_process')).execFileSync('mkfifo', ['pipe']);
        const { open } = await import('node:fs');
        for (let count = 0; count < 8; count++) open('pipe', () => undefined);`;
      await startUntil('connected', stuck + connecting());
      await startUntil('holds', connecting() + HOLDING);
    });

    it.concurrent('has TTL znodes', long, async (test) => {
      await newPlace(test).startUntil(
        'made',
        `${connecting()}
      await client.create('/a', { mode: curator.CreateMode.PERSISTENT_WITH_TTL, ttlMs: 1000 }); console.log('made');`,
      );
    });

    it.concurrent('lets a host without clients give it up, and host it again', long, async (test) => {
      const { startUntil, data } = newPlace(test);
      const program = await startUntil(
        'closed',
        `${connecting()}
      await client.create('/kept');
      await client.close();
      process.on('SIGURG', async () => console.log(await (await connect(embedded('./data'))).getChildren('/')));
      console.log('closed');
      await sleep(600_000);`,
      );
      const lasting = ['.gitignore', 'run', 'session-secret', 'version-2'];
      await eventually(() => test.expect(readdirSync(data).sort()).toEqual(lasting));
      test.expect(readdirSync(join(data, 'run')).filter((name) => name.includes('-'))).toEqual([]);
      process.kill(program.pid, 'SIGURG');
      await program.prints('kept');
    });

    it.concurrent('opens no TCP port, and closes a copied `run` to other users', long, async (test) => {
      test.skip(process.platform !== 'linux', 'it reads /proc');
      const { startUntil, data, start } = newPlace(test);
      await start("(await import('node:fs')).mkdirSync('data/run', { recursive: true, mode: 0o755 });").exited;
      writeFileSync(join(data, 'run/cafe'), 'not ours');
      const { pid } = await startUntil('holds', connecting() + HOLDING);
      test.expect(statSync(join(data, 'run')).mode & 0o777).toBe(0o700);
      test.expect(readdirSync(join(data, 'run'))).toContain('cafe');
      const sockets = readdirSync(`/proc/${pid}/fd`).flatMap(
        (name) => /^socket:\[(\d+)/.exec(readlinkSync(`/proc/${pid}/fd/${name}`))?.[1] ?? [],
      );
      const local = readFileSync(`/proc/${pid}/net/unix`, 'utf8');
      test.expect(sockets.length).toBeGreaterThan(3);
      test.expect(sockets.filter((inode) => !new RegExp(` ${inode}\\b`).test(local))).toEqual([]);
    });
  },
);
