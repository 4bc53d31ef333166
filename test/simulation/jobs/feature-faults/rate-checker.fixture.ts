/**
 * J-RATE: while a rate is unchanged, the claims that are made in any span of time number at most
 *
 *     (span + slack + TRANSIT_MS) / interval + burst + delayed
 *
 * For the queue, `slack` is 100 ms or half an interval, whichever is more. `delayed` counts the starts of workers that a
 * fault has held up, and at most its concurrency for each. For a key, `slack` is 50 ms, and `delayed` is 1 at most.
 */
import type { JobLimits } from 'zookeeper-recipes-ts';
import type { Actor, RecipeWorld } from '../../recipe-faults/recipe-world.fixture.ts';
import { QUEUE } from '../job-checker.fixture.ts';
import type { Claim, QueueTree } from './queue-tree.fixture.ts';

/** The round trips of a booking and a take, with their conflicts, on the simulated network. */
const TRANSIT_MS = 30;
/** A worker books so far ahead, and a reply that comes late moves its starts by as much. */
export const BOOKED_AHEAD_MS = 5_000;

interface Start {
  readonly at: number;
  readonly worker: string;
  /** How many of its worker's starts a fault may have delayed. */
  readonly delayedMax: number;
}

const intervalOf = (rate: JobLimits['rate']): number => (rate === undefined ? 0 : rate.perMs / rate.max);
const differ = (one: JobLimits['rate'], other: JobLimits['rate']): boolean =>
  intervalOf(one) !== intervalOf(other) || one?.burst !== other?.burst;

export class RateChecker {
  readonly #run: RecipeWorld;
  readonly #concurrencyOf: (actor: Actor) => number;
  #starts: Start[] = [];
  readonly #startsOfKeys = new Map<string, Start[]>();

  constructor(run: RecipeWorld, tree: QueueTree, concurrencyOf: (actor: Actor) => number) {
    this.#run = run;
    this.#concurrencyOf = concurrencyOf;
    tree.afterEachStep(({ before, after, started }) => {
      const [ofQueue, ofKeys] = [intervalOf(after.limits.rate), intervalOf(after.limits.perKey?.rate)];
      if (differ(after.limits.rate, before.limits.rate)) this.#starts = [];
      if (differ(after.limits.perKey?.rate, before.limits.perKey?.rate)) this.#startsOfKeys.clear();
      for (const claim of started) {
        const start = this.#toStart(claim);
        const { key } = claim.job;
        this.#starts.push(start);
        if (ofQueue > 0)
          this.#check('the queue', this.#starts, ofQueue, Math.max(100, ofQueue / 2), after.limits.rate?.burst);
        if (key === undefined || ofKeys === 0) continue;
        // A key's starts follow each other, so only one can be on its way.
        const starts = [
          ...(this.#startsOfKeys.get(key) ?? []),
          { ...start, worker: '', delayedMax: Math.min(start.delayedMax, 1) },
        ];
        this.#startsOfKeys.set(key, starts);
        this.#check('a key', starts, ofKeys, 50, after.limits.perKey?.rate?.burst);
      }
    });
  }

  #toStart({ at, worker }: Claim): Start {
    const { tree } = this.#run.server.database;
    const { ephemeralOwner } = tree.stat(tree.find(`${QUEUE}/workers/${worker}`) as never);
    const actor = this.#run.ownerOf(ephemeralOwner) as Actor;
    const isHeldUp = actor.party.undisturbedMs < BOOKED_AHEAD_MS;
    return { at, worker, delayedMax: isHeldUp ? this.#concurrencyOf(actor) : 0 };
  }

  /** Looks at each span that ends with the last start. */
  #check(what: string, starts: readonly Start[], intervalMs: number, slackMs: number, burst = 1): void {
    const run = this.#run;
    const endAt = starts.at(-1)?.at ?? 0;
    const delayedOf = new Map<string, number>();
    let [count, delayed] = [0, 0];
    for (const { at, worker, delayedMax } of starts.toReversed()) {
      count++;
      const ofWorker = delayedOf.get(worker) ?? 0;
      if (ofWorker < delayedMax) {
        delayedOf.set(worker, ofWorker + 1);
        delayed++;
      }
      const spanMs = endAt - at;
      const allowed = Math.floor((spanMs + slackMs + TRANSIT_MS) / intervalMs) + burst;
      if (count > allowed + delayed)
        run.violation(
          `J-RATE: ${what} has ${count} starts in ${spanMs} ms, one is due each ${intervalMs} ms, and ${delayed} may be delayed`,
        );
      if (count > allowed) run.mark(`a fault bunched the starts of ${what}`);
      if (burst > 2 && count === burst && spanMs < intervalMs) run.mark(`a whole burst of ${what}`);
      if (count === 4 && spanMs <= count * intervalMs) run.mark(`${what} at its rate`);
    }
  }
}
