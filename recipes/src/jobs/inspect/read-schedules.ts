/** Reads the stored schedules of a queue. */
import { fromZnodeName } from '../../children/znode-names.ts';
import type { Jsonified } from '../../json/jsonified.ts';
import { Reader } from '../../requests/reader.ts';
import { fromOwnPolicy, type OwnPolicy } from '../../work/job-policy.ts';
import type { Timing } from '../../work/ticks.ts';
import type { JobStore } from '../store/job-store.ts';
import { JobLayout } from '../store/layout.ts';
import { decodeSchedule } from '../store/stored-schedule.ts';
import { toData } from './job-info.ts';
import type { Page } from './pages.ts';
import { readSynced } from './survey.ts';

/** A stored schedule. `timing`, `data` and `options` are what `setSchedule` was given. */
export interface ScheduleInfo<T, Data = Jsonified<T>> {
  readonly name: string;
  readonly timing: {
    readonly cron?: string | undefined;
    readonly timeZone?: string | undefined;
    readonly everyMs?: number | undefined;
  };
  /** Undefined if the serializer can't read it. */
  readonly data: Data | undefined;
  readonly options: {
    readonly priority?: number | undefined;
    readonly attempts?: number | undefined;
    readonly retryPauseMs?: number | readonly number[] | undefined;
    readonly jitter?: number | undefined;
    readonly timeLimitMs?: number | undefined;
  };
  /** The id of its one unfinished job. Promote that job to run the tick now, or cancel it to skip the tick. */
  readonly jobId: string;
  /** That job's time. It has passed if the job waits or runs. */
  readonly tick: Date;
}

/** So many are asked for at once. */
const READS_MAX = 256;

/** In the order of their names. */
export async function readSchedules<T, Data>(
  { client, path, serializer }: JobStore<T>,
  { offset, limit }: Page,
  signal: AbortSignal,
): Promise<ScheduleInfo<T, Data>[]> {
  const reader = new Reader(client, signal);
  const paths = new JobLayout(path, 1);
  const [layout, children] = await readSynced({ client, path, reader, signal }, () => reader.children(paths.schedules));
  const names = (layout === undefined ? [] : children).flatMap((child) => fromZnodeName(child) ?? []).sort();
  const read = async (name: string): Promise<ScheduleInfo<T, Data>[]> => {
    const znode = await reader.data(paths.scheduleOf(name));
    const stored = znode && decodeSchedule(znode.data);
    if (stored?.job === undefined || stored.isRemoved) return [];
    const { cron, timeZone, everyMs, priority } = stored;
    const timing: Timing = cron === undefined ? { everyMs } : { cron, timeZone };
    const options: OwnPolicy = Object.fromEntries(
      Object.entries({ priority, ...fromOwnPolicy(stored.options) }).filter(([, value]) => value !== undefined),
    );
    const data = toData(serializer, stored.data) as Data | undefined;
    return [{ name, timing, data, options, jobId: stored.job, tick: new Date(stored.tick) }];
  };
  const schedules: ScheduleInfo<T, Data>[] = [];
  for (let from = offset; from < names.length && schedules.length < limit;) {
    const some = names.slice(from, from + Math.min(READS_MAX, limit - schedules.length));
    from += some.length;
    for (const schedule of (await Promise.all(some.map(read))).flat()) schedules.push(schedule);
  }
  return schedules;
}
