/**
 * Finds the paths of stored items after a lost reply. Only that reply contained their sequence numbers.
 *
 * All znodes that a transaction creates have its zxid. Items with the same label and data are interchangeable.
 */
import { type CuratorFramework, hasCode, joinPath, type MultiResult, type Zxid } from 'zookeeper-client-ts';
import { childrenOf } from '../../requests/listing.ts';
import { bySequence, ITEM_PREFIX, readListing } from '../item/item-names.ts';

/** A stored item. Its name lacks the sequence number. */
export interface StoredItem {
  readonly name: string;
  readonly data: Uint8Array;
}

/** Returns undefined if the operation was not a create. */
export const createdPath = (result: MultiResult | undefined): string | undefined =>
  result?.kind === 'create' ? result.path : undefined;

/** Returns the path of each item that transaction `zxid` stored, or undefined for an item that is already gone. */
export async function findStored(
  client: CuratorFramework,
  path: string,
  { zxid, stored }: { readonly zxid: Zxid; readonly stored: readonly StoredItem[] },
): Promise<(string | undefined)[]> {
  const wanted = new Set(stored.map(({ name }) => name));
  const { items } = readListing(await childrenOf(client, path), bySequence);
  const found: (StoredItem & { readonly path: string })[] = [];
  for (const { name: child, label } of items) {
    const name = `${ITEM_PREFIX}${label}`;
    if (!wanted.has(name)) continue;
    const itemPath = joinPath(path, child);
    try {
      const { data, stat } = await client.getData(itemPath);
      if (stat.czxid === zxid) found.push({ name, data, path: itemPath });
    } catch (error) {
      if (!hasCode(error, 'NO_NODE')) throw error;
    }
  }
  return stored.map(({ name, data }) => {
    const index = found.findIndex((item) => item.name === name && Buffer.compare(item.data, data) === 0);
    return index < 0 ? undefined : found.splice(index, 1)[0]?.path;
  });
}
