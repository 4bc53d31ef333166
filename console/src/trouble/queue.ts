/** What needs attention in a job queue. The console and `zkcli jobs` both say it in these words. */
import type { JobCounts, JobInfo, JobLimits, JobQueue, JobState } from 'zookeeper-recipes-ts';
import type { Trouble } from '../api.ts';
import { isCancelled } from '../job/error-pattern.ts';
import { capitalized, counted, duration, span } from '../wording.ts';
import { GRACE_MS, LONG_MS_MIN, largest, showsWhatIsUsual, usualMsMax } from './trouble.ts';

export interface QueueFacts {
  readonly counts: JobCounts;
  readonly isPaused: boolean;
  readonly workers: readonly {
    readonly id: string;
    readonly name: string;
    readonly startedAt: number;
    readonly running: number;
  }[];
  readonly sample: JobSample;
}

/** What only lists of jobs tell. Each list is read only if a rule needs it. */
export interface JobSample {
  /** The oldest first. */
  readonly running: readonly { readonly id: string; readonly startedAt: number }[];
  /** Known only if `running` has all that run. */
  readonly lastStartedAt?: number | undefined;
  /** Of the latest jobs that are done. */
  readonly durationsMs: readonly number[];
  /** Of the latest failed jobs, those that somebody has cancelled. */
  readonly cancelled: number;
  readonly lastFailedAt: number | undefined;
  /** Without workers: since when jobs could have started, and none has ended. */
  readonly stalledSince: number | undefined;
  /** Without workers: when one is needed, if the list has all waiting jobs. A job behind its key may not be due yet, or may lack inputs. */
  readonly firstDueAt?: number | undefined;
  /** It serves a later read with the same key, up to this time of the reader's own clock. */
  readonly validity: { readonly key: string; readonly until: number };
}

export function troublesOfQueue(facts: QueueFacts, now: number): Trouble[] {
  const { counts, sample } = facts;
  const troubles: Trouble[] = [];
  if (isUnattended(facts) && (sample.firstDueAt ?? now) - now < LONG_MS_MIN) {
    // Without workers, a running job is that of a dead one.
    const jobs = capitalized(counted(counts.waiting + counts.running, 'job waits', 'jobs wait'));
    troubles.push({
      code: 'no-workers',
      level: now - (sample.stalledSince ?? now) >= GRACE_MS ? 'error' : 'hint',
      text: `${jobs}, and no worker is up.`,
      graceMs: GRACE_MS,
      state: counts.waiting > 0 ? 'waiting' : 'running',
    });
  }
  const failed = counts.failed - sample.cancelled;
  if (failed > 0) {
    const latest = failed === 1 ? '' : ', the latest';
    const when = sample.lastFailedAt === undefined ? '' : `${latest} ${duration(now - sample.lastFailedAt)} ago`;
    const text = `${capitalized(counted(failed, 'job'))} failed${when}.`;
    troubles.push({ code: 'failed-jobs', level: 'warning', text, state: 'failed' });
  }
  const { running, durationsMs } = sample;
  const [oldest, ...others] = running.filter(({ startedAt }) => now - startedAt > usualMsMax(durationsMs));
  if (oldest !== undefined && facts.workers.length > 0) {
    const text = [
      `The job “${oldest.id}” has been running for ${duration(now - oldest.startedAt)}.`,
      showsWhatIsUsual(durationsMs) && `The latest jobs took at most ${span(largest(durationsMs))}.`,
      others.length > 0 && `${capitalized(counted(others.length, 'other job is', 'other jobs are'))} slow too.`,
    ];
    troubles.push({ code: 'long-job', level: 'warning', text: text.filter(Boolean).join(' '), state: 'running' });
  }
  return troubles;
}

type Figures = Omit<QueueFacts, 'sample'>;
type Queue = Pick<JobQueue<unknown>, 'counts' | 'isPaused' | 'getWorkers' | 'getJobs' | 'getLimits'>;

const isUnattended = ({ counts, isPaused, workers }: Figures): boolean =>
  workers.length === 0 && !isPaused && counts.waiting + counts.running > 0;

