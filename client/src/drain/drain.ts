/**
 * The times of one drain.
 *
 *     waiting → draining → lastCall → givenUp
 *
 * What must always hold:
 * - What a work holds passes on only when that work has ended, or when the drain waits for nothing else. A lock may serve
 *   a job, so it must not go while the drain still waits for that job.
 * - Each signal fires before its work is given up.
 */
import { type Clock, startLimit, type Timer } from '../session/ports.ts';
import { type CallbackRun, isJob, type RunningWork } from './running-work.ts';
import { Stop, type StopStep, type StopTimes } from './stop.ts';

/** The signals of jobs fire this long before the deadline, or a quarter of the whole time if that is less. */
const CLEAN_UP_MS = 2000;
/** After its signal, a lock from `acquire` is awaited for this long. */
const RELEASE_MS = 2000;
/** pm2 kills a process after 1.6 s. So a line comes before that, but as no warning. Each later one comes four times as late. */
const FIRST_NOTICE_MS = 1000;
const NAMES_MAX = 10;

export interface Deadline {
  readonly ms: number;
  /** Whether the program has set it. Only then does it follow a test's fake timers. */
  readonly isOfProgram: boolean;
}

export interface DrainHost {
  readonly clock: Clock;
  readonly running: RunningWork;
  readonly log: (level: 'info' | 'warn', line: string) => void;
  /** The drain waits from now on, so no taker may go on. */
  readonly onBegin: () => void;
  /** Some work has begun or ended. */
  readonly onReview: () => void;
  readonly onEnd: () => void;
}

export class Drain {
  /** The resource that closes before the client. */
  alsoWaitsFor: string | undefined;
  /** A stop signal has begun it. It has more time than a `close`, and interrupts no lock's callback early. */
  isShutdown = false;
  /** Whether it has refused a lock. Running work may have awaited that call in a way that no async context shows. */
  hasRefused = false;
  readonly #host: DrainHost;
  readonly #stop: Stop;
  readonly #since: number;
  #phase: 'waiting' | 'draining' | 'lastCall' | 'givenUp' = 'waiting';
  /** Until then, the program closes other resources, which count as running work. */
  #isAwaited = false;
  #signalAt = Infinity;
  #endAt = Infinity;
  #followsFakeTimers = false;
  #notice: Timer | undefined;

