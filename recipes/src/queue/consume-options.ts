/** The options of the consumers of Curator's queues, and their checks. */
import { InvalidArgumentError } from 'zookeeper-client-ts';
import { checkOptions, optionNames } from 'zookeeper-client-ts/internal';
import { checkWhole } from '../call/recipe-arguments.ts';
import { DEFAULT_RETRY_MS, RETRY_PAUSE_MS_MAX } from '../work/failure-policy.ts';
import type { Delivery, SourceOptions } from './consumer/delivery.ts';
import type { AttemptLimit } from './item/item-notes.ts';

const ATTEMPTS_MAX = 2 ** 31 - 1;
const CONCURRENCY_MAX = 10_000;
const AT_LEAST_ONE = { min: 1, max: Number.MAX_SAFE_INTEGER };

/** How to consume. */
export interface ConsumeOptions {
  /**
   * What happens to a message when its consumer crashes. `at-least-once` by default.
   *
   * With `at-most-once`, each item costs a write of its own, unless calls run with `concurrency`. The znode of a
   * `putMulti` is deleted for its first value. A consumer that ends stores the remaining values again, so its client
   * must stay open until it is connected.
   */
  readonly delivery?: Delivery | undefined;
  /**
   * How many unsettled znodes the consumer may request or hold. With the default of 1, it fetches an item when the
   * previous one is settled. With more, it fetches a batch when half have been delivered. With `at-most-once` the items
   * are only read ahead, and stay in the queue.
   *
   * Items that are fetched or acknowledged together share a transaction. So a high value is much cheaper if a loop
   * doesn't wait for each `ack`, but it starves other workers. If a job takes more than a few milliseconds, fetch only
   * as many as run at a time.
   */
  readonly prefetch?: number | undefined;
  /**
   * The most attempts per message, across all consumers. An attempt fails when the callback throws, or `requeue()` is
   * called. After the last one, the message goes to `errorPath`, which this option needs. By default there is no limit.
   *
   * The count survives crashes and restarts. A crash, an interruption and a message that is left unsettled don't count.
   */
  readonly maxAttempts?: number | undefined;
  /**
   * The pause of a message after its first failed attempt: 1,000 by default, by the servers' clock. It doubles each time, up to
   * an hour. Other messages run meanwhile. Java's consumers don't wait for it.
   */
  readonly retryPauseMs?: number | undefined;
  /**
   * A message goes to `errorPath` when this many consumers have crashed or lost their session while they held it. After
   * a crash it is its consumer's only message, and only the crash of such a run can be its last. Costs a write for each
   * item, and needs `at-least-once`. By default there is no limit, and a message that keeps crashing waits longer each time.
   *
   * - A crash is any end of the session, so also a long freeze. It counts
   *   for prefetched items too. The queue emits `error` when it moves the message.
   * - Before a run alone, the consumer waits until its other messages are settled. So don't use the option in a loop
   *   that collects several messages before it settles them.
   * - With `prefetch` or `concurrency` above 1, `maxCrashes: 1` allows two crashes. That spares the consumer's other
   *   messages, but not those of other consumers in the same process.
   */
  readonly maxCrashes?: number | undefined;
  /**
   * Aborting ends the loop with the signal's reason. Undelivered messages return to the queue at once. Delivered
   * messages stay with the caller until they are settled.
   */
  readonly signal?: AbortSignal | undefined;
}

/** What becomes of a message whose consumer throws. */
export type ErrorMode = 'requeue' | 'delete' | 'reject';

/** How to consume by callbacks. */
export interface OnMessageOptions extends Omit<ConsumeOptions, 'signal'> {
  /** `requeue` by default, as in Curator; `reject` moves it to `errorPath`. */
  readonly errorMode?: ErrorMode | undefined;
  /** How many calls may run at the same time. 1 by default, 10,000 at most. `prefetch` is at least as high. */
  readonly concurrency?: number | undefined;
  /**
   * Aborting closes this consumer, as its `close()` does. If it has fired before, no message is taken. That is no error,
   * and uses no attempt. With `at-least-once`, that holds even if a callback throws this signal's reason.
   */
  readonly signal?: AbortSignal | undefined;
}

