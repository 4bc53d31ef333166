/** The producers and workers of one job queue in a {@link RecipeWorld}, with the checks that all hardships share. */
import { hasCode, isRetryable } from 'zookeeper-client-ts';
import { getOrCreate } from 'zookeeper-client-ts/internal';
import {
  type AddedJob,
  type Job,
  type JobOptions,
  JobQueue,
  type JobQueueOptions,
  OwnershipLostError,
  type WorkOptions,
} from 'zookeeper-recipes-ts';
import type { Activity, Wait } from '../../../support/simulator/harm/harm.ts';
import type { Marks } from '../../../support/simulator/seeds.fixture.ts';
import { type Actor, isDead, type RecipeWorld } from '../../recipe-faults/recipe-world.fixture.ts';
import { followUpOf, JobChecker, type JobCheckerOptions, LOG, QUEUE, type Task } from '../job-checker.fixture.ts';

export type Queue = JobQueue<Task, string>;
export type NewTask = JobOptions & { readonly data: Task };

export interface JobServiceOptions extends JobCheckerOptions {
  /** What the scenario may add to the wait for the next start of a job. */
  readonly pauseMs?: number;
  /** The errors that a queue may report, besides those of its session. */
  readonly expects?: (error: unknown, actor: Actor) => boolean;
  readonly hasFollowUp?: (value: string) => boolean;
  /** Two attempts with the same name are a repeat. Default: the job's value. */
  readonly nameOf?: (actor: Actor, job: Job<Task>) => string;
  readonly onStart?: (attempt: Attempt) => void;
  /** Whether the program has given the job's signal a reason to fire. */
  readonly mayAbort?: (job: Job<Task>) => boolean;
  /** Whether several jobs of one key may run at once. */
  readonly sharesKeys?: boolean;
  readonly isPaused?: () => boolean;
}

export interface Attempt {
  readonly actor: Actor;
  readonly job: Job<Task>;
  readonly activity: Activity;
  /** It may be aborted and repeated, also while it still runs. */
  isExcused: boolean;
}

/** What a job throws on purpose. A real stack would make the size of its record depend on the machine. */
export class Planned extends Error {
  override readonly stack = 'at a job\n'.repeat(40);
}

/** The jobs of a schedule share their data. */
export const valueOfJob = ({ id, data, schedule }: Job<Task>): string => (schedule === undefined ? data.value : id);

export class JobService {
  readonly path: string;
  readonly checker: JobChecker;
  /** The values whose `add` has stored them. */
  readonly added = new Set<string>();
  readonly mayBeGone = new Set<string>();
  /** Those whose handlers have not returned. */
  readonly attempts = new Set<Attempt>();
  readonly #run: RecipeWorld;
  readonly #options: JobServiceOptions;
  readonly #log: string;
  readonly #wait: Wait;
  /** For each queue object: the latest task that was to replace each id. */
  readonly #replacing = new WeakMap<Queue, Map<string | undefined, NewTask>>();
  readonly #producing = new Set<Actor>();
  #count = 0;

  constructor(run: RecipeWorld, options: JobServiceOptions = {}) {
    this.#run = run;
    this.#options = options;
    this.path = options.queue ?? QUEUE;
    this.#log = options.log ?? LOG;
    this.checker = new JobChecker(run, options);
    const isDue = () => !this.checker.isDrained && !options.isPaused?.();
    this.#wait = run.awaits(`the start of a job in ${this.path}`, isDue, options.pauseMs);
  }

