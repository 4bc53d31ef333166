import { distinctUntilChanged, filter, map, type Observable, of, switchMap } from 'rxjs';
import { joinPath } from 'zookeeper-client-ts';
import { type WatchingClient, watch } from 'zookeeper-client-ts/rx';
import { lineUp } from '../ownership/contender-names.ts';
import type { Participant } from './participant.ts';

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
