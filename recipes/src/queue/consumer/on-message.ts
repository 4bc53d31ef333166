/** The callbacks of Curator's queues (its `QueueConsumer`): the outcome of a call settles its message. */

import type { Clock, CuratorFramework } from 'zookeeper-client-ts';
import { callHandler } from 'zookeeper-client-ts/internal';
import { runWork } from '../../call/run-work.ts';
import { inside, isInterruption } from '../../ownership/ownership.ts';
import type { QueueConsumer } from '../../work/consumer.ts';
import { isStopped } from '../../work/draining.ts';
import { CallbackLoop, type Handled } from '../../work/message-loop.ts';
import { attemptOf, type QueueMessage, type Verdict } from '../item/message.ts';
import type { StartSpan } from '../item/spans.ts';

/**
 * Processes one message. Returning acknowledges it; throwing settles it by `errorMode`. If it returns an Observable, the
 * call lasts until that ends, or `held.signal` unsubscribes. If a call has read `held.signal`, and returns after that has
 * fired, its message is delivered again.
 */
export type CallbackConsumer<T> = (value: T, message: Pick<QueueMessage<T>, 'path' | 'held' | 'trace'>) => unknown;

export interface MessageLoopOptions<T> {
  readonly errorMode: 'requeue' | 'delete' | 'reject';
  /** How many calls may run at the same time. 1 by default. */
  readonly concurrency?: number | undefined;
  readonly clock: Clock;
  /** Without the client, closing waits for a connection. */
  readonly client?: CuratorFramework | undefined;
  /** @param item the path of the item that the error is about */
  readonly report: (error: unknown, item?: string, attempt?: number) => void;
  /** Learns of each call, so that one that hangs can be logged. */
  readonly follow?: ((call: Promise<unknown>, item: string, attempt: number | undefined) => void) | undefined;
  readonly startSpan?: StartSpan | undefined;
  readonly newConsumer: () => QueueConsumer<QueueMessage<T>>;
  readonly onEnd: () => void;
  /** Closes the loop. */
  readonly signal?: AbortSignal | undefined;
}

const verdictOf: Readonly<Record<MessageLoopOptions<unknown>['errorMode'], Verdict>> = {
  requeue: 'requeue',
  delete: 'ack',
  reject: 'reject',
};

export class MessageLoop<T> extends CallbackLoop<QueueMessage<T>> {
  readonly #consume: CallbackConsumer<T>;
  readonly #options: MessageLoopOptions<T>;

  constructor(consume: CallbackConsumer<T>, options: MessageLoopOptions<T>) {
    super({ ...options, handle: (message) => this.#handle(message) });
    this.#consume = consume;
    this.#options = options;
  }

  /** Never rejects. */
  async #handle(message: QueueMessage<T>): Promise<Handled> {
    const { value, path, held, trace } = message;
    let verdict: Verdict | 'release' = 'ack';
    let isDone = true;
    const attempt = attemptOf(message);
    const span = this.#options.startSpan?.(message);
    const { clock, client } = this.#options;
    const consume = () => this.#consume(value, { path, held, ...(trace && { trace }) });
    const toHandler = () => ({
      describe: () => `the consumer of ${path}`,
      isOver: () => client?.lifecycle === 'STOPPED',
    });
    const work = () => callHandler(clock, () => runWork(consume, held), toHandler);
    try {
      const call = span?.run(work) ?? work();
      this.#options.follow?.(call, path, attempt);
      await call;
      if (held !== undefined && inside.hasHeardEnd(held)) verdict = 'release';
    } catch (error) {
      isDone = false;
      const wasStopped = isStopped(client, this.#options.signal, error);
      const hasEnded = held !== undefined && !inside.isHeld(held);
      if (held === undefined || !(wasStopped || (hasEnded && isInterruption(held.signal, error)))) {
        span?.end({ error });
        this.#options.report(error, path, attempt);
      }
      // An interrupted call does not count as failed: its message is delivered again.
      verdict = held !== undefined && (wasStopped || hasEnded) ? 'release' : verdictOf[this.#options.errorMode];
    }
    span?.end();
    const settling = this.#settle(message, verdict);
    // The message has a pause of its own, so the lane needs none.
    if (verdict === 'requeue') return { settling, goesOn: settling };
    // The znode is deleted, so a rejected message exists only in memory until it is stored.
    return { settling, goesOn: held === undefined ? settling.then(() => isDone) : isDone };
  }

  /** Never rejects. Returns false if the message could not be settled. */
  async #settle(message: QueueMessage<T>, verdict: Verdict | 'release'): Promise<boolean> {
    const { held } = message;
    try {
      if (verdict !== 'release') await message[verdict]();
      // This counts no attempt, and keeps the lock for the running calls of the same znode.
      else if (held !== undefined && inside.hasHeardEnd(held)) await message.requeue();
      else await held?.release();
      return true;
    } catch (error) {
      this.#options.report(error, message.path);
      // Otherwise the item might stay locked with no call processing it.
      await held?.release();
      return false;
    }
  }
}
