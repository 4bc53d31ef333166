/** What `interfaces.ts` measures. The cases of one feature do the same work, and none sets an option of the client. */
import { setTimeout as sleep } from 'node:timers/promises';
import { first, firstValueFrom, lastValueFrom, mergeMap, type Observable, take } from 'rxjs';
import type * as Client from 'zookeeper-client-ts';
import type * as ClientRx from 'zookeeper-client-ts/rx';
import type * as Recipes from 'zookeeper-recipes-ts';
import type * as RecipesRx from 'zookeeper-recipes-ts/rx';

/** Loads a file of the joined package, which alone can host a folder. */
export const load = <T>(file: string): Promise<T> => import(new URL(`../../dist/${file}`, import.meta.url).href);
export const sdk = await load<typeof Client & typeof Recipes>('index.js');
const rx = await load<typeof ClientRx & typeof RecipesRx>('rx.js');

interface Stage {
  readonly client: Client.CuratorFramework;
  /** An empty znode. */
  readonly path: string;
  readonly n: number;
}
type Run = () => Promise<unknown>;
/** Prepares n operations, and returns what runs them. Only that is measured. */
export type Case = (stage: Stage) => Run | Promise<Run>;
type Step<T = unknown> = (stage: Stage, path: string, index: number) => T;
type Done = () => void;

const data = 'x'.repeat(100);
const nothing = () => undefined;
const list = <T>(count: number, make: (index: number) => T) => Array.from({ length: count }, (_, i) => make(i));
const all = <T>(stage: Stage, step: Step<T>) => Promise.all(list(stage.n, (i) => step(stage, `${stage.path}/${i}`, i)));
const children: Step = ({ client }, path) => client.create(path, { data });

/** Resolves when `start` has called its argument n times. */
const counted = (n: number, start: (done: Done) => unknown) =>
  new Promise<void>((resolve) => void start(() => --n === 0 && resolve()));

async function loop<T>(items: AsyncIterable<T>, n: number, each: (item: T) => unknown = nothing): Promise<void> {
  for await (const item of items) {
    await each(item);
    if (--n === 0) return;
  }
}
const stream = <T>(items: Observable<T>, n: number, each: (item: T) => Promise<unknown> = async () => undefined) =>
  lastValueFrom(items.pipe(mergeMap(each), take(n)));

/** All n steps at once, each at a path of its own. */
const burst =
  (step: Step, prepare: Step = nothing): Case =>
  async (stage) => {
    await all(stage, prepare);
    return () => all(stage, step);
  };
/** One step after the other, all at one path. */
const serial =
  (make: (stage: Stage) => (index: number) => Promise<unknown>): Case =>
  (stage) => {
    const step = make(stage);
    return async () => {
      for (let index = 0; index < stage.n; index++) await step(index);
    };
  };
/** One call for a znode with n children. */
const onTree =
  (run: (stage: Stage) => Promise<unknown>): Case =>
  async (stage) => {
    await all(stage, children);
    return () => run(stage);
  };

type Jobs = Recipes.JobQueue<string>;
const jobsAt = ({ client, path }: Stage, name = 'jobs'): Jobs => new sdk.JobQueue<string>(client, `${path}/${name}`);
const fill = (queue: Jobs, n: number, options: Recipes.JobOptions = {}) =>
  queue.addBulk(list(n, () => ({ data, ...options })));
const inAnHour = () => new Date(Date.now() + 3_600_000);
/** Resolves when n jobs are stored as done. */
const worked = (queue: Jobs, n: number, start: () => unknown = () => queue.work(nothing, { concurrency: 50 })) =>
  counted(n, (done) => [queue.on('done', done), start()]);

const adding =
  (add: (queue: Jobs, stage: Stage) => Promise<unknown>): Case =>
  async (stage) => {
    const queue = jobsAt(stage);
    await queue.add(data);
    return () => add(queue, stage);
  };
const onBacklog =
  (run: (queue: Jobs, n: number) => Promise<unknown>, options?: () => Recipes.JobOptions): Case =>
  async (stage) => {
    const queue = jobsAt(stage);
    await fill(queue, stage.n, options?.());
    return () => run(queue, stage.n);
  };
