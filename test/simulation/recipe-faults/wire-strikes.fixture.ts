/** How the faults that strike a client's messages hinder it, for the checks of harm. */
import type { Clock } from 'zookeeper-client-ts';
import type { AnswerTap } from '../../support/simulator/harm/answer-tap.ts';
import type { FaultyTransport } from '../../support/simulator/message-faults.ts';

/**
 * The part of the session timeout for which a silent connection counts as a hindrance. Alone, that justifies no abort:
 * the client must leave the connection in time. With a second fault, it may.
 */
const SILENCE_SHARE = 1 / 4;

export class WireStrikes {
  /** When an attempt to connect has last gone silent, by the client's clock. */
  silentAttemptAt = Number.NEGATIVE_INFINITY;
  readonly #clock: Clock;
  readonly #wire: FaultyTransport;
  readonly #tap: AnswerTap;
  readonly #hinder: (ms: number) => void;
  #seen = 0;
  /** The number of the latest connection whose messages are delayed. */
  #delayed: number | undefined;

  constructor(clock: Clock, wire: FaultyTransport, tap: AnswerTap, hinder: (ms: number) => void) {
    this.#clock = clock;
    this.#wire = wire;
    this.#tap = tap;
    this.#hinder = hinder;
  }

  /** Reports new faults. Call it after each event. @returns whether the present connection delays its messages */
  look(): boolean {
    const { struck } = this.#wire;
    const { dialled, isConnecting, sessionTimeoutMs } = this.#tap;
    for (; this.#seen < struck.length; this.#seen++) {
      const kind = struck[this.#seen]?.kind;
      if (kind === 'slow' || kind === 'late') this.#delayed = dialled;
      const isSilent = kind === 'one way' || kind === 'half-open';
      if (isSilent && isConnecting) this.silentAttemptAt = this.#clock.now();
      this.#hinder(isSilent ? SILENCE_SHARE * sessionTimeoutMs : 0);
    }
    return this.#delayed === dialled;
  }
}
