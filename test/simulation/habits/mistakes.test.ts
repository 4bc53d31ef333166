/**
 * A call does what it says, or throws. These are the mistakes that types let through, or that JavaScript doesn't check.
 * `wrong-options.test.ts` tries the options of every call, and `json-losses.test.ts` every place that stores JSON.
 */
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import * as recipes from 'zookeeper-recipes-ts';
import { connected } from '../../support/recipes/clients.fixture.ts';

const { JobQueue, json, schedule, string } = recipes;
const DAILY = { everyMs: 86_400_000 };
const idle = () => undefined;
const jobs = (client) => new JobQueue(client, '/a', { partitions: 1 });
const delayed = (client) => new recipes.DistributedDelayQueue(client, '/a', { serializer: string });
const discovery = (client, options?) => new recipes.ServiceDiscovery(client, '/a', options);
const instance = (more?) =>
  recipes.makeServiceInstance({ name: 's', id: 'i', address: 'h', registrationTimeUTC: 1, ...more });
const firstError = (source) => new Promise((_, reject) => source.on('error', reject));

let run: Awaited<ReturnType<typeof connected>>;
let lines: string[];
const warnings = vi.spyOn(process, 'emitWarning');
beforeEach(async () => {
  lines = [];
  const note = (line: string) => void lines.push(line);
  run = await connected({ logger: { debug: idle, info: idle, warn: note, error: note } });
  lines.length = 0;
});
afterEach(() => expect(warnings).not.toHaveBeenCalled());

/** How the call fails: only a call that returns no promise may throw. */
async function failureOf(call) {
  return await run.perform(async () => {
    let result: Promise<unknown>;
    try {
      result = call(run.client);
    } catch (error) {
      return { how: 'throws', error };
    }
    return await Promise.resolve(result).then(idle, (error) => ({ how: 'rejects', error }));
  });
}

const NOT_STARTED = /of \/a\S* is used, and nobody has started it: call start\(\)/;
const STARTED_TO_READ = {
  SharedValue: [
    (client) => new recipes.SharedValue(client, '/a', 1, { serializer: json() }),
    'getValue',
    'getVersionedValue',
  ],
  SharedCount: [(client) => new recipes.SharedCount(client, '/a', 1), 'getCount', 'getVersionedValue'],
  CuratorCache: [(client) => new recipes.CuratorCache(client, '/a'), 'get', Symbol.iterator],
  NodeCache: [(client) => new recipes.NodeCache(client, '/a'), 'getCurrentData'],
  PathChildrenCache: [(client) => new recipes.PathChildrenCache(client, '/a'), 'getCurrentData'],
  TreeCache: [(client) => new recipes.TreeCache(client, '/a'), 'getCurrentData', 'getCurrentChildren', Symbol.iterator],
  GroupMember: [(client) => new recipes.GroupMember(client, '/a', 'me'), 'getCurrentMembers'],
  ServiceCache: [(client) => discovery(client).serviceCache('s'), 'getInstances'],
  ServiceProvider: [(client) => discovery(client).serviceProvider('s'), 'getInstance', 'getAllInstances'],
};
const READS = Object.entries(STARTED_TO_READ).flatMap(([name, [make, ...methods]]) =>
  methods.map((method) => [
    `${name}.${String(method)}`,
    make,
    (recipe) => (/^(Curator|Tree)Cache/.test(name) ? recipe[method]('/a') : recipe[method]()),
  ]),
);

