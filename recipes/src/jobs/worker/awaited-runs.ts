/**
 * A job that begins to wait for a running one marks its record, so the end of that run is refused. Mostly it has marked
 * many. Without this, each would be refused alone, and pause as after a lost race.
 */
import { counterAfter } from 'zookeeper-client-ts/internal';
import type { Reader } from '../../requests/reader.ts';
import { decodeRecord } from '../store/record.ts';
import type { Run } from './run-end.ts';

/** Resolves to whether the refusal of a write to `path` had that cause. All runs then know of their marks. */
export async function learnOfMarks(reader: Reader, runs: readonly Run[], path: string): Promise<boolean> {
  const unmarked = runs.filter(({ record }) => record?.awaited === undefined);
  const refused = unmarked.find((run) => pathOf(run) === path);
  if (refused === undefined || !(await learn(reader, refused))) return false;
  // A run that misses its mark is refused in its turn.
  await Promise.allSettled(unmarked.filter((run) => run !== refused).map((run) => learn(reader, run)));
  return true;
}

const pathOf = ({ layout, claim }: Run): string => layout.recordOf(claim.ticket.id);

/** False unless the mark is the only change. */
async function learn(reader: Reader, run: Run): Promise<boolean> {
  const { ticket } = run.claim;
  const znode = await reader.data(pathOf(run), (ticket.kib + 1) * 1024);
  const record = znode && decodeRecord(znode.data, ticket);
  const isNext = run.version !== undefined && znode?.stat.version === counterAfter(run.version);
  if (!isNext || record?.ticket !== ticket || record.awaited === undefined || run.record?.awaited !== undefined)
    return false;
  [run.record, run.version] = [record, znode.stat.version];
  return true;
}
