/** A client's SASL password changes while it holds a lock. Servers read their JAAS file at the start. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { InterProcessMutex } from 'zookeeper-recipes-ts';
import { whyNoApacheZooKeeper } from '../../support/apache/apache-zookeeper.ts';
import { EnsembleOfProcesses, settingsWith } from '../../support/ensemble/ensemble-processes.fixture.ts';
import { mixedRunners, PROVIDER } from './peers.fixture.ts';

const missing = whyNoApacheZooKeeper();
if (missing !== undefined) console.warn(`interop/sasl/password-change is skipped: ${missing}`);

it.skipIf(missing !== undefined).for([
  ['our server', 0],
  ["Apache's server", 1],
] as const)('a client keeps its session and its lock through a change of its password, on %s', async ([, runner]) => {
  const folder = await mkdtemp(join(tmpdir(), 'sasl-'));
  onTestFinished(() => rm(folder, { recursive: true, force: true }));
  const file = join(folder, 'jaas.conf');
  const setPassword = (password: string) =>
    writeFile(file, `Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_bob="${password}"; };`);
  await setPassword('old');
  await using ensemble = await EnsembleOfProcesses.start({
    runners: [mixedRunners([`-Djava.security.auth.login.config=${file}`])[runner]],
    settings: settingsWith(PROVIDER, 'sessionRequireClientSASLAuth=true', 'maxSessionTimeout=60000'),
  });
  let password = 'old';
  await using client = await connect(ensemble.connectString, {
    sasl: async () => ({ mechanism: 'DIGEST-MD5', username: 'bob', password }),
    connectionStateErrorPolicy: 'session',
  });
  const held = await new InterProcessMutex(client, '/lock').acquire();
  const [sessionId, events] = [client.sessionId, []];
  client.on('state', (state) => void events.push(state));
  client.on('error', (error) => void events.push(error));

  await setPassword('new');
  await ensemble.restart(ensemble.member(1));
  // The program learns of the change later than the server.
  const failures = () => [...client.zookeeper.connectFailures.values()].join();
  await expect.poll(failures, { timeout: 50_000 }).toContain('rejected the credentials');
  password = 'new';
  await client.waitForState('RECONNECTED');

  expect([client.sessionId, held.isHeld(), events]).toEqual([sessionId, true, ['SUSPENDED', 'RECONNECTED']]);
  expect(await client.getChildren('/lock')).toHaveLength(1);
});
