/** What a program without a logger prints: one line for each cause of a loss, and nothing while all is well. */
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { type CuratorFramework, closeOnSignals, connect } from 'zookeeper-client-ts';
import {
  DistributedQueue,
  InterProcessMultiLock,
  InterProcessMutex,
  InterProcessReadWriteLock,
  InterProcessSemaphoreMutex,
  InterProcessSemaphoreV2,
  JobQueue,
  LeaderLatch,
  LeaderSelector,
  lead,
  lockManager,
  schedule,
  shards,
  string,
} from 'zookeeper-recipes-ts';
import { simulate } from 'zookeeper-simulator-ts';
import { untilSignal } from '../../support/recipes/shard-owners.fixture.ts';

const queueOf = (client) => new DistributedQueue(client, '/r', { serializer: string });
const throwAtSignal = (held) => untilSignal(held).then(() => held.signal.throwIfAborted());
const takeLeadership = (_client, held) => untilSignal(held);
const ifLost = (error) => expect(error.code).toBe('OWNERSHIP_LOST');

/** Everything that a program can hold, and how a line names it. */
const HOLDERS: [string, (client: CuratorFramework) => unknown, string][] = [
  ['a request', (client) => lockManager(client, '/r').request('a', untilSignal).catch(ifLost), 'the lock /r/a'],
  [
    'a list of names',
    (client) => lockManager(client, '/r').request(['a', 'b'], untilSignal).catch(ifLost),
    '2 locks (/r/a, /r/b)',
  ],
  ['a mutex', (client) => new InterProcessMutex(client, '/r').using(untilSignal).catch(ifLost), 'the lock /r'],
  [
    'a reader',
    (client) => new InterProcessReadWriteLock(client, '/r').readLock.using(untilSignal).catch(ifLost),
    'the lock /r',
  ],
  ['a lease', (client) => new InterProcessSemaphoreV2(client, '/r', 2).using(untilSignal).catch(ifLost), 'the lock /r'],
  [
    'a semaphore mutex',
    (client) => new InterProcessSemaphoreMutex(client, '/r').using(untilSignal).catch(ifLost),
    'the lock /r',
  ],
  [
    'a multi lock',
    (client) => new InterProcessMultiLock(client, ['/r']).using(untilSignal).catch(ifLost),
    'the lock /r',
  ],
  ['lead', (client) => lead(client, '/r', untilSignal), 'the leadership /r'],
  ['a latch', (client) => new LeaderLatch(client, '/r').start(), 'the leadership /r'],
  ['a selector', (client) => new LeaderSelector(client, '/r', { takeLeadership }).start(), 'the leadership /r'],
  ['a schedule', (client) => schedule(client, '/r', { cron: '0 12 * * *' }, untilSignal), 'the leadership /r'],
  ['shards', (client) => shards(client, '/r', { keys: ['a'] }, (_, held) => untilSignal(held)), 'the key "a" of /r'],
  [
    'a job',
    async (client) => {
      const jobs = new JobQueue(client, '/r');
      await jobs.add('data', { id: '17' });
      jobs.work(throwAtSignal);
    },
    'the job 17 of /r',
  ],
  [
    'a message, and not those that are only prefetched',
    async (client) => {
      for (const value of ['a', 'b', 'c']) await queueOf(client).put(value);
      queueOf(client).onMessage((_, { held }) => throwAtSignal(held), { prefetch: 3 });
    },
    'the message queue-0000000000 of /r',
  ],
];

/** Starts a process, lets `strike` act on it after 10 s, and resolves to the lines that it has printed. */
async function linesOf(main, strike, options = {}): Promise<string[]> {
  let lines: string[] = [];
  await simulate({ seeds: 1 }, async (world) => {
    const hosts = await world.ensemble(1);
    const holder = world.process('a', async () => {
      const client = await connect(hosts, options);
      closeOnSignals(client, { timeoutMs: 4000 });
      await main(client);
    });
    await sleep(10_000);
    await strike(holder, hosts);
    await sleep(2000);
    lines = holder.output.map((line) => line.replace('zookeeper:framework ', '').replace(/0x\w+/g, '0x1'));
  });
  return lines;
}

const OVER = /: session 0x1 is over, or may be: nothing heard for \d+ ms, its timeout is 40000 ms.*/;
const withoutOver = (lines: string[]) => lines.map((line) => line.replace(OVER, ': OVER'));

describe.each(HOLDERS)('%s', { tags: ['long'] }, (_name, hold, named) => {
  it('shares one line with its session after a freeze', async () => {
    const lines = await linesOf(hold, (a) => a.freeze(60_000));
    expect(withoutOver(lines)).toEqual([`lost the session and ${named}: OVER`]);
  });

  it('has one line when its signal fires in an outage that the session outlasts', async () => {
    const lines = await linesOf(hold, (a) => a.cutOff(28_000), { connectionStateErrorPolicy: 'standard' });
    expect(lines).toEqual([`lost ${named}: the connection to the servers is gone`]);
  });

  it('prints nothing for a short outage and a shutdown', async () => {
    const lines = await linesOf(hold, async (a) => {
      await a.cutOff(1000);
      await sleep(20_000);
      await a.sigterm(60_000);
    });
    expect(lines).toEqual([]);
  });
});

