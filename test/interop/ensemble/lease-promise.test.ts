/** The policy `lease` where Apache's server takes part: it promises nothing, and ends the promise of ours. */
import { describe, expect, it, onTestFinished } from 'vitest';
import {
  OUTLASTS_RESTART_MS,
  startApacheZooKeeper,
  whyNoApacheZooKeeper,
} from '../../support/apache/apache-zookeeper.ts';
import { java } from '../../support/apache/ensemble-runners.fixture.ts';
import {
  type EnsembleMember,
  EnsembleOfProcesses,
  ours,
  settingsWith,
} from '../../support/ensemble/ensemble-processes.fixture.ts';
import { LeaseHolder } from '../../support/recipes/lease-holder.fixture.ts';

const missing = whyNoApacheZooKeeper();
if (missing !== undefined) console.warn(`interop/lease-promise is skipped: ${missing}`);

describe.skipIf(missing !== undefined)('a client with proveLease: false', () => {
  it("gives up its lock at each lost connection to Apache's server", async () => {
    const server = await startApacheZooKeeper({ tickTimeMs: 2000 });
    onTestFinished(() => server.stop());
    const holder = await LeaseHolder.start(server.port);
    for (let drop = 0; drop < 3; drop++) expect(await holder.keepsLockThroughDrop()).toBe(false);
  });

  it('has no promise while an Apache server is a member, and has it again afterwards', async () => {
    const ensemble = await startOurs();
    const replaced = ensemble.member(1);
    const holders = await Promise.all(ensemble.others(replaced).map(promisedOn));
    for (const holder of holders) expect(await holder.keepsLockThroughDrop()).toBe(true);

    await ensemble.restart(replaced, java);
    for (const holder of holders) {
      await holder.untilUnpromised();
      expect(await holder.keepsLockThroughDrop()).toBe(false);
    }

    // A member that is down may return as what it was.
    await replaced.stop();
    for (const holder of holders) expect(await holder.keepsLockThroughDrop()).toBe(false);

    await ensemble.restart(replaced, ours);
    for (const holder of holders) {
      await holder.untilPromised();
      expect(await holder.keepsLockThroughDrop()).toBe(true);
    }
  });

  it("resumes its session on Apache's member within its grace, and keeps its lock that once", async () => {
    const { holder, held, sessionId } = await holdWhileReplaced('sessionSecretEnabled=false');
    expect([holder.client.sessionId, held.isHeld()]).toEqual([sessionId, true]);
    expect(await holder.keepsLockThroughDrop()).toBe(false);
    expect(held.signal.aborted).toBe(true);
  });

  it("gives up its lock when Apache's member refuses its session's secret password", async () => {
    const { holder, held, sessionId } = await holdWhileReplaced('sessionSecretEnabled=true');
    expect(holder.client.sessionId).not.toBe(sessionId);
    expect(held.signal.aborted).toBe(true);
  });
});

async function startOurs(...settings: string[]): Promise<EnsembleOfProcesses> {
  const ensemble = await EnsembleOfProcesses.start({
    runners: [ours, ours, ours],
    isLedByLast: true,
    settings: settingsWith('tickTime=2000', `maxSessionTimeout=${OUTLASTS_RESTART_MS}`, ...settings),
  });
  onTestFinished(() => ensemble.stop());
  return ensemble;
}

async function promisedOn({ clientPort }: EnsembleMember): Promise<LeaseHolder> {
  const holder = await LeaseHolder.start(clientPort, OUTLASTS_RESTART_MS);
  await holder.untilPromised();
  return holder;
}

/** The holder's only server stops, and returns as Apache's. */
async function holdWhileReplaced(setting: string) {
  const member = (await startOurs(setting)).member(1);
  const holder = await promisedOn(member);
  const held = await holder.acquire();
  const { sessionId } = holder.client;
  const reconnected = holder.client.waitForState('RECONNECTED');
  await member.start(java);
  await reconnected;
  return { holder, held, sessionId };
}
