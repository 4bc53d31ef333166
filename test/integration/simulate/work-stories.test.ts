/** Stories name jobs, messages, ticks and the keys of shards. */
// @module-tag long
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, expect, it, vi } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { DistributedQueue, JobQueue, schedule, shards, string } from 'zookeeper-recipes-ts';
import { simulate } from 'zookeeper-simulator-ts';
import { failureOf } from './one-process.fixture.ts';

afterEach(() => void vi.unstubAllEnvs());

const jobsOf = (client) => new JobQueue(client, '/shop', { partitions: 2 });
const queueOf = (client) => new DistributedQueue(client, '/shop', { serializer: string });

const KINDS = [
  {
    what: 'the job order-17 of /shop',
    add: (client) => jobsOf(client).add(1, { id: 'order-17' }),
    start: (client, work) => jobsOf(client).work(work),
  },
  {
    what: 'the item queue-0000000000 of /shop',
    add: (client) => queueOf(client).put('data'),
    start: (client, work) => queueOf(client).onMessage(work),
  },
  {
    what: 'the tick 2026-01-01T00:00:01.000Z of /shop',
    start: (client, work) => schedule(client, '/shop', { cron: '1 0 0 * * *' }, work),
  },
  {
    what: 'the work for the key "acme" of /shop',
    start: (client, work) => shards(client, '/shop', { keys: ['acme'] }, work),
  },
];

/** The lines that name the work, without their times. */
async function linesAbout(what, body): Promise<string[]> {
  const { message } = await failureOf(
    simulate({ seeds: 1 }, async (world) => {
      const hosts = await world.ensemble(1);
      await body(world, () => connect(hosts, { sessionTimeoutMs: 4000 }));
      throw new Error('the end');
    }),
  );
  const lines = message.split('\n').filter((line) => line.includes(what) && !line.includes(' prints '));
  return lines.map((line) => line.replace(/^.*? s +/, '').replace(/ +/g, ' '));
}

it.each(KINDS)('the story says that $what is taken over', async ({ what, add, start }) => {
  const lines = await linesAbout(what, async (world, open) => {
    let [begun, ended] = [0, 0];
    const main = async () => void start(await open(), () => sleep(1000, ++begun).then(() => ++ended));
    await add?.(await open());
    const a = world.process('a', main);
    await world.eventually('it begins', () => begun === 1);
    void a.kill(Number.POSITIVE_INFINITY);
    world.process('b', main);
    await world.eventually('it ends', () => ended === 1);
    await sleep(50);
  });
  expect(lines.slice(0, 3)).toEqual([`a begins ${what}`, `b takes over ${what} from a`, `b finishes ${what}`]);
});

it.each(KINDS)('the story says that $what fails', async ({ what, add, start }) => {
  vi.stubEnv('CURATOR_SEED', '1');
  const lines = await linesAbout(what, async (world, open) => {
    await add?.(await open());
    world.process('a', async () => void start(await open(), () => Promise.reject(new RangeError('no stock'))));
    await sleep(1500);
  });
  expect(lines.slice(0, 2)).toEqual([`a begins ${what}`, `a fails at ${what} with RangeError: no stock`]);
});

it('the story of a hundred jobs stays short, and keeps the one that was repeated', async () => {
  const lines = await linesAbout('the job', async (world, open) => {
    let count = 0;
    const jobs = jobsOf(await open());
    await jobs.add(0, { id: 'first' });
    const a = world.process('a', async () => jobsOf(await open()).work(() => sleep(++count === 1 ? 9000 : 1)));
    await world.eventually('it begins', () => count === 1);
    await a.kill();
    await world.eventually('it is repeated', () => count === 2);
    await jobs.addBulk(Array.from({ length: 100 }, (_, data) => ({ data })));
    await world.eventually('all have run', () => count === 102);
  });
  expect(lines.slice(0, 2)).toEqual(['a begins the job first of /shop', 'a begins the job first of /shop again']);
  expect(lines).toHaveLength(6);
});
