/** The four uses of the README on each version of Apache ZooKeeper that we name, with no options. */
import { hostname } from 'node:os';
import { expect, it, type TestContext } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { watch } from 'zookeeper-client-ts/rx';
import { JobQueue, lead, lockManager } from 'zookeeper-recipes-ts';
import { type ApacheVersion, javaOf, whyNoVersion } from '../../support/apache/versions.fixture.ts';
import { startOldRelays } from '../../support/client/zookeeper-3.5.fixture.ts';
import { EnsembleOfProcesses, settingsWith } from '../../support/ensemble/ensemble-processes.fixture.ts';

/** Each server must report the version, so that no test passes on other jars. */
async function startEnsemble(version: ApacheVersion, size: number, test: TestContext): Promise<EnsembleOfProcesses> {
  const missing = whyNoVersion(version);
  test.skip(missing !== undefined, missing);
  const ensemble = await EnsembleOfProcesses.start({
    runners: Array.from({ length: size }, () => javaOf(version)),
    settings: settingsWith('syncLimit=50', 'maxSessionTimeout=40000'),
  });
  test.onTestFinished(() => ensemble.stop());
  for (const member of ensemble.members) expect(await member.ask('srvr')).toContain(`Zookeeper version: ${version}.`);
  return ensemble;
}

// For 3.5, relays stand in front of 3.6.
it.for(['3.5', '3.6', '3.8', '3.9'] as const)(
  'a leader, a lock, a job queue and a watch stream work on three servers of %s, and outlast a restart of each',
  async (version, test) => {
    const ensemble = await startEnsemble(version === '3.5' ? '3.6' : version, 3, test);
    await using relays = version === '3.5' ? await startOldRelays(ensemble.connectString) : undefined;
    const { connectString } = relays ?? ensemble;
    await using first = await connect(connectString);
    await using second = await connect(connectString);
    const states: string[] = [];
    for (const client of [first, second]) client.on('state', (state) => void states.push(state));

    const terms: { id: string; token: bigint }[] = [];
    await using leader = lead(first, '/master', ({ token }) => void terms.push({ id: 'first', token }));
    await expect.poll(() => terms).toHaveLength(1);
    await using _successor = lead(second, '/master', ({ token }) => void terms.push({ id: 'second', token }));

    const [locks, rivalLocks] = [lockManager(first, '/locks'), lockManager(second, '/locks')];
    const isFree = () => rivalLocks.request('import', { ifAvailable: true }, (lock) => lock !== null);

    const sent: string[] = [];
    await using mails = new JobQueue<string, void>(first, '/jobs/mail');
    await using worked = new JobQueue<string, void>(second, '/jobs/mail');
    worked.work(({ data }) => void sent.push(data));

    const greetings: (string | undefined)[] = [];
    await first.create('/greeting');
    const stream = watch(second, '/greeting').data$.subscribe(({ node }) => greetings.push(node?.text()));
    test.onTestFinished(() => stream.unsubscribe());

    const useAll = async (word: string): Promise<void> => {
      expect(await isFree()).toBe(false);
      await mails.add(word);
      await expect.poll(() => sent).toContain(word);
      await first.setData('/greeting', word);
      await expect.poll(() => greetings.at(-1)).toBe(word);
    };

    await locks.request('import', async ({ signal }) => {
      await useAll('before');
      expect(states).toEqual([]);
      // The servers' leader goes first. In the end, each client has lost its server at least once.
      const serversLeader = await ensemble.leader();
      for (const member of [serversLeader, ...ensemble.others(serversLeader)]) {
        await member.kill();
        await ensemble.startAll();
      }
      await useAll('after');
      expect(signal.aborted).toBe(false);
    });
    expect(await isFree()).toBe(true);
    expect(sent).toEqual(['before', 'after']);

    expect(terms.map(({ id }) => id)).toEqual(['first']);
    await leader.close();
    await expect.poll(() => terms.map(({ id }) => id)).toEqual(['first', 'second']);
    // Each client has asked each server at most once.
    for (const refused of relays?.refused ?? []) expect(refused.length).toBeLessThanOrEqual(2);
    expect(terms[1].token).toBeGreaterThan(terms[0].token);
  },
);

it.for(['3.5', '3.6', '3.8', '3.9'] as const)(
  'the waits for a znode, a limit on holding and query work on %s',
  async (version, test) => {
    const ensemble = await startEnsemble(version === '3.5' ? '3.6' : version, 1, test);
    await using relays = version === '3.5' ? await startOldRelays(ensemble.connectString) : undefined;
    const { connectString } = relays ?? ensemble;
    await using first = await connect(connectString);
    await using second = await connect(connectString);

    const created = second.waitUntilExists('/a/b');
    await expect(second.waitUntilExists('/a/b', { timeoutMs: 500 })).rejects.toThrow('within 500 ms');
    await first.create('/a/b', { parents: true, data: 'x' });
    expect(await created).toMatchObject({ dataLength: 1 });
    const gone = second.waitUntilGone('/a/b');
    await expect(second.waitUntilGone('/a/b', { timeoutMs: 500 })).rejects.toThrow('within 500 ms');
    await first.delete('/a/b');
    await gone;

    const request = lockManager(first, '/locks').request('import', { maxHoldMs: 100 }, async ({ signal }) => {
      await expect.poll(() => signal.aborted).toBe(true);
      const { held } = await lockManager(second, '/locks').query();
      expect(held).toMatchObject([{ data: `${hostname()}:${process.pid}`, joinedAt: expect.any(Date) }]);
    });
    await expect(request).rejects.toMatchObject({ reason: 'HELD_TOO_LONG' });
    expect(await lockManager(second, '/locks').query()).toEqual({ held: [], pending: [] });
  },
);

it('on 3.4, a lock is refused with the version that it needs', async (test) => {
  const ensemble = await startEnsemble('3.4', 1, test);
  await using client = await connect(ensemble.connectString);
  await expect(lockManager(client, '/locks').request('import', () => undefined)).rejects.toThrow(
    /ZooKeeper 3\.5 or later/,
  );
});
