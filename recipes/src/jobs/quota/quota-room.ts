/** Reads the hard quota above a queue, as `setquota` stores it. A client with a chroot can't see it, and an ACL may hide it. */

import { type CuratorFramework, hasCode, QuotaExceededError } from 'zookeeper-client-ts';
import { internalsOf } from 'zookeeper-client-ts/internal';
import { Reader } from '../../requests/reader.ts';
import type { JobLayout } from '../store/layout.ts';
import { sum } from '../store/listing.ts';
import { type Backlog, RECORD_BYTES_MAX } from '../store/stored-bytes.ts';

/** A record and a ticket. */
const ZNODES_PER_JOB = 2;

/** Resolves to what the quota has left for new jobs. Done jobs make way, so theirs counts as room. */
export async function readQuotaRoom(client: CuratorFramework, layout: JobLayout): Promise<Backlog | undefined> {
  const root = new Reader(client.usingNamespace(null));
  const read = async (path: string) => {
    const hidden = (error: unknown) => (hasCode(error, 'NO_AUTH') ? undefined : Promise.reject(error));
    return (await root.data(path).catch(hidden))?.data.toString();
  };
  const names = internalsOf(client).watchScope.namespace.toServer(layout.path).split('/');
  const nearestFirst = names.slice(1).map((_, up) => `/zookeeper/quota${names.slice(0, names.length - up).join('/')}`);
  const limits = await Promise.all(nearestFirst.map((folder) => read(`${folder}/zookeeper_limits`)));
  const at = limits.findIndex((text) => text !== undefined);
  if (at < 0) return undefined;
  const [usage, done] = await Promise.all([
    read(`${nearestFirst[at]}/zookeeper_stats`),
    new Reader(client).sizes(layout.foldersOf('done')).then(sum),
  ]);
  const left = (limit: string, used: string) => {
    const room = numberIn(limits[at], limit) - numberIn(usage, used);
    // Without a limit it is NaN. Beyond the limit, the servers don't enforce it, or refuse the very first job.
    return room >= 0 ? room : Number.POSITIVE_INFINITY;
  };
  return {
    jobs: Math.floor(left('countHardLimit', 'count') / ZNODES_PER_JOB) + done,
    bytes: left('byteHardLimit', 'bytes') + done * RECORD_BYTES_MAX,
  };
}

const numberIn = (text: string | undefined, name: string): number =>
  Number(new RegExp(`\\b${name}=(\\d+)`).exec(text ?? '')?.[1]);

export function quotaRefusalOf(path: string, room: Backlog | undefined, bulk: Backlog): Error | undefined {
  if (room === undefined || (bulk.jobs <= room.jobs && bulk.bytes <= room.bytes)) return undefined;
  const what = bulk.jobs > room.jobs ? `${room.jobs} more jobs` : `${room.bytes} more bytes`;
  const remedy = 'add fewer jobs at a time, or raise the quota';
  return new QuotaExceededError(`the hard quota of ${path} has room for ${what}, so none was added: ${remedy}`, {
    path,
  });
}
