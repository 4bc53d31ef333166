/** `maxCrashes`: a job that kills its workers reaches the error path, and no other job does. */
import { expect, it } from 'vitest';
import type { OnMessageOptions } from 'zookeeper-recipes-ts';
import { type ClientWorld, FORGOTTEN_MS } from '../../support/client/client-world.fixture.ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import { consumerOf, drain, left, newQueue, next } from '../../support/recipes/queue.fixture.ts';
import type { MessageFault } from '../../support/simulator/message-faults.ts';

const errorPath = '/errors';

/** Starts one consumer after the other. `poison` hangs, with all that runs beside it, until the session has expired. */
async function runUntilEmpty(run: ClientWorld, options: OnMessageOptions) {
  const finished: string[] = [];
  const errors: unknown[] = [];
  let crashes = 0;
  while (left(run).items > 0 && crashes < 10) {
    const worker = newQueue(run.client, { errorPath });
    let hasCrashed = false;
    worker.queue.onMessage(async (value) => {
      hasCrashed ||= value === 'poison';
      await new Promise<void>((resolve) => run.client.clock.after(10, () => hasCrashed || resolve()));
      finished.push(value);
    }, options);
    await run.runUntil(() => hasCrashed || left(run).items === 0, 5_000);
    errors.push(...worker.errors);
    if (!hasCrashed) break;
    crashes++;
    run.wire.refuses = true;
    run.wire.breakAll();
    await run.perform(() => worker.queue.close({ timeoutMs: 0 }));
    await run.runFor(FORGOTTEN_MS);
    run.wire.refuses = false;
  }
  return { crashes, finished: finished.sort(), errors };
}

it.each([
  [{ maxCrashes: 1 }, 1],
  [{ maxCrashes: 3 }, 3],
  [{ maxCrashes: 3, prefetch: 8 }, 3],
  [{ maxCrashes: 2, concurrency: 8, maxAttempts: 1 }, 2],
  // The first crash does not tell which of the jobs has caused it.
  [{ maxCrashes: 1, concurrency: 8 }, 2],
])('with %o, the job that crashes is given up after %d crashes, and the others are done', async (options, crashes) => {
  const run = await connected();
  const { queue } = newQueue(run.other);
  await run.performElsewhere(() => Promise.all(['a', 'poison', 'b', 'c'].map((value) => queue.put(value))));
  const outcome = await runUntilEmpty(run, options);
  expect({ ...outcome, finished: [...new Set(outcome.finished)] }).toMatchObject({
    crashes,
    finished: ['a', 'b', 'c'],
    errors: [{ message: expect.stringContaining(`(${crashes} in all)`) }],
  });
  expect(left(run)).toEqual({ items: 0, locks: 0, errors: 1 });
  // Whoever consumes the error path counts anew.
  expect(run.textAt('/errors/queue-0000000000')).toMatch(/poison.$/);
});

it('a release, a failed attempt, an unused prefetch and a dropped connection are no crashes', async () => {
  const run = await connected();
  const { queue, errors } = newQueue(run.client, { errorPath });
  await run.perform(() => Promise.all([queue.put('a'), queue.put('b')]));
  const stored = run.textAt('/queue/queue-0000000001');
  const options = { maxCrashes: 1, maxAttempts: 9, retryPauseMs: 0 };
  const prefetching = consumerOf(queue, { ...options, prefetch: 2 });
  await run.perform(() => next(prefetching));
  await run.runFor(10);
  await run.perform(() => prefetching.return?.());
  expect(errors.splice(0).map(String)).toEqual([expect.stringContaining('without settling')]);
  expect(run.textAt('/queue/queue-0000000001')).toBe(stored);
  const consumer = consumerOf(queue, options);
  await run.perform(async () => (await next(consumer)).held?.release());
  await run.perform(async () => (await next(consumer)).requeue());
  const { held } = await run.perform(() => next(consumer));
  run.wire.breakAll();
  await run.runFor(50);
  await run.perform(() => held?.release());
  expect(await run.perform(() => drain(consumer, 2))).toEqual(['a', 'b']);
  expect([errors, left(run)]).toEqual([[], { items: 0, locks: 0, errors: 0 }]);
});

it('a lost reply is no crash, whichever it is', async () => {
  for (let lost = 1; lost <= 14; lost++) {
    const faults: MessageFault[] = [];
    const run = await connected({ faults });
    const { queue } = newQueue(run.other);
    await run.performElsewhere(() => Promise.all([queue.put('a'), queue.put('b')]));
    faults.push({ direction: 'reply', message: run.wire.messages.reply + lost, kind: 'cut before' });
    const outcome = await runUntilEmpty(run, { maxCrashes: 1 });
    expect({ lost, ...outcome }).toEqual({ lost, crashes: 0, finished: ['a', 'b'], errors: [] });
  }
});

it.each([
  [{ maxCrashes: 0 }, errorPath, /maxCrashes/],
  [{ maxCrashes: 1.5 }, errorPath, /maxCrashes/],
  [{ maxCrashes: 1, delivery: 'at-most-once' }, errorPath, /is for at-least-once/],
  [{ maxCrashes: 1 }, undefined, /has no errorPath/],
] as const)('refuses %o with the error path %s', async (options, errorPath, message) => {
  const { queue } = newQueue((await connected()).client, { errorPath });
  expect(() => queue.onMessage(() => undefined, options)).toThrow(message);
  expect(() => consumerOf(queue, options)).toThrow(message);
});
