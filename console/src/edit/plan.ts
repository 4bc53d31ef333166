/** An edit has two steps. The user confirms a plan's effects; then a fresh plan is carried out. No write is retried. */

import { type Acl, hasCode, joinPath, Permission, parentOf, type ZooKeeper } from 'zookeeper-client-ts';
import { isWriteMark, toHex } from 'zookeeper-client-ts/internal';
import { CONFLICT_STATUS, type Edit, NOTHING_WRITTEN } from '../api.ts';
import { isSystemPath } from '../recipe/recognize.ts';
import { Refusal, statusOfWrite } from '../refusal.ts';
import type { Order, Plan } from '../site/kind.ts';
import { counted, messageOf } from '../wording.ts';
import { ownerOf, readSummary, type Summary } from '../znode/summary.ts';
import { inBatches, walk } from '../znode/walk.ts';
import { effectsOnRecipes } from './effects.ts';
import { parseSubtree, type StoredZnode } from './subtree-file.ts';

type EditOf<Kind> = Extract<Edit, { kind: Kind }>;

const DELETIONS_MAX = 200_000;

export function planEdit(zk: ZooKeeper, edit: Edit, signal: AbortSignal): Promise<Plan> {
  refuseSystemPath(edit.path);
  switch (edit.kind) {
    case 'create':
      return planCreation(zk, edit);
    case 'set':
      return planChange(zk, edit);
    case 'delete':
      return planDeletion(zk, edit, signal);
    case 'import':
      return planImport(zk, edit);
  }
}

async function planCreation(zk: ZooKeeper, { path, base64 }: EditOf<'create'>): Promise<Plan> {
  if (await zk.exists(path)) throw new Refusal(409, `${path} exists already.`);
  const data = Buffer.from(base64, 'base64');
  const { acl } = await zk.getACL(parentOf(path));
  refuseMaskedAcl(parentOf(path), acl);
  return {
    effects: [
      `This creates ${path} with ${counted(data.length, 'byte')} and the ACL of its parent.`,
      ...(await effectsOnRecipes(zk, { path })),
    ],
    outcome: 'Created',
    carryOut: () => zk.create(path, { data, acl }),
  };
}

async function planChange(zk: ZooKeeper, { path, base64, mzxid }: EditOf<'set'>): Promise<Plan> {
  const stat = await zk.exists(path);
  if (stat === undefined) throw changedMeanwhile(path);
  const data = Buffer.from(base64, 'base64');
  if (toHex(stat.mzxid) !== mzxid) {
    // An earlier attempt may have saved it, and its answer was lost.
    if (!data.equals((await zk.getData(path)).data)) throw changedMeanwhile(path);
    return { effects: [`${path} has this data already.`], outcome: 'Edited', carryOut: async () => undefined };
  }
  return {
    effects: [
      `This replaces ${counted(stat.dataLength, 'byte')} in ${path} with ${counted(data.length, 'byte')}.`,
      ...(await effectsOnRecipes(zk, { path })),
    ],
    outcome: 'Edited',
    carryOut: () =>
      zk.setData(path, data, { version: stat.version }).catch((error: unknown) => {
        throw hasCode(error, 'BAD_VERSION') || hasCode(error, 'NO_NODE') ? changedMeanwhile(path) : error;
      }),
  };
}

async function planDeletion(zk: ZooKeeper, { path, czxid }: EditOf<'delete'>, signal: AbortSignal): Promise<Plan> {
  if (path === '/') throw new Refusal(400, "The root can't be deleted.");
  const znodes = new Map<string, Summary>();
  const visit = async (each: string): Promise<readonly string[]> => {
    const znode = await readSummary(zk, each);
    if (znode.problem !== undefined) throw new Refusal(403, `${each}: ${znode.problem}`);
    if (each === path && (znode.stat === undefined || toHex(znode.stat.czxid) !== czxid))
      throw changedMeanwhile(path, 409);
    if (znodes.set(each, znode).size > DELETIONS_MAX) {
      throw new Refusal(
        413,
        `${path} has more than ${counted(DELETIONS_MAX, 'znode')}. Delete its parts, or use zkcli.`,
      );
    }
    return znode.children;
  };
  await walk(path, visit, { signal });
  const paths = [...znodes.keys()];
  const sessions = new Set([...znodes.values()].flatMap(({ stat }) => ownerOf(stat) ?? []));
  return {
    effects: [
      `This deletes ${path}${paths.length > 1 ? ` and ${counted(paths.length - 1, 'znode')} below it` : ''}.`,
      ...(await effectsOnRecipes(zk, { path, paths, deletes: true }, znodes)),
      ...(sessions.size > 0 ? [`It takes ephemeral znodes from ${counted(sessions.size, 'live session')}.`] : []),
    ],
    outcome: `Deleted ${counted(paths.length, 'znode')}`,
    ...scopeOf([...znodes.values()]),
    carryOut: (order) => writeAll(paths.toReversed(), (each) => remove(zk, each), order),
  };
}

