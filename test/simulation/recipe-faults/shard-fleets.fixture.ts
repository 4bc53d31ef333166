/** Instances of `shards` on a healthy network. They crash, shut down, come and go, and differ in their keys and options. */
import { workloadOf } from 'zookeeper-client-ts/internal';
import { type ShardsOptions, shards } from 'zookeeper-recipes-ts';
import { Draws } from '../../../simulator/src/machine/random.ts';
import { keysOf, untilSignal } from '../../support/recipes/shard-owners.fixture.ts';
import type { Life } from '../../support/simulator/policies.fixture.ts';
import type { Marks } from '../../support/simulator/seeds.fixture.ts';
import { Progress } from './progress.fixture.ts';
import { type Actor, RecipeWorld, type RecipeWorldOptions } from './recipe-world.fixture.ts';
import { type Instance, MOMENT_MS, PATH, Runs } from './shard-runs.fixture.ts';

/** By then the first instances serve all keys. */
const STARTED_MS = 1500;
/** A share may be a quarter above the mean, and a few other keys move with it. */
const CRASH_COST_SHARES = 1.5;

class Fleet {
  readonly run: RecipeWorld;
  readonly runs: Runs;
  readonly settleMs: number;

  constructor(options: RecipeWorldOptions) {
    this.run = new RecipeWorld({ ...options, isCalm: true, hasProcessNames: true });
    const draws = new Draws(options.seed, 'fleet');
    this.settleMs = draws.chance(0.5, 0) ? 500 : draws.between([0, 500], 1);
    this.runs = new Runs(this.run, this.settleMs);
  }

  start(actor: Actor, options: ShardsOptions & { keys: readonly string[] }): Instance {
    const { runs, settleMs } = this;
    const handle = shards(actor.client, PATH, { ...options, settleMs }, async (key, held) => {
      const run = { actor, key, held };
      runs.onStart(run);
      await untilSignal(held);
      await actor.pause([0, 20]);
      runs.onEnd(run);
    });
    handle.on('error', (error) => this.run.violation(`R-SHARD: ${actor.name} reports ${error}`));
    const instance = { handle, keys: options.keys };
    runs.instances.set(actor, instance);
    return instance;
  }

  /** Ends the process. Its supervisor starts it again after that time, while the run lasts. */
  restart(actor: Actor, afterMs: number): void {
    const { world } = this.run;
    world.at(world.nowMs, () => world.kill(actor.process));
    world.at(world.nowMs + afterMs, () => this.run.isWorking && this.run.revive(actor));
  }
}

/** P-CRASH: one instance dies soon after each start, several times in a session timeout. That costs about its own share. */
export async function runCrashLoop(life: Life): Promise<Marks> {
  const draws = new Draws(life.seed, 'crash loop');
  const [actors, sessionTimeoutMs] = [draws.between([3, 4], 0), draws.between([4000, 10_000], 1)];
  /** In a seed, it dies with keys never, sometimes or always. */
  const lateChance = draws.between([0, 2], 2) / 2;
  const hasId = draws.chance(0.5, 3);
  const fleet = new Fleet({ ...life, actors, sessionTimeoutMs, workMs: 12_000 });
  const { run, runs, settleMs } = fleet;
  const keys = keysOf(24);
  const crashCost = (CRASH_COST_SHARES * keys.length) / actors;
  new Progress(run, {
    complaint: `P-CRASH: more than ${crashCost} of ${keys.length} keys are unserved`,
    stalled: () => (run.world.nowMs < startedAt ? [] : runs.unserved),
    withinMs: MOMENT_MS,
    crashCost,
  });
  let startedAt = Number.POSITIVE_INFINITY;
  await run.play(async (actor) => {
    startedAt = Math.min(startedAt, run.world.nowMs + STARTED_MS);
    const crashes = actor === run.actors.at(-1);
    if (crashes && actor.process.incarnation === 1) await actor.pause([STARTED_MS, STARTED_MS]);
    const { handle } = fleet.start(actor, { keys, ...(hasId && { id: actor.name }) });
    if (!crashes) return;
    await actor.pause(actor.chance(lateChance) ? [settleMs + 50, settleMs + 1000] : [10, settleMs + 50]);
    // The last one recovers.
    if (!run.isWorking) return;
    run.mark(handle.ownedKeys.size > 0 ? 'died with keys' : 'died without keys');
    fleet.restart(actor, actor.between([50, 1000]));
  });
  await runs.checkRest(sessionTimeoutMs + 3000);
  return await runs.close();
}

