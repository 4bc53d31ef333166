/** Lets the counters of a server's znodes start near their end, where billions of writes would bring them. */

import type { DataTree } from '../../../server/src/tree/data-tree.ts';
import { NO_OWNER } from '../../../server/src/tree/owner.ts';
import type { Znode } from '../../../server/src/tree/znode.ts';

export const COUNTER_MAX = 2 ** 31 - 1;

export interface OldAge {
  /** The version that a znode soon passes: the highest one, or the one that stands for any. */
  readonly versionEnd: typeof COUNTER_MAX | -1;
  /** A counter starts 1 to so many steps before its end. The number of the next child ends at {@link COUNTER_MAX}. */
  readonly stepsMax: number;
  /** The number of the next child stays at its end, as on Apache's server. */
  readonly stops?: boolean;
}

/**
 * Ages the znodes that were never changed, and all that are created from now on. The log does not have this, so call it
 * again for a tree that was recovered. A counter stays young if it is used before its znode's creation is applied.
 */
export function ageZnodes(tree: DataTree, { versionEnd, stepsMax, stops = false }: OldAge): void {
  const createAt = tree.createAt.bind(tree);
  let isMoving = false;

  /** Only a create moves it, and by less than half of its range. */
  const setCversion = (node: Znode, target: number) => {
    const path = `${tree.pathOf(node)}/old-age`;
    const { pzxid: zxid } = tree.stat(node);
    isMoving = true;
    for (let at = tree.cversion(node); at !== target; at = tree.cversion(node)) {
      const parentCversion = (at + Math.min((target - at) >>> 0, 2 ** 30)) | 0;
      tree.create({ path, data: null, acl: [], owner: NO_OWNER, parentCversion, zxid, time: 0 });
      tree.delete(path, zxid);
    }
    isMoving = false;
  };

  const age = (node: Znode) => {
    const { czxid, mzxid, mtime, version, ephemeralOwner } = tree.stat(node);
    const steps = 1 + (Number(czxid & 0xffffn) % stepsMax);
    // A job queue counts starts by the version of this znode, and makes it anew long before that could wrap.
    const staysYoung = tree.pathOf(node).endsWith('/layout-2/rate');
    if (version === 0 && mzxid === czxid && !staysYoung)
      tree.setData(node, tree.data(node)?.slice() ?? null, versionEnd - steps, mzxid, mtime);
    if (ephemeralOwner === 0n && tree.cversion(node) === 0) setCversion(node, COUNTER_MAX - steps);
  };

  tree.createAt = (fields, owner, stamp) => {
    if (isMoving) return createAt(fields, owner, stamp);
    const path = fields.path.toString();
    const parent = tree.find(path.slice(0, path.lastIndexOf('/')) || '/');
    if (parent !== undefined && fields.parentCversion === 1 && tree.cversion(parent) > 0) setCversion(parent, 0);
    const parentCversion = stops && fields.parentCversion < 0 ? COUNTER_MAX : fields.parentCversion;
    const { data, acl } = fields;
    const node = createAt({ path: fields.path, data, acl, parentCversion }, owner, stamp);
    // A job's claim is written to at most once, which its version shows.
    if (node !== undefined && !path.includes('/running/')) age(node);
    return node;
  };
  for (const node of [...tree.znodes()]) if (tree.czxid(node) !== 0n) age(node);
}
