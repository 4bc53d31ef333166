import type { CuratorFramework } from 'zookeeper-client-ts';
import { type Findings, quickSearch } from '../recipe/quick-search.ts';
import { Readings } from '../znode/readings.ts';

/** On average the scout reads 200 znodes, or lists 2,000 names, in a second. */
const PAUSE_MS = { min: 2000, perZnode: 5, perName: 0.5, largeTree: 60_000 };
const KEY = '/';

/** Repeats the quick search while a page shows the cards, so that recipes appear wherever they are in a small tree. */
export class Scout {
  /** The paths for the survey to follow. */
  paths: readonly string[] = [];
  readonly #client: CuratorFramework;
  readonly #roots: readonly string[];
  readonly #readings: Readings<Findings>;
  #findings: Findings | undefined;

  /** @param roots the survey covers these already */
  constructor(client: CuratorFramework, roots: readonly string[], onChange: () => void) {
    this.#client = client;
    this.#roots = roots;
    this.#readings = new Readings(client, onChange);
  }

  get isLoading(): boolean {
    return this.#readings.peek(KEY) === undefined;
  }

  get coversTree(): boolean {
    return this.#findings?.left.length === 0;
  }

  /** Starts a search if one is due, and takes the last one's findings. The paths of `recipes` stay. */
  keepLooking(recipes: ReadonlyMap<string, unknown>): void {
    const findings = this.#readings.lookUp(KEY, async (signal) => {
      const value = await quickSearch(this.#client.zookeeper, this.#roots, signal);
      const costMs = value.cost.znodes * PAUSE_MS.perZnode + value.cost.names * PAUSE_MS.perName;
      return { value, pauseMs: Math.max(costMs, value.left.length > 0 ? PAUSE_MS.largeTree : PAUSE_MS.min) };
    })?.value;
    this.#readings.sweep();
    if (findings === undefined || findings === this.#findings) return;
    this.#findings = findings;
    this.paths = [...new Set([...this.paths.filter((path) => recipes.has(path)), ...findings.paths])];
  }

  /** The folders to offer to the user: those that the search left, and those of `unopened` that it did not enter. */
  unsearched(unopened: readonly string[]): string[] {
    if (this.isLoading || this.coversTree) return [];
    const { left = [], entered } = this.#findings ?? {};
    return [...new Set([...left, ...unopened])].filter((path) => path !== '/' && !entered?.has(path));
  }

  close(): void {
    this.#readings.close();
  }
}
