/** Read-only mode and local sessions with Java's client, kazoo, and an Apache member in each role. */
import { fileURLToPath } from 'node:url';
import { expect, it, onTestFinished } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { whyNoApacheZooKeeper } from '../../support/apache/apache-zookeeper.ts';
import { java } from '../../support/apache/ensemble-runners.fixture.ts';
import {
  type EnsembleMember,
  EnsembleOfProcesses,
  ours,
  type Runner,
} from '../../support/ensemble/ensemble-processes.fixture.ts';
import { run, zkCli } from '../sasl/peers.fixture.ts';

const missing = whyNoApacheZooKeeper();
if (missing !== undefined) console.warn(`interop/modes is skipped: ${missing}`);

/** The limits are wide, so that a busy machine causes no election and no expiry. */
const settings = [
  ...['tickTime=500', 'initLimit=120', 'syncLimit=120', 'maxSessionTimeout=120000'],
  ...['localSessionsEnabled=true', 'localSessionsUpgradingEnabled=true'],
];
const withReadOnly: Runner = (zooCfg) => ['env', 'SERVER_JVMFLAGS=-Dreadonlymode.enabled=true', ...ours(zooCfg)];
const open = ({ connectString }: EnsembleMember) =>
  connect(connectString, { sessionTimeoutMs: 120_000, connectionTimeoutMs: 60_000 });
const untilMode = (member: EnsembleMember, mode: RegExp) => expect.poll(() => member.mode()).toMatch(mode);

/** A session writes as a local one, and is known to `other` only after its first ephemeral. */
async function expectUpgrade(home: EnsembleMember, other: EnsembleMember): Promise<void> {
  await using client = await open(home);
  await using witness = await open(other);
  const path = await client.create('/written-', { mode: 'PERSISTENT_SEQUENTIAL' });
  await witness.sync('/');
  await expect.poll(() => other.monitored('global_sessions')).toBe(0);
  await client.create(`${path}/ephemeral`, { mode: 'EPHEMERAL' });
  await expect.poll(() => witness.checkExists(`${path}/ephemeral`)).toMatchObject({ ephemeralOwner: client.sessionId });
  await expect.poll(() => other.monitored('global_sessions')).toBe(1);
  await client.close();
  await expect.poll(() => witness.getChildren(path)).toEqual([]);
}

it.skipIf(missing !== undefined)(
  'a member serves read-only, and then local sessions beside Apache ZooKeeper',
  async () => {
    await using ensemble = await EnsembleOfProcesses.prepare({ runners: [withReadOnly, java, ours], settings });
    const [first, apache, last] = [ensemble.member(1), ensemble.member(2), ensemble.member(3)];
    await ensemble.restart(first);
    await expect.poll(() => first.ask('isro')).toBe('ro');
    const kazoo = run('/usr/bin/python3', [
      fileURLToPath(new URL('./kazoo-read-only.py', import.meta.url)),
      first.connectString,
    ]);
    onTestFinished(() => void kazoo.child.kill());
    let printed = '';
    kazoo.child.stdout?.on('data', (text) => (printed += text));
    expect(await zkCli(first.connectString, [], '-r stat /')).toContain('numChildren = 1');
    await expect.poll(() => printed).toContain("CONNECTED_RO ['zookeeper']");

    // Of two members with the same history, the one with the larger id leads.
    await ensemble.restart(apache);
    await untilMode(apache, /leader/);
    expect((await kazoo).stdout).toContain('/kazoo');
    await ensemble.startAll();
    await expectUpgrade(first, apache);
    await expectUpgrade(apache, first);

    await using survivor = await open(first);
    const { sessionId } = survivor;
    await apache.kill();
    await ensemble.leader();
    await ensemble.startAll();
    await survivor.create('/survived');
    expect(survivor.sessionId).toBe(sessionId);
    await untilMode(apache, /follower/);
    await expectUpgrade(apache, last);
    await expectUpgrade(last, apache);
  },
);
