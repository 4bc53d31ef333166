/** What many keys cost an instance. The server has a process of its own. */
// @module-tag measures
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, it, onTestFinished, vi } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { shards } from 'zookeeper-recipes-ts';
import { ZkServerProcess } from '../../support/process/zkserver-process.fixture.ts';
import { keysOf, ShardOwners, untilSignal } from '../../support/recipes/shard-owners.fixture.ts';

const PATIENCE = { timeout: 90_000, interval: 10 };
const OPTIONS = { sessionTimeoutMs: 30_000 };

function heapBytes(): number {
  setFlagsFromString('--expose-gc');
  runInNewContext('gc')();
  return process.memoryUsage().heapUsed;
}

/** Follows the turns of the event loop. It counts CPU time, so that a busy machine changes little. */
function measureTurns(onTurn: () => void): () => number {
  let [before, longestMs] = [process.cpuUsage(), 0];
  const timer = setInterval(() => {
    const { user, system } = process.cpuUsage(before);
    longestMs = Math.max(longestMs, (user + system) / 1000);
    before = process.cpuUsage();
    onTurn();
  }, 1);
  onTestFinished(() => clearInterval(timer));
  return () => longestMs;
}

it('10,000 keys start, move and stop without blocking the event loop for long', { timeout: 180_000 }, async () => {
  await using server = await ZkServerProcess.start();
  await using client = await connect(server.connectString, OPTIONS);
  await using other = await connect(server.connectString, OPTIONS);
  const owners = new ShardOwners();
  const keys = keysOf(10_000);
  let [running, mostStopped] = [0, 0];
  const longestTurnMs = measureTurns(() => {
    [running, mostStopped] = [owners.running.size, Math.max(mostStopped, running - owners.running.size)];
  });
  const a = shards(client, '/tenants', { keys }, owners.workOf('a'));
  await expect.poll(() => owners.running.size, PATIENCE).toBe(10_000);
  const b = shards(other, '/tenants', { keys }, owners.workOf('b'));
  await expect.poll(() => owners.starts > 14_500 && owners.running.size, PATIENCE).toBe(10_000);
  await Promise.all([a.close(), b.close()]);
  expect(owners.violations).toEqual([]);
  expect(mostStopped).toBeLessThan(1000);
  expect(longestTurnMs()).toBeLessThan(500);
});

it('ever-new keys leave the heap where it was', { timeout: 180_000 }, async () => {
  await using server = await ZkServerProcess.start();
  await using client = await connect(server.connectString, OPTIONS);
  await using instance = shards(client, '/tenants', { keys: [], settleMs: 0 }, (_key, held) => untilSignal(held));
  let round = 0;
  const heapAfter = async (rounds: number) => {
    for (const last = round + rounds; round < last; round++) {
      const keys = keysOf(1000, `round ${round}`);
      instance.setKeys(keys);
      // `expect.poll` would keep the keys of each round until the test ends.
      await vi.waitUntil(() => keys.every((key) => instance.ownedKeys.has(key)), PATIENCE);
    }
    return heapBytes();
  };
  // A single sample may include the keys of the round before, while they are given back.
  const lowestAfter = async (rounds: number) =>
    Math.min(await heapAfter(rounds), await heapAfter(1), await heapAfter(1));
  const before = await lowestAfter(5);
  // Less than 50 bytes for each key.
  expect((await lowestAfter(30)) - before).toBeLessThan(1_500_000);
});
