import { expect, test, vi } from 'vitest';
import { toZxid } from 'zookeeper-protocol-ts';
import { Database } from '../../database.ts';
import type { Space } from '../../ports.ts';
import { snapshotOf, steppedDisk, WRITER_DEFAULTS } from '../snapshot.fixture.ts';
import { Snapshots } from '../snapshots.ts';
import { Room } from './room.ts';

const MIB = 2 ** 20;
const FILES = ['log.1', 'log.11', 'log.21', 'log.31', 'snapshot.15', 'snapshot.25', 'snapshot.35'];

/** A volume of 160 MiB, which is short of room below 10 MiB. Each removed file frees 1 MiB. */
function roomWith(freeBytes: number, { learnerAt = undefined, fails = '', fileBytes = MIB, files = FILES } = {}) {
  const lines: string[] = [];
  const log = (line: string) => void lines.push(line);
  const runLog = { info: () => undefined, warn: log, error: log };
  const { disk, completeAll } = steppedDisk({
    files: files.map((name) => [name, snapshotOf(new Database())[1]]),
    onOperation: ({ kind }) => (kind === fails ? new Error('EIO') : undefined),
  });
  const space = (): Space => {
    if (fails === 'space') throw new Error('ENOSYS');
    return { totalBytes: 160 * MIB, freeBytes: freeBytes + (files.length - disk.list().length) * fileBytes };
  };
  const disks = { logDisk: Object.assign(disk, { space, usedBy: () => fileBytes }), snapshotDisk: disk };
  const database = new Database({ lastZxid: toZxid(0x35n) });
  const snapshots = new Snapshots({
    ...{ ...WRITER_DEFAULTS, ...disks, runLog, retained: 3, recoveredFrom: database.lastZxid },
    neededFrom: () => learnerAt,
  });
  const room = new Room({ ...disks, database, snapshots, runLog, clock: { now: () => 0 }, serverId: 1 });
  const write = vi.fn();
  room.admit(MIB, write);
  const waited = write.mock.calls.length === 0;
  completeAll();
  expect(write).toHaveBeenCalledOnce();
  return { waited, left: disk.list(), lines };
}

test.each([
  [11, FILES],
  [9.5, FILES.slice(1)],
  [8, ['log.21', 'log.31', 'snapshot.25', 'snapshot.35']],
  [3, ['log.31', 'snapshot.35']],
])('with %d MiB free, only as much goes as is needed, and the write does not wait', (mebibytes, left) => {
  expect(roomWith(mebibytes * MIB)).toMatchObject({ waited: false, left });
});

test.each([0, 3])('with %d MiB free, files that take next to nothing stay, and the log says so', (mebibytes) => {
  const { left, lines } = roomWith(mebibytes * MIB, { fileBytes: 70_000 });
  expect([left, lines]).toEqual([FILES, [expect.stringContaining('see what else fills the volume')]]);
});

test('logs that a learner is being sent stay while the write fits', () => {
  expect(roomWith(3 * MIB, { learnerAt: 2n }).left).toEqual(FILES);
});

test('a write that does not fit waits, and takes the logs from a learner until it does', () => {
  expect(roomWith(1.5 * MIB, { learnerAt: 2n })).toMatchObject({ waited: true, left: FILES.slice(1) });
});

test.each([
  [3, ['dropped-1-log.9', 'dropped-2-log.5', 'dropped-2-snapshot.4']],
  [1.5, ['dropped-1-log.9']],
])('with %d MiB free, a dropped tree goes only if the write needs its room', (mebibytes, left) => {
  const files = ['dropped-1-log.9', 'dropped-2-log.5', 'dropped-2-snapshot.4', 'log.31', 'snapshot.35'];
  expect(roomWith(mebibytes * MIB, { files }).left).toEqual([...left, 'log.31', 'snapshot.35']);
});

test('a write is tried after a purge has failed, which is logged once', () => {
  const { waited, left, lines } = roomWith(0, { fails: 'remove' });
  expect([waited, left]).toEqual([true, FILES]);
  expect(lines.filter((line) => line.includes('EIO'))).toHaveLength(1);
});

test('a disk that refuses to tell its space is named once, and nothing waits or goes', () => {
  expect(roomWith(0, { fails: 'space' })).toEqual({
    waited: false,
    left: FILES,
    lines: ['the free space is unknown, so purges follow only their interval: ENOSYS'],
  });
});
