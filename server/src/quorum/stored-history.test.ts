import { expect, test } from 'vitest';
import { toZxid, ZERO_ZXID } from 'zookeeper-protocol-ts';
import { ServerMetrics } from '../admin/metrics.ts';
import { completeConfig } from '../config/config.ts';
import { Database } from '../database.ts';
import { FakeClock } from '../pipeline/client-sessions.fixture.ts';
import type { Disk } from '../ports.ts';
import { LOG_NOTE_NAME } from '../storage/log-note.ts';
import { MemoryDisk } from '../storage/memory-disk.ts';
import { apply, createTxn } from '../storage/snapshot.fixture.ts';
import { snapshotContents } from '../storage/snapshot-contents.ts';
import { recordOf } from '../storage/txn-log.fixture.ts';
import { asOnWindows } from '../storage/windows-disk.fixture.ts';
import { Batch } from '../zab/batch.ts';
import { StoredHistory } from './stored-history.ts';

/** A server whose log has a disk of its own, over all its starts. */
class Machine {
  readonly #queue: (() => void)[] = [];
  readonly snapshotDisk = this.#newDisk();
  readonly noteDisk = this.#newDisk();
  logDisk = this.#newDisk();
  snapshotSizeFactor = 0.33;
  purgeIntervalMs = 0;
  readonly failures: Error[] = [];
  readonly warnings: string[] = [];

