/**
 * Turns tickets into running jobs, and ends their runs.
 *
 * What must always hold:
 * - Every claim of the worker has an owner in this process, which ends it, or at last puts the job back.
 * - A job's trouble stays with that job: it fails, or is set aside. The other jobs go on.
 */

import type { CuratorFramework, SessionId, Zxid } from 'zookeeper-client-ts';
import { ChurnMap, isOutage, isSessionOver } from 'zookeeper-client-ts/internal';
import type { Ownership } from '../../../ownership/ownership.ts';
import { Reader } from '../../../requests/reader.ts';
import { DeserializationError, deserialize } from '../../../serializer/serializer.ts';
import { GrowingPause } from '../../../waiting/growing-pause.ts';
import { pauseWhileOpen } from '../../../waiting/pause.ts';
import { type Next, SLEEP } from '../../../waiting/recipe-loop.ts';
import { TooManyCrashesError } from '../../../work/failure-policy.ts';
import { type JobPolicy, policyOf } from '../../../work/job-policy.ts';
import { toFailure } from '../../../work/stored-failure.ts';
import type { NotTaken, Place, Take } from '../../../work/supply.ts';
import type { WorkerQuota } from '../../quota/worker-quota.ts';
import type { JobStore } from '../../store/job-store.ts';
import type { JobLayout } from '../../store/layout.ts';
import type { Claim } from '../../store/locate.ts';
import type { JobRecord } from '../../store/record.ts';
import { scheduleOfTicket } from '../../store/stored-schedule.ts';
import { readTicket, type Ticket } from '../../store/ticket.ts';
import type { Roster } from '../assignment/roster.ts';
import { ClaimWriter } from '../claim-writer.ts';
import { toDeadLetter } from '../dead-letters.ts';
import { type Admission, WorkerIsolation } from '../isolation/worker-isolation.ts';
import type { Lanes } from '../lanes.ts';
import type { Demand, Rate } from '../limits/rate.ts';
import type { SavedStarts } from '../limits/saved-starts.ts';
import type { Slots } from '../limits/slots.ts';
import type { Membership } from '../membership.ts';
import type { Outcome, Run } from '../run-end.ts';
import { type AttemptScope, type Content, RunningJob } from '../running-job.ts';
import type { Picked, TicketSource } from '../ticket-source.ts';
import { ClaimChange, type ReadJob } from './claim-change.ts';
import type { SetAside } from './set-aside.ts';

export interface ClaimerScope<T> {
  /** For bookkeeping, and bound to the worker's session. */
  readonly client: CuratorFramework;
  readonly sessionId: SessionId;
  readonly store: JobStore<T>;
  readonly policy: JobPolicy;
  readonly concurrency: number;
  readonly deadLetters: JobStore<never> | undefined;
  readonly layout: JobLayout;
  readonly membership: Membership;
  readonly lanes: Lanes;
  readonly roster: Roster;
  readonly tickets: TicketSource;
  readonly aside: SetAside;
  readonly rate: Rate;
  readonly saved: SavedStarts;
  readonly slots: Slots;
  readonly quota: WorkerQuota;
  /** Fires when the worker ends. */
  readonly signal: AbortSignal;
  /** {@link Claimer.next} may have a job. */
  readonly wake: () => void;
  /** The background task of the ticket source has work. */
  readonly onStepDue: () => void;
  /** A ticket had no record, so other znodes may be missing too. */
  readonly onDamage: () => void;
}

const NOT_TAKEN: NotTaken = { kind: 'deleted' };
const MISSED_MAX = 256;
/** Two misses of one job within this time are no chance. */
const MISSED_MS = 1_000;
const never = (): boolean => false;

