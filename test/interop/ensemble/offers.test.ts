import { expect, it, onTestFinished } from 'vitest';
import { whyNoApacheZooKeeper } from '../../support/apache/apache-zookeeper.ts';
import { java } from '../../support/apache/ensemble-runners.fixture.ts';
import { EnsembleOfProcesses, ours, settingsWith } from '../../support/ensemble/ensemble-processes.fixture.ts';
import { offersOfMembers } from '../../support/recipes/offers-of-members.fixture.ts';

const missing = whyNoApacheZooKeeper();
if (missing !== undefined) console.warn(`interop/offers is skipped: ${missing}`);

it.skipIf(missing !== undefined).for([
  { role: 'follower', runners: [java, ours, ours], offers: [false, true, true] },
  { role: 'leader', runners: [ours, ours, java], offers: [false, false, false] },
])(
  'with an Apache $role, workers on all members share a queue, and only those that can use offers',
  async ({ runners, offers }) => {
    const ensemble = await EnsembleOfProcesses.start({
      runners,
      isLedByLast: true,
      settings: settingsWith('tickTime=2000'),
    });
    onTestFinished(() => ensemble.stop());
    expect(await offersOfMembers(ensemble)).toEqual(offers);
  },
);
