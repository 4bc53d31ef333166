/** What each kind of lock does with work that its callback returns, and that has not begun. */
import { concatMap, finalize, NEVER, of, throwError } from 'rxjs';
import { describe, expect, it } from 'vitest';
import {
  InterProcessMultiLock,
  InterProcessMutex,
  InterProcessReadWriteLock,
  InterProcessSemaphoreMutex,
  InterProcessSemaphoreV2,
  lockManager,
} from 'zookeeper-recipes-ts';
import { connected } from '../../support/recipes/clients.fixture.ts';

const HOLDERS = {
  request: (client, work) => lockManager(client, '/').request('l', work),
  list: (client, work) => lockManager(client, '/').request(['l', 'm'], work),
  mutex: (client, work) => new InterProcessMutex(client, '/l').using(work),
  'read lock': (client, work) => new InterProcessReadWriteLock(client, '/l').readLock.using(work),
  semaphore: (client, work) => new InterProcessSemaphoreV2(client, '/l', 2).using(work),
  'semaphore mutex': (client, work) => new InterProcessSemaphoreMutex(client, '/l').using(work),
  'multi lock': (client, work) => new InterProcessMultiLock(client, ['/l', '/m']).using(work),
};

describe.each(Object.entries(HOLDERS))('the callback of a %s', (_, holder) => {
  async function start() {
    const run = await connected();
    const znodes = () =>
      ['/l', '/l/leases'].flatMap((path) =>
        run.childrenAt(path).flatMap((name) => (name.startsWith('_c_') ? `${path}/${name}` : [])),
      );
    return { run, znodes, use: (work) => run.perform(() => holder(run.client, work)) };
  }

  it('runs its Observable under the lock, and gives the last value or the error', async () => {
    const { run, use, znodes } = await start();
    const step = (value) => run.client.checkExists('/').then(() => [value, znodes().length > 0]);
    expect(await use(() => of(1, 2).pipe(concatMap(step)))).toEqual([2, true]);
    expect(await use(async () => of(3).pipe(concatMap(step)))).toEqual([3, true]);
    await expect(use(() => throwError(() => 'failed'))).rejects.toBe('failed');
    expect(znodes()).toEqual([]);
  });

  it('is unsubscribed when the lock is lost', async () => {
    const { run, use, znodes } = await start();
    let hasEnded = false;
    const work = () => {
      void run.client.delete(znodes()[0] ?? '');
      return NEVER.pipe(finalize(() => (hasEnded = true)));
    };
    await expect(use(work)).rejects.toMatchObject({ reason: 'NODE_DELETED' });
    expect([hasEnded, znodes()]).toEqual([true, []]);
  });

  it('must not return a generator', async () => {
    const { use, znodes } = await start();
    for (const work of [function* () {}, async function* () {}])
      await expect(use(work)).rejects.toMatchObject({ argument: 'callback', message: expect.stringMatching(/loop/) });
    expect(znodes()).toEqual([]);
  });

  it('passes other results on', async () => {
    const { use } = await start();
    const refusing = new Proxy({}, { has: () => expect.unreachable() });
    for (const result of [{ values: of(1) }, new Map(), [1].values(), null, refusing])
      expect((await use(() => result)) === result).toBe(true);
  });
});
