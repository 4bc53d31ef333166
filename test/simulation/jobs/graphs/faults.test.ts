/**
 * Random graphs of jobs in two queues, among producers and workers that are frozen, killed and cut off. Producers cancel,
 * remove, replace and retry at random. Beside the checks of `model.fixture.ts`:
 *
 * - G-INPUTS: `job.inputs()` has the results of the model, in their order.
 * - G-WAIT: when the faults are over, every job ends. A retry of all failed ones, in their order, ends each as done, unless
 *   an input is gone.
 * - G-LEAK: when those are removed too, no znode of a graph is left.
 */
import { isDeepStrictEqual } from 'node:util';
import { it } from 'vitest';
import { hasCode, isRetryable } from 'zookeeper-client-ts';
import { internalsOf } from 'zookeeper-client-ts/internal';
import { type Job, type JobOptions, JobQueue, UnrecoverableError } from 'zookeeper-recipes-ts';
import { type Life, runLives } from '../../../support/simulator/policies.fixture.ts';
import { type Marks, seeded } from '../../../support/simulator/seeds.fixture.ts';
import { type Actor, FAULTS, isDead, RecipeWorld } from '../../recipe-faults/recipe-world.fixture.ts';
import { jobLife } from '../hardship/job-life.fixture.ts';
import { combine, GraphModel, QUEUES, type Task } from './model.fixture.ts';

const file = 'test/simulation/jobs/graphs/faults.test.ts';
const SEEDS = 60;
const WORKERS = 3;
const UNFINISHED_MAX = 30;
/** Inputs are drawn from so many of the latest jobs. */
const RECENT = 10;

type Queues = ReadonlyMap<string, JobQueue<Task, string>>;

const oneOf = <Item>(actor: Actor, items: readonly Item[]) => items[actor.between([0, items.length - 1])] as Item;

class Graphs {
  readonly run: RecipeWorld;
  readonly model: GraphModel;
  readonly #producing: Set<Actor>;
  #count = 0;
  #isOver = false;

  constructor(life: Life) {
    this.run = new RecipeWorld({ ...jobLife(life), actors: 5, workMs: 5_000 });
    this.model = new GraphModel(this.run);
    this.#producing = new Set(this.run.actors.slice(WORKERS));
  }

  async play(actor: Actor): Promise<void> {
    internalsOf(actor.client).log = () => undefined;
    const queues = new Map(QUEUES.map((path) => [path, this.#open(actor, path)]));
    const index = this.run.actors.indexOf(actor);
    if (index >= WORKERS) await this.#produce(actor, queues);
    else {
      for (const queue of queues.values())
        queue.work((job) => this.#perform(actor, queues, job), {
          concurrency: actor.between([1, 4]),
          retryPauseMs: 100,
        });
      // The first actor never dies.
      if (index === 0) await this.#windUp(actor, queues);
      while (!this.#isOver) await actor.pause([200, 400]);
    }
    for (const queue of queues.values()) await queue.close();
  }

  #open(actor: Actor, path: string): JobQueue<Task, string> {
    const { seed } = this.run.world;
    const queue = new JobQueue<Task, string>(actor.client, path, {
      partitions: 1 + (seed % 3),
      keepDone: { count: 2 },
    });
    queue.on('error', (error) => {
      const isExpected = hasCode(error, 'SESSION_FAILED', 'OWNERSHIP_LOST') || isRetryable(error);
      if (!isExpected && !/planned|^TooManyCrashes/.test(String(error)))
        this.run.violation(`${actor.name} reports ${(error as Error).stack}`);
    });
    return queue;
  }

  async #produce(actor: Actor, queues: Queues): Promise<void> {
    const { run, model } = this;
    let needsTenants = run.world.seed % 6 === 0;
    while (run.isWorking) {
      try {
        if (needsTenants) for (const queue of queues.values()) await queue.configure({ perKey: { ordered: false } });
        needsTenants = false;
        run.perhapsFreeze(actor);
        if (actor.chance(0.6) && model.idsIn('unfinished').length < UNFINISHED_MAX) await this.#add(actor, queues);
        else await this.#edit(actor, queues);
      } catch (error) {
        if (hasCode(error, 'JOB_NOT_FOUND') || hasCode(Object(error).cause, 'JOB_NOT_FOUND'))
          run.mark('input not found');
        else if (isRetryable(error) || isRetryable(Object(error).cause)) run.mark('outcome unknown');
        else throw error;
      }
      await actor.pause([0, 200]);
    }
    this.#producing.delete(actor);
  }

  async #add(actor: Actor, queues: Queues): Promise<void> {
    const { model } = this;
    const queue = oneOf(actor, QUEUES);
    const known = [...model.tasks.keys()].filter((id) => model.stored.has(id)).slice(-RECENT);
    const jobs = Array.from({ length: actor.between([1, 3]) }, () => {
      // Long lists take shortcuts.
      const length = known.length && actor.between(actor.chance(0.05) ? [17, 60] : [0, 3]);
      const inputs = Array.from({ length }, () => oneOf(actor, known));
      const data = model.add({ id: `j${this.#count++}`, queue, inputs });
      known.push(data.id);
      return { data, ...this.#optionsOf(actor, queues, data) };
    });
    await queues.get(queue)?.addBulk(jobs);
  }

  #optionsOf(actor: Actor, queues: Queues, { id, inputs }: Task): JobOptions {
    const queueOf = (input: string) => queues.get((this.model.tasks.get(input) as Task).queue) as JobQueue;
    return {
      id,
      after: inputs.map((input) => ({ queue: queueOf(input), id: input })),
      key: oneOf(actor, [undefined, undefined, 'K0', 'K1']),
      delayMs: actor.chance(0.15) ? actor.between([1, 800]) : undefined,
      expiresAt: actor.chance(0.08) ? new Date(this.run.serverTime + actor.between([0, 1_000])) : undefined,
    };
  }

