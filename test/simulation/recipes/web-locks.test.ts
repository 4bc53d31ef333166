/** `lockManager` against the W3C text, on a server in simulated time. */
import { of } from 'rxjs';
import { describe, expect, it, vi } from 'vitest';
import { NoAuthError } from 'zookeeper-client-ts';
import { internalsOf, toHex } from 'zookeeper-client-ts/internal';
import { InterProcessMutex, InterProcessReadWriteLock, lockManager } from 'zookeeper-recipes-ts';
import { connected } from '../../support/recipes/clients.fixture.ts';

async function start() {
  const run = await connected();
  const locks = lockManager(run.client, '/locks');
  const theirs = lockManager(run.other, '/locks');
  /** Requests a lock in the other process, and holds it until `release`. */
  const hold = async (name, options = {}) => {
    let release = () => {};
    const released = new Promise<void>((resolve) => {
      release = resolve;
    });
    await run.performElsewhere(() => void theirs.request(name, options, () => released));
    await run.runFor(100);
    return async () => {
      await run.performElsewhere(release);
      await run.runFor(100);
    };
  };
  const sleep = (ms) => new Promise<void>((resolve) => run.client.clock.after(ms, resolve));
  const isFree = (name, mode?) => run.perform(() => locks.request(name, { ifAvailable: true, mode }, (lock) => !!lock));
  return { run, locks, hold, sleep, isFree };
}

describe('request', () => {
  it('settles as its callback does, and has released the lock by then', async () => {
    const { run, locks } = await start();
    const lock = await run.perform(() => locks.request('a', async (lock) => lock));
    expect(lock).toMatchObject({ name: 'a', mode: 'exclusive', token: expect.any(BigInt) });
    expect(lock.signal.reason).toMatchObject({ reason: 'RELEASED' });
    const failing = () => {
      throw 'failed';
    };
    await expect(run.perform(() => locks.request('a', failing))).rejects.toBe('failed');
    expect(run.childrenAt('/locks/a')).toEqual([]);
  });

  it('grants in the order of the calls, shares among shared ones, and raises the token', async () => {
    const { run, locks, sleep } = await start();
    const log: string[] = [];
    const modes = ['exclusive', 'shared', 'shared', 'exclusive', 'shared'] as const;
    const request = (mode, index) =>
      locks.request('a', { mode }, async ({ token }) => {
        log.push(`+${index}`);
        await sleep(100);
        log.push(`-${index}`);
        return token;
      });
    const tokens = await run.perform(() => Promise.all(modes.map(request)));
    expect(log.join(' ')).toBe('+0 -0 +1 +2 -1 -2 +3 -3 +4 -4');
    expect(tokens).toEqual(tokens.toSorted((a, b) => Number(a - b)));
  });

  it('never re-enters', async () => {
    const { run, locks } = await start();
    const inner = () => locks.request('a', { timeoutMs: 100 }, () => 'entered');
    await expect(run.perform(() => locks.request('a', inner))).rejects.toMatchObject({ code: 'ACQUIRE_TIMEOUT' });
    const mutex = new InterProcessMutex(run.client, '/locks/b', { reentrant: true });
    expect(
      await run.perform(() => mutex.using(() => locks.request('b', { ifAvailable: true }, (lock) => lock))),
    ).toBeNull();
  });

  it('with ifAvailable gets null behind a holder, and behind a waiter that it must not overtake', async () => {
    const { hold, isFree } = await start();
    await hold('a', { mode: 'shared' });
    expect([await isFree('a'), await isFree('a', 'shared'), await isFree('b')]).toEqual([false, true, true]);
    await hold('a');
    expect(await isFree('a', 'shared')).toBe(false);
  });

  it('with ifAvailable skips a callback that has no parameter, and runs it under a free lock', async () => {
    const { run, locks, hold } = await start();
    await hold('a');
    const request = (name) => run.perform(() => locks.request(name, { ifAvailable: true }, () => 'ran'));
    expect([await request('a'), await request(['a', 'b']), await request('b')]).toEqual([undefined, undefined, 'ran']);
    expect(await run.perform(() => locks.request('a', { ifAvailable: true }, (lock) => of(lock)))).toBeNull();
  });

  it('ends its wait with the signal, but not its callback', async () => {
    const { run, locks, hold, sleep } = await start();
    await hold('a');
    const request = (name) => {
      const stop = new AbortController();
      run.client.clock.after(100, () => stop.abort('enough'));
      return locks.request(name, { signal: stop.signal }, (lock) => sleep(200).then(() => lock.signal.aborted));
    };
    await expect(run.perform(() => request('a'))).rejects.toBe('enough');
    expect(run.childrenAt('/locks/a')).toHaveLength(1);
    expect(await run.perform(() => request('b'))).toBe(false);
  });

  it('excludes a read-write lock at the same znode', async () => {
    const { run, isFree } = await start();
    await run.performElsewhere(() => new InterProcessReadWriteLock(run.other, '/locks/a').readLock.acquire());
    expect([await isFree('a'), await isFree('a', 'shared')]).toEqual([false, true]);
  });

  it('takes a name that starts with a dash, which the standard reserves, also in a list', async () => {
    const { run, locks, hold, isFree } = await start();
    await hold('-a');
    expect([await isFree('-a'), await isFree('a'), await isFree('--a')]).toEqual([false, true, true]);
    expect(run.childrenAt('/locks/-a')).toHaveLength(1);
    const request = (names) => run.perform(() => locks.request(names, { ifAvailable: true }, (lock) => lock?.name));
    expect([await request(['b', '-a']), await request(['-1', '-b'])]).toEqual([undefined, '-1,-b']);
  });

  const { signal } = new AbortController();
  const work = () => expect.unreachable();
  it.each([
    ['NotSupportedError', 'a', { steal: true }, work],
    ['NotSupportedError', 'a', { ifAvailable: true, signal }, work],
    ['TypeError', 'a', { mode: 'both' }, work],
    ['TypeError', 'a', { signal: {} }, work],
    ['TypeError', 'a', 200, work],
    ['TypeError', 'a', {}],
    ['TypeError', 'a'],
    ['AbortError', 'a', { signal: AbortSignal.abort() }, work],
  ])('rejects with %s, and creates nothing: %o, %o', async (name, ...given) => {
    const { run, locks } = await start();
    await expect(run.perform(() => Reflect.apply(locks.request, locks, given))).rejects.toMatchObject({ name });
    expect(run.childrenAt('/locks')).toEqual([]);
  });

  it('refuses a name that no request can hold, and keeps its connection', async () => {
    const { run, locks } = await start();
    await expect(run.perform(() => locks.request('a'.repeat(2 ** 21), work))).rejects.toThrow(/bytes/);
    expect(run.states).toEqual(['CONNECTED']);
  });
});

