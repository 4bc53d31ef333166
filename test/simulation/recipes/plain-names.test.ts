/** Locks and elections on a path that an older program uses, which sorts its contenders by name. */
import { expect, it } from 'vitest';
import { RetryNTimes } from 'zookeeper-client-ts';
import { attemptRevoke, InterProcessMutex, LeaderLatch, LeaderSelector } from 'zookeeper-recipes-ts';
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

it('without the option, the notice of a long wait names the contender of the older program', async () => {
  const lines: string[] = [];
  const log = (line) => void lines.push(line);
  const run = await connected({ logger: { debug() {}, info: log, warn: log, error: log } });
  await joinOld(run, '/lock/lock-');
  await run.perform(() => void new InterProcessMutex(run.client, '/lock').acquire());
  await run.runFor(30_000);
  expect(lines).toContainEqual(expect.stringMatching(/at lock-0000000000\. .* plainName: 'lock-'/));
});

/** Makes the path anew, as after a sweep, and takes the lock under the same name. */
async function takeSameName(run: ClientWorld, path: string) {
  await run.performElsewhere(() => run.other.delete('/lock', { children: true }));
  expect(await joinOld(run, '/lock/lock-')).toBe(path);
}

it("a late release leaves another's znode of the same name", async () => {
  const run = await connected();
  const held = await run.perform(() => new InterProcessMutex(run.client, '/lock', { plainName: 'lock-' }).acquire());
  await takeSameName(run, held.path);
  await run.perform(() => held.release());
  expect(run.textAt(held.path)).toBe('old');
});

it.each([1, 2])("a release whose reply %i is lost deletes our znode, and never another's", async (reply) => {
  for (const isTaken of [false, true]) {
    const faults: MessageFault[] = [];
    const run = await connected({ faults });
    const held = await run.perform(() => new InterProcessMutex(run.client, '/lock', { plainName: 'lock-' }).acquire());
    await run.runFor(50);
    faults.push({ direction: 'reply', message: run.wire.messages.reply + reply, kind: 'cut before' });
    await run.perform(() => held.release());
    run.world.network.partition(['c1'], ['s1']);
    if (isTaken) await takeSameName(run, held.path);
    run.world.network.heal();
    await run.runFor(20_000);
    expect([run.wire.struck.length, run.textAt(held.path)]).toEqual([1, isTaken ? 'old' : undefined]);
  }
});

it('a mutex with a revoke listener can be revoked', async () => {
  const run = await connected();
  const mutex = new InterProcessMutex(run.client, '/lock', { plainName: 'lock-' });
  mutex.on('revoke', (held) => held.release());
  const held = await run.perform(() => mutex.acquire());
  await run.performElsewhere(() => attemptRevoke(run.other, held.path));
  await run.runFor(100);
  expect(run.childrenAt('/lock')).toEqual([]);
});

it.each([true, 'a/b', '\0'])('refuses the plain name %j', async (plainName) => {
  const { client } = await connected();
  expect(() => new InterProcessMutex(client, '/lock', { plainName } as never)).toThrow(/^plainName: /);
});
