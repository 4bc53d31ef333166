import { toHex } from 'zookeeper-client-ts/internal';
import type { Attention, Query, Recipe, RecipeList, Report, Selected, Trouble } from '../api.ts';
import type { Link } from '../ensemble/link.ts';
import { problemOfPath } from '../fields.ts';
import { JobSearch, type JobSearchRequest } from '../job/job-search.ts';
import { KINDS, kindOf } from '../kind/table.ts';
import { recognize } from '../recipe/recognize.ts';
import { type Survey, survey, ZNODES_MAX } from '../recipe/survey.ts';
import { withQueue } from '../site/queue-calls.ts';
import { messageOf, shownPath } from '../wording.ts';
import { Mirror } from '../znode/mirror.ts';
import { ownerOf } from '../znode/summary.ts';
import { FollowedValue } from './followed-value.ts';
import { History } from './history.ts';
import { RecipeReader } from './recipe-reader.ts';
import { RecipeTracker } from './recipe-tracker.ts';
import { Scout } from './scout.ts';
import { Search, type SearchRequest } from './search.ts';
import { ServersClock } from './servers-clock.ts';
import { treeWindow } from './tree-window.ts';
import { TroubleWatch } from './trouble-watch.ts';

const MEMBERS_MAX = { unseen: 1, filtered: 10, card: 3, selected: 100 };
const UNOPENED_MAX = 12;
const OMISSIONS_MAX = 5;
/** Searches leave half of the survey to the open folders. */
const FOUND_MAX = ZNODES_MAX / 2;

/** What one page sees of one ensemble. It follows exactly the znodes that its last report needed. */
export class EnsembleView {
  readonly link: Link;
  readonly history: History;
  /** The page's running write, or its last one if that has succeeded. */
  write: { readonly id: string; readonly answer: Promise<unknown>; stop(): void } | undefined;
  readonly #roots: readonly string[];
  readonly #onChange: () => void;
  readonly #mirror: Mirror;
  readonly #tracker: RecipeTracker;
  readonly #reader: RecipeReader;
  readonly #scout: Scout;
  readonly #clock = new ServersClock();
  readonly #troubles: TroubleWatch;
  /** Whether the recipes of the first search have been read. */
  #hasLoaded = false;
  readonly #found = new Set<string>();
  #recipes: ReadonlyMap<string, Recipe> = new Map();
  #value: FollowedValue | undefined;
  #search: Search | undefined;
  #jobSearch: JobSearch | undefined;
  #changes = { at: performance.now(), total: 0, perSecond: 0 };

  constructor(link: Link, roots: readonly string[], onChange: () => void) {
    this.link = link;
    this.#roots = roots;
    this.#onChange = onChange;
    this.history = new History(link, onChange);
    this.#tracker = new RecipeTracker(link, this.history);
    this.#mirror = new Mirror(link.client, (path, old, now, ageMs) => {
      if (old?.stat && now.stat && now.stat.mzxid > old.stat.mzxid)
        this.#clock.note(now.stat.mtime, { from: Date.now() - ageMs, to: Date.now() });
      if (old !== undefined) this.history.onRead(path, old, now, (other) => this.#mirror.lastOwnerOf(other));
      onChange();
    });
    this.#reader = new RecipeReader(link.client, (path) => this.#mirror.peek(path), onChange);
    this.#troubles = new TroubleWatch(this.#clock, this.#mirror.lookUp);
    this.#scout = new Scout(link.client, roots, onChange);
    link.listeners.add(this.#onLinkChange);
  }