/** @param earlier lets a reader that repeats the call leave out the lists for a while */
export async function factsOf(queue: Queue, signal: AbortSignal, earlier?: JobSample): Promise<QueueFacts> {
  const limit = { signal };
  const [counts, isPaused, found] = await Promise.all([
    queue.counts(limit),
    queue.isPaused(limit),
    queue.getWorkers(limit),
  ]);
  const workers = found.map((worker) => ({ ...worker, startedAt: worker.startedAt.getTime() }));
  const figures = { counts, isPaused, workers };
  const isValid = earlier?.validity.key === keyOf(figures) && performance.now() < earlier.validity.until;
  return { ...figures, sample: isValid ? earlier : await readSample(queue, figures, signal) };
}

/** So many jobs of a state are read. Each comes with its data. */
const SAMPLED = { running: 100, done: 50, failed: 25, waiting: 25 };
/** The first waiting jobs cost the names of all. Of more than these, some have waited for a while anyway. */
const WAITING_LISTED_MAX = 10_000;
const VALID_MS = { min: 5000, perName: 0.5, perByte: 0.001 };

const keyOf = (figures: Figures): string =>
  [isUnattended(figures), figures.counts.running > 0, Math.min(figures.counts.failed, SAMPLED.failed + 1)].join();

/** A rate can hold due jobs back for so long, also after a burst. Such a quiet time does not show that workers were absent. */
const intervalMsOf = ({ rate, perKey }: JobLimits): number =>
  largest([rate, perKey?.rate].map((each) => (each ? each.perMs / each.max : 0)));

async function readSample(queue: Queue, figures: Figures, signal: AbortSignal): Promise<JobSample> {
  const { counts } = figures;
  let costMs = 0;
  const list = async (state: JobState, limit: number): Promise<JobInfo<unknown>[]> => {
    if (counts[state] === 0 || limit === 0) return [];
    const jobs = await queue.getJobs(state, { limit, signal });
    const size = jobs.reduce((sum, { data }) => sum + (data instanceof Uint8Array ? data.length : 0), 0);
    const names = jobs.reduce((sum, { waitsFor }) => sum + (waitsFor?.length ?? 0), counts[state]);
    costMs += names * VALID_MS.perName + size * VALID_MS.perByte;
    return jobs;
  };
  const isStalled = isUnattended(figures);
  const listsWaiting = isStalled && counts.waiting <= WAITING_LISTED_MAX;
  const [started, failed, waiting] = await Promise.all([
    list('running', SAMPLED.running),
    list('failed', SAMPLED.failed),
    list('waiting', listsWaiting ? SAMPLED.waiting : 0),
  ]);
  const running = started
    .flatMap(({ id, startedAt }) => (startedAt === undefined ? [] : [{ id, startedAt: startedAt.getTime() }]))
    .sort((a, b) => a.startedAt - b.startedAt);
  // Half the least limit, so that the durations are at hand when a job reaches it.
  const mayBeSlow = running.some(({ startedAt }) => Math.abs(Date.now() - startedAt) > LONG_MS_MIN / 2);
  const done = await list('done', mayBeSlow ? SAMPLED.done : Number(isStalled));
  const faults = failed.filter((job) => !isCancelled(job));
  const dueTimes = waiting
    .filter(({ waitsFor }) => !waitsFor?.length)
    .map(({ dueAt }) => dueAt.getTime())
    .sort((a, b) => a - b);
  const hasAll = listsWaiting && waiting.length < SAMPLED.waiting && counts.running === 0;
  const signsOfLife = [
    ...[...done, ...faults].flatMap(({ finishedAt }) => finishedAt?.getTime() ?? []),
    ...running.map(({ startedAt }) => startedAt),
    ...dueTimes.slice(0, 1),
  ];
  return {
    running,
    lastStartedAt: counts.running < SAMPLED.running ? running.at(-1)?.startedAt : undefined,
    durationsMs: mayBeSlow ? done.flatMap(({ durationMs }) => durationMs ?? []) : [],
    cancelled: failed.length - faults.length,
    lastFailedAt: faults[0]?.finishedAt?.getTime(),
    stalledSince: isStalled ? largest(signsOfLife) + intervalMsOf(await queue.getLimits({ signal })) : undefined,
    firstDueAt: hasAll ? (dueTimes[0] ?? Number.POSITIVE_INFINITY) : undefined,
    validity: { key: keyOf(figures), until: performance.now() + Math.max(VALID_MS.min, costMs) },
  };
}
