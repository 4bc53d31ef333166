/** The life of a simulated process, and its calls of services. */
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { closeOnSignals, connect } from 'zookeeper-client-ts';
import { JobQueue, LeaderLatch } from 'zookeeper-recipes-ts';
import { simulate } from 'zookeeper-simulator-ts';
import { failureOf, outputOf } from './one-process.fixture.ts';

// Each simulation would list the crashes that it has provoked.
vi.spyOn(console, 'warn').mockImplementation(() => undefined);

const once = (body) => simulate({ seeds: 1 }, body);
const seconds = () => (Date.now() / 1000) % 3600;
const ticking = () => void setInterval(() => console.log(seconds()), 1000);

it.each([1, 3])('the ensemble of %i stands in for a folder, whose chroot stays', (size) =>
  once(async (world) => {
    await using outside = await connect(await world.ensemble(size));
    await outside.create('/app');
    const a = world.process('a', async () => {
      const client = await connect('file:./no such folder#/app');
      await sleep(1000);
      client.zookeeper.abandon();
      await client.create('/made');
      await client.close();
    });
    await sleep(10_000);
    expect([await outside.getChildren('/app'), existsSync('no such folder')], String(a.output)).toEqual([
      ['made'],
      false,
    ]);
  }),
);

describe('a fault by hand', () => {
  it('freezes a process, whose clock goes on', () =>
    once(async (world) => {
      const a = world.process('a', ticking);
      await sleep(1500);
      const freezes = [a.freeze(1000), a.freeze(3000)];
      await freezes[0];
      expect(a.state).toBe('frozen');
      await freezes[1];
      await sleep(1100);
      expect(a.output).toEqual(['1', '4.5', '5.5']);
    }));

  it('kills a process without its handlers, and starts it again unless it stays down', () =>
    once(async (world) => {
      const a = world.process('a', () => {
        process.on('exit', () => console.log('exits'));
        ticking();
      });
      await sleep(1500);
      await a.kill(3000);
      await sleep(1500);
      void a.kill(Number.POSITIVE_INFINITY);
      await sleep(60_000);
      expect([a.output, a.state]).toEqual([['1', '5.5'], 'down']);
    }));

  it('cuts a leader off from the servers, but not from a service', () =>
    once(async (world) => {
      const hosts = await world.ensemble(3);
      const leaders = [];
      const board = world.service('board', { post: (text) => void leaders.push(text) });
      const start = (name) =>
        world.process(name, async () => {
          const latch = new LeaderLatch(await connect(hosts, { sessionTimeoutMs: 4000 }), '/leader').start();
          for (const event of ['leader', 'notLeader']) latch.on(event, () => board.post(`${name} ${event}`));
        });
      const a = start('a');
      await world.eventually('a leads', () => leaders.length === 1);
      start('b');
      await a.cutOff(10_000);
      expect(leaders).toEqual(['a leader', 'a notLeader', 'b leader']);
    }));

  it.each([
    ['has no listener', ticking, 1],
    ['closes its client', async (hosts) => closeOnSignals(await connect(hosts), { close: () => sleep(2000) }), 3],
    ['ends by itself', () => process.once('SIGTERM', () => setTimeout(() => undefined, 4000)), 5],
    ['calls exit', () => process.on('SIGTERM', () => setInterval(() => process.exit(0), 5000)), 6],
    ['ignores it', () => process.on('SIGTERM', ticking), 31],
  ])('sends SIGTERM to a process that %s', (_what, main, backAfter) =>
    once(async (world) => {
      const hosts = await world.ensemble(1);
      const [a, b] = ['a', 'b'].map((name) => world.process(name, () => main(hosts)));
      await sleep(1000);
      const before = seconds();
      await a.sigterm();
      expect(seconds() - before).toBeCloseTo(backAfter, 1);
      expect([a.state, b.state, process.listenerCount('SIGTERM')]).toEqual(['running', 'running', 0]);
    }),
  );
});

