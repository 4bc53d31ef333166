/**
 * Workers with batches, whose concurrency keeps changing, and readers of the whole queue. All are frozen, killed and cut
 * off, over servers that restart. SIM_SEEDS and SIM_SEED: see `seeds.fixture.ts`.
 */
import { it } from 'vitest';
import { hasCode, isRetryable } from 'zookeeper-client-ts';
import { type BatchJob, JobQueue } from 'zookeeper-recipes-ts';
import { readPrefixed } from '../../../../recipes/src/jobs/store/ticket.ts';
import type { Wait } from '../../../support/simulator/harm/harm.ts';
import { type Life, runLives } from '../../../support/simulator/policies.fixture.ts';
import { type Marks, seeded } from '../../../support/simulator/seeds.fixture.ts';
import { type Actor, FAULTS, isDead, RecipeWorld } from '../../recipe-faults/recipe-world.fixture.ts';
import { jobLife } from '../hardship/job-life.fixture.ts';
import { JobChecker, LOG, QUEUE, type Task } from '../job-checker.fixture.ts';

const file = 'test/simulation/jobs/feature-faults/batches-and-readers.test.ts';
const SEEDS = 40;
const OPTIONS = { size: 4, waitMs: 100, attempts: 3, retryPauseMs: 150, timeoutMs: 6_000, maxCrashes: 2 };
const CONCURRENCY_MAX = 3;

type Queue = JobQueue<Task, string>;

class Service {
  readonly run: RecipeWorld;
  readonly checker: JobChecker;
  readonly added = new Set<string>();
  readonly producing: Set<Actor>;
  readonly #wait: Wait;
  /** The id of each job that the server has shown as ended → its state, in the order of the ends. */
  readonly #ends = new Map<string, string>();

  constructor(life: Life) {
    const run = new RecipeWorld({ ...jobLife(life), actors: 5, workMs: 10_000 });
    this.run = run;
    this.checker = new JobChecker(run);
    this.#wait = run.awaits('the start of a job', () => !this.checker.isDrained, 1_500);
    this.producing = new Set(run.actors.slice(3));
    run.afterEachTransaction(() => {
      for (const state of ['done', 'failed'])
        for (const folder of run.childrenOf(`${QUEUE}/${state}`))
          for (const name of run.childrenOf(`${QUEUE}/${state}/${folder}`))
            this.#ends.set(readPrefixed(name)?.id ?? name, state);
    });
  }

  get isOver(): boolean {
    return [...this.producing].every(isDead) && this.run.isServing && !this.run.isWorking && this.checker.isDrained;
  }

  async produce(actor: Actor, queue: Queue): Promise<void> {
    let count = 0;
    const next = () => {
      const key = actor.chance(0.3) ? `K${actor.between([0, 2])}` : undefined;
      return { data: { value: `${actor.name}.${++count}`, ...(key && { key }) }, key };
    };
    while (this.run.isWorking) {
      const jobs = Array.from({ length: actor.between([1, 5]) }, next);
      try {
        await queue.addBulk(jobs);
        for (const { data } of jobs) this.added.add(data.value);
      } catch (error) {
        if (!isRetryable(error)) throw error;
      }
      await actor.pause([0, 600]);
    }
    this.producing.delete(actor);
  }

