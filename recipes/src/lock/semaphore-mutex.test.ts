import { describe, expect, it } from 'vitest';
import { FakeServers, settle } from '../fake-client.fixture.ts';
import type { Ownership } from '../ownership/ownership.ts';
import { InterProcessMultiLock } from './multi-lock.ts';
import { InterProcessMutex } from './mutex.ts';
import { InterProcessReadWriteLock } from './read-write-lock.ts';
import { InterProcessSemaphoreV2 } from './semaphore.ts';
import { InterProcessSemaphoreMutex } from './semaphore-mutex.ts';

const PATH = '/locks/import';

const newClient = (servers: FakeServers) => servers.newClient().start().framework;

/** What an acquire has come to so far. */
function follow(acquiring: Promise<Ownership>): { held: Ownership | undefined } {
  const outcome: { held: Ownership | undefined } = { held: undefined };
  void acquiring.then((held) => {
    outcome.held = held;
  });
  return outcome;
}

const others = {
  mutex: (servers: FakeServers) => new InterProcessMutex(newClient(servers), PATH),
  'read lock': (servers: FakeServers) => new InterProcessReadWriteLock(newClient(servers), PATH).readLock,
  'write lock': (servers: FakeServers) => new InterProcessReadWriteLock(newClient(servers), PATH).writeLock,
};

describe('InterProcessSemaphoreMutex', () => {
  it('is held once at a time, and not entered again', async () => {
    const mutex = new InterProcessSemaphoreMutex(newClient(new FakeServers()), PATH);
    await mutex.using(async () => {
      expect(await mutex.tryAcquire()).toBeUndefined();
    });
    expect((await mutex.tryAcquire())?.isHeld()).toBe(true);
  });

  describe.each(Object.entries(others))('beside a %s at its path', (_name, newOther) => {
    it('waits for it, and has a higher token', async () => {
      const servers = new FakeServers();
      const mutex = new InterProcessSemaphoreMutex(newClient(servers), PATH);
      const before = await newOther(servers).acquire();
      expect(await mutex.tryAcquire()).toBeUndefined();
      expect([...servers.znodes.keys()]).toEqual([before.path]);
      const after = follow(mutex.acquire());
      await settle();
      expect(after.held).toBeUndefined();
      await before.release();
      await settle();
      expect(after.held?.isHeld()).toBe(true);
      expect(after.held?.token).toBeGreaterThan(before.token);
      await after.held?.release();
      expect(servers.znodes.size).toBe(0);
    });

    it('is waited for, also by one that has come before it had its lease', async () => {
      const servers = new FakeServers();
      const before = await new InterProcessSemaphoreMutex(newClient(servers), PATH).acquire();
      const mutex = follow(new InterProcessSemaphoreMutex(newClient(servers), PATH).acquire());
      const other = newOther(servers);
      expect(await other.tryAcquire()).toBeUndefined();
      const next = follow(other.acquire());
      await settle();
      expect(next.held).toBeUndefined();
      await before.release();
      await settle();
      expect([next.held?.isHeld(), mutex.held]).toEqual([true, undefined]);
      await next.held?.release();
      await settle();
      expect(mutex.held?.isHeld()).toBe(true);
      const tokens = [before, next.held, mutex.held].map((held) => held?.token ?? 0n);
      expect(tokens).toEqual(tokens.toSorted((a, b) => Number(a - b)));
    });
  });

  it('a larger semaphore at the path of a mutex is refused', async () => {
    const servers = new FakeServers();
    const held = await new InterProcessMutex(newClient(servers), PATH).acquire();
    const acquiring = new InterProcessSemaphoreV2(newClient(servers), PATH, 2).acquire();
    await expect(acquiring).rejects.toThrow('is also used by a mutex');
    expect(held.isHeld()).toBe(true);
  });

  it('who holds one of them enters the other as its owner', async () => {
    const client = newClient(new FakeServers());
    const locks = [new InterProcessMutex(client, PATH), new InterProcessSemaphoreMutex(client, PATH)] as const;
    for (const [outer, inner] of [locks, locks.toReversed()] as const) {
      const isHeld = await outer?.using((owner) => inner?.using((held) => held.isHeld(), { owner }));
      expect(isHeld).toBe(true);
    }
    for (const both of [locks, locks.toReversed()]) {
      expect(await new InterProcessMultiLock(client, both).using((held) => held.isHeld())).toBe(true);
    }
  });

  it('has ended when somebody deletes its place in the line, and leaves nothing behind', async () => {
    const servers = new FakeServers();
    const held = await new InterProcessSemaphoreMutex(newClient(servers), PATH).acquire();
    await settle();
    servers.delete([...servers.znodes.keys()].find((path) => path.includes('-lock-')) ?? '');
    await settle();
    expect(held.isHeld()).toBe(false);
    expect(held.signal.reason).toMatchObject({ reason: 'NODE_DELETED' });
    await held.release();
    expect(servers.znodes.size).toBe(0);
  });

  it('loses its lease while it waits for the others: it begins anew', async () => {
    const servers = new FakeServers();
    const before = await new InterProcessMutex(newClient(servers), PATH).acquire();
    const client = servers.newClient().start();
    const waiting = follow(new InterProcessSemaphoreMutex(client.framework, PATH).acquire());
    await settle();
    client.lose();
    await settle();
    await before.release();
    await settle();
    expect(waiting.held?.isHeld()).toBe(true);
    await waiting.held?.release();
    expect(servers.znodes.size).toBe(0);
  });
});
