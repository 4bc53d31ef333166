/**
 * The paths of items whose answer was lost: the server chose their sequence numbers, and said them once.
 *
 * All that a transaction creates has its zxid. Of several with the same label and the same bytes nobody can tell which is which, and nobody
 * needs to.
 */
import { type CuratorFramework, hasCode, joinPath, type MultiResult, type Zxid } from 'zookeeper-client-ts';
import { bySequence, ITEM_PREFIX, readListing } from '../item/item-names.ts';
import { namesIn } from '../item/listing.ts';

/** What was stored: its name lacks the sequence number. */
export interface StoredItem {
  readonly name: string;
  readonly data: Uint8Array;
}

/** Undefined if it has created nothing. */
export const createdPath = (result: MultiResult | undefined): string | undefined =>
  result?.kind === 'create' ? result.path : undefined;

/** The path of each, undefined for those that are gone again. @param zxid of the transaction that has stored them */
export async function findStored(
  client: CuratorFramework,
  path: string,
  { zxid, stored }: { readonly zxid: Zxid; readonly stored: readonly StoredItem[] },
): Promise<(string | undefined)[]> {
  const wanted = new Set(stored.map(({ name }) => name));
  const { items } = readListing(await namesIn(client, path), bySequence);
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
