/**
 * What becomes of the jobs and messages that a program has received, and leaves unsettled when it ends its loop or stream.
 * Nothing tells us why it has left: its code may have thrown, or it may only have peeked.
 *
 * What must always hold:
 * - No item fails of this unless the program has given a limit.
 * - A stream holds several items when one of them throws. They lose no attempt, and each gets a trial: it is delivered alone.
 * - A program may wait for more items before it settles any. So a trial ends after a time, and the trials have a number.
 */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { RecipeStateError } from '../lifecycle/recipe-state.ts';
import { pauseWhileOpen } from '../waiting/pause.ts';

/** `attempt`: it has failed once. `suspect`: it needs a trial. `peek`: it is only counted. */
export type Leaving = 'attempt' | 'suspect' | 'peek';

/** An item that the consumer holds, and that the program must settle. */
export interface Leavable {
  /** How many of its messages the program has received and not settled. */
  readonly unsettled: number;
  /** Whether the program has given a limit at which it fails. */
  readonly hasLimit: boolean;
  /** How often it was left as a `suspect`. */
  readonly trials: number;
  /** How often it was left as a `peek`. */
  readonly peeks: number;
  /** Called when one of several messages is settled, which does not end the item. */
  onSettled?: (() => void) | undefined;
  /** Says what is stored when the item is given back. */
  leave(as: Leaving): void;
}

/** When an item is left for this time, the log names it, and a job lets the others pass. */
export const PEEKS_MAX = 3;
/** How long an item's first, second and third trial can hold up its consumer. */
const TRIAL_MS = [1_000, 8_000, 64_000];

export function leaveAll(items: readonly Leavable[]): void {
  const isAlone = items.length === 1 && items[0]?.unsettled === 1;
  for (const item of items) {
    if (!item.hasLimit) item.leave('peek');
    else item.leave(isAlone || item.trials > TRIAL_MS.length ? 'attempt' : 'suspect');
  }
}

/** The error of such an attempt. @param methods those that settle the item */
export const toLeftError = (path: string, methods: string): RecipeStateError =>
  new RecipeStateError(`a loop or stream ended without settling it: catch its errors, and call ${methods}`, { path });

const trialMsOf = (item: Leavable | undefined): number => (item?.hasLimit && TRIAL_MS[item.trials - 1]) || 0;

/** Keeps the suspects of one consumer apart from its other items. */
export class Trials {
  readonly #client: CuratorFramework;
  readonly #hasUnsettled: () => boolean;
  readonly #wake: () => void;
  /** The item that was handed out last, if it is a suspect. */
  #suspect: Leavable | undefined;
  /** The longest time that has passed in vain. Other trials of that length would only add their waits. */
  #outlastedMs = 0;
  #waiting: AbortController | undefined;

  constructor(client: CuratorFramework, hasUnsettled: () => boolean, wake: () => void) {
    this.#client = client;
    this.#hasUnsettled = hasUnsettled;
    this.#wake = wake;
  }

  /** Whether the next item must wait. Ask again when an item has ended, and at `wake`. */
  holdsBack(next: Leavable | undefined): boolean {
    const trialMs = Math.max(trialMsOf(next), this.#suspect?.unsettled ? trialMsOf(this.#suspect) : 0);
    if (trialMs <= this.#outlastedMs || !this.#hasUnsettled()) return false;
    if (this.#waiting === undefined) void this.#wait(trialMs);
    return true;
  }

  onHandOut(item: Leavable | undefined): void {
    this.stopWaiting();
    this.#suspect = trialMsOf(item) > 0 ? item : undefined;
    if (this.#suspect !== undefined) this.#suspect.onSettled = this.#wake;
  }

  stopWaiting(): void {
    this.#waiting?.abort();
    this.#waiting = undefined;
  }

  async #wait(trialMs: number): Promise<void> {
    this.#waiting = new AbortController();
    const { signal } = this.#waiting;
    await pauseWhileOpen(this.#client, trialMs, signal);
    if (signal.aborted) return;
    this.#waiting = undefined;
    this.#outlastedMs = trialMs;
    this.#wake();
  }
}
