import type { Observable } from 'rxjs';
import { InvalidArgumentError } from 'zookeeper-client-ts';
import { type Entries, nameOfKind } from 'zookeeper-client-ts/internal';
import { toObservable } from '../call/to-observable.ts';
import type { Seed } from '../serializer/serializer.ts';
import type { TypedChildren } from './typed-children.ts';
import type { TypedZnode } from './typed-znode.ts';

/**
 * The values of a model's znode as a cold Observable: `values$(limits, { default }).subscribe(apply)`. It emits, fails and
 * completes as {@link TypedZnode.watch} does.
 */
export function values$<T>(znode: TypedZnode<T>, options: { readonly default: Seed<T> }): Observable<T>;
export function values$<T>(
  znode: TypedZnode<T>,
  options?: { readonly default?: Seed<T> | undefined },
): Observable<T | undefined>;
/** The children with their values, as {@link TypedChildren.watch} gives them. */
export function values$<T>(children: TypedChildren<T>): Observable<Entries<T>>;
export function values$(
  znode: { watch(options?: object): AsyncIterable<unknown> },
  options?: object,
): Observable<unknown> {
  if (typeof znode?.watch !== 'function')
    throw new InvalidArgumentError(
      'znode',
      `the result of a model's at() or all() is needed, not ${nameOfKind(znode)}`,
    );
  const values = znode.watch(options);
  return toObservable(() => values);
}
