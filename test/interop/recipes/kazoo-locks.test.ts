/** Our locks on a path that kazoo's use, on a real Apache ZooKeeper: they are refused, or take turns under kazoo's name. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type CuratorFramework, connect } from 'zookeeper-client-ts';
import { InterProcessMutex, InterProcessSemaphoreV2 } from 'zookeeper-recipes-ts';
import {
  type ApacheZooKeeper,
  startApacheZooKeeper,
  whyNoApacheZooKeeper,
} from '../../support/apache/apache-zookeeper.ts';
import { CrossPeer } from '../../support/apache/cross-peer.fixture.ts';
import { interopDir } from '../../support/apache/scripts.ts';

const missing = whyNoApacheZooKeeper();
if (missing !== undefined) console.warn(`skipped: no Apache ZooKeeper here: ${missing}`);

class KazooPeer extends CrossPeer {
  protected override get command(): readonly string[] {
    return ['/usr/bin/python3', `${interopDir}/cross_peer.py`];
  }
}

let server: ApacheZooKeeper;
let client: CuratorFramework;

describe.skipIf(missing !== undefined)('with kazoo on the same path', () => {
  beforeAll(async () => {
    server = await startApacheZooKeeper();
    client = await connect(server.connectString);
  });
  afterAll(async () => {
    await client?.close();
    await server?.stop();
  });

  it.each([
    ['/lock', ['lock', '/lock', '-1']],
    ['/read', ['rwlock', 'read', '/read', '-1']],
    ['/semaphore', ['semaphore', '/semaphore', '2', '-1']],
  ])('a mutex and a semaphore are refused at its %s', async (path, args) => {
    await using python = new KazooPeer(server.connectString, ...args);
    await python.line('ACQUIRED');
    await expect(new InterProcessMutex(client, path).acquire()).rejects.toThrow('kazoo');
    await expect(new InterProcessSemaphoreV2(client, path, 2).acquire()).rejects.toThrow('kazoo');
  });

  it("a mutex with the plain name __lock__ and kazoo's Lock wait for each other", async () => {
    const mutex = new InterProcessMutex(client, '/shared', { plainName: '__lock__' });
    const first = await mutex.acquire();
    await using python = new KazooPeer(server.connectString, 'lock', '/shared', '-1');
    await expect.poll(() => client.getChildren('/shared'), { timeout: 10_000 }).toHaveLength(2);
    const releasedAt = Date.now();
    await first.release();
    expect((await python.line('ACQUIRED')).at).toBeGreaterThanOrEqual(releasedAt);
    expect(await mutex.tryAcquire()).toBeUndefined();
    python.say();
    await using second = await mutex.acquire();
    expect(second.isHeld()).toBe(true);
  });
});
