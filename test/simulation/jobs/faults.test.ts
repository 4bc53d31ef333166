/**
 * A job queue among producers and workers that are frozen, killed and cut off, over servers that restart. SIM_SEEDS and
 * SIM_SEED: see `seeds.fixture.ts`.
 */

import { it } from 'vitest';
import { hasCode, isRetryable } from 'zookeeper-client-ts';
import { type Job, type JobOptions, JobQueue, UnrecoverableError } from 'zookeeper-recipes-ts';
import type { Wait } from '../../support/simulator/harm/harm.ts';
import { FORCED_OFFERS } from '../../support/simulator/offers.fixture.ts';
import { type Life, runLives } from '../../support/simulator/policies.fixture.ts';
import { type Marks, seeded } from '../../support/simulator/seeds.fixture.ts';
import { type Actor, FAULTS, isDead, RecipeWorld } from '../recipe-faults/recipe-world.fixture.ts';
import { jobLife } from './hardship/job-life.fixture.ts';
import { followUpOf, JobChecker, LOG, QUEUE, type Task } from './job-checker.fixture.ts';

const file = 'test/simulation/jobs/faults.test.ts';
const SEEDS = 80;
const DELAY_MS_MAX = 1_500;
const POLICY = { attempts: 3, retryPauseMs: 150, timeoutMs: 6_000, maxCrashes: 2 };

const hasFollowUp = (value: string) => /[05]$/.test(value);
/** An id always has the same key. */
const keyOf = (number: number) => (number % 5 < 3 ? `K${number % 5}` : undefined);

class Service {
  readonly run: RecipeWorld;
  readonly checker: JobChecker;
  readonly added = new Set<string>();
  /** Their jobs may be replaced or removed. */
  readonly named = new Set<string>();
  readonly producing: Set<Actor>;
  readonly #seed: number;
  readonly #wait: Wait;
  readonly #notBefore = new Map<string, number>();
  readonly #attempts = new Set<{ actor: Actor; job: Job<Task> }>();
  readonly #tokens = new Map<string, bigint>();

  constructor(life: Life) {
    this.#seed = life.seed;
    this.run = new RecipeWorld({ ...jobLife(life), actors: 5, workMs: 10_000 });
    this.checker = new JobChecker(this.run);
    this.#wait = this.run.awaits('the start of a job', () => !this.checker.isDrained, DELAY_MS_MAX);
    // The first actor never dies, so it works.
    this.producing = new Set(this.run.actors.slice(3));
  }

  get isOver(): boolean {
    return [...this.producing].every(isDead) && this.run.isServing && !this.run.isWorking && this.checker.isDrained;
  }

