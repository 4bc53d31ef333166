/**
 * When the calls that share requests are sent, and when their replies are passed on.
 *
 * A call goes at once if no request is under way. Otherwise it waits for the end of this turn of the event loop, for
 * others to join it. Each turn passes on one shared reply, and sends what its callers do next. So the server works on
 * that while this process works on the next reply, instead of each waiting for the other.
 */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { inBackground } from 'zookeeper-client-ts/internal';
import { canWrite } from './outage.ts';

export class TurnBatches {
  readonly #client: CuratorFramework;
  readonly #send: () => void;
  #underWay = 0;
  /** Whether the end of this turn is awaited. */
  #isTurnOpen = false;
  readonly #heldReplies: (() => void)[] = [];

  /** @param send sends the calls that have gathered, if there are any */
  constructor(client: CuratorFramework, send: () => void) {
    this.#client = client;
    this.#send = send;
  }

  /** Call it after a call was added. */
  sendInTime(): void {
    if (this.#underWay === 0 && !this.#isTurnOpen) this.#send();
    else this.#openTurn();
  }

  /** Settles as `request` does, in a turn that its callers have to themselves. */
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
    inBackground(() => this.#client.clock.soon(this.#endTurn));
  }

  readonly #endTurn = (): void => {
    this.#isTurnOpen = false;
    this.#send();
    if (canWrite(this.#client)) this.#client.zookeeper.sendNow();
    this.#heldReplies.shift()?.();
  };
}
