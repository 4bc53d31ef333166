import { OPEN_ACL, parentOf, validatePath } from 'zookeeper-protocol-ts';
import { type SavedZnode, saveTree } from '../request/prepare-tree.ts';
import { DataTree } from '../tree/data-tree.ts';
import { NO_OWNER } from '../tree/owner.ts';

/** Znode data by path. Missing parents are created with empty data. */
export type TestingTree = Readonly<Record<string, string | Uint8Array>>;

/** The result of `snapshot()`. Pass it to `restore()` on the same server or another one. */
export interface TestingSnapshot {
  readonly znodes: readonly SavedZnode[];
}

/**
 * Builds a fresh tree with the given znodes.
 * @throws InvalidPathError; TypeError if data is neither text nor bytes
 */
export function znodesOf(tree: TestingTree): SavedZnode[] {
  const znodes = new Map(saveTree(new DataTree()).map((znode) => [znode.path, znode]));
  const add = (path: string, data: Uint8Array): void => {
    const known = znodes.get(path);
    if (known === undefined && !znodes.has(parentOf(path))) add(parentOf(path), NO_BYTES);
    znodes.set(path, { ...(known ?? { ...EMPTY, path }), data });
  };
  for (const [path, data] of Object.entries(tree)) {
    const given: unknown = data;
    if (typeof given !== 'string' && !(given instanceof Uint8Array)) {
      throw new TypeError(`the data of ${path} must be text or bytes, not ${given === null ? 'null' : typeof given}`);
    }
    add(validatePath(path), Buffer.from(data));
  }
  return [...znodes.values()];
}

const NO_BYTES = new Uint8Array(0);
const EMPTY = { acl: OPEN_ACL, version: 0, aversion: 0, owner: NO_OWNER, czxid: undefined };