export class Claimer<T, Result> implements AttemptScope<T> {
  readonly client: CuratorFramework;
  readonly sessionId: SessionId;
  readonly store: JobStore<T>;
  readonly policy: JobPolicy;
  readonly #scope: ClaimerScope<T>;
  readonly #reader: Reader;
  readonly #label: string;
  readonly #isolation: WorkerIsolation;
  /** The attempts that have not ended. */
  readonly #running = new ChurnMap<RunningJob<T, Result>, Ownership>();
  /** The latest of them for each claim's path. */
  readonly #byClaim = new ChurnMap<string, RunningJob<T, Result>>();
  /** By the job's id: the last ticket that was gone when we came for it. */
  readonly #missed = new Map<string, { readonly serial: string; readonly at: number }>();
  #isLost = false;

  constructor(scope: ClaimerScope<T>) {
    const { client } = scope;
    this.client = client;
    this.sessionId = scope.sessionId;
    this.store = scope.store;
    this.policy = scope.policy;
    this.#scope = scope;
    this.#reader = new Reader(client);
    this.#label = Buffer.from(client.lockData).toString().slice(0, 200);
    this.#isolation = new WorkerIsolation(client.clock, scope.policy.maxCrashes, scope.wake);
  }

  next(place: Place, room: number): Promise<Take<RunningJob<T, Result>>> | Next<never> {
    const { roster, tickets, rate, saved, slots, quota } = this.#scope;
    const isolation = this.#isolation;
    if (roster.isPaused || isolation.suspect?.isGone) isolation.withdraw();
    if (roster.isPaused) return SLEEP;
    const picked = quota.wait() ?? isolation.suspect ?? this.#pick(room);
    if ('kind' in picked) return picked;
    const held = slots.wait() ?? saved.wait() ?? rate.wait(this.#demand);
    if (held !== undefined) {
      if (picked !== isolation.suspect) tickets.holdBack(picked);
      return held;
    }
    const ticket = picked.ticket ?? (readTicket(picked.name) as Ticket);
    return isolation.waitFor(picked, ticket) ?? this.#claim(picked, ticket, place);
  }

  end(run: Run, outcome: Outcome, mayWait: () => boolean): Promise<JobRecord | undefined> {
    run.writer.stop();
    const stored = this.#store(run, outcome, mayWait);
    run.leave(stored);
    const tell = (record: JobRecord | undefined) => {
      // A cancelled job that was replaced has no end.
      if (record && (record.end || !record.isCancelled)) this.store.onOutcome(record, Object(outcome).thrown);
    };
    // The caller receives the error.
    this.#scope.slots.onOutcome(stored.then(tell, () => undefined));
    return stored;
  }

  /** Fires the signal of the job that runs under this claim. False if there is none. */
  cancel(claimPath: string): boolean {
    const running = this.#byClaim.get(claimPath);
    running?.onCancelled();
    return running !== undefined;
  }

  async setAside(run: Run, error: unknown): Promise<void> {
    run.leave();
    if (isOver(error)) return;
    this.#scope.aside.add(run.claim.ticket);
    await this.#putBack(run, new GrowingPause());
  }

  /** The worker's znode is gone, so other workers may recover its jobs. */
  onLost(): void {
    this.#isLost = true;
    for (const held of [...this.#running.values()]) held.end('NODE_DELETED');
  }

  close(): void {
    this.#isolation.withdraw();
    if (this.store.client.lifecycle === 'STOPPED') for (const held of [...this.#running.values()]) void held.release();
  }

  readonly #demand = (): Demand => {
    const { tickets, concurrency, lanes } = this.#scope;
    return { backlog: tickets.backlog, room: Math.max(concurrency - this.#running.size - lanes.first.claims, 1) };
  };

  /** A dead letter that can't be added must not make its job run again. */
  #store(run: Run, outcome: Outcome, mayWait: () => boolean): Promise<JobRecord | undefined> {
    const { deadLetters, quota } = this.#scope;
    const { record } = run;
    const store = (stored: Outcome) => quota.storeOutcome(run, stored, mayWait);
    if (outcome.kind !== 'failed' || deadLetters === undefined || record === undefined) return store(outcome);
    const withLetter = async () =>
      await store({ ...outcome, followUps: [toDeadLetter(this.store, deadLetters, record, outcome.error)] });
    return withLetter().catch((error: unknown) => {
      if (isOver(error)) throw error;
      this.store.report(error, record.ticket.id);
      return store(outcome);
    });
  }

  #pick(room: number): Picked | Next<never> {
    const { tickets, aside } = this.#scope;
    for (;;) {
      const picked = tickets.next(room);
      if ('kind' in picked || !aside.keeps(picked)) return picked;
    }
  }

  async #claim(picked: Picked, ticket: Ticket, place: Place): Promise<Take<RunningJob<T, Result>>> {
    const { layout, membership, lanes, roster, rate, saved, slots, quota } = this.#scope;
    // In this order, because a start that is counted is used up.
    const permits = [slots.begin(), saved.begin()].filter((permit) => permit !== undefined);
    // A claim must share the transaction of the outcome whose slot it gets, and two lanes would be rivals.
    const lane = permits.length === 0 ? lanes.choose() : lanes.first;
    const { commits } = lane;
    const planned: Claim = { path: layout.claimOf(membership.name, ticket), worker: membership.name, ticket };
    const admission = this.#isolation.admit(ticket, () => writer.share());
    const change = new ClaimChange(layout, roster, picked, planned, permits);
    change.isShared = admission.isShared;
    change.hasRoom = quota.hasRoom;
    const writer: ClaimWriter = new ClaimWriter(this.client.clock, commits, change, change.isShared);
    const start = rate.use();
    const { stateChanges } = this.client;
    let isClaimed = false;
    lane.claims++;
    try {
      const earlier = this.#byClaim.get(planned.path);
      if (earlier !== undefined && !(await this.#reader.has(planned.path))) earlier.onSuperseded();
      isClaimed = await commits.commit(change);
      picked.isGone ||= change.isPostponed;
    } catch (error) {
      this.#onClaimRefused(change, ticket, error);
    } finally {
      lane.claims--;
      if (isClaimed) picked.folder.forget(picked);
      else picked.folder.putBack(picked);
      if (!isClaimed) admission.leave();
      if (!isClaimed && start !== undefined) rate.giveBack(start);
      if (picked.folder.needsList) this.#scope.onStepDue();
    }
    if (!isClaimed) return picked.isGone ? await this.#onMissed(ticket) : NOT_TAKEN;
    this.#missed.delete(ticket.id);
    quota.onClaimed();
    const token = lane.sender.zxid;
    const run: Run = {
      layout,
      claim: change.claim,
      isSuperseded: false,
      commits,
      writer,
      startedAt: lane.sender.time,
      record: undefined,
      version: undefined,
      worker: this.#label,
      leave: admission.leave,
    };
    let read: ReadJob;
    try {
      read = await change.read(this.#reader, this.client.stateChanges !== stateChanges);
    } catch (error) {
      return this.#refuse(run, error);
    }
    const waiting = lanes.inTurn(lane);
    if (waiting !== undefined) await waiting;
    run.record = read.record;
    run.version = read.znode?.stat.version;
    return this.#begin(run, read, token, admission, place);
  }

  /** A job that is replaced more quickly than a worker can take it would never run. */
  async #onMissed({ id, serial }: Ticket): Promise<NotTaken> {
    if (id === serial) return NOT_TAKEN;
    const now = this.client.clock.now();
    const before = this.#missed.get(id);
    if (this.#missed.size === MISSED_MAX) this.#missed.clear();
    this.#missed.set(id, { serial, at: now });
    const { lanes, layout } = this.#scope;
    if (before !== undefined && before.serial !== serial && now < before.at + MISSED_MS)
      await lanes.first.commits.askFor(layout, id);
    return NOT_TAKEN;
  }

  /** @throws an error that every other claim would meet too */
  #onClaimRefused(change: ClaimChange, ticket: Ticket, error: unknown): void {
    if (change.isStuck(error)) {
      this.store.report(error, ticket.id);
      this.#scope.aside.add(ticket);
    } else if (!this.#scope.quota.onClaimRefused(error) && !this.#isLost) throw error;
  }

  #begin(run: Run, read: ReadJob, token: Zxid, admission: Admission, place: Place): Take<RunningJob<T, Result>> {
    const { store, policy } = this;
    const { layout, claim, record } = run;
    const { id, crashes } = claim.ticket;
    const path = layout.recordOf(id);
    this.#isolation.forget(claim.ticket);
    if (read.isDamaged) {
      const schedule = scheduleOfTicket(claim.ticket);
      const damaged = { ticket: claim.ticket, addedAt: read.znode?.stat.ctime ?? 0, data: read.znode?.data, schedule };
      return this.#fail({ ...run, record: damaged }, new DeserializationError(`${path} is no job's record`, { path }));
    }
    if (read.znode === undefined) this.#scope.onDamage();
    if (record?.data === undefined || record.isCancelled) return this.#endUnseen(run, { kind: 'released' });
    const verdict = this.#isolation.judge(claim.ticket, record, admission);
    if (verdict === 'isolate') return this.#endUnseen(run, { kind: 'released' });
    if (verdict === 'fail') {
      const problem = `its worker died or lost its session ${crashes} times (maxCrashes)`;
      return this.#fail(run, new TooManyCrashesError(problem));
    }
    let content: Content<T>;
    try {
      content = {
        data: deserialize(store.serializer, path, record.data),
        token,
        trace: store.serializer.traceOf?.(record.data),
        policy: policyOf(policy, record.options),
      };
    } catch (error) {
      return this.#fail(run, error);
    }
    const running = new RunningJob<T, Result>(this, run, content, place);
    const { held, ended } = running;
    held.onEnd(() => run.leave(ended));
    this.#running.set(running, held);
    this.#byClaim.set(claim.path, running);
    void ended.then(() => {
      this.#running.delete(running);
      if (this.#byClaim.get(claim.path) === running) this.#byClaim.delete(claim.path);
    });
    if (this.#isLost) held.end('NODE_DELETED');
    const onHandOut = () => running.onHandOut();
    const giveBack = () => void held.release();
    return { kind: 'taken', messages: [running], held, leavable: running, ended, giveBack, onHandOut };
  }

  /** The job fails without an attempt. */
  #fail(run: Run, error: unknown): NotTaken {
    this.store.report(error, run.claim.ticket.id);
    return this.#endUnseen(run, { kind: 'failed', thrown: error, error: toFailure(error), wasTried: false });
  }

  #endUnseen(run: Run, outcome: Outcome): NotTaken {
    this.end(run, outcome, never).catch((error: unknown) => this.#refuse(run, error));
    return NOT_TAKEN;
  }

  /** The claim can't be used or ended. */
  #refuse(run: Run, error: unknown): NotTaken {
    if (!isOver(error)) this.store.report(error, run.claim.ticket.id);
    void this.setAside(run, error);
    return NOT_TAKEN;
  }

  /** Resolves after the first try, and never rejects. If all fail, another worker recovers the job when this one has left. */
  async #putBack(run: Run, pause: GrowingPause): Promise<void> {
    const { signal } = this.#scope;
    try {
      await this.end(run, { kind: 'putBack' }, never);
    } catch (error) {
      if (isOver(error)) return;
      void pauseWhileOpen(this.client, pause.next(), signal).then(() =>
        signal.aborted ? undefined : this.#putBack(run, pause),
      );
    }
  }
}

/** The claim is no longer ours to end. The worker's calls outlast every outage that its session outlasts. */
const isOver = (error: unknown): boolean =>
  isOutage(error) || isSessionOver(error) || Object(error).code === 'OWNERSHIP_LOST';
