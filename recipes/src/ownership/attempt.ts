/**
 * A call that may not wait. If its client found the lock taken at its last such call, it looks before it joins.
 *
 * A refused caller's znode stays for a round trip, and passes for a holder meanwhile. If calls came faster than that,
 * each would be refused for the one before it. A look leaves no znode, so the line runs empty, and the next caller wins.
 * Other locks are joined without a look, which saves a free lock a round trip.
 */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { getOrCreate, internalsOf, isOutage, unlessAborted, workloadOf } from 'zookeeper-client-ts/internal';
import { childrenOf } from '../requests/listing.ts';
import { flushBatcher, type LockAttempt } from './contender.ts';
import { lineNameOf } from './contender-names.ts';
import type { LockNode } from './lock-node.ts';

/** Past this length of all their paths, the locks are forgotten. That costs each a refused join. */
const CHARACTERS_MAX = 1_000_000;

/** By workload, which the views of a client share. A program may make one for each call, as `withSession` does. */
const takenLocks = new WeakMap<object, { readonly keys: Set<string>; characters: number }>();

export function newAttempt(client: CuratorFramework): LockAttempt {
  const taken = getOrCreate(takenLocks, workloadOf(client), () => ({ keys: new Set<string>(), characters: 0 }));
  // A lock may be free for readers, and taken for writers.
  const keyOf = ({ naming }: LockNode): string => `${naming.lineName}${client.namespace}${naming.key}`;
  let hasLooked = false;
  return {
    async isStillTaken(nodes, signal) {
      // A znode that this client has given up, and is still deleting, would pass for another contender.
      const cleanUp = internalsOf(client).cleanUp;
      if (cleanUp !== undefined) await unlessAborted(cleanUp, signal);
      const doubted = hasLooked ? [] : nodes.filter((node) => taken.keys.has(keyOf(node)));
      hasLooked = true;
      if (doubted.length === 0) return false;
      flushBatcher(client);
      return (await Promise.all(doubted.map((node) => isTaken(client, node, signal)))).includes(true);
    },
    noteTaken(node) {
      const key = keyOf(node);
      if (taken.keys.has(key)) return;
      if (taken.characters > CHARACTERS_MAX) {
        taken.keys.clear();
        taken.characters = 0;
      }
      taken.keys.add(key);
      taken.characters += key.length;
    },
    noteFree(node) {
      if (taken.keys.delete(keyOf(node))) taken.characters -= keyOf(node).length;
    },
  };
}

/** Whether a new contender would have a predecessor. One round trip, and no write. */
async function isTaken(client: CuratorFramework, { path, naming }: LockNode, signal: AbortSignal): Promise<boolean> {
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