describe('a loss', () => {
  const removeAll = async (_a, hosts) => {
    await using admin = await connect(hosts);
    await admin.delete('/r', { children: true });
  };
  const DELETED = 'either the server ended the session, or somebody deleted the znode';

  it('shares its line with all others of the same cause', async () => {
    const hold = (client) => {
      lead(client, '/leader', untilSignal);
      for (let name = 0; name < 100; name++) lockManager(client, '/r').request(`${name}`, untilSignal).catch(ifLost);
    };
    expect(withoutOver(await linesOf(hold, (a) => a.freeze(60_000)))).toEqual([
      expect.stringMatching(/^lost the session and .*100 locks \(\/r\/\d+, \/r\/\d+, \/r\/\d+, …\).*: OVER$/),
    ]);
  });

  it('is printed although the process exits when the signal fires', async () => {
    const exitAtSignal = async (client) => {
      const { signal } = await new InterProcessMutex(client, '/r').acquire();
      signal.addEventListener('abort', () => process.exit(0));
    };
    expect(await linesOf(exitAtSignal, removeAll)).toEqual([`lost the lock /r: ${DELETED}`]);
  });

  it('is printed although the client closes at once, which leaves no listener', async () => {
    const closeAfterwards = async (client) => {
      const before = process.listenerCount('exit');
      await new InterProcessMutex(client, '/r').using(untilSignal).catch(ifLost);
      await client.close();
      console.log(process.listenerCount('exit') - before);
    };
    expect(await linesOf(closeAfterwards, removeAll)).toEqual([`lost the lock /r: ${DELETED}`, '0']);
  });

  it('is printed each time that it happens', async () => {
    const twice = async (_a, hosts) => {
      await using admin = await connect(hosts);
      for (let round = 0; round < 2; round++) {
        await admin.delete(`/r/${(await admin.getChildren('/r'))[0]}`);
        await sleep(5000);
      }
    };
    const line = `lost the leadership /r: ${DELETED}`;
    expect(await linesOf((client) => new LeaderLatch(client, '/r').start(), twice)).toEqual([line, line]);
  });

  describe.each([
    [
      'job',
      'the job 17 of /r',
      (client, work) => new JobQueue(client, '/r').work(work),
      (client) => new JobQueue(client, '/r').add('a', { id: '17' }),
    ],
    [
      'message',
      'the message queue-0000000000 of /r',
      (client, work) => queueOf(client).onMessage(work),
      (client) => queueOf(client).put('a'),
    ],
  ])('of a %s that ignores its signal', (_kind, named, consume, produce) => {
    const standard = { connectionStateErrorPolicy: 'standard' };
    const workFor = (ms) => async (client) => {
      await produce(client);
      consume(client, () => sleep(ms));
    };

    it('is none if it outlasts the outage', async () => {
      const outlast = (a) => a.cutOff(28_000).then(() => sleep(20_000));
      expect(await linesOf(workFor(50_000), outlast, standard)).toEqual([]);
    });

    it('is none if a shutdown gives it back after the outage', async () => {
      const stopLater = (a) =>
        a
          .cutOff(28_000)
          .then(() => sleep(10_000))
          .then(() => a.sigterm(60_000));
      const lines = await linesOf(workFor(100_000), stopLater, standard);
      expect(lines.filter((line) => line.startsWith('lost'))).toEqual([]);
    });

    it('is none if its consumer is closed after the outage', async () => {
      const closeLater = async (client) => {
        await produce(client);
        const consumer = consume(client, () => sleep(100_000));
        await sleep(50_000);
        await consumer.close({ timeoutMs: 0 });
      };
      const lines = await linesOf(closeLater, (a) => a.cutOff(28_000).then(() => sleep(20_000)), standard);
      expect(lines).toEqual([]);
    });

    it('is printed when its session ends', async () => {
      const lines = await linesOf(workFor(100_000), (a) => a.cutOff(60_000), standard);
      expect(withoutOver(lines)).toEqual([`lost the session and ${named}: OVER`]);
    });
  });

  it('of a job is printed if its loop ends at the signal, after the outage', async () => {
    const loop = async (client) => {
      const jobs = new JobQueue(client, '/r');
      await jobs.add('a', { id: '17' });
      for await (const job of jobs.consume()) if (await sleep(50_000).then(() => job.signal.aborted)) break;
    };
    const outlast = (a) => a.cutOff(28_000).then(() => sleep(20_000));
    const lines = await linesOf(loop, outlast, { connectionStateErrorPolicy: 'standard' });
    expect(lines).toEqual(['lost the job 17 of /r: the connection to the servers is gone']);
  });

  it('of an idle session has a line', async () => {
    const lines = await linesOf(Boolean, (a) => a.freeze(60_000));
    expect(withoutOver(lines)).toEqual(['lost the session: OVER']);
  });

  it('leaves the standard error alone if there is a logger', async () => {
    const logger = { debug() {}, info() {}, warn() {}, error() {} };
    const hold = (client) => lead(client, '/r', untilSignal);
    expect(await linesOf(hold, (a) => a.freeze(60_000), { logger })).toEqual([]);
  });
});