const MISTAKES = [
  [
    'an unknown option',
    'rejects',
    (client) => client.create('/a', { ephemeral: true }),
    /^ephemeral: .*did you mean mode/,
  ],
  [
    'an unknown option of a recipe',
    'throws',
    (client) => new recipes.LeaderLatch(client, '/a', { name: 'b' }),
    /no option "name"/,
  ],
  [
    'a misspelt time limit',
    'rejects',
    (client) => new recipes.InterProcessMutex(client, '/a').acquire({ timeout: 5 }),
    /timeoutMs/,
  ],
  [
    'a signal as the options',
    'rejects',
    (client) => client.create('/a', new AbortController().signal),
    /pass { signal }/,
  ],
  ['a flag as text', 'rejects', (client) => client.create('/a/b', { parents: 'true' }), /^parents: .*true or false/],
  ['an unknown event', 'throws', (client) => client.on('connected', idle), /did you mean state/],
  [
    'an unknown event of a recipe',
    'throws',
    (client) => jobs(client).on('completed', idle),
    /no event "completed".*done/,
  ],
  ['a Map in JSON', 'rejects', (client) => jobs(client).add({ roles: new Map() }), /^data.roles: .*Object.fromEntries/],
  ['an object as text', 'rejects', (client) => delayed(client).put({}, 0), /pass json\(\)/],
  ['undefined as text', 'rejects', (client) => delayed(client).put(undefined, 0), /pass '' for empty data/],
  [
    'a serializer that returns text',
    'rejects',
    (client) => new recipes.DistributedQueue(client, '/a', { serializer: { serialize: String } }).put(1),
    /must return bytes/,
  ],
  ['a delay as a due time', 'rejects', (client) => delayed(client).put('b', 5000), /Date.now\(\) \+ 5000/],
  [
    'a depth as text',
    'throws',
    (client) => new recipes.TreeCache(client, '/a', { maxDepth: '2' }),
    /^maxDepth: a string/,
  ],
  ['a Date as a time of registration', 'throws', () => instance({ registrationTimeUTC: new Date(1) }), /Date.now/],
  [
    "BullMQ's add",
    'rejects',
    (client) => jobs(client).add('welcome', { to: 'ann' }),
    /no option "to".*jobs have no names/,
  ],
  [
    "BullMQ's handler",
    'throws',
    (client) => jobs(client).work((_job, _token, _signal) => 1),
    /read job.token and job.signal/,
  ],
  ["BullMQ's close", 'rejects', (client) => jobs(client).close(true), /pass { timeoutMs: 0 }/],
  [
    'one id for all ticks',
    'throws',
    (client) => schedule(client, '/a', DAILY, { queue: jobs(client), data: 1, id: 'b' }),
    /ifKnown/,
  ],
  [
    'a schedule twice',
    'throws',
    (client) => {
      const first = schedule(client, '/a', DAILY, idle);
      try {
        schedule(client, '/a', DAILY, idle);
      } finally {
        void first.close();
      }
    },
    /give each its own path/,
  ],
  ...READS.map(([title, make, read]) => [
    `${title} without start()`,
    'throws',
    (client) => read(make(client)),
    NOT_STARTED,
  ]),
  [
    'a provider without start()',
    'rejects',
    (client) => discovery(client).serviceProvider('s').waitForInstance(),
    NOT_STARTED,
  ],
  ['a latch without start()', 'rejects', (client) => new recipes.LeaderLatch(client, '/a').leadership(), NOT_STARTED],
  [
    'a node without start()',
    'rejects',
    (client) => new recipes.PersistentNode(client, '/a').waitForInitialCreate(),
    NOT_STARTED,
  ],
  [
    "a semaphore's count without start()",
    'rejects',
    (client) => new recipes.InterProcessSemaphoreV2(client, '/b', new recipes.SharedCount(client, '/a', 1)).acquire(),
    NOT_STARTED,
  ],
  [
    'a watcher without start()',
    'rejects',
    (client) => new recipes.PersistentWatcher(client, '/a').on('event', idle) && firstError(client),
    NOT_STARTED,
  ],
  [
    'a discovery without start()',
    'rejects',
    (client) => firstError(discovery(client, { thisInstance: instance() })),
    NOT_STARTED,
  ],
];

it.each(MISTAKES)('%s: the call %s, and stores nothing', async (_, how, call, message) => {
  const before = run.childrenAt('/');
  const code = expect.stringMatching(/^(INVALID_ARGUMENT|RECIPE_STATE)$/);
  expect(await failureOf(call)).toMatchObject({ how, error: { code, message: expect.stringMatching(message) } });
  await run.runFor(100);
  expect(run.childrenAt('/')).toEqual(before);
});

describe('is no mistake:', () => {
  it.each(READS)('%s while start() is under way, and after close()', async (_, make, read) => {
    const call = async (client) => {
      const recipe = make(client);
      const starting = recipe.start();
      read(recipe);
      await (await starting).close();
      read(recipe);
    };
    expect(await failureOf(call)).toBeUndefined();
  });

  it('a job or a lock as the options, unless the call would read more than its signal', async () => {
    await run.perform(async () => {
      const { client } = run;
      const queue = jobs(client);
      await queue.add('data');
      const { value: job } = await queue.consume()[Symbol.asyncIterator]().next();
      const held = await new recipes.InterProcessMutex(client, '/b').acquire();
      for (const handle of [job, held]) {
        expect(await client.getChildren('/b', handle)).toHaveLength(1);
        await expect(queue.add(1, handle)).rejects.toThrow(/would take the id of this \w+ for an option: .*{ signal }/);
      }
      await expect(client.create('/c', job)).rejects.toThrow('would take the data');
      await held.release();
      await expect(client.getData('/b', held)).rejects.toMatchObject({ code: 'OWNERSHIP_LOST' });
    });
  });

  it('a bare time limit for close(), while an exit code sets none', async () => {
    const closesAfter = (argument) =>
      run.perform(async () => {
        const queue = new JobQueue(run.client, `/${argument}`, { partitions: 1 });
        await queue.add(1);
        await new Promise((begun) => queue.work(() => new Promise((end) => begun(run.client.clock.after(2000, end)))));
        const since = run.world.nowMs;
        await queue.close(argument);
        return Math.round((run.world.nowMs - since) / 1000);
      });
    expect([await closesAfter(1000), await closesAfter(1)]).toEqual([1, 2]);
  });

  it("another process's unreadable weight, which the log names once", async () => {
    const chosen = await run.perform(async () => {
      const services = discovery(run.client).start();
      await services.registerService(instance({ payload: { weight: 'heavy' } }));
      const strategy = new recipes.WeightedStrategy(({ payload }) => payload.weight);
      const provider = await services.serviceProvider('s', { strategy }).start();
      return [provider.getInstance().id, provider.getInstance({ key: 'k' }).id];
    });
    expect([chosen, lines]).toEqual([['i', 'i'], [expect.stringContaining('the weight of the instance s/i')]]);
  });
});
