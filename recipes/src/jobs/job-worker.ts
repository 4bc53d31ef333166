/**
 * A worker in one session: it joins the queue, supplies a `QueueConsumer` with jobs, and does its part of the
 * maintenance. It breaks only if its znode is gone. Its jobs' signals then fire, and another worker recovers the claims.
 */

import { type CuratorFramework, hasCode, type SessionId, type SessionScope } from 'zookeeper-client-ts';
import { bookkeeping, type RefusedTransaction } from 'zookeeper-client-ts/internal';
import { Reader } from '../requests/reader.ts';
import { OneShotWatches } from '../waiting/one-shot-watches.ts';
import { type Next, SLEEP } from '../waiting/recipe-loop.ts';
import type { JobPolicy } from '../work/job-policy.ts';
import type { Place, Supply, Take } from '../work/supply.ts';
import { Maintenance } from './maintenance/maintenance.ts';
import { Outages } from './maintenance/outages.ts';
import { TaskRunner } from './maintenance/task-runner.ts';
import { Room } from './quota/room.ts';
import { WorkerQuota } from './quota/worker-quota.ts';
import type { JobStore } from './store/job-store.ts';
import type { Keep } from './store/keep.ts';
import { JobLayout } from './store/layout.ts';
import { Roster } from './worker/assignment/roster.ts';
import { Claimer } from './worker/claim/claimer.ts';
import { SetAside } from './worker/claim/set-aside.ts';
import { Lanes } from './worker/lanes.ts';
import { Rate } from './worker/limits/rate.ts';
import { SavedStarts } from './worker/limits/saved-starts.ts';
import { Slots } from './worker/limits/slots.ts';
import { Membership } from './worker/membership.ts';
import { Changeover } from './worker/offers/changeover.ts';
import type { RunningJob } from './worker/running-job.ts';

export interface WorkerOptions<T> {
  readonly store: JobStore<T>;
  readonly policy: JobPolicy;
  readonly deadLetters: JobStore<never> | undefined;
  readonly concurrency: number;
  readonly keep: Readonly<Record<'done' | 'failed', Keep>>;
}

/** What a worker has once it knows the queue's layout. */
interface Parts<T, Result> {
  readonly layout: JobLayout;
  readonly membership: Membership;
  readonly lanes: Lanes;
  readonly roster: Roster;
  readonly tickets: Changeover;
  readonly aside: SetAside;
  readonly rate: Rate;
  readonly slots: Slots;
  readonly quota: WorkerQuota;
  readonly maintenance: Maintenance;
  readonly claimer: Claimer<T, Result>;
}

export class JobWorker<T, Result> implements Supply<RunningJob<T, Result>> {
  isBroken = false;
  readonly #client: CuratorFramework;
  readonly #sessionId: SessionId;
  readonly #store: JobStore<T>;
  readonly #options: WorkerOptions<T>;
  readonly #wakeConsumer: () => void;
  readonly #outages: Outages;
  readonly #closing = new AbortController();
  /** Set on the queue's path while there is no queue. */
  readonly #absence: OneShotWatches;
  /** What claiming needs done in the background. */
  readonly #tasks: TaskRunner<'tickets' | 'aside' | 'rate' | 'slots'>;
  #parts: Parts<T, Result> | undefined;
  #hasJoined = false;
  /** The server has refused what every claim needs. */
  #failure: { readonly error: unknown } | undefined;

  constructor({ client, sessionId }: SessionScope<CuratorFramework>, wake: () => void, options: WorkerOptions<T>) {
    const { store } = options;
    this.#client = bookkeeping(client);
    this.#sessionId = sessionId;
    this.#store = store;
    this.#options = options;
    this.#wakeConsumer = wake;
    this.#outages = Outages.of(store.client);
    this.#absence = new OneShotWatches(this.#client, wake);
    this.#tasks = new TaskRunner(client, store.path, this.#closing.signal);
  }

