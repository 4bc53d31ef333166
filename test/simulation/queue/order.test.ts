/** One consumer keeps the order, and repeats no finished work, whatever happens to its connection. */
// @module-tag long
import { describe, expect, it } from 'vitest';
import { DistributedDelayQueue, DistributedIdQueue, DistributedPriorityQueue, string } from 'zookeeper-recipes-ts';
import type { ClientWorld } from '../../support/client/client-world.fixture.ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import { consumerOf, drain, left, newQueue, next, numbers } from '../../support/recipes/queue.fixture.ts';
import type { MessageFault } from '../../support/simulator/message-faults.ts';

const serializer = string;
const NOTHING = { items: 0, locks: 0, errors: 0 };
const work = (run: ClientWorld, ms: number) => new Promise<void>((resolve) => run.client.clock.after(ms, resolve));

const KINDS = {
  plain: ({ client }: ClientWorld) => {
    const { queue } = newQueue(client);
    return { queue, put: (value: string) => queue.put(value) };
  },
  ids: ({ client }: ClientWorld) => {
    const queue = new DistributedIdQueue(client, '/queue', { serializer });
    return { queue, put: (value: string) => queue.put(value, value) };
  },
  priorities: ({ client }: ClientWorld) => {
    const queue = new DistributedPriorityQueue(client, '/queue', { serializer });
    return { queue, put: (value: string) => queue.put(value, 1) };
  },
  delays: ({ client }: ClientWorld) => {
    const queue = new DistributedDelayQueue(client, '/queue', { serializer });
    return { queue, put: (value: string) => queue.put(value, 0) };
  },
};

const TROUBLES = {
  'a dropped connection': async (run: ClientWorld) => run.wire.breakAll(),
  'a session that has expired': async (run: ClientWorld) => {
    run.wire.refuses = true;
    run.wire.breakAll();
    await run.runFor(6_000);
    run.wire.refuses = false;
  },
  'a session that the client gives up before the server does': async (run: ClientWorld, faults: MessageFault[]) => {
    faults.push({ direction: 'reply', message: run.wire.messages.reply + 1, kind: 'one way' });
    run.wire.refuses = true;
    // These requests keep the session alive, and the client does not learn that.
    await run.runFor(2_000);
    await run.perform(() => void run.client.checkExists('/').catch(() => undefined));
    const { sessionId } = run.client;
    await run.runUntil(() => run.client.state === 'LOST', 6_000);
    expect(run.hasSession(sessionId)).toBe(true);
    run.wire.refuses = false;
  },
};

describe.each(Object.entries(TROUBLES))('after %s', (name, strike) => {
  const cases = Object.entries(KINDS).flatMap(([kind, open]) =>
    [1, 4].flatMap((prefetch) => [true, false].map((obeys) => ({ kind, open, prefetch, obeys }))),
  );
  it.each(cases)(
    'the order holds: $kind, prefetch $prefetch, signal obeyed: $obeys',
    async ({ open, prefetch, obeys }) => {
      const faults: MessageFault[] = [];
      const run = await connected({ faults });
      const { queue, put } = open(run);
      queue.on('error', () => undefined);
      await run.perform(() => Promise.all(numbers(8).map(put)));
      const finished: string[] = [];
      queue.onMessage(
        async (value, { held }) => {
          await work(run, 50);
          if (obeys) held?.signal.throwIfAborted();
          finished.push(value);
        },
        { prefetch },
      );
      await run.runFor(80);
      await strike(run, faults);
      await run.runUntil(() => left(run).items === 0, 20_000);
      expect(name === 'a dropped connection' ? finished : [...new Set(finished)]).toEqual(numbers(8));
    },
  );
});

it.each([
  { prefetch: 4, concurrency: 1 },
  { prefetch: 4, concurrency: 2 },
])('each value is finished once, whichever reply is lost: %o', async (options) => {
  for (let lost = 1; lost <= 30; lost++) {
    const faults: MessageFault[] = [];
    const run = await connected({ faults });
    const { queue, errors } = newQueue(run.client);
    const puts = [['0'], ['1', '2', '3'], ['4'], ['5'], ['6', '7'], ['8'], ['9']];
    await run.perform(() => Promise.all(puts.map((values) => queue.putMulti(values))));
    faults.push({ direction: 'reply', message: run.wire.messages.reply + lost, kind: 'cut before' });
    const finished: string[] = [];
    queue.onMessage((value) => work(run, 3).then(() => finished.push(value)), options);
    await run.runFor(5_000);
    if (options.concurrency > 1) finished.sort();
    expect({ lost, finished, errors, ...left(run) }).toEqual({ lost, finished: numbers(10), errors: [], ...NOTHING });
  }
});

describe('finished work does not run again', () => {
  it.each([
    ['the connection drops', async (run: ClientWorld) => run.wire.breakAll()],
    ['the consumer is stopped', (run: ClientWorld, stop: () => Promise<void>) => run.perform(stop)],
  ])('if it shares its znode with other values, and %s', async (_, strike) => {
    const run = await connected();
    const { queue, errors } = newQueue(run.client);
    await run.perform(() => Promise.all([queue.putMulti(['a', 'b', 'c']), queue.put('d')]));
    const started: string[] = [];
    const handle = (value: string) => work(run, started.push(value) * 50);
    const stop = queue.onMessage(handle);
    await run.runUntil(() => started.length === 2, 1_000);
    await strike(run, stop);
    await run.runFor(3_000);
    queue.onMessage(handle);
    await run.runFor(1_000);
    expect([started.join(''), errors, left(run)]).toEqual(['abcd', [], NOTHING]);
  });

  it('if its loop is left before the other values of its znode', async () => {
    const run = await connected();
    const { queue } = newQueue(run.client, { errorPath: '/errors' });
    await run.perform(() => queue.putMulti(['done', 'wrong', 'untried']));
    const consumer = consumerOf(queue);
    await run.perform(async () => (await next(consumer)).ack());
    await run.perform(async () => (await next(consumer)).reject());
    await run.perform(() => consumer.return?.());
    expect(await run.perform(() => drain(consumerOf(queue), 1))).toEqual(['untried']);
    expect(left(run)).toEqual({ ...NOTHING, errors: 1 });
  });

  it('if somebody has written to its lock', async () => {
    const run = await connected();
    const { queue } = newQueue(run.client);
    await run.perform(() => queue.put('job'));
    const { held, ack } = await run.perform(() => next(consumerOf(queue)));
    await run.performElsewhere(() => run.other.setData(`${held?.path}`, 'x'));
    await run.runFor(50);
    await run.perform(ack);
    expect([held?.signal.reason.reason, left(run)]).toEqual(['UNVERIFIED', NOTHING]);
  });

  it('if its acknowledgements together are larger than a request', async () => {
    const run = await connected();
    const queue = new DistributedIdQueue(run.client, '/queue', { serializer });
    await run.perform(() => Promise.all(numbers(64).map((value) => queue.put(value, value.padEnd(10_000, 'x')))));
    const finished: string[] = [];
    queue.onMessage((value) => finished.push(value), { concurrency: 64 });
    await run.runFor(1_000);
    expect([finished, left(run)]).toEqual([numbers(64), NOTHING]);
  });
});
