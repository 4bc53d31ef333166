/** What every application with a mounted console must do, whatever its framework. */
import { expect } from 'vitest';
import { READS, WRITES } from '../../../console/src/http/calls.ts';

export const FILES = ['', 'index.html', 'main.js', 'style.css', 'icon.svg'];
/** The console's own tables, so that a new call can't be forgotten here. */
export const CALLS = { reads: ['hello', ...READS.keys()], writes: [...WRITES.keys()] };

/** A body that is right for every call. Its edit creates `/made`. */
const BODY = {
  ...{ page: 'walk', ensemble: 0, user: 'a visitor', queries: [{ open: [] }], path: '/', text: 'x' },
  edit: { kind: 'create', path: '/made', base64: '' },
};

/** The status of every route below `url`, which ends with a slash. */
export async function walk(url: string, ensemble: string, headers: Record<string, string>) {
  const statuses: Record<string, number> = {};
  const note = async (route: string, address: string, init: RequestInit) => {
    const response = await fetch(address, { redirect: 'manual', ...init });
    await response.arrayBuffer();
    statuses[route] = response.status;
  };
  await note('the prefix', url.slice(0, -1), { headers });
  for (const file of [...FILES, 'other.js']) await note(`/${file}`, url + file, { headers });
  const body = JSON.stringify({ ...BODY, ensembles: [ensemble] });
  const post = { method: 'POST', headers: { ...headers, 'content-type': 'application/json' }, body };
  for (const name of ['hello', 'poll']) await note(name, `${url}api/${name}`, post);
  // The other calls need the page's session.
  const isConnected = async () => (await (await fetch(`${url}api/poll`, post)).json())[0].isConnected;
  if (statuses.poll === 200) await expect.poll(isConnected, { timeout: 60_000 }).toBe(true);
  const others = [...CALLS.writes, ...CALLS.reads, 'sign-in', 'sign-out'].filter((name) => !(name in statuses));
  for (const name of others.sort((a, b) => Number(a === 'leave') - Number(b === 'leave')))
    await note(name, `${url}api/${name}`, post);
  return statuses;
}

const each = (routes: readonly string[], status: number) => Object.fromEntries(routes.map((route) => [route, status]));

const WRITER = {
  'the prefix': 302,
  ...each(
    FILES.map((file) => `/${file}`),
    200,
  ),
  ...each([...CALLS.reads, ...CALLS.writes], 200),
  ...each(['/other.js', 'sign-in', 'sign-out'], 404),
};

export const STATUSES = {
  stranger: each(Object.keys(WRITER), 403),
  reader: { ...WRITER, ...each(CALLS.writes, 403) },
  writer: WRITER,
};
