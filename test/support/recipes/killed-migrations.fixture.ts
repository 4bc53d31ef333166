/** Instances migrate and update one znode, with a namespace and compression. They and their server get `kill -9`. */
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { GuardedProcess } from '../process/guarded-process.fixture.ts';
import type { KillableServer } from './killed-jobs.fixture.ts';

const PROGRAM = fileURLToPath(new URL('migrating-service.js', import.meta.url));
const PATIENCE = { timeout: 60_000, interval: 10 };

export async function checkMigrationsUnderKills(server: KillableServer): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'killed-migrations-'));
  const file = join(folder, 'log');
  const logged = async (prefix: string): Promise<string[]> => {
    const lines = (await readFile(file, 'utf8').catch(() => '')).split('\n');
    return lines.filter((line) => line.startsWith(prefix)).map((line) => line.slice(prefix.length));
  };
  const untilMore = async (prefix: string, more: number) => {
    const { length } = await logged(prefix);
    await expect.poll(async () => (await logged(prefix)).length, PATIENCE).toBeGreaterThanOrEqual(length + more);
  };
  const instances = new Map<string, GuardedProcess>();
  try {
    for (const name of ['a', 'b', 'c']) {
      const command = [process.execPath, PROGRAM, server.connectString, name, file];
      instances.set(name, await GuardedProcess.start(command, join(folder, 'output')));
    }
    await expect.poll(() => logged('begins two '), PATIENCE).not.toEqual([]);
    const [victim = ''] = await logged('begins two ');
    await instances.get(victim)?.end('SIGKILL');
    await untilMore('updated ', 30);
    await server.kill().then(() => server.restart());
    await untilMore('updated ', 30);
    const living = [...instances.values()].filter(({ hasExited }) => !hasExited);
    expect(await Promise.all(living.map((instance) => instance.end('SIGTERM')))).toEqual([0, 0]);

    await using client = await connect(server.connectString, { namespace: 'app', enableCompression: true });
    const { ids } = JSON.parse(String((await client.getData('/lists/all')).data));
    expect(ids.slice(0, 3)).toEqual(['one', 'two', 'three']);
    expect(new Set(ids).size, 'nothing is applied twice').toBe(ids.length);
    expect(ids).toEqual(expect.arrayContaining(await logged('updated ')));
    expect(await logged('error ')).toEqual([]);
    await expect.poll(() => client.getChildren('/lists/all'), PATIENCE).toEqual([]);
  } finally {
    await Promise.all([...instances.values()].map((instance) => instance.end('SIGKILL')));
    await rm(folder, { recursive: true });
  }
}
