/** Reads a job queue for a program. It writes nothing, so a queue that does not exist is simply empty. */
import { hasCode } from 'zookeeper-client-ts';
import { toGroups } from '../../requests/batches.ts';
import { Reader } from '../../requests/reader.ts';
import type { QueueBacklog } from '../../work/backlog.ts';
import type { JobStore } from '../store/job-store.ts';
import { type Ended, Expiry, LINGER_MS } from '../store/keep.ts';
import type { Shelf } from '../store/layout.ts';
import { filledFolders, firstToList, type JobCounts, listAll, sizeOf, toCounts } from '../store/listing.ts';
import { type Claim, Locator } from '../store/locate.ts';
import { decodeNote, decodeRecord, type JobRecord } from '../store/record.ts';
import { decodeSettings, type JobLimits, NO_LIMITS, type Settings } from '../store/settings.ts';
import { RECORD_BYTES_MAX } from '../store/stored-bytes.ts';
import { readPrefixed, readTicket, type Ticket, timeOf } from '../store/ticket.ts';
import { type JobInfo, type JobState, toInfo } from './job-info.ts';
import { type Page, Pages, type Section } from './pages.ts';
import { passedIn } from './passed-times.ts';
import { type OwnView, readSynced, type Survey, Surveyor } from './survey.ts';

export interface Located<T, Result> {
  readonly info: JobInfo<T, Result>;
  /** That of its claim or ticket. */
  readonly path: string | undefined;
}

/** A job as a list shows it. */
interface Entry {
  readonly ticket: Ticket;
  readonly claim?: Claim;
  readonly end?: JobRecord['end'];
}

const NO_JOBS: JobCounts = { waiting: 0, delayed: 0, running: 0, failed: 0, done: 0 };
const COUNTED: readonly Shelf[] = ['delayed', 'failed', 'done'];
/** So many records are asked for at once. */
const READS_MAX = 500;
/** Room for the stored error of a job that has been tried. */
const ERROR_BYTES = 16 * 1024;