  async #edit(actor: Actor, queues: Queues): Promise<void> {
    const { run, model } = this;
    const method = oneOf(actor, ['cancel', 'remove', 'replace', 'retry', 'retry', 'retry', 'retryAll'] as const);
    const ids = model.idsIn(method.startsWith('retry') ? 'failed' : 'unfinished');
    const task = model.tasks.get(oneOf(actor, ids));
    const queue = task && queues.get(task.queue);
    if (task === undefined || queue === undefined) return;
    if (method === 'retryAll') await queue.retryAll('failed');
    else if (method !== 'replace') (await queue[method](task.id)) && run.mark(method);
    else if (task.inputs.length === 0) run.mark((await queue.add(task, { id: task.id, ifKnown: 'replace' })).outcome);
  }

  async #perform(actor: Actor, queues: Queues, job: Job<Task>): Promise<string> {
    const { run, model } = this;
    const { id } = job;
    const early = job.data.inputs.find((input) => !model.everDone.has(input));
    if (early !== undefined) run.violation(`G-EARLY: ${id} starts before ${early} is done`);
    run.perhapsFreeze(actor);
    // A job that is cancelled, or no longer ours, may have lost its inputs.
    const inputs = await job.inputs().catch((error: unknown) => {
      const isOurs = model.stored.get(id)?.end === undefined && model.stored.has(id) && !job.signal.aborted;
      throw isOurs && error instanceof UnrecoverableError ? error : new Error('planned');
    });
    if (!isDeepStrictEqual(inputs, model.inputsOf(job.data))) run.violation(`G-INPUTS: ${id} gets ${inputs}`);
    await actor.pause([0, 120]);
    if (run.isWorking && actor.chance(0.12))
      throw actor.chance(0.6) ? new UnrecoverableError('planned') : new Error('planned');
    if (run.isWorking && actor.chance(0.1) && !job.signal.aborted) this.#fanOut(actor, queues, job);
    return combine(id, inputs);
  }

  /** Two follow-ups, and one that waits for both and for this job. */
  #fanOut(actor: Actor, queues: Queues, job: Job<Task>): void {
    const add = (inputs: string[], after?: JobOptions['after']) => {
      const task = this.model.add({ id: `f${this.#count++}`, queue: oneOf(actor, QUEUES), inputs });
      return job.followUp(queues.get(task.queue) as JobQueue<Task, string>, task, { id: task.id, after });
    };
    const parts = [add([]), add([])];
    add([...parts, job.id], [...parts, job]);
    this.run.mark('follow-ups with inputs');
  }

  async #windUp(actor: Actor, queues: Queues): Promise<void> {
    const { run, model } = this;
    const until = async (holds: () => boolean) => {
      do await actor.pause([200, 300]);
      while (!holds());
    };
    const editFailed = async (method: 'retry' | 'remove') => {
      for (const id of model.idsIn('failed')) {
        const queue = queues.get((model.tasks.get(id) as Task).queue) as JobQueue<Task, string>;
        await queue[method](id);
      }
    };
    const isQuiet = () => model.idsIn('unfinished').length === 0 && !run.hasAbandonedSession && !run.isRecovering;
    await until(() => !run.isWorking && run.isServing && [...this.#producing].every(isDead) && isQuiet());
    await editFailed('retry');
    await until(isQuiet);
    for (const id of model.idsIn('failed')) {
      const message = model.stored.get(id)?.error?.message ?? '';
      if (!/^its input.*was removed(, or is no longer kept.*)?$/.test(message))
        run.violation(`G-WAIT: ${id} has failed again: ${message}`);
    }
    await editFailed('remove');
    await until(() => model.leftovers.length === 0);
    this.#isOver = true;
  }

  describe(): string {
    const { model } = this;
    const jobs = model
      .idsIn('unfinished')
      .map((id) => `${model.stored.get(id)?.ticket.name} after ${model.tasks.get(id)?.inputs}`);
    return (jobs.length > 0 ? ['G-WAIT:', ...jobs] : ['G-LEAK:', ...model.leftovers]).join('\n');
  }
}

async function runGraphs(life: Life): Promise<Marks> {
  const graphs = new Graphs(life);
  const { run } = graphs;
  await run
    .play((actor) => graphs.play(actor))
    .catch((error: Error) => {
      throw Object.assign(error, { message: `${error.message}\n${graphs.describe()}` });
    });
  await run.close();
  return run.marks;
}

it('no job of a graph starts before its inputs are done, and none waits for ever', seeded(SEEDS), async () => {
  const covers = [
    ...FAULTS,
    ...['outcome unknown', 'cancel', 'remove', 'retry', 'replaced', 'expired', 'follow-ups with inputs'],
    ...['done with inputs', 'due after an input was removed'],
    ...['has failed', 'was cancelled', 'was removed'].map((what) => `an input ${what}`),
  ];
  await runLives({ name: 'no job of a graph starts', file, covers, seeds: SEEDS, run: runGraphs });
});