  #newDisk(): MemoryDisk {
    return new MemoryDisk({ soon: (run) => this.#queue.push(run) });
  }

  /** Another disk is where that of the log should be. */
  loseLog(): void {
    this.logDisk = this.#newDisk();
  }

  settle(): void {
    for (let next = this.#queue.shift(); next !== undefined; next = this.#queue.shift()) next();
  }

  /** @returns the history, or why there is none */
  start(): StoredHistory | Error {
    const runLog = {
      info: () => undefined,
      warn: (line: string) => void this.warnings.push(line),
      error: () => undefined,
    };
    const [logDisk, snapshotDisk, noteDisk] = [this.logDisk, this.snapshotDisk, this.noteDisk].map(asOnWindows) as [
      Disk,
      Disk,
      Disk,
    ];
    const history = new StoredHistory({
      ...{ logDisk, snapshotDisk, noteDisk, gzip: undefined, clock: new FakeClock(), runLog },
      config: completeConfig({
        dataDir: '/data',
        clientPort: 0,
        preallocateBytes: 0,
        snapshotSizeFactor: this.snapshotSizeFactor,
        purgeIntervalMs: this.purgeIntervalMs,
      }),
      metrics: new ServerMetrics(),
      onSynced: () => undefined,
      onSlowSync: () => undefined,
      onFailure: (error) => this.failures.push(error),
    });
    let refusal: Error | undefined;
    history.open((outcome) => {
      if ('error' in outcome) refusal = outcome.error;
    });
    this.settle();
    return refusal ?? history;
  }

  started(): StoredHistory {
    const outcome = this.start();
    if (outcome instanceof Error) throw outcome;
    return outcome;
  }

  append(history: StoredHistory, zxid: bigint, dataBytes?: number): void {
    history.log.append(Batch.of({ zxid: toZxid(zxid), bytes: recordOf(zxid, dataBytes) }));
    history.log.flush();
    this.settle();
  }
}

test('a server that has written no transaction starts with any empty folder for its log', () => {
  const machine = new Machine();
  machine.started();
  machine.loseLog();
  expect(machine.started().database.lastZxid).toBe(ZERO_ZXID);
});

test('a server whose log is gone does not start, until somebody says that it may', () => {
  const machine = new Machine();
  const history = machine.started();
  machine.append(history, 1n);
  expect(machine.noteDisk.list()).toEqual([LOG_NOTE_NAME]);
  const { logDisk } = machine;
  machine.loseLog();
  expect(machine.start()).toMatchObject({ code: 'LOG_MISSING', file: 'memory' });
  machine.logDisk = logDisk;
  expect(machine.started().database.lastZxid).toBe(1n);
  machine.loseLog();
  machine.noteDisk.remove(LOG_NOTE_NAME, () => undefined);
  machine.settle();
  expect(machine.started().database.lastZxid).toBe(ZERO_ZXID);
});

test('a learner is sent at most 256 MiB of log, whatever snapshotSizeFactor allows', {
  tags: ['long'],
  timeout: 120_000,
}, () => {
  const machine = new Machine();
  machine.snapshotSizeFactor = 1e9;
  const history = machine.started();
  const dataBytes = 2 ** 20 - recordOf(1n, 0).length;
  for (let zxid = 1n; zxid <= 258n; zxid++) machine.append(history, zxid, dataBytes);
  const isSent: boolean[] = [];
  for (const last of [2n, 1n]) {
    history.feed().searchLog(toZxid(last), toZxid(258n), (place) => isSent.push(place !== undefined));
  }
  expect(isSent).toEqual([true, false]);
});

test('a log that an earlier version has written is noted at the start', () => {
  const machine = new Machine();
  machine.append(machine.started(), 1n);
  machine.noteDisk.remove(LOG_NOTE_NAME, () => undefined);
  machine.settle();
  machine.started();
  machine.loseLog();
  expect(machine.start()).toMatchObject({ code: 'LOG_MISSING' });
});

test('a server that purges removes the rest of a transfer that broke off, when its log goes on instead', () => {
  const machine = new Machine();
  machine.purgeIntervalMs = 1;
  const history = machine.started();
  const snapshot = history.receive(toZxid(9n), () => undefined);
  snapshot?.abandon();
  machine.settle();
  expect(machine.snapshotDisk.list()).toEqual(['snapshot.0', 'unfinished-snapshot.9']);
  machine.append(history, 1n);
  expect([machine.snapshotDisk.list(), history.log.lastSynced, machine.failures]).toEqual([['snapshot.0'], 1n, []]);
});

test("a leader's snapshot needs no log, until something is written behind it", () => {
  const machine = new Machine();
  const history = machine.started();
  machine.append(history, 1n);
  const leader = new Database();
  for (const path of ['/a', '/b', '/c']) apply(leader, createTxn(path));
  const snapshot = history.receive(leader.lastZxid, () => undefined);
  for (const slice of snapshotContents(leader, 1024)) snapshot?.write(slice);
  let isInstalled = false;
  if (snapshot !== undefined) {
    history.install(snapshot, { zxid: leader.lastZxid, keepsFiles: false }, () => {
      isInstalled = true;
    });
  }
  machine.settle();
  expect([isInstalled, ...machine.failures]).toEqual([true]);
  expect([machine.logDisk.list(), machine.noteDisk.list()]).toEqual([[], []]);
  expect(machine.warnings).toEqual([]);
  expect(machine.started().database.lastZxid).toBe(3n);
  expect(machine.warnings).toEqual([expect.stringMatching('if its disk is not mounted, all writes since snapshot.3')]);
  machine.append(history, 4n);
  expect(machine.noteDisk.list()).toEqual([LOG_NOTE_NAME]);
});

test('a file is closed before it is removed or renamed, which Windows demands', () => {
  const machine = new Machine();
  const history = machine.started();
  for (let zxid = 1n; zxid <= 6n; zxid++) {
    machine.append(history, zxid);
    if (zxid % 2n === 0n) history.log.roll();
  }
  history.truncate(toZxid(3n), () => undefined);
  machine.settle();
  expect([history.database.lastZxid, ...machine.failures]).toEqual([3n]);
  for (const path of ['/a', '/b', '/c', '/d']) {
    machine.append(history, history.log.lastAppended + 1n);
    apply(history.database, createTxn(path));
    history.log.roll();
    history.snapshots.take(history.database);
    machine.settle();
  }
  history.snapshots.purge();
  machine.settle();
  expect(machine.snapshotDisk.list()).toEqual(['snapshot.5', 'snapshot.6', 'snapshot.7']);
  expect(machine.warnings).toEqual([expect.stringContaining('the history is truncated to zxid 0x3')]);
  expect(machine.failures).toEqual([]);
});
