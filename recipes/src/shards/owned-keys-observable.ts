import { Observable } from 'rxjs';
import { InvalidArgumentError } from 'zookeeper-client-ts';
import { nameOfKind } from 'zookeeper-client-ts/internal';
import { RecipeStateError } from '../lifecycle/recipe-state.ts';
import type { ShardsHandle } from './shards.ts';

/**
 * The keys that an instance of `shards` owns: the present ones, then each change. It completes when the instance has
 * closed. Only a later subscription fails. Unsubscribing leaves the instance running.
 *
 *     ownedKeys$(tenants).subscribe((keys) => console.log(keys.size));
 */
export function ownedKeys$(instance: ShardsHandle): Observable<ReadonlySet<string>> {
  if (typeof instance?.ownerOf !== 'function')
    throw new InvalidArgumentError('instance', `the result of shards() is needed, not ${nameOfKind(instance)}`);
  return new Observable((subscriber) => {
    if (instance.state === 'CLOSED') throw new RecipeStateError('the instance of shards, or its client, is closed');
    subscriber.add(instance.on('ownedKeysChanged', (keys) => subscriber.next(keys)));
    subscriber.add(instance.on('closed', () => subscriber.complete()));
    subscriber.next(instance.ownedKeys);
  });
}
