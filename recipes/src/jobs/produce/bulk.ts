/**
 * Edits all jobs of a state, in many transactions. The time is fixed at the start, so jobs that arrive meanwhile stay, and
 * the call ends.
 *
 * What must always hold: a list only names the jobs. Each is read again, and left alone if it has changed since.
 */
import { hasCode } from 'zookeeper-client-ts';
import { toGroups } from '../../requests/batches.ts';
import { Reader } from '../../requests/reader.ts';
import { CHANGES_MAX } from '../store/commits.ts';
import type { DraftJob } from '../store/draft.ts';
import type { JobStore } from '../store/job-store.ts';
import type { JobLayout, Shelf } from '../store/layout.ts';
import { listSorted, sum } from '../store/listing.ts';
import { isTick } from '../store/stored-schedule.ts';
import { readPrefixed, readTicket, type Ticket, timeOf } from '../store/ticket.ts';
import { type Edit, remove, runAgain } from './edits.ts';

export type BulkState = 'waiting' | 'delayed' | 'failed' | 'done';

export interface BulkScope {
  readonly store: Pick<JobStore<unknown>, 'client' | 'report'>;
  readonly layout: JobLayout;
  /** When the call began, by the servers' clock. */
  readonly now: number;
  readonly signal: AbortSignal;
  /** Edits of one series keep their order. */
  edit(ticket: Ticket, edit: Edit, series: object | undefined): Promise<boolean>;
}

/** So many names are in memory at once. */
const LISTED_MAX = 100_000;
/** Blocked jobs go before their holders, so that no key is passed along its whole line. */
const SHELVES_OF: Readonly<Record<BulkState, readonly Shelf[]>> = {
  waiting: ['blocked', 'delayed', 'waiting'],
  delayed: ['delayed'],
  failed: ['failed'],
  done: ['done'],
};

/** A schedule's next job stays, because removing it would only skip a tick. */
export const removeAll = (scope: BulkScope, state: BulkState, olderThanMs: number): Promise<number> =>
  editAll(scope, state, olderThanMs, undefined, (job, edit) => {
    const isScheduled = job.record !== undefined && isTick(job.record.ticket) && job.record.end === undefined;
    return !isScheduled && remove(job, edit);
  });

/** The oldest go first, so the jobs of a key keep their order. Whoever has cancelled a job does not want it to run. */
export const retryAll = (scope: BulkScope, state: BulkState, olderThanMs: number): Promise<number> =>
  editAll(scope, state, olderThanMs, scope, (job, edit) => !job.record?.isCancelled && runAgain(job, edit));

async function editAll(
  scope: BulkScope,
  state: BulkState,
  olderThanMs: number,
  series: object | undefined,
  edit: Edit,
): Promise<number> {
  const before = scope.now - olderThanMs;
  const editOne = (ticket: Ticket) =>
    scope
      .edit(ticket, (job, editScope) => isAsListed(job, ticket, state, before) && edit(job, editScope), series)
      .catch((error: unknown) => {
        if (!hasCode(error, 'NO_AUTH')) throw error;
        scope.store.report(error, ticket.id);
        return false;
      });
  let count = 0;
  for (const shelf of SHELVES_OF[state])
    for await (const tickets of list(scope, state, shelf, before)) {
      // No edit may be under way when the call rejects.
      const outcomes = await Promise.allSettled(tickets.map(editOne));
      for (const outcome of outcomes) {
        if (outcome.status === 'rejected') throw outcome.reason;
        count += Number(outcome.value);
      }
    }
  return count;
}

/** A damaged record has no age. */
function isAsListed({ record }: DraftJob, { serial, attempts }: Ticket, state: BulkState, before: number): boolean {
  if (record === undefined) return true;
  const { ticket, end, addedAt } = record;
  const isInState = state === 'waiting' || state === 'delayed' ? end === undefined : end?.state === state;
  return isInState && ticket.serial === serial && ticket.attempts === attempts && (end?.at ?? addedAt) <= before;
}

/** Yields the tickets in the order of their names, as many as one transaction takes. */
async function* list(scope: BulkScope, state: BulkState, shelf: Shelf, before: number): AsyncGenerator<Ticket[]> {
  const { store, layout, now, signal } = scope;
  const reader = new Reader(store.client, signal);
  const isTimed = shelf !== 'waiting' && shelf !== 'blocked';
  const isWanted = (name: string) =>
    shelf === 'delayed' ? timeOf(name) <= now === (state === 'waiting') : !isTimed || timeOf(name) <= before;
  const folders = layout.foldersOf(shelf);
  // Producers may add more quickly than we list, but not in front of the jobs that were there.
  let left = sum(await reader.sizes(folders));
  for (let after = ''; left > 0; left -= LISTED_MAX) {
    const names = (await listSorted(reader, folders, { count: LISTED_MAX, after })).map(({ name }) => name);
    const tickets = names.filter(isWanted).flatMap((name) => (isTimed ? readPrefixed(name) : readTicket(name)) ?? []);
    yield* toGroups(tickets, CHANGES_MAX);
    after = names.at(-1) ?? after;
  }
}
