/**
 * A subtree as a JSON file. Paths start at the subtree's root, and parents come first:
 *
 *     { "format": "zkconsole-1", "root": "/app", "ephemerals": 0, "unreadable": [],
 *       "znodes": [{ "path": "/", "text": "…" or "base64": "…", "acl": [{ "perms": 31, "id": { "scheme": …, "id": … } }] }] }
 */
import { type Acl, hasCode, parentOf, type ZooKeeper } from 'zookeeper-client-ts';
import { toContent } from 'zookeeper-client-ts/internal';
import { Fields } from '../fields.ts';
import { isSystemPath } from '../recipe/recognize.ts';
import { Refusal } from '../refusal.ts';
import { textOf } from '../znode/content.ts';
import { ownerOf } from '../znode/summary.ts';
import { walk } from '../znode/walk.ts';

const FORMAT = 'zkconsole-1';
export const FILE_BYTES_MAX = 64 * 1024 * 1024;

export interface StoredZnode {
  readonly path: string;
  readonly data: Buffer;
  readonly acl: readonly Acl[];
}

/** Leaves out ephemeral znodes, which can't be restored, and `/zookeeper`. */
export async function exportSubtree(zk: ZooKeeper, root: string, signal: AbortSignal): Promise<object> {
  const znodes: { path: string }[] = [];
  const unreadable: string[] = [];
  let [ephemerals, bytes] = [0, 0];
  const visit = async (path: string): Promise<string[]> => {
    if (isSystemPath(path) && !isSystemPath(root)) return [];
    try {
      const [{ data, stat }, { acl }] = await Promise.all([zk.getData(path), zk.getACL(path)]);
      if (ownerOf(stat) !== undefined) {
        ephemerals++;
        return [];
      }
      const text = textOf(data);
      const content = text === undefined ? { base64: data.toString('base64') } : { text };
      const znode = { path: root === '/' ? path : path.slice(root.length) || '/', ...content, acl };
      bytes += Buffer.byteLength(JSON.stringify(znode));
      if (bytes > FILE_BYTES_MAX) throw new Refusal(413, `${root} needs a file of more than 64 MB. Export its parts.`);
      znodes.push(znode);
      return stat.numChildren === 0 ? [] : toContent((await zk.getChildren(path)).children);
    } catch (error) {
      if (path === root || !(hasCode(error, 'NO_AUTH') || hasCode(error, 'NO_NODE'))) throw error;
      if (hasCode(error, 'NO_AUTH')) unreadable.push(path);
      return [];
    }
  };
  await walk(root, visit, { signal });
  return { format: FORMAT, root, ephemerals, unreadable, znodes: znodes.sort((a, b) => (a.path < b.path ? -1 : 1)) };
}

/** Checks the whole file, and moves its paths to `root`. @throws Refusal */
export function parseSubtree(json: string, root: string): StoredZnode[] {
  const file = Fields.parse(json, 'The file');
  if (file.text('format', '') !== FORMAT)
    throw new Refusal(400, `The file is no export: its format is not "${FORMAT}".`);
  const seen = new Set<string>();
  return file.objects('znodes').map((znode) => {
    const path = znode.path('path');
    if (seen.has(path)) throw new Refusal(400, `The file has ${path} twice.`);
    if (path !== '/' && !seen.has(parentOf(path)))
      throw new Refusal(400, `The file has ${path} without its parent before it.`);
    seen.add(path);
    return {
      path: path === '/' ? root : root === '/' ? path : root + path,
      data: znode.has('base64') ? Buffer.from(znode.base64('base64'), 'base64') : Buffer.from(znode.text('text')),
      acl: znode.objects('acl').map((entry) => ({
        perms: entry.count('perms'),
        id: { scheme: entry.object('id').text('scheme'), id: entry.object('id').text('id') },
      })),
    };
  });
}
