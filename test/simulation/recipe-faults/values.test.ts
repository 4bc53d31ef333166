/**
 * Caches and counters among programs that are frozen, killed and cut off, over servers that restart. SIM_SEEDS and SIM_SEED: see
 * `seeds.fixture.ts`.
 */
import { describe, it } from 'vitest';
import {
  CuratorFramework,
  isRetryable,
  NodeExistsError,
  NoNodeError,
  NotEmptyError,
  RetryNTimes,
} from 'zookeeper-client-ts';
import { type ChildData, CuratorCache, DistributedAtomicLong, string } from 'zookeeper-recipes-ts';
import { type Range, SeededRandom } from '../../../simulator/src/machine/random.ts';
import { type Marks, runSeeds, seeded } from '../../support/simulator/seeds.fixture.ts';
import { type Actor, BEFORE_ANY, FAULTS, RecipeWorld } from './recipe-world.fixture.ts';

const file = 'test/simulation/recipe-faults/values.test.ts';

const ROOT = '/tree';

/** R-CACHE: the cache as one knows it who only hears its events. */
class HeardTree {
  readonly #run: RecipeWorld;
  /** Path → mzxid and data. */
  readonly #znodes = new Map<string, string>();

  constructor(run: RecipeWorld, cache: CuratorCache<string>) {
    this.#run = run;
    cache.on('created', (_old, node) => {
      if (this.#znodes.has(node.path)) run.violation(`R-CACHE: ${node.path} was created, and is there`);
      this.#znodes.set(node.path, stateOf(node));
    });
    cache.on('changed', (old, node) => {
      this.#expect(old);
      if (old.stat.czxid !== node.stat.czxid) run.violation(`R-CACHE: another ${node.path} is told as a change`);
      this.#znodes.set(node.path, stateOf(node));
      run.mark('changed');
    });
    cache.on('deleted', (old) => {
      this.#expect(old);
      this.#znodes.delete(old.path);
      run.mark('deleted');
      const child = [...this.#znodes.keys()].find((path) => path.startsWith(`${old.path}/`));
      if (child !== undefined) run.violation(`R-CACHE: ${old.path} was deleted, and ${child} is there`);
    });
  }

  /** Sorted lines. */
  get lines(): string[] {
    return [...this.#znodes].map(([path, state]) => `${path} ${state}`).sort();
  }

  #expect(old: ChildData<string>): void {
    if (this.#znodes.get(old.path) !== stateOf(old))
      this.#run.violation(`R-CACHE: ${old.path} was ${stateOf(old)}, known as ${this.#znodes.get(old.path)}`);
  }
}

const stateOf = ({ stat, value }: ChildData<string>): string => `${stat.czxid}/${stat.mzxid} ${value}`;

/** What the cache must show in the end. */
function treeOf(run: RecipeWorld): string[] {
  const { tree } = run.server.database;
  return [...tree.znodes()]
    .filter((node) => tree.pathOf(node) === ROOT || tree.pathOf(node).startsWith(`${ROOT}/`))
    .map((node) => {
      const data = Buffer.from(tree.data(node) ?? []).toString();
      return `${tree.pathOf(node)} ${tree.czxid(node)}/${tree.mzxid(node)} ${data}`;
    })
    .sort();
}

/** Makes, changes and deletes, often the same few znodes. */
async function change(run: RecipeWorld, { client, ...actor }: Writer): Promise<void> {
  const path = `${ROOT}/${actor.between([1, 3])}${actor.chance(0.5) ? '' : `/${actor.between([1, 3])}`}`;
  const data = `${actor.between([1, 1000])}`;
  try {
    switch (actor.between([0, 3])) {
      case 0:
        return void (await client.delete(path, { children: actor.chance(0.5) }));
      case 1:
        return void (await client.setData(path, data));
      case 2:
        // Another one with the same version.
        await client.transaction([client.op.delete(path), client.op.create(path, { data })]);
        return run.mark('deleted and created in one transaction');
      default:
        return void (await client.create(path, { parents: true, data }));
    }
  } catch (error) {
    const isRefused =
      error instanceof NoNodeError || error instanceof NodeExistsError || error instanceof NotEmptyError;
    if (!isRefused && !isRetryable(error)) throw error;
  }
}

type Writer = Pick<Actor, 'client' | 'between' | 'chance'>;

const writerOf = (actor: Actor): Writer => ({
  client: actor.client,
  between: (range) => actor.between(range),
  chance: (probability) => actor.chance(probability),
});

type Caches = Map<Actor, { cache: CuratorCache<string>; heard: HeardTree }>;

async function runCache(seed: number): Promise<Marks> {
  const run = new RecipeWorld({ seed, actors: 4, workMs: 12_000, versionEnds: BEFORE_ANY });
  const caches: Caches = new Map();
  await run.play(async (actor) => {
    if (run.actors.indexOf(actor) >= 2) {
      while (run.isWorking) {
        await change(run, writerOf(actor));
        await actor.pause([0, 300]);
      }
      return;
    }
    const cache = new CuratorCache(actor.client, ROOT, { serializer: string });
    caches.set(actor, { cache, heard: new HeardTree(run, cache) });
    await cache.start();
    run.mark('synced');
  });
  return await checkCaches(run, caches);
}

const TRIP_MS = 20;
const BUSY_TRIPS = 50;

/** The writer's connection is quick and never fails, so that no round trip of the caches passes without a write. */
async function runBusyCache(seed: number): Promise<Marks> {
  const run = new RecipeWorld({ seed, actors: 2, workMs: 8000, hasOldClients: true, versionEnds: BEFORE_ANY });
  const caches: Caches = new Map();
  const stopWriter = startSteadyWriter(run);
  await run.play(async (actor) => {
    for (const link of [[actor.name, 's1'] as const, ['s1', actor.name] as const])
      run.world.network.shape(...link, { delayMs: [0.4 * TRIP_MS, 0.5 * TRIP_MS] });
    const cache = new CuratorCache(actor.client, ROOT, { serializer: string });
    caches.set(actor, { cache, heard: new HeardTree(run, cache) });
    // With one-shot watches, a round has two trips. A load is due only while nothing holds up its client.
    const withinMs = 2 * (BUSY_TRIPS + 10) * TRIP_MS;
    for (let load = () => cache.start(); run.isWorking; load = () => cache.rebuild()) {
      const isDue = () => !run.isRecovering && actor.process.state === 'running';
      const wait = run.harm.awaits(`the load of ${actor.name}`, { isDue, withinMs });
      const startedAt = run.world.nowMs;
      await load();
      wait.end();
      if (run.world.nowMs - startedAt > 30 * 0.8 * TRIP_MS) run.mark('synced without a quiet round');
      await actor.pause([0, 500]);
    }
  });
  await stopWriter();
  return await checkCaches(run, caches);
}

/** Returns a function that stops it. */
function startSteadyWriter(run: RecipeWorld): () => Promise<void> {
  const process = run.world.spawn('writer', { usesPromises: true });
  const client = CuratorFramework.builder()
    .connectString('s1:2181')
    .retryPolicy(new RetryNTimes(0, 0))
    .ensembleTracker(false)
    .ports(process.clientPorts)
    .build();
  const random = new SeededRandom(run.world.seed, 'writer');
  const between = ([min, max]: Range) => min + Math.floor(random.next() * (max - min + 1));
  const writer = { client, between, chance: (probability: number) => random.next() < probability };
  let isStopped = false;
  const write = (count: number) => {
    if (isStopped) return;
    // A refused change makes no event, so every second write is one that succeeds.
    const writing = client.connected && (count % 2 === 0 ? change(run, writer) : touch(client, count));
    if (writing) writing.catch((error: unknown) => void (isStopped || run.violation(`the writer: ${error}`)));
    process.clock.after(between([1, 6]), () => write(count + 1));
  };
  void process.act(() => {
    client.start();
    write(0);
  });
  return () => {
    isStopped = true;
    return run.world.perform(process, () => client.close());
  };
}

const touch = (client: CuratorFramework, count: number) =>
  client.create(`${ROOT}/busy`, { parents: true, orSetData: true, data: `${count}` }).catch((error: unknown) => {
    if (!isRetryable(error)) throw error;
  });

async function checkCaches(run: RecipeWorld, caches: Caches): Promise<Marks> {
  for (const [actor, { cache, heard }] of caches) {
    if (actor.process.state === 'dead') continue;
    const shown = () => [...cache].map((node) => `${node.path} ${stateOf(node)}`).sort();
    const isRight = () => {
      const expected = treeOf(run).join('\n');
      return shown().join('\n') === expected && heard.lines.join('\n') === expected;
    };
    await run.until(`R-CACHE: ${actor.name} shows the tree`, isRight).catch((cause: unknown) => {
      throw new Error(
        `R-CACHE: shown\n${shown().join('\n')}\nheard\n${heard.lines.join('\n')}\nis\n${treeOf(run).join('\n')}`,
        {
          cause,
        },
      );
    });
    await run.world.perform(actor.process, () => cache.close());
  }
  await run.close();
  return run.marks;
}

async function runCounter(seed: number): Promise<Marks> {
  const run = new RecipeWorld({ seed, actors: 4, workMs: 10_000, versionEnds: BEFORE_ANY });
  let counted = 0;
  let unknown = 0;
  const seen = new Set<bigint>();
  await run.play(async (actor) => {
    const counter = new DistributedAtomicLong(actor.client, '/counter');
    while (run.isWorking) {
      // Whoever dies has perhaps counted.
      unknown++;
      try {
        const result = await counter.increment(actor.chance(0.1) ? { signal: actor.abortAfter([0, 200]) } : {});
        unknown--;
        if (result.succeeded) {
          counted++;
          run.mark('counted');
          if (seen.has(result.postValue)) run.violation(`R-COUNT: two have made it ${result.postValue}`);
          seen.add(result.postValue);
        } else {
          run.mark('overtaken too often');
        }
      } catch (error) {
        if (error instanceof Error && error.name !== 'GaveUp' && !isRetryable(error)) throw error;
        run.mark('outcome unknown');
      }
      await actor.pause([0, 100]);
    }
  });
  const { tree } = run.server.database;
  const value = () => {
    const node = tree.find('/counter');
    return node === undefined ? 0 : Number(Buffer.from(tree.data(node) ?? []).readBigInt64BE());
  };
  if (value() < counted || value() > counted + unknown)
    run.violation(`R-COUNT: ${value()} after ${counted} increments, and ${unknown} of which nobody knows`);
  await run.close();
  return run.marks;
}

describe('in every seed', seeded(), () => {
  it('a cache goes from step to step that are possible, and shows the tree when the faults are over', async () => {
    const covers = [...FAULTS, 'synced', 'changed', 'deleted', 'deleted and created in one transaction'];
    await runSeeds({ name: 'a cache goes', file, covers, run: runCache });
  });

  it('a cache finishes each load beside a writer that never pauses', { tags: ['long'] }, async () => {
    const covers = [...FAULTS, 'synced without a quiet round', 'changed', 'deleted'];
    await runSeeds({ name: 'a cache finishes', file, covers, run: runBusyCache });
  });

  it('a counter has counted what has succeeded, and at most what nobody knows of besides', async () => {
    const covers = [...FAULTS, 'counted', 'outcome unknown'];
    await runSeeds({ name: 'a counter has', file, covers, run: runCounter });
  });
});