describe('a leader that uses closeOnSignals', () => {
  it.each([
    ['calls exit', () => process.exit(3), ['exit listener', 'signal'], true],
    ['throws', () => JSON.parse('{'), ['signal'], true],
    ['rejects', () => void Promise.reject(new Error('a bug')), ['signal'], true],
    ['is killed', () => process.kill(process.pid, 'SIGKILL'), [], false],
  ])('says goodbye unless it is killed: it %s', (_what, end, output, isPrompt) =>
    once(async (world) => {
      const hosts = await world.ensemble(3);
      const lead = async () => {
        const client = await connect(hosts);
        closeOnSignals(client);
        const { signal } = await new LeaderLatch(client, '/leader').start().leadership();
        signal.addEventListener('abort', () => console.log('signal'));
        process.on('exit', () => console.log('exit listener'));
        setTimeout(end, 2000);
      };
      const a = world.process('a', lead, { restartOnCrash: true });
      await sleep(1000);
      await using client = await connect(hosts);
      await using latch = new LeaderLatch(client, '/leader').start();
      await latch.leadership();
      const own = a.output.filter((line) => !line.includes('waiting at'));
      expect([own, seconds() < 3]).toEqual([output, isPrompt]);
    }),
  );
});

describe('a process', () => {
  it('exits when only unreferenced timers are left, and starts again only if the test asks', () =>
    once(async (world) => {
      const a = world.process('a', () => {
        process.on('exit', (code) => console.log('exits with', code, 'at', seconds()));
        setInterval(() => console.log('tick'), 1500).unref();
        return sleep(2000);
      });
      await sleep(5000);
      expect([a.output, a.state]).toEqual([['tick', 'exits with 0 at 2'], 'exited']);
      await a.kill();
      expect(a.state).toBe('running');
    }));

  it.each([
    ['process.exit', () => process.exit(3)],
    ['process.exitCode', () => (process.exitCode = 3)],
  ])('is started again after a code from %s, which the real process never sees', async (_how, fail) => {
    const output = await outputOf(async () => {
      process.on('exit', console.log);
      await sleep(3500);
      fail();
    });
    expect([output, process.exitCode]).toEqual([['3', '3'], undefined]);
  });

  const CRASHES = Object.entries({
    'its main function': () => JSON.parse('{'),
    'a timer': () => setTimeout(() => JSON.parse('{'), 1),
    'a tick': () => process.nextTick(() => JSON.parse('{')),
    'a forgotten promise': () => void sleep(1).then(() => JSON.parse('{')),
  });

  it.each(CRASHES)('fails the run with an error in %s', async (_where, main) => {
    const { code, message, cause } = await failureOf(outputOf(main));
    expect([code, cause.name]).toEqual(['CRASHED', 'SyntaxError']);
    expect(message).toMatch(/a crashes with SyntaxError: .*\n {2}at \S+processes\.test\.ts:\d+/);
  });

  it.each(CRASHES)('survives an error in %s with a listener, or starts again if asked to', async (_where, crash) => {
    const listening = () => {
      process.on('uncaughtException', ({ name }) => console.log(name));
      setTimeout(console.log, 50, 'goes on');
      crash();
    };
    expect(await outputOf(listening)).toEqual(['SyntaxError', 'goes on']);
    const restarting = async () => {
      console.log('starts');
      await sleep(4500);
      crash();
    };
    expect(await outputOf(restarting, { restartOnCrash: true })).toEqual(['starts', 'starts']);
  });

  it('crashes by process.abort, which the real process never sees', async () => {
    expect((await failureOf(outputOf(() => process.abort()))).message).toMatch(
      'a crashes with Error: it calls process.abort',
    );
  });

  it('is started again if it cannot connect during a fault, and fails the run if it cannot without one', async () => {
    await once(async (world) => {
      const hosts = await world.ensemble(1);
      const a = world.process('a', async () => console.log((await connect(hosts)).state));
      await a.cutOff(40_000);
      await world.eventually('it connects', () => a.output.length === 1);
    });
    const failure = await failureOf(outputOf(() => connect('nowhere:2181', { timeoutMs: 5000 })));
    expect(failure.message).toMatch(/a crashes with \w+Error: .*nowhere/);
  });

  it('may wake the body and be woken by it, but not by another process', async () => {
    const run = (getWaker) =>
      once(async (world) => {
        let open = () => undefined;
        const gate = new Promise((resolve) => (open = resolve));
        const passed = new Promise((resolve) => world.process('a', () => gate.then(() => sleep(1)).then(resolve)));
        getWaker(world, () => sleep(5).then(open));
        await passed;
        await sleep(1);
      });
    await run((_world, wake) => wake());
    const failure = await failureOf(run((world, wake) => world.process('b', wake)));
    expect(failure.message).toMatch(/a was woken by b through shared memory/);
  });
});

