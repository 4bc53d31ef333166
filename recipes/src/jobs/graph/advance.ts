/** The changes that end a job's wait for its inputs. Each does nothing if the job no longer waits behind that countdown. */
import { type CountdownOwner, toInputFailure } from '../store/graph.ts';
import { deleteOp, type JobLayout } from '../store/layout.ts';
import type { JobRecord } from '../store/record.ts';
import { isDue, toTicket } from '../store/ticket.ts';
import type { Change } from '../transaction/change.ts';
import type { Draft, DraftJob } from '../transaction/draft.ts';

export interface Dependent extends CountdownOwner {
  readonly layout: JobLayout;
  readonly countdown: string;
}

/** Its result is the job, if it has failed. */
export type Advance = Change<JobRecord | undefined>;

/** For a job whose countdown has no children. One that is behind its key gets another notice when the key is passed to it. */
export const makeDue = (dependent: Dependent): Advance =>
  toChange(dependent, (draft, job, record) => {
    if (record === undefined || typeof job.place !== 'object' || job.place.state !== 'dependent') return;
    const { steady, earliest } = draft.time;
    const isDelayed = !isDue(record.ticket, earliest);
    const dueAt = isDelayed ? record.ticket.dueAt : steady;
    const due = { ...record, ticket: toTicket({ ...record.ticket, isDependent: false, isDelayed, dueAt }) };
    if (record.permit === undefined || isDelayed) draft.requeue(job, due);
    else draft.rejoin(job, due);
  });

/** Where keys are tenants, a job that waits holds up no other. */
export const detach = (dependent: Dependent): Advance =>
  toChange(dependent, (draft, job, record) => {
    if (record?.ticket.key !== undefined && job.claim === undefined) draft.detach(job, record);
  });

/** For an input that has got no edge. @param serial that of the job at that time, since when it may have been retried */
export const failWithoutEdge = (dependent: Dependent, serial: string, failure: string): Advance =>
  toChange(dependent, (draft, job, record) => {
    if (record?.ticket.serial === serial && job.claim === undefined) draft.fail(job, record, toInputFailure(failure));
  });

/** For an edge whose input has failed. The edge goes, so that a retry of the job looks that input up anew. */
export function failAtEdge(dependent: Dependent, edge: string, failure: string): Advance {
  let hasEdge = false;
  const change = toChange(dependent, (draft, job, record) => {
    if (!hasEdge) return;
    draft.ops.push(deleteOp(edge));
    if (record !== undefined && job.claim === undefined) return draft.fail(job, record, toInputFailure(failure));
    draft.relyOn(job);
    // The job has replaced one that still runs. It gets a notice when that run ends.
    if (job.claim !== undefined) draft.ops.push({ kind: 'check', path: job.claim.path });
  });
  const load = (draft: Draft) =>
    Promise.all([draft.reader.has(edge).then((has) => (hasEdge = has)), change.load?.(draft, true)]);
  return { ...change, load };
}

/** @param apply gets the record only if the job waits */
function toChange(
  { layout, id, kib, countdown }: Dependent,
  apply: (draft: Draft, job: DraftJob, record: JobRecord | undefined) => void,
): Advance {
  return {
    bytes: kib * 1024,
    needsTime: true,
    mayBePassed: true,
    load: (draft) => draft.loadOnce(layout, id),
    apply(draft) {
      const job = draft.job(layout, id);
      const { record } = job;
      const waits = record?.countdown === countdown && record.ticket.isDependent && record.end === undefined;
      apply(draft, job, waits ? record : undefined);
      return waits && job.record?.end !== undefined ? job.record : undefined;
    },
  };
}