/** The loop does not wait for a completion, just as the others don't. */
const working = (concurrency: number): Record<string, Case> => ({
  callback: onBacklog((queue, n) => worked(queue, n, () => queue.work(nothing, { concurrency }))),
  loop: onBacklog((queue, n) =>
    worked(queue, n, () => loop(queue.consume({ concurrency }), -1, (job) => void job.complete(null))),
  ),
  stream: onBacklog((queue, n) => stream(rx.messages$(queue, { concurrency }), n, (job) => job.complete(null))),
});
/** Runs n jobs and those that wait for them. */
const graph =
  (add: (queue: Jobs, inputs: Recipes.AddedJob<unknown>[]) => Promise<unknown[]>): Case =>
  async (stage) => {
    const [first, second] = [jobsAt(stage), jobsAt(stage, 'next')];
    const inputs = await fill(first, stage.n);
    return async () => {
      const { length } = await add(second, inputs);
      const next = worked(second, length, () => second.work((job) => job.inputs().then(nothing), { concurrency: 50 }));
      await Promise.all([worked(first, stage.n), next]);
    };
  };
/** Follows the ends of a backlog. A gap stands for the jobs that it has missed. */
const following =
  (follow: (queue: Jobs, onEvent: (event: { type: string; missed?: number | undefined }) => void) => unknown): Case =>
  async (stage) => {
    const [queue, { promise, resolve }] = [jobsAt(stage), Promise.withResolvers<void>()];
    let left = stage.n;
    await fill(queue, stage.n);
    follow(queue, ({ type, missed = 0 }) => {
      left -= type === 'gap' ? missed : 1;
      if (left <= 0) resolve();
    });
    await sleep(50);
    return () => Promise.all([worked(queue, stage.n), promise]);
  };

type Items = Recipes.DistributedQueue<string>;
const itemsAt = ({ client, path }: Stage) => new sdk.DistributedQueue(client, `${path}/q`, { serializer: sdk.string });
const onItems =
  (run: (queue: Items, n: number) => Promise<unknown>): Case =>
  async (stage) => {
    const queue = itemsAt(stage);
    await all(stage, () => queue.put(data));
    return () => run(queue, stage.n).then(() => queue.close());
  };
const consuming = (prefetch: number): Record<string, Case> => ({
  callback: onItems((queue, n) => counted(n, (done) => queue.onMessage(done, { concurrency: prefetch }))),
  loop: onItems((queue, n) =>
    counted(n, (done) => loop(queue.consume({ prefetch }), -1, (message) => void message.ack().then(done))),
  ),
  stream: onItems((queue, n) => stream(rx.messages$(queue, { prefetch }), n, (message) => message.ack())),
});

/** Writes a znode n times beside n children, and waits each time until `follow` has seen it. */
const seeing =
  (follow: (stage: Stage, seen: Done) => unknown, written = '/0'): Case =>
  async (stage) => {
    let seen = nothing as Done;
    await all(stage, children);
    await follow(stage, () => seen());
    await sleep(50 + stage.n / 10);
    const write = () => stage.client.setData(stage.path + written, data);
    return serial(() => () => Promise.all([new Promise<void>((resolve) => (seen = resolve)), write()]))(stage);
  };

/** The waiters are in place, and then all their znodes are created. */
const waiting =
  (wait: Step<Promise<unknown>>): Case =>
  (stage) =>
  async () => {
    const waits = all(stage, wait);
    await sleep(0);
    await stage.client.sync(stage.path);
    await Promise.all([waits, all(stage, children)]);
  };

/** Each participant leads once, and leaves. */
const elections = (at: (stage: Stage, path: string) => string): Record<string, Case> => ({
  lead: burst(async (stage, path) => {
    const { promise, resolve } = Promise.withResolvers<unknown>();
    await using _leader = sdk.lead(stage.client, at(stage, path), resolve);
    await promise;
  }),
  latch: burst(async (stage, path) => {
    await using latch = new sdk.LeaderLatch(stage.client, at(stage, path)).start();
    await latch.leadership();
  }),
  selector: burst(async (stage, path) => {
    const { promise, resolve } = Promise.withResolvers<void>();
    const takeLeadership = async () => resolve();
    await using _selector = new sdk.LeaderSelector(stage.client, at(stage, path), { takeLeadership }).start();
    await promise;
  }),
});

