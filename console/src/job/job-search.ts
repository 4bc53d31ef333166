/**
 * One pass over the jobs of a queue. Only a person starts it, and nothing repeats it.
 *
 * What must always hold: the id of a group names its search. So an action never reaches the jobs of another search.
 */
import { randomUUID } from 'node:crypto';
import type { JobInfo, JobQueue } from 'zookeeper-recipes-ts';
import { JOB_STATES, type JobSearchStatus, type JobState } from '../api.ts';
import { looksSecret, MASK } from '../znode/secrets.ts';
import { readProblemOf } from '../znode/summary.ts';
import { type FoundJob, FoundJobs } from './found-jobs.ts';
import { type Matcher, toMatcher } from './matcher.ts';

export interface JobSearchRequest {
  readonly path: string;
  /** Without it, the search only groups the failed jobs by their error. */
  readonly text: string | undefined;
  /** The state to begin with. */
  readonly first: string;
}

export class JobSearch {
  readonly matches: Matcher;
  readonly #id = randomUUID().slice(0, 8);
  readonly #request: JobSearchRequest;
  readonly #found = new FoundJobs();
  readonly #stopping = new AbortController();
  readonly #startedAt = Date.now();
  #visited = 0;
  #total: number | undefined;
  #state: JobSearchStatus['state'] = 'running';
  #problem: string | undefined;

  /** @throws Refusal */
  constructor(request: JobSearchRequest) {
    this.#request = request;
    this.matches = request.text === undefined ? () => true : toMatcher(request.text);
  }

  get path(): string {
    return this.#request.path;
  }

  get status(): JobSearchStatus {
    const { path, text } = this.#request;
    const groups = this.#found.groups
      .filter(({ error }) => text !== undefined || error !== undefined)
      .map(({ id, error, ...rest }) => ({
        ...rest,
        id: `${this.#id}-${id}`,
        error: error && looksSecret(path) ? MASK : error,
      }));
    return {
      ...{ path, text, groups },
      state: this.#state,
      problem: this.#problem,
      startedAt: this.#startedAt,
      visited: this.#visited,
      total: this.#total,
    };
  }

  jobsOf(groupId: string): FoundJob[] {
    const [searchId, group] = groupId.split('-');
    return searchId === this.#id && group ? this.#found.jobsOf(group) : [];
  }

  forget(jobs: readonly FoundJob[]): void {
    this.#found.forget(jobs);
  }

  stop(problem?: string): void {
    if (this.#state !== 'running') return;
    this.#state = 'stopped';
    this.#problem = problem;
    this.#stopping.abort();
  }

  /** Never rejects. */
  async run(queue: JobQueue<Uint8Array>): Promise<void> {
    const { signal } = this.#stopping;
    const { text, first } = this.#request;
    const states: JobState[] =
      text === undefined ? ['failed'] : JOB_STATES.toSorted((a, b) => Number(b === first) - Number(a === first));
    try {
      const counts = await queue.counts({ signal });
      this.#total = states.reduce((sum, state) => sum + counts[state], 0);
      for (const state of states) {
        // A job that moves meanwhile can come twice.
        const matched = new Set<string>();
        await queue.getJobs(state, { where: (job) => this.#note(job, matched), signal });
      }
      if (!signal.aborted) this.#state = 'done';
    } catch (error) {
      this.stop(readProblemOf(error));
    }
  }

  /** The page of `getJobs` never fills, so it goes through the whole state. */
  #note(job: JobInfo<Uint8Array>, matched: Set<string>): false {
    if (this.#found.isFull) this.stop("A search can't hold more jobs. Act on these, or search for a narrower text.");
    if (this.#state !== 'running') return false;
    this.#visited++;
    if (matched.has(job.id) || !this.matches(job)) return false;
    matched.add(job.id);
    this.#found.add(job);
    return false;
  }
}
