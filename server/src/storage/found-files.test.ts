import { expect, test, vi } from 'vitest';
import { toZxid } from 'zookeeper-protocol-ts';
import { FoundFiles } from './found-files.ts';
import { steppedDisk } from './snapshot.fixture.ts';
import { toVitalDisk } from './vital-disk.ts';

const FOUND = ['log.100000001', 'snapshot.100000005'];

/** The first start was at zxid 0x100000009. */
function folderWith(...later: string[]) {
  const { disk, completeAll } = steppedDisk({ files: [...FOUND, ...later].map((name) => [name, new Uint8Array()]) });
  const vital = toVitalDisk(disk, { soon: vi.fn() }, vi.fn());
  const folders = { logDisk: vital, snapshotDisk: vital };
  const found = new FoundFiles({ ...folders, isKept: true, runLog: { info: vi.fn(), warn: vi.fn(), error: vi.fn() } });
  found.open(toZxid(0x1_0000_0009n), vi.fn());
  completeAll();
  return { found, folders };
}

test('a purge leaves no gap that ends where an epoch begins, because nobody would see it', () => {
  const logs = ['log.200000001', 'log.200000007', 'log.300000001'];
  const { found, folders } = folderWith(...logs, 'log.400000001');
  const obsolete = { snapshots: ['snapshot.200000006', 'snapshot.100000005'], logs: ['log.100000001', ...logs] };
  expect(found.spare(obsolete, folders)).toEqual({ snapshots: ['snapshot.200000006'], logs: ['log.200000001'] });
});

test.each([
  ['log.10000000a', true],
  ['log.200000001', true],
  ['log.10000000b', false],
  ['log.200000007', false],
])('readers of the history see the found files before %s: %s', (next, sees) => {
  const { found, folders } = folderWith(next);
  const names = found.afterGap(folders).logDisk.list();
  expect(FOUND.map((name) => names.includes(name))).toEqual([sees, sees]);
});
