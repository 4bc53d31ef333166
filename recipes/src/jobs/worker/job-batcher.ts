/**
 * Gathers the jobs of a worker into batches, and starts each when it is full, or its first job has waited long enough.
 *
 * What must always hold:
 * - At most `concurrency` batches run. The worker has room only for the jobs of those that could start now.
 * - A job that may be the cause of its batch's trouble runs alone before it fails for good.
 * - No job starts after its `expiresAt`, and a batch does not wait for company until then.
 */
import type { Clock, Timer } from 'zookeeper-client-ts';
import { startOwnTimer } from 'zookeeper-client-ts/internal';
import type { Jsonified } from '../../json/jsonified.ts';
import type { Handled } from '../../work/message-loop.ts';
import { Batch, type BatchHandler } from './batch.ts';
import type { RunningJob } from './running-job.ts';
import type { HandlerScope } from './work-on.ts';

export interface BatchSettings {
  readonly size: number;
  readonly waitMs: number;
}

export interface JobBatcherScope<T> extends HandlerScope, BatchSettings {
  readonly clock: Clock;
  readonly handler: BatchHandler<T, unknown, Jsonified<T>>;
  readonly concurrency: () => number;
  /** False once the worker has stopped taking jobs. */
  readonly isTaking: () => boolean;
  /** {@link JobBatcher.jobsMax} may have changed. */
  readonly onRoomChange: () => void;
}

/** A batch that has not started. */
interface Gathering<T, Result> {
  /** Each job with what ends its wait. Undefined stands for a job that leaves the batch. */
  readonly jobs: Map<RunningJob<T, Result>, (started: Started<T, Result> | undefined) => void>;
  /** Present until the batch is due. */
  timer: Timer | undefined;
  /** When that timer fires. */
  dueAt: number;
}

interface Started<T, Result> {
  readonly jobs: readonly RunningJob<T, Result>[];
  /** Set by the first job that goes on. */
  call?: Promise<Handled>;
}

export class JobBatcher<T, Result> {
  readonly #scope: JobBatcherScope<T>;
  /** The oldest first. */
  readonly #waiting = new Set<Gathering<T, Result>>();
  /** The one of them that takes the next job. */
  #open: Gathering<T, Result> | undefined;
  readonly #batchOf = new Map<RunningJob<T, Result>, Batch<T, Result>>();
  /** For each job, by the clock of the process. */
  readonly #expiresAt = new WeakMap<RunningJob<T, Result>, number>();
  readonly #running = { batches: 0, jobs: 0 };

  constructor(scope: JobBatcherScope<T>) {
    this.#scope = scope;
  }

  /** How many jobs the worker may hold now. */
  get jobsMax(): number {
    const { concurrency, size } = this.#scope;
    return this.#running.jobs + Math.max(concurrency() - this.#running.batches, 0) * size;
  }

  /** Resolves when the job's batch is over. The handler runs in the async context of one of these calls. Never rejects. */
  async handle(running: RunningJob<T, Result>): Promise<Handled> {
    const started = await this.#gather(running);
    if (started === undefined) return { settling: running.release() };
    started.call ??= this.#call(started.jobs);
    return await started.call;
  }

  /** Counts a read of the signal, for all jobs of this one's batch. */
  noteRead(running: RunningJob<T, Result>): void {
    void this.#batchOf.get(running)?.signal;
  }

  /** Starts the batches that may start. Call it when the concurrency has changed, and when the worker stops taking. */
  startDue(): void {
    const { concurrency, isTaking, onRoomChange } = this.#scope;
    for (const gathering of this.#waiting) {
      if (this.#running.batches >= concurrency()) break;
      if (gathering.timer === undefined || !isTaking()) this.#start(gathering);
    }
    onRoomChange();
  }

  #gather(running: RunningJob<T, Result>): Promise<Started<T, Result> | undefined> {
    const { clock, size, waitMs } = this.#scope;
    const isAlone = mustRunAlone(running);
    const open = isAlone ? undefined : this.#open;
    const now = clock.now();
    this.#expiresAt.set(running, now + running.expiresInMs);
    // The other half is for a timer that fires late.
    const ownWaitMs = Math.min(waitMs, Math.floor(running.expiresInMs / 2));
    const gathering: Gathering<T, Result> = open ?? { jobs: new Map(), timer: undefined, dueAt: now };
    const makeDue = () => {
      gathering.timer?.cancel();
      gathering.timer = undefined;
      this.startDue();
    };
    return new Promise((resolve) => {
      gathering.jobs.set(running, resolve);
      this.#waiting.add(gathering);
      if (isAlone || gathering.jobs.size === size) {
        if (this.#open === gathering) this.#open = undefined;
        makeDue();
      } else if (open === undefined || (open.timer !== undefined && now + ownWaitMs < open.dueAt)) {
        this.#open = gathering;
        gathering.timer?.cancel();
        gathering.timer = startOwnTimer(clock, ownWaitMs, makeDue);
        gathering.dueAt = now + ownWaitMs;
        this.startDue();
      }
      running.held.onEnd(() => this.#drop(gathering, running));
    });
  }

  /** A job that is cancelled or lost while it waits must not interrupt the others. */
  #drop(gathering: Gathering<T, Result>, running: RunningJob<T, Result>): void {
    if (!this.#waiting.has(gathering)) return;
    gathering.jobs.get(running)?.(undefined);
    gathering.jobs.delete(running);
    if (gathering.jobs.size === 0) this.#forget(gathering);
  }

  #start(gathering: Gathering<T, Result>): void {
    const { jobs } = gathering;
    this.#forget(gathering);
    this.#running.batches++;
    this.#running.jobs += jobs.size;
    const started = { jobs: [...jobs.keys()] };
    for (const resolve of jobs.values()) resolve(started);
  }

  #forget(gathering: Gathering<T, Result>): void {
    gathering.timer?.cancel();
    this.#waiting.delete(gathering);
    if (this.#open === gathering) this.#open = undefined;
  }

  async #call(jobs: readonly RunningJob<T, Result>[]): Promise<Handled> {
    // After a freeze, only this question shows that a job is lost.
    const held = new Set(jobs.filter((running) => running.held.isHeld()));
    const released = jobs.filter((running) => !held.has(running)).map((running) => running.release());
    const now = this.#scope.clock.now();
    const late = [...held].filter((running) => (this.#expiresAt.get(running) as number) <= now);
    for (const running of late) held.delete(running);
    const expired = late.map((running) => running.expire());
    const batch = new Batch(this.#scope, [...held]);
    for (const running of held) this.#batchOf.set(running, batch);
    const handled = held.size > 0 ? await batch.run(this.#scope.handler) : undefined;
    for (const running of held) this.#batchOf.delete(running);
    this.#running.batches--;
    this.#running.jobs -= jobs.length;
    this.startDue();
    return { settling: Promise.all([handled?.settling, ...released, ...expired]) };
  }
}

/** Whether the job has failed twice, or has failed or crashed before, and one more time would fail it for good. */
function mustRunAlone<T, Result>({ job: { attempt }, crashes, policy }: RunningJob<T, Result>): boolean {
  return (attempt > 1 && attempt >= Math.min(policy.attempts, 3)) || (crashes > 0 && crashes >= policy.maxCrashes - 1);
}
