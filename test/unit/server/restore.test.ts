/** A restore on simulated disks, with a power loss after each of its steps. */
import { expect, it, vi } from 'vitest';
import { toEpoch, toServerId, toZxid } from 'zookeeper-protocol-ts';
import { ServerMetrics } from '../../../server/src/admin/metrics.ts';
import { installBackup, readBackup, requireRestorable } from '../../../server/src/admin/restore.ts';
import { viewWith } from '../../../server/src/admin/server-view.fixture.ts';
import { parseZooCfg } from '../../../server/src/config/zoo-cfg.ts';
import { Database } from '../../../server/src/database.ts';
import { nodeGzip as gzip } from '../../../server/src/node/gzip.ts';
import { listsIn } from '../../../server/src/quorum/membership/ensemble-text.ts';
import { StoredHistory } from '../../../server/src/quorum/stored-history.ts';
import { readEpochs } from '../../../server/src/storage/epoch-files.ts';
import { apply, createTxn, snapshotOf, steppedDisk } from '../../../server/src/storage/snapshot.fixture.ts';
import { snapshotsIn } from '../../../server/src/storage/snapshot-format.ts';
import { recordOf } from '../../../server/src/storage/txn-log.fixture.ts';
import { Batch } from '../../../server/src/zab/batch.ts';
import { World } from '../../support/simulator/world.ts';

const MEMBERS = 'server.1=a:1:2\nserver.2=b:1:2';
const configOf = (lines: string) =>
  parseZooCfg(`dataDir=/d\nclientPort=1\npreAllocSize=0\n${lines}`, { file: 'zoo.cfg', readMyid: () => '1' }).config;

/** Like a snapshot of ZooKeeper 3.5, it doesn't state its zxid. */
function backupAfter(zxid: bigint) {
  const database = new Database({ lastZxid: toZxid(zxid) });
  apply(database, createTxn('/restored'));
  const file = snapshotOf(database, { withDigest: false, withLastZxid: false });
  return readBackup(steppedDisk({ files: [file] }).disk.open(file[0]), gzip);
}

async function recover(world: World, lines: string) {
  const process = world.spawn('s1');
  const { clock, random, runLog } = process;
  const disks = { logDisk: process.disk('log'), snapshotDisk: process.disk('data'), noteDisk: process.disk('note') };
  const options = { ...disks, clock, random, runLog, gzip, config: configOf(lines), metrics: new ServerMetrics() };
  const history = new StoredHistory({ ...options, onSynced: vi.fn(), onSlowSync: vi.fn(), onFailure: vi.fn() });
  const opened = vi.fn();
  history.open(opened);
  await world.runUntil(() => opened.mock.calls.length > 0);
  expect(opened.mock.calls[0][0].error).toBeUndefined();
  const restoring = { epoch: toEpoch(6), members: options.config.ensemble, former: 'replace' as const };
  return { process, history, options: { ...options, ...restoring } };
}

it.each(['', MEMBERS])(
  'a power loss leaves the old data or the new, and the new after the answer: %j',
  async (lines) => {
    const seen = new Set<boolean>();
    for (let seed = 0, isDone = false; !isDone; seed++) {
      const world = new World({ seed });
      const { process, history, options } = await recover(world, lines);
      history.log.append(Batch.of({ zxid: toZxid(1n), bytes: recordOf(1n) }));
      let stepsLeft = Number.POSITIVE_INFINITY;
      history.close(() => {
        stepsLeft = Math.floor(seed / 3);
        installBackup(backupAfter(5n << 32n), options, (error) => {
          expect(error).toBeNull();
          isDone = true;
        });
      });
      await world.runUntil(() => isDone || stepsLeft-- <= 0);
      world.powerLoss(process);

      const after = await recover(world, lines);
      const { tree, lastZxid } = after.history.database;
      const isNew = tree.find('/restored') !== undefined;
      seen.add(isNew);
      expect(isNew ? lastZxid > (5n << 32n) + 1n : lastZxid === 1n && !isDone, `seed ${seed}`).toBe(true);
      expect(() => readEpochs(after.options.snapshotDisk, lastZxid)).not.toThrow();
      if (isDone) expect(after.options.logDisk.list()).toEqual([]);
    }
    expect([...seen]).toEqual([false, true]);
  },
);

it('a restore deletes the old snapshots', async () => {
  const world = new World({ seed: 1 });
  const { options } = await recover(world, '');
  for (const epoch of [5n, 7n]) {
    const done = vi.fn();
    installBackup(backupAfter(epoch << 32n), { ...options, epoch: toEpoch(Number(epoch) + 1) }, done);
    await world.runUntil(() => done.mock.calls.length > 0);
    expect(snapshotsIn(options.snapshotDisk.list()).map(({ zxid }) => zxid >> 32n)).toEqual([epoch + 1n]);
  }
});

it('a backup from the end of all epochs is refused', () => {
  expect(() => backupAfter(0x7fff_ffffn << 32n)).toThrow('leaves no room');
});

it('an observer can not restore, and the only voter can while it leads', () => {
  const ensemble = configOf(`${MEMBERS}:observer\nstandaloneEnabled=false`).ensemble ?? expect.unreachable();
  const common = { ensemble, leader: toServerId(1), zabState: 'broadcast', reign: undefined };
  const check = (id: number) => () => requireRestorable(viewWith({ ensemble: { ...common, self: toServerId(id) } }));
  expect(check(1)).not.toThrow();
  expect(check(2)).toThrow('restore a voting member');
});

it('a list of members that was only in the log survives', async () => {
  const world = new World({ seed: 1 });
  const { process, options } = await recover(world, MEMBERS);
  const proposed = configOf(`${MEMBERS}\nserver.3=c:1:2`).ensemble?.withVersion(0x1_0000_0002n);
  const done = vi.fn();
  installBackup(backupAfter(5n << 32n), { ...options, members: proposed }, done);
  await world.runUntil(() => done.mock.calls.length > 0);
  world.powerLoss(process);
  expect(listsIn((await recover(world, MEMBERS)).history.database).map(({ text }) => text)).toEqual([proposed?.text]);
});