const mutexAt = ({ client }: Stage, path: string) => new sdk.InterProcessMutex(client, path);
const locksAt = ({ client, path }: Stage) => sdk.lockManager(client, path);
const withLocks =
  (request: (locks: Recipes.LockManager, name: string) => Promise<unknown>, shape: 'serial' | 'burst'): Case =>
  (stage) => {
    const locks = locksAt(stage);
    if (shape === 'serial') return serial(() => () => request(locks, 'name'))(stage);
    return () => all(stage, (_stage, _path, index) => request(locks, `${index}`));
  };
const managed = (shape: 'serial' | 'burst'): Record<string, Case> => ({
  lockManager: withLocks((locks, name) => locks.request(name, nothing), shape),
  maxHoldMs: withLocks((locks, name) => locks.request(name, { maxHoldMs: 60_000 }, nothing), shape),
});

/** Starts n pieces of work. Each calls the second argument, which resolves when the client is about to close. */
const running =
  (
    start: (stage: Stage, work: () => Promise<void>) => unknown,
    run: (stage: Stage, end: Done) => Promise<unknown>,
  ): Case =>
  async (stage) => {
    const { promise, resolve } = Promise.withResolvers<void>();
    await counted(stage.n, (done) => start(stage, () => Promise.resolve(done()).then(() => promise)));
    return () => run(stage, resolve).finally(resolve);
  };
const holdAll = (stage: Stage, work: () => Promise<void>) => {
  const locks = locksAt(stage);
  return all(stage, (_stage, _path, index) => locks.request(`${index}`, work));
};
const close = ({ client }: Stage, end: Done) => Promise.all([client.close(), sleep(0).then(end)]);

const feature = (name: string, n: number, cases: Record<string, Case>) => ({ feature: name, n, cases });

