import { createHash } from 'node:crypto';
import type { CuratorFramework } from 'zookeeper-client-ts';
import type { Content, ContentsReport, Query, Recipe } from '../api.ts';
import { kindOf } from '../kind/table.ts';
import type { Found } from '../site/kind.ts';
import { Display } from '../znode/display.ts';
import { Readings } from '../znode/readings.ts';
import type { LookUp } from '../znode/summary.ts';

/** Runs the reads of the kinds, for the cards and the list that are on the screen. */
export class RecipeReader {
  readonly #from: { readonly client: CuratorFramework; readonly lookUp: LookUp };
  readonly #cards: Readings<Partial<Found>>;
  readonly #contents: Readings<{ value: unknown; tag: string; secrets: Content['secrets'] }>;
  #refreshes = 0;

  constructor(client: CuratorFramework, lookUp: LookUp, onRead: () => void) {
    this.#from = { client, lookUp };
    this.#cards = new Readings(client, onRead);
    this.#contents = new Readings(client, onRead);
  }

  /** Adds what the recipe's kind has read for its card, and keeps reading it. */
  complete(recipe: Recipe): Recipe {
    const { readCard } = kindOf(recipe);
    if (readCard === undefined) return recipe;
    this.#cards.lookUp(keyOf(recipe), (signal) => readCard({ ...this.#from, recipe: this.peek(recipe), signal }));
    return this.peek(recipe);
  }

  /** Adds what has been read, and starts no read. */
  peek(recipe: Recipe): Recipe {
    const outcome = this.#cards.peek(keyOf(recipe));
    return outcome === undefined ? recipe : { ...recipe, ...outcome.value, problem: outcome.problem };
  }

  /** @param recipe from {@link complete} */
  contentsOf(recipe: Recipe, query: Query): ContentsReport | undefined {
    const { contents, revealsSecrets = false, refreshes = 0 } = query;
    const { readCard, readContents } = kindOf(recipe);
    if (contents === undefined || readContents === undefined) return undefined;
    // The card's figures say how long the list is, and so how often it may be read.
    if (readCard !== undefined && this.#cards.peek(keyOf(recipe))?.value === undefined) return undefined;
    if (refreshes !== this.#refreshes) this.expire();
    this.#refreshes = refreshes;
    const outcome = this.#contents.lookUp(JSON.stringify([keyOf(recipe), contents, revealsSecrets]), async (signal) => {
      const display = new Display(recipe.path, { revealsSecrets, of: contents.id === '' ? 'list' : 'entry' });
      const reading = await readContents({ ...this.#from, recipe, signal }, contents, display);
      const tag = createHash('sha256').update(JSON.stringify(reading.value)).digest('base64');
      return { ...reading, value: { value: reading.value, tag, secrets: display.secrets } };
    });
    if (outcome === undefined) return undefined;
    const { value, tag = '', secrets = 'none' } = outcome.value ?? {};
    return { ...outcome, query: contents, tag, secrets, value: tag === query.contentsTag ? undefined : value };
  }

  sweep(): void {
    this.#cards.sweep();
    this.#contents.sweep();
  }

  expire(): void {
    this.#cards.expire();
    this.#contents.expire();
  }

  close(): void {
    this.#cards.close();
    this.#contents.close();
  }
}

const keyOf = ({ kind, path }: Recipe): string => kind + path;
