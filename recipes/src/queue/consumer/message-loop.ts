/**
 * A consumer that calls a callback (Curator's `QueueConsumer`), with up to `concurrency` calls at a time. It continues
 * after errors until it is stopped.
 *
 * What must always hold: the outcome of a call settles its message. If `prefetch` allows, the next call starts without
 * waiting for that, so acknowledgements can share a transaction. Closing waits for all of them.
 */
import { type Clock, type CuratorFramework, hasCode } from 'zookeeper-client-ts';
import { isInterruption } from '../../ownership/ownership.ts';
import { isCalledFrom, runCallback } from '../../ownership/reentrancy.ts';
import { doneUnlessOffline } from '../../waiting/closing.ts';
import { GrowingPause } from '../../waiting/growing-pause.ts';
import { pause } from '../../waiting/pause.ts';
import type { QueueMessage, Verdict } from '../item/message.ts';
import type { StartSpan } from '../item/trace.ts';
import type { QueueConsumer } from './consumer.ts';

/** Processes one message. Returning acknowledges it; throwing settles it by `errorMode`. */
export type CallbackConsumer<T> = (value: T, message: Pick<QueueMessage<T>, 'path' | 'held' | 'trace'>) => unknown;

export interface MessageLoopOptions<T> {
  readonly errorMode: 'requeue' | 'delete' | 'reject';
  /** How many calls may run at the same time. 1 by default. */
  readonly concurrency?: number | undefined;
  /** Whether the consumer has a limit of attempts, and so a pause for each message that has failed. */
  readonly hasLimit?: boolean | undefined;
  readonly clock: Clock;
  /** Without the client, closing waits for a connection. */
  readonly client?: CuratorFramework | undefined;
  /** @param item the path of the item that the error is about */
  readonly report: (error: unknown, item?: string) => void;
  readonly startSpan?: StartSpan | undefined;
  readonly newConsumer: () => QueueConsumer<T>;
  readonly onEnd: () => void;
}

/** The pause before a retry after a server error, in ms. */
const REFUSED_PAUSE_MS = 5_000;

const verdictOf: Readonly<Record<MessageLoopOptions<unknown>['errorMode'], Verdict>> = {
  requeue: 'requeue',
  delete: 'ack',
  reject: 'reject',
};

