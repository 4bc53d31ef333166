/** The leaderships of one participant, for those who only look on. */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { EventSource } from 'zookeeper-client-ts/internal';
import type { Ownership } from '../ownership/ownership.ts';

/** The member of a participant that holds its {@link Leaderships}. Copies of this package share it. */
export const LEADERSHIPS: unique symbol = Symbol.for('curator-ts.leaderships');

export class Leaderships {
  readonly #client: CuratorFramework;
  readonly #events = new EventSource<{ change: [] }>();
  /** `since` is by the wall clock. */
  #latest: { readonly leadership: Ownership; readonly since: number } | undefined;
  #isClosed = false;

  constructor(client: CuratorFramework) {
    this.#client = client;
  }

  get present(): Ownership | undefined {
    return this.#latest?.leadership.isHeld() ? this.#latest.leadership : undefined;
  }

  /** Whether the participant will never lead again. */
  get isOver(): boolean {
    return this.#isClosed || this.#client.lifecycle === 'STOPPED';
  }

  get status(): { isLeading: boolean; since: string | undefined; token: string | undefined; isConnected: boolean } {
    const term = this.present && this.#latest;
    return {
      isLeading: term !== undefined,
      since: term && new Date(term.since).toISOString(),
      token: term && String(term.leadership.token),
      isConnected: this.#client.connected,
    };
  }

  begin(leadership: Ownership): void {
    this.#latest = { leadership, since: this.#client.clock.wallTime() };
    leadership.signal.addEventListener('abort', this.#changed);
    this.#changed();
  }

  /** The last leadership must have ended. */
  close(): void {
    this.#isClosed = true;
    this.#changed();
  }

  /** The listener reads the state itself, because an earlier one may have changed it. Returns a function that removes it. */
  onChange(listener: () => void): () => void {
    const stops = [this.#events.on('change', listener), this.#client.on('lifecycle', listener)];
    return () => {
      for (const stop of stops) stop();
    };
  }

  readonly #changed = (): void => this.#events.emit('change');
}