describe('a service', () => {
  it('applies a call whose caller is killed, and never answers it', () =>
    once(async (world) => {
      const rows = [];
      const db = world.service('db', { insert: (row) => rows.push(row) });
      const a = world.process('a', async () => {
        const inserting = db.insert('row');
        expect(rows).toEqual([]);
        void a.kill(Number.POSITIVE_INFINITY);
        console.log(await inserting);
      });
      await sleep(1000);
      expect([rows, a.output]).toEqual([['row'], []]);
    }));

  it('has the methods of a class, passes errors on, and exchanges copies', () =>
    once(async (world) => {
      class Store {
        rows = [];
        async insert(row) {
          await sleep(100);
          if (row.id === undefined) throw new RangeError('no id');
          this.rows.push(row);
          return this.rows;
        }
      }
      const store = new Store();
      const db = world.service('db', store);
      const row = { id: 1n, tags: ['a'], at: new Date(5) };
      row.self = row;
      const inserting = db.insert(row);
      row.tags.push('later');
      (await inserting).length = 0;
      expect(store.rows).toMatchObject([{ id: 1n, tags: ['a'], at: new Date(5) }]);
      await expect(db.insert({})).rejects.toThrow(RangeError);
    }));

  it('calls back in the process that passed the function, when that runs', () =>
    once(async (world) => {
      const bus = world.service('bus', { subscribe: (listener) => void setTimeout(listener, 1000, 'news') });
      const a = world.process('a', async () => {
        await bus.subscribe((text) => console.log(text, seconds()));
        await sleep(9000);
      });
      await sleep(500);
      await a.freeze(3000);
      await sleep(1);
      expect(a.output).toEqual(['news 3.5']);
    }));

  it('and its world refuse calls after their run', async () => {
    let kept = {};
    await once((world) => (kept = { world, db: world.service('db', { read: () => 1 }) }));
    await expect(kept.db.read()).rejects.toThrow('db.read was called outside its run');
    expect(() => kept.world.ensemble(1)).toThrow('this run has ended');
  });
});

it('a worker whose servers have all gone silent ends well before Kubernetes would kill it', () =>
  once(async (world) => {
    const hosts = await world.ensemble(3);
    const worker = world.process('worker', async () => {
      const client = await connect(hosts);
      const jobs = new JobQueue(client, '/jobs', { partitions: 4 });
      await jobs.add('a');
      jobs.work(() => sleep(1_500));
      closeOnSignals(client);
    });
    await sleep(1_000);
    void worker.cutOff(Infinity);
    void worker.sigterm(Infinity);
    await world.eventually('it ends', () => worker.state === 'down', 28_000);
  }));

it("the stack of a client's error names a program's file alike at each start", async () => {
  const folder = mkdtempSync(join(tmpdir(), 'stacks-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = join(folder, 'reads.mjs');
  const library = new URL('../../../client/dist/index.js', import.meta.url);
  writeFileSync(
    file,
    `import { connect } from '${library}';
    await using client = await connect(process.env.CONNECT);
    try { await client.getData('/missing'); } catch (error) { console.log(JSON.stringify(error.stack)); }`,
  );
  await once(async (world) => {
    const reader = world.process('reader', pathToFileURL(file), { env: { CONNECT: await world.ensemble(1) } });
    await world.eventually('it prints', () => reader.output.length > 0);
    expect(reader.output.join()).toMatch(/reads\.mjs:3:/);
  });
});
