import { expect, it, onTestFinished } from 'vitest';
import { EnsembleOfProcesses, ours, settingsWith } from '../../support/ensemble/ensemble-processes.fixture.ts';
import { offersOfMembers } from '../../support/recipes/offers-of-members.fixture.ts';
import { isSince } from '../releases.ts';
import { released } from './released-server.ts';

const ofReleased = isSince('adaec5b');

it.for([
  { role: 'follower', runners: [released, ours, ours], offers: [ofReleased, true, true] },
  { role: 'leader', runners: [ours, ours, released], offers: [ofReleased, ofReleased, ofReleased] },
])(
  'with a released $role, workers on all members share a queue, and only those that can use offers',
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
