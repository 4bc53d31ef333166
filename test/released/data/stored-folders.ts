/** What the tests of the server's files share. `write.js` says what is in the folders. */
import { mkdtempSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ZooKeeper } from 'curator-ts';
import { expect, inject } from 'vitest';
import { unpack } from '../project.js';
import { ALICE, readZnodes, SESSION_MS, SUPER } from './contents.js';

/** @returns a new copy of the `data.tgz` in a format's folder, and its list of contents */
export function unpackData(kept: string) {
  const folder = mkdtempSync(join(inject('project'), 'data-'));
  unpack(join(kept, 'data.tgz'), folder);
  return { folder, contents: JSON.parse(readFileSync(join(folder, 'contents.json'), 'utf8')) };
}

export async function connect(connectString, options = {}) {
  const client = new ZooKeeper({ connectString, sessionTimeoutMs: SESSION_MS, ...options });
  // A shared folder has no super user.
  await client.addAuth('digest', connectString.startsWith('file:') ? ALICE : SUPER);
  return client;
}

export async function znodesOf(connectString) {
  await using client = await connect(connectString);
  await client.sync('/');
  return await readZnodes(client);
}

/** Goes on with each of these sessions, and ends it: its ephemerals are there, and go with it. */
export async function endSessions(connectString, { sessions, znodes }) {
  for (const { id, password } of sessions) {
    const session = { id: BigInt(id), password: Buffer.from(password, 'hex') };
    const client = await connect(connectString, { session });
    const ephemerals = Object.keys(znodes).filter((path) => znodes[path].ephemeralOwner === id);
    expect(ephemerals).toHaveLength(2);
    expect((await client.getEphemerals()).sort()).toEqual(ephemerals);
    expect(client.sessionId).toBe(session.id);
    await client.close();
  }
  const ownersIn = (tree) => Object.values(tree).flatMap(({ ephemeralOwner: id }) => (id === '0' ? [] : id));
  // Only a shared folder has another session: that of its killed host.
  const others = ownersIn(znodes).filter((owner) => !sessions.some(({ id }) => id === owner));
  expect(ownersIn(await znodesOf(connectString))).toEqual(others);
}

/** The logs or the snapshots of a folder, oldest first. */
export function filesOf(folder, kind) {
  const zxidOf = (name) => Number.parseInt(name.split('.')[1], 16);
  const names = readdirSync(folder).filter((name) => name.startsWith(`${kind}.`));
  return names.sort((a, b) => zxidOf(a) - zxidOf(b)).map((name) => join(folder, name));
}