  queueOf(actor: Actor): JobQueue<Task, string> {
    const partitions = [1, 3, 8][this.#seed % 3];
    const queue = new JobQueue<Task, string>(actor.client, QUEUE, { partitions, keepDone: { count: 4 } });
    queue.on('error', (error) => {
      const isExpected = hasCode(error, 'SESSION_FAILED', 'OWNERSHIP_LOST') || isRetryable(error);
      if (/^TooManyCrashes/.test(String(error))) this.run.mark('crashed too often');
      else if (!isExpected && !/planned/.test(String(error)))
        this.run.violation(`${actor.name} reports ${(error as Error).stack}`);
    });
    return queue;
  }

  async produce(actor: Actor, queue: JobQueue<Task, string>): Promise<void> {
    const { run } = this;
    let count = 0;
    const next = (): JobOptions & { data: Task } => {
      const value = `${actor.name}.${++count}`;
      const number = actor.between([0, 9]);
      const id = actor.chance(0.35) ? `id${number}` : undefined;
      const delayMs = actor.chance(0.2) ? actor.between([1, DELAY_MS_MAX]) : 0;
      if (id !== undefined) this.named.add(value);
      // Somebody may promote a job that has an id.
      else this.#notBefore.set(value, run.world.nowMs + delayMs);
      const key = keyOf(number);
      const ifKnown = actor.chance(0.7) ? 'replace' : 'ignore';
      return { data: { value, ...(key && { key }) }, id, key, delayMs, priority: actor.between([-1, 1]), ifKnown };
    };
    const add = async () => {
      const jobs = Array.from({ length: actor.between([1, 4]) }, next);
      run.perhapsFreeze(actor);
      const added = await queue.addBulk(jobs);
      for (const [index, { id, outcome }] of added.entries()) {
        run.mark(outcome);
        // The tree never shows a job that its own transaction replaces.
        const isReplaced = added.slice(index + 1).some((later) => later.id === id && later.outcome === 'replaced');
        if (outcome !== 'ignored' && !isReplaced) this.added.add(jobs[index]?.data.value ?? '');
      }
    };
    const edit = async (method: 'remove' | 'retry' | 'promote') => {
      if (await queue[method](`id${actor.between([0, 9])}`)) run.mark(method);
    };
    while (run.isWorking) {
      try {
        if (actor.chance(0.55)) await add();
        else await edit((['remove', 'retry', 'promote'] as const)[actor.between([0, 2])] ?? 'remove');
      } catch (error) {
        if (!isRetryable(error)) throw error;
        run.mark('outcome unknown');
      }
      await actor.pause([0, 300]);
    }
    this.producing.delete(actor);
  }

  async perform(actor: Actor, queue: JobQueue<Task, string>, job: Job<Task>): Promise<string> {
    const { run } = this;
    const { value, key } = job.data;
    if (run.world.nowMs < (this.#notBefore.get(value) ?? 0)) run.violation(`J-DELAY: ${value} starts too early`);
    if (job.attempt > POLICY.attempts) run.violation(`J-ATTEMPTS: ${value} gets attempt ${job.attempt}`);
    if (!job.signal.aborted) this.#checkAlone(job);
    const attempt = { actor, job };
    this.#attempts.add(attempt);
    const activity = run.harm.attempts(actor.party, `the job ${value}`, job.signal);
    this.#wait.served();
    try {
      run.perhapsFreeze(actor);
      await actor.pause([0, 150]);
      if (job.signal.aborted) run.mark('signal fired');
      // Half of the programs don't look at their signal.
      if (actor.chance(0.5)) job.signal.throwIfAborted();
      const entry = [value, job.token, ...(key ? [key] : [])].join(' ');
      job.write([actor.client.op.create(`${LOG}/entry-`, { mode: 'PERSISTENT_SEQUENTIAL', data: entry })]);
      if (hasFollowUp(value)) job.followUp(queue, { value: followUpOf(value), key: 'K0' }, { key: 'K0' });
      if (actor.chance(0.15)) throw actor.chance(0.4) ? new UnrecoverableError('planned') : new Error('planned');
      return value;
    } catch (error) {
      activity.giveUp();
      throw error;
    } finally {
      activity.finish();
      this.#attempts.delete(attempt);
    }
  }

  /** No other attempt of the job or its key still believes that it may work. */
  #checkAlone(job: Job<Task>): void {
    const { run } = this;
    for (const { actor, job: other } of this.#attempts) {
      const isRival = other.id === job.id || (job.key !== undefined && other.key === job.key);
      if (isRival && !isDead(actor) && !other.signal.aborted)
        run.violation(`J-ALONE: ${job.id} runs beside ${other.id}`);
    }
    const subject = job.key ?? job.id;
    if (job.token <= (this.#tokens.get(subject) ?? 0n))
      run.violation(`J-HOLDER: the token of ${subject} does not rise`);
    this.#tokens.set(subject, job.token);
  }

  async work(actor: Actor, queue: JobQueue<Task, string>): Promise<void> {
    while (!this.isOver) {
      const stop = queue.work((job) => this.perform(actor, queue, job), {
        ...POLICY,
        concurrency: actor.between([1, 4]),
      });
      const until = this.run.world.nowMs + actor.between([1_000, 20_000]);
      while (!this.isOver && this.run.world.nowMs < until) await actor.pause([200, 400]);
      await stop();
    }
  }
}

async function runJobs(life: Life): Promise<Marks> {
  const service = new Service(life);
  const { run, checker } = service;
  await run.play(async (actor) => {
    // Nothing may depend on a client's wall clock.
    actor.process.clock.jumpWallClock(actor.between([-3_600_000, 0]));
    for (let isReady = false; !isReady;)
      isReady = await actor.client.ensurePath(LOG).then(
        () => true,
        () => false,
      );
    const queue = service.queueOf(actor);
    await (service.producing.has(actor) ? service.produce(actor, queue) : service.work(actor, queue));
    await queue.close();
  });
  checker.checkEnd(service.added, service.named, hasFollowUp);
  for (const fate of checker.fates.values()) run.mark(fate);
  await run.until('J-STATE: the workers have left', () => run.childrenOf(`${QUEUE}/workers`).length === 0);
  await run.close();
  return run.marks;
}

it(
  'a job queue loses no job, completes each once and by its holder, and keeps each key in order',
  seeded(SEEDS),
  async () => {
    const covers = [
      ...FAULTS,
      ...[
        'frozen while holding',
        'signal fired',
        'outcome unknown',
        'old age',
        'election',
        ...(FORCED_OFFERS === 'off' ? [] : ['changeover']),
      ],
      ...['added', 'ignored', 'replaced', 'replaced while running', 'remove', 'retry', 'promote'],
      ...['completed', 'completed before others of its key', 'failed', 'gone', 'crashed too often'],
    ];
    await runLives({ name: 'a job queue loses no job', file, covers, seeds: SEEDS, run: runJobs });
  },
);
