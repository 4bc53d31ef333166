/**
 * What a leader of ours proposes at its limits, members of Apache's accept, and read in their own logs: the end of a session with more
 * ephemerals than a transaction can name, the largest request, and the largest transaction that a small request can become.
 */
import { describe, expect, it } from 'vitest';
import { CREATOR_ALL_ACL, connect } from 'zookeeper-client-ts';
import { whyNoApacheZooKeeper } from '../../support/apache/apache-zookeeper.ts';
import { java } from '../../support/apache/ensemble-runners.fixture.ts';
import { connectThrough, expectOneTree } from '../../support/ensemble/ensemble-checks.fixture.ts';
import { EnsembleOfProcesses, ours, settingsWith } from '../../support/ensemble/ensemble-processes.fixture.ts';

const missing = whyNoApacheZooKeeper();
if (missing !== undefined) console.warn(`interop/ensemble-limits is skipped: ${missing}`);

const EPHEMERALS = 22_000;
/** Each of them stands in every ACL with the scheme `auth`. */
const IDENTITIES = Array.from({ length: 60 }, (_, i) => ({
  scheme: 'digest',
  auth: `a-user-with-a-name-${i}:password`,
}));

describe.skipIf(missing !== undefined)('members of Apache ZooKeeper', () => {
  it('follow a leader of ours through all that it proposes, and start again from their logs', async () => {
    await using ensemble = await EnsembleOfProcesses.start({
      isLedByLast: true,
      runners: [java, java, ours],
      settings: settingsWith('tickTime=1000'),
    });
    const [one, two, leader] = [ensemble.member(1), ensemble.member(2), ensemble.member(3)];
    expect(await leader.mode()).toBe('leader');
    await using client = await connectThrough(two.connectString);
    await client.create('/services');
    // With its usual limit, the client would refuse so many ephemerals.
    const registrar = await connect(one.connectString, { frameBytesMax: 16 * 2 ** 20 });
    for (let first = 0; first < EPHEMERALS; first += 1000) {
      const paths = Array.from({ length: 1000 }, (_, i) => `/services/${'x'.repeat(90)}${first + i}`);
      await registrar.transaction(paths.map((path) => registrar.op.create(path, { mode: 'EPHEMERAL' })));
    }
    await registrar.close();
    await expect.poll(() => client.getChildren('/services')).toEqual([]);

    await client.create('/large', { data: Buffer.alloc(1_048_000) });

    // With its usual limit, the client would refuse the largest ones before the leader sees them.
    await using many = await connect(one.connectString, { authorization: IDENTITIES, frameBytesMax: 16 * 2 ** 20 });
    const createAll = (count: number): Promise<unknown> =>
      many.transaction(
        Array.from({ length: count }, (_, i) => many.op.create(`/of-many-${count}-${i}`, { acl: CREATOR_ALL_ACL })),
      );
    let [accepted, refused] = [1, 2000];
    while (refused - accepted > 1) {
      const count = (accepted + refused) >> 1;
      const isAccepted = await createAll(count).then(
        () => true,
        ({ code }) => {
          expect(code).toBe('BAD_ARGUMENTS');
          return false;
        },
      );
      if (isAccepted) accepted = count;
      else refused = count;
    }
    expect(accepted).toBeGreaterThan(100);

    for (const member of [one, two]) {
      await member.kill();
      await ensemble.restart(member);
      await ensemble.untilServing();
    }
    await expectOneTree(ensemble, ['/large', `/of-many-${accepted}-0`]);
    expect(await leader.output()).not.toContain('this server has no leader');
    for (const member of [one, two])
      expect(await member.output()).not.toMatch(/Unreasonable length|Exception when following/);
  });
});
