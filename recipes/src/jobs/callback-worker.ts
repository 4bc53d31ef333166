/** A worker that calls a program's function, for each job or for batches. It outlasts sessions, and a `JobWorker` does not. */
import type { CuratorFramework, LogEntry } from 'zookeeper-client-ts';
import type { Jsonified } from '../json/jsonified.ts';
import { SLOW_MS, SlowCalls } from '../waiting/slow-calls.ts';
import type { ConsumerOptions, QueueConsumer } from '../work/consumer.ts';
import { CallbackLoop, type Handled } from '../work/message-loop.ts';
import type { CloseQueueOptions, ConsumerHandle } from '../work/queue-lifecycle.ts';
import { checkConcurrency } from './options.ts';
import type { BatchHandler } from './worker/batch.ts';
import type { HeldJob } from './worker/job.ts';
import { type BatchSettings, JobBatcher } from './worker/job-batcher.ts';
import type { RunningJob } from './worker/running-job.ts';
import { type HandlerScope, type JobHandler, workOn } from './worker/work-on.ts';

/** What `work` and `workInBatches` return. To call it is to close it. */
export interface WorkerHandle extends ConsumerHandle {
  (options?: CloseQueueOptions): Promise<void>;
  /**
   * How many calls of the handler run at the same time. You may set it: `worker.concurrency = 5`. If you lower it, the
   * running jobs go on, as do those that are being taken at that moment.
   * @throws InvalidArgumentError if the option `concurrency` would refuse the value
   */
  concurrency: number;
}

export type Handling<T> =
  | { readonly kind: 'jobs'; readonly handler: JobHandler<T, unknown, Jsonified<T>> }
  | ({ readonly kind: 'batches'; readonly handler: BatchHandler<T, unknown, Jsonified<T>> } & BatchSettings);

/** What a worker decides about its consumer. */
export interface Intake<T, Result>
  extends Pick<ConsumerOptions<RunningJob<T, Result>>, 'prefetch' | 'noteRead' | 'startsLater' | 'onStop'> {
  /** The most jobs that it runs at once, as that is set now. */
  readonly concurrency: () => number;
}

export interface CallbackWorkerScope<T, Result> extends HandlerScope {
  readonly client: CuratorFramework;
  readonly newConsumer: (intake: Intake<T, Result>) => QueueConsumer<RunningJob<T, Result>>;
  readonly toSlowEntry: (job: HeldJob<T, Result>, duration: string) => LogEntry;
  readonly onSignal: () => void;
  readonly onEnd: () => void;
}

export class CallbackWorker<T, Result> {
  readonly loop: CallbackLoop<RunningJob<T, Result>>;
  readonly #batcher: JobBatcher<T, Result> | undefined;
  /** The most jobs in one call. */
  readonly #size: number;
  #concurrency: number;

  /** The caller starts the loop. */
  constructor(scope: CallbackWorkerScope<T, Result>, handling: Handling<T>, concurrency: number) {
    const { client, report, signal, onSignal, toSlowEntry } = scope;
    const slow = new SlowCalls(client, SLOW_MS.work);
    let call: (running: RunningJob<T, Result>) => Promise<Handled | undefined>;
    this.#concurrency = concurrency;
    if (handling.kind === 'jobs') {
      this.#size = 1;
      call = (running) => workOn(scope, running, handling.handler);
    } else {
      const batcher = new JobBatcher<T, Result>({
        ...scope,
        ...handling,
        clock: client.clock,
        concurrency: () => this.#concurrency,
        isTaking: () => this.loop.consumer.isTaking,
        onRoomChange: () => this.loop.consumer.setPrefetch(batcher.jobsMax),
      });
      this.#size = handling.size;
      this.#batcher = batcher;
      call = (running) => batcher.handle(running);
    }
    this.loop = new CallbackLoop({
      handle: (running) =>
        running.policy.timeoutMs !== Number.POSITIVE_INFINITY
          ? call(running)
          : slow.follow(call(running), (duration) => toSlowEntry(running.job, duration)),
      concurrency: this.#jobsMax,
      signal,
      onSignal,
      clock: client.clock,
      client,
      report,
      newConsumer: () => scope.newConsumer(this.#intake),
      onEnd: () => {
        slow.close();
        scope.onEnd();
      },
    });
  }

  get concurrency(): number {
    return this.#concurrency;
  }

  set concurrency(concurrency: number) {
    this.#concurrency = checkConcurrency(concurrency, this.#size);
    this.loop.setConcurrency(this.#jobsMax);
    if (this.#batcher === undefined) this.loop.consumer.setPrefetch(concurrency);
    else this.#batcher.startDue();
  }

  get #jobsMax(): number {
    return this.#concurrency * this.#size;
  }

  get #intake(): Intake<T, Result> {
    const batcher = this.#batcher;
    const concurrency = () => this.#jobsMax;
    if (batcher === undefined) return { concurrency, prefetch: this.#jobsMax };
    return {
      concurrency,
      prefetch: batcher.jobsMax,
      startsLater: true,
      noteRead: (running) => batcher.noteRead(running),
      onStop: () => batcher.startDue(),
    };
  }
}
