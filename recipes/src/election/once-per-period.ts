/**
 * Runs a job once per period across all instances of a service. The elected leader runs it and records the period.
 *
 *     <path>/_c_<uuid>-lock-<seq>     ephemeral: the participants (`LeaderSelector`)
 *     <path>-last-run                 persistent: the start of the last finished period, in ISO 8601
 *
 * What must always hold: the time comes from the mtime of the leader's writes, so client clocks do not matter. The
 * record is written only while the leader's znode exists.
 */

import { type CuratorFramework, hasCode, type SessionScope } from 'zookeeper-client-ts';
import { bookkeeping } from 'zookeeper-client-ts/internal';
import type { CallLimit } from '../limited-call.ts';
import type { Ownership } from '../ownership/ownership.ts';
import { checkWhole } from '../recipe-arguments.ts';
import { pause } from '../waiting/pause.ts';
import { LeaderSelector } from './leader-selector.ts';

/** Read the servers' time again after this long, because clocks drift. */
const TIME_TRUSTED_MS = 60_000;

/**
 * Runs `work` once per period, in one of the processes that use the same path. Returns a function that stops the
 * schedule and waits for running work. Periods count from 1970-01-01T00:00Z, so periods of 86,400,000 ms begin at
 * midnight UTC.
 *
 * If `work` throws, the client emits `error`, and the work is retried in the same period after a growing pause. Periods
 * are skipped if no process was running, or if earlier work outlasted them. If the leader crashes or loses leadership
 * during the work, the next leader starts it again. When `leadership.signal` fires, finish soon, or throw to mark the
 * work as not done. Protect writes that must not repeat with `leadership.transaction` or the token.
 *
 *     const stop = oncePerPeriod(client, '/jobs/report', 3_600_000, (leadership, period) => report(period, leadership.signal));
 */
export function oncePerPeriod(
  client: CuratorFramework,
  path: string,
  periodMs: number,
  work: (leadership: Ownership, period: Date) => unknown,
): (options?: CallLimit) => Promise<void> {
  checkWhole('periodMs', periodMs, { min: 1, max: Number.MAX_SAFE_INTEGER });
  const record = `${path}-last-run`;
  const lead = async (inSession: CuratorFramework, leadership: Ownership): Promise<void> => {
    const { signal } = leadership;
    await createRecord(client, record, signal);
    while (!signal.aborted) {
      const { lastPeriod, now } = await readRecord(client, record, leadership);
      const period = now - (now % periodMs);
      if (period > lastPeriod) {
        await work(leadership, new Date(period));
        await write(bookkeeping(inSession), leadership, { record, data: new Date(period).toISOString() });
      } else await pause(client.clock, Math.min(lastPeriod + periodMs - now, TIME_TRUSTED_MS), signal);
    }
  };
  const selector = new LeaderSelector(client, path, {
    // Recording a period outlasts the leadership, but not its session: the leader's znode is gone then.
    async takeLeadership(_client, leadership) {
      let leading: Promise<void> | undefined;
      const begin = (scope: SessionScope<CuratorFramework>) => {
        leading = lead(scope.client, leadership);
        return leading;
      };
      // The work's own outcome counts, also if the session has ended.
      await client
        .withSession(begin, { mode: 'FAIL', signal: leadership.signal })
        .catch((error: unknown) => leading ?? Promise.reject(error));
    },
  });
  selector.autoRequeue().start();
  return (options) => selector.close(options);
}

/** Never compress the record: every participant must be able to read it. */
const PLAIN = { compressed: false } as const;

async function createRecord(client: CuratorFramework, record: string, signal: AbortSignal): Promise<void> {
  try {
    await client.create(record, { ...PLAIN, data: '', containers: true, signal });
  } catch (error) {
    if (!hasCode(error, 'NODE_EXISTS')) throw error;
  }
}

/** Reads the start of the last finished period and the servers' current time, both in ms since 1970. */
async function readRecord(
  client: CuratorFramework,
  record: string,
  leadership: Ownership,
): Promise<{ readonly lastPeriod: number; readonly now: number }> {
  const { signal } = leadership;
  const { data } = await client.getData(record, { decompressed: false, signal });
  // Rewriting the same data yields the servers' time. Only the leader writes the record.
  const now = await write(client, leadership, { record, data, signal });
  const lastPeriod = Date.parse(data.toString());
  return { lastPeriod: Number.isNaN(lastPeriod) ? Number.NEGATIVE_INFINITY : lastPeriod, now };
}

/**
 * Writes the record and resolves to the servers' time. It requires only the leader's znode, not an unfired signal, so
 * work that finishes during an orderly shutdown counts.
 */
async function write(
  client: CuratorFramework,
  leadership: Ownership,
  {
    record,
    data,
    signal,
  }: { readonly record: string; readonly data: string | Uint8Array; readonly signal?: AbortSignal },
): Promise<number> {
  try {
    const results = await client.transaction(
      [client.op.check(leadership.path), client.op.setData(record, data, PLAIN)],
      { signal },
    );
    const written = results.find((result) => result.kind === 'setData');
    return written?.stat.mtime ?? Number.NaN;
  } catch (error) {
    if (hasCode(error, 'NO_NODE', 'SESSION_FAILED') && leadership.signal.aborted) throw leadership.signal.reason;
    throw error;
  }
}
