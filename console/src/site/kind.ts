import type { CuratorFramework } from 'zookeeper-client-ts';
import type { Action, ContentsQuery, Member, Recipe, Trouble } from '../api.ts';
import type { JobSearch } from '../job/job-search.ts';
import type { Display } from '../znode/display.ts';
import type { Reading } from '../znode/readings.ts';
import type { LookUp } from '../znode/summary.ts';
import type { Site } from './site.ts';

/**
 * All that the back end knows about one kind of recipe. `kind/table.ts` lists the kinds. The page draws each with the
 * module of the same name in `console/page/kind`.
 */
export interface Kind<Details = unknown, Contents = unknown> {
  readonly name: string;
  /** A function of the summaries. It sends no requests. */
  recognize(site: Site): Found<Details> | undefined;
  /** For a recipe that outlives the znode at its path. `wholeOf` leads here from the znodes that remain. */
  recognizeAbsent?(path: string, lookUp: LookUp): Found<Details> | undefined;
  /** If the znode at `path` is a part of such a recipe, as a semaphore's `locks` is, the recipe's path. */
  wholeOf?(path: string, lookUp: LookUp): string | undefined;
  /** Every child is a member, so no other recipe is below. */
  readonly hasOnlyMembers?: boolean;
  /** The subtree is the recipe's own, and may be huge. No survey or search enters it. */
  readonly isSealed?: boolean;
  /** The recipe's znodes always show its kind. Other recipes stay on the page after everybody has left them. */
  readonly isNeverDeserted?: boolean;

  /** The one member that leads or holds. A new one is a line in the history. */
  holderOf?(recipe: Recipe<Details>): Member | undefined;
  /** A sentence for the history, which gets a line when it changes. */
  headlineOf(recipe: Recipe<Details>): string;
  /** A clause for the confirmation of an edit: `this queue has two items`. */
  stateOf(recipe: Recipe<Details>): string;
  /** A sentence for the confirmation of a deletion. `member` is the first of the members that it deletes. */
  lossOf?(member: Member | undefined): string | undefined;

  /** What needs attention, for the first page and the card. `recipe` has what `readCard` has read. It sends no requests. */
  troublesOf?(recipe: Recipe<Details>, circumstances: Circumstances): Trouble[];

  /**
   * Reads what a card shows and the summaries don't tell. It is repeated while the card is on the screen, and for a kind
   * with troubles also while the first page is open. The source's recipe has what the last read gave.
   */
  readCard?(source: Source<Details>): Promise<Reading<Partial<Found<Details>>>>;
  /** Reads the list on the recipe's own page. It is repeated while that page is open. */
  readContents?(source: Source<Details>, query: ContentsQuery, display: Display): Promise<Reading<Contents>>;
  /** Checks an action, and writes nothing until the plan is carried out. @throws Refusal */
  plan?(source: Source<Details>, action: Action): Promise<Plan>;
}

export type Found<Details = unknown> = Omit<Recipe<Details>, 'path' | 'kind'>;

/** Its times are by the servers' clock. */
export interface Circumstances {
  readonly now: number;
  /** Since when the page has seen the same holder. */
  readonly steadySince: number;
  readonly lookUp: LookUp;
}

/** Where a kind reads from. */
export interface Source<Details = unknown> {
  readonly client: CuratorFramework;
  readonly recipe: Recipe<Details>;
  /** Has the znodes that `recognize` looked up. */
  readonly lookUp: LookUp;
  /** The page's last search for jobs, if that was in this recipe. */
  readonly jobSearch?: JobSearch | undefined;
  readonly signal: AbortSignal;
}

export interface Plan {
  /** The user confirms these. */
  readonly effects: readonly string[];
  /** For the history. A function is called after `carryOut`. */
  readonly outcome: string | (() => string);
  /** The znode whose ACL new znodes get, if it is not the recipe's own. */
  readonly aclPath?: string;
  /** Stands for all that the plan would destroy. If it differs from the confirmed one, the user is asked again. */
  readonly scope?: string;
  /** Whether the plan can keep to an earlier scope. The user is then asked again only once, though the recipe is busy. */
  keepsTo?(scope: string): boolean;
  carryOut(order?: Order): Promise<unknown>;
}

export interface Order {
  /** The scope that the user has confirmed. */
  readonly scope?: string;
  /** Stops a write of many steps. */
  readonly signal?: AbortSignal | undefined;
}

/** A confirmed write does not end when the browser hangs up, so it needs a limit of its own. */
export const WRITE_LIMIT = { timeoutMs: 30_000 };