describe('query', () => {
  it('lists the holders and waiters of all processes', async () => {
    const { run, locks, hold } = await start();
    expect(await run.perform(() => locks.query())).toEqual({ held: [], pending: [] });
    for (const mode of ['shared', 'shared', 'exclusive', 'shared']) await hold('a', { mode });
    for (const mode of ['exclusive', 'exclusive']) await hold('b', { mode });
    const { held, pending } = await run.perform(() => locks.query());
    const toText = ({ name, mode }) => `${name} ${mode}`;
    expect(held.map(toText)).toEqual(['a shared', 'a shared', 'b exclusive']);
    expect(pending.map(toText)).toEqual(['a exclusive', 'a shared', 'b exclusive']);
    expect(held[0]?.clientId).toBe(toHex(run.other.sessionId));
  });

  it('says when each has asked, also of a holder that has waited first', async () => {
    const { run, locks, hold } = await start();
    const askedAt = [run.client.clock.wallTime()];
    const release = await hold('a');
    await run.runFor(1_000);
    askedAt.push(run.client.clock.wallTime());
    await hold('a');
    const before = await run.perform(() => locks.query());
    const lags = [...before.held, ...before.pending].map(({ joinedAt }, place) => +joinedAt - askedAt[place]);
    expect(lags.map((ms) => Math.abs(ms) < 100)).toEqual([true, true]);
    await run.runFor(1_000);
    await release();
    expect(await run.perform(() => locks.query())).toEqual({ held: before.pending, pending: [] });
  });

  it('names each by the data of its znode, also a holder whose new folder came with it', async () => {
    const { run, locks, hold } = await start();
    await hold('a');
    await run.performElsewhere(() => {
      new InterProcessMutex(run.other, '/locks/a', { data: 'web-1:7' }).acquire().catch(() => undefined);
    });
    await run.runFor(100);
    const data = Buffer.from(internalsOf(run.other).lockData).toString();
    expect(await run.perform(() => locks.query())).toMatchObject({ held: [{ data }], pending: [{ data: 'web-1:7' }] });
  });

  it('lists a contender that it may not read, with empty data', async () => {
    const { run, locks, hold } = await start();
    await hold('a');
    const [holder] = run.childrenAt('/locks/a');
    await hold('a');
    const { held, pending } = await run.perform(() => locks.query());
    // Older Apache servers give the Stat to anybody. Ours refuses that too, so an ACL won't do here.
    const getData = run.client.getData.bind(run.client);
    vi.spyOn(run.client, 'getData').mockImplementation((path, options) =>
      path.endsWith(holder) ? Promise.reject(new NoAuthError('not permitted')) : getData(path, options),
    );
    expect(await run.perform(() => locks.query())).toEqual({ held: [{ ...held[0], data: '' }], pending });
  });

  it('returns every name as it was given, and no two names share a lock', async () => {
    const { run, locks, hold } = await start();
    const names = [
      '',
      '%',
      '%25',
      '.',
      '..',
      '%2E',
      '/',
      'a/b',
      'a',
      'a/',
      '\0',
      '\ud800',
      '\ufffd',
      '😀',
      'größe',
      '%u',
      '-',
      '-a',
      '%2Da',
      '-0000000001',
    ];
    for (const name of names) await hold(name);
    await run.perform(() => run.client.create('/locks/100%'));
    const { held, pending } = await run.perform(() => locks.query());
    expect(held.map(({ name }) => name).sort()).toEqual(names.toSorted());
    expect(pending).toEqual([]);
    expect(run.childrenAt('/locks')).toEqual(expect.arrayContaining(['a', 'a%2Fb', 'größe', '%uD83D%uDE00']));
  });
});
