/** Dynamic reconfiguration beside Apache ZooKeeper's server, shell and Curator. `RECONFIG_LONG=1` adds the long runs. */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { whyNoApacheZooKeeper, whyNotWithout } from '../../support/apache/apache-zookeeper.ts';
import { java } from '../../support/apache/ensemble-runners.fixture.ts';
import {
  expectWritten,
  growReplaceShrink,
  insist,
  lineOf,
  RECONFIGURABLE,
  untilVoters,
  writeList,
} from '../../support/ensemble/changing-ensemble.fixture.ts';
import { connectThrough } from '../../support/ensemble/ensemble-checks.fixture.ts';
import { type EnsembleMember, EnsembleOfProcesses, ours } from '../../support/ensemble/ensemble-processes.fixture.ts';

const JARS = [
  'zookeeper',
  'zookeeper-jute',
  'slf4j-api',
  'slf4j-nop',
  'commons-cli',
  'guava',
  'curator-client',
  'curator-framework',
].map((name) => `/usr/share/java/${name}.jar`);
const missing = whyNoApacheZooKeeper() ?? whyNotWithout('reconfiguration from Java', [...JARS, '/usr/bin/javac']);
if (missing !== undefined) console.warn(`interop/ensemble-reconfig is skipped: ${missing}`);
const isLong = process.env.RECONFIG_LONG !== undefined;
if (!isLong) console.warn('interop/ensemble-reconfig: the long runs are skipped without RECONFIG_LONG=1');

const runJava = (...words: string[]): Promise<string> =>
  new Promise((resolve) => {
    const options = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-cp', JARS.join(':')];
    execFile('java', [...options, ...words], (_, out, error) => resolve(out + error));
  });

describe.skipIf(missing !== undefined)('the members of a mixed ensemble', () => {
  it('change under leaders of both kinds, and each kind opens the files of the other', async () => {
    await using ensemble = await EnsembleOfProcesses.prepare({ runners: [ours, java, ours], settings: RECONFIGURABLE });
    const [first, apache, last] = [ensemble.member(1), ensemble.member(2), ensemble.member(3)];
    for (const member of ensemble.members) await writeList(member, [first]);
    await ensemble.startAll();
    await using client = await connectThrough(first.connectString);
    const written: string[] = [];
    const expectVoters = async (...voters: EnsembleMember[]): Promise<void> => {
      await untilVoters(voters, ensemble.members);
      written.push(await client.create('/written-', { mode: 'PERSISTENT_SEQUENTIAL' }));
    };

    const shell = [
      'org.apache.zookeeper.ZooKeeperMain',
      '-server',
      first.connectString,
      'reconfig',
      '-add',
      lineOf(last),
    ];
    await expect.poll(() => runJava(...shell)).toContain('Committed new configuration');
    await expectVoters(first, last);
    const curator = fileURLToPath(new URL('CuratorReconfig.java', import.meta.url));
    await expect
      .poll(() => runJava(curator, last.connectString, lineOf(apache, 'observer')))
      .toContain(lineOf(apache, 'observer'));
    await expect.poll(() => apache.mode()).toBe('observer');
    await insist(client, { joining: [lineOf(apache)] });
    await expectVoters(first, apache, last);

    // Our leader leaves. Apache's promotes one of ours, and then hands over to it.
    await insist(client, { joining: [lineOf(first, 'observer')], leaving: ['3'] });
    await expectVoters(apache);
    await insist(client, { joining: [lineOf(last), lineOf(first)] });
    await expectVoters(first, apache, last);
    await insist(client, { joining: [lineOf(apache, 'observer')] });
    await expectVoters(first, last);
    await expect.poll(() => apache.mode()).toBe('observer');

    await client.close();
    await ensemble.restart(apache, ours);
    await ensemble.restart(first, java);
    await untilVoters([first, last], ensemble.members);
    await expectWritten([apache, last], written);
  });

  it.runIf(isLong).each([
    ['ours', [ours, java]],
    ["Apache's", [java, ours]],
  ])('grow from one of %s to five, are all replaced and shrink to one, with a kill -9 at each step', (_, pair) =>
    growReplaceShrink(Array.from({ length: 5 }, () => pair).flat()),
  );
});
