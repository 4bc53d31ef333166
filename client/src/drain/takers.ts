/**
 * Those who take work on a client. A shutdown stops them at once. But a resource that closes before the client, such as
 * an HTTP server, may wait for a job that no other process runs. Consumers then go on, until that need has passed.
 */
import { ListenerList } from '../collections/listener-list.ts';
import type { Clock, Timer } from '../session/ports.ts';
import type { Demand, Taker } from './work.ts';

/** The idle workers of other processes get this long to take an awaited job. */
const LOOK_MS = 250;

type Choice = (queue: string) => boolean;
const NONE: Choice = () => false;

export class Takers {
  readonly #clock: Clock;
  readonly #all = new ListenerList<Taker>();
  readonly #demands = new ListenerList<Demand>();
  /** The queues whose consumers go on. Undefined until the shutdown. */
  #served: Choice | undefined;
  /** The next look at the demands, or the one that is under way. */
  #look: Timer | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns a function that removes it. */
  add(taker: Taker): () => void {
    const entry = this.#all.add(taker);
    if (!takes(taker, this.#served)) taker.stopTaking();
    return () => void entry.remove();
  }

  /** Returns a function that removes it. */
  addDemand(demand: Demand): () => void {
    const entry = this.#demands.add(demand);
    return () => void entry.remove();
  }

  /** Stops all, and ends {@link serve}. */
  stop(): void {
    this.#look?.cancel();
    this.#look = undefined;
    this.#choose(NONE);
  }

  /** Until {@link stop}, the consumers of a queue go on while a demand for it is unmet. */
  serve(): void {
    const look = this.#clock.after(LOOK_MS, async () => {
      const queues = new Set([...this.#all].flatMap(({ queue }) => queue ?? []));
      const needed = new Set<string>();
      for (const { queue, isUnmet } of this.#demands)
        if (queues.has(queue) && !needed.has(queue) && (await isUnmet())) needed.add(queue);
      if (this.#look !== look) return;
      this.#choose((queue) => needed.has(queue));
      this.serve();
    });
    this.#look = look;
  }

  close(): void {
    this.#look?.cancel();
    this.#look = undefined;
    for (const taker of this.#all) taker.close?.();
  }

  /** Names what they have handed out. */
  describeRunning(): string[] {
    return [...this.#all].flatMap((taker) => taker.describeRunning?.() ?? []);
  }

  #choose(served: Choice): void {
    const before = this.#served;
    this.#served = served;
    for (const taker of this.#all) {
      if (takes(taker, served) === takes(taker, before)) continue;
      if (takes(taker, served)) taker.resumeTaking?.();
      else taker.stopTaking();
    }
  }
}

const takes = ({ queue }: Taker, served: Choice | undefined): boolean =>
  served === undefined || (queue !== undefined && served(queue));
