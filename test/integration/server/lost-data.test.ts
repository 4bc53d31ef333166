/** A server comes back without its data, as a container without a volume does: its transactions are counted anew. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { watch } from 'zookeeper-client-ts/rx';
import { CuratorCache, InterProcessSemaphoreV2, SharedCount, string } from 'zookeeper-recipes-ts';
import { ZooKeeperServer } from 'zookeeper-server-ts';

it('what was known of the data before makes way for what there is now', async () => {
  const dataDir = await mkdtemp(join(tmpdir(), 'lost-data-'));
  const start = (clientPort) =>
    ZooKeeperServer.start({ dataDir, clientPort, clientPortAddress: '127.0.0.1', tickTimeMs: 100 });
  try {
    const before = await start(0);
    const { port } = before.address;
    await using client = await connect(before.connectString, { sessionTimeoutMs: 1000 });
    // Later transactions than there will be.
    for (let i = 0; i < 50; i++) await client.create('/a/b', { parents: true, orSetData: true, data: `old ${i}` });
    const limit = await new SharedCount(client, '/limit', 1).start();
    const cache = await new CuratorCache(client, '/a', { serializer: string }).start();
    const semaphore = new InterProcessSemaphoreV2(client, '/semaphore', limit);
    const seen: (string | undefined)[] = [];
    const stream = watch(client, '/a/b').data$.subscribe(({ node }) => seen.push(node?.text()));
    await expect.poll(() => seen.at(-1)).toBe('old 49');

    await before.close();
    await rm(dataDir, { recursive: true });
    await using after = await start(port);
    await using other = await connect(after.connectString);
    await other.create('/a/b', { parents: true, data: 'new' });
    await other.create('/limit', { data: Buffer.from([0, 0, 0, 2]), orSetData: true });

    await expect.poll(() => [limit.getCount(), seen.at(-1), cache.get('/a/b')?.value]).toEqual([2, 'new', 'new']);
    const leases = await semaphore.acquireMany(2, { timeoutMs: 10_000 });
    await other.setData('/a/b', 'newer');
    await expect.poll(() => [seen.at(-1), cache.get('/a/b')?.value, cache.size]).toEqual(['newer', 'newer', 2]);
    await leases.release();
    stream.unsubscribe();
    await Promise.all([limit.close(), cache.close()]);
  } finally {
    await rm(dataDir, { recursive: true, force: true });
  }
});
