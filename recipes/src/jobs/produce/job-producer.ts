/**
 * The writes of a program to a job queue. Each is applied exactly once, also after a lost reply, and they are applied
 * in the order of their calls.
 */
import { onAbort } from 'zookeeper-client-ts/internal';
import { takeTurn } from '../../waiting/take-turn.ts';
import { ExactlyOnce } from '../../work/exactly-once.ts';
import type { ServerTime } from '../../work/server-time.ts';
import { setFlag } from '../../znode/flag-znode.ts';
import type { AwaitedJob } from '../inspect/job-result.ts';
import { CHANGES_MAX, Commits } from '../store/commits.ts';
import { destroyQueue } from '../store/destroy.ts';
import type { Draft, DraftJob } from '../store/draft.ts';
import type { JobStore } from '../store/job-store.ts';
import type { JobLayout } from '../store/layout.ts';
import { type AddOutcome, loadWithExpiry, type NewJob } from '../store/new-job.ts';
import type { Backlog } from '../store/stored-bytes.ts';
import { toTicket } from '../store/ticket.ts';
import { BacklogRoom } from './backlog-room.ts';
import { QuotaGuard } from './quota-guard.ts';

/** What an add has done, and which job its caller may wait for. */
export interface Added extends AwaitedJob {
  readonly outcome: AddOutcome;
}

export class JobProducer<T> {
  readonly #store: JobStore<T>;
  readonly #room: BacklogRoom;
  readonly #once: ExactlyOnce;
  readonly #commits: Commits;
  readonly #quota: QuotaGuard;
  /** An add assumes that its id is new. After one that was not, so many adds read theirs first. */
  #waryAdds = 0;

  constructor(store: JobStore<T>, maxBacklog: Backlog) {
    this.#store = store;
    this.#room = new BacklogRoom(store.client, store.path, maxBacklog);
    this.#quota = new QuotaGuard(store);
    this.#once = new ExactlyOnce(store.client, store.path, store.report);
    this.#commits = new Commits(store.client, (ops) => this.#once.transaction(ops), {
      mend: (refusal) => this.#quota.makeRoom(refusal, this.#commits.time),
      changesMax: () => this.#quota.changesMax,
    });
  }

  /** The servers' clock, if this producer has written anything. */
  get time(): ServerTime {
    return this.#commits.time;
  }

  async add(job: NewJob, signal: AbortSignal, series?: object): Promise<Added> {
    const room = this.#room;
    const quota = this.#quota;
    const added = await this.#commits.commit({
      series,
      bytes: job.bytes,
      needsTime: job.needsTime,
      signal,
      load: (draft, hadConflict) => {
        // A full queue must still ignore a known id, so it guesses nothing.
        const mayBeFull = () => !room.isAmple || quota.isShut(draft.time);
        const loading = job.load(draft, hadConflict || quota.sawShedMark, !mayBeFull() && this.#waryAdds === 0);
        const count = () => (mayBeFull() ? room.read(draft.reader, job.layout, job.recordBytes) : undefined);
        return loading === undefined ? count() : loading.then(count);
      },
      apply: (draft) => {
        const stored = draft.job(job.layout, job.id);
        this.#waryAdds = stored.version === undefined ? Math.max(this.#waryAdds - 1, 0) : CHANGES_MAX;
        const growth = job.growth(draft);
        if (growth.jobs > 0 || job.rejoinsLine) quota.checkTickets(job.layout);
        if (growth.jobs > 0) quota.admit(draft.time, room.counted);
        room.take(growth);
        const isFirst = stored.version === undefined;
        const outcome = job.apply(draft);
        return { outcome, serial: stored.record?.ticket.serial, version: isFirst ? undefined : stored.version };
      },
    });
    return { ...added, createdBy: this.time.latest };
  }

  /** The first error drops the jobs that were not sent yet, so that none is added after a gap. */
  async addAll(jobs: readonly NewJob[], signal: AbortSignal): Promise<Added[]> {
    const rest = new AbortController();
    const stopListening = onAbort(signal, () => rest.abort(signal.reason));
    try {
      return await Promise.all(jobs.map((job) => this.add(job, rest.signal, rest)));
    } catch (error) {
      rest.abort(error);
      throw error;
    } finally {
      stopListening();
    }
  }

  remove(id: string, signal: AbortSignal): Promise<boolean> {
    return this.#edit(id, signal, (draft, job, isExpired) => {
      if (job.version === undefined || job.claim !== undefined) return false;
      draft.remove(job);
      return !isExpired;
    });
  }

  retry(id: string, signal: AbortSignal): Promise<boolean> {
    return this.#edit(id, signal, (draft, job, isExpired) => {
      const { record } = job;
      if (record?.end?.state !== 'failed' || isExpired) return false;
      this.#quota.checkTickets(job.layout);
      const anew = { serial: this.#store.serials.next(), attempts: 0, crashes: 0 };
      const ticket = toTicket({ ...record.ticket, ...anew, dueAt: draft.time.steady, isDelayed: false });
      draft.enqueue(job, { ticket, addedAt: record.addedAt, data: record.data });
      return true;
    });
  }

  promote(id: string, signal: AbortSignal): Promise<boolean> {
    return this.#edit(id, signal, (draft, job) => {
      const { record, place } = job;
      if (record === undefined || typeof place !== 'object' || place.shelf !== 'delayed') return false;
      const ticket = toTicket({ ...record.ticket, dueAt: draft.time.steady, isDelayed: false });
      draft.requeue(job, { ...record, ticket });
      return true;
    });
  }

  /** Of two calls, the later one wins. */
  setPaused(isPaused: boolean, signal: AbortSignal): Promise<void> {
    const { client, path } = this.#store;
    const write = async () => setFlag(client, (await this.#store.open()).active, !isPaused, signal);
    return takeTurn(client, path, write, signal);
  }

  /** The calls that were made before go first. */
  async destroy(): Promise<void> {
    await this.close();
    await destroyQueue(this.#store.client, this.#store.path);
  }

  /** Waits for the calls that were made, and deletes the mark. Never rejects. */
  async close(): Promise<void> {
    await this.#commits.drained();
    await this.#once.close();
  }

  #edit(
    id: string,
    signal: AbortSignal,
    change: (draft: Draft, job: DraftJob, isExpired: boolean) => boolean,
  ): Promise<boolean> {
    const store = this.#store;
    let layout: JobLayout;
    let absentAt: number;
    return this.#commits.commit({
      needsTime: true,
      signal,
      load: async (draft) => {
        // A change that does nothing is not checked by the server, so its reads must be current.
        await store.client.sync(store.path);
        layout = await store.open();
        absentAt = await loadWithExpiry(draft, layout, id);
      },
      apply: (draft) => {
        const job = draft.job(layout, id);
        // An earlier change of this transaction may have added the id again.
        return change(draft, job, job.record?.end !== undefined && absentAt <= draft.time.earliest);
      },
    });
  }
}
