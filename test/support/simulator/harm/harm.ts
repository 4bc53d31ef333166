/**
 * The second kind of check: every abort, repeat and wait needs a cause. A {@link Party} has the facts about a client.
 *
 * - H-ABORT: a signal fires only if the program has asked for it, or the party has a cause.
 * - H-REPEAT: work starts again only if the program has failed or stopped it, or its party has had a cause since it began.
 * - H-WAIT: what is due happens within a stated time after the last fault.
 * - R-GRACE, the opposite of H-ABORT: without a connection, a signal fires as soon as the policy allows no more time.
 *
 * A party has a cause if it is dead, or has lost its connection and gets no grace, or its lease has run down because
 * faults hindered it for most of that time. A znode or a session that is gone is no cause, but needs one.
 */
import type { World } from '../world.ts';
import { Party, type PartyOptions } from './party.ts';

/** An ownership, or one attempt at a job, a message or a tick. */
export interface Activity {
  /** The program has finished with it, so its signal may fire. */
  finish(): void;
  /** The program has failed it, stopped it or given it back, so it may also start again. */
  giveUp(): void;
}

export interface WaitOptions {
  /** How long it may be due while no fault hinders any party. */
  readonly withinMs: number;
  /** It is asked every {@link LOOK_MS}. Default: always. */
  readonly isDue?: () => boolean;
}

export interface Wait {
  /** It has happened, and may become due again. */
  served(): void;
  end(): void;
}

interface Attempt {
  readonly party: Party;
  readonly what: string;
  /** By the party's clock. */
  readonly beganAt: number;
  isGivenUp: boolean;
}

const LOOK_MS = 50;

export class Harm {
  readonly #world: World;
  readonly #mark: (what: string) => void;
  readonly #parties: Party[] = [];
  /** Not finished, and their signals have not fired. Each with the time from which it was overdue, if it is. */
  readonly #open = new Map<Attempt, { overdueAt?: number | undefined; wasCutOff?: boolean }>();
  /** The latest attempt at each piece of work. */
  readonly #attempts = new Map<string, Attempt>();
  readonly #waits = new Set<WaitOptions & { readonly what: string; since: number }>();
  #lookedAt = 0;
  /** The first. A signal's listener must not throw, so {@link check} does. */
  #violation: string | undefined;

  /** @param mark counts a situation, for coverage */
  constructor(world: World, mark: (what: string) => void) {
    this.#world = world;
    this.#mark = mark;
  }

  join(options: PartyOptions): Party {
    const party = new Party(options);
    this.#parties.push(party);
    return party;
  }

  /** Follows an ownership from its grant. */
  owns(party: Party, what: string, signal: AbortSignal): Activity {
    return this.#follow({ party, what, beganAt: party.now, isGivenUp: false }, signal);
  }

  /** Follows an attempt from its start. `what` names the work, and is the same for each attempt at it. */
  attempts(party: Party, what: string, signal: AbortSignal | undefined): Activity {
    const earlier = this.#attempts.get(what);
    if (earlier !== undefined) {
      if (earlier.isGivenUp || earlier.party.hadCauseSince(earlier.beganAt)) this.#mark('repeated with a cause');
      else this.#fail(`H-REPEAT: ${party.name} starts ${what} again. ${earlier.party.situation}`);
    }
    const attempt = { party, what, beganAt: party.now, isGivenUp: false };
    this.#attempts.set(what, attempt);
    return this.#follow(attempt, signal);
  }

  /** Follows something that must happen, such as the answer to a call, or the grant of a free lock. */
  awaits(what: string, options: WaitOptions): Wait {
    const wait = { ...options, what, since: this.#world.nowMs };
    this.#waits.add(wait);
    return {
      served: () => {
        wait.since = this.#world.nowMs;
      },
      end: () => void this.#waits.delete(wait),
    };
  }

  /** Call it after each event of the world. @returns the first violation */
  check(): string | undefined {
    for (const party of this.#parties) party.observe();
    this.#checkGraces();
    if (this.#world.nowMs >= this.#lookedAt + LOOK_MS) this.#checkWaits();
    return this.#violation;
  }

  #follow(attempt: Attempt, signal: AbortSignal | undefined): Activity {
    const { party, what } = attempt;
    const finish = () => {
      this.#open.delete(attempt);
      // All ticks of a leader share its signal.
      signal?.removeEventListener('abort', onAbort);
    };
    const onAbort = () => {
      if (!this.#open.delete(attempt)) return;
      if (party.hadCauseSince(party.now)) this.#mark('aborted with a cause');
      else this.#fail(`H-ABORT: ${what} is aborted (${signal?.reason?.reason ?? signal?.reason}). ${party.situation}`);
    };
    if (signal !== undefined) this.#open.set(attempt, {});
    if (signal?.aborted) onAbort();
    else signal?.addEventListener('abort', onAbort, { once: true });
    const giveUp = () => {
      attempt.isGivenUp = true;
      finish();
    };
    return { finish, giveUp };
  }

  #checkGraces(): void {
    const { nowMs } = this.#world;
    for (const [{ party, what }, state] of this.#open) {
      if (state.wasCutOff && party.isConnected) this.#mark('outlasted a lost connection');
      state.wasCutOff = !party.isConnected;
      // A thaw or a lost connection takes several events of one instant.
      state.overdueAt = party.isOverdue ? (state.overdueAt ?? nowMs) : undefined;
      if (nowMs > (state.overdueAt ?? nowMs)) this.#fail(`R-GRACE: ${what} is still held. ${party.situation}`);
    }
  }

  #checkWaits(): void {
    const { nowMs } = this.#world;
    this.#lookedAt = nowMs;
    const undisturbedMs = Math.min(...this.#parties.map((party) => party.undisturbedMs));
    for (const wait of this.#waits) {
      if (wait.isDue?.() === false) wait.since = nowMs;
      const waitedMs = Math.round(Math.min(nowMs - wait.since, undisturbedMs));
      if (waitedMs > wait.withinMs)
        this.#fail(`H-WAIT: ${wait.what} takes ${waitedMs} ms with a quorum within reach, not ${wait.withinMs}`);
    }
  }

  #fail(what: string): void {
    this.#violation ??= what;
  }
}
