import { expect, test } from 'vitest';
import type { Disk, Done } from '../ports.ts';
import { LOG_NOTE_NAME, LogNote } from './log-note.ts';
import { MemoryDisk } from './memory-disk.ts';
import { SYNCED_MARK_NAME } from './synced-mark.ts';

const diskWith = (...names: string[]): MemoryDisk =>
  new MemoryDisk({ soon: (run) => run(), files: names.map((name) => [name, Buffer.from('/log/version-2')] as const) });

const lines: string[] = [];
const log = (line: string): void => void lines.push(line);

function noteOn(disk: Disk, logDisk: Disk, { isLogApart = true } = {}): LogNote {
  return new LogNote({ disk, logDisk, isLogApart, runLog: { info: log, warn: log, error: log } });
}

function errorOf(operation: (done: Done) => void): Error | null | undefined {
  let outcome: Error | null | undefined;
  operation((error) => {
    outcome = error;
  });
  return outcome;
}

test('a server that has never written a log needs none', () => {
  expect(() => noteOn(diskWith(), diskWith()).requireLog()).not.toThrow();
});

test('a log that was noted must be there: its files, or the mark that it leaves', () => {
  const disk = diskWith(LOG_NOTE_NAME);
  for (const name of ['log.1', SYNCED_MARK_NAME]) expect(() => noteOn(disk, diskWith(name)).requireLog()).not.toThrow();
  expect(() => noteOn(disk, diskWith('lost+found')).requireLog()).toThrow(
    'memory: the transaction log is missing, which was in /log/version-2: is its disk mounted? ' +
      'Or has dataLogDir changed? Move log.* and txnlog-synced from /log/version-2 to memory. ' +
      'Delete none: they have confirmed writes. ' +
      'To start without it, and without all writes since the last snapshot, run "zkserver recover --accept-loss". ' +
      'Fencing tokens go back if you only remove memory/txnlog-location',
  );
});

test('a log beside the snapshots is not noted: what loses it loses the note', () => {
  const disk = diskWith();
  expect(errorOf((done) => noteOn(disk, diskWith(), { isLogApart: false }).keep(done))).toBeNull();
  expect(disk.list()).toEqual([]);
});

test('the note comes with the log and goes with it', () => {
  const disk = diskWith();
  const note = noteOn(disk, diskWith());
  for (let i = 0; i < 2; i++) {
    expect(errorOf((done) => note.keep(done))).toBeNull();
    expect(Buffer.from(disk.bytesOf(LOG_NOTE_NAME)).toString()).toBe('memory');
    expect(errorOf((done) => note.drop(done))).toBeNull();
    expect(disk.list()).toEqual([]);
  }
});

test('a note that can not be written is missed, and nothing more', () => {
  const disk = new MemoryDisk({ soon: (run) => run(), onOperation: () => new Error('ENOSPC') });
  expect(errorOf((done) => noteOn(disk, diskWith()).keep(done))).toBeNull();
  expect(lines).toEqual(['a missing log will not be noticed: txnlog-location: ENOSPC']);
});
