/** Curator's queues of both versions on the same path, with no options. */
import { setTimeout as sleep } from 'node:timers/promises';
import { TestingServer } from 'curator-ts/testing';
import { expect, it } from 'vitest';
import { versions } from './versions.ts';

const { released, current } = versions;
const numbers = (prefix: string) => Array.from({ length: 200 }, (_, index) => `${prefix} ${index}`);

it.each([
  ['DistributedQueue', undefined],
  ['DistributedIdQueue', 'a_b'],
  ['DistributedPriorityQueue', 1],
  ['DistributedDelayQueue', 0],
] as const)("a backlog of the release's %s arrives whole, beside its consumer and over a sweep", async (kind, rank) => {
  await using server = await TestingServer.start({ containerCheckIntervalMs: 200 });
  await using old = await released.connect(server.connectString);
  await using client = await current.connect(server.connectString);
  await using theirs = new released[kind](old, '/mail', { serializer: released.string });
  await using ours = new current[kind](client, '/mail', { serializer: current.string });
  const putAll = (queue, prefix: string) => Promise.all(numbers(prefix).map((value) => queue.put(value, rank)));
  const czxid = async () => (await client.checkExists('/mail'))?.czxid ?? 0n;
  await putAll(theirs, 'stored');
  const container = await czxid();
  const got: [string[], string[]] = [[], []];
  for (const [index, queue] of [theirs, ours].entries())
    queue.onMessage((value) => sleep(2).then(() => got[index].push(value)));
  await expect.poll(czxid, { timeout: 20_000 }).toBeGreaterThan(container);
  await Promise.all([putAll(theirs, 'theirs'), putAll(ours, 'ours')]);
  await expect.poll(() => got.flat().length, { timeout: 20_000 }).toBeGreaterThanOrEqual(600);
  expect(got.flat().sort()).toEqual(['stored', 'theirs', 'ours'].flatMap(numbers).sort());
  expect(got.map(({ length }) => length > 0)).toEqual([true, true]);
});
