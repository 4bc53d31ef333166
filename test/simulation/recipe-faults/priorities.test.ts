/**
 * `lead` with priorities, among programs that are frozen, killed, restarted and cut off, and whose work throws or steps down.
 *
 * R-BEST: nobody leads beside another (R-MUTEX). A leader makes way only while a better candidate is in the line. When the
 * faults are over, a living candidate with the highest priority comes to lead, and stays.
 */
import { describe, it } from 'vitest';
import { type LeaderHandle, lead, type Ownership } from 'zookeeper-recipes-ts';
import { Draws } from '../../../simulator/src/machine/random.ts';
import { type Life, runLives } from '../../support/simulator/policies.fixture.ts';
import { type Marks, seeded } from '../../support/simulator/seeds.fixture.ts';
import { Holdings, inLine } from './holdings.fixture.ts';
import { type Actor, FAULTS, isDead, RecipeWorld } from './recipe-world.fixture.ts';

const file = 'test/simulation/recipe-faults/priorities.test.ts';
const PATH = '/master';
const ACTORS = 4;
const WORK_MS = 45_000;
/** The intervals between concessions that such a run can reach are 1, 2 and 4 minutes. */
const BEST_WITHIN_MS = 8 * 60_000;
/** Longer than any candidate waits before it asks. */
const STAYS_MS = 60_000;
const MARKS = ['made way', 'stepped down', 'threw', 'restarted', 'the best came after the faults'];

class PlannedError extends Error {}

/** What the test knows without the recipe: each program's priority, and whose znodes have stood in the line. */
class Model {
  readonly handles = new Map<Actor, LeaderHandle>();
  /** How many leaderships have begun. */
  terms = 0;
  readonly #run: RecipeWorld;
  readonly #priorities: ReadonlyMap<string, number>;
  /** For each znode, the highest priority that has been in the line with it. */
  readonly #bestBeside = new Map<string, number>();

  constructor(run: RecipeWorld, seed: number) {
    const draws = new Draws(seed, 'priorities');
    this.#run = run;
    this.#priorities = new Map(run.actors.map(({ name }, at) => [name, Math.max(0, draws.between([-1, 3], 0, at))]));
    run.afterEachTransaction(() => this.#noteLine());
    run.afterEach((hasChanged) => hasChanged && this.#noteLine());
  }

  priorityOf(name: string): number {
    return this.#priorities.get(name) ?? 0;
  }

  get living(): Actor[] {
    return this.#run.actors.filter((actor) => !isDead(actor));
  }

  get isBestLeading(): boolean {
    const best = Math.max(...this.living.map(({ name }) => this.priorityOf(name)));
    return this.living.some((actor) => this.priorityOf(actor.name) === best && this.handles.get(actor)?.hasLeadership);
  }

  checkMadeWay({ name }: Actor, { path }: Ownership): void {
    if ((this.#bestBeside.get(path) ?? 0) <= this.priorityOf(name))
      this.#run.violation(`R-BEST: ${name} has made way, although no better candidate was there`);
    this.#run.mark('made way');
  }

  #noteLine(): void {
    const { tree } = this.#run.server.database;
    const paths = this.#run.childrenOf(PATH).map((name) => `${PATH}/${name}`);
    const idOf = (path: string) => {
      const node = tree.find(path);
      return Buffer.from((node === undefined ? undefined : tree.data(node)) ?? []).toString();
    };
    const best = Math.max(...paths.map((path) => this.priorityOf(idOf(path))));
    for (const path of paths) this.#bestBeside.set(path, Math.max(best, this.#bestBeside.get(path) ?? 0));
  }
}

function takePart(run: RecipeWorld, actor: Actor, model: Model, holdings: Holdings): void {
  const work = async (leadership: Ownership) => {
    let isGivenUp = false;
    // This comes before the checks of harm hear the signal. They know no cause for a concession.
    leadership.signal.addEventListener('abort', () => {
      const isClosed = handle.state === 'CLOSED';
      if (leadership.signal.reason.reason !== 'RELEASED' && !isClosed) return;
      if (!isGivenUp && !isClosed) model.checkMadeWay(actor, leadership);
      holdings.releasing(holding);
    });
    const holding = holdings.granted(actor, leadership);
    const giveUp = (mark: string) => {
      isGivenUp = true;
      run.mark(mark);
      holdings.releasing(holding);
    };
    model.terms++;
    while (run.isWorking && holdings.work(holding, actor.between([0, 20]))) {
      if (actor.chance(0.005)) {
        giveUp('threw');
        throw new PlannedError();
      }
      if (actor.chance(0.005)) {
        giveUp('stepped down');
        return await handle.stepDown();
      }
      await actor.pause([100, 400]);
    }
    await new Promise((resolve) => leadership.onEnd(resolve));
    holdings.releasing(holding);
  };
  // The priority 0 stands for a program without the option.
  const handle = lead(actor.client, PATH, work, {
    id: actor.name,
    priority: model.priorityOf(actor.name) || undefined,
  });
  handle.on('error', (error) => error instanceof PlannedError || run.violation(`R-BEST: ${error}`));
  model.handles.set(actor, handle);
}

/** Runs with all checks, until the condition holds or the time is over. */
async function runUntil(run: RecipeWorld, ms: number, condition: () => boolean): Promise<boolean> {
  const { world } = run;
  for (const end = world.nowMs + ms; world.nowMs < end && !condition();) {
    const next = world.nowMs + 1_000;
    world.at(next, () => undefined);
    await run.until('time passes', () => world.nowMs >= next);
  }
  return condition();
}

async function runPriorities(life: Life): Promise<Marks> {
  const run = new RecipeWorld({ ...life, actors: ACTORS, workMs: WORK_MS });
  const holdings = new Holdings(run, { folder: PATH, due: (names) => inLine(names).slice(0, 1), isGrantedAgain: true });
  const model = new Model(run, life.seed);
  for (let ms = 7_000; ms < WORK_MS; ms += 7_000)
    run.world.at(ms, () => {
      for (const dead of run.actors.filter(isDead)) {
        run.mark('restarted');
        run.revive(dead);
      }
    });
  await run.play(async (actor) => {
    await actor.pause([0, 3_000]);
    takePart(run, actor, model, holdings);
    // After the programs, `play` waits for a restarted server without the checks, which would miss its tree.
    while (run.isWorking || !run.isServing) await actor.pause([500, 1_000]);
  });
  // Sessions that the faults have doomed must end first.
  await runUntil(run, 15_000, () => false);
  if (model.living.length > 0) await checkBestLeads(run, model);
  for (const actor of model.living) void actor.process.act(async () => model.handles.get(actor)?.close());
  await holdings.checkOrphans();
  await run.close();
  return run.marks;
}

async function checkBestLeads(run: RecipeWorld, model: Model): Promise<void> {
  if (!model.isBestLeading) run.mark('the best came after the faults');
  if (!(await runUntil(run, BEST_WITHIN_MS, () => model.isBestLeading))) run.violation('R-BEST: the best never leads');
  const { terms } = model;
  if (await runUntil(run, STAYS_MS, () => model.terms !== terms || !model.isBestLeading))
    run.violation('R-BEST: the best has lost its leadership without a fault');
}

describe('in every seed', seeded(), () => {
  it('one candidate leads at a time, and in the end the best one', async () => {
    await runLives({ name: 'the best leads', file, covers: [...FAULTS, ...MARKS], run: runPriorities });
  });
});