export const FEATURES = [
  feature('mutex, one at a time', 40, {
    acquire: serial((stage) => async () => (await mutexAt(stage, stage.path).acquire()).release()),
    using: serial((stage) => () => mutexAt(stage, stage.path).using(nothing)),
    ...managed('serial'),
  }),
  feature('mutex, n names at once', 200, {
    acquire: burst(async (stage, path) => (await mutexAt(stage, path).acquire()).release()),
    using: burst((stage, path) => mutexAt(stage, path).using(nothing)),
    ...managed('burst'),
  }),
  feature('query of n held names', 300, { lockManager: running(holdAll, (stage) => locksAt(stage).query()) }),
  feature(
    'n elections',
    100,
    elections((_stage, path) => path),
  ),
  feature(
    'an election of n',
    50,
    elections(({ path }) => path),
  ),
  feature('put', 1000, {
    put: (stage) => {
      const queue = itemsAt(stage);
      return () => all(stage, () => queue.put(data));
    },
  }),
  feature('messages, one at a time', 40, consuming(1)),
  feature('messages, 50 at a time', 500, consuming(50)),
  feature('a tree loads', 1000, {
    tree$: onTree(({ client, path, n }) => stream(rx.watch(client, path).tree$, n + 2)),
    loop: onTree(({ client, path, n }) => loop(client.watch(path, { recursive: true }), n + 2)),
    cache: onTree(({ client, path }) => new sdk.CuratorCache(client, path).start()),
    entries$: onTree(({ client, path }) => firstValueFrom(rx.watch(client, path).entries$)),
  }),
  feature('a write is seen', 40, {
    data$: seeing(({ client, path }, seen) => rx.watch(client, path).data$.subscribe(seen), ''),
    loop: seeing(({ client, path }, seen) => void loop(client.watch(path), -1, seen), ''),
    cache: seeing(
      async ({ client, path }, seen) => (await new sdk.NodeCache(client, path).start()).on('nodeChanged', seen),
      '',
    ),
  }),
  feature('a write among n children is seen', 100, {
    tree$: seeing(({ client, path }, seen) => rx.watch(client, path).tree$.subscribe(seen)),
    loop: seeing(({ client, path }, seen) => void loop(client.watch(path, { recursive: true }), -1, seen)),
    cache: seeing(async ({ client, path }, seen) =>
      (await new sdk.CuratorCache(client, path).start()).on('changed', seen),
    ),
    entries$: seeing(({ client, path }, seen) => rx.watch(client, path).entries$.subscribe(seen)),
  }),
  feature('n waits for znodes', 300, {
    waitUntilExists: waiting(({ client }, path) => client.waitUntilExists(path)),
    exists$: waiting(({ client }, path) =>
      firstValueFrom(rx.watch(client, path).exists$.pipe(first((each) => each.exists))),
    ),
  }),
  feature('create', 1000, {
    plain: burst(children),
    fluent: burst(({ client }, path) => client.create().forPath(path, data)),
  }),
  feature('get', 1000, {
    plain: burst(({ client }, path) => client.getData(path), children),
    fluent: burst(({ client }, path) => client.getData().forPath(path), children),
  }),
  feature('set', 1000, {
    plain: burst(({ client }, path) => client.setData(path, data), children),
    fluent: burst(({ client }, path) => client.setData().forPath(path, data), children),
  }),
  feature('delete', 1000, {
    plain: burst(({ client }, path) => client.delete(path), children),
    fluent: burst(({ client }, path) => client.delete().forPath(path), children),
  }),
  feature('recursive delete', 500, {
    plain: onTree(({ client, path }) => client.delete(path, { children: true })),
    fluent: onTree(({ client, path }) => client.delete().deletingChildrenIfNeeded().forPath(path)),
  }),
  feature('transaction of n creates', 500, {
    plain:
      ({ client, path, n }) =>
      () =>
        client.transaction(list(n, (i) => client.op.create(`${path}/${i}`, { data }))),
    fluent:
      ({ client, path, n }) =>
      () => {
        const transaction = client.transaction();
        for (let i = 0; i < n; i++) transaction.create().forPath(`${path}/${i}`, data);
        return transaction.commit();
      },
  }),
  feature('add', 500, {
    add: adding((queue, stage) => all(stage, () => queue.add(data))),
    addBulk: adding((queue, { n }) => fill(queue, n)),
    runAt: adding((queue, { n }) => fill(queue, n, { runAt: inAnHour() })),
    expiresAt: adding((queue, { n }) => fill(queue, n, { expiresAt: inAnHour() })),
  }),
  feature('jobs, one at a time', 40, working(1)),
  feature('jobs, 50 at a time', 200, {
    ...working(50),
    batches: onBacklog((queue, n) => worked(queue, n, () => queue.workInBatches(nothing, { size: 50 }))),
    runAt: onBacklog(worked, () => ({ runAt: new Date(Date.now() + 50) })),
    expiresAt: onBacklog(worked, () => ({ expiresAt: inAnHour() })),
  }),
  feature('jobs with after', 100, {
    'n inputs of one job': graph(async (queue, after) => [await queue.add(data, { after })]),
    'n pairs, by addBulk': graph((queue, inputs) => queue.addBulk(inputs.map((job) => ({ data, after: [job] })))),
    'n pairs, by add': graph((queue, inputs) => Promise.all(inputs.map((job) => queue.add(data, { after: [job] })))),
    'n jobs of one input': graph((queue, inputs) => fill(queue, inputs.length, { after: inputs.slice(0, 1) })),
  }),
  feature('jobs and their events', 300, {
    jobEvents$: following((queue, onEvent) => rx.jobEvents$(queue).subscribe(onEvent)),
    watchQueue: following((queue, onEvent) => loop(queue.watchQueue(), -1, onEvent)),
    watchQueue$: following((queue, onEvent) => rx.watchQueue$(queue).subscribe(onEvent)),
  }),
  feature('close with n at work', 200, {
    jobs: running(async (stage, work) => {
      const queue = jobsAt(stage);
      await fill(queue, stage.n);
      queue.work(work, { concurrency: stage.n });
    }, close),
    messages: running(async (stage, work) => {
      const queue = itemsAt(stage);
      await all(stage, () => queue.put(data));
      queue.onMessage(work, { concurrency: stage.n });
    }, close),
    lockManager: running(holdAll, close),
    using: running((stage, work) => all(stage, (_stage, path) => mutexAt(stage, path).using(work)), close),
    lead: running((stage, work) => all(stage, ({ client }, path) => void sdk.lead(client, path, work)), close),
  }),
];
