/**
 * The entry point `zookeeper-recipes-ts/rx`: recipes as Observables. They are cold: each subscription is a consumer of
 * its own, and unsubscribing ends it. Only programs that import this file need `rxjs`.
 */
import { distinctUntilChanged, filter, map, Observable, of, switchMap } from 'rxjs';
import { joinPath } from 'zookeeper-client-ts';
import { type WatchingClient, watch } from 'zookeeper-client-ts/rx';
import type { Participant } from './election/participant.ts';
import { lineUp } from './ownership/contender-names.ts';
import type { QueueMessage } from './queue/item/message.ts';
import type { ConsumeOptions } from './queue/item-queue.ts';

/** The part of a queue that {@link messages$} uses. */
export interface ConsumableQueue<T> {
  consume(options?: ConsumeOptions): AsyncIterable<QueueMessage<T>, undefined>;
}

/**
 * The messages of a queue: `messages$(jobs, { prefetch: 8 }).pipe(mergeMap(handle, 8))`. Completes when the queue is
 * closed; errors are those of {@link ConsumableQueue.consume}. Unsubscribing returns unsettled messages to the queue.
 *
 * With `at-least-once` it pauses while `prefetch` messages are unsettled. With `at-most-once` there is no backpressure:
 * unprocessed messages accumulate in the subscriber's memory.
 */
export function messages$<T>(queue: ConsumableQueue<T>, options: ConsumeOptions = {}): Observable<QueueMessage<T>> {
  return new Observable((subscriber) => {
    const messages = queue.consume(options)[Symbol.asyncIterator]();
    const run = async (): Promise<void> => {
      for (let next = await messages.next(); !next.done; next = await messages.next()) subscriber.next(next.value);
      subscriber.complete();
    };
    run().catch((error: unknown) => subscriber.error(error));
    return () => {
      // Never rejects; nobody can wait for it.
      void messages.return?.();
    };
  });
}

/**
 * Observes an election without taking part. Emits the current leader, then each change; undefined while there is none.
 * It serves `LeaderLatch` and `LeaderSelector` alike, and ends as the streams of `watch` do.
 *
 *     watchLeader(client, '/master').subscribe((leader) => console.log(leader?.id))
 */
export function watchLeader(client: WatchingClient, path: string): Observable<Participant | undefined> {
  return watch(client, path).children$.pipe(
    // This sorts the znodes of selectors too.
    map(({ children }) => lineUp(children, 'latch-').names[0]),
    distinctUntilChanged(),
    switchMap((name) => (name === undefined ? of(undefined) : watchParticipant(client, joinPath(path, name)))),
  );
}

/** Emits nothing when the participant leaves: the list of children names its successor. */
const watchParticipant = (client: WatchingClient, path: string): Observable<Participant> =>
  watch(client, path).data$.pipe(
    map(({ node }) => node),
    filter((node) => node !== undefined),
    map((node) => ({ id: node.text(), isLeader: true })),
  );
