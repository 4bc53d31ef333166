/** `observerMasterPort` beside Apache ZooKeeper. Server 1 follows, server 2 leads, and the others observe. */
import { appendFile, writeFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { whyNoApacheZooKeeper } from '../../support/apache/apache-zookeeper.ts';
import { java } from '../../support/apache/ensemble-runners.fixture.ts';
import { connectThrough, expectOneTree, Writers } from '../../support/ensemble/ensemble-checks.fixture.ts';
import {
  EnsembleOfProcesses,
  ours,
  type Runner,
  settingsWith,
} from '../../support/ensemble/ensemble-processes.fixture.ts';
import { freePort } from '../../support/process/free-ports.fixture.ts';
import { askOverTls, exchange, HOST, ofServer, writeStores } from '../../support/server/tls.fixture.ts';
import { mixedRunners, QUORUM_STEPS } from '../sasl/peers.fixture.ts';
import { lacksJavaTls, WITH_NETTY } from '../tls/netty.fixture.ts';

const missing = whyNoApacheZooKeeper();
if (missing !== undefined) console.warn(`interop/observer-masters is skipped: ${missing}`);

const MODULE = 'org.apache.zookeeper.server.auth.DigestLoginModule required';
const JAAS = `Server { ${MODULE} user_bob="b"; };
QuorumServer { ${MODULE} user_zk="q"; };
QuorumLearner { ${MODULE} username="zk" password="q"; };`;

/** The long limits keep a busy machine from causing an election, or a fallback to the leader. */
async function prepare(runners: readonly Runner[]) {
  const port = await freePort();
  const settings = settingsWith('initLimit=150', 'syncLimit=150', `observerMasterPort=${port}`);
  return Object.assign(await EnsembleOfProcesses.prepare({ runners, observers: [3, 4], settings }), { port });
}

async function addLines({ members }: EnsembleOfProcesses, lines: readonly string[]): Promise<void> {
  for (const { folder } of members) await appendFile(join(folder, 'zoo.cfg'), `${lines.join('\n')}\n`);
}

async function writeThroughObservers(ensemble: EnsembleOfProcesses): Promise<void> {
  const [voters, observers] = [ensemble.members.slice(0, 2), ensemble.members.slice(2)];
  await Promise.all(voters.map((voter) => ensemble.restart(voter)));
  await ensemble.untilServing(voters);
  await ensemble.startAll();
  for (const observer of observers) {
    await using writers = await Writers.start(observer.connectString, `/through-${observer.id}`);
    await writers.go(10);
    await expectOneTree(ensemble, await writers.stop());
  }
  await expect
    .poll(() => Promise.all(voters.map((voter) => voter.monitored('synced_observers'))))
    .toEqual([observers.length, 0]);
}

describe.skipIf(missing !== undefined)('observers write, sync and read', () => {
  it("behind Apache's follower of our leader", async () => {
    await using ensemble = await prepare([java, ours, ours]);
    await writeThroughObservers(ensemble);
  });

  it("behind our follower of Apache's leader, with two addresses for each voter", async () => {
    const apache: Runner = (zooCfg) => [...java(zooCfg), '-Dzookeeper.multiAddress.enabled=true'];
    await using ensemble = await prepare([ours, apache, ours, apache]);
    const lines = ['multiAddress.enabled=true', 'multiAddress.reachabilityCheckEnabled=false'];
    for (const line of ensemble.memberLines.slice(0, 2))
      lines.push(`${line}|127.0.0.2:${await freePort()}:${await freePort()}`);
    await addLines(ensemble, lines);
    await writeThroughObservers(ensemble);
  });

  it.skipIf(lacksJavaTls)('behind our follower of our leader, with TLS, SASL and a reconfiguration', async () => {
    const flags: string[] = [];
    const [own, apache] = mixedRunners(flags);
    await using ensemble = await prepare([own, own, own, (zooCfg) => [...apache(zooCfg), WITH_NETTY]]);
    const follower = ensemble.member(1);
    await writeFile(join(follower.folder, 'jaas.conf'), JAAS);
    flags.push(`-Djava.security.auth.login.config=${join(follower.folder, 'jaas.conf')}`);
    await addLines(ensemble, [
      ...['sslQuorum=true', 'reconfigEnabled=true', 'skipACL=yes'],
      ...writeStores(follower.folder, 'ssl.quorum', ofServer),
      ...QUORUM_STEPS,
    ]);
    await writeThroughObservers(ensemble);

    await using client = await connectThrough(ensemble.member(3).connectString);
    const { stat } = await client.zookeeper.reconfig({ leaving: ['9'] });
    await expect.poll(() => ensemble.member(4).ask('conf')).toContain(`version=${stat.mzxid.toString(16)}`);

    expect(await exchange(connect(ensemble.port, HOST), 'ruok')).toBe('');
    expect(await askOverTls(ensemble.port, ofServer, 'no SASL packet')).toBe('');
    await expect.poll(() => follower.output()).toContain('on the quorum port is refused');
    await expect.poll(() => follower.monitored('auth_failed_count')).toBeGreaterThan(0);
  });
});
