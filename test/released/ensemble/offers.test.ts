import { expect, it, onTestFinished } from 'vitest';
import { EnsembleOfProcesses, ours, settingsWith } from '../../support/ensemble/ensemble-processes.fixture.ts';
import { offersOfMembers } from '../../support/recipes/offers-of-members.fixture.ts';
import { released } from './released-server.ts';

it.for([
  { role: 'follower', runners: [released, ours, ours] },
  { role: 'leader', runners: [ours, ours, released] },
])('with a released $role, workers on all members share a queue, and use offers', async ({ runners }) => {
  const ensemble = await EnsembleOfProcesses.start({
    runners,
    isLedByLast: true,
    settings: settingsWith('tickTime=2000'),
  });
  onTestFinished(() => ensemble.stop());
  expect(await offersOfMembers(ensemble)).toEqual([true, true, true]);
});
