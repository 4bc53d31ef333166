/**
 * The work that runs on a client and its views, and the drain that ends it.
 *
 *     taking → stopped → finishing → interrupted → givingUp → drained
 *
 * What must always hold:
 * - Once the taking has stopped, it never begins again.
 * - What a work holds passes on only when that work has ended, or when the time is up for all work. A lock may serve a
 *   job, so it must not go while the drain still waits for that job.
 * - Without a deadline, the signals of locks and leaderships fire as soon as the drain waits for them.
 */
import { ListenerList } from '../listener-list.ts';
import { type Clock, startLimit, type Timer } from '../session/transport.ts';
import type { Taker, Work, WorkKind } from './work.ts';

/** The member of a client that holds its {@link Workload}. */
export const WORKLOAD: unique symbol = Symbol.for('curator-ts.workload');

/** Undefined for a client of an earlier version, in another copy of the package. */
export const workloadOf = (client: object): Workload | undefined => (client as { [WORKLOAD]?: Workload })[WORKLOAD];

/** Without a deadline, the signals of jobs fire after this time. Kubernetes kills a process 30 s after SIGTERM. */
export const JOBS_MS = 25_000;
/** Without a deadline: how long work may go on after its signal has fired. `tsx watch` kills a process after 5 s. */
export const CLEAN_UP_MS = { job: 2000, callback: 4000, handle: 1000 } as const;
/** With a deadline, this share of the time is for cleaning up, but no more than a job has without one. */
const CLEAN_UP_SHARE = 1 / 4;
/** How long the servers have to confirm what was given up. */
const GIVE_UP_MS = 750;
/** pm2 kills a process after 1.6 s. So a line comes before that, but as no warning. Each later one comes four times as late. */
const FIRST_NOTICE_MS = 1000;
const NAMES_MAX = 10;

type Phase =
  | { readonly kind: 'taking' | 'stopped' | 'finishing' | 'givingUp' | 'drained' | 'closed' }
  /** All signals have fired. */
  | { readonly kind: 'interrupted'; readonly at: number };

/** Times on the client's clock. */
interface Deadline {
  readonly signalAt: number;
  readonly endAt: number;
}

export class Workload {
  /** What else the shutdown is waiting for. */
  alsoWaitsFor: string | undefined;
  readonly #clock: Clock;
  readonly #log: (level: 'info' | 'warn', line: string) => void;
  readonly #takers = new ListenerList<Taker>();
  readonly #work = new ListenerList<Work>();
  readonly #counts: Record<WorkKind, number> = { job: 0, tick: 0, callback: 0, handle: 0 };
  #phase: Phase = { kind: 'taking' };
  #stoppedAt = 0;
  #deadline: Deadline | undefined;
  #timer: Timer | undefined;
  #noticeTimer: Timer | undefined;
  #isReviewDue = false;
  readonly #drained: Promise<void>;
  #onDrained: (() => void) | undefined;
  readonly #awaitingJobs: (() => void)[] = [];

  constructor(clock: Clock, log: (level: 'info' | 'warn', line: string) => void) {
    this.#clock = clock;
    this.#log = log;
    this.#drained = new Promise((resolve) => (this.#onDrained = resolve));
  }

  /** Whether the taking of work has stopped. */
  get isStopped(): boolean {
    return this.#phase.kind !== 'taking' && this.#phase.kind !== 'closed';
  }

  get isDraining(): boolean {
    return this.isStopped && this.#phase.kind !== 'drained';
  }

  get hasDeadline(): boolean {
    return this.isDraining && this.#deadline !== undefined;
  }

