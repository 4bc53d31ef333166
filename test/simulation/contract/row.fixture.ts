/** The form of the table's rows. Rows that share their set-up are written together. */
import { firstValueFrom, type Observable } from 'rxjs';
import { bookkeeping, closure, type Kind } from './kinds.fixture.ts';
import type { Stage } from './stage.fixture.ts';

/** Where the rows work. Its parents are missing at first. */
export const PATH = '/a/b/c';

export interface Options {
  readonly signal?: AbortSignal;
  readonly timeoutMs?: number;
}

/** What a method is called on. */
export interface Subject<S> extends Pick<Call<S>, 'tidy'> {
  make(stage: Stage): S | Promise<S>;
  /** Missing if there is nothing to close. */
  close?(subject: S): Promise<unknown>;
}

export interface Call<S> {
  readonly kind: Kind;
  call(subject: S, options: Options, stage: Stage): Promise<unknown>;
  /** The result: a value, some of its properties, or a test. Default: undefined. */
  readonly gives?: unknown;
  /** How often the call has taken effect: once if it has resolved, and never twice. */
  applied?(stage: Stage, subject: S): number | boolean | Promise<boolean>;
  /** The effect needs the recipe and its session, so nothing is promised after their end. */
  readonly isVolatile?: boolean;
  /** Its signal ends only the wait: the effect comes even if it was aborted before. */
  readonly outlastsAbort?: boolean;
  /** A call that rejects has no effect. */
  readonly isAllOrNothing?: boolean;
  /** Makes the call wait for the other client, before the subject is made. Resolves to what ends the wait. */
  waitsFor?(stage: Stage): Promise<() => Promise<unknown>>;
  /** Takes the effect back. */
  opposite?(subject: S, stage: Stage): unknown;
  /** What a program does after a call that has resolved. A result with `release` is released anyway. */
  after?(subject: S, stage: Stage): unknown;
  /** What it does in any case. */
  tidy?(subject: S, stage: Stage): unknown;
  /** It creates {@link PATH} and its parents, which others may delete while they are empty. */
  readonly createsPath?: boolean;
  /** It asks no server when it need not wait, so it waits in every situation. */
  readonly alwaysWaits?: boolean;
  /** Its time grows with its work, so `operationTimeoutMs` counts only once the client has no connection. */
  readonly mayTakeLong?: boolean;
  /** Another row sends the same requests. This one loses each reply, but meets other faults only at its first message. */
  readonly isThin?: boolean;
}

export interface Row extends Call<unknown>, Subject<unknown> {
  /** `Class.method` or `function`. Words after a space tell several rows of one method apart. */
  readonly name: string;
}

export const rowsOf = <S>(subject: Subject<S>, calls: Record<string, Call<S>>): Row[] =>
  Object.entries(calls).map(([name, call]) => ({ name, ...subject, ...call }));

/** A subject whose `close` is its method of that name. */
export const closable = <S extends { close(): Promise<unknown> }>(make: Subject<S>['make']): Subject<S> => ({
  make,
  close: (subject) => subject.close(),
});

/** The rows of `close` and of `await using`. */
export const closing = <S extends AsyncDisposable & { close(options?: Options): Promise<unknown> }>(
  owner: string,
  more: Partial<Call<S>> = {},
): Record<string, Call<S>> => ({
  [`${owner}.close`]: { kind: closure, call: (subject, options) => subject.close(options), ...more },
  [`${owner}[Symbol.asyncDispose]`]: {
    call: async (subject) => subject[Symbol.asyncDispose](),
    isThin: true,
    ...more,
    kind: { ...(more.kind ?? closure), limit: bookkeeping.limit, abort: bookkeeping.abort },
  },
});

/** For the close of a consumer, which leaves its queue open: an observed queue goes on measuring its depth. */
export const closeIfObserved = (queue: { close(): Promise<void> }, { isObserved }: Stage) =>
  isObserved && queue.close();

export const isHeld = (held: { isHeld(): boolean } | undefined): boolean => held?.isHeld() === true;
export const isText = (text: string) => (bytes: Uint8Array | undefined) => String(bytes) === text;
export const isStarted = { state: 'STARTED' };

/** For a call that runs a scope: its limit and signal are for the way in. The way out must end by the end of the cell. */
export const untilEntered = <T>(stage: Stage, scope: (enter: (value: T) => void) => Promise<unknown>): Promise<T> =>
  new Promise((resolve, reject) => {
    stage.scopes.push(scope(resolve).catch(reject));
  });

const ENDED = { code: 'end' };

/** The first value of a loop, which is then left. */
export const firstOf = <T>(stage: Stage, values: AsyncIterable<T>): Promise<T> =>
  untilEntered<T>(stage, async (enter) => {
    for await (const value of values) return enter(value);
    throw ENDED;
  });

/** The first value of a subscription, which is then ended. */
export async function firstFrom<T>(values: Observable<T>): Promise<T> {
  const value = await firstValueFrom(values, { defaultValue: ENDED });
  if (value === ENDED) throw ENDED;
  return value as T; // It is not the default.
}

/** Adds a row's own options, but passes on a mistake of the caller. */
export const and = <More>(options: Options, more: More) =>
  (typeof options === 'object' ? { ...options, ...more } : options) as Options & More;
