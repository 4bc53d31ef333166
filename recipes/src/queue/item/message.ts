/**
 * The messages that consumers receive, and their settlement. A znode may hold several messages that were put together.
 * One consumer holds the whole znode, and deletes it when its last message is settled.
 */

import type { CallLimit, LimitedCalls } from '../../call/limited-call.ts';
import { RecipeStateError } from '../../lifecycle/recipe-state.ts';
import { inside, type Ownership } from '../../ownership/ownership.ts';
import type { TraceHeaders } from '../../serializer/trace.ts';

/** A message of a queue. Settle it with one of its methods. Until then it counts against `prefetch`. */
export interface QueueMessage<T> {
  readonly value: T;
  /** The znode that it came in. */
  readonly path: string;
  /** The producer's trace headers, if the serializer carries them: see `withTrace`. */
  readonly trace?: TraceHeaders | undefined;
  /**
   * With `at-least-once`, the item's ephemeral lock. Its signal fires before another consumer can get the item, and its
   * token grows with each delivery. `release()` returns the item's unsettled messages to their place. Undefined with
   * `at-most-once`, where the znode is already deleted.
   */
  readonly held: Ownership | undefined;
  /**
   * Acknowledges the message. Resolves when one transaction has deleted the znode and its lock (CURATOR-605). If the
   * znode holds several messages, all but the last resolve at once. A crash before the last one redelivers them all.
   * Does nothing with `at-most-once`. A limit ends only the wait: the acknowledgement goes on.
   *
   * If you have read `held.signal` and it has fired, the work may be unfinished. This then gives the message back, and
   * rejects with the signal's reason.
   *
   * @throws OwnershipLostError if the message is delivered again; SessionFailedError or
   *   ConnectionLossError if the outcome is unknown
   */
  ack(options?: CallLimit): Promise<void>;
  /**
   * Counts a failed attempt. The message returns after a pause, which doubles each time, and the others run meanwhile. After
   * `maxAttempts` it goes to `errorPath`. Resolves and rejects like {@link ack}. If you have read `held.signal` and it has
   * fired, it only gives the message back.
   */
  requeue(options?: CallLimit): Promise<void>;
  /**
   * Moves the message to the queue's `errorPath`. Resolves and rejects like {@link ack}. If you have read `held.signal`
   * and it has fired, it only gives the message back.
   * @throws RecipeStateError if the queue has none
   */
  reject(options?: CallLimit): Promise<void>;
}

/** How a message is settled. */
export type Verdict = 'ack' | 'requeue' | 'reject';

/** The payloads of a settled znode that must be stored again, by destination. */
export interface Settlement {
  readonly requeued: readonly Uint8Array[];
  readonly rejected: readonly Uint8Array[];
  /** The messages were never delivered, so no attempt is counted. */
  readonly isUntried?: boolean | undefined;
  /** The payloads of unsettled messages. They stay in the znode. */
  readonly kept?: readonly Uint8Array[] | undefined;
}

/** One item of a znode, with its payload and its deserialized value. */
export interface ReadItem<T> {
  readonly payload: Uint8Array;
  readonly value: T;
  readonly trace?: TraceHeaders | undefined;
}

export interface ItemMessagesOptions<T> {
  readonly path: string;
  readonly items: readonly ReadItem<T>[];
  readonly held: Ownership | undefined;
  readonly hasErrorPath: boolean;
  /** How many attempts have failed, as far as the znode counts them. */
  readonly failed?: number | undefined;
  /** How many of the messages a consumer with a lock has received so far. */
  readonly handedOut?: (() => number) | undefined;
  /** Without it, the messages ignore limits. */
  readonly calls?: LimitedCalls | undefined;
  /** Called when all messages are settled. After a failure, settling a message calls it again. */
  readonly settle: (settlement: Settlement) => Promise<void>;
}

const laterAttempts = new WeakMap<object, number>();

/** The number of the attempt that a message was delivered for, from 1. */
export const attemptOf = (message: QueueMessage<unknown>): number => laterAttempts.get(message) ?? 1;

/** A taken znode and the verdicts on its messages. */
export class ItemMessages<T> {
  readonly messages: readonly QueueMessage<T>[];
  readonly #options: ItemMessagesOptions<T>;
  /** By message index. */
  readonly #verdicts = new Map<number, Verdict>();
  /** The indexes of the messages whose work has ended after the signal. They get no verdict. */
  readonly #interrupted = new Set<number>();
  #settling: Promise<void> | undefined;
  /** How many verdicts settle the znode. */
  #expected: number;

  constructor(options: ItemMessagesOptions<T>) {
    const { items, path, held } = options;
    this.#options = options;
    this.#expected = items.length;
    this.messages = items.map(({ value, trace }, index) => ({
      value,
      path,
      held,
      ack: (limit) => this.#limit(limit, index, 'ack'),
      requeue: (limit) => this.#limit(limit, index, 'requeue'),
      reject: (limit) => this.#limit(limit, index, 'reject'),
      ...(trace && { trace }),
    }));
    if (options.failed) for (const message of this.messages) laterAttempts.set(message, options.failed + 1);
  }

  /** The verdicts so far, if only some of the messages have one. */
  get progress(): Settlement | undefined {
    const { size } = this.#verdicts;
    return size > 0 && size < this.#options.items.length ? this.#settlement() : undefined;
  }

  /** How many messages have a verdict. */
  get settled(): number {
    return this.#verdicts.size;
  }

  /** Only the first `count` messages were delivered. Returns whether some of those are still to be settled. */
  expectOnly(count: number): boolean {
    this.#expected = count;
    return this.#verdicts.size < count;
  }

  #limit(limit: CallLimit | undefined, index: number, verdict: Verdict): Promise<void> {
    const deciding = this.#decide(index, verdict);
    return this.#options.calls?.close(limit, deciding, verdict) ?? deciding;
  }

  async #decide(index: number, verdict: Verdict): Promise<void> {
    const { path, held, hasErrorPath, settle } = this.#options;
    const earlier = this.#verdicts.get(index) ?? verdict;
    if (earlier !== verdict)
      throw new RecipeStateError(`the message was settled by ${earlier} before: ${path}`, { path });
    if (verdict === 'reject' && !hasErrorPath)
      throw new RecipeStateError(`the queue has no errorPath for what is rejected: ${path}`, { path });
    // Interrupted work is neither done nor failed.
    if (held !== undefined && !this.#verdicts.has(index) && inside.hasHeardEnd(held)) {
      this.#interrupted.add(index);
      // The lock stays while another message of the znode is being processed.
      if (this.settled + this.#interrupted.size >= (this.#options.handedOut?.() ?? 0)) await held.release();
      if (verdict === 'ack') throw held.signal.reason;
      return;
    }
    this.#verdicts.set(index, verdict);
    if (this.#verdicts.size < this.#expected) return;
    this.#settling ??= settle(this.#settlement());
    try {
      await this.#settling;
    } catch (error) {
      this.#settling = undefined;
      throw error;
    }
  }

  #settlement(): Settlement {
    const settlement = { requeued: this.#payloads('requeue'), rejected: this.#payloads('reject') };
    const isWhole = this.#verdicts.size === this.#options.items.length;
    return isWhole ? settlement : { ...settlement, kept: this.#payloads(undefined) };
  }

  #payloads(verdict: Verdict | undefined): Uint8Array[] {
    const { items } = this.#options;
    return items.filter((_item, index) => this.#verdicts.get(index) === verdict).map(({ payload }) => payload);
  }
}
