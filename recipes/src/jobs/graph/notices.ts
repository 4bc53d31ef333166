/**
 * Does the work that transactions leave behind in notices. The end of an input concerns any number of jobs, and a job has
 * up to 10,000 inputs, so one transaction can't do it.
 *
 * The client that has posted a notice follows it at once. If that client dies, a worker does: see `maintenance/notice-sweep.ts`.
 *
 * What must always hold:
 * - A notice is deleted last. Each step before may be repeated, also by two clients at once.
 * - Whoever deletes a countdown's child reads the countdown afterwards. So of two last inputs, at least one sees it empty.
 */
import { type CuratorFramework, hasCode } from 'zookeeper-client-ts';
import { getOrCreate, isOutage, isSessionOver } from 'zookeeper-client-ts/internal';
import { toGroups } from '../../requests/batches.ts';
import { LocalSemaphore } from '../../waiting/local-semaphore.ts';
import { pauseWhileOpen } from '../../waiting/pause.ts';
import type { ServerTime } from '../../work/server-time.ts';
import { decodeOwner, type Edge, GraphPaths, type Notice, type PostedNotice } from '../store/graph.ts';
import { deleteAll, dropCountdown, dropOutputs } from '../store/graph-clean-up.ts';
import { type GraphRequests, sharedRequests } from '../store/graph-requests.ts';
import type { JobStore } from '../store/job-store.ts';
import { JobLayout } from '../store/layout.ts';
import { decodeRecord } from '../store/record.ts';
import { decodeSettings, hasTenants, NO_LIMITS } from '../store/settings.ts';
import { Commits, stampOf, unmarked } from '../transaction/commits.ts';
import { addEdges } from './add-edges.ts';
import { type Advance, type Dependent, detach, failAtEdge, failWithoutEdge, makeDue } from './advance.ts';

type Store = Pick<JobStore<unknown>, 'path' | 'report' | 'onOutcome'>;

interface End extends PostedNotice {
  readonly notice: Extract<Notice, { outputs: unknown }>;
}

const JOBS_AT_ONCE = 128;
const ENDS_MAX = 256;
const EDGES_MAX = 1_024;
/** While jobs wait for more inputs than these, ends gather for a moment. Otherwise each would cost two more transactions. */
const FAR_INPUTS = 32;
const GATHER_MS = 15;

export class Notices {
  readonly #store: Store;
  readonly #requests: GraphRequests;
  readonly #commits: Commits;
  readonly #jobs = new LocalSemaphore(JOBS_AT_ONCE);
  /** By the path of the notice. They never reject. */
  readonly #following = new Map<string, Promise<void>>();
  /** The ends that share the next requests. */
  #next: { readonly ends: End[]; readonly delivered: Promise<void> } | undefined;
  #delivering: Promise<void> = Promise.resolve();
  /** The fewest inputs for which a job of the last delivery still waits. */
  #leastLeft = 0;
  /** Ends the pause in which ends gather. */
  #gathering: AbortController | undefined;

  constructor(client: CuratorFramework, store: Store, time?: ServerTime) {
    this.#store = store;
    this.#commits = new Commits(client, unmarked(client, store.path), { time, onNotices: this.follow });
    this.#requests = sharedRequests(client, this.#commits, [stampOf(store.path)]);
  }

  /** Resolves when they were followed, or left to the workers. It does not wait for the notices that this posts. Never rejects. */
  readonly follow = async (notices: readonly PostedNotice[]): Promise<void> => {
    const following = notices.map((posted) =>
      getOrCreate(this.#following, posted.path, () =>
        this.#follow(posted).finally(() => this.#following.delete(posted.path)),
      ),
    );
    await Promise.all(following);
  };

  get isBusy(): boolean {
    return this.#following.size > 0;
  }

