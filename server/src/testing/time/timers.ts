/**
 * The timers of a testing clock. Some run by the keep-alive time, which is `now` minus what was skipped.
 *
 * | kind      | for                                              | a skip                                               |
 * | --------- | ------------------------------------------------ | ---------------------------------------------------- |
 * | deadline  | programs; whatever is due at a time              | ends there                                           |
 * | keepAlive | pings and timeouts of sessions and of servers    | postpones it by its own length                       |
 * | poll      | looking whether a clock has stepped, and similar | postpones it too, but not beyond what it waits for   |
 */
import type { Millis } from '../../ports.ts';

export interface Timer {
  /** When it is due if nothing is skipped. */
  readonly at: Millis;
  /** The same by the keep-alive time. Undefined for a deadline. */
  aliveAt: Millis | undefined;
  /** Timers for the same time run in the order of their start. */
  readonly order: number;
  readonly run: () => void;
  /** For a poll and the deadline that it waits for: the other of the two. Only the earlier one runs. */
  twin?: Timer;
  isPoll?: boolean;
}

/** All times are multiples of this fraction of a millisecond. So sums are exact, and no timer runs a little early. */
const GRAIN = 1024;
export const roundUp = (ms: Millis): Millis => Math.ceil(ms * GRAIN) / GRAIN;

export class Timers {
  skippedMs: Millis = 0;
  /** Both are sorted, earliest first. */
  readonly #deadlines: Timer[] = [];
  readonly #postponable: Timer[] = [];
  #started = 0;

  /** The timer that runs next. */
  get first(): Timer | undefined {
    const [deadline, other] = [this.#deadlines[0], this.#postponable[0]];
    return deadline === undefined || (other !== undefined && this.#isBefore(other, deadline)) ? other : deadline;
  }

  /** No skip may go beyond it. */
  get nextDeadline(): Millis {
    return this.timeOf(this.#deadlines[0]);
  }

  /** When it runs if nothing more is skipped. Infinity without a timer. */
  timeOf(timer: Timer | undefined): Millis {
    if (timer === undefined) return Number.POSITIVE_INFINITY;
    return timer.aliveAt === undefined ? timer.at : timer.aliveAt + this.skippedMs;
  }

  addDeadline(at: Millis, run: () => void): Timer {
    return this.#insert({ at, aliveAt: undefined, order: this.#started++, run });
  }

  addKeepAlive(at: Millis, run: () => void): Timer {
    return this.#insert({ at, aliveAt: at - this.skippedMs, order: this.#started++, run });
  }

  /** @param dueAt may be infinite */
  addPoll(at: Millis, run: () => void, dueAt: Millis): Timer {
    const poll = this.addKeepAlive(at, run);
    poll.isPoll = true;
    if (Number.isFinite(dueAt)) {
      poll.twin = this.addDeadline(dueAt, run);
      poll.twin.twin = poll;
    }
    return poll;
  }

  /** Removes its twin too. Does nothing if the timer is gone. */
  remove(timer: Timer): void {
    this.#take(timer);
    if (timer.twin !== undefined) this.#take(timer.twin);
  }

  /** Makes deadlines of the chosen polls, at their original times. */
  keepPolls(isChosen: (poll: Timer) => boolean): void {
    for (const poll of this.#postponable.filter((timer) => timer.isPoll && isChosen(timer))) {
      this.#take(poll);
      poll.aliveAt = undefined;
      this.#insert(poll);
    }
  }

  #queueOf({ aliveAt }: Timer): Timer[] {
    return aliveAt === undefined ? this.#deadlines : this.#postponable;
  }

  #insert(timer: Timer): Timer {
    const queue = this.#queueOf(timer);
    queue.splice(queue.findLastIndex((each) => this.#isBefore(each, timer)) + 1, 0, timer);
    return timer;
  }

  #take(timer: Timer): void {
    const queue = this.#queueOf(timer);
    const index = queue.indexOf(timer);
    if (index !== -1) queue.splice(index, 1);
  }

  #isBefore(one: Timer, other: Timer): boolean {
    const aheadMs = this.timeOf(other) - this.timeOf(one);
    return aheadMs === 0 ? one.order < other.order : aheadMs > 0;
  }
}
