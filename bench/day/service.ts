/**
 * One instance of the measured service. It is the same program on every system, and all its work obeys its signal.
 *
 * Long work lasts until `finish`, so every event meets a leader, three held locks and six running jobs. Short work
 * starts all the time, so every event also meets requests in flight.
 */
import { setMaxListeners } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { sharedNow } from '../jobs-systems.ts';
import type { Journal, Run, WorkKind } from './journal.ts';
import type { Queue, System, Work } from './system.ts';

export const INSTANCES = 3;
const LONG_JOBS = 2;
/** Of all instances together: the leader, and each one's lock and jobs. */
export const LONG_RUNS = 1 + INSTANCES * (1 + LONG_JOBS);
export const TICK_MS = 1_000;
/** Leaves time to record the tick, so that a busy machine misses none. */
const TICK_WORK_MS = 600;
const SHORT_WORK_MS = 250;
const ADD_PAUSE_MS = 200;
/** A measured pause is too long by at most this. */
const CALL_PAUSE_MS = 50;

export class Service {
  readonly #system: System;
  readonly #index: number;
  readonly #journal: Journal;
  readonly #finishing = new AbortController();
  readonly #queues: Queue[] = [];

  constructor(system: System, index: number, journal: Journal) {
    this.#system = system;
    this.#index = index;
    this.#journal = journal;
    setMaxListeners(0, this.#finishing.signal);
  }

  async start(): Promise<void> {
    this.#system.lead(this.#work('leadership', 'leader'));
    await this.#system.schedule(TICK_MS, (tick) => this.#work('tick', `${tick}`, TICK_WORK_MS));
    this.#lockRepeatedly(`long-${this.#index}`);
    this.#lockRepeatedly(`short-${this.#index}`, SHORT_WORK_MS);
    this.#lockRepeatedly('contended', SHORT_WORK_MS);
    await this.#startJobs();
    await this.#system.watch(() => this.#journal.changesAt.push(sharedNow()));
    void this.#repeat(CALL_PAUSE_MS, async (count) => {
      await (count % 2 === 0 ? this.#system.write(`${this.#index}-${count}`) : this.#system.read());
      this.#journal.callsAt.push(sharedNow());
    });
  }

  /** Waits for the next instance's long lock. Without a waiter, a lock could never get a second holder. */
  contend(): void {
    this.#lockRepeatedly(`long-${(this.#index + 1) % INSTANCES}`);
  }

  /** Long work returns, and no more jobs are added. The workers continue. */
  finish(): void {
    this.#finishing.abort();
  }

  hasLostConnection(): boolean {
    return this.#system.hasLostConnection();
  }

  async backlog(): Promise<number> {
    const backlogs = await Promise.all(this.#queues.map((queue) => queue.backlog()));
    return backlogs.reduce((sum, backlog) => sum + backlog, 0);
  }

  async #startJobs(): Promise<void> {
    const long = this.#system.queue('long', LONG_JOBS, (id) => this.#work('job', id));
    const short = this.#system.queue('short', 4, (id) => this.#work('job', id, SHORT_WORK_MS));
    this.#queues.push(long, short);
    const add = async (queue: Queue, id: string) => {
      await queue.add(id);
      this.#journal.addedJobs.push(id);
    };
    for (let count = 0; count < LONG_JOBS; count++) await add(long, `long-${this.#index}-${count}`);
    void this.#repeat(ADD_PAUSE_MS, (count) => add(short, `short-${this.#index}-${count}`));
  }

  #lockRepeatedly(name: string, ms?: number): void {
    const work = this.#work('lock', name, ms);
    // The journal has the abort. It must not count again as a failed call.
    void this.#repeat(CALL_PAUSE_MS, () => this.#system.lock(name, (signal) => work(signal).catch(() => undefined)));
  }

  async #repeat(pauseMs: number, step: (count: number) => Promise<unknown>): Promise<void> {
    for (let count = 0; !this.#finishing.signal.aborted; count++) {
      try {
        await step(count);
      } catch (error) {
        this.#journal.failuresAt.push(sharedNow());
        this.#journal.remarks.push({ at: sharedNow(), text: `a call failed: ${error}` });
      }
      await sleep(pauseMs);
    }
  }

  /** @param ms how long the work takes; without it, until `finish` */
  #work(kind: WorkKind, name: string, ms?: number): Work {
    return async (signal) => {
      const run: Run = { kind, name, isLong: ms === undefined, startedAt: sharedNow() };
      this.#journal.runs.push(run);
      if (ms === undefined) await untilAborted(signal, this.#finishing.signal);
      // It rejects only for the signal, which is checked below.
      else await sleep(ms, undefined, { signal }).catch(() => undefined);
      run.end = { at: sharedNow(), kind: signal.aborted ? 'aborted' : 'done' };
      signal.throwIfAborted();
    };
  }
}

const untilAborted = (...signals: AbortSignal[]): Promise<unknown> =>
  new Promise((resolve) => {
    for (const signal of signals) {
      if (signal.aborted) resolve(undefined);
      else signal.addEventListener('abort', resolve, { once: true });
    }
  });