/** The steps of `closeOnSignals(client, closeResource)`, which itself needs a real process. */
async function shutDown({ client }: Actor, closeResource: () => Promise<void>): Promise<void> {
  const workload = workloadOf(client);
  if (workload === undefined) throw new Error('a client has a workload');
  workload.stopTaking(8000);
  const endServing = workload.serveResource?.('a slow resource');
  await closeResource();
  endServing?.();
  await workload.drain();
  await client.close();
}

/**
 * P-ROUTE: instances shut down with a slow resource, also at the same time, and some are replaced. Apart from a moment,
 * each key is served where `ownerOf` points. An instance routes until its resource is closed.
 */
export async function runShutdowns(life: Life): Promise<Marks> {
  const fleet = new Fleet({ ...life, actors: new Draws(life.seed, 'shutdowns').between([2, 4], 0), workMs: 8000 });
  const { run, runs } = fleet;
  const keys = keysOf(12);
  const senders = new Set<Instance>();
  const misrouted = ({ handle }: Instance) =>
    keys.filter((key) => !runs.isServedBy(handle.ownerOf(key), key)).map((key) => `${key} from ${handle.id}`);
  new Progress(run, {
    complaint: 'P-ROUTE: not served where ownerOf points',
    stalled: () => (runs.isClosing ? [] : [...senders].flatMap(misrouted)),
    withinMs: MOMENT_MS,
  });
  let leaving = 0;
  await run.play(async (actor) => {
    if (leaving > 0) run.mark('joined during a shutdown');
    const instance = fleet.start(actor, { keys, id: actor.name });
    await actor.pause([STARTED_MS, STARTED_MS]);
    senders.add(instance);
    if (actor === run.actors[0] || actor.process.incarnation > 1) return;
    await actor.pause([0, 4000]);
    run.mark(leaving++ > 0 ? 'shut down beside another' : 'shut down');
    await shutDown(actor, async () => {
      await actor.pause([0, 3000]);
      senders.delete(instance);
      runs.instances.delete(actor);
    });
    leaving--;
    fleet.restart(actor, actor.between([1, 3000]));
  });
  await runs.checkRest(3000);
  return await runs.close();
}

interface Differences {
  /** Whether each instance knows only some of the keys, and changes them. */
  readonly keysDiffer: boolean;
  /** How likely an instance is to ask for even shares. */
  readonly evenChance: number;
}

/** Instances come and go. P-EVEN: if all know the same keys and have `even`, their shares at rest differ by one at most. */
export async function runChanges(life: Life, { keysDiffer, evenChance }: Differences): Promise<Marks> {
  const draws = new Draws(life.seed, 'changes');
  const fleet = new Fleet({ ...life, actors: draws.between([2, 5], 0), workMs: 5000 });
  const { run, runs } = fleet;
  const keys = keysOf(draws.between([2, 20], 1));
  await run.play(async (actor) => {
    const drawKeys = (chance = actor.between([0, 4]) / 4) => keys.filter(() => !keysDiffer || actor.chance(chance));
    await actor.pause([0, 1500]);
    while (run.isWorking) {
      const options = { keys: drawKeys(), id: actor.name, ...(actor.chance(evenChance) && { even: true }) };
      const instance = fleet.start(actor, options);
      do {
        await actor.pause([100, 3000]);
        if (!run.isWorking) return;
        instance.keys = drawKeys();
        instance.handle.setKeys(instance.keys);
      } while (actor === run.actors[0] || actor.chance(0.7));
      run.mark('closed');
      runs.instances.delete(actor);
      await instance.handle.close();
      await actor.pause([0, 1500]);
    }
  });
  await runs.checkRest(3000);
  const shares = [...runs.instances.values()].map(({ handle }) => handle.ownedKeys.size);
  if (evenChance === 1 && !keysDiffer && Math.max(...shares) - Math.min(...shares) > 1)
    run.violation(`P-EVEN: the shares are ${shares.join(', ')}`);
  return await runs.close();
}