  prepare(): Promise<void> | undefined {
    if (this.#failure !== undefined) return Promise.reject(this.#failure.error);
    return this.#hasJoined || this.#absence.has(this.#store.path) ? undefined : this.#join();
  }

  takeNext(place: Place, room: number): Promise<Take<RunningJob<T, Result>>> | Next<never> {
    return this.#parts?.claimer.next(place, room) ?? SLEEP;
  }

  onStop(): void {
    this.#parts?.tickets.rest();
  }

  async close(): Promise<void> {
    this.#closing.abort();
    this.#absence.removeAll();
    this.#parts?.claimer.close();
    await Promise.all([this.#tasks.whenClosed(), this.#parts?.maintenance.whenClosed()]);
    await this.#parts?.lanes.drained();
    await this.#parts?.membership.leave().catch(this.#store.report);
  }

  readonly #break = (): void => {
    this.isBroken = true;
    this.#parts?.claimer.onLost();
    this.#wakeConsumer();
  };

  async #join(): Promise<void> {
    const found = this.#parts?.layout ?? (await this.#findQueue());
    if (found === undefined) return;
    this.#parts ??= this.#assemble(found);
    const { membership, lanes, quota } = this.#parts;
    try {
      await membership.join();
    } catch (error) {
      if (hasCode(error, 'NO_NODE')) return this.#break();
      if (await quota.onJoinRefused(error)) return;
      throw error;
    }
    // The queue may have been made anew since it was read. From now on that takes the worker's znode with it.
    const [now] = await Promise.all([
      JobLayout.read(new Reader(this.#client), found.path),
      lanes.first.commits.readTime(),
    ]);
    if (now?.partitions !== found.partitions) return this.#break();
    this.#hasJoined = true;
    this.#startTasks(this.#parts);
  }

  /** Workers don't bring a queue back that somebody has dropped. They wait for its next job. */
  async #findQueue(): Promise<JobLayout | undefined> {
    const store = this.#store;
    const { path } = store;
    const layout = await (store.layout === undefined ? store.open() : store.readAndRestore());
    if (layout !== undefined) return layout;
    await this.#absence.read(path, (watcher) => this.#client.checkExists(path, { watcher }));
    // A read that another caller has begun may be older than the watch.
    const since = (await store.readAndRestore()) ?? (await store.readAndRestore());
    if (since !== undefined) this.#absence.removeAll();
    return since;
  }

  #assemble(layout: JobLayout): Parts<T, Result> {
    const [client, sessionId, wake, mend] = [this.#client, this.#sessionId, this.#wakeConsumer, this.#mend];
    const { store } = this.#options;
    const membership = new Membership(client, sessionId, layout, this.#break);
    const lanes = new Lanes(client, membership, this.#options.concurrency, { mend });
    const { time } = lanes.first.commits;
    const onStepDue = this.#tasks.wakerOf('tickets');
    const roster = new Roster(client, layout, membership.name, onStepDue);
    const { signal } = this.#closing;
    const scope = { ...this.#options, client, layout, roster, time, room: Room.of(store), signal, mend, wake };
    const parts = {
      membership,
      lanes,
      aside: new SetAside(client, layout, this.#tasks.wakerOf('aside'), onStepDue),
      rate: new Rate(scope, this.#tasks.wakerOf('rate')),
      saved: new SavedStarts(scope),
      slots: new Slots(scope, this.#tasks.wakerOf('slots')),
      quota: new WorkerQuota({ ...scope, report: store.report, onShed: (): void => maintenance.hurryRepair() }),
    };
    const tickets = new Changeover({ ...scope, aside: parts.aside, onTicket: wake, onStepDue });
    const onDamage = (): void => maintenance.hurryRepair('a ticket had no job');
    const claimer = new Claimer<T, Result>({ ...scope, ...parts, sessionId, tickets, onStepDue, onDamage });
    const cancel = (claimPath: string) => claimer.cancel(claimPath);
    const maintenance = new Maintenance({ ...scope, outages: this.#outages, standby: tickets, cancel });
    return { ...parts, layout, roster, tickets, claimer, maintenance };
  }

  #startTasks(parts: Parts<T, Result>): void {
    const { roster, tickets, aside, rate, slots, maintenance } = parts;
    const close = () => {
      roster.close();
      tickets.close();
    };
    this.#tasks.start({ tickets: { step: () => this.#followQueue(parts), close } }, (error) => {
      // Somebody has deleted the folder of workers, or the settings.
      if (hasCode(error, 'NO_NODE')) return this.#break();
      this.#failure = { error };
      this.#wakeConsumer();
    });
    // A folder is gone because the queue is being destroyed, or else a repair makes it again and says so.
    const report = (error: unknown) => (hasCode(error, 'NO_NODE') ? undefined : this.#store.report(error));
    this.#tasks.start({ aside, rate, slots }, report);
    maintenance.start(report);
  }

  async #followQueue({ roster, tickets, maintenance }: Parts<T, Result>): Promise<Next<never>> {
    if (roster.isOutdated) {
      await roster.refresh(this.#store);
      maintenance.onRosterChange();
    }
    if (roster.rank >= 0) return await tickets.step();
    this.#break();
    return SLEEP;
  }

  /** Resolves to whether the transaction may be sent again at once. */
  readonly #mend = (refusal: RefusedTransaction): Promise<boolean> => {
    const { layout, quota } = this.#parts as Parts<T, Result>;
    return refusal.code === 'NO_NODE' ? this.#store.restoreFolderOf(refusal.op, layout) : quota.makeRoom(refusal);
  };
}
