/** A call that removes an item is cut off at each of its messages. Meanwhile the queue starts anew, so the name comes again. */
import { expect, it } from 'vitest';
import type { CuratorFramework } from 'zookeeper-client-ts';
import { DistributedDelayQueue, DistributedIdQueue, SimpleDistributedQueue, string } from 'zookeeper-recipes-ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import type { MessageFault } from '../../support/simulator/message-faults.ts';

const serializer = string;
const DUE_AT = 4e12;
const simple = (client: CuratorFramework) => new SimpleDistributedQueue(client, '/queue');
const ids = (client: CuratorFramework) => new DistributedIdQueue(client, '/queue', { serializer });
const delays = (client: CuratorFramework) => new DistributedDelayQueue(client, '/queue', { serializer });
const schedule = (client: CuratorFramework, value: string) => delays(client).put(value, DUE_AT);
const isGone = (error: { reason?: string }) => (error.reason === 'GONE' ? false : Promise.reject(error));

/** `remove` resolves to whether it has removed the old item. */
const CALLS = {
  poll: {
    put: (client: CuratorFramework, value: string) => simple(client).offer(Buffer.from(value)),
    remove: async (client: CuratorFramework, _: string, taken: string[]) => {
      taken.push(String(await simple(client).poll()));
      return taken.includes('old');
    },
  },
  remove: {
    put: (client: CuratorFramework, value: string) => ids(client).put(value, 'id'),
    remove: async (client: CuratorFramework) => (await ids(client).remove('id')) === 1,
  },
  cancel: {
    put: schedule,
    remove: (client: CuratorFramework, path: string) =>
      delays(client)
        .cancel(path)
        .then(() => true, isGone),
  },
  reschedule: {
    put: schedule,
    remove: (client: CuratorFramework, path: string) =>
      delays(client)
        .reschedule(path, DUE_AT + 1)
        .then(() => true, isGone),
  },
};

it.each(Object.entries(CALLS))('a resent %s spares a new item of the same name', async (_, { put, remove }) => {
  const outcomes = new Set<boolean>();
  for (const direction of ['request', 'reply'] as const)
    for (let message = 1; message < 14; message++) {
      const faults: MessageFault[] = [];
      const run = await connected({ faults });
      await run.performElsewhere(() => put(run.other, 'old'));
      const path = `/queue/${run.childrenAt('/queue')[0]}`;
      const taken: string[] = [];
      faults.push({ message: run.wire.messages[direction] + message, direction, kind: 'cut before' });
      run.wire.refuses = true;
      const [removing] = await run.perform(() => [remove(run.client, path, taken)]);
      await run.runFor(300);
      // The call is over, or it has not come to its item yet, and may rightly find the new one.
      if (run.client.connected || run.childrenAt('/queue-producers').length < 2) continue;
      const wasRemoved = run.textAt(path) === undefined;
      await run.performElsewhere(() =>
        run.other.delete('/queue', { children: true }).then(() => put(run.other, 'new')),
      );
      expect(run.textAt(path)).toContain('new');
      run.wire.refuses = false;
      expect(await run.perform(() => removing)).toBe(wasRemoved);
      expect(taken.includes('new') || run.textAt(path)?.includes('new')).toBe(true);
      outcomes.add(wasRemoved);
    }
  expect(outcomes).toEqual(new Set([true, false]));
});

it.each(Object.entries(CALLS))(
  'a %s that is cut off twice claims no item that another took',
  { tags: ['long'] },
  async (_, calls) => {
    let cutTwice = 0;
    for (let first = 1; first < 14; first++)
      for (let second = 1; second < 13; second++) {
        const faults: MessageFault[] = [];
        const run = await connected({ faults });
        await run.performElsewhere(() => calls.put(run.other, 'old'));
        const path = `/queue/${run.childrenAt('/queue')[0]}`;
        faults.push({ message: run.wire.messages.request + first, direction: 'request', kind: 'cut before' });
        run.wire.refuses = true;
        const [removing] = await run.perform(() => [calls.remove(run.client, path, [])]);
        await run.runFor(300);
        if (run.client.connected || run.childrenAt('/queue-producers').length < 2 || run.textAt(path) === undefined)
          break;
        await run.performElsewhere(() => run.other.delete(path));
        const message = run.wire.messages.reply + second;
        faults.push({ message, direction: 'reply', kind: 'cut before' });
        run.wire.refuses = false;
        expect(await run.perform(() => removing)).toBe(false);
        cutTwice += Number(run.wire.messages.reply > message);
      }
    expect(cutTwice).toBeGreaterThan(2);
  },
);
