/**
 * The door `zookeeper-recipes-ts/rx`: recipes as Observables. They are cold: each subscription is a consumer of its own, and unsubscribing ends
 * it. `rxjs` is needed only by those who import this file.
 */
import { distinctUntilChanged, filter, map, Observable, of, switchMap } from 'rxjs';
import { joinPath } from 'zookeeper-client-ts';
import { type WatchingClient, watch } from 'zookeeper-client-ts/rx';
import type { Participant } from './election/participant.ts';
import { lineUp } from './ownership/contender-names.ts';
import type { QueueMessage } from './queue/item/message.ts';
import type { ConsumeOptions } from './queue/item-queue.ts';

/** A queue, as far as it is needed here. */
export interface ConsumableQueue<T> {
  consume(options?: ConsumeOptions): AsyncIterable<QueueMessage<T>, undefined>;
}

/**
 * The messages of a queue: `messages$(jobs, { prefetch: 8 }).pipe(mergeMap(handle, 8))`. Completes when the queue is closed; errors are those of
 * {@link ConsumableQueue.consume}. Unsubscribing gives back what is not settled.
 *
 * With delivery `at-least-once` it holds back as long as `prefetch` messages are not settled. With `at-most-once` nothing has to be settled,
 * so nothing holds it back: what its subscribers can't deal with at once waits in their memory.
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
 * Who leads at a path, for those who don't take part: the present leader, then each change; undefined while there is none. It serves
 * `LeaderLatch` and `LeaderSelector` alike, and ends as the streams of `watch` do.
 *
 *     watchLeader(client, '/master').subscribe((leader) => console.log(leader?.id))
 */
export function watchLeader(client: WatchingClient, path: string): Observable<Participant | undefined> {
  return watch(client, path).children$.pipe(
    // Both kinds stand in one line.
    map(({ children }) => lineUp(children, 'latch-').names[0]),
    distinctUntilChanged(),
    switchMap((name) => (name === undefined ? of(undefined) : watchParticipant(client, joinPath(path, name)))),
  );
}

/** Says nothing of one that has gone: the line says who is next. */
const watchParticipant = (client: WatchingClient, path: string): Observable<Participant> =>
  watch(client, path).data$.pipe(
    map(({ node }) => node),
    filter((node) => node !== undefined),
    map((node) => ({ id: node.text(), isLeader: true })),
  );
