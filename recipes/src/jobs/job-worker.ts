/**
 * A worker in one session: it joins the queue, supplies a `QueueConsumer` with jobs, and does its part of the
 * maintenance. It breaks only if its znode is gone. Its jobs' signals then fire, and another worker recovers the claims.
 */

import { type CuratorFramework, hasCode, type SessionId, type SessionScope } from 'zookeeper-client-ts';
import { bookkeeping, type RefusedTransaction } from 'zookeeper-client-ts/internal';
import { Reader } from '../requests/reader.ts';
import { OneShotWatches } from '../waiting/one-shot-watches.ts';
import { LONG_PAUSE, type Next, RecipeLoop, SLEEP } from '../waiting/recipe-loop.ts';
import type { JobPolicy } from '../work/job-policy.ts';
import type { Place, Supply, Take } from '../work/supply.ts';
import { Cancels } from './maintenance/cancels.ts';
import { Delays } from './maintenance/delays.ts';
import { Outages } from './maintenance/outages.ts';
import { Recovery } from './maintenance/recovery.ts';
import { Repair } from './maintenance/repair/repair.ts';
import { type Keep, Retention } from './maintenance/retention.ts';
import { maintenanceCommits } from './maintenance/scope.ts';
import { SeatsSweep } from './maintenance/seats-sweep.ts';
import { Room } from './quota/room.ts';
import { WorkerQuota } from './quota/worker-quota.ts';
import type { JobStore } from './store/job-store.ts';
import { JobLayout } from './store/layout.ts';
import { PartitionAssignment } from './worker/assignment/partition-assignment.ts';
import { Roster } from './worker/assignment/roster.ts';
import { Claimer } from './worker/claim/claimer.ts';
import { SetAside } from './worker/claim/set-aside.ts';
import { Lanes } from './worker/lanes.ts';
import { Rate } from './worker/limits/rate.ts';
import { Slots } from './worker/limits/slots.ts';
import { Membership } from './worker/membership.ts';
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
  readonly assignment: PartitionAssignment;
  readonly aside: SetAside;
  readonly rate: Rate;
  readonly slots: Slots;
  readonly quota: WorkerQuota;
  readonly repair: Repair;
  readonly claimer: Claimer<T, Result>;
}

