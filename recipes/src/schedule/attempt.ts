/** Calls the program's work for one attempt at a tick. It keeps the time limit, and reports what goes wrong. */

import { type CuratorFramework, type LogEntry, OperationTimeoutError } from 'zookeeper-client-ts';
import {
  callHandler,
  internalsOf,
  publishWork,
  startHandlerLimit,
  type TimedHandler,
  type WorkMessage,
} from 'zookeeper-client-ts/internal';
import { runWork } from '../call/run-work.ts';
import { RecipeStateError } from '../lifecycle/recipe-state.ts';
import { inside, isInterruption, type Ownership } from '../ownership/ownership.ts';
import { pauseWhileOpen } from '../waiting/pause.ts';
import { RecipeLoop, sleepFor } from '../waiting/recipe-loop.ts';
import type { Overruns } from './overruns.ts';
import type { Ending, RunningState } from './run-end.ts';
import type { OpenTick, StoredError } from './schedule-znodes.ts';

/** What a schedule does at each tick. */
export interface TickTask {
  readonly work: (leadership: Ownership, tick: Date) => unknown;
  /** The work returns only if it is done, even after its signal has fired. */
  readonly isAllOrNothing?: boolean | undefined;
  /** Whether the job of an earlier tick is unfinished. The present tick is then skipped. */
  readonly isUnfinished?: ((tick: Date, signal: AbortSignal) => Promise<boolean>) | undefined;
}

/** What an attempt needs of its instance. */
export interface TickScope {
  readonly client: CuratorFramework;
  readonly path: string;
  readonly task: TickTask;
  readonly timeoutMs: number;
  readonly overruns: Overruns;
}

export const describeTick = (path: string, tick: number): string =>
  `the tick ${new Date(tick).toISOString()} of ${path}`;

/** A log entry that names the tick. `what` is the rest of its sentence. */
export function aboutTick(path: string, { tick, attempts }: OpenTick, what?: string): LogEntry {
  const [time, attempt] = [new Date(tick).toISOString(), attempts + 1];
  const line = `the tick ${time} of the schedule ${path} ${what ?? `failed in attempt ${attempt}`}`;
  return { line, recipe: 'schedule', path, tick: time, attempt };
}

/** Work that has timed out gets this long to clean up, or its `timeoutMs` if that is less. */
const CLEAN_UP_MS = 1_000;
/** Timers can't wait for weeks. */
const SLEEP_MS_MAX = 86_400_000;
const EVENTS: Record<Ending['outcome'], WorkMessage['event']> = {
  done: 'finishes',
  skipped: 'finishes',
  failed: 'fails',
  interrupted: 'gives back',
};

export class TickAttempt {
  readonly #scope: TickScope;
  readonly #leadership: Ownership;
  readonly #state: RunningState;
  /** On the client's clock. */
  readonly #calledAt: number;
  /** Fires when the work has returned or thrown. */
  readonly #settled = new AbortController();
  /** Fires when the attempt has its ending, which the time limit may give it before the work does. */
  readonly #ended = new AbortController();
  #end: ((ending: Ending) => void) | undefined;

  constructor(scope: TickScope, leadership: Ownership, state: RunningState) {
    this.#scope = scope;
    this.#leadership = leadership;
    this.#state = state;
    this.#calledAt = scope.client.clock.now();
  }

  /**
   * Never rejects.
   * @param store stores the report of a run that is late. It is not called, or pending, once the attempt has ended.
   */
  async run(
    lastTick: number | undefined,
    store: (error: StoredError, signal: AbortSignal) => Promise<unknown>,
  ): Promise<Ending> {
    const { client, timeoutMs } = this.#scope;
    let watching: Promise<void> | undefined;
    this.#publish('begins');
    const ending = await new Promise<Ending>((resolve) => {
      this.#end = (ending) => resolve(ending);
      const timer = Number.isFinite(timeoutMs)
        ? startHandlerLimit(client.clock, timeoutMs, () => resolve(this.#onTimeout()))
        : undefined;
      // The watch ends with the attempt or with the client, and so does the time limit.
      watching = this.#reportOverruns(store).finally(() => timer?.cancel());
      void this.#call(lastTick).then((ending) => {
        timer?.cancel();
        this.#settled.abort();
        resolve(ending);
      });
    });
    this.#publish(EVENTS[ending.outcome], ending);
    this.#ended.abort();
    await watching;
    return ending;
  }

  /** The deadline of a drain has come: the attempt ends without its work, and does not count. */
  giveUp(): void {
    this.#settled.abort();
    this.#end?.({ outcome: 'interrupted', durationMs: this.#elapsedMs });
  }

