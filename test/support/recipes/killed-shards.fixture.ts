/** Processes share keys, of which some fail at first. They get SIGTERM and `kill -9`, and so does their server. */
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect } from 'vitest';
import { GuardedProcess } from '../process/guarded-process.fixture.ts';
import { keysOf } from './shard-owners.fixture.ts';

const PROGRAM = fileURLToPath(new URL('shards-instance.js', import.meta.url));
const KEYS = [...keysOf(56), ...keysOf(4, 'flaky')];
const PATIENCE = { timeout: 60_000, interval: 50 };

interface Server {
  readonly connectString: string;
  kill(): Promise<void>;
  restart(): Promise<void>;
}

interface Line {
  readonly kind: 'begin' | 'end' | 'error';
  readonly id: string;
  readonly key: string;
  readonly token?: string;
  readonly message?: string;
}

export async function checkShardsUnderKills(server: Server): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'killed-shards-'));
  const output = join(folder, 'output');
  const instances = new Map<string, GuardedProcess>();
  /** Id → how many lines there were when it got `kill -9`. */
  const killedAt = new Map<string, number>();
  const readLines = async () =>
    ((await readFile(output, 'utf8')).match(/^\{.*\}$/gm) ?? []).map((line): Line => JSON.parse(line));
  // Each instance also has a key that no other knows.
  const start = async (id: string) => {
    const command = [process.execPath, PROGRAM, server.connectString, '/killed/shards', id, ...KEYS, `only ${id}`];
    instances.set(id, await GuardedProcess.start(command, output));
  };
  /** Waits until each key runs in one of these, all have a share. */
  const settled = async (ids: readonly string[]) => {
    const look = async () => {
      const latest = new Map((await readLines()).map((line) => [`${line.id} ${line.key}`, line]));
      const runs = [...latest.values()].filter(({ kind, id }) => kind === 'begin' && ids.includes(id));
      const sharing = ids.filter((id) => runs.filter((run) => run.id === id).length >= 5);
      return { keys: runs.map(({ key }) => key).sort(), sharing };
    };
    await expect
      .poll(look, PATIENCE)
      .toEqual({ keys: [...KEYS, ...ids.map((id) => `only ${id}`)].sort(), sharing: ids });
  };
  try {
    for (const id of ['a', 'b', 'c']) await start(id);
    await settled(['a', 'b', 'c']);
    await instances.get('a')?.end('SIGTERM');
    await settled(['b', 'c']);
    await start('d');
    await settled(['b', 'c', 'd']);
    await instances.get('b')?.end('SIGKILL');
    killedAt.set('b', (await readLines()).length);
    await settled(['c', 'd']);
    await server.kill();
    await server.restart();
    // Work outlasts a quick restart. The next instance gets its share only if the others are back.
    await start('e');
    await settled(['c', 'd', 'e']);
    await Promise.all(['c', 'd', 'e'].map((id) => instances.get(id)?.end('SIGTERM')));
    checkRuns(await readLines(), killedAt);
  } finally {
    await Promise.all([...instances.values()].map((instance) => instance.end('SIGKILL')));
    await rm(folder, { recursive: true });
  }
}

/** All processes append to one file, so its lines are in the order of time. */
function checkRuns(lines: readonly Line[], killedAt: ReadonlyMap<string, number>): void {
  const running = new Map<string, string>();
  const tokens = new Map<string, bigint>();
  for (const [index, { kind, id, key, token = '0' }] of lines.entries()) {
    for (const [each, owner] of running) if (killedAt.get(owner) === index) running.delete(each);
    if (kind === 'end') running.delete(key);
    if (kind !== 'begin') continue;
    expect(running.get(key), `nobody runs ${key} when ${id} begins`).toBeUndefined();
    expect(BigInt(token), `the token of ${key} rises`).toBeGreaterThan(tokens.get(key) ?? 0n);
    running.set(key, id);
    tokens.set(key, BigInt(token));
  }
  expect([...running], 'SIGTERM lets all work end').toEqual([]);
  const errors = lines.filter(({ kind }) => kind === 'error').map(({ key, message }) => `${key}: ${message}`);
  expect([...new Set(errors)].sort()).toEqual(keysOf(4, 'flaky').map((key) => `${key}: the first run fails`));
}
