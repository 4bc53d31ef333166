import { describe, expect, it } from 'vitest';
import { ConnectionLossError, InvalidArgumentError, NoAuthError } from 'zookeeper-client-ts';
import { EventSource, sequenceSuffix } from 'zookeeper-client-ts/internal';
import { toSessionId } from 'zookeeper-protocol-ts';
import { AcquireTimeoutError } from '../call/acquire-timeout.ts';
import { afterMicrotasks, type FakeClient, FakeServers, settle } from '../fake-client.fixture.ts';
import { UnknownContenderError } from '../ownership/contender-names.ts';
import type { Held } from './lock.ts';
import { InterProcessMultiLock } from './multi-lock.ts';
import { InterProcessSemaphoreV2, type SharedCountReader } from './semaphore.ts';

const PATH = '/limits/workers';

function newSemaphore(servers = new FakeServers(), limit: number | SharedCountReader = 2) {
  const client = servers.newClient().start();
  return { servers, client, semaphore: new InterProcessSemaphoreV2(client.framework, PATH, limit, { data: 'me' }) };
}

function follow<T extends Held>(acquiring: Promise<T>): { held: T | undefined; error: unknown } {
  const outcome: { held: T | undefined; error: unknown } = { held: undefined, error: undefined };
  acquiring.then(
    (held) => {
      outcome.held = held;
    },
    (error) => {
      outcome.error = error;
    },
  );
  return outcome;
}

const leasesOf = (servers: FakeServers) => servers.childrenOf(`${PATH}/leases`);
const lineOf = (servers: FakeServers) => servers.childrenOf(`${PATH}/locks`);

/** A limit that the test changes. */
class Limit implements SharedCountReader {
  readonly #events = new EventSource<{ change: [] }>();
  #count: number;

  constructor(count: number) {
    this.#count = count;
  }

  getCount(): number {
    return this.#count;
  }

  on(event: 'change', listener: () => void): () => void {
    return this.#events.on(event, listener);
  }

  set(count: number): void {
    this.#count = count;
    this.#events.emit('change');
  }
}