  get isOver(): boolean {
    const run = this.#run;
    return [...this.#producing].every(isDead) && run.isServing && !run.isWorking && this.checker.isDrained;
  }

  async open(actor: Actor, options: JobQueueOptions<Task> = {}): Promise<Queue> {
    const run = this.#run;
    await this.insist(() => actor.client.ensurePath(this.#log));
    const partitions = [1, 3, 8][run.world.seed % 3];
    const queue: Queue = new JobQueue(actor.client, this.path, { partitions, keepDone: { count: 4 }, ...options });
    queue.on('error', (error) => {
      const isOfSession = hasCode(error, 'SESSION_FAILED') || error instanceof OwnershipLostError || isRetryable(error);
      if (error instanceof Planned || isOfSession) return;
      if (!this.#options.expects?.(error, actor)) run.violation(`${actor.name} reports ${(error as Error).stack}`);
    });
    return queue;
  }

  /** A job with a value of its own. */
  newTask(options: JobOptions = {}): NewTask {
    const { key } = options;
    return { ...options, data: { value: `${this.path}.${++this.#count}`, ...(key && { key }) } };
  }

  async add(queue: Queue, tasks: readonly NewTask[]): Promise<AddedJob<string>[]> {
    for (const task of tasks)
      if (task.ifKnown === 'replace') getOrCreate(this.#replacing, queue, () => new Map()).set(task.id, task);
    const added = await queue.addBulk(tasks);
    for (const [index, { outcome }] of added.entries()) {
      this.#run.mark(outcome);
      const task = tasks[index] as NewTask;
      // A later call on the same object may have replaced it in the same transaction, so that no record ever showed it.
      const mayBeUnseen = task.ifKnown === 'replace' && this.#replacing.get(queue)?.get(task.id) !== task;
      if (outcome !== 'ignored' && !mayBeUnseen) this.added.add(task.data.value);
    }
    return added;
  }

  /** Repeats a step of a producer for as long as the world works. Workers stay until `last` has succeeded too. */
  async produce(actor: Actor, step: () => Promise<unknown>, last?: () => Promise<unknown>): Promise<void> {
    this.#producing.add(actor);
    while (this.#run.isWorking) await this.#attempt(step);
    if (last !== undefined) await this.insist(last);
    this.#producing.delete(actor);
  }

  /** Repeats a call until its outcome is known. */
  async insist(call: () => Promise<unknown>): Promise<void> {
    while (!(await this.#attempt(call)));
  }

  /** Works until the queue has drained after the faults. Each job logs its completion, for the checker. */
  async work(
    actor: Actor,
    queue: Queue,
    options: WorkOptions,
    body: (job: Job<Task>) => Promise<unknown>,
    isOver = () => this.isOver,
  ): Promise<void> {
    const stop = queue.work((job) => this.#perform(actor, queue, job, body), options);
    while (!isOver()) await actor.pause([200, 400]);
    await stop();
  }

  /** Runs the programs, and explains a queue that does not drain. */
  async play(program: (actor: Actor) => Promise<void>): Promise<void> {
    try {
      await this.#run.play(program);
    } catch (cause) {
      const unfinished = this.checker.stored.filter(({ hasEnded }) => !hasEnded).length;
      throw new Error(`${cause} (${unfinished} jobs are unfinished; ${this.checker.flaw ?? 'no flaw'})`, { cause });
    }
  }

  checkEnd(): void {
    const { hasFollowUp = () => false } = this.#options;
    this.checker.checkEnd(this.added, this.mayBeGone, hasFollowUp);
    for (const fate of this.checker.fates.values()) this.#run.mark(fate);
  }

  /** The checks at the end of a run. */
  async finish(): Promise<Marks> {
    const run = this.#run;
    this.checkEnd();
    await run.until('J-STATE: the workers have left', () => run.childrenOf(`${this.path}/workers`).length === 0);
    await run.close();
    return run.marks;
  }

  /** False if the outcome is unknown. */
  async #attempt(call: () => Promise<unknown>): Promise<boolean> {
    try {
      await call();
      return true;
    } catch (error) {
      if (!isRetryable(error)) throw error;
      this.#run.mark('outcome unknown');
      return false;
    }
  }

  async #perform(actor: Actor, queue: Queue, job: Job<Task>, body: (job: Job<Task>) => Promise<unknown>) {
    const run = this.#run;
    const { nameOf, hasFollowUp, onStart, mayAbort } = this.#options;
    const { key } = job.data;
    const value = valueOfJob(job);
    const signal = mayAbort?.(job) ? undefined : job.signal;
    const activity = run.harm.attempts(actor.party, `the job ${nameOf?.(actor, job) ?? value}`, signal);
    const attempt = { actor, job, activity, isExcused: false };
    onStart?.(attempt);
    this.#checkAlone(attempt);
    this.attempts.add(attempt);
    this.#wait.served();
    try {
      await body(job);
      const entry = [value, job.token, ...(key ? [key] : [])].join(' ');
      job.write([actor.client.op.create(`${this.#log}/entry-`, { mode: 'PERSISTENT_SEQUENTIAL', data: entry })]);
      if (hasFollowUp?.(value)) job.followUp(queue, { value: followUpOf(value), key: 'K0' }, { key: 'K0' });
      return value;
    } catch (error) {
      activity.giveUp();
      throw error;
    } finally {
      activity.finish();
      this.attempts.delete(attempt);
    }
  }

  /** No other attempt of the job or its key still believes that it may work. */
  #checkAlone(attempt: Attempt): void {
    const { job } = attempt;
    const counts = ({ actor, job, isExcused }: Attempt) => !isExcused && !isDead(actor) && !job.signal.aborted;
    for (const other of counts(attempt) ? this.attempts : []) {
      const sharesKey = job.key !== undefined && other.job.key === job.key;
      const isRival = other.job.id === job.id || (sharesKey && !this.#options.sharesKeys);
      if (isRival && counts(other)) this.#run.violation(`J-ALONE: ${job.id} runs beside ${other.job.id}`);
    }
  }
}

/** Lets time go by, but rejects as soon as the signal fires. */
export function pauseOrAbort(actor: Actor, ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    signal.addEventListener('abort', () => reject(signal.reason), { once: true });
    actor.process.clock.after(ms, resolve);
  });
}
