/**
 * What servers of Apache's can do with an ensemble and ours can't yet: a member of ours that meets it says why it leaves, and has applied
 * nothing of it. The others go on.
 */
import { appendFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { whyNoApacheZooKeeper } from '../../support/apache/apache-zookeeper.ts';
import { java } from '../../support/apache/ensemble-runners.fixture.ts';
import { connectThrough } from '../../support/ensemble/ensemble-checks.fixture.ts';
import {
  type EnsembleMember,
  EnsembleOfProcesses,
  freePorts,
  ours,
  settingsWith,
} from '../../support/ensemble/ensemble-processes.fixture.ts';

const missing = whyNoApacheZooKeeper();
if (missing !== undefined) console.warn(`interop/ensemble-unsupported is skipped: ${missing}`);

async function expectToLeave(member: EnsembleMember, reason: RegExp): Promise<void> {
  expect(await member.exited).toBeGreaterThan(0);
  expect(await member.output()).toMatch(reason);
}

describe.skipIf(missing !== undefined)('a member of ours leaves an ensemble of Apache ZooKeeper', () => {
  it('whose members are changed while it has no reconfigEnabled, until its zoo.cfg has the new list', async () => {
    await using ensemble = await EnsembleOfProcesses.prepare({
      // The last one leads at first.
      runners: [ours, java, java],
      settings: settingsWith('reconfigEnabled=true', 'skipACL=yes'),
    });
    const [own, other] = [ensemble.member(1), ensemble.member(2)];
    await appendFile(join(own.folder, 'zoo.cfg'), 'reconfigEnabled=false\n');
    await ensemble.startAll();
    await using client = await connectThrough(other.connectString);
    await client.create('/before');
    const [quorum, election, clients] = await freePorts(3);
    const observer = `server.4=127.0.0.1:${quorum}:${election}:observer`;
    await client.reconfig({ joining: [`${observer};${clients}`] });
    const reason = /this server stops: the members of the ensemble were changed by a reconfiguration.*server\.4=/;
    await expectToLeave(own, reason);
    await client.create('/after');

    await ensemble.restart(own);
    await expectToLeave(own, reason);
    await appendFile(join(own.folder, 'zoo.cfg'), `${observer}\n`);
    await ensemble.restart(own);
    await ensemble.untilServing([own]);
    await using back = await connectThrough(own.connectString);
    await back.sync('/');
    expect(await back.getChildren('/')).toEqual(expect.arrayContaining(['before', 'after']));
  });
});
