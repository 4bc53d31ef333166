/** Waits for the result of one job. Its id may pass to other jobs meanwhile, whose results it must not take. */
import { type CuratorFramework, hasCode, type Stat, type ZnodeData } from 'zookeeper-client-ts';
import { compareCounters, onAbort } from 'zookeeper-client-ts/internal';
import { Reader } from '../../requests/reader.ts';
import { OneShotWatches } from '../../waiting/one-shot-watches.ts';
import { canWrite } from '../../waiting/outage.ts';
import { done, RecipeLoop, SLEEP } from '../../waiting/recipe-loop.ts';
import { JobFailedError, JobNotFoundError } from '../store/errors.ts';
import { JobLayout } from '../store/layout.ts';
import { decodeRecord, type JobRecord } from '../store/record.ts';
import { readSynced } from './survey.ts';

/** A job as its caller has seen it. The caller gets the first end that its record has from then on. */
export interface AwaitedJob {
  readonly serial: string | undefined;
  /** Of the record's znode. Undefined if the job has created it, and so has no job before it. */
  readonly version: number | undefined;
  /** By the servers' clock. A znode that was created later belongs to another job. */
  readonly createdBy: number;
}

type Outcome = Pick<JobRecord, 'error' | 'result'>;

export const toResult = <Result>({ result }: Outcome): Result | undefined =>
  result === undefined ? undefined : JSON.parse(result);

/**
 * Waits until the job has ended, or `closed` fires. It sits out outages.
 * @param added undefined for the job that has the id now
 */
export async function waitForResult<Result>(
  { client, path }: { readonly client: CuratorFramework; readonly path: string },
  id: string,
  added: AwaitedJob | undefined,
  { signal, closed }: { readonly signal: AbortSignal; readonly closed: AbortSignal },
): Promise<Result> {
  const loop = new RecipeLoop(client, path);
  const watches = new OneShotWatches(client, loop.wake);
  const recordPath = JobLayout.recordIn(path, id);
  let awaited = added;
  const read = async (): Promise<ZnodeData | undefined> => {
    try {
      return await watches.read(recordPath, (watcher) =>
        client.getData(recordPath, { watcher, signal, decompressed: false }),
      );
    } catch (error) {
      if (hasCode(error, 'NO_NODE')) return undefined;
      throw error;
    }
  };
  const readFirst = async () => {
    const [layout, znode] = await readSynced({ client, path, reader: new Reader(client, signal), signal }, read);
    return layout && znode;
  };
  const step = async () => {
    closed.throwIfAborted();
    // A client never reads anything older than what it has written or seen.
    const znode = await (awaited ? read() : readFirst());
    const record = znode && decodeRecord(znode.data);
    if (znode === undefined || record === undefined) throw new JobNotFoundError(path, id);
    const { stat } = znode;
    awaited ??= { serial: record.ticket.serial, version: stat.version, createdBy: stat.ctime };
    const outcome = outcomeOf(awaited, record, stat);
    if (outcome === 'unfinished') return SLEEP;
    if (outcome === 'gone') throw new JobNotFoundError(path, id);
    if (outcome.error !== undefined) throw new JobFailedError(path, id, outcome.error);
    return done(toResult<Result>(outcome) as Result);
  };
  const stopListening = onAbort(closed, loop.wake);
  try {
    return await loop.run(() => (canWrite(client) || closed.aborted ? step() : SLEEP), { signal, needs: 'nothing' });
  } finally {
    stopListening();
    watches.removeAll();
  }
}

function outcomeOf(awaited: AwaitedJob, record: JobRecord, { ctime }: Stat): Outcome | 'unfinished' | 'gone' {
  if (record.ticket.serial !== awaited.serial) {
    if (ctime > awaited.createdBy) return 'gone';
    const since = awaited.version;
    const earlier = record.earlier?.find(({ version }) => since === undefined || compareCounters(version, since) >= 0);
    if (earlier !== undefined) return earlier.at === undefined ? 'gone' : earlier;
  }
  return record.end === undefined ? 'unfinished' : record;
}
