/**
 * A rival holds a lock at our path without standing in our line, so neither side would wait for the other. A lock or an
 * election that finds one is refused.
 *
 * | rival                     | its znodes                                                        | is a rival of |
 * | ------------------------- | ----------------------------------------------------------------- | ------------- |
 * | kazoo's lock or election  | `<hex>__lock__<seq>`, `<hex>__rlock__<seq>`                       | all           |
 * | kazoo's semaphore         | `<hex>`, and the path has a sibling `<path>-__lock__`             | all           |
 * | a semaphore               | `leases/…lease-<seq>`                                             | a line        |
 * | a line                    | see `contender-names.ts`                                          | a semaphore   |
 *
 * A semaphore mutex takes a permit and stands in the line, so it is nobody's rival. Its permit has a marked UUID, and its
 * contender has the data {@link SEMAPHORE_MUTEX}.
 *
 * What must always hold: each side creates its znode before it looks. So of two that come together, one at least sees the other.
 */
import { type CuratorFramework, hasCode, joinPath } from 'zookeeper-client-ts';
import { childrenOf } from '../requests/listing.ts';
import {
  isMarked,
  kindOf,
  lineNameOf,
  lineUp,
  PERMITS,
  SEMAPHORE_MUTEX,
  UnknownContenderError,
} from './contender-names.ts';

const KAZOO_LOCK = /__r?lock__-?[0-9]{9,10}$/;
const KAZOO_PERMIT = /^[0-9a-f]{32}$/;
const OWN_PATH = 'Give each its own path';

interface Place {
  readonly client: CuratorFramework;
  readonly path: string;
  readonly signal: AbortSignal;
}

/** Whether a child that is no contender needs a closer look. */
export const mayBeRival = (name: string): boolean =>
  name === PERMITS || KAZOO_LOCK.test(name) || KAZOO_PERMIT.test(name);

/**
 * @param strangers the children that are not in the line, listed after our znode was created
 * @throws UnknownContenderError
 */
export async function refuseRivalsOfLine(
  place: Place,
  strangers: readonly string[],
  { hasPermit }: { readonly hasPermit: boolean },
): Promise<void> {
  const { client, path, signal } = place;
  await refuseKazoo(place, strangers);
  if (hasPermit || !strangers.includes(PERMITS)) return;
  const { names } = lineUp(await childrenOf(client, joinPath(path, PERMITS), { signal }), 'lease-');
  const permits = names.filter((name) => !isMarked(name)).map((name) => `${PERMITS}/${name}`);
  if (permits.length > 0) throw toRefusal(path, permits, 'a semaphore', OWN_PATH);
}

/**
 * Call it after the permits were asked for. It sends its first request at once.
 * @throws UnknownContenderError
 */
export async function refuseRivalsOfPermits(place: Place): Promise<void> {
  const { client, path, signal } = place;
  const children = await childrenOf(client, path, { signal }).catch((error: unknown) =>
    // A semaphore needs permissions only for its two folders.
    hasCode(error, 'NO_AUTH') ? [] : Promise.reject(error),
  );
  const { names, strangers } = lineUp(children, 'lock-');
  await refuseKazoo(place, strangers);
  for (const name of names)
    if (await lacksPermit(place, name)) throw toRefusal(path, [name], kindOf[lineNameOf(name)], OWN_PATH);
}

/** False if the contender is gone. */
async function lacksPermit({ client, path, signal }: Place, name: string): Promise<boolean> {
  try {
    const { data } = await client.getData(joinPath(path, name), { signal, decompressed: false });
    return data.toString() !== SEMAPHORE_MUTEX;
  } catch (error) {
    if (hasCode(error, 'NO_NODE')) return false;
    throw error;
  }
}

async function refuseKazoo({ client, path, signal }: Place, strangers: readonly string[]): Promise<void> {
  const locks = strangers.filter((name) => KAZOO_LOCK.test(name));
  if (locks.length > 0) {
    const remedy = `${OWN_PATH}. A mutex or an election with { plainName: '__lock__' } can share one with kazoo`;
    throw toRefusal(path, locks, "kazoo's Lock or Election", remedy);
  }
  const permits = strangers.filter((name) => KAZOO_PERMIT.test(name));
  if (permits.length > 0 && (await client.checkExists(`${path}-__lock__`, { signal })) !== undefined)
    throw toRefusal(path, permits, "kazoo's Semaphore", OWN_PATH);
}

const toRefusal = (path: string, children: readonly string[], rival: string, remedy: string): UnknownContenderError =>
  new UnknownContenderError(
    path,
    children,
    `${path} is also used by ${rival} (${children[0]}). Neither would wait for the other, so both could hold it. ${remedy}`,
  );
