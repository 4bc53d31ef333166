/**
 * Follows the ends of all jobs of a queue. It reads only while its caller waits for an event, so the servers keep what a
 * slow reader has not seen yet. `ended-tickets.ts` finds the jobs, and this reads their records.
 */
import { hasCode } from 'zookeeper-client-ts';
import { onAbort } from 'zookeeper-client-ts/internal';
import type { Jsonified } from '../../json/jsonified.ts';
import { toGroups } from '../../requests/batches.ts';
import { Reader } from '../../requests/reader.ts';
import { toCloseTest } from '../../waiting/closing.ts';
import { canWrite } from '../../waiting/outage.ts';
import { AGAIN, done, type Next, RecipeLoop, SLEEP } from '../../waiting/recipe-loop.ts';
import type { JobFailure } from '../../work/stored-failure.ts';
import type { JobStore } from '../store/job-store.ts';
import { JobLayout } from '../store/layout.ts';
import type { Listed } from '../store/listing.ts';
import { decodeRecord } from '../store/record.ts';
import { MIB, notedBytes } from '../store/stored-bytes.ts';
import { readPrefixed, withTime } from '../store/ticket.ts';
import { EndedTickets } from './ended-tickets.ts';
import { type JobInfo, toInfo } from './job-info.ts';

/** What `watchQueue` yields: the end of a job in any process, or a gap. */
export type WatchQueueEvent<T, Result = unknown, Data = Jsonified<T>> =
  | { readonly type: 'done'; readonly job: JobInfo<T, Result, Data>; readonly result: Jsonified<Result> }
  /** For good, also without an attempt, as when the job was cancelled. */
  | { readonly type: 'failed'; readonly job: JobInfo<T, Result, Data>; readonly error: JobFailure }
  /** Jobs have ended that will have no event. `missed` is their number, or undefined if nobody knows it. It may then be 0. */
  | { readonly type: 'gap'; readonly missed: number | undefined };

const DONE = { done: true, value: undefined } as const;
/** So many records are read ahead of the caller. */
const AHEAD_MAX = { count: 1_000, bytes: 4 * MIB };
/** For a record that somebody else has written. */
const NO_FAILURE: JobFailure = { name: 'Error', message: 'the job has no stored error' };

export class QueueWatch<T, Result, Data> implements AsyncIterator<WatchQueueEvent<T, Result, Data>, undefined> {
  readonly #store: JobStore<T>;
  readonly #signal: AbortSignal | undefined;
  readonly #loop: RecipeLoop;
  readonly #ending = new AbortController();
  readonly #reader: Reader;
  /** A record's path is the same for any number of partitions. */
  readonly #layout: JobLayout;
  readonly #tickets: EndedTickets;
  readonly #isClose: (error: unknown) => boolean;
  readonly #stops: ((() => void) | undefined)[] = [];
  /** The jobs whose records are not read yet, the oldest first. */
  #unread: (Listed & { bytes?: number })[] = [];
  #events: WatchQueueEvent<T, Result, Data>[] = [];
  /** Calls of `next` run in order. It never rejects. */
  #last: Promise<unknown> | undefined;
  #isOver = false;

  /** @param signal ends the loop with its reason */
  constructor(store: JobStore<T>, signal: AbortSignal | undefined) {
    const { client, path } = store;
    this.#store = store;
    this.#signal = signal;
    this.#isClose = toCloseTest(client);
    this.#loop = new RecipeLoop(client, path);
    this.#reader = new Reader(client, this.#ending.signal);
    this.#layout = new JobLayout(path, 1);
    this.#tickets = new EndedTickets(client, path, this.#ending.signal, this.#loop.wake);
  }

  next(): Promise<IteratorResult<WatchQueueEvent<T, Result, Data>, undefined>> {
    const next = this.#last?.then(() => this.#next()) ?? this.#begin();
    this.#last = next.catch(() => undefined);
    return next;
  }

  async return(): Promise<IteratorReturnResult<undefined>> {
    this.#isOver = true;
    this.#end();
    return DONE;
  }

  /** The watches also go while the caller is busy with an event. */
  #begin(): Promise<IteratorResult<WatchQueueEvent<T, Result, Data>, undefined>> {
    const signals = [this.#signal, this.#store.closed];
    if (this.#isOver || signals.some((each) => each?.aborted)) this.#end();
    else for (const each of signals) this.#stops.push(each && onAbort(each, this.#end));
    return this.#next();
  }

  readonly #end = (): void => {
    this.#ending.abort();
    this.#tickets.close();
    for (const stop of this.#stops.splice(0)) stop?.();
  };

  async #next(): Promise<IteratorResult<WatchQueueEvent<T, Result, Data>, undefined>> {
    if (this.#isOver) return DONE;
    const ending = this.#ending.signal;
    try {
      return { done: false, value: await this.#loop.run(this.#step, { signal: ending, needs: 'nothing' }) };
    } catch (error) {
      const wasEnded = ending.aborted;
      await this.return();
      this.#signal?.throwIfAborted();
      if (wasEnded || this.#isClose(error)) return DONE;
      throw error;
    }
  }

  readonly #step = async (): Promise<Next<WatchQueueEvent<T, Result, Data>>> => {
    const event = this.#events.shift();
    if (event !== undefined) return done(event);
    if (!canWrite(this.#store.client)) return SLEEP;
    if (this.#unread.length > 0) return await this.#readAhead().then(() => AGAIN);
    const next = await this.#tickets.look();
    const { tickets, missed } = this.#tickets.take();
    this.#unread = tickets;
    if (missed !== 0) return done({ type: 'gap', missed });
    return tickets.length > 0 ? AGAIN : next;
  };

  async #readAhead(): Promise<void> {
    const oldest = this.#unread.slice(0, AHEAD_MAX.count);
    await Promise.all(oldest.map(async (ticket) => (ticket.bytes ??= await this.#bytesOf(ticket))));
    const [tickets = []] = toGroups(oldest, AHEAD_MAX.bytes, ({ bytes = 0 }) => bytes);
    const read = await Promise.all(tickets.map(({ name, bytes }) => this.#read(name, bytes)));
    const events = read.filter((event) => event !== undefined);
    const missed = read.length - events.length;
    this.#unread.splice(0, tickets.length);
    this.#events = missed > 0 ? [{ type: 'gap', missed }, ...events] : events;
  }

  /** A ticket may hold no size. Its name has that of the job's data. */
  async #bytesOf(ticket: Listed): Promise<number> {
    return (await notedBytes(this.#reader, ticket)) || ((readPrefixed(ticket.name)?.kib ?? 0) + 1) * 1024;
  }

  /** Undefined if the job was removed or added again since, or if this client may not read it. */
  async #read(name: string, bytes: number | undefined): Promise<WatchQueueEvent<T, Result, Data> | undefined> {
    const id = readPrefixed(name)?.id;
    if (id === undefined) return undefined;
    const znode = await this.#reader
      .data(this.#layout.recordOf(id), bytes)
      .catch((error: unknown) => (hasCode(error, 'NO_AUTH') ? undefined : Promise.reject(error)));
    const record = znode && decodeRecord(znode.data);
    if (record?.end === undefined || withTime(record.end.at, record.ticket) !== name) return undefined;
    const job = toInfo<T, Result, Data>(this.#store.serializer, record, record.end.state);
    return record.end.state === 'done'
      ? { type: 'done', job, result: job.result as Jsonified<Result> }
      : { type: 'failed', job, error: job.error ?? NO_FAILURE };
  }
}
