/** A close ends every stream and loop without an error. One that begins after the close fails, so that no program can spin. */
import { from, type ObservableInput } from 'rxjs';
import { describe, expect, it } from 'vitest';
import type { CuratorFramework } from 'zookeeper-client-ts';
import * as clientRx from 'zookeeper-client-ts/rx';
import {
  DistributedDelayQueue,
  DistributedIdQueue,
  DistributedPriorityQueue,
  DistributedQueue,
  JobQueue,
  LeaderLatch,
  LeaderSelector,
  lead,
  model,
  shards,
  string,
} from 'zookeeper-recipes-ts';
import * as recipesRx from 'zookeeper-recipes-ts/rx';
import { connected } from '../../support/recipes/clients.fixture.ts';

const rx = { ...clientRx, ...recipesRx };

interface Source {
  readonly open: () => ObservableInput<unknown>;
  readonly recipe?: { close(): Promise<void> };
}
type Row = (client: CuratorFramework) => Source | Promise<Source>;

const ofClient =
  (open: (client: CuratorFramework) => ObservableInput<unknown>): Row =>
  (client) => ({ open: () => open(client) });
const ofRecipe = (make, open): Row =>
  Object.assign(
    async (client) => {
      const recipe = await make(client);
      return { recipe, open: () => open(recipe) };
    },
    { hasRecipe: true },
  );

const queueOf = (Queue) => (client) => new Queue(client, '/queue', { serializer: string });
const jobs = (client) => new JobQueue(client, '/jobs');
async function withJob(client) {
  const queue = jobs(client);
  await queue.add(1, { id: 'a' });
  return queue;
}
const consume = (queue) => queue.consume();
const idle = () => undefined;
const takeLeadership = (_, { signal }) => new Promise((resolve) => signal.addEventListener('abort', resolve));
const setting = (client) => model('/setting', string).at(client);
const settings = (client) => model('/settings/{id}', string).all(client);

/** Each name begins with that of the function. */
const ROWS: Record<string, Row> = {
  ...Object.fromEntries(
    ['data$', 'exists$', 'children$', 'entries$', 'tree$'].map((name) => [
      `watch ${name}`,
      ofClient((client) => rx.watch(client, '/a')[name]),
    ]),
  ),
  'watch values$': ofClient((client) => rx.watch(client, '/a').values$(String)),
  states: ofClient(rx.states),
  watchLeader: ofClient((client) => rx.watchLeader(client, '/leader')),
  'watchLeader with a leader'(client) {
    lead(client, '/leader', idle);
    return { open: () => rx.watchLeader(client, '/leader') };
  },
  'values$ of a model': ofClient((client) => rx.values$(setting(client))),
  'values$ of children': ofClient((client) => rx.values$(settings(client))),
  'messages$ of a queue': ofRecipe(queueOf(DistributedQueue), rx.messages$),
  'messages$ of jobs': ofRecipe(jobs, rx.messages$),
  jobEvents$: ofRecipe(jobs, rx.jobEvents$),
  watchQueue$: ofRecipe(jobs, rx.watchQueue$),
  watchJob$: ofRecipe(withJob, (queue) => rx.watchJob$(queue, 'a')),
  'leadership$ of lead': ofRecipe((client) => lead(client, '/leader', idle), rx.leadership$),
  'leadership$ of a latch': ofRecipe((client) => new LeaderLatch(client, '/leader').start(), rx.leadership$),
  'leadership$ of a selector': ofRecipe(
    (client) => new LeaderSelector(client, '/leader', { takeLeadership }).start(),
    rx.leadership$,
  ),
  ownedKeys$: ofRecipe((client) => shards(client, '/shards', { keys: ['a'] }, takeLeadership), rx.ownedKeys$),
  'client.watch': ofClient((client) => client.watch('/a')),
  'client.watch of a tree': ofClient((client) => client.watch('/a', { recursive: true })),
  'watch of a model': ofClient((client) => setting(client).watch()),
  'watch of children': ofClient((client) => settings(client).watch()),
  ...Object.fromEntries(
    [DistributedQueue, DistributedIdQueue, DistributedPriorityQueue, DistributedDelayQueue].map((Queue) => [
      `consume of a ${Queue.name}`,
      ofRecipe(queueOf(Queue), consume),
    ]),
  ),
  'consume at most once': ofRecipe(queueOf(DistributedQueue), (queue) => queue.consume({ delivery: 'at-most-once' })),
  'consume of jobs': ofRecipe(jobs, consume),
  watchQueue: ofRecipe(jobs, (queue) => queue.watchQueue()),
  watchJob: ofRecipe(withJob, (queue) => queue.watchJob('a')),
};

/** Like `while (true) for await …`, for three rounds at most. Notes how each round ends. */
async function repeat({ open }: Source, ends: string[]): Promise<void> {
  try {
    while (ends.length < 3) {
      await from(open()).forEach(idle);
      ends.push('complete');
    }
  } catch (error) {
    ends.push(error.code);
  }
}

describe.each(Object.entries(ROWS))('%s', (_, row) => {
  const ways = [
    'its client',
    'its client in an outage',
    'its drained client',
    ...('hasRecipe' in row ? ['its recipe'] : []),
  ];

  it.each(ways)('completes at the close of %s, and fails if it begins again', async (way) => {
    const run = await connected();
    const source = await run.perform(() => row(run.client));
    const ends: string[] = [];
    await run.perform(() => void repeat(source, ends));
    await run.runFor(1_000);
    if (way === 'its client in an outage') {
      run.wire.refuses = true;
      await run.perform(() => run.wire.breakAll());
      await run.runFor(100);
    }
    expect(ends).toEqual([]);
    if (way === 'its drained client') await run.perform(() => run.client.drain());
    await run.perform(() => (way === 'its recipe' ? source.recipe : run.client).close());
    await run.runFor(1_000);
    // The end of a drain completes a consumer too. Its next round waits for the close.
    if (way === 'its drained client' && ends[1] === 'complete') ends.splice(1, 1);
    expect(ends).toEqual(['complete', expect.stringMatching(/^(CLIENT_CLOSED|RECIPE_STATE)$/)]);
  });
});

it('the table has every function of curator-ts/rx', () => {
  expect(Object.keys(ROWS).map((name) => name.split(' ')[0])).toEqual(expect.arrayContaining(Object.keys(rx)));
});

it.each(['consume of jobs', 'consume of a DistributedQueue', 'watchJob', 'client.watch'])(
  '%s fails when the session of its withSession is lost',
  async (name) => {
    const run = await connected();
    const ends: string[] = [];
    const follow = async ({ client }) => repeat(await ROWS[name](client), ends);
    await run.perform(() => void run.client.withSession(follow, { mode: 'FAIL' }).catch(idle));
    await run.runFor(1_000);
    run.wire.refuses = true;
    await run.perform(() => run.wire.breakAll());
    await run.runFor(10_000);
    expect(ends).toEqual([expect.stringMatching(/^(CLIENT_CLOSED|SESSION_FAILED)$/)]);
  },
);
