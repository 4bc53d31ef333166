/** Tells from the sizes of a queue's folders whether znodes are missing. It lists no job, so it is cheap for any queue. */
import type { Stat } from 'zookeeper-client-ts';
import type { Reader } from '../../../requests/reader.ts';
import { type JobLayout, TICKET_STATES } from '../../store/layout.ts';
import { sum } from '../../store/listing.ts';

/** The links of more keys are not counted. */
const KEYS_MAX = 1_000;

/**
 * What does not add up, or undefined. Not all sizes are of one moment, so only the same answer twice means something.
 *
 * Each job has a ticket or a claim, or both if it was replaced while it ran. Each key has a holder. Each other blocked
 * job has a link.
 * @param onIdle is called with the number of jobs if that adds up, and no job waits for a worker
 */
export async function checkCounts(
  reader: Reader,
  layout: JobLayout,
  onIdle: (jobs: number) => Promise<void>,
): Promise<string | undefined> {
  const groups = [
    [layout.jobs],
    [layout.running],
    [layout.keys],
    ...TICKET_STATES.map((state) => layout.foldersOf(state)),
    layout.foldersOf('dependent'),
  ];
  const statsOf = async (paths: readonly string[]) =>
    (await Promise.all(paths.map((path) => reader.data(path)))).flatMap((znode) => znode?.stat ?? []);
  const [written, ...stats] = await Promise.all([[layout.path, layout.parentOf('blocked')], ...groups].map(statsOf));
  // The head is written when the queue is made, and `blocked` by each repair. Missing znodes can cancel out in the sums.
  const [head, repaired] = written ?? [];
  const isNew = ({ czxid }: Stat) => head && repaired && czxid > head.mzxid && czxid >= repaired.mzxid;
  if (stats.flat().some(isNew)) return 'folders were missing';
  const sizes = stats.map((folders) => sum(folders.map(({ numChildren }) => numChildren)));
  const [jobs = 0, running = 0, keys = 0, waiting = 0, delayed = 0, blocked = 0, done = 0, failed = 0, dependent = 0] =
    sizes;
  const tickets = waiting + delayed + blocked + done + failed + dependent;
  const holders = waiting + delayed + dependent + running;
  if (jobs > tickets + running) return `${jobs - tickets - running} jobs have no ticket`;
  if (jobs < tickets) return `${tickets - jobs} tickets have no job`;
  if (keys > holders) return `${keys - holders} keys have no holder`;
  if (waiting === 0) await onIdle(jobs);
  if (blocked <= running || keys > KEYS_MAX) return undefined;
  const links = sum(await reader.sizes((await reader.children(layout.keys)).map((name) => `${layout.keys}/${name}`)));
  return blocked > links + running ? `${blocked - links - running} blocked jobs have no link` : undefined;
}
