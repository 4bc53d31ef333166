/** How every queue closes, and how it reports errors while it runs. */
import { InvalidArgumentError } from 'zookeeper-client-ts';

/** How to close a queue. Choose a `timeoutMs` below your platform's time between SIGTERM and SIGKILL. */
export interface CloseQueueOptions {
  /**
   * The time limit for running callbacks. Then `held.signal` fires, their messages are given back, and `close`
   * resolves. By default it waits until they are over.
   */
  readonly timeoutMs?: number | undefined;
  /** Aborting rejects with its reason. It ends only the wait: closing goes on. */
  readonly signal?: AbortSignal | undefined;
}

/** What an `error` event of a queue is about. An error about an item is also logged. */
export interface QueueErrorContext {
  /** The path of the queue. */
  readonly queue: string;
  /** The path of the item. Undefined if the error concerns no single item. */
  readonly item: string | undefined;
}

/** Event name → the arguments of its listeners. */
export interface QueueEvents {
  readonly error: readonly [error: unknown, context: QueueErrorContext];
}

/** What `work` and `onMessage` return. It stops that one consumer, and leaves the queue open. */
export interface ConsumerHandle extends AsyncDisposable {
  /** Takes no more work, and waits for the running calls as the queue's `close` does. May be called twice. */
  close(options?: CloseQueueOptions): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

/** @param calls the handle's `concurrency` reads and writes this one's, so no assignment is taken in silence */
export function toConsumerHandle<Stop extends object>(
  stop: Stop,
  close: ConsumerHandle['close'],
  calls: { concurrency: number },
): Stop & ConsumerHandle & { concurrency: number } {
  const handle = Object.assign(stop, { close, [Symbol.asyncDispose]: () => close(), concurrency: calls.concurrency });
  return Object.defineProperty(handle, 'concurrency', {
    get: () => calls.concurrency,
    set(concurrency: number) {
      calls.concurrency = concurrency;
    },
  });
}

/** For `onMessage`. What its consumer notes of crashes relies on a `prefetch` that stays the same. */
export const toFixedConcurrency = (concurrency: number): { concurrency: number } => ({
  get concurrency() {
    return concurrency;
  },
  set concurrency(_) {
    const remedy = 'call onMessage again with the new value, and close this consumer';
    throw new InvalidArgumentError('concurrency', `that of onMessage can't be changed: ${remedy}`);
  },
});
