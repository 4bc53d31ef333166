/** A rolling upgrade from a released server, and back. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import {
  connectThrough,
  expectOneDigest,
  expectOneTree,
  Writers,
} from '../../support/ensemble/ensemble-checks.fixture.ts';
import { EnsembleOfProcesses, ours } from '../../support/ensemble/ensemble-processes.fixture.ts';
import { released } from './released-server.ts';

it('keeps serving with all sessions, and gives the ensemble one id', async () => {
  await using ensemble = await EnsembleOfProcesses.start({ runners: [released, released, released] });
  await using client = await connectThrough(ensemble.connectString);
  await client.create('/kept', { mode: 'EPHEMERAL' });
  await using writers = await Writers.start(ensemble.connectString, '/written', { pauseMs: 10 });
  const files = ensemble.members.map(({ folder }) => join(folder, 'data/version-2/ensemble-id'));
  const ids = () => [
    ...new Set(files.map((file) => existsSync(file) && /^id=(.*)/.exec(readFileSync(file, 'utf8'))?.[1])),
  ];

  const seen = new Set<unknown>();
  for (const runner of [ours, released, ours]) {
    for (const member of ensemble.members) {
      await writers.go(20);
      await member.stop();
      await ensemble.restart(member, runner);
      await ensemble.untilServing();
    }
    await expect.poll(ids).toEqual([expect.stringContaining(',confirmed,')]);
    seen.add(ids()[0]);
  }

  await writers.go(20);
  expect(seen.size).toBe(1);
  expect((await client.checkExists('/kept'))?.ephemeralOwner).toBe(client.sessionId);
  await client.close();
  await expectOneTree(ensemble, await writers.stop());
  for (const member of ensemble.members)
    expect(await member.output()).not.toMatch(/stays out|another history|election port ended|unknown type/);
  await expectOneDigest(ensemble);
});
