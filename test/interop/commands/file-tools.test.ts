/** `zktxnlog` and `zksnapshot` beside the original's tools, with their flags: the same lines, and the same files. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cp, mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { ZooKeeperServer } from 'zookeeper-server-ts';
import { whyNoApacheZooKeeper } from '../../support/apache/apache-zookeeper.ts';

const CLASS_PATH = '/usr/share/java/zookeeper.jar:/usr/share/java/slf4j-nop.jar';
const bin = (name: string): string => fileURLToPath(new URL(`../../../dist/${name}.js`, import.meta.url));

const missing = whyNoApacheZooKeeper();
if (missing !== undefined) console.warn(`skipped, the file tools beside the original's: ${missing}`);

/** Runs a program in a folder, with what somebody types. @returns what it prints on stdout, without how long it took */
async function run(folder: string, words: readonly [string, ...string[]], typed = ''): Promise<string> {
  const [program, ...rest] = words;
  const child = spawn(program, rest, { cwd: folder, stdio: ['pipe', 'pipe', 'ignore'] });
  let out = '';
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    out += text;
  });
  child.stdin.on('error', () => undefined);
  child.stdin.end(typed);
  await once(child, 'close');
  return out.replace(/in [\d.]+ seconds/g, 'in no time').trimEnd();
}

const original = (name: string, words: readonly string[]): readonly [string, ...string[]] => [
  'java',
  '-cp',
  CLASS_PATH,
  `org.apache.zookeeper.server.${name}`,
  ...words,
];
const ours = (name: string, words: readonly string[]): readonly [string, ...string[]] => [
  process.execPath,
  bin(name),
  ...words,
];

describe.skipIf(missing !== undefined)('the file tools', () => {
  let folder: string;
  let snapshots: string[];

  /** One log, with a snapshot before it and one behind it; and the log with a damaged transaction. */
  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'file-tools-'));
    const dataDir = join(folder, 'data');
    for (const round of [1, 2]) {
      await using server = await ZooKeeperServer.start({ dataDir, clientPort: 0 });
      await using client = await connect(server.connectString);
      await client.create(`/round${round}`, { data: `größe ${round}` });
      for (let i = 0; i < 5; i++) await client.create(`/round${round}/${i}`, { data: 'x'.repeat(i * 10) });
    }
    const files = join(dataDir, 'version-2');
    const names = await readdir(files);
    snapshots = names.filter((name) => name.startsWith('snapshot.')).map((name) => join(files, name));
    expect(snapshots).toHaveLength(2);
    const log = (await readFile(join(files, 'log.1'))).subarray(0, 100_000);
    await writeFile(join(folder, 'sound'), log);
    log.write('GR', log.indexOf('größe 1'));
    await writeFile(join(folder, 'damaged'), log);
  });

  afterAll(() => rm(folder, { recursive: true }));

  it.each([
    ['sound', ['-d'], ''],
    ['sound', ['--chop', '-z', '3'], ''],
    ['sound', ['-c', '-zxid=0x5'], ''],
    ['sound', ['-r', '-v'], ''],
    ['damaged', ['-dump'], ''],
    ['damaged', ['--recover', '-y'], ''],
    ['damaged', ['-r', '-v'], 'what\nYes\n'],
    ['damaged', ['-r'], 'n\n'],
  ])('do with a %s log what the original does: %j', async (log, flags, typed) => {
    const printed: string[] = [];
    const written: ReadonlyMap<string, Buffer>[] = [];
    for (const [index, words] of [
      original('persistence.TxnLogToolkit', [...flags, 'log']),
      ours('zktxnlog', [...flags, 'log']),
    ].entries()) {
      const own = join(folder, String(index));
      await mkdir(own);
      await cp(join(folder, log), join(own, 'log'));
      printed.push(await run(own, words, typed));
      const names = (await readdir(own)).sort();
      written.push(
        new Map(await Promise.all(names.map(async (name) => [name, await readFile(join(own, name))] as const))),
      );
      await rm(own, { recursive: true });
    }
    expect(printed[1]).toBe(printed[0]);
    const [theirs = new Map(), mine = new Map()] = written;
    expect([...mine.keys()]).toEqual([...theirs.keys()]);
    for (const [name, bytes] of theirs) expect(bytes.equals(mine.get(name)), name).toBe(true);
  });

  it.each([
    [['-b', '0', '-n', '0'], ''],
    [['--bytes=20', '-nodes', '3', '-d'], ''],
    [['-b', '0', '-n', '0', '-i'], '/\n/round1\n1\n9\nx\n\n\n\n'],
  ])('compare snapshots as the original does: %j', async (flags, typed) => {
    const [left = '', right = ''] = snapshots;
    const words = ['-l', left, '-right', right, ...flags];
    const theirs = await run(folder, original('SnapshotComparer', words), typed);
    expect(theirs).toContain('Node /round1');
    expect(await run(folder, ours('zksnapshot', words), typed)).toBe(theirs);
  });
});