describe('InterProcessSemaphoreV2', () => {
  it('who has had the entry lock calls others of its client, if there is room for all who stand in front of them', async () => {
    const limit = new Limit(1);
    const { servers, client, semaphore } = newSemaphore(new FakeServers(), limit);
    const newCall = () => follow(new InterProcessSemaphoreV2(client.framework, PATH, limit).acquire());
    const first = await semaphore.acquire();
    const second = newCall();
    await settle();
    const frozen = servers.createSequential(`${PATH}/locks/lock-`, '', toSessionId(99n));
    const [third, last] = [newCall(), newCall()];
    await settle();
    limit.set(4);
    await settle();
    expect([second, third].map(({ held }) => held?.isHeld())).toEqual([true, true]);
    // The one place that is left belongs to the one who doesn't move.
    expect([last.held, leasesOf(servers).length]).toEqual([undefined, 3]);
    servers.delete(frozen.path);
    await settle();
    expect([last.held?.isHeld(), leasesOf(servers).length, lineOf(servers)]).toEqual([true, 4, []]);
    await Promise.all([first, second.held, third.held, last.held].map((held) => held?.release()));
    expect(servers.znodes.size).toBe(0);
  });

  it('grants as many leases as the limit says; the next one waits until one is returned', async () => {
    const servers = new FakeServers();
    const first = await newSemaphore(servers).semaphore.acquire();
    const second = await newSemaphore(servers).semaphore.acquire();
    const third = follow(newSemaphore(servers).semaphore.acquire());
    await settle();
    expect(third.held).toBeUndefined();
    expect(first.path).toMatch(/^\/limits\/workers\/leases\/_c_[0-9a-f-]{36}-lease-[0-9]{10}$/);
    expect(servers.read(first.path).data.toString()).toBe('me');
    expect(lineOf(servers)).toHaveLength(1);
    await first.release();
    await settle();
    expect(third.held?.isHeld()).toBe(true);
    expect(third.held?.token).toBeGreaterThan(second.token);
    expect(lineOf(servers)).toEqual([]);
  });

  it('only the first of those who wait watches the leases', async () => {
    const servers = new FakeServers();
    const { semaphore } = newSemaphore(servers);
    await semaphore.acquireMany(2);
    for (let waiters = 0; waiters < 3; waiters++) void newSemaphore(servers).semaphore.acquire();
    await settle();
    expect(servers.childWatches.filter(({ path }) => path.endsWith('/leases'))).toHaveLength(1);
  });

  describe('several leases', () => {
    it('are granted together, and returned together or one by one', async () => {
      const { servers, semaphore } = newSemaphore(new FakeServers(), 3);
      const three = await semaphore.acquireMany(3);
      expect(leasesOf(servers)).toHaveLength(3);
      await three.parts[0]?.release();
      expect(three.isHeld()).toBe(false);
      expect(three.parts[1]?.isHeld()).toBe(true);
      expect(leasesOf(servers)).toHaveLength(2);
      await three.release();
      expect(leasesOf(servers)).toEqual([]);
    });

    it('are not overtaken by those who want one', async () => {
      const servers = new FakeServers();
      const held = await newSemaphore(servers).semaphore.acquire();
      const two = follow(newSemaphore(servers).semaphore.acquireMany(2));
      await settle();
      const one = follow(newSemaphore(servers).semaphore.acquire());
      await settle();
      expect(one.held).toBeUndefined();
      await held.release();
      await settle();
      expect(two.held?.isHeld()).toBe(true);
      expect(one.held).toBeUndefined();
      await two.held?.release();
      await settle();
      expect(one.held?.isHeld()).toBe(true);
    });

    it.each([0, -1, 1.5, 3])('%d of a limit of 2 are refused', async (quantity) => {
      await expect(newSemaphore().semaphore.acquireMany(quantity)).rejects.toBeInstanceOf(InvalidArgumentError);
    });

    // Guards against CURATOR-462, 335: a failed semaphore acquire leaves its leases behind.
    it('that can not all be made leave none behind (CURATOR-462)', async () => {
      const { servers, client, semaphore } = newSemaphore(new FakeServers(), 3);
      let creates = 0;
      client.onRequest = (operation) => {
        if (operation === 'create' && ++creates === 3) throw new NoAuthError('not permitted');
      };
      await expect(semaphore.acquireMany(3)).rejects.toBeInstanceOf(NoAuthError);
      expect(servers.znodes.size).toBe(0);
    });
  });

  describe('leaves nothing behind', () => {
    it('when the time is up', async () => {
      const { servers, client, semaphore } = newSemaphore();
      const held = await semaphore.acquireMany(2);
      const waiting = follow(semaphore.acquire({ timeoutMs: 100 }));
      await client.clock.advance(100);
      expect(waiting.error).toBeInstanceOf(AcquireTimeoutError);
      expect(leasesOf(servers)).toHaveLength(2);
      expect(lineOf(servers)).toEqual([]);
      await held.release();
      expect(servers.clock.timers).toBe(0);
      expect(servers.childWatches).toEqual([]);
    });

    it('when nothing is to be had at once', async () => {
      const { servers, semaphore } = newSemaphore();
      await semaphore.acquireMany(2);
      expect(await semaphore.tryAcquire()).toBeUndefined();
      await expect(semaphore.acquire({ timeoutMs: 0 })).rejects.toBeInstanceOf(AcquireTimeoutError);
      await expect(semaphore.acquireMany(2, { timeoutMs: 0 })).rejects.toBeInstanceOf(AcquireTimeoutError);
      expect(leasesOf(servers)).toHaveLength(2);
      expect(lineOf(servers)).toEqual([]);
    });

    it('when the leases can not be listed (CURATOR-335)', async () => {
      const { servers, client, semaphore } = newSemaphore();
      client.onAnswer = (operation, path) => {
        if (operation === 'getChildren' && path.endsWith('leases')) throw new NoAuthError('not permitted');
      };
      await expect(semaphore.acquire()).rejects.toBeInstanceOf(NoAuthError);
      expect(servers.znodes.size).toBe(0);
    });

    it.each(Array.from({ length: 40 }, (_, steps) => steps))('cancelled after %d steps', async (steps) => {
      const { servers, semaphore } = newSemaphore();
      const stop = new AbortController();
      const outcome = follow(semaphore.acquireMany(2, { signal: stop.signal }));
      await afterMicrotasks(steps, () => stop.abort('enough'));
      await settle();
      if (outcome.held === undefined) expect(outcome.error).toBe('enough');
      await outcome.held?.release();
      expect(servers.znodes.size).toBe(0);
    });
  });

  it('tryAcquire is granted what is free', async () => {
    const { semaphore } = newSemaphore();
    expect((await semaphore.tryAcquire())?.isHeld()).toBe(true);
    expect((await semaphore.acquire({ timeoutMs: 0 })).isHeld()).toBe(true);
  });

  describe('calls that may not wait', () => {
    const OTHER = toSessionId(99n);
    const countGranted = async (calls: Promise<unknown>[]) =>
      (await Promise.allSettled(calls)).filter((call) => call.status === 'fulfilled' && call.value).length;
    const writesOf = ({ requests }: FakeClient) => requests.filter((each) => /^(create|delete)/.test(each));
    /** Runs `meanwhile` once, just before the client's next request of that kind. */
    const before = (client: FakeClient, awaited: string, meanwhile: () => void) => {
      client.onRequest = (operation) => {
        if (operation !== awaited) return;
        client.onRequest = () => undefined;
        meanwhile();
      };
    };

    it.each([
      [4, 1, 4],
      [4, 4, 4],
      [12, 1, 8],
      [12, 3, 8],
      [12, 12, 8],
    ])('%d at once from %d clients get %d of 8 leases', async (calls, clients, granted) => {
      const servers = new FakeServers();
      const all = Array.from({ length: clients }, () => newSemaphore(servers, 8).semaphore);
      const trying = all.flatMap((each) => Array.from({ length: calls / clients }, () => each.tryAcquire()));
      expect(await countGranted(trying)).toBe(granted);
      expect([leasesOf(servers).length, lineOf(servers)]).toEqual([granted, []]);
    });

    it('share the leases in each of their forms, and with calls that wait', async () => {
      const servers = new FakeServers();
      const next = () => newSemaphore(servers, 8).semaphore;
      const now = { timeoutMs: 0 };
      const multi = new InterProcessMultiLock(servers.newClient().start().framework, [next()]);
      const calls = [next().acquire(now), next().acquire(now), next().using(() => true, now)];
      expect(await countGranted([next().acquire(), ...calls, multi.tryAcquire()])).toBe(5);
    });

    it('of one client are served in order, and create no more leases than fit', async () => {
      const { client, semaphore } = newSemaphore();
      const leases = await Promise.all(Array.from({ length: 5 }, () => semaphore.tryAcquire()));
      expect(leases.map(Boolean)).toEqual([true, true, false, false, false]);
      expect(writesOf(client)).toHaveLength(2);
    });

    it('write nothing to a full semaphore', async () => {
      const { servers, client, semaphore } = newSemaphore();
      await newSemaphore(servers).semaphore.acquireMany(2);
      expect(await semaphore.tryAcquire()).toBeUndefined();
      expect(client.requests).toEqual([
        `getChildren ${PATH}/locks`,
        `exists ${PATH}/leases`,
        `getChildren ${PATH}/leases`,
      ]);
    });

    it('list no leases behind a waiter', async () => {
      const { servers, client, semaphore } = newSemaphore();
      await newSemaphore(servers).semaphore.acquireMany(2);
      servers.createSequential(`${PATH}/locks/lock-`, '', OTHER);
      expect(await semaphore.tryAcquire()).toBeUndefined();
      expect(client.requests).toEqual([`getChildren ${PATH}/locks`, `exists ${PATH}/leases`]);
    });

    it('do not count unknown children', async () => {
      const { servers, semaphore } = newSemaphore();
      for (const name of ['notes', 'more-notes']) servers.create(`${PATH}/leases/${name}`, '', OTHER);
      semaphore.on('error', () => undefined);
      expect(await countGranted([semaphore.tryAcquire(), semaphore.tryAcquire(), semaphore.tryAcquire()])).toBe(2);
    });

    it('leave a lease for a frozen caller, and take the others', async () => {
      const servers = new FakeServers();
      servers.createSequential(`${PATH}/locks/lock-`, '10.0.0.7', OTHER);
      const calls = Array.from({ length: 5 }, () => newSemaphore(servers, 3).semaphore.tryAcquire());
      expect(await countGranted(calls)).toBe(2);
    });

    it('leave all the leases that the first waiter asks for', async () => {
      const servers = new FakeServers();
      const next = () => newSemaphore(servers, 8).semaphore;
      const four = await next().acquireMany(4);
      const five = follow(next().acquireMany(5));
      await settle();
      expect(await countGranted(Array.from({ length: 8 }, () => next().tryAcquire()))).toBe(0);
      await four.release();
      await settle();
      expect(five.held?.isHeld()).toBe(true);
    });

    it('share their lists in a burst, also if one of them is cancelled', async () => {
      const { servers, client, semaphore } = newSemaphore();
      await newSemaphore(servers).semaphore.acquireMany(2);
      const stop = new AbortController();
      const first = semaphore.tryAcquire();
      const cancelled = semaphore.tryAcquire({ signal: stop.signal }).catch((error) => error);
      const others = Array.from({ length: 100 }, () => semaphore.tryAcquire());
      await afterMicrotasks(10, () => stop.abort('enough'));
      expect([await cancelled, new Set(await Promise.all([first, ...others]))]).toEqual([
        'enough',
        new Set([undefined]),
      ]);
      // Three reads for the first call, and three for all others.
      expect(client.requests).toHaveLength(6);
    });

    it('do not overtake an earlier call of their client that has no znode yet', async () => {
      const { semaphore } = newSemaphore();
      const both = follow(semaphore.acquireMany(2));
      expect(await semaphore.tryAcquire()).toBeUndefined();
      await settle();
      expect(both.held?.isHeld()).toBe(true);
    });

    it('obey a limit that falls after their look', async () => {
      const limit = new Limit(3);
      const { servers, client, semaphore } = newSemaphore(new FakeServers(), limit);
      await semaphore.acquireMany(2);
      before(client, 'create', () => limit.set(2));
      expect(await semaphore.tryAcquire()).toBeUndefined();
      expect(leasesOf(servers)).toHaveLength(2);
    });

    it('do not count the leases that are newer than their own', async () => {
      const { servers, client, semaphore } = newSemaphore();
      const crowd = () => [1, 2].map(() => servers.createSequential(`${PATH}/leases/lease-`, '', OTHER));
      before(client, 'create', () => before(client, 'getChildren', crowd));
      expect((await semaphore.tryAcquire())?.isHeld()).toBe(true);
    });

    it('count a lease that is so old that its number seems to be a newer one', async () => {
      const { servers, client, semaphore } = newSemaphore();
      servers.create(`${PATH}/leases/lease-${sequenceSuffix(2 ** 31 - 2)}`, '', OTHER);
      before(client, 'create', () => servers.createSequential(`${PATH}/leases/lease-`, '', OTHER));
      expect(await semaphore.tryAcquire()).toBeUndefined();
    });

    it('count an older lease whose number comes from a counter that has stopped', async () => {
      const { servers, client, semaphore } = newSemaphore();
      const late = [2 ** 31 - 1, -(2 ** 31)].map((number) => `${PATH}/leases/_c_${'0'.repeat(32)}-lease-${number}`);
      before(client, 'create', () => late.map((path) => servers.create(path, '', OTHER)));
      expect(await semaphore.tryAcquire()).toBeUndefined();
    });

    it('do not count their own lease after an outage', async () => {
      const { servers, client, semaphore } = newSemaphore();
      await semaphore.acquire();
      before(client, 'create', () =>
        before(client, 'getChildren', () => {
          throw new ConnectionLossError('gone');
        }),
      );
      const trying = semaphore.tryAcquire();
      await settle();
      await client.clock.advance(1_000);
      expect([(await trying)?.isHeld(), leasesOf(servers).length]).toEqual([true, 2]);
    });

    it('do not hand out a lease of a session that is lost meanwhile', async () => {
      const { servers, client, semaphore } = newSemaphore();
      before(client, 'create', () => before(client, 'getChildren', () => client.lose()));
      expect((await semaphore.tryAcquire())?.sessionId).toBe(client.sessionId);
      expect(leasesOf(servers)).toHaveLength(1);
    });

    it.each(Array.from({ length: 20 }, (_, index) => 3 * index))(
      'leave nothing behind if they are cancelled after %d steps',
      async (steps) => {
        const { servers, semaphore } = newSemaphore();
        const stop = new AbortController();
        const outcome = follow(semaphore.acquire({ signal: stop.signal, timeoutMs: 0 }));
        await afterMicrotasks(steps, () => stop.abort('enough'));
        await settle();
        if (outcome.held === undefined) expect(outcome.error).toBe('enough');
        await outcome.held?.release();
        expect(servers.znodes.size).toBe(0);
      },
    );
  });

  it('a limit that rises lets in who waits; one that falls takes nothing away (CURATOR-75)', async () => {
    const limit = new Limit(1);
    const { semaphore } = newSemaphore(new FakeServers(), limit);
    const first = await semaphore.acquire();
    const second = follow(semaphore.acquire());
    await settle();
    expect(second.held).toBeUndefined();
    limit.set(2);
    await settle();
    expect(second.held?.isHeld()).toBe(true);
    limit.set(1);
    await settle();
    expect([first.isHeld(), second.held?.isHeld()]).toEqual([true, true]);
  });

  it('strangers among the leases are reported once, and not counted', async () => {
    const { servers, semaphore } = newSemaphore();
    servers.createSequential(`${PATH}/leases/stranger-`, '', toSessionId(99n));
    const reported: unknown[] = [];
    semaphore.on('error', (error) => reported.push(error));
    await semaphore.acquireMany(2);
    expect(await semaphore.tryAcquire()).toBeUndefined();
    expect(reported).toHaveLength(1);
    expect(reported[0]).toBeInstanceOf(UnknownContenderError);
    expect(await semaphore.getParticipantNodes()).toHaveLength(2);
  });

  it('a lease that somebody has deleted while it waited is made anew', async () => {
    const { servers, client, semaphore } = newSemaphore();
    const held = await semaphore.acquireMany(2);
    const waiting = follow(semaphore.acquire());
    await settle();
    const ours = leasesOf(servers).at(-1);
    servers.delete(`${PATH}/leases/${ours}`);
    await settle();
    expect(leasesOf(servers)).toHaveLength(3);
    await held.release();
    await settle();
    expect(waiting.held?.sessionId).toBe(client.sessionId);
  });

  /** Two hold, one waits. */
  async function oneWaits() {
    const servers = new FakeServers();
    const held = await newSemaphore(servers).semaphore.acquireMany(2);
    const { client, semaphore } = newSemaphore(servers);
    const waiting = follow(semaphore.acquire());
    await settle();
    return { servers, held, client, waiting };
  }

  const comesBack = (client: FakeClient) => async () => {
    client.enter('SUSPENDED');
    await settle();
    client.reconnect();
  };

  it('keeps its place, and its lease, over an outage', async () => {
    const { servers, held, client, waiting } = await oneWaits();
    const znodes = [...servers.znodes.keys()];
    await comesBack(client)();
    await settle();
    expect([...servers.znodes.keys()]).toEqual(znodes);
    await held.release();
    await settle();
    expect(waiting.held?.isHeld()).toBe(true);
  });

  it('stands in line again when its session is lost, and is not granted what that session left (CURATOR-604)', async () => {
    const { servers, held, client, waiting } = await oneWaits();
    client.lose();
    await settle();
    expect(leasesOf(servers)).toHaveLength(3);
    const ownersInLine = lineOf(servers).map((name) => servers.read(`${PATH}/locks/${name}`).stat.ephemeralOwner);
    expect(ownersInLine).toEqual([client.sessionId]);
    await held.release();
    await settle();
    expect(waiting.held?.sessionId).toBe(client.sessionId);
    expect(leasesOf(servers)).toHaveLength(1);
  });

  it('one that has lost its place gives its leases back before it stands behind others', async () => {
    const { servers, held, client, waiting } = await oneWaits();
    const other = follow(newSemaphore(servers).semaphore.acquire());
    await settle();
    servers.delete(`${PATH}/locks/${lineOf(servers)[0]}`);
    await comesBack(client)();
    await settle();
    await held.parts[0]?.release();
    await settle();
    expect([waiting.held, other.held?.isHeld()]).toEqual([undefined, true]);
    await other.held?.release();
    await settle();
    expect(waiting.held?.isHeld()).toBe(true);
  });

  it('looks again when the retries of a read have come to an end', async () => {
    const { held, client, waiting } = await oneWaits();
    client.onAnswer = (operation) => {
      if (operation !== 'getChildren') return;
      client.onAnswer = () => undefined;
      throw new ConnectionLossError('gone');
    };
    await held.release();
    await settle();
    await client.clock.advance(1_000);
    await settle();
    expect(waiting.held?.isHeld()).toBe(true);
  });

  it.each(['acquire', 'tryAcquire'] as const)(
    'a lease that is lost while it leaves the line is not handed out by %s',
    async (method) => {
      // With a higher limit, `tryAcquire` joins no line.
      const { servers, client, semaphore } = newSemaphore(new FakeServers(), method === 'acquire' ? 2 : 1);
      client.onAnswer = (operation, path) => {
        if (operation !== 'delete' || !path.includes('/locks/')) return;
        client.onAnswer = () => undefined;
        client.lose();
      };
      const lease = await semaphore[method]();
      expect(lease?.isHeld()).toBe(true);
      await lease?.release();
      expect([...leasesOf(servers), ...lineOf(servers)]).toEqual([]);
    },
  );

  it('using holds a lease while the work lasts', async () => {
    const { servers, semaphore } = newSemaphore();
    await semaphore.using(() => expect(leasesOf(servers)).toHaveLength(1));
    expect(leasesOf(servers)).toEqual([]);
  });
});
