/** What is stored, as users see it. The same code makes the list of the data, and reads what a later version finds there. */
import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

/** Who may read everything. */
export const SUPER = 'super:secret';
/** The user whom the ACLs name. */
export const ALICE = 'alice:secret';
export const hashOf = (user) => createHash('sha1').update(user).digest('base64');
export const SUPER_DIGEST = `super:${hashOf(SUPER)}`;

/** Long enough to find a session again, on any machine. */
export const SESSION_MS = 600_000;

/** Longer data is in the list by its hash. */
const DATA_BYTES_MAX = 300;

const dataText = (data) =>
  data.length > DATA_BYTES_MAX ? `sha256 ${createHash('sha256').update(data).digest('hex')}` : data.toString('latin1');

/** All znodes with data, ACL and stat. The client must be allowed to read everything. */
export async function readZnodes(client, path = '/') {
  const { data } = await client.getData(path);
  const { acl } = await client.getACL(path);
  const { children, stat } = await client.getChildren(path);
  const about = {
    data: dataText(data),
    acl: acl.map(({ perms, id }) => `${id.scheme}:${id.id}:${perms}`),
    // Zxids and session ids don't fit into a number of JSON.
    ...Object.fromEntries(
      Object.entries(stat).map(([name, value]) => [name, typeof value === 'bigint' ? `${value}` : value]),
    ),
  };
  const below = [];
  for (const name of children.sort()) below.push(await readZnodes(client, `${path === '/' ? '' : path}/${name}`));
  return Object.assign({ [path]: about }, ...below);
}

/** The ensemble's id with its state and epoch, or undefined if the folder has none. */
export function readEnsembleId(dataDir) {
  const file = join(dataDir, 'version-2/ensemble-id');
  return existsSync(file) ? /^id=(.+)/.exec(readFileSync(file, 'utf8'))?.[1] : undefined;
}

/** What clients don't see: containers, times to live and the timeouts of sessions, from the text that `zksnapshot` prints. */
export function readSnapshotText(text) {
  const [znodes = '', sessions = ''] = text.split(/^Session Details.*$/m);
  const owners = [...znodes.matchAll(/^----\n(\/.*)\n(?: {2}.*\n)*? {2}ephemeralOwner = (0x\w+)$/gm)];
  const timeouts = [...sessions.matchAll(/^(0x\w+), (\d+), \d+$/gm)];
  const toObject = (matches) => Object.fromEntries(matches.map(([, name, value]) => [name, value]));
  return { owners: toObject(owners), sessionTimeouts: toObject(timeouts) };
}
