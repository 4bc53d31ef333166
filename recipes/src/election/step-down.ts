/**
 * How a leader steps down.
 *
 * What must always hold:
 * - The signal fires at once, and the znode stays until the election has seen the end of the leader's work.
 * - A caller inside that work does not wait, because it would wait for itself. Any other waits for a limited time.
 */

import type { CuratorFramework } from 'zookeeper-client-ts';
import { CLOSE_MS, internalsOf, workloadOf } from 'zookeeper-client-ts/internal';
import { type CallLimit, LimitedCalls, toListenerLimit } from '../call/limited-call.ts';
import { type RecipeName, toEntry } from '../lifecycle/error-events.ts';
import type { Ownership } from '../ownership/ownership.ts';
import { isCalledFrom } from '../ownership/reentrancy.ts';
import { pause } from '../waiting/pause.ts';

interface Election {
  readonly client: CuratorFramework;
  readonly name: RecipeName;
  /** The object for which the work runs as a callback. See `isCalledFrom`. */
  readonly recipe: object;
}

/** The end of one leadership. It takes over the handle's `release`. */
export class StepDown {
  readonly #election: Election;
  readonly #leadership: Ownership;
  readonly #releaseNow: () => Promise<void>;
  readonly #workEnded = Promise.withResolvers<void>();
  #isWorking = true;
  #isAsked = false;

  constructor(election: Election, leadership: Ownership) {
    this.#election = election;
    this.#leadership = leadership;
    const { release } = leadership;
    this.#releaseNow = () => release.call(leadership);
    const value = (options?: CallLimit) => this.release('release', options);
    Object.defineProperty(leadership, 'release', { value, configurable: true, writable: true });
  }

  /** Fires the signal, and notes that the znode is to go. */
  ask(): void {
    this.#isAsked = true;
    this.#leadership.end('RELEASED');
  }

  /** Whether the leader has given up its place. */
  get isAsked(): boolean {
    return this.#isAsked;
  }

  /** True until {@link endWork}. */
  get isWorking(): boolean {
    return this.#isWorking;
  }

  /** The work has returned, or a deadline has passed. From now on a release deletes the znode at once. */
  endWork(): void {
    this.#isWorking = false;
    this.#workEnded.resolve();
  }

  /** {@link endWork}, and deletes the znode. */
  handOver(): Promise<void> {
    this.endWork();
    return this.#releaseNow();
  }

  /** Waits for what follows the work. Without `timeoutMs`, it waits for the work only as long as a drain does. */
  wait(method: 'close' | 'release' | 'stepDown', options: CallLimit | undefined, done: Promise<void>): Promise<void> {
    const { client, name } = this.#election;
    const isLimited = !this.#isWorking || toListenerLimit(options).timeoutMs !== undefined;
    const awaited = isLimited ? done : this.#unlessWorkLasts(method, done);
    return new LimitedCalls(client, name.path).close(options, awaited, method);
  }

  /** {@link ask}, and waits until the znode is gone. */
  release(method: 'release' | 'stepDown', options: CallLimit | undefined): Promise<void> {
    this.ask();
    if (!this.#isWorking) return this.wait(method, options, this.#releaseNow());
    if (isCalledFrom(this.#election.recipe)) return Promise.resolve();
    return this.wait(method, options, this.#workEnded.promise.then(this.#releaseNow));
  }

  /** The work may wait for the caller in a way that no async context shows, such as through an emitter. */
  async #unlessWorkLasts(method: string, done: Promise<void>): Promise<void> {
    const { client, name } = this.#election;
    const { runMs, cleanUpMs } = workloadOf(client).timeForJobs ?? { runMs: 0, cleanUpMs: CLOSE_MS };
    const waiting = new AbortController();
    // The election reports a refused deletion too, so a caller that has left misses nothing.
    const stop = () => waiting.abort();
    done.then(stop, stop);
    await pause(client.clock, runMs + cleanUpMs, waiting.signal);
    if (!this.#isWorking) return await done;
    const what = `${method}() waits no longer for the work, which must return when its signal fires. The next leader still waits`;
    internalsOf(client).log('notice', () => toEntry(name, { what }));
  }
}
