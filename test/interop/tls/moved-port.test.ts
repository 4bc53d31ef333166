/** Apache ZooKeeper's leader knows nothing of our member's TLS port, and commits any line for it. */
import { appendFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { expect, it } from 'vitest';
import { whyNoApacheZooKeeper } from '../../support/apache/apache-zookeeper.ts';
import { java } from '../../support/apache/ensemble-runners.fixture.ts';
import {
  insist,
  lineOf,
  RECONFIGURABLE,
  writeList,
  zooCfgOf,
} from '../../support/ensemble/changing-ensemble.fixture.ts';
import { connectThrough } from '../../support/ensemble/ensemble-checks.fixture.ts';
import { EnsembleOfProcesses, ours } from '../../support/ensemble/ensemble-processes.fixture.ts';
import { freePort } from '../../support/process/free-ports.fixture.ts';
import { alice, askOverTls, exchange, HOST, ofServer, writeStores } from '../../support/server/tls.fixture.ts';

const missing = whyNoApacheZooKeeper();
if (missing !== undefined) console.warn(`interop/tls/moved-port is skipped: ${missing}`);

it.skipIf(missing !== undefined)("a change under Apache's leader moves the TLS port, also for a restart", async () => {
  await using ensemble = await EnsembleOfProcesses.prepare({ runners: [java, ours], settings: RECONFIGURABLE });
  const [apache, member] = [ensemble.member(1), ensemble.member(2)];
  for (const each of ensemble.members) await writeList(each, [apache]);
  const tls = [`secureClientPort=${member.clientPort}`, `secureClientPortAddress=${HOST}`];
  await appendFile(zooCfgOf(member), [...tls, ...writeStores(member.folder, 'ssl', ofServer), ''].join('\n'));
  for (const each of ensemble.members) await ensemble.restart(each);
  await ensemble.untilServing([apache]);
  await using client = await connectThrough(apache.connectString);
  const port = await freePort();
  await insist(client, { joining: [lineOf(member, 'observer').replace(/\d+$/, `${port}`)] });
  for (const isFirst of [true, false]) {
    if (!isFirst) await ensemble.restart(member);
    await expect.poll(() => askOverTls(port, alice, 'srvr')).toContain('Mode: observer');
    expect(await exchange(connect(port, HOST), 'srvr')).toBe('');
  }
});