/** Each call sees every write that was finished before it, unless the server is read-only. */
export class JobInspector<T, Result> {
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
    const { waiting, delayed, running } = countTickets(survey);
    return { waiting: waiting + due.count, delayed: delayed - due.count, running, failed, done };
  }

  async isPaused(signal: AbortSignal): Promise<boolean> {
    const { client, path } = this.#store;
    const reader = new Reader(client, signal);
    const { active, jobs } = this.#surveyor.layout;
    const read = () => Promise.all([reader.has(active), reader.data(jobs)]);
    const [layout, [isActive, records]] = await readSynced({ client, path, reader, signal }, read);
    if (layout?.version === 2) return (await this.#settings(signal))?.isPaused ?? false;
    // A queue that is being deleted has neither.
    return layout !== undefined && !isActive && records !== undefined;
  }

  async limits(signal: AbortSignal): Promise<JobLimits> {
    return { ...(await this.#settings(signal))?.limits };
  }

  /** For the metrics. In a long queue the oldest job is that of the first partitions, which are as old as the others. */
  async backlog(): Promise<QueueBacklog> {
    const survey = await this.#surveyor.read(COUNTED);
    if (survey === undefined) return { waiting: 0, oldestAt: undefined };
    const { reader, layout } = survey;
    const { waiting } = countTickets(survey);
    const due = await dueIn(survey);
    const filled = waiting === 0 ? [] : await filledFolders(reader, layout.foldersOf('waiting'));
    const names = await listAll(reader, firstToList(filled));
    const oldest = names.reduce((at, name) => Math.min(at, readTicket(name)?.dueAt ?? at), due.firstAt);
    return { waiting: waiting + due.count, oldestAt: Number.isFinite(oldest) ? new Date(oldest) : undefined };
  }

  async job(id: string, signal: AbortSignal): Promise<JobInfo<T, Result> | undefined> {
    return (await this.find(id, signal))?.info;
  }

  /** @param seesLingering whether it also finds a job that is past what the queue keeps */
  async find(id: string, signal: AbortSignal, seesLingering = false): Promise<Located<T, Result> | undefined> {
    const survey = await this.#surveyor.read([], signal);
    if (survey === undefined) return undefined;
    const { reader, layout, keep, now, hasWorkers } = survey;
    const { record, place, claim } = await new Locator(reader, layout).find(id);
    if (record === undefined) return undefined;
    if (!seesLingering && (await new Expiry(reader, layout, keep).of(record)) <= now) return undefined;
    const isDelayed = place?.shelf === 'delayed' && (hasWorkers || record.ticket.dueAt > now);
    const state = claim ? 'running' : (record.end?.state ?? (isDelayed ? 'delayed' : 'waiting'));
    return { info: await this.#toInfo(survey, record, state, claim), path: (claim ?? place)?.path };
  }

  /** Jobs that change while they are read are left out. */
  async jobs(state: JobState, page: Page, signal: AbortSignal): Promise<JobInfo<T, Result>[]> {
    const shelves = state === 'running' ? [] : state === 'waiting' ? (['waiting', 'delayed'] as const) : [state];
    const survey = await this.#surveyor.read(shelves, signal);
    if (survey === undefined) return [];
    const entries = await this.#list(survey, state, page);
    const jobs: JobInfo<T, Result>[] = [];
    for (const group of toGroups(entries, READS_MAX)) {
      const reading = group.map(async (entry) => {
        const record = await readRecord(survey, entry);
        const isCurrent = record && (entry.claim !== undefined || record.ticket.name === entry.ticket.name);
        if (!isCurrent || (record.end?.state ?? state) !== state) return undefined;
        return await this.#toInfo(survey, record, state, entry.claim);
      });
      for (const job of await Promise.all(reading)) if (job !== undefined) jobs.push(job);
    }
    return jobs;
  }

  async #list(survey: Survey, state: JobState, { offset, limit }: Page): Promise<Entry[]> {
    const { reader, layout, keep } = survey;
    if (state === 'running') {
      const claims = [...(await new Locator(reader, layout).claims()).values()];
      claims.sort((a, b) => (a.ticket.name < b.ticket.name ? -1 : 1));
      return claims.slice(offset, offset + limit).map((claim) => ({ ticket: claim.ticket, claim }));
    }
    const ended = state === 'done' || state === 'failed' ? state : undefined;
    const page = { offset, limit: ended ? Math.min(limit, keep[ended].count - offset) : limit };
    const sections = state === 'waiting' ? waitingSections(survey) : [timedSection(survey, state)];
    return (await this.#pages.read(reader, sections, page)).flatMap((name) => {
      const ticket = readTicket(name) ?? readPrefixed(name);
      return ticket ? [{ ticket, end: ended && { state: ended, at: timeOf(name) } }] : [];
    });
  }

  async #toInfo(
    { reader, layout }: Survey,
    record: JobRecord,
    state: JobState,
    claim?: Claim,
  ): Promise<JobInfo<T, Result>> {
    const { serializer } = this.#store;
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

function countTickets({ records, running, folders }: Survey): JobCounts {
  const { delayed, failed, done } = folders;
  return toCounts(records, { running, delayed: sizeOf(delayed), failed: sizeOf(failed), done: sizeOf(done) });
}

/** The delayed jobs that are due, and that no worker is there to move. */
const dueIn = (survey: Survey) => passedIn(survey, survey.hasWorkers ? [] : survey.folders.delayed, survey.now);

async function countKept(survey: Survey, state: Ended): Promise<number> {
  const { count, ageMs } = survey.keep[state];
  const folders = survey.folders[state];
  const mayHaveAged = count > 0 && Number.isFinite(ageMs) && (!survey.hasWorkers || ageMs < LINGER_MS);
  const aged = await passedIn(survey, mayHaveAged ? folders : [], survey.now - ageMs);
  return Math.min(sizeOf(folders) - aged.count, count);
}

function timedSection({ folders, keep, hasWorkers, now }: Survey, state: 'delayed' | Ended): Section {
  const after = (time: number) => ({ side: 'after', time }) as const;
  if (state === 'delayed') return { folders: folders.delayed, order: 'time', cut: hasWorkers ? undefined : after(now) };
  return { folders: folders[state], order: 'newest', cut: after(now - keep[state].ageMs) };
}

/** The jobs that may run, then those behind their key. A later section is read only if the page reaches it. */
async function* waitingSections(survey: Survey): AsyncGenerator<Section> {
  const { reader, layout, folders, now } = survey;
  const due = await dueIn(survey);
  yield { folders: [...folders.waiting, ...due.folders], order: 'ticket', cut: { side: 'upTo', time: now } };
  const [blocked, claims] = await Promise.all([
    filledFolders(reader, layout.foldersOf('blocked')),
    new Locator(reader, layout).claims(),
  ]);
  // A job that was replaced while it ran counts as running.
  const has = (name: string) => claims.has(readTicket(name)?.id ?? '');
  yield { folders: blocked, order: 'ticket', except: claims.size === 0 ? undefined : { count: claims.size, has } };
}

/** For a record that this client may not read, it gives what the ticket says. */
async function readRecord({ reader, layout }: Survey, { ticket, end }: Entry): Promise<JobRecord | undefined> {
  // No ticket tells the size of a result, so each gets a request of its own.
  const bytes = end?.state === 'done' ? RECORD_BYTES_MAX : (ticket.kib + 1) * 1024 + (ticket.attempts && ERROR_BYTES);
  try {
    const znode = await reader.data(layout.recordOf(ticket.id), bytes);
    return znode && decodeRecord(znode.data, ticket);
  } catch (error) {
    if (hasCode(error, 'NO_AUTH')) return { ticket, addedAt: ticket.dueAt, data: undefined, end };
    throw error;
  }
}
