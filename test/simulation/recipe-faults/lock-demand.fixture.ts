/**
 * P-LOCK: no lock stays free while somebody asks for it. A lock counts as free if it has room for each of those who ask,
 * because any of them may be first in line. A list that waits for a taken name holds up its other names.
 */
import type { Life } from '../../support/simulator/policies.fixture.ts';
import { Progress } from './progress.fixture.ts';
import { type Actor, isDead, type RecipeWorld } from './recipe-world.fixture.ts';

/** About 30 round trips. They take twice as long on the three servers of the policy `proven`. */
export const grantedWithinMs = ({ policy }: Pick<Life, 'policy'>): number => (policy === 'proven' ? 200 : 100);
/** A refused caller still wants the lock for so long, so that a series of refusals is one wait. */
const REFUSED_MS = 20;
/** Any number of readers have room, but no writer beside them. */
export const READER_SHARE = 1e-6;

export interface Claim {
  readonly names: readonly string[];
  /** How much of each lock it takes: 1 for all, and less for a lease or a reader. */
  readonly share: number;
}

/** How a call ends. Only the first of these counts. */
export interface Ask {
  /** It holds until the signal fires, which a release causes too. */
  granted(signal: AbortSignal): void;
  refused(): void;
  withdrawn(): void;
}

interface Call extends Claim {
  readonly actor: Actor;
  /** Until when it counts, by the world's clock. */
  until: number;
}

const demands = new WeakMap<RecipeWorld, LockDemand>();

/** Call it just before a program asks for a lock. */
export function asking(run: RecipeWorld, actor: Actor, claim: Claim): Ask {
  const demand = demands.get(run) ?? new LockDemand(run);
  demands.set(run, demand);
  return demand.add({ ...claim, actor, until: Number.POSITIVE_INFINITY });
}

class LockDemand {
  readonly #run: RecipeWorld;
  readonly #progress: Progress;
  readonly #asking = new Set<Call>();
  readonly #holding = new Set<Call>();

  constructor(run: RecipeWorld) {
    this.#run = run;
    const complaint = 'P-LOCK: asked for and free';
    this.#progress = new Progress(run, { complaint, withinMs: grantedWithinMs(run), stalled: () => this.#stalled() });
  }

  add(call: Call): Ask {
    this.#asking.add(call);
    const endIn = (ms: number) => {
      if (this.#asking.has(call) && !Number.isFinite(call.until)) call.until = this.#run.world.nowMs + ms;
    };
    return {
      granted: (signal) => this.#onGrant(call, signal),
      refused: () => endIn(REFUSED_MS),
      withdrawn: () => endIn(0),
    };
  }

  #onGrant(call: Call, signal: AbortSignal): void {
    this.#asking.delete(call);
    for (const name of this.#heldUpBy(call.names)) this.#progress.served(name);
    if (!signal.aborted) this.#holding.add(call);
    signal.addEventListener('abort', () => this.#holding.delete(call), { once: true });
  }

  #stalled(): string[] {
    for (const calls of [this.#asking, this.#holding])
      for (const call of calls) if (isDead(call.actor) || call.until <= this.#run.world.nowMs) calls.delete(call);
    const used = new Map<string, number>();
    for (const { names, share } of this.#holding)
      for (const name of names) used.set(name, (used.get(name) ?? 0) + share);
    const calls = [...this.#asking];
    const taken = calls.flatMap(({ names, share }) => names.filter((name) => (used.get(name) ?? 0) + share > 1));
    const heldUp = this.#heldUpBy(taken);
    return calls.flatMap(({ names }) => names.filter((name) => !heldUp.has(name)));
  }

  /** These names, and all that waiting lists link to them. */
  #heldUpBy(taken: readonly string[]): Set<string> {
    const heldUp = new Set(taken);
    for (const name of heldUp)
      for (const { names } of this.#asking) if (names.includes(name)) for (const other of names) heldUp.add(other);
    return heldUp;
  }
}
