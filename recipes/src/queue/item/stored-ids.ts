/**
 * Tells the ids apart that share a label. Curator's names have `_` for `/` and `|`, so `a/b` and `a_b` look the same.
 * The data of such an item holds its exact id. An item that has none, such as Curator's, stands for all
 * ids of its label.
 */
import { type CuratorFramework, hasCode } from 'zookeeper-client-ts';
import { decodeNotes } from './item-format.ts';

/** Whether several ids have this label, or this name. */
export const isAmbiguous = (label: string): boolean => label.includes('_');

/** For two ids of the same label. Undefined stands for any of them. */
export const isSameId = (a: string | undefined, b: string | undefined): boolean =>
  a === undefined || b === undefined || a === b;

export function idIn(data: Uint8Array): string | undefined {
  try {
    return decodeNotes(data).id;
  } catch {
    // Consumers report unreadable items. Here its name is all that we know.
    return undefined;
  }
}

/** Resolves to undefined if the item is gone. */
export async function readId(
  client: CuratorFramework,
  path: string,
  signal?: AbortSignal,
): Promise<{ readonly id: string | undefined } | undefined> {
  try {
    return { id: idIn((await client.getData(path, { signal })).data) };
  } catch (error) {
    if (hasCode(error, 'NO_NODE')) return undefined;
    if (hasCode(error, 'NO_AUTH', 'DATA_INCONSISTENCY', 'FRAME_TOO_LARGE')) return { id: undefined };
    throw error;
  }
}
