/** An ensemble with a released server among today's, and clients with the policy `lease`. */

import { connect } from 'curator-ts';
import { expect, it, onTestFinished } from 'vitest';
import { EnsembleOfProcesses, ours, settingsWith } from '../../support/ensemble/ensemble-processes.fixture.ts';
import { startRelayedEnsemble } from '../../support/ensemble/relayed-ensemble.fixture.ts';
import { contest, LeaseHolder, SILENT_LOGGER } from '../../support/recipes/lease-holder.fixture.ts';
import { released } from './released-server.ts';

it('a client in its grace resumes its session on the released server, and keeps its lock', async () => {
  const ensemble = await EnsembleOfProcesses.start({
    runners: [ours, ours, ours],
    isLedByLast: true,
    settings: settingsWith('tickTime=2000'),
  });
  onTestFinished(() => ensemble.stop());
  const member = ensemble.member(1);
  const holder = await LeaseHolder.start(member.clientPort);
  await holder.untilPromised();
  const held = await holder.acquire();

  const reconnected = holder.client.waitForState('RECONNECTED');
  await member.start(released);
  await reconnected;
  expect(held.isHeld()).toBe(true);
  expect(await holder.keepsLockThroughDrop()).toBe(true);
});

it.for([
  { role: 'follower', runners: [released, ours, ours] },
  { role: 'leader', runners: [ours, ours, released] },
])('with a released $role, the promise holds, and a cut gives no second holder', async ({ runners }) => {
  // Without leases, the follower serves for 3 s after the cut. A grace of 4 s more would outlast the session.
  const SESSION_MS = 6_000;
  const { ensemble, leader, links } = await startRelayedEnsemble({ runners, settings: settingsWith('syncLimit=15') });
  const onOurs = await LeaseHolder.start(ensemble.member(2).clientPort);
  await onOurs.untilPromised();
  expect(await onOurs.keepsLockThroughDrop()).toBe(true);

  const [{ follower, relay }] = links;
  await using rival = await connect(leader.connectString, { logger: SILENT_LOGGER });
  const holder = await LeaseHolder.start(follower.clientPort, SESSION_MS);
  await holder.untilPromised();
  const { overlapMs } = await contest('/contested', { holder: holder.client, rival });
  relay.silence();
  expect(await overlapMs).toBeLessThan(0);
});
