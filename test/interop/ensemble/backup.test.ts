/** A member of Apache ZooKeeper copies restored data, also if the restored member was killed right after its answer. */
import { appendFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { whyNoApacheZooKeeper } from '../../support/apache/apache-zookeeper.ts';
import { java } from '../../support/apache/ensemble-runners.fixture.ts';
import { connectThrough } from '../../support/ensemble/ensemble-checks.fixture.ts';
import {
  EnsembleOfProcesses,
  freePorts,
  ours,
  settingsWith,
} from '../../support/ensemble/ensemble-processes.fixture.ts';

const missing = whyNoApacheZooKeeper();
if (missing !== undefined) console.warn(`interop/backup is skipped: ${missing}`);

it.skipIf(missing !== undefined)('a restore reaches a member of Apache ZooKeeper', async () => {
  await using ensemble = await EnsembleOfProcesses.prepare({
    runners: [ours, ours],
    settings: settingsWith('initLimit=150', 'syncLimit=150'),
  });
  const [own, other] = ensemble.members;
  const [port] = await freePorts(1);
  const settings = [
    ...['admin.enableServer=true', 'admin.serverAddress=127.0.0.1', `admin.serverPort=${port}`],
    ...['admin.snapshot.enabled=true', 'admin.restore.enabled=true'],
    'DigestAuthenticationProvider.superDigest=super:D/InIHSb7yEEbrWz8b9l71RjZJU=',
  ];
  await appendFile(join(own.folder, 'zoo.cfg'), settings.join('\n'));
  const call = (command: string, init?: RequestInit) =>
    fetch(`http://127.0.0.1:${port}/commands/${command}`, {
      headers: { authorization: 'digest super:test', connection: 'close' },
      ...init,
    });
  await ensemble.startAll();
  await using before = await connectThrough(own.connectString);
  await before.create('/kept');
  const body = await (await call('snapshot')).arrayBuffer();
  await before.create('/discarded');
  await before.close();
  await other.stop();

  await expect.poll(async () => (await call('restore', { method: 'POST', body })).status).toBe(200);
  await own.kill();

  await own.start(ours);
  await other.start(java);
  await ensemble.untilServing();
  await using after = await connectThrough(other.connectString);
  expect((await after.getChildren('/')).sort()).toEqual(['kept', 'zookeeper']);
});
