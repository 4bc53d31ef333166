/** The transaction that gives a running job other data. It checks the claim, so only the job's present worker can do that. */
import { OwnershipLostError } from '../../ownership/ownership.ts';
import type { Run } from './run-end.ts';

/** Only `stored` has written anything. @throws OwnershipLostError */
export async function updateRun(run: Run, data: Uint8Array): Promise<'stored' | 'cancelled' | 'replaced'> {
  const { layout, claim, commits } = run;
  const { id, name, serial } = claim.ticket;
  let isClaimed = true;
  const outcome = await commits.commit({
    bytes: data.length,
    mayBePassed: true,
    load: (draft, hadConflict) =>
      hadConflict
        ? Promise.all([draft.reader.has(claim.path).then((has) => (isClaimed = has)), draft.load(layout, id)])
        : undefined,
    apply(draft) {
      const job = draft.job(layout, id, { version: run.version, record: run.record, claim, place: undefined });
      const { record } = job;
      if (!isClaimed || run.isSuperseded || record === undefined)
        throw new OwnershipLostError(claim.path, 'NODE_DELETED');
      if (record.isCancelled || record.cancelledRun === serial) return 'cancelled';
      if (record.ticket.name !== name) return 'replaced';
      draft.amend(job, { ...record, data }, claim);
      return { record: job.record, version: job.version };
    },
  });
  if (typeof outcome === 'string') return outcome;
  Object.assign(run, outcome);
  return 'stored';
}
