/** The jobs that a search has found, grouped by state and error. It keeps no data, and few messages. */
import { createHash } from 'node:crypto';
import type { JobInfo } from 'zookeeper-recipes-ts';
import { JOB_STATES, type JobGroup, type JobState } from '../api.ts';
import { errorPatternOf, isCancelled } from './error-pattern.ts';

export interface FoundJob {
  readonly id: string;
  readonly state: JobState;
  /** See {@link timeOf}. */
  readonly at: number;
  /** For a failed job, the hash of its error's pattern. */
  readonly errorHash: number | undefined;
  readonly isCancelled: boolean;
}

/** It also tells a job from a later one with the same id, and from its own next failure. */
export const timeOf = ({ finishedAt, addedAt }: JobInfo<unknown>): number => (finishedAt ?? addedAt).getTime();

/** About 200,000 jobs with UUIDs. */
const BYTES = { max: 50_000_000, perJob: 180, perCharacter: 2 };
const ERRORS_SHOWN_MAX = 25;
/** So many patterns are kept at their first job, so many more at their second, and so on. Rare ones can't crowd out a frequent one. */
const PATTERNS_PER_COUNT = 100;
const OTHER_ERRORS = 'other';

export class FoundJobs {
  #jobs: FoundJob[] = [];
  #bytes = 0;
  /** Both by hash. */
  readonly #counts = new Map<number, number>();
  readonly #patterns = new Map<number, string>();
  /** Reset by each change. */
  #groups: readonly JobGroup[] | undefined;

  get isFull(): boolean {
    return this.#bytes >= BYTES.max;
  }

  /** One for each state, and one for each frequent error. */
  get groups(): readonly JobGroup[] {
    this.#groups ??= this.#toGroups();
    return this.#groups;
  }

  add(job: JobInfo<unknown>): void {
    const { id, state } = job;
    const errorHash = state === 'failed' ? this.#count(errorPatternOf(job)) : undefined;
    this.#jobs.push({ id, state, at: timeOf(job), errorHash, isCancelled: isCancelled(job) });
    this.#bytes += BYTES.perJob + BYTES.perCharacter * id.length;
    this.#groups = undefined;
  }

  jobsOf(groupId: string): FoundJob[] {
    if (groupId === OTHER_ERRORS) {
      const shown = this.#frequent();
      return this.#jobs.filter(({ errorHash }) => errorHash !== undefined && !shown.has(errorHash));
    }
    const hash = Number(groupId);
    return this.#jobs.filter(({ state, errorHash }) => state === groupId || errorHash === hash);
  }

  forget(jobs: readonly FoundJob[]): void {
    if (jobs.length === 0) return;
    const forgotten = new Set(jobs);
    this.#jobs = this.#jobs.filter((job) => !forgotten.has(job));
    this.#groups = undefined;
  }

  #count(pattern: string): number {
    const hash = createHash('sha256').update(pattern).digest().readUIntBE(0, 6);
    const count = (this.#counts.get(hash) ?? 0) + 1;
    this.#counts.set(hash, count);
    // The copy lets go of the long text of which the pattern may be a slice.
    if (!this.#patterns.has(hash) && count > this.#patterns.size / PATTERNS_PER_COUNT)
      this.#patterns.set(hash, Buffer.from(pattern).toString());
    return hash;
  }

  /** Forgotten jobs still count, so no job changes its group after the search. */
  #frequent(): Map<number, string> {
    const countOf = (hash: number) => this.#counts.get(hash) ?? 0;
    return new Map([...this.#patterns].sort(([a], [b]) => countOf(b) - countOf(a)).slice(0, ERRORS_SHOWN_MAX));
  }

  #toGroups(): JobGroup[] {
    const shown = this.#frequent();
    const groups = new Map<string | number, { -readonly [Field in keyof JobGroup]: JobGroup[Field] }>();
    const enter = ({ state, at }: FoundJob, key: string | number, error?: string) => {
      const group = groups.get(key) ?? { id: String(key), state, error, count: 0, firstAt: at, lastAt: at };
      groups.set(key, group);
      group.count++;
      group.firstAt = Math.min(group.firstAt, at);
      group.lastAt = Math.max(group.lastAt, at);
    };
    for (const job of this.#jobs) {
      enter(job, job.state);
      if (job.errorHash === undefined) continue;
      const pattern = shown.get(job.errorHash);
      enter(job, pattern === undefined ? OTHER_ERRORS : job.errorHash, pattern ?? 'Other errors');
    }
    // The groups of errors follow that of all failed jobs.
    const order = [...JOB_STATES.filter((state) => state !== 'failed'), 'failed', ...shown.keys(), OTHER_ERRORS];
    return order.flatMap((key) => groups.get(key) ?? []);
  }
}
