/** Reads, retries and removes a group of the jobs that a search has found. */

import type { JobInfo } from 'zookeeper-recipes-ts';
import { CONTENTS_PAGE_SIZE, NOTHING_WRITTEN } from '../api.ts';
import { timeOf } from '../job/found-jobs.ts';
import { Refusal } from '../refusal.ts';
import { counted } from '../wording.ts';
import type { Plan, Source } from './kind.ts';
import { BULK_LIMIT, editAll, type Queue, withQueue } from './queue-calls.ts';

/** A page of the jobs as they are now. It reads no others. */
export async function readGroup(
  { client, recipe, jobSearch, signal }: Source,
  groupId: string,
  from: number,
): Promise<{ total: number; jobs: JobInfo<Uint8Array>[] }> {
  const all = jobSearch?.jobsOf(groupId) ?? [];
  const page = all.slice(from, from + CONTENTS_PAGE_SIZE);
  const jobs = await withQueue(client, recipe.path, (queue) =>
    Promise.all(page.map(({ id }) => queue.getJob(id, { signal }))),
  );
  const gone = page.filter((_, at) => jobs[at] === undefined);
  jobSearch?.forget(gone);
  return { total: all.length - gone.length, jobs: jobs.filter((job) => job !== undefined) };
}

/** The request has no search text that could get lost. Only jobs that the confirmation has counted are changed. */
export function planForGroup(
  { client, recipe: { path }, jobSearch }: Source,
  verb: 'retry' | 'remove',
  groupId: string,
): Plan {
  const group = jobSearch?.status.groups.find(({ id }) => id === groupId);
  if (jobSearch === undefined || group === undefined)
    throw new Refusal(409, `The console no longer has these matches. Search again. ${NOTHING_WRITTEN}`);
  const { text, state: progress } = jobSearch.status;
  const { state, error } = group;
  const isRetry = verb === 'retry';
  if (progress === 'running') throw new Refusal(409, 'The search is still running. Wait for it, or stop it.');
  if (state === 'running' || (isRetry && state !== 'failed'))
    throw new Refusal(409, `A ${state} job can't be ${isRetry ? 'retried' : 'removed'}.`);
  const jobs = jobSearch.jobsOf(groupId).filter(({ isCancelled }) => !(isRetry && isCancelled));
  if (jobs.length === 0) throw new Refusal(409, 'These jobs were cancelled. You can retry them one by one.');
  const which = counted(jobs.length, `${state} job`);
  const hasEnded = state === 'failed' || state === 'done';
  let changed = 0;
  return {
    effects: [
      isRetry
        ? `This runs ${which} of ${path} again, with all attempts. The errors are forgotten. Cancelled jobs stay.`
        : `This removes ${which} from ${path}. ${hasEnded ? 'Their outcomes are lost.' : 'They never run. The next job of a stored schedule stays.'}`,
      !hasEnded && 'Any job that waits for one of them fails.',
      text !== undefined && `They contain “${text}”.`,
      error !== undefined && `Their group is “${error}”.`,
      progress === 'stopped' && 'The search was stopped, so the queue may have more such jobs.',
      'Jobs that were added or have changed their state since the search stay.',
    ].filter((effect) => effect !== false),
    outcome: () => `${isRetry ? 'Retried' : 'Removed'} ${counted(changed, `${state} job`)} of a search`,
    async carryOut({ signal } = {}) {
      const times = new Map(jobs.map(({ id, at }) => [id, at]));
      const where = (job: JobInfo<Uint8Array>) => times.get(job.id) === timeOf(job) && jobSearch.matches(job);
      const options = { where, signal, ...BULK_LIMIT };
      const edit = (queue: Queue) => (isRetry ? queue.retryAll('failed', options) : queue.removeAll(state, options));
      changed = await withQueue(client, path, (queue) => editAll(queue, () => edit(queue)));
      jobSearch.forget(jobs);
    },
  };
}
