/**
 * Fails the jobs that have not started by their `expiresAt`. The first workers do that. It only makes the failure prompt:
 * a worker that takes such a job fails it too.
 */
import { AGAIN, type Next, pollUntil, SLEEP } from '../../waiting/recipe-loop.ts';
import { READING_AGE_MS_MAX } from '../../work/server-time.ts';
import { earlierOf, type TicketFolder } from '../dispatch/ticket-folder.ts';
import { TicketIndex } from '../dispatch/ticket-index.ts';
import { toExpiredFailure } from '../store/errors.ts';
import type { JobStore } from '../store/job-store.ts';
import { deleteOp, JobLayout } from '../store/layout.ts';
import { readPrefixed, type Ticket, timeOf } from '../store/ticket.ts';
import { CHANGES_MAX } from '../transaction/commits.ts';
import type { NewJob } from '../transaction/new-job.ts';
import { toDeadLetter } from '../worker/dead-letters.ts';
import type { Picked } from '../worker/ticket-source.ts';
import { headStartMsOf, isAmongFirst, type MaintenanceScope } from './scope.ts';

export interface ExpiriesOptions<T> {
  readonly store: JobStore<T>;
  readonly deadLetters: JobStore<never> | undefined;
}

export class Expiries<T> {
  readonly #scope: MaintenanceScope;
  readonly #options: ExpiriesOptions<T>;
  readonly #index: TicketIndex;

  constructor(scope: MaintenanceScope, options: ExpiriesOptions<T>, wake: () => void) {
    this.#scope = scope;
    this.#options = options;
    const { path, partitions } = scope.layout;
    // The worker may have joined before the queue was extended.
    this.#index = new TicketIndex(scope.client, new JobLayout(path, partitions, 3), 'expiring', wake);
  }

  async step(): Promise<Next<never>> {
    const { view, commits } = this.#scope;
    const index = this.#index;
    await index.follow(isAmongFirst(view) ? index.folders : []);
    if (await index.listSome()) return AGAIN;
    const first = () => [...index.occupied].filter(({ length }) => length > 0).reduce(earlierOf, undefined);
    if (first() === undefined) return SLEEP;
    await commits.readTime();
    const ends: Promise<void>[] = [];
    let waitMs = 0;
    for (let folder = first(); folder !== undefined && ends.length < CHANGES_MAX; folder = first()) {
      waitMs = this.#waitMsFor(folder);
      if (waitMs > 0) break;
      ends.push(this.#expire(folder.pick() as Picked));
    }
    await Promise.all(ends);
    return ends.length === 0 && waitMs > 0 ? pollUntil(waitMs, READING_AGE_MS_MAX) : AGAIN;
  }

  close(): void {
    this.#index.close();
  }

  #waitMsFor({ first }: TicketFolder): number {
    const { view, commits } = this.#scope;
    return timeOf(first as string) + headStartMsOf(view) - commits.time.earliest;
  }

  async #expire(picked: Picked): Promise<void> {
    const { layout, commits, signal } = this.#scope;
    const { store, deadLetters } = this.#options;
    const { folder, name } = picked;
    const { id, kib } = readPrefixed(name) as Ticket;
    const path = `${folder.path}/${name}`;
    const failure = toExpiredFailure(layout.path, id, name);
    let [isThere, letter]: [boolean, NewJob | undefined] = [false, undefined];
    try {
      const failed = await commits.commit({
        bytes: kib * 1024 * (deadLetters === undefined ? 1 : 2),
        signal,
        async load(draft, hadConflict) {
          [isThere] = await Promise.all([draft.reader.has(path), draft.load(layout, id)]);
          const record = draft.recordAt(layout.recordOf(id));
          letter = deadLetters && record && toDeadLetter(store, deadLetters, record, failure);
          await letter?.load(draft, hadConflict);
        },
        apply(draft) {
          const job = draft.job(layout, id);
          // Somebody has deleted the record.
          if (isThere && job.record?.expiry !== name) draft.ops.push(deleteOp(path));
          // The end of a run deletes the znode.
          if (job.record?.expiry !== name || job.claim !== undefined) return undefined;
          draft.fail(job, job.record, failure);
          letter?.apply(draft);
          return job.record;
        },
      });
      folder.forget(picked);
      if (failed !== undefined) store.onOutcome(failed, undefined);
    } catch (refusal) {
      folder.putBack(picked);
      throw refusal;
    }
  }
}