  /** In a drain: the time until the signals of jobs fire, and the time that they have afterwards. */
  get timeForJobs(): { readonly runMs: number; readonly cleanUpMs: number } {
    const now = this.#clock.now();
    const signalAt = Math.max(this.#signalAt, now);
    const cleanUpMs = this.#deadline === undefined ? CLEAN_UP_MS.job : Math.max(this.#deadline.endAt - signalAt, 0);
    return { runMs: signalAt - now, cleanUpMs };
  }

  /** Returns a function that removes it. In a drain, it is stopped before that. */
  addTaker(taker: Taker): () => void {
    const entry = this.#takers.add(taker);
    if (this.#phase.kind === 'drained' && taker.name !== undefined)
      this.#log('warn', `${taker.name} takes no work: its client was drained`);
    if (this.isStopped) taker.stopTaking();
    return () => void entry.remove();
  }

  /** Returns a function that says that the work has ended. Calling it twice is harmless. */
  add(work: Work): () => void {
    const entry = this.#work.add(work);
    this.#counts[work.kind]++;
    if (this.#phase.kind === 'finishing' || this.#phase.kind === 'interrupted') {
      // Later, because its holder has not got it yet.
      this.#clock.soon(() => {
        if (entry.listener !== undefined) work.finish?.();
        if (entry.listener !== undefined && this.#phase.kind === 'interrupted') work.interrupt?.();
      });
    }
    return () => {
      if (entry.remove() && --this.#counts[work.kind] === 0 && this.isDraining) this.#reviewSoon();
    };
  }

  /** Stops all taking of work, and starts the time. Of several deadlines, the earliest counts. */
  stopTaking(timeoutMs: number | undefined): void {
    const now = this.#clock.now();
    if (timeoutMs !== undefined && now + timeoutMs < (this.#deadline?.endAt ?? Number.POSITIVE_INFINITY)) {
      const endAt = now + timeoutMs;
      this.#deadline = { signalAt: endAt - Math.min(timeoutMs * CLEAN_UP_SHARE, CLEAN_UP_MS.job), endAt };
    }
    if (this.#phase.kind === 'taking') {
      this.#phase = { kind: 'stopped' };
      this.#stoppedAt = now;
      this.#noticeAt(FIRST_NOTICE_MS);
      for (const taker of this.#takers) taker.stopTaking();
    }
    this.#reviewSoon();
  }

  /** Resolves when all work has ended or was given up, or when the client is closed. */
  drain(timeoutMs?: number): Promise<void> {
    this.stopTaking(timeoutMs);
    if (this.#phase.kind === 'stopped') this.#finish();
    return this.#drained;
  }

  /** Once the taking has stopped: resolves when no job, message or tick runs, or when the drain is over. */
  async whenJobsEnded(): Promise<void> {
    const ended = new Promise<void>((resolve) => this.#awaitingJobs.push(resolve));
    this.#reviewSoon();
    await Promise.race([ended, this.#drained]);
  }

  /** The client is closed. */
  close(): void {
    if (this.#phase.kind !== 'closed') this.#end('closed');
  }

  get #hasJobs(): boolean {
    return this.#counts.job + this.#counts.tick > 0;
  }

  get #signalAt(): number {
    return this.#deadline?.signalAt ?? this.#stoppedAt + JOBS_MS;
  }

  #finish(): void {
    this.#phase = { kind: 'finishing' };
    for (const work of this.#work) work.finish?.();
    if (this.#deadline === undefined) for (const work of this.#work) if (work.kind !== 'job') work.interrupt?.();
  }

  /** One step of a program often follows another at once, as a lock follows the lock before it. */
  #reviewSoon(): void {
    if (this.#isReviewDue || !this.isDraining) return;
    this.#isReviewDue = true;
    this.#clock.soon(() => {
      this.#isReviewDue = false;
      this.#review();
    });
  }

  /** Takes the step that is due, or waits for its time. */
  #review(): void {
    const phase = this.#phase;
    if (!this.isDraining || phase.kind === 'givingUp') return;
    if (!this.#hasJobs) for (const resolve of this.#awaitingJobs.splice(0)) resolve();
    if (phase.kind === 'stopped') {
      // Without a deadline, whoever has stopped the taking decides when the drain goes on.
      if (this.#deadline !== undefined) this.#at(this.#signalAt, () => this.#finish());
    } else if (this.#work.isEmpty) {
      this.#end('drained');
    } else if (phase.kind === 'interrupted') {
      this.#at(this.#deadline?.endAt ?? phase.at + this.#cleanUpMs, () => this.#giveUp());
    } else {
      // Locks that were taken during the drain may serve a job or a tick, so they last as long as one runs.
      const isPatient = this.#deadline !== undefined || this.#hasJobs;
      this.#at(isPatient ? this.#signalAt : 0, () => this.#interrupt());
    }
  }

  #at(time: number, step: () => void): void {
    this.#timer?.cancel();
    const run = (): void => {
      step();
      this.#reviewSoon();
    };
    const leftMs = time - this.#clock.now();
    if (leftMs > 0) this.#timer = startLimit(this.#clock, leftMs, run);
    else run();
  }

  get #cleanUpMs(): number {
    // A job or a tick has had its time, and so have the callbacks that it runs in.
    if (this.#hasJobs) return CLEAN_UP_MS.job;
    return this.#counts.callback > 0 ? CLEAN_UP_MS.callback : CLEAN_UP_MS.handle;
  }

  #interrupt(): void {
    this.#phase = { kind: 'interrupted', at: this.#clock.now() };
    for (const work of this.#work) work.interrupt?.();
  }

  #giveUp(): void {
    let left = [...this.#work];
    this.#phase = { kind: 'givingUp' };
    this.#noticeTimer?.cancel();
    // A program may hold a lock for as long as it lives, so that alone is not worth a line.
    if (left.some(({ kind }) => kind !== 'handle'))
      this.#log('warn', `the shutdown's time is up, and it waits no longer for ${this.#describe()}`);
    const giveUp = (isTurn: (work: Work) => boolean) => {
      const chosen = left.filter(isTurn);
      left = left.filter((work) => !isTurn(work));
      return Promise.allSettled(chosen.map((work) => work.giveUp?.()));
    };
    const end = (): void => {
      void giveUp(() => true);
      if (this.#phase.kind === 'givingUp') this.#end('drained');
    };
    this.#timer = this.#clock.after(GIVE_UP_MS, end);
    // A tick needs its leadership to store that it has not crashed.
    void giveUp(({ kind }) => kind === 'tick')
      .then(() => giveUp(() => true))
      .then(end);
  }

  #end(kind: 'drained' | 'closed'): void {
    this.#phase = { kind };
    this.#timer?.cancel();
    this.#noticeTimer?.cancel();
    for (const taker of this.#takers) taker.close?.();
    this.#onDrained?.();
  }

  #noticeAt(afterMs: number): void {
    this.#noticeTimer = this.#clock.after(Math.max(this.#stoppedAt + afterMs - this.#clock.now(), 0), () => {
      this.#noticeAt(afterMs * 4);
      const isBrief = this.#deadline === undefined && this.#cleanUpMs <= CLEAN_UP_MS.handle;
      if (this.alsoWaitsFor === undefined && (isBrief || this.#work.isEmpty)) return;
      this.#log(
        afterMs === FIRST_NOTICE_MS ? 'info' : 'warn',
        `after ${afterMs / 1000} s, the shutdown still waits for ${this.#describe()}`,
      );
    });
  }

  #describe(): string {
    const names = new Set([...this.#work].map((work) => work.describe()));
    const all = this.alsoWaitsFor === undefined ? [...names] : [this.alsoWaitsFor, ...names];
    return [...all.slice(0, NAMES_MAX), ...(all.length > NAMES_MAX ? [`${all.length - NAMES_MAX} more`] : [])].join(
      '; ',
    );
  }
}
