import { createHash } from 'node:crypto';
import type { CuratorFramework } from 'zookeeper-client-ts';
import type { Content, ContentsReport, Query, Recipe } from '../api.ts';
import type { JobSearch } from '../job/job-search.ts';
import { kindOf } from '../kind/table.ts';
import type { Found } from '../site/kind.ts';
import { Display } from '../znode/display.ts';
import { type Outcome, Readings } from '../znode/readings.ts';
import type { LookUp } from '../znode/summary.ts';

/** Recipes off the screen are read every five seconds at most, and ten a second together. */
const UNSEEN_PAUSE = { msMin: 5000, msPerRecipe: 100, timesOwn: 5 };

/** Runs the reads of the kinds: often for the cards and the list on the screen, and seldom for the other recipes. */
export class RecipeReader {
  readonly #from: { readonly client: CuratorFramework; readonly lookUp: LookUp };
  readonly #cards: Readings<Partial<Found>>;
  /** Apart from the cards, so that a thousand of them don't slow those down. */
  readonly #unseen: Readings<Partial<Found>>;
  /** The keys of this round's cards. */
  readonly #shown = new Set<string>();
  readonly #contents: Readings<{ value: unknown; tag: string; secrets: Content['secrets'] }>;
  #refreshes = 0;

  constructor(client: CuratorFramework, lookUp: LookUp, onRead: () => void) {
    this.#from = { client, lookUp };
    this.#cards = new Readings(client, onRead);
    this.#unseen = new Readings(client, onRead, (count) =>
      Math.max(UNSEEN_PAUSE.msMin, UNSEEN_PAUSE.msPerRecipe * count),
    );
    this.#contents = new Readings(client, onRead);
  }

  /** Adds what the recipe's kind has read for its card, and keeps reading it. */
  complete(recipe: Recipe): Recipe {
    const { readCard } = kindOf(recipe);
    if (readCard === undefined) return recipe;
    this.#shown.add(keyOf(recipe));
    this.#cards.lookUp(keyOf(recipe), (signal) => readCard({ ...this.#from, recipe: this.peek(recipe), signal }));
    return this.peek(recipe);
  }

  /** Like {@link complete}, for a recipe that may be off the screen. Call it after the cards of the round. */
  follow(recipe: Recipe): Recipe {
    const { readCard } = kindOf(recipe);
    if (readCard === undefined || this.#shown.has(keyOf(recipe))) return this.peek(recipe);
    this.#unseen.lookUp(keyOf(recipe), async (signal) => {
      const { value, pauseMs = 0 } = await readCard({ ...this.#from, recipe: this.peek(recipe), signal });
      return { value, pauseMs: UNSEEN_PAUSE.timesOwn * pauseMs };
    });
    return this.peek(recipe);
  }

  /** When {@link peek}'s figures were read. */
  readAtOf(recipe: Recipe): number | undefined {
    return this.#outcomeOf(recipe)?.readAt;
  }

  /** Adds what has been read, and starts no read. */
  peek(recipe: Recipe): Recipe {
    const outcome = this.#outcomeOf(recipe);
    return outcome === undefined ? recipe : { ...recipe, ...outcome.value, problem: outcome.problem };
  }

  /** @param recipe from {@link complete} */
  contentsOf(recipe: Recipe, query: Query, jobSearch: JobSearch | undefined): ContentsReport | undefined {
    const { contents, revealsSecrets = false, refreshes = 0 } = query;
    const { readCard, readContents } = kindOf(recipe);
    if (contents === undefined || readContents === undefined) return undefined;
    // The card's figures say how long the list is, and so how often it may be read.
    if (readCard !== undefined && this.#cards.peek(keyOf(recipe))?.value === undefined) return undefined;
    if (refreshes !== this.#refreshes) this.expire();
    this.#refreshes = refreshes;
    const outcome = this.#contents.lookUp(JSON.stringify([keyOf(recipe), contents, revealsSecrets]), async (signal) => {
      const display = new Display(recipe.path, { revealsSecrets, of: contents.id === '' ? 'list' : 'entry' });
      const reading = await readContents({ ...this.#from, recipe, jobSearch, signal }, contents, display);
      const tag = createHash('sha256').update(JSON.stringify(reading.value)).digest('base64');
      return { ...reading, value: { value: reading.value, tag, secrets: display.secrets } };
    });
    if (outcome === undefined) return undefined;
    const { value, tag = '', secrets = 'none' } = outcome.value ?? {};
    return { ...outcome, query: contents, tag, secrets, value: tag === query.contentsTag ? undefined : value };
  }

  sweep(): void {
    this.#shown.clear();
    this.#cards.sweep();
    this.#unseen.sweep();
    this.#contents.sweep();
  }

  expire(): void {
    this.#cards.expire();
    this.#contents.expire();
  }

  close(): void {
    this.#cards.close();
    this.#unseen.close();
    this.#contents.close();
  }

  #outcomeOf(recipe: Recipe): Outcome<Partial<Found>> | undefined {
    return this.#cards.peek(keyOf(recipe)) ?? this.#unseen.peek(keyOf(recipe));
  }
}

const keyOf = ({ kind, path }: Recipe): string => kind + path;
