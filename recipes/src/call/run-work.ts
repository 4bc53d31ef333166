/**
 * Runs a program's work: that of a lock, a leader, a job, a message, a tick or a key. An Observable does nothing until
 * somebody subscribes, so one that the work returns is a part of the work. RxJS is optional, and this file does not
 * import it.
 *
 * What must always hold: no subscription begins after the work's signal or outlasts it, and none that the signal has
 * ended counts as a return.
 */
import { InvalidArgumentError } from 'zookeeper-client-ts';
import { inOwnContext, isPromise, onAbort } from 'zookeeper-client-ts/internal';

/**
 * An RxJS Observable, as far as the compiler needs it to find the type of the values.
 * @inline
 */
export interface ObservableOf<T> {
  readonly subscribe: (next: (value: T) => void) => unknown;
  readonly pipe: unknown;
}

/**
 * What a callback with the result `T` may return. An Observable's result is its last value.
 * @inline
 */
export type Returned<T> = T | ObservableOf<T> | PromiseLike<T | ObservableOf<T>>;

interface Observer {
  next(value: unknown): void;
  error(error: unknown): void;
  complete(): void;
}

interface Subscription {
  unsubscribe(): void;
}

interface Observable {
  subscribe(observer: Observer): Subscription;
  /** The operators of RxJS 6 and 7 are made with it. */
  lift?(operator: (this: Observer & Subscription, source: Observable) => Subscription): Observable;
}

type Outcome =
  { readonly kind: 'returned'; readonly value: unknown } | { readonly kind: 'threw'; readonly error: unknown };

/**
 * Awaits the work. If it gives an Observable, at once or behind a promise, this subscribes in the caller's async context.
 * It then resolves to the last value, or rejects with the Observable's error or the signal's reason.
 * @param owner its signal is read only for an Observable: a signal is costly, and work that has read it may have heard it
 * @throws InvalidArgumentError if the work gives a generator, whose body would run after the work's end, or never
 */
export const runWork = <T>(work: () => Returned<T>, owner: Owner | undefined): Promise<T> =>
  inOwnContext(() => awaitWork(work, owner));

interface Owner {
  readonly signal: AbortSignal;
}

async function awaitWork<T>(work: () => Returned<T>, owner: Owner | undefined): Promise<T> {
  const returned = work();
  // A Subject may emit in the very next microtask.
  const result = isObservable(returned) ? returned : await returned;
  if (isGenerator(result))
    throw new InvalidArgumentError(
      'callback',
      'it has returned a generator, whose body has not run: loop over the generator inside the callback',
    );
  // Of the cases of `Returned`, only `T` is left in each branch.
  return (isObservable(result) ? await subscribeUntil(result, owner?.signal) : result) as T;
}

function isGenerator(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return false;
  try {
    return Symbol.toStringTag in value && /^(Async)?Generator$/.test(String(value[Symbol.toStringTag]));
  } catch {
    // A result that refuses to be examined stays a result.
    return false;
  }
}

function isObservable(value: unknown): value is Observable {
  if (typeof value !== 'object' || value === null) return false;
  // A polyfill may define the symbol at any time. A copy of RxJS that was loaded earlier keeps the text.
  const { observable: key }: SymbolConstructor & { readonly observable?: symbol } = Symbol;
  try {
    // `in` calls no getter, and is false for a Proxy that only makes up a method for each name.
    if (!('@@observable' in value || (key !== undefined && key in value))) return false;
    const { subscribe, pipe } = Object(value);
    return typeof subscribe === 'function' && typeof pipe === 'function' && !isPromise(value);
  } catch {
    // A result that refuses to be examined stays a result.
    return false;
  }
}

async function subscribeUntil(observable: Observable, signal: AbortSignal | undefined): Promise<unknown> {
  signal?.throwIfAborted();
  let subscription: Subscription | undefined;
  let last: unknown;
  let onEnded: (outcome: Outcome) => void;
  const ended = new Promise<Outcome>((resolve) => (onEnded = resolve));
  let hasEnded = false;
  const end = (outcome: Outcome): void => {
    if (hasEnded) return;
    hasEnded = true;
    // An earlier listener of the signal may have completed the Observable.
    const given: Outcome = signal?.aborted ? { kind: 'threw', error: signal.reason } : outcome;
    try {
      subscription?.unsubscribe();
      onEnded(given);
    } catch (error) {
      // A teardown that throws is like a `finally` that throws.
      onEnded({ kind: 'threw', error });
    }
  };
  const endIfAborted = (): void => (signal?.aborted ? end({ kind: 'threw', error: signal.reason }) : undefined);
  const stopListening = signal && onAbort(signal, endIfAborted);
  try {
    // A synchronous source emits before `subscribe` returns, perhaps for ever. Only an operator can unsubscribe by then.
    const source = observable.lift?.(function (source) {
      subscription = this;
      return source.subscribe(this);
    });
    subscription = (source ?? observable).subscribe({
      next(value) {
        last = value;
        // Our signals check the clock when they are read, so this also works while the event loop is blocked.
        endIfAborted();
      },
      error: (error) => end({ kind: 'threw', error }),
      complete: () => end({ kind: 'returned', value: last }),
    });
    if (hasEnded) subscription.unsubscribe();
    const outcome = await ended;
    if (outcome.kind === 'threw') throw outcome.error;
    return outcome.value;
  } finally {
    stopListening?.();
  }
}
