/** The work that runs on a client, the writes that it has been given, and the callback that the calling code runs in. */

import { ListenerList } from '../collections/listener-list.ts';
import { AsyncScopes } from '../events/async-scopes.ts';
import type { Clock } from '../session/ports.ts';
import type { Work } from './work.ts';

export interface CallbackRun {
  readonly owner: RunningWork;
  readonly work: Work;
  /** The job, message or tick that has taken this lock. */
  readonly job: Work | undefined;
  /** When this lock was taken. */
  readonly takenAt: number;
  /** A callback of the program runs, until it asks for the drain that would wait for it. */
  isCalling: boolean;
  /** It began in the drain. */
  readonly isLate: boolean;
  /** When the drain fired its signal. */
  interruptedAt: number | undefined;
}

const scopes = new AsyncScopes<CallbackRun>();

/** Counts the writes between two deadlines. */
interface Writes {
  count: number;
  readonly end: () => void;
}

export class RunningWork {
  /** Whether the drain has begun. */
  isLate = false;
  /** The work that {@link Work.isInLoop}. */
  readonly loops = new Set<Work>();
  readonly #clock: Clock;
  readonly #onChange: () => void;
  #runs = new ListenerList<CallbackRun>();
  #writes = this.#newWrites();

  constructor(clock: Clock, onChange: () => void) {
    this.#clock = clock;
    this.#onChange = onChange;
  }

  get all(): CallbackRun[] {
    return [...this.#runs];
  }

  get isEmpty(): boolean {
    return this.#runs.isEmpty;
  }

  some(matches: (run: CallbackRun) => boolean): boolean {
    return this.#runs.some(matches);
  }

  get writeCount(): number {
    return this.#writes.count;
  }

  /** Returns a function that says that the work has ended. Calling it twice is harmless. */
  add(work: Work): () => void {
    return this.#add(this.#toRun(work, false));
  }

  async call<T>(work: Work, callback: () => T | Promise<T>): Promise<T> {
    const run = this.#toRun(work, true);
    const end = this.#add(run);
    try {
      return await scopes.run(run, callback);
    } finally {
      end();
    }
  }

  /** Call the result once. */
  addWrite(): () => void {
    this.#writes.count++;
    return this.#writes.end;
  }

  /** The innermost of the running callbacks that the calling code runs in. */
  findCaller(matches: (run: CallbackRun) => boolean = () => true): CallbackRun | undefined {
    return scopes.find((run) => run.owner === this && matches(run));
  }

  /**
   * Where the calling code began, also if that has ended. A limiter runs a task in the context of an earlier one, and a
   * signal's listener runs in that of {@link interrupt}.
   */
  get origin(): CallbackRun | undefined {
    const run = scopes.latest;
    return run?.owner === this ? run : undefined;
  }

  /** The job, message or tick that the calling code belongs to. */
  get job(): Work | undefined {
    const { origin } = this;
    return (this.findCaller(isJob) ?? (origin && isJob(origin) ? origin : undefined))?.work;
  }

  interrupt(run: CallbackRun): void {
    run.interruptedAt = this.#clock.now();
    if (run.work.interrupt !== undefined) void scopes.run(run, () => run.work.interrupt?.());
  }

  /** The callbacks of one recipe are named together. */
  describe(matches: (work: Work) => boolean = () => true): string[] {
    const works = new Map(
      this.all.flatMap(({ work }) => (matches(work) ? [[work.recipe ?? work, work] as const] : [])),
    );
    return [...works.values()].map((work) => work.describe());
  }

  /** The callbacks that the calling code runs in wait for a drain. */
  excuseCallers(): void {
    this.findCaller((run) => {
      run.isCalling = false;
      return false;
    });
  }

  /** The drain is over. No later one waits for what it has given up. */
  forget(): void {
    this.isLate = false;
    this.#runs = new ListenerList();
    this.loops.clear();
    this.#writes = this.#newWrites();
  }

  #toRun(work: Work, isCalling: boolean): CallbackRun {
    const isLock = work.kind === 'handle';
    const [job, takenAt] = isLock ? [this.job, this.#clock.now()] : [undefined, 0];
    return { owner: this, work, job, takenAt, isCalling, isLate: this.isLate, interruptedAt: undefined };
  }

  #add(run: CallbackRun): () => void {
    const entry = this.#runs.add(run);
    const { work } = run;
    if (work.isInLoop) this.loops.add(work);
    this.#onChange();
    return () => {
      if (work.isInLoop) this.loops.delete(work);
      // A review looks at all work, so one after each end would take quadratic time.
      const isCovered = this.isLate && !work.isInLoop && this.#runs.some((other) => covers(other, run), entry);
      if (entry.remove() && !isCovered) this.#onChange();
    };
  }

  #newWrites(): Writes {
    const writes = { count: 0, end: () => void (--writes.count === 0 && this.#onChange()) };
    return writes;
  }
}

/** Whether a drain waits for `other` in the same way as for `run`, and as long. The end of `run` then changes nothing for it. */
const covers = (other: CallbackRun, run: CallbackRun): boolean =>
  other.work.kind === run.work.kind &&
  other.isCalling === run.isCalling &&
  other.isLate === run.isLate &&
  (other.interruptedAt ?? Infinity) >= (run.interruptedAt ?? Infinity);

export const isJob = ({ work }: CallbackRun): boolean => work.kind === 'job';
