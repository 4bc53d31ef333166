/** What a consumer has in hand nobody else gets, whichever answers of the server were lost on the way. */
import { describe, expect, it } from 'vitest';
import { ExponentialBackoffRetry, RetryNTimes, type RetryPolicy } from 'zookeeper-client-ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import { consumerOf, left, newQueue, next } from '../../support/recipes/queue.fixture.ts';
import type { MessageFault } from '../../support/simulator/message-faults.ts';

describe('a message that is delivered at least once', () => {
  /**
   * One takes a message, while answers are lost, and another one waits for it.
   * @returns the replies that the first one got meanwhile: the last three say that the lock is made, and what is in lock and item
   */
  async function takeOver(retry: RetryPolicy, lost: readonly Pick<MessageFault, 'message' | 'connection'>[] = []) {
    const faults: MessageFault[] = [];
    const run = await connected({ faults, retry });
    const { queue } = newQueue(run.client);
    await run.perform(() => queue.put('job'));
    const first = run.wire.messages.reply + 1;
    for (const reply of lost) faults.push({ ...reply, direction: 'reply', kind: 'cut before' });
    const { value, held, ack } = await run.perform(() => next(consumerOf(queue)));
    const last = run.wire.messages.reply;
    const got: string[] = [];
    const { queue: others } = newQueue(run.other);
    others.onMessage((message) => void got.push(message));
    await run.runFor(10_000);
    expect({ lost, value, isHeld: held?.isHeld(), got }).toEqual({ lost, value: 'job', isHeld: true, got: [] });
    await run.perform(ack);
    await run.perform(() => queue.close());
    expect(left(run)).toEqual({ items: 0, locks: 0, errors: 0 });
    return { first, last };
  }

  it.each([
    ['tries again', new ExponentialBackoffRetry(100, 8)],
    ['gives up', new RetryNTimes(0, 0)],
  ])('keeps a message from others, whichever answer was lost before, on a client that %s', async (_, retry) => {
    const { first, last } = await takeOver(retry);
    expect(last - first).toBeGreaterThan(2);
    for (let message = first; message <= last; message++) await takeOver(retry, [{ message }]);
  });

  it('finds its lock after a lost reply, over another outage as well', async () => {
    const retry = new RetryNTimes(0, 0);
    const { last } = await takeOver(retry);
    for (let message = 1; message <= 4; message++)
      await takeOver(retry, [{ message: last - 2 }, { message, connection: 2 }]);
  });

  /** The first consumer holds `a`. It loses the reply or event that comes `lost` messages from now. */
  async function holdAndLose(lost: number) {
    const faults: MessageFault[] = [];
    const run = await connected({ faults });
    const { queue } = newQueue(run.client);
    await run.perform(() => Promise.all([queue.put('a'), queue.put('b')]));
    const consumer = consumerOf(queue);
    const message = await run.perform(() => next(consumer));
    faults.push({ message: run.wire.messages.reply + lost, direction: 'reply', kind: 'cut before' });
    return { run, consumer, message };
  }

  it('stays with its next consumer if the reply to a release is lost', async () => {
    const { run, message } = await holdAndLose(1);
    const other = consumerOf(newQueue(run.other).queue, { prefetch: 2 });
    await run.performElsewhere(() => next(other));
    run.wire.refuses = true;
    await run.perform(async () => message.held?.release());
    const { value, held } = await run.performElsewhere(() => next(other));
    run.wire.refuses = false;
    await run.runFor(5_000);
    expect([value, held?.isHeld()]).toEqual(['a', true]);
  });

  it.each([1, 2, 3, 4])(
    'is acknowledged, and the next one follows, if message %i after the ack is lost',
    async (lost) => {
      const { run, consumer, message } = await holdAndLose(lost);
      await run.perform(message.ack);
      const { value, ack } = await run.perform(() => next(consumer));
      await run.perform(ack);
      expect([value, left(run)]).toEqual(['b', { items: 0, locks: 0, errors: 0 }]);
    },
  );

  /** A message was taken and not handed out. @param lost the answer that is lost next, by its place behind the outage */
  async function handOutAfterOutage(lost: number): Promise<void> {
    const faults: MessageFault[] = [];
    const run = await connected({ faults, retry: new RetryNTimes(0, 0) });
    const { queue } = newQueue(run.client);
    for (const value of ['a', 'b']) await run.perform(() => queue.put(value));
    const consumer = consumerOf(queue, { prefetch: 2 });
    await run.perform(() => next(consumer));
    await run.runUntil(() => run.childrenAt('/queue-locks').length === 2, 1000);
    faults.push({ direction: 'request', message: run.wire.messages.request + 1, kind: 'cut before' });
    await run.perform(() => run.client.checkExists('/').catch(() => undefined));
    await run.runUntil(() => run.client.state === 'RECONNECTED', 5000);
    faults.push({ direction: 'reply', message: run.wire.messages.reply + lost, kind: 'cut before' });
    const { value, held } = await run.perform(() => next(consumer));
    faults.length = 0;
    const got: string[] = [];
    newQueue(run.other).queue.onMessage((message) => void got.push(message));
    await run.runFor(5000);
    expect({ lost, value, isHeld: held?.isHeld(), got }).toEqual({ lost, value: 'b', isHeld: true, got: [] });
  }

  it('is locked anew after an outage if it was not handed out, and then nobody else gets it', async () => {
    for (let lost = 1; lost <= 3; lost++) await handOutAfterOutage(lost);
  });
});
