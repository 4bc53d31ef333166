/**
 * Removes a schedule or shards that no program runs any more.
 *
 * What must always hold: no znode of an instance is deleted. The records go in one transaction with the folder that
 * instances enter, so the servers refuse it if one has just started.
 */
import { type CuratorFramework, hasCode, joinPath } from 'zookeeper-client-ts';
import { Refusal } from '../refusal.ts';
import { inBatches } from '../znode/walk.ts';
import { groupNames } from './child-names.ts';
import { type Plan, type Source, WRITE_LIMIT } from './kind.ts';
import { unlessGone } from './shards-census.ts';

const inUse = (path: string): Refusal =>
  new Refusal(409, `${path} is in use, so it stays. Stop all its instances first.`);

export async function planScheduleRemoval(
  { client, recipe: { path }, signal }: Source,
  records: { readonly state: string; readonly lastRun: string },
): Promise<Plan> {
  const { op } = client;
  const list = (folder: string) => unlessGone(client.getChildren(folder, { signal }));
  const [names, controls, lastRun] = await Promise.all([path, records.state, records.lastRun].map(list));
  if (groupNames(names).contenders.length > 0) throw inUse(path);
  const deleted = [
    // The path may also be the folder of other recipes. It stays then, and only the list above has looked for instances.
    ...(names?.length ? [] : [path]),
    ...(controls ? [...controls.map((name) => joinPath(records.state, name)), records.state] : []),
    ...(lastRun ? [records.lastRun] : []),
  ];
  // Only a creation can check that a znode is absent.
  const operations = [...(names ? [] : [op.create(path)]), ...deleted.map((each) => op.delete(each))];
  return {
    effects: [
      `This removes the schedule ${path}, with the record of its runs. No instance is up.`,
      'If a program starts it again, it begins afresh: it is not paused, and may repeat its last run.',
    ],
    outcome: 'Removed the schedule',
    aclPath: controls ? records.state : records.lastRun,
    carryOut: () => unlessUsed(path, client.transaction(operations, WRITE_LIMIT)),
  };
}

const SHARDS_FOLDERS = ['members', 'claims', 'keys'];

export async function planShardsRemoval({ client, recipe: { path }, signal }: Source): Promise<Plan> {
  const list = async (folder: string) => (await unlessGone(client.getChildren(folder, { signal }))) ?? [];
  const names = await list(path);
  const foreign = names.find((name) => !SHARDS_FOLDERS.includes(name));
  if (foreign !== undefined)
    throw new Refusal(409, `${joinPath(path, foreign)} is no part of the shards. Delete or move it first.`);
  const keysPath = joinPath(path, 'keys');
  const keys = (await list(keysPath)).map((name) => joinPath(keysPath, name));
  // An instance that has left owns its keys until their work has returned.
  await inBatches([joinPath(path, 'members'), joinPath(path, 'claims'), ...keys], async (folder) => {
    if ((await list(folder)).length > 0) throw inUse(path);
  });
  const folders = [...names.map((name) => joinPath(path, name)), path];
  return {
    effects: [
      `This removes the shards ${path}. No instance is up, and no key has an owner.`,
      'They come back if a program starts them again.',
    ],
    outcome: 'Removed the shards',
    carryOut: () => unlessUsed(path, removeShards(client, { keys, folders })),
  };
}

async function removeShards(
  client: CuratorFramework,
  { keys, folders }: Record<'keys' | 'folders', string[]>,
): Promise<void> {
  // They may not fit into the transaction. They are empty containers, which the servers may delete at any time too.
  await inBatches(keys, (key) => unlessGone(client.delete(key, WRITE_LIMIT)));
  await client.transaction(
    folders.map((folder) => client.op.delete(folder)),
    WRITE_LIMIT,
  );
}

const unlessUsed = (path: string, removal: Promise<unknown>): Promise<unknown> =>
  removal.catch((error: unknown) => {
    throw hasCode(error, 'NOT_EMPTY') || hasCode(error, 'NODE_EXISTS') ? inUse(path) : error;
  });
