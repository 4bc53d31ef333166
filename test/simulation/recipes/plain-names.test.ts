/** Locks and elections on a path that an older program uses, which sorts its contenders by name. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { RetryNTimes } from 'zookeeper-client-ts';
import { InterProcessMutex, LeaderLatch, LeaderSelector } from 'zookeeper-recipes-ts';
import type { ClientWorld } from '../../support/client/client-world.fixture.ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import type { MessageFault } from '../../support/simulator/message-faults.ts';

const OLD = { mode: 'EPHEMERAL_SEQUENTIAL', parents: true, data: 'old' } as const;
const joinOld = (run: ClientWorld, path: string) => run.performElsewhere(() => run.other.create(path, OLD));

it.each(['lock-', 'seq-', ''])('a mutex takes its turn among contenders named %j', async (plainName) => {
  const run = await connected();
  const holder = await joinOld(run, `/lock/${plainName}`);
  const mutex = new InterProcessMutex(run.client, '/lock', { plainName });
  await run.perform(() => void mutex.acquire());
  await run.runFor(100);
  await joinOld(run, `/lock/${plainName}`);
  expect(run.childrenAt('/lock')).toEqual([0, 1, 2].map((number) => `${plainName}000000000${number}`));
  expect(await run.perform(() => mutex.getParticipantNodes())).toHaveLength(3);
  expect(mutex.isAcquiredInThisProcess).toBe(false);
  await run.performElsewhere(() => run.other.delete(holder));
  await run.runFor(100);
  expect(mutex.isAcquiredInThisProcess).toBe(true);
});

it.each(['latch', 'selector'])('a %s leads after the leader of an older program', async (kind) => {
  const run = await connected();
  const leader = await joinOld(run, '/master/n_');
  const options = { id: 'new', plainName: 'n_' };
  const election =
    kind === 'latch'
      ? new LeaderLatch(run.client, '/master', options)
      : new LeaderSelector(run.client, '/master', { takeLeadership: () => new Promise(() => undefined) }, options);
  await run.perform(() => election.start());
  await run.runFor(100);
  expect(await run.perform(() => election.getParticipants())).toMatchObject([{ id: 'old' }, { id: 'new' }]);
  expect(election.hasLeadership).toBe(false);
  await run.performElsewhere(() => run.other.delete(leader));
  await run.runFor(100);
  expect(election.hasLeadership).toBe(true);
});

it.each([0, 8])(
  'with %d retries, a lost reply leaves no orphan, and costs no other znode of the session',
  async (retries) => {
    for (let reply = 1; reply <= 12; reply++) {
      const faults: MessageFault[] = [];
      const run = await connected({ faults, retry: new RetryNTimes(retries, 100) });
      const mutexOf = () => new InterProcessMutex(run.client.usingNamespace(null), '/lock', { plainName: 'lock-' });
      const held = await run.perform(() => mutexOf().acquire());
      await run.runFor(50);
      faults.push({ direction: 'reply', message: run.wire.messages.reply + reply, kind: 'cut before' });
      let waiting = 3;
      const calls = await run.perform(() =>
        [1, 2, 3].map(() =>
          mutexOf()
            .using(() => 0)
            .catch(() => waiting--),
        ),
      );
      await run.runFor(3000);
      expect(run.wire.struck).toHaveLength(1);
      expect(run.textAt(held.path)).toBeDefined();
      expect(run.childrenAt('/lock')).toHaveLength(1 + (retries === 0 ? waiting : 3));
      await run.perform(() => Promise.all([held.release(), ...calls]));
      expect(run.childrenAt('/lock')).toEqual([]);
    }
  },
);

it('without the option, one warning names the contender of the older program', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  onTestFinished(() => warn.mockRestore());
  const run = await connected();
  for (let round = 0; round < 2; round++) {
    await joinOld(run, '/shared-with-old/lock-');
    await run.perform(() => void new InterProcessMutex(run.client, '/shared-with-old').acquire());
    await run.runFor(100);
  }
  expect(warn.mock.calls.map(String)).toEqual([expect.stringMatching(/for lock-0000000000, .* plainName: 'lock-'/)]);
});

it.each([true, 'a/b', '\0'])('refuses the plain name %j', async (plainName) => {
  const { client } = await connected();
  expect(() => new InterProcessMutex(client, '/lock', { plainName } as never)).toThrow(/^plainName: /);
});
