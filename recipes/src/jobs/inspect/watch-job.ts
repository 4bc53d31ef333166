/**
 * Follows one job. Whatever happens to it changes its record, or its ticket or claim.
 *
 * What must always hold: the loop sleeps only if both were watched before the job was last read.
 */
import { type CuratorFramework, hasCode } from 'zookeeper-client-ts';
import { onAbort } from 'zookeeper-client-ts/internal';
import { toCloseTest } from '../../waiting/closing.ts';
import { OneShotWatches } from '../../waiting/one-shot-watches.ts';
import { canWrite } from '../../waiting/outage.ts';
import { AGAIN, done, type Next, PAUSE, RecipeLoop, SLEEP } from '../../waiting/recipe-loop.ts';
import { JobNotFoundError } from '../store/errors.ts';
import { JobLayout } from '../store/layout.ts';
import { demandJob } from './demand-job.ts';
import type { JobInfo } from './job-info.ts';
import type { JobInspector } from './job-inspector.ts';

export interface JobWatchScope<T, Result, Data> {
  readonly client: CuratorFramework;
  readonly path: string;
  readonly inspector: JobInspector<T, Result, Data>;
  /** Ends the loop with its reason. */
  readonly signal: AbortSignal | undefined;
  /** Ends it normally. */
  readonly closed: AbortSignal;
}

const DONE = { done: true, value: undefined } as const;

export class JobWatch<T, Result, Data> implements AsyncIterator<JobInfo<T, Result, Data>, undefined> {
  readonly #scope: JobWatchScope<T, Result, Data>;
  readonly #id: string;
  readonly #loop: RecipeLoop;
  readonly #watches: OneShotWatches;
  readonly #ending = new AbortController();
  readonly #isClose: (error: unknown) => boolean;
  /** Where the job was last seen. */
  #path: string | undefined;
  #yielded: string | undefined;
  /** Calls of `next` run in order. It never rejects. */
  #last: Promise<unknown> = Promise.resolve();

  constructor(scope: JobWatchScope<T, Result, Data>, id: string) {
    this.#scope = scope;
    this.#id = id;
    this.#isClose = toCloseTest(scope.client);
    this.#loop = new RecipeLoop(scope.client, scope.path);
    this.#watches = new OneShotWatches(scope.client, this.#loop.wake);
  }

  next(): Promise<IteratorResult<JobInfo<T, Result, Data>, undefined>> {
    const next = this.#last.then(() => this.#next());
    this.#last = next.catch(() => undefined);
    return next;
  }

  async return(): Promise<IteratorReturnResult<undefined>> {
    this.#end();
    return DONE;
  }

  readonly #end = (): void => {
    this.#ending.abort();
    this.#watches.removeAll();
  };

  async #next(): Promise<IteratorResult<JobInfo<T, Result, Data>, undefined>> {
    const { client, inspector, signal, closed } = this.#scope;
    const ending = this.#ending.signal;
    if (ending.aborted) return DONE;
    const stops = [signal, closed].map((each) => each && onAbort(each, this.#end));
    stops.push(demandJob(this.#scope, inspector, this.#id));
    try {
      if (signal?.aborted || closed.aborted) this.#end();
      const step = () => (canWrite(client) ? this.#step() : SLEEP);
      const value = await this.#loop.run(step, { signal: ending, needs: 'nothing' });
      if (value.state === 'done' || value.state === 'failed') this.#end();
      return { done: false, value };
    } catch (error) {
      const wasEnded = ending.aborted;
      this.#end();
      signal?.throwIfAborted();
      if (wasEnded || this.#isClose(error)) return DONE;
      throw error;
    } finally {
      for (const stop of stops) stop?.();
    }
  }

  async #step(): Promise<Next<JobInfo<T, Result, Data>>> {
    const { path, inspector } = this.#scope;
    const paths = [JobLayout.recordIn(path, this.#id), ...(this.#path === undefined ? [] : [this.#path])];
    const unwatched = paths.filter((each) => !this.#watches.has(each));
    if (unwatched.length === 0 && this.#path !== undefined) return SLEEP;
    const areThere = await Promise.all(unwatched.map((each) => this.#watch(each)));
    const found = await inspector.find(this.#id, this.#ending.signal, true).catch((error: unknown) => {
      for (const each of paths) this.#watches.doubt(each);
      throw error;
    });
    if (found === undefined) throw new JobNotFoundError(path, this.#id);
    const hasMoved = found.path !== this.#path || areThere.includes(false);
    this.#path = found.path;
    const { data, ...rest } = found.info;
    const text = JSON.stringify(rest);
    const isNew = text !== this.#yielded;
    this.#yielded = text;
    if (isNew) return done(found.info);
    // A job has no ticket while a quota leaves no room for it.
    return found.path === undefined ? PAUSE : hasMoved ? AGAIN : SLEEP;
  }

  /** A znode that is missing gets no watch, which would stay until the end. */
  async #watch(path: string): Promise<boolean> {
    const { client } = this.#scope;
    const { signal } = this.#ending;
    try {
      await this.#watches.read(path, (watcher) => client.getData(path, { watcher, signal, decompressed: false }));
      return true;
    } catch (error) {
      if (hasCode(error, 'NO_NODE')) return false;
      throw error;
    }
  }
}
