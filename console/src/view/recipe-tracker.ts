import type { Recipe } from '../api.ts';
import type { Link } from '../ensemble/link.ts';
import { kindOf } from '../kind/table.ts';
import type { Survey } from '../recipe/survey.ts';
import type { History } from './history.ts';

const SAMPLES_MAX = 60;
/** A rate is the average over this many samples. */
const RATE_SAMPLES = 10;

interface Track {
  /** The holder's path, or the headline. A new one is a line in the history. */
  state?: string;
  /** When the page first saw that state. */
  seenAt?: number;
  /** Undefined until the state has changed. */
  changedAt?: number;
  readonly samples: { at: number; value: number; added: number; removed: number }[];
}

/** Adds what only time shows: when a holder took over, and how fast queues and counters change. */
export class RecipeTracker {
  readonly #link: Link;
  readonly #history: History;
  readonly #tracks = new Map<string, Track>();
  readonly #startedAt = Date.now();

  constructor(link: Link, history: History) {
    this.#link = link;
    this.#history = history;
  }

  update({ recipes, incomplete }: Survey): void {
    for (const path of this.#tracks.keys()) if (!recipes.has(path)) this.#tracks.delete(path);
    for (const [path, recipe] of recipes) {
      const track = this.#tracks.get(path) ?? { samples: [] };
      this.#tracks.set(path, track);
      const kind = kindOf(recipe);
      const holder = kind.holderOf?.(recipe);
      const text = kind.headlineOf(recipe);
      const state = holder?.path ?? text;
      // An empty label means that the holder's znode has just vanished.
      if (incomplete.has(path) || holder?.label === '' || state === track.state) continue;
      const change = { topic: 'recipe', path, text, by: this.#link.describe(holder?.session) } as const;
      if (track.state !== undefined) {
        track.changedAt = Date.now();
        this.#history.add(change);
      } else if ((holder?.joinedAt ?? 0) > this.#startedAt) this.#history.add(change);
      track.state = state;
      track.seenAt = Date.now();
    }
  }

  /** Since when the page has seen the recipe's present holder. */
  steadySince(recipe: Recipe): number | undefined {
    const { state, seenAt } = this.#tracks.get(recipe.path) ?? {};
    const kind = kindOf(recipe);
    return state === (kind.holderOf?.(recipe)?.path ?? kind.headlineOf(recipe)) ? seenAt : undefined;
  }

  sample(recipes: Iterable<Recipe>): void {
    for (const { path, totals, details, waiting, value = waiting } of recipes) {
      const samples = this.#tracks.get(path)?.samples;
      if ((totals ?? details) === undefined || samples === undefined) continue;
      if (
        samples.push({ at: performance.now(), value: Number(value) || 0, added: 0, removed: 0, ...totals }) >
        SAMPLES_MAX
      )
        samples.shift();
    }
  }

  describe(recipe: Recipe): Recipe {
    const { state, changedAt, samples = [] } = this.#tracks.get(recipe.path) ?? {};
    const members = recipe.members.map((member) => ({
      ...member,
      address: member.session && this.#link.monitor.addressOf(member.session),
      activeSince: member.path === state ? changedAt : undefined,
    }));
    const [first, last] = [samples.at(-RATE_SAMPLES - 1) ?? samples[0], samples.at(-1)];
    if (first === undefined || last === undefined || first === last) return { ...recipe, members };
    const rate = (total: 'added' | 'removed') =>
      Math.max(0, ((last[total] - first[total]) * 1000) / (last.at - first.at));
    return {
      ...recipe,
      members,
      trend: { added: rate('added'), removed: rate('removed'), values: samples.map(({ value }) => value) },
    };
  }
}
