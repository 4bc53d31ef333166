import { describe, expect, test } from 'vitest';
import { toZxid } from 'zookeeper-protocol-ts';
import { MemoryDisk } from './memory-disk.ts';
import { steppedDisk } from './snapshot.fixture.ts';
import { readSyncedMark, SYNCED_MARK_NAME, SyncedMark } from './synced-mark.ts';

const zxid = (value: number) => toZxid(BigInt(value));

function makeMark() {
  const failures: Error[] = [];
  const stepped = steppedDisk();
  return { ...stepped, mark: new SyncedMark(stepped.disk, (error) => failures.push(error)), failures };
}

/** The mark with some bytes of its file changed. */
function readWith(disk: MemoryDisk, change: (bytes: Uint8Array) => void) {
  const bytes = disk.bytesOf(SYNCED_MARK_NAME);
  change(bytes);
  return readSyncedMark(new MemoryDisk({ soon: (run) => run(), files: [[SYNCED_MARK_NAME, bytes]] }));
}

describe('the mark of what is durable', () => {
  test('says what was marked last', () => {
    const { mark, disk, completeAll } = makeMark();
    expect(readSyncedMark(disk)).toBeUndefined();
    const done: (Error | null)[] = [];
    mark.begin(zxid(5), zxid(4), (error) => done.push(error));
    completeAll();
    expect(readSyncedMark(disk)).toEqual({ log: 5n, zxid: 4n });
    for (const synced of [6, 8, 9]) {
      mark.advance(zxid(synced));
      completeAll();
      expect(readSyncedMark(disk)).toEqual({ log: 5n, zxid: zxid(synced) });
    }
    mark.begin(zxid(0xa), zxid(9), (error) => done.push(error));
    completeAll();
    expect(readSyncedMark(disk)).toEqual({ log: 0xan, zxid: 9n });
    expect(done).toEqual([null, null]);
  });

  test('says what was marked before when a crash ruined the last writing of it', () => {
    const { mark, disk, completeAll } = makeMark();
    mark.begin(zxid(1), zxid(0), () => undefined);
    completeAll();
    for (const synced of [7, 9]) {
      mark.advance(zxid(synced));
      completeAll();
    }
    // The slots are written in turn: 0, 7 over 512, 9 over 0.
    for (let at = 0; at < 32; at++) {
      const ruined = readWith(disk, (bytes) => bytes.fill((bytes[at] ?? 0) ^ 1, at, at + 1));
      expect(ruined).toEqual({ log: 1n, zxid: 7n });
    }
    expect(readWith(disk, (bytes) => bytes.fill(0))).toBeUndefined();
  });

  /** The file after one durable mark, which goes into the first slot. */
  function fileOf(log: number, synced: number) {
    const { mark, disk, completeAll } = makeMark();
    mark.begin(zxid(log), zxid(synced), () => undefined);
    completeAll();
    return disk;
  }

  test('is the old one, the new one or none after a torn write, even if Adler-32 fits the mixture', () => {
    const [before, after] = [
      { log: 0x2_0000_0004n, zxid: 0x2_0000_000an },
      { log: 0x3_0000_0002n, zxid: 0x3_0000_0001n },
    ];
    const [old, next] = [before, after].map(({ log, zxid }) => fileOf(Number(log), Number(zxid)));
    const written = next.bytesOf(SYNCED_MARK_NAME);
    for (let length = 0; length <= written.length; length++) {
      const torn = readWith(old, (bytes) => bytes.set(written.subarray(0, length)));
      expect([before, after, undefined], `${length} bytes`).toContainEqual(torn);
    }
  });

  test("counts without a seal, or before another mark's seal, as an earlier version writes it", () => {
    const unsealed = fileOf(5, 4).bytesOf(SYNCED_MARK_NAME).subarray(0, 32);
    const disk = new MemoryDisk({ soon: (run) => run(), files: [[SYNCED_MARK_NAME, unsealed]] });
    expect(readSyncedMark(disk)).toEqual({ log: 5n, zxid: 4n });
    expect(readWith(fileOf(1, 0), (bytes) => bytes.set(unsealed))).toEqual({ log: 5n, zxid: 4n });
  });

  test('is written one write at a time: what comes meanwhile is left out, and a new log waits', () => {
    const { mark, disk, complete, completeAll } = makeMark();
    mark.begin(zxid(1), zxid(0), () => undefined);
    completeAll();
    mark.advance(zxid(3));
    mark.advance(zxid(4));
    let isDurable = false;
    mark.begin(zxid(5), zxid(4), () => {
      isDurable = true;
    });
    complete();
    expect(readSyncedMark(disk)).toEqual({ log: 1n, zxid: 3n });
    expect(isDurable).toBe(false);
    completeAll();
    expect(readSyncedMark(disk)).toEqual({ log: 5n, zxid: 4n });
    expect(isDurable).toBe(true);
  });
});
