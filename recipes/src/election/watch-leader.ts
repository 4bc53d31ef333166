import {
  catchError,
  distinctUntilChanged,
  EMPTY,
  filter,
  firstValueFrom,
  map,
  type Observable,
  of,
  switchMap,
  throwError,
} from 'rxjs';
import { hasCode, joinPath } from 'zookeeper-client-ts';
import { checkOptions, optionNames } from 'zookeeper-client-ts/internal';
import { type WatchingClient, watch } from 'zookeeper-client-ts/rx';
import { byCzxids, lineUp, needsCzxids } from '../ownership/contender-names.ts';
import { checkPlainName, type PlainNameOption } from '../ownership/plain-contender.ts';
import type { Participant } from './participant.ts';

const OPTIONS = optionNames<keyof PlainNameOption>({ plainName: true });

/**
 * Observes an election without taking part. Emits the current leader, then each change; undefined while there is none.
 * It serves `LeaderLatch` and `LeaderSelector` alike, and ends as the streams of `watch` do. Pass the
 * `plainName` of the participants, if they have one.
 *
 *     watchLeader(client, '/master').subscribe((leader) => console.log(leader?.id))
 */
export function watchLeader(
  client: WatchingClient,
  path: string,
  options: PlainNameOption = {},
): Observable<Participant | undefined> {
  checkOptions('watchLeader(client, path, options)', options, OPTIONS);
  const { plainName } = options;
  checkPlainName(plainName);
  const statOf = async (name: string) =>
    (await firstValueFrom(watch(client, joinPath(path, name)).exists$.pipe(endIfClosed()), { defaultValue: undefined }))
      ?.stat;
  return watch(client, path).children$.pipe(
    switchMap(({ children, stat }) => {
      // This sorts the znodes of selectors too.
      const line = lineUp(children, 'latch-', plainName);
      return needsCzxids(line, stat) ? byCzxids(line, statOf) : of(line);
    }),
    map(({ names }) => names[0]),
    distinctUntilChanged(),
    switchMap((name) => (name === undefined ? of(undefined) : watchParticipant(client, joinPath(path, name)))),
  );
}

/** Emits nothing when the participant leaves: the list of children names its successor. */
const watchParticipant = (client: WatchingClient, path: string): Observable<Participant> =>
  watch(client, path).data$.pipe(
    map(({ node }) => node),
    filter((node) => node !== undefined),
    map((node) => node.text()),
    // A better candidate writes the same id again. See `challenge.ts`.
    distinctUntilChanged(),
    map((id) => ({ id, isLeader: true })),
    endIfClosed(),
  );

/** An inner stream may begin just after the client has closed. */
const endIfClosed = <T>() =>
  catchError<T, Observable<never>>((error) => (hasCode(error, 'CLIENT_CLOSED') ? EMPTY : throwError(() => error)));