const CONSUME = {
  delivery: true,
  prefetch: true,
  maxAttempts: true,
  retryPauseMs: true,
  maxCrashes: true,
  signal: true,
} as const;
const CONSUME_OPTIONS = optionNames<keyof ConsumeOptions>(CONSUME);
const ON_MESSAGE_OPTIONS = optionNames<keyof OnMessageOptions>({ ...CONSUME, errorMode: true, concurrency: true });

export const checkConsumeOptions = (options: ConsumeOptions): void =>
  checkOptions('consume(options)', options, CONSUME_OPTIONS);

/** Separates what concerns the calls from what concerns their consumer. */
export function toLoopOptions(options: OnMessageOptions, errorPath: string | undefined) {
  checkOptions('onMessage(consumer, options)', options, ON_MESSAGE_OPTIONS);
  const { errorMode = 'requeue', concurrency = 1, prefetch = 1, signal, ...rest } = options;
  if (!['requeue', 'delete', 'reject'].includes(errorMode))
    throw new InvalidArgumentError('errorMode', `${String(errorMode)} is not requeue, delete or reject`);
  if (errorMode === 'reject' && errorPath === undefined)
    throw new InvalidArgumentError('errorMode', 'the queue has no errorPath for what is rejected');
  if (errorMode !== 'requeue' && options.maxAttempts !== undefined)
    throw new InvalidArgumentError('maxAttempts', `with errorMode ${errorMode} there is one attempt`);
  checkWhole('concurrency', concurrency, { min: 1, max: CONCURRENCY_MAX });
  checkWhole('prefetch', prefetch, AT_LEAST_ONE);
  return {
    errorMode,
    concurrency,

    signal,
    consuming: { ...rest, prefetch: Math.max(prefetch, concurrency) },
  };
}

export function toSourceOptions(options: ConsumeOptions, errorPath: string | undefined): SourceOptions {
  const { delivery = 'at-least-once', prefetch = 1, maxCrashes } = options;
  if (delivery !== 'at-least-once' && delivery !== 'at-most-once')
    throw new InvalidArgumentError('delivery', `${String(delivery)} is not at-least-once or at-most-once`);
  checkWhole('prefetch', prefetch, AT_LEAST_ONE);
  const limit = limitOf(options, errorPath);
  if (maxCrashes !== undefined) checkMaxCrashes(maxCrashes, delivery, errorPath);
  return { delivery, prefetch, limit, maxCrashes };
}

function checkMaxCrashes(maxCrashes: number, delivery: Delivery, errorPath: string | undefined): void {
  checkWhole('maxCrashes', maxCrashes, { min: 1, max: ATTEMPTS_MAX });
  if (delivery === 'at-most-once')
    throw new InvalidArgumentError('maxCrashes', 'is for at-least-once: with at-most-once a crash loses the message');
  if (errorPath === undefined)
    throw new InvalidArgumentError('maxCrashes', 'the queue has no errorPath for messages that crash their consumers');
}

function limitOf(
  { maxAttempts, retryPauseMs = DEFAULT_RETRY_MS }: ConsumeOptions,
  errorPath: string | undefined,
): AttemptLimit {
  // Without a pause and a limit, a bad message would come first for ever.
  checkWhole('retryPauseMs', retryPauseMs, { min: maxAttempts === undefined ? 1 : 0, max: RETRY_PAUSE_MS_MAX });
  if (maxAttempts === undefined) return { maxAttempts: Number.POSITIVE_INFINITY, retryPauseMs };
  checkWhole('maxAttempts', maxAttempts, { min: 1, max: ATTEMPTS_MAX });
  if (errorPath === undefined)
    throw new InvalidArgumentError('maxAttempts', 'the queue has no errorPath for messages that use up their attempts');
  return { maxAttempts, retryPauseMs };
}
