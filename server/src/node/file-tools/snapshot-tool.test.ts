import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { apply, createTxn, snapshotOf, variedDatabase } from '../../storage/snapshot.fixture.ts';
import { snapshotTool } from './snapshot-tool.ts';
import { ToolUnderTest } from './tool.fixture.ts';

let tool: ToolUnderTest;
beforeEach(() => {
  tool = new ToolUnderTest();
});
afterEach(() => tool[Symbol.dispose]());

describe('zksnapshot', () => {
  function writeSnapshot([name, bytes]: readonly [string, Uint8Array]): string {
    const path = join(tool.folder, name);
    writeFileSync(path, bytes);
    return path;
  }

  test('compares two snapshots', async () => {
    const database = variedDatabase();
    const before = writeSnapshot(snapshotOf(database));
    apply(database, createTxn('/new'));
    apply(database, { type: -11, paths: ['/a/e'] }, [...database.sessions.keys()][0]);
    const after = writeSnapshot(snapshotOf(database));
    expect(await snapshotTool(['--compare', before, before], tool.output)).toBe(0);
    expect(tool.printed).toEqual([expect.stringMatching(/^0 differences between zxid 0x9, 10 znodes, digest 0x/)]);
    tool.printed.length = 0;
    expect(await snapshotTool(['--compare', before, after], tool.output)).toBe(1);
    expect(tool.printed).toContain('+ /new');
    expect(tool.printed).toContain('- /a/e');
    expect(tool.printed).toContain('~ / cversion: 3 → 4');
    expect(tool.printed).toContain('- session 0x100000000000005');
    expect(tool.printed.at(-1)).toMatch(/^\d+ differences between/);
  });

  test('prints the sizes of the znodes as ncdu reads them', async () => {
    expect(await snapshotTool(['--json', writeSnapshot(snapshotOf(variedDatabase()))], tool.output)).toBe(0);
    const [major, minor, about, tree] = JSON.parse(tool.printed.join('')) as [number, number, object, unknown[]];
    expect([major, minor]).toEqual([1, 0]);
    expect(about).toHaveProperty('progname');
    const names = (node: unknown): unknown => (Array.isArray(node) ? node.map(names) : (node as { name: string }).name);
    expect(names(tree)).toEqual(['/', ['a', 'e', 'größe'], 'c', 't', ['zookeeper', 'config', 'quota']]);
  });

  test('reads snapshots of any name, compressed or not, and the newest of a folder', async () => {
    const [name, bytes] = snapshotOf(variedDatabase());
    for (const path of [
      writeSnapshot(['backup', bytes]),
      writeSnapshot(['backup.gz', gzipSync(bytes)]),
      writeSnapshot(['backup.snappy', snapshotOf(variedDatabase(), { compressor: { kind: 'snappy' } })[1]]),
      writeSnapshot([name, bytes]),
      tool.folder,
    ]) {
      tool.printed.length = 0;
      expect(await snapshotTool([path], tool.output), path).toBe(0);
      expect(tool.printed[0]).toBe('ZNode Details (count=10):');
      // The last transaction changed no znode: only the name has its zxid.
      const lastZxid = path === tool.folder || path.endsWith(name) ? '0x9' : '0x8';
      expect(tool.printed.at(-1), path).toBe(`Last zxid: ${lastZxid}`);
    }
  });

  test('tells how much is below a znode', async () => {
    const path = writeSnapshot(snapshotOf(variedDatabase()));
    expect(await snapshotTool([path, '/', '0'], tool.output)).toBe(0);
    expect(tool.printed).toEqual([
      ' /',
      '   children: 8',
      '   data: 3000',
      '-- /a',
      '--   children: 2',
      '--   data: 3000',
      '-- /zookeeper',
      '--   children: 2',
      '--   data: 0',
      '',
    ]);
    expect(await snapshotTool([path, '/none', '0'], tool.output)).toBe(1);
    expect(tool.complaints).toEqual(['there is no znode /none in the snapshot']);
  });

  test("compares the sizes of two trees in the original's lines, level by level or as somebody asks", async () => {
    const database = variedDatabase();
    const before = writeSnapshot(snapshotOf(database));
    apply(database, createTxn('/new', Buffer.alloc(10)));
    const after = writeSnapshot(snapshotOf(database));
    const flags = ['-l', before, '-right', after, '--bytes=5', '-n', '0'];
    expect(await snapshotTool(flags, tool.output)).toBe(0);
    const analysis = tool.printed.slice(tool.printed.findIndex((line) => line.startsWith('Printing')));
    expect(analysis).toEqual([
      'Printing analysis for nodes difference larger than 5 bytes or node count difference larger than 0.',
      'Analysis for depth 0',
      'Node  found in both trees. Delta: 10 bytes, 1 descendants',
      'Analysis for depth 1',
      'Node /new found only in right tree. Descendant size: 10. Descendant count: 0',
      'Analysis for depth 2',
      'All layers compared.',
    ]);
    tool.printed.length = 0;
    tool.answers.push('/a', '7', 'x', '2', '');
    expect(await snapshotTool([...flags, '-i'], tool.output)).toBe(0);
    expect(tool.printed).toContain('Filtered node /a/e of left size 0, right size 0');
    expect(tool.printed).toContain('Depth must be in range [0, 2]');
  });

  test('fails for a snapshot that is damaged, missing, or none', async () => {
    const [name, bytes] = snapshotOf(variedDatabase());
    const damaged = writeSnapshot([name, bytes.map((byte, i) => (i === 200 ? byte ^ 1 : byte))]);
    const none = writeSnapshot(['notes.txt', Buffer.from('no snapshot, but long enough for a header')]);
    for (const path of [damaged, none, join(tool.folder, 'snapshot.1')])
      expect(await snapshotTool([path], tool.output)).toBe(1);
    expect(tool.complaints[0]).toMatch(/^snapshot\.9 at byte \d+: /);
    expect(tool.complaints).toHaveLength(3);
  });

  test.each([[], ['--compare', 'a'], ['--what', 'a'], ['-d', '--json', 'a'], ['-l', 'a', '-r', 'b']])(
    'explains itself when called with %j',
    async (...words) => {
      expect(await snapshotTool(words, tool.output)).toBe(2);
      expect(tool.complaints[0]).toContain('usage: zksnapshot');
    },
  );
});