  async work(actor: Actor, queue: Queue): Promise<void> {
    const { run } = this;
    const signals = new Set<AbortSignal>();
    const handler = async (jobs: BatchJob<Task>[], { signal }: { signal: AbortSignal }) => {
      signals.add(signal);
      const running = [...signals].filter(({ aborted }) => !aborted).length;
      if (running > CONCURRENCY_MAX || jobs.length > OPTIONS.size) run.violation('B-SIZE: too many jobs run');
      run.mark(jobs.length === OPTIONS.size ? 'a full batch' : 'a partial batch');
      this.#wait.served();
      run.perhapsFreeze(actor);
      await actor.pause([0, 150]);
      signals.delete(signal);
      if (signal.aborted) run.mark('signal fired');
      signal.throwIfAborted();
      if (actor.chance(0.1)) throw new Error('planned');
      const results = jobs.map((job) => {
        const { value, key } = job.data;
        if (job.attempt > OPTIONS.attempts) run.violation(`J-ATTEMPTS: ${value} gets attempt ${job.attempt}`);
        const data = [value, job.token, ...(key ? [key] : [])].join(' ');
        job.write([actor.client.op.create(`${LOG}/entry-`, { mode: 'PERSISTENT_SEQUENTIAL', data })]);
        return [job, actor.chance(0.2) ? job.fail(new Error('planned')) : value] as const;
      });
      return new Map(results.reverse());
    };
    const worker = queue.workInBatches(handler, OPTIONS);
    while (!this.isOver) {
      worker.concurrency = actor.between([1, CONCURRENCY_MAX]);
      await actor.pause([200, 400]);
    }
    await worker.close();
  }

  /** Reads until the queue is drained. Each end after its first event must have an event, or be counted in a gap. */
  async read(actor: Actor, queue: Queue): Promise<void> {
    const { run } = this;
    const stop = new AbortController();
    const seen = new Set<string>();
    const tally = { from: Number.POSITIVE_INFINITY, missed: 0 };
    const follow = async () => {
      for await (const event of queue.watchQueue({ signal: stop.signal })) {
        run.mark(`event ${event.type}`);
        if (event.type === 'gap') {
          if (event.missed === undefined && seen.size > 0) run.violation('W-COUNT: a gap has no number');
          tally.missed += event.missed ?? 0;
          continue;
        }
        const { id, data } = event.job;
        if (seen.has(id)) run.violation(`W-ONCE: ${id} has two events`);
        if (this.#ends.get(id) !== event.type || (event.type === 'done' && event.result !== data?.value))
          run.violation(`W-TRUE: ${id} has not ended so`);
        seen.add(id);
        tally.from = Math.min(tally.from, this.#ends.size);
        if (run.isWorking && actor.chance(0.02)) await actor.pause([0, 6_000]);
      }
    };
    const unseenFrom = (from: number) => [...this.#ends.keys()].slice(from).filter((id) => !seen.has(id)).length;
    const following = follow().catch((error: unknown) => (stop.signal.aborted ? undefined : Promise.reject(error)));
    // The run fails if this takes for ever.
    while (!this.isOver || unseenFrom(tally.from) > tally.missed) await actor.pause([200, 400]);
    stop.abort();
    await following;
    if (tally.missed > unseenFrom(0)) run.violation(`W-COUNT: the gaps count ${tally.missed} of ${unseenFrom(0)} jobs`);
  }
}

async function runService(life: Life): Promise<Marks> {
  const service = new Service(life);
  const { run, checker } = service;
  await run.play(async (actor) => {
    for (let isReady = false; !isReady;)
      isReady = await actor.client.ensurePath(LOG).then(
        () => true,
        () => false,
      );
    const options = { partitions: [1, 3, 8][life.seed % 3], keepDone: { count: 4 } };
    const queue = new JobQueue<Task, string>(actor.client, QUEUE, options);
    queue.on('error', (error) => {
      const isExpected = hasCode(error, 'SESSION_FAILED', 'OWNERSHIP_LOST') || isRetryable(error);
      if (!isExpected && !/planned|^TooManyCrashes/.test(String(error)))
        run.violation(`${actor.name} reports ${(error as Error).stack}`);
    });
    const role = service.producing.has(actor) ? service.produce(actor, queue) : service.work(actor, queue);
    await Promise.all([role, service.read(actor, queue)]);
    await queue.close();
  });
  checker.checkEnd(service.added, new Set(), () => false);
  await run.close();
  return run.marks;
}

it('batches complete each job once, and readers see each end once or count it in a gap', seeded(SEEDS), async () => {
  const covers = [
    ...FAULTS,
    'a full batch',
    'a partial batch',
    'signal fired',
    'event done',
    'event failed',
    'event gap',
  ];
  await runLives({ name: 'batches complete each job once', file, covers, seeds: SEEDS, run: runService });
});
