/**
 * The locks that a client found taken at its last call that may not wait. Its next such call looks before it joins.
 *
 * A refused caller's znode stays for a round trip, and passes for a holder meanwhile. If calls came faster than that,
 * each would be refused for the one before it. A look leaves no znode, so the line runs empty, and the next caller wins.
 * Other locks are joined without a look, which saves a free lock a round trip.
 */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { getOrCreate, isOutage, workloadOf } from 'zookeeper-client-ts/internal';
import { childrenOf } from '../requests/listing.ts';
import { lineNameOf } from './contender-names.ts';
import type { Naming } from './naming.ts';

/** Past this length of all their paths, the locks are forgotten. That costs each a refused join. */
const CHARACTERS_MAX = 1_000_000;

interface Lock {
  readonly path: string;
  readonly naming: Naming;
}

const takenLocks = new WeakMap<object, { readonly keys: Set<string>; characters: number }>();

/** The views of a client share their workload. A program may make one for each call, as `withSession` does. */
const takenOf = (client: CuratorFramework) =>
  getOrCreate(takenLocks, workloadOf(client), () => ({ keys: new Set<string>(), characters: 0 }));

/** A lock may be free for readers, and taken for writers. */
const keyOf = ({ namespace }: CuratorFramework, { naming }: Lock): string =>
  `${naming.lineName}${namespace}${naming.key}`;

export const wasTaken = (client: CuratorFramework, lock: Lock): boolean =>
  takenOf(client).keys.has(keyOf(client, lock));

export function noteTaken(client: CuratorFramework, lock: Lock): void {
  const [taken, key] = [takenOf(client), keyOf(client, lock)];
  if (taken.keys.has(key)) return;
  if (taken.characters > CHARACTERS_MAX) {
    taken.keys.clear();
    taken.characters = 0;
  }
  taken.keys.add(key);
  taken.characters += key.length;
}

export function noteFree(client: CuratorFramework, lock: Lock): void {
  const [taken, key] = [takenOf(client), keyOf(client, lock)];
  if (taken.keys.delete(key)) taken.characters -= key.length;
}

/** Whether a new contender would have a predecessor. One round trip, and no write. */
export async function isTaken(client: CuratorFramework, { path, naming }: Lock, signal: AbortSignal): Promise<boolean> {
  try {
    // Without the sync, a follower could show a holder whose release the program already knows of.
    const [, children] = await Promise.all([client.sync(path, { signal }), childrenOf(client, path, { signal })]);
    const blocks = (name: string) => naming.lineName !== '__READ__' || lineNameOf(name) !== '__READ__';
    return naming.lineUp(children).names.some(blocks);
  } catch (error) {
    if (signal.aborted || isOutage(error)) throw error;
    // The join meets any lasting error, and knows what to do about it.
    return false;
  }
}
