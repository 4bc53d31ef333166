/**
 * When the calls that share requests are sent, and when their replies are passed on.
 *
 * A call goes at once if no request is under way. Otherwise it waits for the end of this turn of the event loop, for
 * others to join it. Each turn passes on one shared reply, and sends what its callers do next. So the server works on
 * that while this process works on the next reply, instead of each waiting for the other.
 */
import type { Clock } from 'zookeeper-client-ts';
import { inBackground } from 'zookeeper-client-ts/internal';

export class TurnBatches {
  readonly #clock: Clock;
  readonly #send: () => void;
  #underWay = 0;
  /** Whether the end of this turn is awaited. */
  #isTurnOpen = false;
  readonly #heldReplies: (() => void)[] = [];

  /** @param send sends the calls that have gathered, if there are any */
  constructor(clock: Clock, send: () => void) {
    this.#clock = clock;
    this.#send = send;
  }

  /** Call it after a call was added. */
  sendInTime(): void {
    if (this.#underWay === 0 && !this.#isTurnOpen) this.#send();
    else this.#openTurn();
  }

  /** Settles as `request` does, when it is the turn of its callers. */
  async pass<T>(request: Promise<T>, callerCount: number): Promise<T> {
    this.#underWay++;
    try {
      const reply = await request;
      if (callerCount === 1) return reply;
      if (this.#isTurnOpen) await new Promise<void>((resolve) => this.#heldReplies.push(resolve));
      this.#openTurn();
      return reply;
    } finally {
      this.#underWay--;
    }
  }

  #openTurn(): void {
    if (this.#isTurnOpen) return;
    this.#isTurnOpen = true;
    // What is sent then belongs to none of its callers.
    inBackground(() => this.#clock.soon(this.#endTurn));
  }

  readonly #endTurn = (): void => {
    this.#isTurnOpen = false;
    this.#send();
    this.#heldReplies.shift()?.();
  };
}
