import { joinPath, nameOf, parentOf, type Stat } from 'zookeeper-protocol-ts';
import { hasCode } from '../errors/errors.ts';
import { LONGEST_REPLY_BYTES } from '../session/request/reply-reader.ts';
import { CALLER, type Caller } from '../zookeeper/call.ts';
import type { ZooKeeper } from '../zookeeper/zookeeper.ts';
import type { OperationScope } from './operation-scope.ts';

const protectedName = /^_c_([0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12})-(.*)$/is;

/** The id in a protected znode's name, or undefined if it isn't protected. */
export const protectedIdOf = (name: string): string | undefined => protectedName.exec(name)?.[1];

/** The name without its protection prefix. */
export const withoutProtection = (name: string): string => protectedName.exec(name)?.[2] ?? name;

/** The path with protection in front of its last name. */
export const toProtectedPath = (path: string, id: string): string =>
  joinPath(parentOf(path), prefixOf(id) + nameOf(path));

/** A random UUID (version 4). The randomness is injected, so that simulations are reproducible. */
export function randomUuid(random: () => number): string {
  let end = 0;
  for (let at = 0, bits = 0; at < 32; at++) {
    bits = at % DIGITS_FOR_A_DRAW === 0 ? (random() * (1 << (4 * DIGITS_FOR_A_DRAW))) | 0 : bits >> 4;
    const digit = bits & 15;
    if (at === 8 || at === 12 || at === 16 || at === 20) end++;
    // The digits of the version and the variant.
    uuidBytes[end++] = HEX_DIGITS.charCodeAt(at === 12 ? 4 : at === 16 ? 8 + (digit & 3) : digit);
  }
  return uuidBytes.toString('latin1');
}

const DIGITS_FOR_A_DRAW = 6;
const HEX_DIGITS = '0123456789abcdef';
/** Each UUID overwrites the digits, and leaves the dashes. */
const uuidBytes = Buffer.alloc(36, '-');

/** A znode that was found by its id. */
export interface ProtectedZnode {
  readonly path: string;
  readonly stat: Stat;
}

/**
 * Finds the znodes under `parent` with this id. There is usually at most one, and none if the parent is missing. There
 * can be two if a session ended between two attempts to create an ephemeral znode.
 */
export async function findProtected(
  zk: ZooKeeper,
  parent: string,
  id: string,
  caller: Caller | undefined,
): Promise<ProtectedZnode[]> {
  const found: ProtectedZnode[] = [];
  for (const path of await listProtected(zk, parent, new Set([id]), caller)) {
    const stat = await zk.exists(path, { [CALLER]: caller });
    if (stat !== undefined) found.push({ path, stat });
  }
  return found;
}

/** Deletes any znode under `parent` with this id, in the background. */
export function deleteProtected(scope: OperationScope, parent: string, id: string): void {
  const waiting = scope.unwantedZnodes.get(parent);
  if (waiting !== undefined) return void waiting.add(id);
  const ids = new Set([id]);
  scope.unwantedZnodes.set(parent, ids);
  scope.guarantee(async (zk) => {
    // Other ids can join this batch until the connection is back.
    await zk.sync(parent);
    scope.unwantedZnodes.delete(parent);
    const paths = await listProtected(zk, parent, ids, undefined);
    await Promise.all(paths.map((path) => deleteIfExists(zk, path)));
  });
}

/** Deletes a znode, and succeeds if it does not exist. */
export async function deleteIfExists(zk: ZooKeeper, path: string): Promise<void> {
  try {
    await zk.delete(path);
  } catch (error) {
    if (!hasCode(error, 'NO_NODE')) throw error;
  }
}

async function listProtected(
  zk: ZooKeeper,
  parent: string,
  ids: ReadonlySet<string>,
  caller: Caller | undefined,
): Promise<string[]> {
  try {
    // The create may have gone to another server. This server must catch up, or it may not know the znode.
    await zk.sync(parent, { [CALLER]: caller });
    const { children } = await zk.getChildren(parent, { replyBytesMax: LONGEST_REPLY_BYTES, [CALLER]: caller });
    return children.filter((name) => ids.has(protectedIdOf(name) ?? '')).map((name) => joinPath(parent, name));
  } catch (error) {
    if (hasCode(error, 'NO_NODE')) return [];
    throw error;
  }
}

const prefixOf = (id: string): string => `_c_${id}-`;