  /** After a timeout, waits a moment for the work to end. */
  cleanUp(): Promise<void> {
    const { client, timeoutMs } = this.#scope;
    return pauseWhileOpen(client, Math.min(timeoutMs, CLEAN_UP_MS), this.#settled.signal);
  }

  get #elapsedMs(): number {
    return Math.round(this.#scope.client.clock.now() - this.#calledAt);
  }

  #publish(event: WorkMessage['event'], ending?: Ending): void {
    const { tick, attempts } = this.#state.open;
    publishWork(() => ({
      what: describeTick(this.#scope.path, tick),
      event,
      attempt: attempts + 1,
      error: ending?.outcome === 'failed' ? ending.thrown : undefined,
    }));
  }

  async #call(lastTick: number | undefined): Promise<Ending> {
    const { work, isAllOrNothing, isUnfinished } = this.#scope.task;
    const { signal } = this.#leadership;
    const { tick } = this.#state.open;
    try {
      if (isUnfinished !== undefined) {
        for (const earlier of ticksWithJobs(this.#state, lastTick)) {
          if (await isUnfinished(new Date(earlier), signal))
            return { outcome: 'skipped', durationMs: this.#elapsedMs, lastJob: earlier };
        }
      }
      const call = () => work(this.#leadership, new Date(tick));
      // All ticks of a leader share its signal.
      const readsBefore = inside.readsOf(this.#leadership);
      await callHandler(this.#scope.client.clock, () => runWork(call, this.#leadership), this.#toHandler);
      if (!isAllOrNothing && inside.hasHeardEnd(this.#leadership, readsBefore))
        return { outcome: 'interrupted', durationMs: this.#elapsedMs };
      return { outcome: 'done', durationMs: this.#elapsedMs, lastJob: isUnfinished && tick };
    } catch (thrown) {
      return isInterruption(signal, thrown)
        ? { outcome: 'interrupted', durationMs: this.#elapsedMs }
        : this.#fail(thrown);
    }
  }

  readonly #toHandler = (): TimedHandler => ({
    describe: () => describeTick(this.#scope.path, this.#state.open.tick),
    isOver: () => this.#ended.signal.aborted || this.#scope.client.lifecycle === 'STOPPED',
  });

  #onTimeout(): Ending {
    const { path, timeoutMs } = this.#scope;
    const { line } = aboutTick(path, this.#state.open, `did not finish within its timeoutMs of ${timeoutMs}`);
    return this.#fail(new OperationTimeoutError(line, { path }), () => this.#leadership.end('INTERRUPTED'));
  }

  /** Work that throws after its signal has fired has not failed, but its error is reported all the same. */
  #fail(thrown: unknown, interrupt?: () => void): Ending {
    const { client, path } = this.#scope;
    const durationMs = this.#elapsedMs;
    const wasInterrupted = this.#leadership.signal.aborted;
    interrupt?.();
    internalsOf(client).reportError(thrown, aboutTick(path, this.#state.open));
    return wasInterrupted ? { outcome: 'interrupted', durationMs } : { outcome: 'failed', durationMs, thrown };
  }

  async #reportOverruns(store: (error: StoredError, signal: AbortSignal) => Promise<unknown>): Promise<void> {
    const { client, path, overruns } = this.#scope;
    const { begun, open } = this.#state;
    const { signal } = this.#ended;
    const step = async () => {
      const elapsedMs = this.#elapsedMs;
      if (elapsedMs >= overruns.limitMs(begun.startedAt)) {
        overruns.onReport(begun.startedAt, elapsedMs);
        // Without the leadership it may hold up nothing, because another instance can lead.
        const harm = inside.isHeld(this.#leadership) ? 'and holds up later ticks' : 'and has not obeyed its signal';
        const { line } = aboutTick(path, open, `has been running for ${Math.round(elapsedMs / 1_000)} s, ${harm}`);
        const error = new RecipeStateError(`${line}: timeoutMs can limit it`, { path });
        internalsOf(client).reportError(error, aboutTick(path, open, `is late in attempt ${open.attempts + 1}`));
        const { name, message } = error;
        // The stored error only informs readers, so the run goes on without it.
        await store({ name, message, at: begun.startedAt + elapsedMs, by: open.runBy }, signal).catch(() => undefined);
      }
      return sleepFor(Math.min(Math.max(overruns.limitMs(begun.startedAt) - this.#elapsedMs, 1), SLEEP_MS_MAX));
    };
    // The loop also rejects when the client is closed, which `reportError` ignores.
    await new RecipeLoop(client, path).run(step, { signal, needs: 'nothing' }).catch((error: unknown) => {
      if (error !== signal.reason) internalsOf(client).reportError(error, { recipe: 'schedule', path });
    });
  }
}

/**
 * The earlier ticks whose job may be the last one. An attempt may have added its job before it failed. The record may be
 * all that is stored.
 */
function ticksWithJobs({ open, lastJob, runs = [] }: RunningState, lastTick: number | undefined): Set<number> {
  const finished = runs.findIndex(({ outcome }) => outcome === 'done' || outcome === 'skipped');
  const unsure = runs.slice(0, finished < 0 ? undefined : finished).map(({ tick }) => tick);
  return new Set(
    [...unsure, lastJob ?? lastTick].flatMap((tick) => (tick === undefined || tick === open.tick ? [] : [tick])),
  );
}
