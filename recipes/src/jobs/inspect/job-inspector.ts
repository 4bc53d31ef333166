/** Reads a job queue for a program. It writes nothing, so a queue that does not exist is simply empty. */

import { Reader } from '../../requests/reader.ts';
import type { MeasuredBacklog } from '../../work/backlog.ts';
import { readUnfinished } from '../graph/read-inputs.ts';
import type { JobStore } from '../store/job-store.ts';
import { type Ended, Expiry, LINGER_MS } from '../store/keep.ts';
import type { TicketState } from '../store/layout.ts';
import { filledFolders, firstToList, type JobCounts, listAll, sizeOf, toCounts, versionOf } from '../store/listing.ts';
import { type Claim, Locator } from '../store/locate.ts';
import { decodeNote, type JobRecord } from '../store/record.ts';
import { decodeSettings, type JobLimits, NO_LIMITS, type Settings } from '../store/settings.ts';
import { readTicket } from '../store/ticket.ts';
import { inGroups, type JobEntry, readRecord, toEntries } from './entries.ts';
import { type JobInfo, type JobState, toInfo } from './job-info.ts';
import { type Page, Pages } from './pages.ts';
import { passedIn } from './passed-times.ts';
import { dueIn, keptCountOf, listRunning, sectionsOf, ticketStatesOf, walkState } from './states.ts';
import { type OwnView, readSynced, type Survey, Surveyor } from './survey.ts';

export interface Located<T, Result, Data> {
  readonly info: JobInfo<T, Result, Data>;
  /** That of its claim or ticket. */
  readonly path: string | undefined;
}

const NO_JOBS: JobCounts = { waiting: 0, delayed: 0, dependent: 0, running: 0, failed: 0, done: 0 };
const COUNTED: readonly TicketState[] = ['delayed', 'dependent', 'failed', 'done'];
/** How often a page is read whose jobs move on more quickly than that. */
const READS_MAX = 8;

/** Each call sees every write that was finished before it, unless the server is read-only. */
export class JobInspector<T, Result, Data> {
  readonly #store: JobStore<T>;
  readonly #surveyor: Surveyor;
  readonly #pages = new Pages();

  constructor(store: JobStore<T>, own: OwnView) {
    this.#store = store;
    this.#surveyor = new Surveyor(store, own);
  }

  async counts(signal: AbortSignal): Promise<JobCounts> {
    const survey = await this.#surveyor.read(COUNTED, signal);
    if (survey === undefined) return { ...NO_JOBS };
    const [due, failed, done] = await Promise.all([
      dueIn(survey),
      countKept(survey, 'failed'),
      countKept(survey, 'done'),
    ]);
    const { waiting, delayed, dependent, running } = countTickets(survey);
    return { waiting: waiting + due.count, delayed: delayed - due.count, dependent, running, failed, done };
  }

