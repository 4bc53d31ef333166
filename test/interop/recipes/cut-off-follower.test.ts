/**
 * Holders of locks behind an Apache follower that is cut off from its leader, with the timing of Apache's sample zoo.cfg.
 *
 * The follower serves for `syncLimit` ticks after the leader's last packet. Its last report of sessions may be half a tick older than
 * that packet, and a session's last ping may be `timeout / 3 - 1 s` older than the report. The leader counts the timeout from there.
 * With a tick of 2 s, two holders therefore overlap by at most `syncLimit × tickTime - 2/3 × timeout`.
 * That holds for a cut that begins in both directions at once: the leader's packets alone keep a follower serving.
 *
 * It prints the longest overlap for each timeout. CUTS=10 gives more trials.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { type CuratorFramework, connect } from 'zookeeper-client-ts';
import { whyNoApacheZooKeeper } from '../../support/apache/apache-zookeeper.ts';
import { java } from '../../support/apache/ensemble-runners.fixture.ts';
import type { TcpProxy } from '../../support/client/tcp-proxy.fixture.ts';
import type { EnsembleMember } from '../../support/ensemble/ensemble-processes.fixture.ts';
import { startRelayedEnsemble } from '../../support/ensemble/relayed-ensemble.fixture.ts';
import { contest, SILENT_LOGGER as logger } from '../../support/recipes/lease-holder.fixture.ts';

const missing = whyNoApacheZooKeeper();
if (missing !== undefined) console.warn(`interop/cut-off-follower is skipped: ${missing}`);

const CUTS = Number(process.env.CUTS ?? 3);
const TICK_MS = 2_000;
/** The control: it is so short that every cut gives two holders. */
const TOO_SHORT_MS = 8_000;
const LONG_ENOUGH_MS = 16_000;
const TIMEOUTS_MS = [TOO_SHORT_MS, 11_000, 13_000, 15_000, LONG_ENOUGH_MS];
/** For each cut and timeout. They only ping, each in another phase. */
const IDLE_HOLDERS = 20;
const BUSY_HOLDERS = 2;

/** A client that holds a lock of its own, for which the rival waits. */
interface Holder {
  readonly client: CuratorFramework;
  readonly timeoutMs: number;
  /** How long before the cut it sends its last request, as a part of a third of its timeout. A busy one has none. */
  readonly phase: number | undefined;
  /** How long after the rival's grant its signal fired. Negative if it fired before. */
  readonly overlapMs: Promise<number>;
}

let locks = 0;

async function hold(follower: EnsembleMember, rival: CuratorFramework, timeoutMs: number, index: number) {
  const client = await connect(follower.connectString, { sessionTimeoutMs: timeoutMs, proveLease: false, logger });
  onTestFinished(() => client.close());
  expect(client.zookeeper.sessionTimeoutMs).toBe(timeoutMs);
  const { overlapMs } = await contest(`/lock-${++locks}`, { holder: client, rival });
  const phase = index < IDLE_HOLDERS ? (index + 1) / IDLE_HOLDERS : undefined;
  return { client, timeoutMs, phase, overlapMs } satisfies Holder;
}

/** Sends a request every 50 ms, until the client is disconnected. */
async function keepBusy(client: CuratorFramework, request: () => Promise<unknown>): Promise<void> {
  for (; client.connected; await sleep(50)) await request().catch(() => undefined);
}

/**
 * The leader pings twice a tick, and expires sessions when the machine's monotonic clock reaches a whole tick. A pause moves its pings
 * to just before these moments, so that rounding spares no session.
 * @returns when the leader pings, shortly before the middle or the end of a tick
 */
async function alignPings(leader: EnsembleMember, halfTicks: number): Promise<void> {
  leader.pause();
  await sleep(TICK_MS / 2);
  const nowMs = Number(process.hrtime.bigint() / 1_000_000n);
  await sleep(TICK_MS - ((nowMs + 100 + (halfTicks * TICK_MS) / 2) % TICK_MS));
  leader.resume();
}

/** Cuts at the worst moment: just before a later ping, when the follower's last report is oldest. */
async function cutBeforePing(relay: TcpProxy, holders: readonly Holder[]): Promise<void> {
  const untilCutMs = 3 * TICK_MS - 50;
  const requests = holders.map(async ({ client, timeoutMs, phase }) => {
    if (phase === undefined) return void keepBusy(client, () => client.checkExists('/'));
    await sleep(untilCutMs - (phase * timeoutMs) / 3);
    await client.checkExists('/');
  });
  await Promise.all([sleep(untilCutMs), ...requests]);
  relay.silence();
}

it.skipIf(missing !== undefined)(
  'without a proof, a long session gives no second holder, and a short one does',
  async () => {
    const { ensemble, leader, links } = await startRelayedEnsemble({
      runners: [java, java, java],
      settings: [`tickTime=${TICK_MS}`, 'initLimit=10', 'syncLimit=5'],
    });
    await using rival = await connect(leader.connectString, { logger });
    // With writes, the follower hears from the leader until the very moment of the cut.
    await rival.create('/written');
    void keepBusy(rival, () => rival.setData('/written', ''));

    const trials: { timeoutMs: number; isBusy: boolean; overlapMs: number }[] = [];
    for (let cut = 0; cut < CUTS; cut++) {
      const { follower, relay } = links[cut % links.length] ?? expect.unreachable();
      const holders = await Promise.all(
        TIMEOUTS_MS.flatMap((timeoutMs) =>
          Array.from({ length: IDLE_HOLDERS + BUSY_HOLDERS }, (_, index) => hold(follower, rival, timeoutMs, index)),
        ),
      );
      // Which half of a tick is worse depends on the timeout.
      await alignPings(leader, cut + 1);
      await cutBeforePing(relay, holders);
      for (const { timeoutMs, phase, overlapMs } of holders)
        trials.push({ timeoutMs, isBusy: phase === undefined, overlapMs: await overlapMs });
      relay.heal();
      relay.reset();
      await Promise.all([ensemble.untilServing(), ...holders.map(({ client }) => client.close())]);
    }

    const overlapsOf = (timeoutMs: number, kinds = [false, true]) =>
      trials
        .filter((trial) => trial.timeoutMs === timeoutMs && kinds.includes(trial.isBusy))
        .map((trial) => trial.overlapMs);
    for (const timeoutMs of TIMEOUTS_MS) {
      const [idle, busy] = [false, true].map((isBusy) => {
        const all = overlapsOf(timeoutMs, [isBusy]);
        return `${all.filter((ms) => ms > 0).length} of ${all.length}, at most ${Math.round(Math.max(...all))} ms`;
      });
      console.log(`two holders with a session of ${timeoutMs} ms: idle ${idle}; busy ${busy}`);
    }
    expect(Math.max(...overlapsOf(TOO_SHORT_MS))).toBeGreaterThan(0);
    expect(Math.max(...overlapsOf(LONG_ENOUGH_MS))).toBeLessThan(0);
  },
);
