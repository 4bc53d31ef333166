/** An election beside Apache ZooKeeper's server, after an outage in which only some servers have logged a change of the members. */
import { describe, expect, it } from 'vitest';
import { whyNoApacheZooKeeper } from '../../support/apache/apache-zookeeper.ts';
import { java } from '../../support/apache/ensemble-runners.fixture.ts';
import {
  expectWritten,
  insist,
  lineOf,
  RECONFIGURABLE,
  untilVoters,
  writeList,
} from '../../support/ensemble/changing-ensemble.fixture.ts';
import { connectThrough } from '../../support/ensemble/ensemble-checks.fixture.ts';
import { type EnsembleMember, EnsembleOfProcesses, ours } from '../../support/ensemble/ensemble-processes.fixture.ts';

const missing = whyNoApacheZooKeeper();
if (missing !== undefined) console.warn(`interop/unfinished-change is skipped: ${missing}`);

/** @returns what waits until the member has logged the text, from this call on */
async function nextLine(member: EnsembleMember, text: string): Promise<() => Promise<void>> {
  const { length } = await member.output();
  return () => expect.poll(async () => (await member.output()).slice(length)).toContain(text);
}

/** Leader 3 proposes the voters 3, 4 and 5. Only it and server 4 log that, and then all die. */
async function outageInChange(ensemble: EnsembleOfProcesses): Promise<void> {
  const [one, two, three, four, five] = ensemble.members;
  for (const member of ensemble.members) await writeList(member, [one, two, three]);
  // Of a bare quorum, the higher number leads.
  await Promise.all([one, three].map((member) => ensemble.restart(member)));
  await ensemble.untilServing([one, three]);
  await ensemble.startAll();
  await using client = await connectThrough(three.connectString);
  await client.create('/acknowledged');
  await expectWritten(ensemble.members, ['/acknowledged']);
  const logged = await Promise.all([three, four].map((each) => nextLine(each, 'a change needs a quorum of these too')));
  // A frozen server still counts as connected, and its death takes the proposal that it has not read.
  for (const member of [one, two, five]) member.pause();
  void client.reconfig({ newMembers: [three, four, five].map((member) => lineOf(member)) }).catch(() => undefined);
  for (const line of logged) await line();
  await Promise.all(ensemble.members.map((member) => member.kill()));
}

describe.skipIf(missing !== undefined)("beside an old voter of Apache's that knows nothing of the change", () => {
  const prepare = () =>
    EnsembleOfProcesses.prepare({ runners: [ours, java, ours, ours, ours], settings: RECONFIGURABLE });

  it('our voter takes back its vote for the new voter, and the old list goes on', async () => {
    await using ensemble = await prepare();
    const [one, apache, three, four, five] = ensemble.members;
    await outageInChange(ensemble);

    // Server 1 dials the new voters once it has heard of the change.
    const hasHeard = await nextLine(one, "server 4 can't be reached");
    await Promise.all([one, three].map((member) => ensemble.restart(member)));
    await hasHeard();
    await three.kill();
    for (const member of [four, five, apache]) await ensemble.restart(member);

    const running = [one, apache, four, five];
    await untilVoters([one, apache, three], running);
    await expectWritten(running, ['/acknowledged']);
    await using client = await connectThrough(one.connectString);
    await insist(client, { joining: [lineOf(four)], leaving: ['3'] });
    await untilVoters([one, apache, four], running);
  });

  it('the servers that have logged the change complete it', async () => {
    await using ensemble = await prepare();
    const [one, apache, three, four, five] = ensemble.members;
    await outageInChange(ensemble);

    // Server 3 is the only candidate that Apache's server knows, and its vote is needed.
    for (const member of [apache, three, five]) await ensemble.restart(member);
    await untilVoters([three, four, five], [three, five]);
    for (const member of [one, four]) await ensemble.restart(member);
    await untilVoters([three, four, five], [one, three, four, five]);
    await expectWritten([one, three, four, five], ['/acknowledged']);
  });
});
