/**
 * The three processes of a service are replaced one by one, and the change is rolled back. Each process registers itself, stands for
 * election, and reads the registered instances under a lock, again and again. All append to one journal, whose order is the order in time.
 */
import { execFileSync } from 'node:child_process';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { whyNotWithout } from '../../support/apache/apache-zookeeper.ts';
import { GuardedProcess } from '../../support/process/guarded-process.fixture.ts';

const JARS = [
  ...['client', 'framework', 'recipes', 'x-discovery'].map((name) => `curator-${name}`),
  ...['core', 'databind', 'annotations'].map((name) => `jackson-${name}`),
  ...['zookeeper', 'zookeeper-jute', 'guava', 'slf4j-api', 'slf4j-nop'],
].map((name) => `/usr/share/java/${name}.jar`);
const missing = whyNotWithout('migration from Curator', [...JARS, '/usr/bin/javac']);
const beside = (name: string) => fileURLToPath(new URL(name, import.meta.url));

let folder: string;
const running = new Map<string, GuardedProcess>();

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'migration-'));
});
afterEach(async () => {
  await Promise.all([...running.values()].map((each) => each.end('SIGKILL')));
  running.clear();
  await rm(folder, { recursive: true });
});

it.skipIf(missing !== undefined)('a service moves from Java Curator, one process at a time', async () => {
  const classPath = [folder, ...JARS].join(':');
  execFileSync('javac', ['-cp', classPath, '-d', folder, beside('CuratorService.java')], { stdio: 'pipe' });
  await migrate('curator', [
    'java',
    '-Xmx128m',
    '-XX:+UseSerialGC',
    '-XX:TieredStopAtLevel=1',
    '-XX:-UsePerfData',
    '-cp',
    classPath,
    'CuratorService',
  ]);
});

it('a service moves from node-zookeeper-client, one process at a time', async () => {
  await migrate('node-zookeeper-client', [process.execPath, '--no-deprecation', beside('old-node-service.js')]);
});

async function migrate(library: string, oldCommand: readonly string[]): Promise<void> {
  await using server = await TestingServer.start();
  const newCommand = [process.execPath, beside('ported-service.js'), library];
  const journal = join(folder, 'journal');
  await writeFile(journal, '');
  const read = async () => (await readFile(journal, 'utf8')).split('\n').slice(0, -1);

  /** Resolves when a process leads, and each has held the lock three more times. */
  async function allWork(): Promise<void> {
    const { length } = await read();
    const isWorking = (lines: string[]) => {
      const { leader, faults } = replay(lines);
      const turnsOf = (id: string) => lines.slice(length).filter((line) => line === `${id} unlocks`).length;
      return faults.length > 0 || (leader !== undefined && [...running.keys()].every((id) => turnsOf(id) >= 3));
    };
    await expect.poll(read).toSatisfy(isWorking);
    expect(replay(await read()).faults).toEqual([]);
  }
  async function start(id: string, command: readonly string[]): Promise<void> {
    running.set(id, await GuardedProcess.start([...command, server.connectString, id], journal));
    await allWork();
  }
  async function stop(id: string): Promise<void> {
    expect(await running.get(id)?.end('SIGTERM')).toBe(0);
    running.delete(id);
    if (running.size > 0) await allWork();
  }

  for (const n of [1, 2, 3]) await start(`old-${n}`, oldCommand);
  for (const n of [1, 2, 3]) {
    await start(`new-${n}`, newCommand);
    await stop(`old-${n}`);
  }
  await start('old-4', oldCommand);
  for (const id of [...running.keys()]) await stop(id);

  const lines = await read();
  expect(replay(lines).faults).toEqual([]);
  expect(lines.filter((line) => line.endsWith(' leads'))).toEqual(
    ['old-1', 'old-2', 'old-3', 'new-1', 'new-2', 'new-3', 'old-4'].map((id) => `${id} leads`),
  );
}

/** Finds two leaders, two holders, missing registrations, and any warning or error. */
function replay(lines: readonly string[]): { leader: string | undefined; faults: string[] } {
  const faults: string[] = [];
  const registered = new Set<string>();
  /** Registered since before the holder began to read. */
  let expected = new Set<string>();
  let leader: string | undefined;
  let holder: string | undefined;
  for (const line of lines) {
    const [id = '', verb, ...seen] = line.split(' ');
    switch (verb) {
      case 'registered':
        registered.add(id);
        break;
      case 'leaves':
        registered.delete(id);
        expected.delete(id);
        break;
      case 'leads':
        if (leader !== undefined) faults.push(`${line} beside ${leader}`);
        leader = id;
        break;
      case 'resigns':
        leader = undefined;
        break;
      case 'locks':
        if (holder !== undefined) faults.push(`${line} beside ${holder}`);
        holder = id;
        expected = new Set(registered);
        break;
      case 'sees':
        for (const each of expected) if (!seen.includes(each)) faults.push(`${line}, and not ${each}`);
        break;
      case 'unlocks':
        holder = undefined;
        break;
      default:
        // A standby names the leader that it waits for.
        if (!line.startsWith('zookeeper:recipe waiting at ')) faults.push(line);
    }
  }
  return { leader, faults };
}
