/** Three servers on one machine, as people try an ensemble: all of them want the same port for their AdminServers. */
import { expect, it } from 'vitest';
import { expectOneTree, Writers } from '../../support/ensemble/ensemble-checks.fixture.ts';
import { EnsembleOfProcesses, ours } from '../../support/ensemble/ensemble-processes.fixture.ts';

it('three servers on one machine with their own ports, and all else default, are an ensemble', async () => {
  await using ensemble = await EnsembleOfProcesses.start({ runners: [ours, ours, ours], isAllElseDefault: true });
  await using writers = await Writers.start(ensemble.connectString, '/written');
  await writers.go(10);
  await expectOneTree(ensemble, await writers.stop());
  const logs = await Promise.all(ensemble.members.map((member) => member.output()));
  const withoutAdminServer = logs.filter((log) => /AdminServer on .*EADDRINUSE.*; this server goes on/.test(log));
  expect(withoutAdminServer.length).toBeGreaterThanOrEqual(2);
});
