/** The events of a job queue, and the states of one job, as Observables. */
import { Observable } from 'rxjs';
import { ClientClosedError } from 'zookeeper-client-ts';
import { internalsOf, onAbort, startOwnTimer } from 'zookeeper-client-ts/internal';
import { toObservable } from '../call/to-observable.ts';
import type { Jsonified } from '../json/jsonified.ts';
import type { JobInfo } from './inspect/job-info.ts';
import type { WatchQueueEvent } from './inspect/watch-queue.ts';
import { queuesWithWorkers } from './job-events.ts';
import { storesOfQueues } from './store/job-store.ts';
import type { JobQueue } from './typed-queue.ts';

export type JobEvent<T, Result = unknown, Data = Jsonified<T>> =
  | { readonly type: 'done'; readonly job: JobInfo<T, Result, Data>; readonly result: Jsonified<Result> }
  | { readonly type: 'retrying' | 'failed'; readonly job: JobInfo<T, Result, Data>; readonly error: unknown };

/** A program may subscribe first, and start its worker a little later. */
const WORKER_WAIT_MS = 5_000;

/**
 * The events `done`, `retrying` and `failed` of this object, from the subscription on. Completes when the queue or its
 * client is closed. A later subscription fails.
 *
 * It has only what this object's own workers do, so each outcome counts once among all processes. For the jobs of all
 * workers, use {@link watchQueue$}.
 */
export function jobEvents$<T, Result, Data = Jsonified<T>>(
  queue: JobQueue<T, Result, Data>,
): Observable<JobEvent<T, Result, Data>> {
  return new Observable((subscriber) => {
    subscriber.add(queue.on('done', (job, result) => subscriber.next({ type: 'done', job, result })));
    subscriber.add(queue.on('retrying', (job, error) => subscriber.next({ type: 'retrying', job, error })));
    subscriber.add(queue.on('failed', (job, error) => subscriber.next({ type: 'failed', job, error })));
    const store = storesOfQueues.get(queue);
    if (store === undefined) return;
    const { client, path, closed } = store;
    closed.throwIfAborted();
    if (client.lifecycle === 'STOPPED') throw new ClientClosedError(`the client of ${path} is closed`, { path });
    subscriber.add(onAbort(closed, () => subscriber.complete()));
    subscriber.add(
      client.on('lifecycle', (lifecycle) => {
        if (lifecycle === 'STOPPED') subscriber.complete();
      }),
    );
    if (queuesWithWorkers.has(queue)) return;
    const timer = startOwnTimer(client.clock, WORKER_WAIT_MS, () => {
      const line = `jobEvents$ of ${path} has only the events of its own workers, and this object has none: watchQueue$(queue) has those of all processes`;
      if (!queuesWithWorkers.has(queue)) internalsOf(client).log('notice', () => ({ line, recipe: 'JobQueue', path }));
    });
    subscriber.add(() => timer.cancel());
  });
}

/** What `watchQueue` yields: the jobs that end in any process. Each subscription reads on its own, and unsubscribing ends that. */
export function watchQueue$<T, Result, Data = Jsonified<T>>(
  queue: JobQueue<T, Result, Data>,
): Observable<WatchQueueEvent<T, Result, Data>> {
  return toObservable(() => queue.watchQueue());
}

/** What `watchJob` yields. Each subscription follows the job on its own, and unsubscribing ends that. */
export function watchJob$<T, Result, Data = Jsonified<T>>(
  queue: JobQueue<T, Result, Data>,
  id: string,
): Observable<JobInfo<T, Result, Data>> {
  return toObservable(() => queue.watchJob(id));
}