/** A znode that comes or changes later has a higher zxid. One that came during the reads raises the count. */
function scopeOf(znodes: readonly Summary[]): Pick<Plan, 'scope' | 'keepsTo'> {
  const newest = (field: 'czxid' | 'mzxid'): bigint =>
    znodes.reduce((max, { stat }) => (stat !== undefined && stat[field] > max ? stat[field] : max), 0n);
  return {
    scope: `${newest('mzxid')} ${znodes.length}`,
    keepsTo(scope) {
      const [, zxid = 0, count] = /^(\d+) (\d+)$/.exec(scope) ?? [];
      return newest('czxid') <= BigInt(zxid) && znodes.length <= Number(count);
    },
  };
}

/** The marks of writes are in no plan, and go with their znode. */
async function remove(zk: ZooKeeper, path: string): Promise<void> {
  try {
    await zk.delete(path).catch(async (error: unknown) => {
      if (!hasCode(error, 'NOT_EMPTY')) throw error;
      const marks = (await zk.getChildren(path)).children.filter(isWriteMark);
      await Promise.all(marks.map((name) => remove(zk, joinPath(path, name))));
      await zk.delete(path);
    });
  } catch (error) {
    if (!hasCode(error, 'NO_NODE')) throw error;
  }
}

async function planImport(zk: ZooKeeper, { path, file, overwrites }: EditOf<'import'>): Promise<Plan> {
  const znodes = parseSubtree(file, path);
  if (path !== '/' && !(await zk.exists(parentOf(path)))) throw new Refusal(409, `${parentOf(path)} does not exist.`);
  const existing = new Map<string, Summary>();
  await inBatches(znodes, async (znode) => {
    refuseSystemPath(znode.path);
    const found = await readSummary(zk, znode.path);
    if (found.stat !== undefined || found.problem !== undefined) existing.set(znode.path, found);
    else refuseMaskedAcl(znode.path, znode.acl);
  });
  const created = znodes.filter((znode) => !existing.has(znode.path));
  const written = overwrites ? znodes : created;
  const parents = new Set(created.map((znode) => parentOf(znode.path)));
  // A folder in which nobody may create gets its own ACL only after its children.
  const sealed = new Set(
    created.filter((znode) => parents.has(znode.path) && !znode.acl.some(({ perms }) => perms & Permission.CREATE)),
  );
  const unsealed: StoredZnode[] = [];
  const write = async (znode: StoredZnode): Promise<unknown> => {
    const { data } = znode;
    if (existing.has(znode.path)) return zk.setData(znode.path, data);
    if (!sealed.has(znode)) return zk.create(znode.path, { data, acl: znode.acl });
    const acl = znode.acl.map(({ id, perms }) => ({ id, perms: perms | Permission.CREATE | Permission.ADMIN }));
    await zk.create(znode.path, { data, acl });
    return unsealed.push(znode);
  };
  return {
    effects: [
      `This creates ${counted(created.length, 'znode')} at ${path}, with the ACLs in the file.`,
      ...(existing.size > 0
        ? [`It ${overwrites ? 'overwrites' : 'keeps'} the data of ${counted(existing.size, 'existing znode')}.`]
        : []),
      ...(sealed.size > 0
        ? [
            `During the import, the readers of ${counted(sealed.size, 'read-only folder')} also have the permissions create and admin.`,
          ]
        : []),
      ...(await effectsOnRecipes(zk, { path, paths: [...existing.keys()] }, new Map(existing))),
    ],
    outcome: `Imported ${counted(written.length, 'znode')}`,
    ...(overwrites && scopeOf([...existing.values()])),
    carryOut: (order) =>
      writeAll(written, write, order).finally(() => inBatches(unsealed, (znode) => zk.setACL(znode.path, znode.acl))),
  };
}

/** A subtree may not fit into one transaction, so a failure reports how far the writes got. */
async function writeAll<T>(
  items: readonly T[],
  write: (item: T) => Promise<unknown>,
  { signal }: Order = {},
): Promise<void> {
  let done = 0;
  try {
    await inBatches(items, async (item) => {
      signal?.throwIfAborted();
      await write(item);
      done++;
    });
  } catch (error) {
    throw new Refusal(statusOfWrite(error), `Stopped after ${done} of ${items.length} znodes: ${messageOf(error)}`);
  }
}

const changedMeanwhile = (path: string, status = CONFLICT_STATUS): Refusal =>
  new Refusal(status, `Somebody has changed or deleted ${path} meanwhile. ${NOTHING_WRITTEN}`);

function refuseSystemPath(path: string): void {
  if (isSystemPath(path)) throw new Refusal(403, `${path} belongs to ZooKeeper itself.`);
}

/** Without the permission ADMIN, servers report a digest's hash as `x`. A copy of that ACL would lock its user out. */
export function refuseMaskedAcl(path: string, acl: readonly Acl[]): void {
  if (acl.some(({ id }) => id.scheme === 'digest' && id.id?.endsWith(':x'))) {
    throw new Refusal(403, `The ACL of ${path} can't be copied: reading all of it needs the permission admin.`);
  }
}
