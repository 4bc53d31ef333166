import { setMaxListeners } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { type CuratorFramework, isRetryable, joinPath, nameOf, parentOf } from 'zookeeper-client-ts';
import type { SearchStatus } from '../api.ts';
import { isSealed, recognizeOrWhole } from '../recipe/recognize.ts';
import { toContent } from '../znode/content.ts';
import { readSummary, type Summary, withSummaries } from '../znode/summary.ts';
import { walk } from '../znode/walk.ts';

/** The search is slow on purpose: the ensemble has other clients. */
const ZNODES_PER_SECOND = 5000;
const BYTES_PER_SECOND = 5_000_000;
const MATCHES_MAX = 200;
const RETRY_MS = 500;

export interface SearchRequest {
  readonly path: string;
  /** A part of a name, in any case. If it is empty, the search finds only recipes. */
  readonly text: string;
  readonly includesData: boolean;
}

/** Walks a subtree for names, data and recipes. It enters no sealed recipe, and pauses during an outage. */
export class Search {
  readonly #client: CuratorFramework;
  readonly #request: SearchRequest;
  readonly #onRecipe: (path: string) => void;
  readonly #stopping = new AbortController();
  readonly #matches: string[] = [];
  readonly #counts = { visited: 0, unreadable: 0, recipes: 0, sealed: 0, matching: 0 };
  /** Folders with unvisited children. Recognizing a recipe needs its parent, which must not be listed once for each child. */
  readonly #parents = new Map<string, { readonly znode: Summary; unvisited: number }>();
  /** Recipes without a znode of their own. Each of their parts leads to them. */
  readonly #absent = new Set<string>();
  #bytesOfBatch = 0;
  #total: number | undefined;
  #state: SearchStatus['state'] = 'running';

  constructor(client: CuratorFramework, request: SearchRequest, onRecipe: (path: string) => void) {
    this.#client = client;
    this.#request = request;
    this.#onRecipe = onRecipe;
    setMaxListeners(0, this.#stopping.signal);
  }

  get status(): SearchStatus {
    const { path, text } = this.#request;
    return { path, text, state: this.#state, total: this.#total, matches: this.#matches, ...this.#counts };
  }

  stop(): void {
    this.#stopping.abort();
  }

  /** Never rejects. */
  async run(): Promise<void> {
    const { signal } = this.#stopping;
    let startedAt = performance.now();
    const afterBatch = async (size: number): Promise<void> => {
      const dueAt = startedAt + 1000 * Math.max(size / ZNODES_PER_SECOND, this.#bytesOfBatch / BYTES_PER_SECOND);
      await sleep(Math.max(0, Math.ceil(dueAt - performance.now())), undefined, { signal });
      startedAt = Math.max(dueAt, performance.now());
      this.#bytesOfBatch = 0;
    };
    try {
      this.#total = await this.#count(this.#request.path).catch(() => undefined);
      await walk(this.#request.path, (path) => this.#visit(path), { signal, afterBatch });
      this.#state = 'done';
    } catch {
      this.#state = 'stopped';
    }
    this.#parents.clear();
  }

  async #count(path: string): Promise<number | undefined> {
    const zk = this.#client.zookeeper;
    // ZooKeeper 3.5 has neither operation, and would drop the connection.
    return (await zk.supportsPersistentWatches()) ? 1 + (await zk.getAllChildrenNumber(path)) : undefined;
  }

  async #visit(path: string): Promise<readonly string[]> {
    for (;;) {
      try {
        if (this.#client.connected) return await this.#examine(path);
      } catch (error) {
        if (!isRetryable(error)) throw error;
      }
      await sleep(RETRY_MS, undefined, { signal: this.#stopping.signal });
    }
  }

  /** Counts only after the last request, because a lost connection repeats the call. */
  async #examine(path: string): Promise<readonly string[]> {
    const zk = this.#client.zookeeper;
    const znode = await readSummary(zk, path);
    const parent = path === '/' ? undefined : this.#parents.get(parentOf(path));
    const known = new Map([[path, znode]]);
    if (parent !== undefined) known.set(parentOf(path), parent.znode);
    const recipe = await withSummaries(zk, (lookUp) => recognizeOrWhole(path, lookUp), known);
    const staysOut = recipe !== undefined && isSealed(recipe);
    const children = staysOut ? [] : znode.children;
    const leftOut = staysOut ? ((await this.#count(path).catch(() => undefined)) ?? 1) - 1 : 0;
    const isListed = parent !== undefined && this.#isIn(nameOf(path));
    if (!isListed && (await this.#isInData(path, znode))) this.#add(path);
    for (const name of children) if (this.#isIn(name)) this.#add(joinPath(path, name));
    if (znode.stat !== undefined || znode.problem !== undefined) this.#counts.visited++;
    if (znode.problem !== undefined) this.#counts.unreadable++;
    if (staysOut) this.#counts.sealed++;
    if (this.#total !== undefined) this.#total -= leftOut;
    if (recipe !== undefined && !this.#absent.has(recipe.path)) {
      if (recipe.path !== path) this.#absent.add(recipe.path);
      this.#counts.recipes++;
      this.#onRecipe(recipe.path);
    }
    if (parent !== undefined && --parent.unvisited === 0) this.#parents.delete(parentOf(path));
    if (children.length > 0) this.#parents.set(path, { znode, unvisited: children.length });
    return children;
  }

  async #isInData(path: string, { stat, data, problem }: Summary): Promise<boolean> {
    if (!this.#request.includesData || !stat?.dataLength || problem !== undefined) return false;
    this.#bytesOfBatch += stat.dataLength;
    try {
      const stored = data ?? (await this.#client.zookeeper.getData(path)).data;
      const { base64, unzipped = base64 } = toContent(path, stored, { revealsSecrets: false });
      return this.#isIn(Buffer.from(unzipped, 'base64').toString());
    } catch (error) {
      if (isRetryable(error)) throw error;
      this.#counts.unreadable++;
      return false;
    }
  }

  #isIn(text: string): boolean {
    return this.#request.text !== '' && text.toLowerCase().includes(this.#request.text.toLowerCase());
  }

  #add(path: string): void {
    if (++this.#counts.matching <= MATCHES_MAX) this.#matches.push(path);
  }
}
