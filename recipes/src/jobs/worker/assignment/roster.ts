/**
 * The workers of a queue, and its settings. It says who should do what, and is only a hint for that: each claim has the
 * server check the {@link Roster.gate}.
 *
 * With offers, only the workers in front follow the list. Each other one watches as many workers before it, so a deployment
 * costs the same in any fleet.
 *
 * What must always hold: a worker learns that it is in front, because one of those that it watches must have left.
 */

import { type CuratorFramework, hasCode, type TransactionOp } from 'zookeeper-client-ts';
import { RecipeStateError } from '../../../lifecycle/recipe-state.ts';
import { listExisting } from '../../../requests/listing.ts';
import { OneShotWatches } from '../../../waiting/one-shot-watches.ts';
import type { JobStore } from '../../store/job-store.ts';
import { type JobLayout, unchangedOp } from '../../store/layout.ts';
import { noteObeyed } from '../../store/lifted-limits.ts';
import { decodeSettings, hasTenants, type JobLimits, NO_LIMITS } from '../../store/settings.ts';

type Store = Pick<JobStore<unknown>, 'client' | 'path' | 'report'>;

/** Those that do the maintenance, and the next ones, which stand by. */
const FRONT = 5;

export class Roster {
  /** Whether {@link workers} and {@link rank} must stay fresh behind the front too. */
  needsAll = false;
  /** Our own name. */
  readonly worker: string;
  /** Sorted. Each read makes a new array. */
  workers: readonly string[] = [];
  /** Our place among them. -1 if our znode is gone, and before the first read. */
  rank = -1;
  isPaused = true;
  /** Whether the queue has layout 2. */
  isExtended: boolean;
  limits: JobLimits = NO_LIMITS;
  /** Whether keys have no order, or once had none. A job whose ticket has no key may then have to join a line. */
  hadTenants = false;
  /** The server refuses it unless the pause and the limits are as we know them. Other settings have another object. */
  gate: TransactionOp;
  readonly #client: CuratorFramework;
  readonly #layout: JobLayout;
  readonly #watches: OneShotWatches;
  readonly #onOutdated: () => void;
  /** Behind the front: the znodes that are watched in place of the list, our own included. */
  #sentries: string[] = [];

  constructor(client: CuratorFramework, layout: JobLayout, worker: string, onOutdated: () => void) {
    this.#client = client;
    this.#layout = layout;
    this.worker = worker;
    this.isExtended = layout.version > 1;
    this.gate = { kind: 'check', path: layout.active };
    this.#onOutdated = onOutdated;
    this.#watches = new OneShotWatches(client, onOutdated);
  }

  get isOutdated(): boolean {
    return this.#needsList || !this.#watches.has(this.#gatePath);
  }

  get hasTenants(): boolean {
    return hasTenants(this.limits);
  }

  get isInFront(): boolean {
    return this.rank < FRONT;
  }

  /** Reads what has changed. */
  async refresh(store: Store): Promise<void> {
    const { active, settings } = this.#layout;
    const client = this.#client;
    const watches = this.#watches;
    if (this.#needsList) await this.#readWorkers();
    if (!this.isExtended && !watches.has(active))
      await watches.read(active, async (watcher) => {
        this.isPaused = (await client.checkExists(active, { watcher })) === undefined;
        this.isExtended = this.isPaused && (await client.checkExists(settings)) !== undefined;
        if (!this.isPaused) noteObeyed(store, NO_LIMITS);
      });
    if (this.isExtended && !watches.has(settings)) await this.#readSettings(store);
  }

  /** The server has refused to start a job. */
  onGateRefused(): void {
    this.isPaused = true;
    this.#watches.doubt(this.#gatePath);
    this.#onOutdated();
  }

  close(): void {
    this.#watches.removeAll();
  }

  get #needsList(): boolean {
    const watches = this.#watches;
    if (watches.has(this.#layout.workers)) return false;
    return this.needsAll || this.#sentries.length === 0 || !this.#sentries.every((path) => watches.has(path));
  }

  async #readWorkers(): Promise<void> {
    const { workers } = this.#layout;
    const watched = this.#sentries.filter((path) => this.#watches.has(path));
    this.#sentries = [];
    const mayBeBehind = this.rank < 0 ? await this.#client.zookeeper.hasOffers() : !this.isInFront;
    if (mayBeBehind && !this.needsAll) {
      this.#setWorkers((await listExisting(this.#client, workers, {})).children);
      if (!this.isInFront && (await this.#postSentries(watched))) return;
    }
    this.#setWorkers(await this.#watches.children(workers));
  }

  #setWorkers(names: string[]): void {
    this.workers = names.sort();
    this.rank = names.indexOf(this.worker);
  }

  /** A watch on its children reports the end of a znode, but no write. False if one can't be watched. */
  async #postSentries(watched: readonly string[]): Promise<boolean> {
    const nearest = this.workers.slice(this.rank - FRONT, this.rank + 1).reverse();
    const sentries = [...new Set([...watched, ...nearest.map((name) => `${this.#layout.workers}/${name}`)])].slice(
      0,
      FRONT + 1,
    );
    try {
      await Promise.all(sentries.map((path) => this.#watches.has(path) || this.#watches.children(path)));
    } catch (error) {
      if (hasCode(error, 'NO_NODE', 'NO_AUTH')) return false;
      throw error;
    }
    this.#sentries = sentries;
    return true;
  }

  get #gatePath(): string {
    return this.isExtended ? this.#layout.settings : this.#layout.active;
  }

  async #readSettings(store: Store): Promise<void> {
    const layout = this.#layout;
    const path = layout.settings;
    const [{ data, stat }, seats] = await this.#watches.read(path, (watcher) =>
      Promise.all([
        this.#client.getData(path, { watcher, decompressed: false }),
        this.#client.checkExists(layout.seats),
      ]),
    );
    const text = data.toString();
    const settings = decodeSettings(text);
    this.isPaused = settings?.isPaused ?? true;
    const limits = settings?.limits ?? NO_LIMITS;
    // Jobs may still have the seats of a limit that was lifted. The holders of their keys must count them.
    this.limits = seats?.numChildren ? { ...limits, perKey: { concurrency: 1, ...limits.perKey } } : limits;
    this.hadTenants = this.hasTenants || Boolean(seats?.dataLength);
    this.gate = unchangedOp(path, stat.version, text);
    layout.limits = this.limits;
    const problem = `${path} holds no settings of a job queue, so no job starts`;
    if (settings !== undefined) noteObeyed(store, limits);
    else store.report(new RecipeStateError(`${problem}: call configure() to set them anew`, { path }));
  }
}
