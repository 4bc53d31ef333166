/** Asks each kind for the troubles of its recipes, and adds what only a second look shows: whether they last. */
import type { Attention, Recipe, Trouble } from '../api.ts';
import { kindOf } from '../kind/table.ts';
import type { LookUp } from '../znode/summary.ts';
import type { ServersClock } from './servers-clock.ts';

const LISTED_MAX = 100;

/** Its times are by our own clock. */
export interface Sighting {
  /** With what its kind has read. */
  readonly recipe: Recipe;
  /** When that was true. Undefined before the first read is over. */
  readonly at: number | undefined;
  /** Since when the page has seen the same holder. */
  readonly steadySince: number | undefined;
}

interface Track {
  readonly recipe: Pick<Recipe, 'path' | 'kind'>;
  troubles: readonly Trouble[];
  /** By code: when the trouble was first seen. */
  seenAt: ReadonlyMap<string, number>;
  firstLookAt: number | undefined;
  /** The recipe's latest change, and when we first saw it. */
  change: { readonly stamp: number; readonly at: number } | undefined;
  isUnreadable: boolean;
  isUsed: boolean;
}

export class TroubleWatch {
  readonly #clock: ServersClock;
  readonly #lookUp: LookUp;
  readonly #tracks = new Map<string, Track>();

  constructor(clock: ServersClock, lookUp: LookUp) {
    this.#clock = clock;
    this.#lookUp = lookUp;
  }

  /** Judges as of the time of the read, so facts that grow old in an outage raise no alarm. */
  judge({ recipe, at, steadySince }: Sighting): readonly Trouble[] {
    const { troublesOf } = kindOf(recipe);
    if (troublesOf === undefined) return [];
    const track = this.#trackOf(recipe);
    if (at === undefined) return track.troubles;
    track.firstLookAt ??= at;
    track.isUnreadable = recipe.problem !== undefined;
    // A failed read does not end a trouble.
    if (track.isUnreadable) return track.troubles;
    this.#noteChange(track, recipe.changedAt, at);
    const { offsetMs } = this.#clock;
    const times = { now: at + offsetMs, steadySince: (steadySince ?? at) + offsetMs };
    const found = troublesOf(recipe, { ...times, lookUp: this.#lookUp });
    track.seenAt = new Map(found.map(({ code }) => [code, track.seenAt.get(code) ?? at]));
    track.troubles = found.map((trouble) => {
      const seenAt = track.seenAt.get(trouble.code) ?? at;
      if (trouble.graceMs === undefined) return trouble;
      if (at - seenAt >= trouble.graceMs) return { ...trouble, level: 'error' };
      // If we saw it begin, we know its age better than the znodes do.
      return seenAt === track.firstLookAt ? trouble : { ...trouble, level: 'hint' };
    });
    return track.troubles;
  }

  /** Of the recipes that were judged in this round. */
  list(): Omit<Attention, 'servers' | 'clockAheadMs'> {
    const tracks = [...this.#tracks.values()].filter(({ isUsed }) => isUsed);
    const all = tracks.flatMap(({ recipe, troubles }) =>
      troubles.filter(({ level }) => level !== 'hint').map((trouble) => ({ ...recipe, ...trouble })),
    );
    const rankOf = ({ level }: Trouble): number => Number(level !== 'error');
    all.sort((a, b) => rankOf(a) - rankOf(b) || Number(a.path > b.path) - Number(a.path < b.path));
    const isUndecided = ({ firstLookAt, troubles, seenAt }: Track): boolean =>
      firstLookAt === undefined ||
      troubles.some(({ level, code }) => level === 'hint' && seenAt.get(code) === firstLookAt);
    return {
      troubles: all.slice(0, LISTED_MAX),
      total: all.length,
      unreadable: tracks.filter(({ isUnreadable }) => isUnreadable).length,
      isChecking: tracks.some(isUndecided),
    };
  }

  /** Ends a round, and forgets the recipes that it did not judge. */
  sweep(): void {
    for (const [key, track] of this.#tracks) {
      if (!track.isUsed) this.#tracks.delete(key);
      track.isUsed = false;
    }
  }

  #trackOf({ path, kind }: Recipe): Track {
    const track = this.#tracks.get(kind + path) ?? {
      recipe: { path, kind },
      troubles: [],
      seenAt: new Map(),
      firstLookAt: undefined,
      change: undefined,
      isUnreadable: false,
      isUsed: true,
    };
    track.isUsed = true;
    this.#tracks.set(kind + path, track);
    return track;
  }

  #noteChange(track: Track, stamp: number | undefined, at: number): void {
    const { change } = track;
    if (stamp === undefined || (change !== undefined && stamp <= change.stamp)) return;
    if (change !== undefined) this.#clock.note(stamp, { from: change.at, to: at });
    track.change = { stamp, at };
  }
}
