/**
 * Fails the jobs that have not started by their `expiresAt`. The first workers do that. It only makes the failure prompt:
 * a worker that takes such a job fails it too.
 */
import { AGAIN, type Next, SLEEP } from '../../waiting/recipe-loop.ts';
import { TicketIndex } from '../dispatch/ticket-index.ts';
import { toExpiredFailure } from '../store/errors.ts';
import type { JobStore } from '../store/job-store.ts';
import { deleteOp, JobLayout } from '../store/layout.ts';
import { readPrefixed, type Ticket } from '../store/ticket.ts';
import { CHANGES_MAX } from '../transaction/commits.ts';
import type { NewJob } from '../transaction/new-job.ts';
import { toDeadLetter } from '../worker/dead-letters.ts';
import type { Picked } from '../worker/ticket-source.ts';
import { pickDue } from './delays.ts';
import { isAmongFirst, type MaintenanceScope } from './scope.ts';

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
    if (index.earliest === undefined) return SLEEP;
    await commits.readTime();
    const [due, next] = pickDue(this.#scope, index, CHANGES_MAX);
    await Promise.all(due.map((picked) => this.#expire(picked)));
    return next;
  }

  close(): void {
    this.#index.close();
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