  /** Resolves when no notice is being followed. */
  async drained(): Promise<void> {
    while (this.#following.size > 0) await Promise.all(this.#following.values());
    await this.#commits.drained();
  }

  async #follow({ queue, path, notice, copies = [] }: PostedNotice): Promise<void> {
    if ('outputs' in notice) return await this.#enqueue({ queue, path, notice });
    await this.#jobs.acquire();
    try {
      const own = notice.queue === undefined ? queue : new GraphPaths(queue).queueOf(notice.queue);
      if (own !== undefined) await this.#attend(own, notice.id, notice.countdown);
      await deleteAll(this.#requests, [path, ...copies]);
    } catch (error) {
      this.#report(error);
    } finally {
      this.#jobs.release();
    }
  }

  async #attend(queue: string, id: string, named: string | undefined): Promise<void> {
    const { reader } = this.#requests;
    const znode = named === undefined ? await reader.data(JobLayout.recordIn(queue, id)) : undefined;
    const countdown = named ?? (znode && decodeRecord(znode.data)?.countdown);
    if (countdown === undefined) return;
    const seen = await addEdges(this.#requests, queue, id, countdown);
    if (seen === undefined) return await dropCountdown(this.#requests, queue, countdown);
    const { layout, record, failure } = seen;
    const { serial, kib, key, isDependent } = record.ticket;
    if (!isDependent) return;
    const dependent = { layout, id, kib, countdown };
    if (failure !== undefined) return await this.#advance(dependent, failWithoutEdge(dependent, serial, failure));
    const [owner, settings] = await Promise.all([
      reader.data(layout.graph.countdownOf(countdown)),
      key === undefined ? undefined : reader.data(layout.settings),
    ]);
    if (owner?.stat.numChildren === 0) await this.#advance(dependent, makeDue(dependent));
    else if (hasTenants((settings && decodeSettings(settings.data.toString())?.limits) ?? NO_LIMITS))
      await this.#advance(dependent, detach(dependent));
  }

  #enqueue(end: End): Promise<void> {
    if (this.#next === undefined || this.#next.ends.length === ENDS_MAX) {
      const ends: End[] = [];
      this.#delivering = this.#delivering.then(async () => {
        if (this.#leastLeft - countOf(ends) > FAR_INPUTS) {
          this.#gathering = new AbortController();
          await pauseWhileOpen(this.#requests.client, GATHER_MS, this.#gathering.signal);
        }
        if (this.#next?.ends === ends) this.#next = undefined;
        await this.#deliverOrReport(ends);
      });
      this.#next = { ends, delivered: this.#delivering };
    }
    this.#next.ends.push(end);
    if (countOf(this.#next.ends) >= this.#leastLeft) this.#gathering?.abort();
    return this.#next.delivered;
  }

  /** An end that is refused must not hold up the others. */
  async #deliverOrReport(ends: readonly End[]): Promise<void> {
    try {
      await this.#deliver(ends);
    } catch (error) {
      if (ends.length === 1 || isLeftToWorkers(error)) return this.#report(error);
      for (const end of ends) await this.#deliverOrReport([end]);
    }
  }

  async #deliver(ends: readonly End[]): Promise<void> {
    const ended = ends.flatMap(({ queue, notice }) => notice.outputs.map((output) => ({ ...notice, queue, output })));
    const listing = ended.map(async ({ queue, output, failure }) => {
      const paths = new GraphPaths(queue);
      const edges = (await this.#requests.reader.children(paths.outputOf(output))).flatMap((name) => {
        const edge = paths.readEdge(name);
        return edge === undefined ? [] : { ...edge, path: `${paths.outputOf(output)}/${name}`, failure };
      });
      return { queue, output, edges, isNeeded: failure === undefined && edges.length > 0 };
    });
    const outputs = await Promise.all(listing);
    const left: number[] = [];
    for (const edges of toGroups(
      outputs.flatMap(({ edges }) => edges),
      EDGES_MAX,
    )) {
      const layouts = new Map<string, Promise<JobLayout | undefined>>();
      const done = edges.filter(({ failure }) => failure === undefined);
      await deleteAll(
        this.#requests,
        done.map(({ queue, countdown, index }) => `${new GraphPaths(queue).countdownOf(countdown)}/${index}`),
      );
      const opening = [...new Map(done.map((edge) => [edge.countdown, edge])).values()].map(async (edge) => {
        const dependent = await this.#readCountdown(edge, layouts);
        left.push(dependent?.left ?? 0);
        if (dependent?.left === 0) await this.#advance(dependent, makeDue(dependent));
      });
      const failing = edges.map(async ({ path, failure, ...edge }) => {
        if (failure === undefined) return;
        const dependent = await this.#readCountdown(edge, layouts);
        await (dependent
          ? this.#advance(dependent, failAtEdge(dependent, path, failure))
          : deleteAll(this.#requests, [path]));
      });
      for (const each of await Promise.allSettled([...opening, ...failing]))
        if (each.status === 'rejected') throw each.reason;
    }
    this.#leastLeft = left.reduce((least, each) => Math.min(least, each), left[0] ?? 0);
    await dropOutputs(
      this.#requests,
      outputs.filter(({ isNeeded }) => !isNeeded),
    );
    await deleteAll(
      this.#requests,
      ends.map(({ path }) => path),
    );
  }

  /** Undefined if the countdown or its queue is gone. */
  async #readCountdown(
    { queue, countdown }: Edge,
    layouts: Map<string, Promise<JobLayout | undefined>>,
  ): Promise<(Dependent & { readonly left: number }) | undefined> {
    const [znode, layout] = await Promise.all([
      this.#requests.reader.data(new GraphPaths(queue).countdownOf(countdown)),
      getOrCreate(layouts, queue, () => JobLayout.read(this.#requests.reader, queue)),
    ]);
    return znode && layout && { ...decodeOwner(znode.data), layout, countdown, left: znode.stat.numChildren };
  }

  async #advance({ layout }: Dependent, change: Advance): Promise<void> {
    const failed = await this.#commits.commit(change);
    if (failed !== undefined && layout.path === this.#store.path) this.#store.onOutcome(failed, undefined);
  }

  #report(error: unknown): void {
    if (!isLeftToWorkers(error)) this.#store.report(error);
  }
}

const countOf = (ends: readonly End[]): number => ends.reduce((sum, { notice }) => sum + notice.outputs.length, 0);

/** The notice stays, and this is no news. A folder is missing while its queue is destroyed, or until a worker repairs it. */
const isLeftToWorkers = (error: unknown): boolean =>
  isOutage(error) || isSessionOver(error) || hasCode(error, 'CLIENT_CLOSED', 'NO_NODE');