/** Work that goes on in the background while the worker lives. */
interface Duty {
  step(): Promise<Next<never>>;
  close?(): void;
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
  readonly #loops: Readonly<Record<'assignment' | 'aside' | 'repair' | 'rate' | 'slots', RecipeLoop>>;
  readonly #keeperLoops: RecipeLoop[] = [];
  /** These promises never reject. */
  readonly #duties: Promise<unknown>[] = [];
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
    const newLoop = () => new RecipeLoop(client, store.path);
    this.#loops = { assignment: newLoop(), aside: newLoop(), repair: newLoop(), rate: newLoop(), slots: newLoop() };
  }

  prepare(): Promise<void> | undefined {
    if (this.#failure !== undefined) return Promise.reject(this.#failure.error);
    return this.#hasJoined || this.#absence.has(this.#store.path) ? undefined : this.#join();
  }

  takeNext(place: Place): Promise<Take<RunningJob<T, Result>>> | Next<never> {
    return this.#parts?.claimer.next(place) ?? SLEEP;
  }

  async close(): Promise<void> {
    this.#closing.abort();
    this.#absence.removeAll();
    this.#parts?.claimer.close();
    await Promise.all(this.#duties);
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
    this.#startDuties(this.#parts);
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
    const [client, sessionId, store, wake] = [this.#client, this.#sessionId, this.#store, this.#wakeConsumer];
    const { concurrency, policy, deadLetters } = this.#options;
    const { signal } = this.#closing;
    const membership = new Membership(client, sessionId, layout, this.#break);
    const lanes = new Lanes(client, membership, concurrency, { mend: this.#mend });
    const { time } = lanes.first.commits;
    const onStepDue = this.#loops.assignment.wake;
    const roster = new Roster(client, layout, membership.name, onStepDue);
    const assignment = new PartitionAssignment({
      client,
      layout,
      roster,
      time,
      concurrency,
      onTicket: wake,
      onStepDue,
    });
    // The step lists what is outdated, and then offers the tickets.
    const aside = new SetAside(client, layout, this.#loops.aside.wake, onStepDue);
    const limits = { client, layout, roster, time, mend: this.#mend, wake };
    const [rate, slots] = [new Rate(limits, this.#loops.rate.wake), new Slots(limits, this.#loops.slots.wake)];
    const room = Room.of(store);
    const onShed = () => this.#hurryRepair();
    const quota = new WorkerQuota({ client, layout, room, time, report: store.report, wake, onShed });
    const shared = { layout, membership, lanes, roster, assignment, aside, rate, slots, quota };
    const claimer = new Claimer<T, Result>({
      ...shared,
      tickets: assignment,
      client,
      sessionId,
      store,
      policy,
      concurrency,
      deadLetters,
      signal,
      wake,
      onStepDue,
      onDamage: () => this.#hurryRepair('a ticket had no job'),
    });
    return {
      ...shared,
      claimer,
      repair: new Repair({ client, store, room, layout, roster, signal }, this.#loops.repair.wake),
    };
  }

  #startDuties({ layout, roster, assignment, aside, repair, rate, slots, claimer }: Parts<T, Result>): void {
    const client = this.#client;
    // A folder is gone because the queue is being destroyed, or else a repair makes it again and says so.
    const report = (error: unknown) => (hasCode(error, 'NO_NODE') ? undefined : this.#store.report(error));
    const close = () => {
      roster.close();
      assignment.close();
    };
    this.#start(this.#loops.assignment, { step: () => this.#followQueue(roster, assignment), close }, (error) => {
      // Somebody has deleted the folder of workers, or the settings.
      if (hasCode(error, 'NO_NODE')) return this.#break();
      this.#failure = { error };
      this.#wakeConsumer();
    });
    this.#start(this.#loops.aside, aside, report);
    this.#start(this.#loops.repair, repair, report);
    this.#start(this.#loops.rate, rate, report);
    this.#start(this.#loops.slots, slots, report);
    const commits = maintenanceCommits(client, layout, this.#mend);
    const scope = { client, layout, roster, commits, signal: this.#closing.signal };
    const keep = (toDuty: (wake: () => void) => Duty) => {
      const loop = new RecipeLoop(client, layout.path);
      this.#keeperLoops.push(loop);
      this.#start(loop, toDuty(loop.wake), report);
    };
    keep((wake) => new Delays(scope, assignment, wake));
    keep(() => new Recovery(scope, this.#outages, (record) => this.#store.onOutcome(record, undefined)));
    keep((wake) => new Cancels(scope, (claim) => claimer.cancel(claim), wake));
    keep((wake) => new SeatsSweep(scope, wake));
    keep((wake) => new Retention(scope, this.#options.keep, wake));
  }

  #start(loop: RecipeLoop, duty: Duty, onRefusal: (error: unknown) => void): void {
    const running = loop.run(() => duty.step(), { signal: this.#closing.signal, onRefusal, afterRefusal: LONG_PAUSE });
    // It ends only with the worker or its session.
    this.#duties.push(running.catch(() => duty.close?.()));
  }

  async #followQueue(roster: Roster, assignment: PartitionAssignment): Promise<Next<never>> {
    if (roster.isOutdated) {
      await roster.refresh(this.#store.report);
      for (const loop of [...this.#keeperLoops, this.#loops.repair]) loop.wake();
    }
    if (roster.rank >= 0) return await assignment.step();
    this.#break();
    return SLEEP;
  }

  /** Resolves to whether the transaction may be sent again at once. */
  readonly #mend = (refusal: RefusedTransaction): Promise<boolean> => {
    const { layout, quota } = this.#parts as Parts<T, Result>;
    return refusal.code === 'NO_NODE' ? this.#store.restoreFolderOf(refusal.op, layout) : quota.makeRoom(refusal);
  };

  #hurryRepair(evidence?: string): void {
    this.#parts?.repair.hurry(evidence);
    this.#loops.repair.wake();
  }
}
