/**
 * A job that runs once in each period, although every instance of a service asks for it: one of them leads, and writes down for which period
 * it has run the job.
 *
 *     <path>/_c_<uuid>-lock-<seq>     ephemeral: those who would run it (`LeaderSelector`)
 *     <path>-last-run                 persistent: when the last period began that is done with, in ISO 8601
 *
 * What must always hold: the time is that of the servers, told by the writes of the leader, so it doesn't matter whose clock is wrong. What is
 * written down is written only while the leadership is held.
 */
import { type CuratorFramework, hasCode } from 'zookeeper-client-ts';
import type { Ownership } from '../ownership/ownership.ts';
import { checkWhole } from '../recipe-arguments.ts';
import { pause } from '../wake-up.ts';
import { LeaderSelector } from './leader-selector.ts';

/** What the servers' time is asked for again after so long: the clocks of both sides drift. */
const PAUSE_MS_MAX = 60_000;

/**
 * Runs `work` once per period, by one of all who call this with the same path, until the function that it returns is called; that one resolves when
 * the work that is under way is over. Periods are counted from 1970-01-01T00:00Z on: those of 86 400 000 ms begin at midnight, UTC.
 *
 * Work that throws is an `error` event of the client, and is tried again in the same period, after a pause that grows. Periods that passed while
 * nobody was there, or while the work took longer than one, are left out. A leader that crashes or is lost while it works leaves the period
 * to the next one, who begins the work anew: when `leadership.signal` fires, finish soon, or throw, and the work counts as not done. What must not
 * happen twice is written with `leadership.transaction` or its token.
 *
 *     const stop = oncePerPeriod(client, '/jobs/report', 3_600_000, (leadership, period) => report(period, leadership.signal));
 */
export function oncePerPeriod(
  client: CuratorFramework,
  path: string,
  periodMs: number,
  work: (leadership: Ownership, period: Date) => void | PromiseLike<void>,
): () => Promise<void> {
  checkWhole('periodMs', periodMs, { min: 1, max: Number.MAX_SAFE_INTEGER });
  const record = `${path}-last-run`;
  const selector = new LeaderSelector(client, path, {
    async takeLeadership(_client, leadership) {
      await createRecord(client, record);
      while (!leadership.signal.aborted) {
        const { lastPeriod, now } = await readRecord(client, record, leadership);
        const period = now - (now % periodMs);
        if (period > lastPeriod) {
          await work(leadership, new Date(period));
          await write(client, leadership, record, new Date(period).toISOString());
        } else await pause(client.clock, Math.min(lastPeriod + periodMs - now, PAUSE_MS_MAX), leadership.signal);
      }
    },
  });
  selector.autoRequeue().start();
  return () => selector.close();
}

/** Whatever the default of the client is, all of them must be able to read it. */
const PLAIN = { compressed: false } as const;

async function createRecord(client: CuratorFramework, record: string): Promise<void> {
  try {
    await client.create(record, { ...PLAIN, data: '', containers: true });
  } catch (error) {
    if (!hasCode(error, 'NODE_EXISTS')) throw error;
  }
}

/** When the last period began that is done with, and what time it is: both ms since 1970, by the servers' clocks. */
async function readRecord(
  client: CuratorFramework,
  record: string,
  leadership: Ownership,
): Promise<{ readonly lastPeriod: number; readonly now: number }> {
  const { data } = await client.getData(record, { decompressed: false });
  // Writing it again as it is tells the time. Nobody else writes it.
  const now = await write(client, leadership, record, data);
  const lastPeriod = Date.parse(data.toString());
  return { lastPeriod: Number.isNaN(lastPeriod) ? Number.NEGATIVE_INFINITY : lastPeriod, now };
}

/**
 * Resolves to the time by the servers' clocks. Applied while the znode of the leadership is there, also when its signal has fired: work that
 * is finished during an orderly end counts.
 */
async function write(
  client: CuratorFramework,
  { path, signal }: Ownership,
  record: string,
  data: string | Uint8Array,
): Promise<number> {
  try {
    const results = await client.transaction([client.op.check(path), client.op.setData(record, data, PLAIN)]);
    const written = results.find((result) => result.kind === 'setData');
    return written?.stat.mtime ?? Number.NaN;
  } catch (error) {
    if (hasCode(error, 'NO_NODE') && signal.aborted) throw signal.reason;
    throw error;
  }
}
