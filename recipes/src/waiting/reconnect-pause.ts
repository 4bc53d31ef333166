/**
 * The pause between a reconnect and the check of a registration. A flapping connection must not make every client
 * repeat its requests each time (CURATOR-320).
 *
 * What must always hold: the first two outages cause no pause. Further outages in quick succession increase it. It is
 * random, so that clients do not return together.
 */

import type { Clock, CuratorFramework } from 'zookeeper-client-ts';
import { internalsOf } from 'zookeeper-client-ts/internal';

/** A connection that has lasted this long starts the count anew, ms. */
const STEADY_MS = 60_000;
/** This many reconnects in quick succession cause no pause. */
const FREE = 2;
const FIRST_PAUSE_MS = 1_000;
const PAUSE_MS_MAX = 30_000;

export class ReconnectPause {
  readonly #clock: Clock;
  readonly #random: () => number;
  #latest = -Infinity;
  /** Reconnects since the connection was last steady. */
  #count = 0;

  constructor(client: CuratorFramework) {
    this.#clock = client.clock;
    this.#random = internalsOf(client).random;
  }

  /** Returns the pause in ms. Call it immediately at each reconnect. */
  next(): number {
    const now = this.#clock.now();
    this.#count = now - this.#latest < STEADY_MS ? this.#count + 1 : 1;
    this.#latest = now;
    if (this.#count <= FREE) return 0;
    const pauseMs = Math.min(FIRST_PAUSE_MS * 2 ** (this.#count - FREE - 1), PAUSE_MS_MAX);
    return pauseMs * (0.5 + this.#random() / 2);
  }
}
