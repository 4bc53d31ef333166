import { distinctUntilChanged, Observable } from 'rxjs';
import { InvalidArgumentError } from 'zookeeper-client-ts';
import { nameOfKind } from 'zookeeper-client-ts/internal';
import { RecipeStateError } from '../lifecycle/recipe-state.ts';
import type { Ownership } from '../ownership/ownership.ts';
import type { LeaderHandle } from './lead.ts';
import type { LeaderLatch } from './leader-latch.ts';
import type { LeaderSelector } from './leader-selector.ts';
import { LEADERSHIPS, type Leaderships } from './leaderships.ts';

/**
 * This instance's leadership, or undefined while it has none: the present one, then each change. It completes when the
 * participant or its client is closed. Only a later subscription fails. Subscribing and unsubscribing don't change the
 * election.
 *
 *     leadership$(leader).subscribe((leadership) => gauge.set(leadership ? 1 : 0));
 */
export function leadership$(leader: LeaderHandle | LeaderLatch | LeaderSelector): Observable<Ownership | undefined> {
  const leaderships: Leaderships | undefined = leader?.[LEADERSHIPS];
  if (leaderships === undefined) {
    const needed = 'the result of lead(), a LeaderLatch or a LeaderSelector';
    throw new InvalidArgumentError('leader', `${needed} is needed, not ${nameOfKind(leader)}`);
  }
  return new Observable<Ownership | undefined>((subscriber) => {
    const { path } = leader;
    if (leaderships.isOver)
      throw new RecipeStateError(`the participant of the election at ${path}, or its client, is closed`, { path });
    const emit = (): void => {
      subscriber.next(leaderships.present);
      if (leaderships.isOver) subscriber.complete();
    };
    subscriber.add(leaderships.onChange(emit));
    emit();
  }).pipe(distinctUntilChanged());
}
