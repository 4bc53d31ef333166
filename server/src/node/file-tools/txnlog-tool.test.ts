import { appendFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { JuteWriter } from 'zookeeper-protocol-ts';
import { recordOf } from '../../storage/txn-log.fixture.ts';
import { writeLogEntry, writeLogHeader } from '../../storage/txn-log-format.ts';
import { ToolUnderTest } from './tool.fixture.ts';
import { txnlogTool } from './txnlog-tool.ts';

let tool: ToolUnderTest;
beforeEach(() => {
  tool = new ToolUnderTest();
});
afterEach(() => tool[Symbol.dispose]());

function entries(...zxids: bigint[]): Buffer {
  const writer = new JuteWriter();
  for (const zxid of zxids) writeLogEntry(writer, recordOf(zxid));
  return writer.take();
}

function writeLog(name: string, bytes: Uint8Array): string {
  const writer = new JuteWriter();
  writeLogHeader(writer);
  const path = join(tool.folder, name);
  writeFileSync(path, Buffer.concat([writer.take(), bytes]));
  return path;
}

describe('zktxnlog', () => {
  test('prints the transactions, and how many there were', async () => {
    expect(await txnlogTool([writeLog('log.1', entries(1n, 2n))], tool.output)).toBe(0);
    expect(tool.printed[0]).toBe('ZooKeeper Transactional Log File with dbid 0 txnlog format version 2');
    expect(tool.printed[1]).toMatch(
      /^11\/14\/23, \d+:13:20 [AP]M \S+ session 0x0 cxid 0x1 zxid 0x1 setData \/z,.{5},1$/,
    );
    expect(tool.printed.at(-1)).toBe('EOF reached after 2 txns.');
  });

  test('tells of the remains of an unfinished write, and changes nothing', async () => {
    const path = writeLog('log.1', entries(1n, 2n).subarray(0, 100));
    const before = readFileSync(path);
    expect(await txnlogTool([path, '--verify'], tool.output)).toBe(0);
    expect(tool.printed).toEqual([
      'log.1: 1 transactions, 0x1 to 0x1: sound up to the remains of an unfinished write at byte 80',
    ]);
    expect(readFileSync(path)).toEqual(before);
  });

  test('shows what stands behind damage, marks it as the original does, and names the place', async () => {
    const bytes = entries(1n, 2n, 3n);
    // The data of the second one.
    bytes[118] = 99;
    const path = writeLog('log.1', bytes);
    expect(await txnlogTool([path], tool.output)).toBe(1);
    expect(tool.complaints).toEqual([expect.stringContaining(`${path} at byte 80, after zxid 0x1: `)]);
    expect(tool.printed.map((line) => /^CRC ERROR|zxid 0x\d/.exec(line)?.[0])).toEqual([
      undefined,
      'zxid 0x1',
      'CRC ERROR',
      'zxid 0x2',
      'zxid 0x3',
      undefined,
    ]);
    expect(tool.printed[2]).toBe(`CRC ERROR - ${tool.printed[3]}`);
    expect(tool.printed.at(-1)).toBe('EOF reached after 3 txns.');
    expect(await txnlogTool([path, '--verify'], tool.output)).toBe(1);
    expect(tool.printed.at(-1)).toBe('log.1: 2 transactions, 0x1 to 0x3: damaged in 1 place');
  });

  test('finds the next transaction where nothing is left of one, not even its length', async () => {
    const bytes = entries(1n, 2n, 3n, 4n);
    bytes.fill(0xff, 64, 140);
    const path = writeLog('log.1', bytes);
    expect(await txnlogTool([path], tool.output)).toBe(1);
    expect(tool.printed.slice(2)).toEqual([
      "CRC ERROR - bytes 80 to 207 can't be read",
      expect.stringContaining('zxid 0x4'),
      'EOF reached after 2 txns.',
    ]);
  });

  test('does not call a log sound in which transactions are missing', async () => {
    const path = writeLog('log.1', entries(1n, 2n, 5n));
    expect(await txnlogTool([path, '--verify'], tool.output)).toBe(1);
    expect(tool.complaints).toEqual([`${path} at byte 144: transactions are missing before 0x5`]);
  });

  test('reads what is compressed, also the beginning of a backup that was cut short', async () => {
    const whole = gzipSync(
      readFileSync(writeLog('log.1', entries(...Array.from({ length: 50 }, (_, i) => BigInt(i + 1))))),
    );
    const path = join(tool.folder, 'backup.gz');
    writeFileSync(path, whole);
    expect(await txnlogTool([path], tool.output)).toBe(0);
    expect(tool.printed.at(-1)).toBe('EOF reached after 50 txns.');
    writeFileSync(path, whole.subarray(0, whole.length - 20));
    expect(await txnlogTool([path], tool.output)).toBe(1);
    expect(tool.complaints).toEqual([`${path}: it can't be decompressed to its end: unexpected end of file`]);
    expect(tool.printed.at(-1)).toMatch(/^EOF reached after [1-9]\d? txns\.$/);
  });

  test('reads several files, and the logs of a folder in their order; a bad one does not hide the others', async () => {
    const last = writeLog('log.10', entries(16n));
    const first = writeLog('log.9', entries(9n, 10n));
    expect(await txnlogTool([last, join(tool.folder, 'none'), first], tool.output)).toBe(1);
    expect(tool.complaints).toEqual([expect.stringContaining('ENOENT')]);
    expect(tool.printed.filter((line) => line.startsWith('EOF'))).toEqual([
      'EOF reached after 1 txns.',
      'EOF reached after 2 txns.',
    ]);
    const data = new ToolUnderTest();
    mkdirSync(join(data.folder, 'version-2'));
    for (const name of ['log.10', 'log.9']) {
      writeFileSync(join(data.folder, 'version-2', name), readFileSync(join(tool.folder, name)));
    }
    expect(await txnlogTool(['--verify', data.folder], data.output)).toBe(0);
    expect(data.printed).toEqual([
      'log.9: 2 transactions, 0x9 to 0xa: sound',
      'log.10: 1 transactions, 0x10 to 0x10: sound',
    ]);
    data[Symbol.dispose]();
  });

  test.each([
    [['--recover'], ['yes'], 1],
    [['-r'], ['what', 'No'], 0],
    [['-ry'], [], 1],
  ])('mends checksums in a copy, if that is wanted: %j, %j', async (flags, answers, mended) => {
    const bytes = entries(1n, 2n, 3n);
    bytes[118] = 99;
    const path = writeLog('log.1', bytes);
    tool.answers.push(...answers);
    expect(await txnlogTool([...flags, path], tool.output)).toBe(0);
    expect(tool.printed.at(-1)).toBe(`Recovery file ${path}.fixed has been written with ${mended} fixed CRC error(s)`);
    expect(tool.printed.filter((line) => line.startsWith('Would you'))).toHaveLength(answers.length);
    expect(readFileSync(path).subarray(16)).toEqual(bytes);
    expect(await txnlogTool([`${path}.fixed`, '--verify'], tool.output)).toBe(1 - mended);
    expect(await txnlogTool([...flags, path], tool.output)).toBe(1);
    expect(tool.complaints.at(-1)).toBe(`Recovery file ${path}.fixed already exists or not writable`);
  });

  test('leaves no copy behind when the recovery is given up', async () => {
    const bytes = entries(1n, 2n, 3n);
    bytes[118] = 99;
    const path = writeLog('log.1', bytes);
    tool.answers.push('abort');
    expect(await txnlogTool(['-r', path], tool.output)).toBe(1);
    expect(tool.complaints).toEqual(['Recovery aborted.']);
    expect(existsSync(`${path}.fixed`)).toBe(false);
  });

  test('copies a log up to a transaction', async () => {
    const path = writeLog('log.1', entries(1n, 2n, 3n));
    expect(await txnlogTool(['-c', '-z', '0x2', path], tool.output)).toBe(0);
    expect(tool.printed.at(-1)).toBe('Chopping at 2 new log has 2 records');
    expect(readFileSync(`${path}.chopped2`).subarray(0, 144)).toEqual(readFileSync(path).subarray(0, 144));
    expect(await txnlogTool(['-c', '-z', '3', path], tool.output)).toBe(0);
    expect(existsSync(`${path}.chopped3`)).toBe(true);
    expect(await txnlogTool(['-c', '-z', '9', path], tool.output)).toBe(0);
    expect(tool.complaints).toEqual(['This log does not contain zxid 9']);
    expect(existsSync(`${path}.chopped9`)).toBe(false);
    expect(await txnlogTool(['-c', '-z', '2a', path], tool.output)).toBe(1);
  });

  test.each([['-r'], ['-c', '-z', '1']])('%s fails with the exit codes of TxnLogToolkit', async (...flags) => {
    const path = join(tool.folder, 'text');
    expect(await txnlogTool(flags, tool.output)).toBe(1);
    expect(await txnlogTool([...flags, path], tool.output)).toBe(1);
    writeFileSync(path, 'This is not a transaction log.');
    expect(await txnlogTool([...flags, path], tool.output)).toBe(2);
  });

  test('exits with 1 for a chop without a zxid, and for a dump of a file that is not a log', async () => {
    const path = writeLog('log.1', entries(1n));
    expect(await txnlogTool(['--chop', path], tool.output)).toBe(1);
    writeFileSync(path, 'This is not a transaction log.');
    expect(await txnlogTool([path], tool.output)).toBe(1);
  });

  test.each([['-d'], ['--dump'], ['-dump']])('takes %s for what it does anyway', async (flag) => {
    expect(await txnlogTool([flag, writeLog('log.1', entries(1n))], tool.output)).toBe(0);
    expect(tool.printed).toHaveLength(3);
  });

  test.each([['-h'], ['--help'], ['-help'], ['--version']])('answers %s', async (flag) => {
    expect(await txnlogTool([flag], tool.output)).toBe(0);
    expect(tool.printed[0]).toMatch(/^(usage: )?zktxnlog /);
    expect(tool.complaints).toEqual([]);
  });

  test('follows a log as it grows, and goes on in the next one', { timeout: 10_000 }, async () => {
    const first = writeLog('log.1', Buffer.concat([entries(1n), Buffer.alloc(5000)]));
    const stop = new AbortController();
    const seen = (): number[] => tool.printed.map((line) => Number(/zxid (0x[0-9a-f]+)/.exec(line)?.[1]));
    const steps = new Map([
      [
        1,
        () => writeFileSync(first, Buffer.concat([readFileSync(first).subarray(0, 80), entries(2n), Buffer.alloc(99)])),
      ],
      [2, () => writeLog('log.3', entries(3n).subarray(0, 20))],
    ]);
    const print = (line: string): void => {
      tool.printed.push(line);
      steps.get(tool.printed.length)?.();
      if (tool.printed.length === 2)
        setTimeout(() => appendFileSync(join(tool.folder, 'log.3'), entries(3n).subarray(20)), 300);
      if (tool.printed.length === 3) stop.abort();
    };
    expect(await txnlogTool([first, '--follow'], { ...tool.output, print, signal: stop.signal })).toBe(0);
    expect(seen()).toEqual([1, 2, 3]);
  });

  test.each([[], ['a', 'b', '--follow'], ['a', '--what'], ['a', '--verify', '--follow']])(
    'explains itself when called with %j',
    async (...words) => {
      expect(await txnlogTool(words, tool.output)).toBe(2);
      expect(tool.complaints[0]).toContain('usage: zktxnlog');
    },
  );

  test('calls no empty file sound, unless a server has just begun it', async () => {
    const first = writeLog('log.1', entries(1n));
    writeFileSync(join(tool.folder, 'log.2'), '');
    expect(await txnlogTool([join(tool.folder, 'log.2'), '--verify'], tool.output)).toBe(1);
    expect(tool.complaints).toEqual([`${join(tool.folder, 'log.2')}: it is empty`]);
    expect(await txnlogTool([tool.folder, '--verify'], tool.output)).toBe(0);
    expect(await txnlogTool([first], tool.output)).toBe(0);
  });

  test('fails for a file that is missing, and does not create it', async () => {
    const path = join(tool.folder, 'log.9');
    expect(await txnlogTool([path], tool.output)).toBe(1);
    expect(await txnlogTool([path, '--verify'], tool.output)).toBe(1);
    expect(tool.complaints).toHaveLength(2);
    expect(tool.complaints[0]).toContain('ENOENT');
  });
});