  async isPaused(signal: AbortSignal): Promise<boolean> {
    const { client, path } = this.#store;
    const reader = new Reader(client, signal);
    const { active, jobs } = this.#surveyor.layout;
    const read = () => Promise.all([reader.has(active), reader.data(jobs)]);
    const [layout, [isActive, records]] = await readSynced({ client, path, reader, signal }, read);
    if (layout !== undefined && layout.version > 1) return (await this.#settings(signal))?.isPaused ?? false;
    // A queue that is being deleted has neither.
    return layout !== undefined && !isActive && records !== undefined;
  }

  async limits(signal: AbortSignal): Promise<JobLimits> {
    return { ...(await this.#settings(signal))?.limits };
  }

  /** For the metrics. In a long queue the oldest job is that of the first partitions, which are as old as the others. */
  async backlog(): Promise<MeasuredBacklog> {
    // The metrics ask every few seconds, and a sync can stall a server of Apache 3.9.0 to 3.9.3.
    const survey = await this.#surveyor.read(COUNTED, undefined, { mayLag: true });
    if (survey === undefined) return { waiting: 0, oldestAt: undefined, jobs: { failed: 0, delayed: 0, dependent: 0 } };
    const { reader, layout } = survey;
    const { waiting, delayed, dependent } = countTickets(survey);
    const due = await dueIn(survey);
    const filled = waiting === 0 ? [] : await filledFolders(reader, layout.foldersOf('waiting'));
    const names = await listAll(reader, firstToList(filled));
    const oldest = names.reduce((at, name) => Math.min(at, readTicket(name)?.dueAt ?? at), due.firstAt);
    return {
      waiting: waiting + due.count,
      oldestAt: Number.isFinite(oldest) ? new Date(oldest) : undefined,
      // Failed jobs past their age count until a worker deletes them. Leaving them out would take a list.
      jobs: { failed: sizeIn(survey, 'failed'), delayed: delayed - due.count, dependent },
    };
  }

  async job(id: string, signal: AbortSignal): Promise<JobInfo<T, Result, Data> | undefined> {
    return (await this.find(id, signal))?.info;
  }

  /** @param seesLingering whether it also finds a job that is past what the queue keeps */
  async find(id: string, signal: AbortSignal, seesLingering = false): Promise<Located<T, Result, Data> | undefined> {
    const survey = await this.#surveyor.read([], signal);
    if (survey === undefined) return undefined;
    const { reader, layout, keep, now, hasWorkers } = survey;
    const { record, place, claim } = await new Locator(reader, layout).find(id);
    if (record === undefined) return undefined;
    if (!seesLingering && (await new Expiry(reader, layout, keep).of(record)) <= now) return undefined;
    const isDelayed =
      place?.state === 'delayed' && record.ticket.isDelayed && (hasWorkers || record.ticket.dueAt > now);
    const unfinished = place?.state === 'dependent' ? place.state : isDelayed ? 'delayed' : 'waiting';
    const state = claim ? 'running' : (record.end?.state ?? unfinished);
    return { info: await this.#toInfo(survey, record, state, claim), path: (claim ?? place)?.path };
  }

  /** A short page looks like the last. So it is read again if the state has changed, and has had more jobs all along. */
  async jobs(state: JobState, page: Page, signal: AbortSignal): Promise<JobInfo<T, Result, Data>[]> {
    let longest: JobInfo<T, Result, Data>[] = [];
    const enough = Number.isFinite(page.limit) ? page.limit : 1;
    const isShort = (survey: Survey) => longest.length < Math.min(enough, sizeIn(survey, state) - page.offset);
    let before: string | undefined;
    for (let reads = 0; reads < READS_MAX; reads++) {
      const survey = await this.#surveyor.read(ticketStatesOf(state), signal);
      if (survey === undefined) break;
      const version = state === 'running' ? `${reads}` : versionOf(survey.folders[state]);
      if (reads > 0 && (version === before || !isShort(survey))) break;
      before = version;
      const jobs = await this.#fill(survey, state, page);
      if (jobs.length >= longest.length) longest = jobs;
      if (!isShort(survey)) break;
    }
    return longest;
  }

  /** A page of the jobs that match. It reads no further than that takes. */
  async search(
    state: JobState,
    where: (job: JobInfo<T, Result, Data>) => boolean,
    { offset, limit }: Page,
    signal: AbortSignal,
  ): Promise<JobInfo<T, Result, Data>[]> {
    const { closed } = this.#store;
    // While the client drains, a closed queue still takes calls.
    const stops = closed.aborted ? [signal] : [signal, closed];
    const survey = await this.#surveyor.read(ticketStatesOf(state), signal);
    if (survey === undefined) return [];
    const jobs: JobInfo<T, Result, Data>[] = [];
    // A job that moves meanwhile can be in two lists.
    const matched = new Set<string>();
    for await (const group of walkState(survey, state))
      for (const job of await this.#read(survey, state, group)) {
        for (const stop of stops) stop.throwIfAborted();
        if (matched.has(job.id) || !where(job)) continue;
        if (matched.add(job.id).size > offset && jobs.push(job) === limit) return jobs;
      }
    return jobs;
  }

  /** Later jobs take the places of those that have moved on. Ever more are read at once, to overtake the workers. */
  async #fill(survey: Survey, state: JobState, page: Page): Promise<JobInfo<T, Result, Data>[]> {
    // A job that moves meanwhile can be in two lists.
    const jobs = new Map<string, JobInfo<T, Result, Data>>();
    for (let { offset, limit } = page; ; offset += limit, limit *= 2) {
      const entries = await this.#list(survey, state, { offset, limit });
      for (const group of inGroups(entries))
        for (const job of await this.#read(survey, state, group))
          if (jobs.set(job.id, job).size === page.limit) return [...jobs.values()];
      if (entries.length < limit) return [...jobs.values()];
    }
  }

  /** Jobs that have changed since the list are left out. */
  async #read(survey: Survey, state: JobState, entries: readonly JobEntry[]): Promise<JobInfo<T, Result, Data>[]> {
    const reading = entries.map(async (entry) => {
      const record = await readRecord(survey.reader, survey.layout, entry);
      const isCurrent = record && (entry.claim !== undefined || record.ticket.name === entry.ticket.name);
      if (!isCurrent || (record.end?.state ?? state) !== state) return undefined;
      return await this.#toInfo(survey, record, state, entry.claim);
    });
    return (await Promise.all(reading)).filter((job) => job !== undefined);
  }

  async #list(survey: Survey, state: JobState, { offset, limit }: Page): Promise<JobEntry[]> {
    if (state === 'running') return (await listRunning(survey)).slice(offset, offset + limit);
    const page = { offset, limit: Math.min(limit, keptCountOf(survey, state) - offset) };
    return toEntries(await this.#pages.read(survey.reader, sectionsOf(survey, state), page), state);
  }

  async #toInfo(
    { reader, layout }: Survey,
    record: JobRecord,
    state: JobState,
    claim?: Claim,
  ): Promise<JobInfo<T, Result, Data>> {
    const { serializer } = this.#store;
    const { countdown, ticket, end } = record;
    if (claim === undefined && countdown !== undefined && ticket.isDependent && end === undefined)
      return { ...toInfo(serializer, record, state), waitsFor: await readUnfinished(reader, layout.path, countdown) };
    if (claim === undefined) return toInfo(serializer, record, state);
    const [holder, znode] = await Promise.all([
      reader.data(`${layout.workers}/${claim.worker}`),
      reader.data(claim.path),
    ]);
    const progress = znode && decodeNote(znode).progress;
    return toInfo(serializer, record, state, {
      worker: holder?.data.toString(),
      startedAt: znode?.stat.ctime,
      progress,
    });
  }

  /** Undefined if there is no queue, or if it has layout 1. */
  async #settings(signal: AbortSignal): Promise<Settings | undefined> {
    const { client, path } = this.#store;
    const reader = new Reader(client, signal);
    const read = () => reader.data(this.#surveyor.layout.settings);
    const [layout, znode] = await readSynced({ client, path, reader, signal }, read);
    // No job starts under settings that can't be read.
    return layout && znode && (decodeSettings(znode.data.toString()) ?? { isPaused: true, limits: NO_LIMITS });
  }
}

const sizeIn = (survey: Survey, state: JobState): number =>
  state === 'running' ? survey.running : Math.min(sizeOf(survey.folders[state]), keptCountOf(survey, state));

function countTickets({ records, running, folders }: Survey): JobCounts {
  const { delayed, dependent, failed, done } = folders;
  return toCounts(records, {
    running,
    delayed: sizeOf(delayed),
    dependent: sizeOf(dependent),
    failed: sizeOf(failed),
    done: sizeOf(done),
  });
}

async function countKept(survey: Survey, state: Ended): Promise<number> {
  const { count, ageMs } = survey.keep[state];
  const folders = survey.folders[state];
  const mayHaveAged = count > 0 && Number.isFinite(ageMs) && (!survey.hasWorkers || ageMs < LINGER_MS);
  const aged = await passedIn(survey, mayHaveAged ? folders : [], survey.now - ageMs);
  return Math.min(sizeOf(folders) - aged.count, count);
}