export class MessageLoop<T> {
  readonly #consume: CallbackConsumer<T>;
  readonly #options: MessageLoopOptions<T>;
  readonly #closing = new AbortController();
  #consumer: QueueConsumer<T>;
  /** Settlements in progress. These promises never reject. */
  readonly #settling = new Set<Promise<boolean>>();
  #running: Promise<void> = Promise.resolve();
  /** The calls that are under way. */
  readonly #calls = new Set<Promise<unknown>>();
  /** Resolves when the time limit has passed and the messages of running calls are back in the queue. */
  readonly #interrupted: Promise<void>;
  #onInterrupted: () => void = () => undefined;
  #onClosedByCall: () => void = () => undefined;
  /** Resolves when one of the calls closes the loop. Another callback that waited for that call could deadlock. */
  readonly closedByCall = new Promise<void>((resolve) => (this.#onClosedByCall = resolve));

  constructor(consume: CallbackConsumer<T>, options: MessageLoopOptions<T>) {
    this.#consume = consume;
    this.#options = options;
    this.#consumer = options.newConsumer();
    this.#interrupted = new Promise((resolve) => (this.#onInterrupted = resolve));
  }

  start(): this {
    this.#running = this.#run();
    return this;
  }

  /** The current consumer. The loop settles its messages and ends it. */
  get consumer(): QueueConsumer<T> {
    return this.#consumer;
  }

  /**
   * Waits for running calls and, while connected, until all messages are settled. Inside a callback it does not wait.
   */
  async close(): Promise<void> {
    const ended = this.end();
    if (isCalledFrom(this)) this.#onClosedByCall();
    else await ended;
  }

  /** {@link close}, but it also waits for the call that it is called from. */
  async end(): Promise<void> {
    this.#consumer.stop();
    this.#closing.abort();
    await Promise.race([this.#whenOver(), this.#interrupted]);
  }

  /**
   * Gives the running calls of a closing loop a time limit. Then their messages are given back, which fires
   * `held.signal`, and {@link close} stops waiting.
   */
  interruptAfter(timeoutMs: number): void {
    const timer = this.#options.clock.after(timeoutMs, async () => {
      await this.#consumer.return();
      this.#onInterrupted();
    });
    void this.#running.then(() => timer.cancel());
  }

  async #whenOver(): Promise<void> {
    // A call that ends the loop before its first `await` is not among the calls yet.
    do await Promise.allSettled(this.#calls);
    while (this.#calls.size > 0);
    const { client } = this.#options;
    await (client === undefined ? this.#running : doneUnlessOffline(client, this.#running));
  }

  /** Never rejects. */
  async #run(): Promise<void> {
    const { concurrency = 1, clock, report, newConsumer, onEnd } = this.#options;
    const { signal } = this.#closing;
    for (;;) {
      const ends = await Promise.allSettled(Array.from({ length: concurrency }, () => this.#handleInTurn()));
      // If the consumer fails, exactly one of the workers receives the error.
      const failure = ends.find((end) => end.status === 'rejected');
      if (failure === undefined || signal.aborted || hasCode(failure.reason, 'CLIENT_CLOSED')) break;
      report(failure.reason);
      await pause(clock, REFUSED_PAUSE_MS, signal);
      if (signal.aborted) break;
      await this.#endConsumer();
      this.#consumer = newConsumer();
    }
    await this.#endConsumer();
    onEnd();
  }

  /** Processes messages one at a time. Rejects with the error that ends the consumer. */
  async #handleInTurn(): Promise<void> {
    const growingPause = new GrowingPause();
    for (let next = await this.#consumer.next(); !next.done; next = await this.#consumer.next()) {
      if (await this.#handle(next.value)) growingPause.reset();
      else await pause(this.#options.clock, growingPause.next(), this.#closing.signal);
    }
  }

  /** Ends the consumer, which returns unsettled messages to the queue. */
  async #endConsumer(): Promise<void> {
    await Promise.all(this.#settling);
    await this.#consumer.return();
  }

  /** Never rejects. False if the call has failed, and may be repeated at once. */
  async #handle(message: QueueMessage<T>): Promise<boolean> {
    const { value, path, held, trace } = message;
    let verdict: Verdict | 'release' = 'ack';
    let isDone = true;
    const span = this.#options.startSpan?.(message);
    const work = async () => await this.#consume(value, { path, held, ...(trace && { trace }) });
    const call = runCallback(this, () => span?.run(work) ?? work());
    this.#calls.add(call);
    try {
      await call;
    } catch (error) {
      isDone = false;
      if (held === undefined || !isInterruption(held.signal, error)) {
        span?.end({ error });
        this.#options.report(error, path);
      }
      // An interrupted call does not count as failed: its message is delivered again.
      verdict = held?.signal.aborted ? 'release' : verdictOf[this.#options.errorMode];
    }
    span?.end();
    this.#calls.delete(call);
    const settling = this.#settle(message, verdict);
    void settling.then(() => this.#settling.delete(settling));
    this.#settling.add(settling);
    if (verdict === 'requeue' && this.#options.hasLimit) return await settling;
    // The znode is deleted, so a requeued message exists only in memory until it is stored.
    if (message.held === undefined) await settling;
    return isDone;
  }

  /** Never rejects. Returns false if the message could not be settled. */
  async #settle(message: QueueMessage<T>, verdict: Verdict | 'release'): Promise<boolean> {
    try {
      if (verdict === 'release') await message.held?.release();
      else await message[verdict]();
      return true;
    } catch (error) {
      this.#options.report(error, message.path);
      // Otherwise the item might stay locked with no call processing it.
      await message.held?.release();
      return false;
    }
  }
}
