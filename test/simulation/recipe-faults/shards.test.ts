/**
 * Shards among programs that are frozen, killed and cut off, over a server that restarts. The programs change their keys,
 * and so disagree on them. They close, drain and come back, and their work throws, returns early and stops slowly.
 * SIM_SEEDS and SIM_SEED: see `seeds.fixture.ts`.
 */
import { describe, it } from 'vitest';
import { shards } from 'zookeeper-recipes-ts';
import { untilSignal } from '../../support/recipes/shard-owners.fixture.ts';
import { type Life, runLives } from '../../support/simulator/policies.fixture.ts';
import { type Marks, seeded } from '../../support/simulator/seeds.fixture.ts';
import { type Actor, FAULTS, RecipeWorld } from './recipe-world.fixture.ts';
import { runChanges, runCrashLoop, runShutdowns } from './shard-fleets.fixture.ts';
import { type Instance, KEYS, PATH, type Run, Runs } from './shard-runs.fixture.ts';

const file = 'test/simulation/recipe-faults/shards.test.ts';
const SETTLE_MS_MAX = 1000;
const MARKS = [
  ...FAULTS,
  'frozen while holding',
  'passed on',
  'served in time',
  'lost',
  'threw',
  'returned by itself',
  'keys changed',
  'closed',
  'drained',
  'known to only one',
];
/** The ends that the recipe causes. Any other needs a fault. */
const DELIBERATE = ['INTERRUPTED', 'RELEASED'];
/** Longer than a session of a dead program, and than the settling time. */
const CALM_MS = 8000;

class WorkFailed extends Error {}

async function work(world: RecipeWorld, runs: Runs, run: Run): Promise<void> {
  const { actor, key, held } = run;
  runs.onStart(run);
  // This listener comes first, so only an end that the recipe has not asked for needs a cause.
  held.signal.addEventListener('abort', () => {
    const { reason } = held.signal.reason;
    if (DELIBERATE.includes(reason)) return activity.finish();
    world.mark('lost');
  });
  const activity = world.harm.owns(actor.party, key, held.signal);
  if (actor.chance(0.2)) world.perhapsFreeze(actor);
  try {
    if (world.isWorking && actor.chance(0.2)) {
      await actor.pause([0, 1500]);
      runs.onFailure(run);
      if (actor.chance(0.3)) return world.mark('returned by itself');
      world.mark('threw');
      throw new WorkFailed();
    }
    await untilSignal(held);
    await actor.pause(actor.chance(0.2) ? [0, 1500] : [0, 20]);
    if (actor.chance(0.3)) held.signal.throwIfAborted();
  } finally {
    activity.finish();
    runs.onEnd(run);
  }
}

async function program(world: RecipeWorld, runs: Runs, actor: Actor): Promise<void> {
  const { client, name } = actor;
  client.on('error', (error) => {
    if (!(error instanceof WorkFailed)) world.violation(`R-SHARD: ${name} reports ${error}`);
  });
  let fresh = 0;
  const drawKeys = () => [...KEYS.filter(() => actor.chance(0.8)), ...(actor.chance(0.5) ? [`new/${fresh++}`] : [])];
  const start = (keys: readonly string[]): Instance => {
    const options = { keys, id: name, settleMs: actor.between([0, SETTLE_MS_MAX]) };
    const handle = shards(client, PATH, options, (key, held) => work(world, runs, { actor, key, held }));
    const instance = { handle, keys };
    runs.instances.set(actor, instance);
    return instance;
  };
  let instance = start(KEYS);
  while (world.isWorking) {
    await actor.pause([100, 1500]);
    if (actor.chance(0.25)) {
      world.mark('keys changed');
      instance.keys = drawKeys();
      instance.handle.setKeys(instance.keys);
    } else if (actor.chance(0.05)) {
      world.mark('closed');
      runs.instances.delete(actor);
      await instance.handle.close();
      instance = start(drawKeys());
    } else if (actor !== world.actors[0] && actor.chance(0.03)) {
      world.mark('drained');
      runs.instances.delete(actor);
      // So long that a frozen program's work has returned too.
      return await client.drain({ timeoutMs: 60_000 });
    }
  }
}

async function runShards(life: Life): Promise<Marks> {
  const world = new RecipeWorld({ ...life, actors: 4, hasOldClients: true });
  const runs = new Runs(world, SETTLE_MS_MAX);
  await world.play((actor) => program(world, runs, actor));
  await runs.checkRest(CALM_MS);
  return await runs.close();
}

describe('in every seed', seeded(), () => {
  it('no key has two owners, its tokens rise, and it has one owner after the faults', async () => {
    await runLives({ name: 'no key has two owners', file, covers: MARKS, run: runShards });
  });
});

describe('in every seed on a healthy network', seeded(), () => {
  const deaths = ['died with keys', 'died without keys'];
  const changes = ['served in time', 'passed on', 'closed'];

  it('a crash loop costs about one share of the keys, with an id or without', async () => {
    await runLives({ name: 'a crash loop costs', file, covers: deaths, run: runCrashLoop });
  });

  it('during slow shutdowns, each key is served where ownerOf points', async () => {
    const covers = ['shut down', 'shut down beside another', 'joined during a shutdown'];
    await runLives({ name: 'during slow shutdowns', file, covers, run: runShutdowns });
  });

  it('instances that know different keys serve each of them', async () => {
    const run = (life: Life) => runChanges(life, { keysDiffer: true, evenChance: life.seed % 2 });
    await runLives({ name: 'instances that know different', file, covers: [...changes, 'known to only one'], run });
  });

  it('even shares differ by at most one key', async () => {
    const run = (life: Life) => runChanges(life, { keysDiffer: false, evenChance: 1 });
    await runLives({ name: 'even shares differ', file, covers: changes, run });
  });

  it('instances that disagree on even shares serve every key', async () => {
    const run = (life: Life) => runChanges(life, { keysDiffer: life.seed % 2 === 0, evenChance: 0.5 });
    await runLives({ name: 'instances that disagree', file, covers: changes, run });
  });
});