  report(query: Query): Report {
    const { rowsFrom, selected: wanted } = query;
    // Paths come from the URL, which people edit.
    const open = ['/', ...query.open.filter((path) => problemOfPath(path) === undefined)];
    const selected = wanted !== undefined && problemOfPath(wanted) === undefined ? wanted : undefined;
    if (query.recipes !== undefined) this.#scout.keepLooking(this.#recipes);
    const found = [...(selected === undefined ? [] : [selected]), ...this.#found, ...this.#scout.paths];
    const membersMax = MEMBERS_MAX[query.recipes?.filter ? 'filtered' : 'unseen'];
    const surveyed = survey({ open, roots: this.#roots, found }, this.#mirror.lookUp, {
      before: this.#recipes,
      membersMax,
    });
    this.#recipes = surveyed.recipes;
    this.#tracker.update(surveyed);
    this.#followValue(selected);
    const search = this.#search?.status;
    const report: Report = {
      now: Date.now(),
      cursor: this.history.cursor,
      isConnected: this.link.client.connected,
      outage: this.link.outage,
      ensemble: this.link.monitor.status,
      recipes: this.#list(surveyed, query),
      tree:
        rowsFrom === undefined
          ? undefined
          : treeWindow({ open, rowsFrom, selected }, this.#mirror.lookUpUrgently, this.#recipes),
      selected: wanted === undefined ? undefined : this.#describe(wanted, query),
      // After the cards, whose recipes need no second read.
      attention: query.recipes && this.#attention(),
      search: search && (query.wantsMatches ? search : { ...search, matches: [] }),
      changes: this.history.since(query.cursor),
      changesPerSecond: this.#changes.perSecond,
    };
    this.#mirror.sweep();
    this.#reader.sweep();
    this.#troubles.sweep();
    return report;
  }

  hasRead(path: string): boolean {
    const znode = this.#mirror.peek(path);
    return znode?.stat !== undefined && znode.problem === undefined;
  }

  /** Call it once a second. */
  tick(): void {
    const [at, { total }] = [performance.now(), this.history];
    this.#changes = { at, total, perSecond: ((total - this.#changes.total) * 1000) / (at - this.#changes.at) };
    this.#tracker.sample([...this.#recipes.values()].map((recipe) => this.#reader.peek(recipe)));
    this.history.tick();
    this.#mirror.refresh();
  }

  /** After a write, the page shows its effect without the usual pause. */
  readAgain(): void {
    this.#reader.expire();
    this.#onChange();
  }

  startSearch(request: SearchRequest): void {
    this.stopSearch();
    this.#search = new Search(this.link.client, request, (path) => {
      if (this.#found.size < FOUND_MAX) this.#found.add(path);
    });
    void this.#search.run().then(this.#onChange);
    this.#onChange();
  }

  stopSearch(): void {
    this.#search?.stop();
  }

  /** It replaces the page's last one. @throws Refusal */
  startJobSearch(request: JobSearchRequest): void {
    const { path } = request;
    const search = new JobSearch(request);
    this.#jobSearch?.stop();
    this.#jobSearch = search;
    void withQueue(this.link.client, path, (queue) => search.run(queue))
      .catch((error: unknown) => search.stop(messageOf(error)))
      .then(this.#onChange);
    this.#onChange();
  }

  jobSearchIn(path: string): JobSearch | undefined {
    return this.#jobSearch?.path === path ? this.#jobSearch : undefined;
  }

  close(): void {
    this.link.listeners.delete(this.#onLinkChange);
    this.stopSearch();
    this.#jobSearch?.stop();
    this.#value?.close();
    this.#reader.close();
    this.#scout.close();
    this.#mirror.close();
  }

  readonly #onLinkChange = (): void => {
    this.history.onLinkChange();
    this.#onChange();
  };

  #list({ recipes, unopened, omissions }: Survey, query: Query): RecipeList {
    const { filter = '', kind = '', from = 0, count = 0 } = query.recipes ?? {};
    const counts = new Map(KINDS.map(({ name }) => [name, 0]));
    for (const recipe of recipes.values()) counts.set(recipe.kind, (counts.get(recipe.kind) ?? 0) + 1);
    const isWanted = ({ path, members }: Recipe): boolean =>
      [path, shownPath(path), ...members.flatMap(({ label, session }) => [label, session])].some((text) =>
        text?.toLowerCase().includes(filter.toLowerCase()),
      );
    const matching = (count === 0 ? [] : [...recipes.values()])
      .filter((recipe) => (kind === '' || recipe.kind === kind) && isWanted(recipe))
      .sort((a, b) => KINDS.indexOf(kindOf(a)) - KINDS.indexOf(kindOf(b)) || (a.path < b.path ? -1 : 1));
    if (this.#found.size === FOUND_MAX)
      omissions.unshift(`Only ${FOUND_MAX.toLocaleString('en')} recipes from searches are followed.`);
    return {
      shown: matching.slice(from, from + count).flatMap(({ path }) => this.#detail(path, MEMBERS_MAX.card) ?? []),
      matching: matching.length,
      counts: Object.fromEntries(counts),
      coversTree: this.#scout.coversTree,
      unopened: this.#scout
        .unsearched(unopened)
        .filter((path) => !query.open.includes(path))
        .slice(0, UNOPENED_MAX),
      omissions: omissions.slice(0, OMISSIONS_MAX),
      isLoading: this.#mirror.isLoading || (count > 0 && this.#scout.isLoading),
    };
  }

  #detail(path: string, membersMax: number): Recipe | undefined {
    const recipe = recognize(path, this.#mirror.lookUpUrgently, { membersMax, before: this.#recipes.get(path) });
    const completed = recipe && this.#reader.complete(recipe);
    return completed && { ...this.#tracker.describe(completed), troubles: this.#judge(completed) };
  }

  #attention(): Attention {
    for (const recipe of this.#recipes.values())
      if (kindOf(recipe).troublesOf) this.#judge(this.#reader.follow(recipe));
    this.#hasLoaded ||= !this.#scout.isLoading && this.#scout.paths.every((path) => this.#mirror.peek(path));
    const list = this.#troubles.list();
    const servers = this.link.monitor.lastingProblems;
    return {
      ...list,
      servers,
      total: list.total + servers.length,
      isChecking: list.isChecking || !this.#hasLoaded || this.link.awaitsServers,
      clockAheadMs: -this.#clock.offsetMs,
    };
  }

  #judge(recipe: Recipe): readonly Trouble[] {
    // What the mirror has is current while there is a connection.
    const mirroredAt = this.link.client.connected ? Date.now() : undefined;
    const at = kindOf(recipe).readCard ? this.#reader.readAtOf(recipe) : mirroredAt;
    return this.#troubles.judge({ recipe, at, steadySince: this.#tracker.steadySince(recipe) });
  }

  #followValue(path: string | undefined): void {
    const aclVersion = path === undefined ? undefined : this.#mirror.peek(path)?.stat?.aversion;
    if (this.#value?.path === path && this.#value?.aclVersion === aclVersion) return;
    this.#value?.close();
    this.#value =
      path === undefined || aclVersion === undefined
        ? undefined
        : new FollowedValue(this.link.client, { path, aclVersion }, this.#onChange);
  }

  #describe(path: string, query: Query): Selected {
    const invalid = problemOfPath(path);
    const znode = invalid === undefined ? this.#mirror.lookUpUrgently(path) : undefined;
    const stat = znode?.stat;
    const absence = znode && !stat ? 'This znode does not exist. It appears here when it is created.' : undefined;
    const known = this.#recipes.get(path);
    // A recipe with a list of its own needs its members only for the card.
    const recipe = known && this.#detail(path, MEMBERS_MAX[kindOf(known).readContents ? 'card' : 'selected']);
    return {
      path,
      problem: invalid ?? znode?.problem ?? absence ?? this.#value?.problem,
      recipe,
      contents: recipe && this.#reader.contentsOf(recipe, query, this.jobSearchIn(path)),
      jobSearch: this.jobSearchIn(path)?.status,
      stat: stat && {
        czxid: toHex(stat.czxid),
        mzxid: toHex(stat.mzxid),
        createdAt: stat.ctime,
        changedAt: stat.mtime,
        version: stat.version,
        bytes: stat.dataLength,
        children: stat.numChildren,
        owner: this.link.describe(ownerOf(stat)),
      },
      ...(this.#value?.report(query) ?? { value: undefined, valueTag: undefined }),
    };
  }
}
