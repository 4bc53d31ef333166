/** The object that a program gets for a job. Programs may take it apart or spread it, so all its members are its own. */
import { type CallLimit, checkLimit } from '../../call/limited-call.ts';
import type { Jsonified } from '../../json/jsonified.ts';
import type { HeldJob, Job } from './job.ts';

/** What stands behind the handle. */
export interface AttemptActions<Result>
  extends Pick<Job<unknown>, 'signal' | 'inputs' | 'followUp' | 'write' | 'progress' | 'snooze'> {
  /** Data that it refuses without asking the server makes it throw, so no later update builds on that. */
  update(data: unknown): Promise<void>;
  complete(result: Result): Promise<void>;
  fail(error: unknown): Promise<void>;
  release(): Promise<void>;
  limit(method: string, options: CallLimit | undefined, settled: Promise<void>): Promise<void>;
}

export class JobHandle<T, Result> implements HeldJob<T, Result> {
  readonly id: string;
  data: Jsonified<T>;
  readonly key: string | undefined;
  readonly attempt: number;
  readonly token: bigint;
  readonly trace: Job<T>['trace'];
  readonly schedule: Job<T>['schedule'];
  declare readonly signal: AbortSignal;
  readonly #of: AttemptActions<Result>;
  /** While updates are under way: the stored data, and then theirs, in the order of the calls. `data` is the last. */
  #versions: { readonly data: Jsonified<T> }[] | undefined;

  /** All handles share one getter. V8 keeps a getter of its own, and with it the job, until a full collection. */
  static readonly #signalProperty: PropertyDescriptor = {
    enumerable: true,
    get(this: JobHandle<unknown, unknown>): AbortSignal {
      return this.#of.signal;
    },
  };

  constructor(
    of: AttemptActions<Result>,
    fields: Pick<Job<T, T>, 'id' | 'data' | 'key' | 'attempt' | 'token' | 'trace' | 'schedule'>,
  ) {
    this.#of = of;
    this.id = fields.id;
    // The queue's type says what its serializer reads.
    this.data = fields.data as Jsonified<T>;
    this.key = fields.key;
    this.attempt = fields.attempt;
    this.token = fields.token;
    this.trace = fields.trace;
    this.schedule = fields.schedule;
    Object.defineProperty(this, 'signal', JobHandle.#signalProperty);
  }

  readonly inputs: Job<T>['inputs'] = (options) => this.#of.inputs(options);
  readonly followUp: Job<T>['followUp'] = (queue, data, options) => this.#of.followUp(queue, data, options);
  readonly write: Job<T>['write'] = (ops) => this.#of.write(ops);
  readonly progress: Job<T>['progress'] = (value) => this.#of.progress(value);
  readonly snooze: Job<T>['snooze'] = (pauseMs) => this.#of.snooze(pauseMs);
  readonly update: Job<T>['update'] = async (data, options = {}) => {
    checkLimit('update(data, options)', options);
    await this.#of.limit('update', options, this.#show(data as Jsonified<T>, this.#of.update(data)));
  };
  readonly complete = (result: Result, options?: CallLimit) =>
    this.#of.limit('complete', options, this.#of.complete(result));
  readonly fail = (error: unknown, options?: CallLimit) => this.#of.limit('fail', options, this.#of.fail(error));
  readonly release = (options?: CallLimit) => this.#of.limit('release', options, this.#of.release());

  /** For logs. JSON has no bigint. */
  toJSON(): Record<string, unknown> {
    const { id, data, key, attempt, token } = this;
    return { id, data, key, attempt, token: String(token) };
  }

  /** Sets `data` at once, and takes it back if it is not stored. */
  async #show(data: Jsonified<T>, stored: Promise<void>): Promise<void> {
    this.#versions ??= [{ data: this.data }];
    const [versions, own] = [this.#versions, { data }];
    versions.push(own);
    this.data = data;
    try {
      await stored;
      versions.splice(0, versions.indexOf(own));
    } catch (error) {
      if (versions.includes(own)) versions.splice(versions.indexOf(own), 1);
      throw error;
    } finally {
      this.data = (versions.at(-1) as typeof own).data;
      if (versions.length === 1) this.#versions = undefined;
    }
  }
}
