/**
 * Shards among programs that are frozen, killed and cut off, over a server that restarts. The programs change their keys,
 * and so disagree on them. They close, drain and come back, and their work throws, returns early and stops slowly.
 * SIM_SEEDS and SIM_SEED: see `seeds.fixture.ts`.
 */
import { describe, it } from 'vitest';
import { type Ownership, type ShardsHandle, shards } from 'zookeeper-recipes-ts';
import { keysOf, untilSignal } from '../../support/recipes/shard-owners.fixture.ts';
import { type Life, runLives } from '../../support/simulator/policies.fixture.ts';
import { type Marks, seeded } from '../../support/simulator/seeds.fixture.ts';
import { type Actor, FAULTS, isDead, RecipeWorld } from './recipe-world.fixture.ts';

const file = 'test/simulation/recipe-faults/shards.test.ts';
const PATH = '/tenants';
const KEYS = keysOf(8);
const MARKS = [
  ...FAULTS,
  'frozen while holding',
  'passed on',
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

interface Run {
  readonly actor: Actor;
  readonly key: string;
  readonly held: Ownership;
}

interface Instance {
  readonly handle: ShardsHandle;
  keys: readonly string[];
}

/**
 * R-SHARD: compares the work of all programs.
 * - A key's work starts only if all its earlier work has returned, or has lost its lock to a fault.
 * - Its token is higher than all before, and its instance knows the key.
 * - After the faults, each key that a live instance knows has one owner, which all instances name.
 */
class Runs {
  readonly instances = new Map<Actor, Instance>();
  starts = 0;
  readonly #world: RecipeWorld;
  readonly #running = new Set<Run>();
  readonly #latest = new Map<string, Run>();

  constructor(world: RecipeWorld) {
    this.#world = world;
  }

  onStart(run: Run): void {
    const { actor, key, held } = run;
    const fail = (why: string) => this.#world.violation(`R-SHARD: ${actor.name} starts ${key}, ${why}`);
    if (!this.instances.get(actor)?.keys.includes(key)) fail('which it does not know');
    if (!held.isHeld()) fail('which it does not hold');
    for (const other of this.#runsOf(key)) {
      if (other.actor === actor) fail('while its own earlier work runs');
      if (other.held.isHeld()) fail(`while ${other.actor.name} owns it`);
      if (this.#hasLock(other)) fail(`before the work of ${other.actor.name} has returned`);
    }
    const latest = this.#latest.get(key);
    if (latest !== undefined && held.token <= latest.held.token) fail(`with ${held.token} after ${latest.held.token}`);
    if (latest !== undefined && latest.actor !== actor) this.#world.mark('passed on');
    this.#latest.set(key, run);
    this.#running.add(run);
    this.starts++;
  }

  onEnd(run: Run): void {
    this.#running.delete(run);
  }

  /** What keeps the keys from being settled; undefined if nothing does. */
  get problem(): string | undefined {
    const live = [...this.instances].filter(([actor]) => !isDead(actor)).map(([, instance]) => instance);
    for (const key of new Set([...KEYS, ...this.#latest.keys(), ...live.flatMap(({ keys }) => keys)])) {
      const isKnown = live.some(({ keys }) => keys.includes(key));
      const [run, ...more] = this.#runsOf(key);
      if (more.length > 0 || isKnown !== (run !== undefined)) return `${key} has ${this.#runsOf(key).length} runs`;
      if (live.some(({ handle }) => handle.ownerOf(key) !== run?.actor.name)) return `${key} is routed wrongly`;
    }
    return undefined;
  }

  get hasKeyOfOnlyOne(): boolean {
    const lists = [...this.instances].filter(([actor]) => !isDead(actor)).map(([, { keys }]) => keys);
    return lists.length > 1 && lists.flat().some((key) => lists.filter((keys) => keys.includes(key)).length === 1);
  }

  #runsOf(key: string): Run[] {
    return [...this.#running].filter((run) => run.key === key && !isDead(run.actor));
  }

  /** Whether the server must still have its znode: only the end of its session takes that. */
  #hasLock({ held }: Run): boolean {
    return this.#world.server.database.sessions.has(held.sessionId);
  }
}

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
    const options = { keys, id: name, settleMs: actor.between([0, 1000]) };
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
  const runs = new Runs(world);
  const runFor = (ms: number) => {
    const until = world.world.nowMs + ms;
    return world.until('the time has passed', () => world.world.nowMs >= until);
  };
  await world.play((actor) => program(world, runs, actor));
  await runFor(CALM_MS);
  await world
    .until('settled', () => runs.problem === undefined)
    .catch((cause) => {
      throw new Error(`R-SHARD: ${runs.problem}: ${cause}`, { cause });
    });
  const { starts } = runs;
  await runFor(CALM_MS / 2);
  if (runs.starts > starts || runs.problem !== undefined) world.violation('R-SHARD: keys move without a cause');
  if (runs.hasKeyOfOnlyOne) world.mark('known to only one');
  for (const [actor, { handle }] of runs.instances)
    if (!isDead(actor)) await world.world.perform(actor.process, () => handle.close());
  const locks = () => world.childrenOf(`${PATH}/keys`).flatMap((key) => world.childrenOf(`${PATH}/keys/${key}`));
  await world.until(
    'R-ORPHAN: nothing is left',
    () => locks().length + world.childrenOf(`${PATH}/members`).length === 0,
  );
  await world.close();
  return world.marks;
}

describe('in every seed', seeded(), () => {
  it('no key has two owners, its tokens rise, and it has one owner after the faults', async () => {
    await runLives({ name: 'no key has two owners', file, covers: MARKS, run: runShards });
  });
});