  /** Starts the time. It begins to drain with {@link begin}, or shortly before the deadline. */
  constructor(host: DrainHost, deadline: Deadline) {
    this.#host = host;
    this.#since = host.clock.now();
    const steps = {
      nextStep: () => this.#nextStep(),
      interrupt: () => this.#callLast(),
      giveUp: () => this.#giveUp(),
      onEnd: () => {
        this.#notice?.cancel();
        host.onEnd();
      },
    };
    this.#stop = new Stop(host.clock, steps, (clock, ms, run) =>
      this.#followsFakeTimers ? startLimit(clock, ms, run) : clock.after(ms, run),
    );
    this.limit(deadline);
    this.#noticeAt(FIRST_NOTICE_MS);
  }

  get hasBegun(): boolean {
    return this.#phase !== 'waiting';
  }

  get isGivenUp(): boolean {
    return this.#phase === 'givenUp';
  }

  /** The time until the signals of jobs fire, and the time that they have afterwards. */
  get timeForJobs(): StopTimes {
    const now = this.#host.clock.now();
    const signalAt = Math.max(this.#signalAt, now);
    return { runMs: signalAt - now, cleanUpMs: Math.max(this.#endAt - signalAt, 0) };
  }

  /** Whether any work of the program runs. */
  get hasWork(): boolean {
    return !this.#isAwaited || this.#host.running.some((run) => this.#isWorking(run));
  }

  /**
   * Whether the calling code may be a part of running work. If that has no async context, any call may be.
   * @param isLate whether the call was made in the drain
   */
  needsCaller(isLate: boolean): boolean {
    const { running } = this.#host;
    const { origin } = running;
    if (running.findCaller() !== undefined || running.loops.size > 0) return true;
    if (origin !== undefined && isJob(origin)) return running.some(isJob);
    if (!isLate) return false;
    if (origin?.interruptedAt !== undefined) return this.#hasOlderWork;
    return !this.#isAwaited || running.some((run) => Boolean(run.work.isBare) && this.#isOlder(run));
  }

  /** Of several deadlines, the earliest counts. */
  limit({ ms, isOfProgram }: Deadline): void {
    const endAt = this.#host.clock.now() + ms;
    if (endAt > this.#endAt) return;
    this.#endAt = endAt;
    this.#signalAt = endAt - Math.min(ms / 4, CLEAN_UP_MS);
    this.#followsFakeTimers = isOfProgram;
    this.review();
  }

  /** It is the client's turn. If nothing runs, the drain ends in this call. */
  begin(): void {
    this.#isAwaited = true;
    this.#begin();
    if (this.#isIdle) this.#stop.end();
    else this.review();
  }

  review(): void {
    this.#stop.review();
  }

  /** Waits no longer, and gives nothing up. */
  end(): void {
    this.#stop.end();
  }

  /** Whether work from before the drain still runs. */
  get #hasOlderWork(): boolean {
    return !this.#isAwaited || this.#host.running.some((run) => this.#isOlder(run));
  }

  get #isIdle(): boolean {
    const { running } = this.#host;
    return this.#isAwaited && running.isEmpty && running.writeCount === 0;
  }

  #isWorking({ work, interruptedAt }: CallbackRun): boolean {
    if (work.kind !== 'handle') return work.kind !== 'write';
    return interruptedAt === undefined || this.#host.clock.now() < interruptedAt + RELEASE_MS;
  }

  #isOlder(run: CallbackRun): boolean {
    return isJob(run) || (!run.isLate && this.#isWorking(run));
  }

  #begin(): void {
    if (this.hasBegun) return;
    const { running, onBegin } = this.#host;
    onBegin();
    this.#phase = 'draining';
    running.isLate = true;
    for (const { work } of running.all) work.finish?.();
    this.#interruptDue();
  }

  /** A lock that may serve other work gets its signal when that has ended. */
  #interruptDue(): void {
    const { running } = this.#host;
    const runs = running.all;
    const hasJobs = runs.some(isJob);
    const hasLoops = running.loops.size > 0;
    const hasOlderWork = this.#hasOlderWork;
    const mayRunOn = (run: CallbackRun): boolean => {
      if (run.work.kind !== 'handle') return isJob(run);
      if (run.isLate) return hasOlderWork;
      // A callback that has run for longer than the deadline may be meant to run until its signal.
      const isBrief = !run.work.isBare && this.#since - run.takenAt < this.#endAt - this.#since;
      return (this.isShutdown && isBrief) || hasLoops || (hasJobs && run.job !== undefined);
    };
    for (const run of runs) {
      if (run.interruptedAt !== undefined || (this.#phase === 'draining' && mayRunOn(run))) continue;
      running.interrupt(run);
    }
  }

  #nextStep(): StopStep | undefined {
    const { running, clock, onReview } = this.#host;
    onReview();
    if (this.#phase === 'waiting') return { kind: 'interrupt', at: this.#signalAt };
    if (this.#isIdle) return undefined;
    if (this.#phase === 'draining') this.#interruptDue();
    const now = clock.now();
    const releasedAt = running.all
      .filter(({ work }) => work.kind === 'handle')
      .reduce((last, { interruptedAt }) => Math.max(last, (interruptedAt ?? now) + RELEASE_MS), now);
    const hasOnlyHandles = this.#isAwaited && !this.#hasMoreThanHandles;
    if (hasOnlyHandles && releasedAt <= now) return { kind: 'giveUp', at: now };
    const next: StopStep =
      this.#phase === 'draining' ? { kind: 'interrupt', at: this.#signalAt } : { kind: 'giveUp', at: this.#endAt };
    return releasedAt > now && releasedAt < next.at ? { kind: 'review', at: releasedAt } : next;
  }

  #callLast(): void {
    this.#begin();
    this.#phase = 'lastCall';
    this.#interruptDue();
  }

  async #giveUp(): Promise<void> {
    const { running, log } = this.#host;
    this.#notice?.cancel();
    this.#phase = 'givenUp';
    this.#interruptDue();
    // A program may hold a lock for as long as it lives, so that alone is no warning.
    log(
      this.#hasMoreThanHandles ? 'warn' : 'info',
      `the shutdown's time is up, and it waits no longer for ${this.#describe()}`,
    );
    const works = running.all.map(({ work }) => work);
    const giveUp = (isFirst: boolean) =>
      Promise.allSettled(works.map((work) => (Boolean(work.givesUpFirst) === isFirst ? work.giveUp?.() : undefined)));
    await giveUp(true);
    await giveUp(false);
  }

  get #hasMoreThanHandles(): boolean {
    const { running } = this.#host;
    return running.writeCount > 0 || running.some(({ work }) => work.kind !== 'handle');
  }

  #noticeAt(afterMs: number): void {
    const { clock, log } = this.#host;
    this.#notice = clock.after(Math.max(this.#since + afterMs - clock.now(), 0), () => {
      this.#noticeAt(afterMs * 4);
      if (clock.now() >= this.#endAt || (this.alsoWaitsFor === undefined && !this.#hasMoreThanHandles)) return;
      const line = `after ${afterMs / 1000} s, the shutdown still waits for ${this.#describe()}`;
      log(afterMs === FIRST_NOTICE_MS ? 'info' : 'warn', line);
    });
  }

  #describe(): string {
    const { running } = this.#host;
    const { writeCount } = running;
    const writes = writeCount === 0 ? [] : [writeCount === 1 ? 'a write' : `${writeCount} writes`];
    const works = running.describe();
    return toList([this.alsoWaitsFor ?? [], works, writes].flat());
  }
}

/** For the log: `a; b; 3 more`. */
export function toList(names: readonly string[]): string {
  const all = [...new Set(names)];
  return [...all.slice(0, NAMES_MAX), ...(all.length > NAMES_MAX ? [`${all.length - NAMES_MAX} more`] : [])].join('; ');
}
