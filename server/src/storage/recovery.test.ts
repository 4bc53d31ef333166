import { gunzipSync, gzipSync } from 'node:zlib';
import { describe, expect, test } from 'vitest';
import { JuteWriter, OpCode, type TxnBody, toSessionId, toXid, toZxid, txn } from 'zookeeper-protocol-ts';
import { Database } from '../database.ts';
import type { Disk } from '../ports.ts';
import { adler32 } from './adler32.ts';
import { MemoryDisk } from './memory-disk.ts';
import { type RecoveryOptions, type RecoveryOutcome, recover } from './recovery.ts';
import { apply, contentsOf, createTxn, snapshotOf, variedDatabase } from './snapshot.fixture.ts';
import { StorageError } from './storage-error.ts';
import { logName, writeLogEntry, writeLogHeader } from './txn-log-format.ts';

type Files = (readonly [name: string, bytes: Uint8Array])[];

/** What happened to a database: its transactions, and snapshots of it on the way. */
class Story {
  readonly database = new Database();
  readonly files: Files = [];
  readonly #bodies: TxnBody[] = [];
  /** Of the tree after each `create`. */
  readonly digests: bigint[] = [];

  create(...paths: string[]): this {
    for (const path of paths) {
      // With the parent's version, a transaction can be applied twice.
      const body = { ...createTxn(path, Buffer.from(path)), parentCversion: this.digests.length + 1 };
      this.#bodies.push(body);
      apply(this.database, body);
      this.digests.push(this.database.tree.digest);
    }
    return this;
  }

  rewrite(path: string, data: Uint8Array, times: number): this {
    for (let version = 1; version <= times; version++) this.#bodies.push({ type: OpCode.setData, path, data, version });
    return this;
  }

  snapshot(): this {
    this.files.push(snapshotOf(this.database));
    return this;
  }

  /** The log of the transactions from one zxid to another. With the `version` of digests, it is like Apache's. */
  log(from: number, to: number, version?: number): this {
    const writer = new JuteWriter();
    writeLogHeader(writer);
    for (let zxid = from; zxid <= to; zxid++) {
      const body = this.#bodies[zxid - 1];
      if (body === undefined) throw new Error(`there is no transaction ${zxid}`);
      const record = new JuteWriter();
      txn.write(record, {
        header: {
          sessionId: toSessionId(7n),
          cxid: toXid(1),
          zxid: toZxid(BigInt(zxid)),
          time: 1_700_000_000_000 + zxid,
          type: body.type,
        },
        body,
        digest:
          version === undefined ? undefined : { version, treeDigest: BigInt.asIntN(64, this.digests[zxid - 1] ?? 0n) },
      });
      writeLogEntry(writer, record.take());
    }
    this.files.push([logName(toZxid(BigInt(from))), writer.take()]);
    return this;
  }
}

const diskOf = (files: Files, soon: (run: () => void) => void, operations: string[] = []): MemoryDisk =>
  new MemoryDisk({
    soon,
    files,
    onOperation: ({ kind, name }) => {
      operations.push(`${kind} ${name}`);
      return undefined;
    },
  });

function recoverFrom(files: Files, options: Partial<RecoveryOptions> & { snapshots?: Files } = {}) {
  const queue: (() => void)[] = [];
  const soon = (run: () => void) => void queue.push(run);
  const operations: string[] = [];
  const logDisk: Disk = diskOf(files, soon, operations);
  const snapshotDisk: Disk = options.snapshots === undefined ? logDisk : diskOf(options.snapshots, soon);
  const outcomes: RecoveryOutcome[] = [];
  recover({ logDisk, snapshotDisk, checkDigest: true, trustEmpty: false, ...options }, (outcome) =>
    outcomes.push(outcome),
  );
  while (queue.length > 0) queue.shift()?.();
  expect(outcomes).toHaveLength(1);
  return { outcome: outcomes[0] as RecoveryOutcome, logDisk, snapshotDisk, operations };
}

function recovered(files: Files, options: Partial<RecoveryOptions> & { snapshots?: Files } = {}) {
  const { outcome, ...rest } = recoverFrom(files, options);
  if ('error' in outcome) throw outcome.error;
  return { ...outcome, ...rest };
}

function refusal(files: Files, options: Partial<RecoveryOptions> & { snapshots?: Files } = {}): StorageError {
  const { outcome, operations } = recoverFrom(files, options);
  if (!('error' in outcome) || !(outcome.error instanceof StorageError)) throw new Error('it was recovered');
  expect(operations.filter((operation) => !operation.startsWith('open'))).toEqual([]);
  return outcome.error;
}

/** With one byte of its contents changed. */
const damaged = ([name, bytes]: Files[number]): Files[number] => {
  const copy = Uint8Array.from(bytes);
  copy[100] = (copy[100] ?? 0) ^ 1;
  return [name, copy];
};

/** The snapshot with another digest section, sealed again, so that only its meaning is wrong. */
function withDigest([name, bytes]: Files[number], { zxid, digest }: { zxid: bigint; digest: bigint }): Files[number] {
  const contents = Buffer.from(bytes.subarray(0, bytes.length - 54));
  const section = Buffer.alloc(20);
  section.writeBigInt64BE(zxid, 0);
  section.writeInt32BE(2, 8);
  section.writeBigInt64BE(digest, 12);
  const before = Buffer.concat([contents, section]);
  const seal = Buffer.from('0000000000000000000000012f', 'hex');
  seal.writeBigInt64BE(BigInt(adler32(before)), 0);
  return [name, Buffer.concat([before, seal])];
}

describe('recover', () => {
  test('gives an empty database for an empty folder, later than the call', () => {
    const { database, recovered: found } = recovered([]);
    expect(found).toMatchObject({ lastZxid: 0n, transactions: 0, snapshot: undefined });
    expect(contentsOf(database)).toEqual(contentsOf(new Database()));
  });

  test('takes the newest snapshot, and replays the log from there on', () => {
    const story = new Story().create('/a', '/b').snapshot().create('/c').snapshot().create('/d', '/e').log(1, 5);
    const { database, recovered: found } = recovered(story.files);
    expect(found).toMatchObject({ lastZxid: 5n, transactions: 2, snapshot: { name: 'snapshot.3' }, files: ['log.1'] });
    expect(contentsOf(database)).toEqual(contentsOf(story.database));
  });

  test('needs no log behind a snapshot', () => {
    const database = variedDatabase();
    const result = recovered([snapshotOf(database)]);
    expect(result.recovered).toMatchObject({ lastZxid: 9n, transactions: 0 });
    expect(contentsOf(result.database)).toEqual(contentsOf(database));
  });

  test('falls back to an older snapshot when the newest is damaged, and says so', () => {
    const story = new Story().create('/a').snapshot().create('/b').snapshot().create('/c').log(1, 3);
    const [older, newest, log] = story.files as [Files[number], Files[number], Files[number]];
    for (const broken of [damaged(newest), [newest[0], newest[1].subarray(0, 200)], [newest[0], new Uint8Array()]]) {
      const { database, recovered: found } = recovered([older, broken as Files[number], log]);
      expect(found).toMatchObject({ snapshot: { name: 'snapshot.1' }, unusableSnapshots: [{ file: 'snapshot.2' }] });
      expect(contentsOf(database)).toEqual(contentsOf(story.database));
    }
  });

  test('needs no snapshot when the logs have the history from transaction 1 on', () => {
    const story = new Story().create('/a', '/b').snapshot().log(1, 2);
    const [snapshot, log] = story.files as [Files[number], Files[number]];
    const { database, recovered: found } = recovered([damaged(snapshot), log]);
    expect(found).toMatchObject({ snapshot: undefined, unusableSnapshots: [{ file: 'snapshot.2' }], transactions: 2 });
    expect(contentsOf(database)).toEqual(contentsOf(story.database));
  });

  // Guards against ZOOKEEPER-2325: snapshots that cannot be used are taken for an empty folder.
  // Guards against ZOOKEEPER-3056: logs are accepted without their snapshot.
  test('refuses to take unreadable snapshots for an empty folder', () => {
    const story = new Story().create('/a', '/b').snapshot().create('/c').log(3, 3);
    const [snapshot, log] = story.files as [Files[number], Files[number]];
    expect(refusal([damaged(snapshot)])).toMatchObject({ code: 'SNAPSHOT_UNREADABLE', file: 'snapshot.2' });
    expect(refusal([damaged(snapshot), log])).toMatchObject({ code: 'SNAPSHOT_UNREADABLE', file: 'snapshot.2' });
    expect(refusal([damaged(snapshot), log], { trustEmpty: true })).toMatchObject({ code: 'SNAPSHOT_UNREADABLE' });
  });

  test('refuses logs without the snapshot that they go on from, unless it is told to trust them', () => {
    const { files } = new Story().create('/a', '/b', '/c').log(2, 3);
    expect(refusal(files)).toMatchObject({ code: 'SNAPSHOT_NEEDED', file: 'log.2' });
    expect(recovered(files, { trustEmpty: true }).recovered).toMatchObject({ transactions: 2, lastZxid: 3n });
  });

  test('refuses logs that start behind the only good snapshot', () => {
    const story = new Story().create('/a').snapshot().create('/b', '/c').snapshot().create('/d').log(4, 4);
    const [older, newest, log] = story.files as [Files[number], Files[number], Files[number]];
    expect(refusal([older, damaged(newest), log])).toMatchObject({ code: 'SNAPSHOT_UNREADABLE', file: 'snapshot.3' });
  });

  test('compares the tree with the digest, at the zxid that it is of', () => {
    const early = new Story().create('/a').snapshot();
    const story = new Story().create('/a', '/b');
    const { digest } = story.database.tree;
    const { files } = new Story().create('/a', '/b', '/c').log(1, 3);
    const fuzzy = withDigest(early.files[0] as Files[number], { zxid: 2n, digest });
    expect(recovered([fuzzy, ...files]).recovered).toMatchObject({ snapshot: { name: 'snapshot.1' }, transactions: 2 });

    const wrong = withDigest(early.files[0] as Files[number], { zxid: 2n, digest: digest + 1n });
    const { recovered: found } = recovered([wrong, ...files]);
    expect(found.snapshot).toBeUndefined();
    expect(found.unusableSnapshots[0]?.problem).toContain('digest');
    expect(recovered([wrong, ...files], { checkDigest: false }).recovered.snapshot).toBeDefined();
    expect(refusal([wrong, ...new Story().create('/a', '/b').log(2, 2).files])).toMatchObject({
      code: 'DIGEST_MISMATCH',
    });
  });

  describe('a snapshot that holds the transaction after its digest', () => {
    const story = () => new Story().create('/a', '/b', '/c', '/d');
    const DIGEST = { zxid: 2n, digest: story().digests[1] ?? 0n };
    const ahead = (name: string, third = '/c'): Files[number] =>
      withDigest([name, snapshotOf(new Story().create('/a', '/b', third).database)[1]], DIGEST);

    test.each(['snapshot.1', 'snapshot.2'])('opens as %s if the digest of that transaction fits', (name) => {
      for (const last of [3, 4]) {
        const { database, recovered: found } = recovered([ahead(name), ...story().log(2, last, 2).files]);
        expect(found).toMatchObject({ snapshot: { name }, unusableSnapshots: [], lastZxid: BigInt(last) });
        expect(database.tree.digest).toBe(story().digests[last - 1]);
      }
    });

    test.each<[string, Files]>([
      ['the tree does not fit that digest either', [ahead('snapshot.2', '/other'), ...story().log(2, 4, 2).files]],
      ['the log ends before that transaction', [ahead('snapshot.2'), ...story().log(2, 2, 2).files]],
      ['that transaction has no digest', [ahead('snapshot.2'), ...story().log(2, 4).files]],
      ['its digest has an unknown version', [ahead('snapshot.2'), ...story().log(2, 4, 3).files]],
    ])('is refused if %s', (_, files) => {
      expect(refusal(files)).toMatchObject({ code: 'DIGEST_MISMATCH', file: 'snapshot.2' });
    });
  });

  test('does not use a snapshot that may hold parts of transactions which the log has lost', () => {
    const early = new Story().create('/a').snapshot();
    const story = new Story().create('/a', '/b', '/c').log(1, 2);
    const fuzzy = withDigest(early.files[0] as Files[number], { zxid: 3n, digest: story.database.tree.digest });
    const { recovered: found } = recovered([fuzzy, ...story.files]);
    expect(found).toMatchObject({ snapshot: undefined, lastZxid: 2n });
    expect(found.unusableSnapshots[0]?.problem).toContain('the logs end at 0x2');
  });

  test('removes what an unfinished snapshot left, and makes the one that it uses durable', () => {
    const story = new Story().create('/a').snapshot().log(1, 1);
    const {
      recovered: found,
      logDisk,
      operations,
    } = recovered([...story.files, ['unfinished-snapshot.5', Buffer.from('ZKSN')]]);
    expect(found.unfinishedSnapshots).toEqual(['unfinished-snapshot.5']);
    expect(logDisk.list()).toEqual(['log.1', 'snapshot.1']);
    expect(operations).toContain('sync snapshot.1');
  });

  test('reads two folders, and refuses files that lie in the wrong one', () => {
    const story = new Story().create('/a').snapshot().create('/b').log(1, 2);
    const [snapshot, log] = story.files as [Files[number], Files[number]];
    const { database } = recovered([log], { snapshots: [snapshot] });
    expect(contentsOf(database)).toEqual(contentsOf(story.database));
    expect(refusal([log, snapshot], { snapshots: [] })).toMatchObject({ code: 'FOLDERS_MIXED' });
    expect(refusal([], { snapshots: [snapshot, log] })).toMatchObject({ code: 'FOLDERS_MIXED' });
  });
});

describe('a backup that is restored as a file', () => {
  const story = () => new Story().create('/a', '/b');
  const backup = (name: string, options: Parameters<typeof snapshotOf>[1] = {}): Files[number] => [
    name,
    snapshotOf(story().database, options)[1],
  ];
  const logOf = (from: number, to: number) => story().create('/c', '/d', '/e').log(from, to).files;
  const SNAPPY = { compressor: { kind: 'snappy' } } as const;
  const ALONE = 'To restore it as a backup, move all other files out of';

  test.each<[string, string, Parameters<typeof snapshotOf>[1]]>([
    ['snapshot.0', 'snapshot.2', {}],
    ['snapshot.1', 'snapshot.2', {}],
    ['snapshot.0', 'snapshot.2', { withDigest: false }],
    ['snapshot.0', 'snapshot.2', { withLastZxid: false }],
    ['snapshot.0', 'snapshot.2.snappy', SNAPPY],
    ['snapshot.2', 'snapshot.2.snappy', SNAPPY],
    ['snapshot.0.gz', 'snapshot.2', {}],
  ])('opens as %s, and becomes %s: %j', (name, proper, options) => {
    const { database, recovered: found, logDisk, operations } = recovered([backup(name, options)]);
    expect(contentsOf(database)).toEqual(contentsOf(story().database));
    expect(found).toMatchObject({ lastZxid: 2n, formerName: name, snapshot: { name: proper }, warnings: [] });
    expect(logDisk.list()).toEqual([proper]);
    expect(operations.findLast((each) => !each.startsWith('open'))).toMatch(/^syncDirectory/);
  });

  test('may be compressed with gzip', () => {
    const gzip = { compress: () => undefined, decompress: gunzipSync };
    const { logDisk } = recovered([['snapshot.0', gzipSync(backup('')[1])]], { gzip });
    expect(logDisk.list()).toEqual(['snapshot.2.gz']);
  });

  test.each<[string, bigint, string, Files]>([
    ['a higher name', 9n, 'counts as zxid 0x9 because of its name', [backup('snapshot.9')]],
    ['a higher name, and its own logs', 9n, 'counts as zxid 0x9', [backup('snapshot.9'), ...logOf(1, 2)]],
    [
      'no zxid in it',
      0n,
      'under the name snapshot.2',
      [backup('snapshot.0', { withDigest: false, withLastZxid: false })],
    ],
    [
      'another snapshot',
      1n,
      `snapshot.1 comes first`,
      [backup('snapshot.0'), ...new Story().create('/x').snapshot().files],
    ],
    ['no name of a snapshot', 0n, 'zkserver recover --from', [backup('backup'), ['currentEpoch', Buffer.from('0')]]],
  ])('with %s, the server starts at zxid %d and warns', (_, lastZxid, warning, files) => {
    expect(recovered(files).recovered).toMatchObject({ lastZxid, warnings: [expect.stringContaining(warning)] });
  });

  test.each<[string, string, Files]>([
    ['a higher name that hides a log', `rename it to snapshot.2. ${ALONE}`, [backup('snapshot.9'), ...logOf(1, 5)]],
    ['logs that begin later', ALONE, [backup('snapshot.0'), ...logOf(3, 5)]],
    [
      'parts of transactions',
      'rename it to snapshot.3 and set digest.enabled=false',
      [withDigest(backup('snapshot.0'), { zxid: 3n, digest: 1n })],
    ],
  ])('with %s, it is refused with the remedy', (_, remedy, files) => {
    expect(refusal(files).message).toContain(remedy);
  });

  test('beside all logs gives their data, and the log names the remedy', () => {
    const files = [backup('snapshot.0'), ...logOf(1, 5)];
    expect(recovered(files, { checkDigest: false }).recovered).toMatchObject({
      lastZxid: 5n,
      warnings: [expect.stringContaining(`the logs were applied to it. ${ALONE}`)],
    });
    const ofOthers = recovered([backup('snapshot.0'), ...new Story().create('/x', '/y', '/z').log(1, 3).files]);
    expect(ofOthers.database.tree.find('/a')).toBeUndefined();
    expect(ofOthers.recovered.unusableSnapshots[0]?.problem).toContain(ALONE);
  });

  test('that hides a part of a log is refused if no digest shows that the rest belongs to it', () => {
    expect(refusal([backup('snapshot.4'), ...logOf(1, 5)]).code).toBe('FOLDERS_MIXED');
  });
});

describe('Database', () => {
  test('deletes the ephemerals of sessions that there are not', () => {
    const database = variedDatabase();
    expect(database.deleteOrphans()).toEqual([]);
    const [sessionId] = database.sessions.keys();
    if (sessionId === undefined) throw new Error('there is no session');
    database.sessions.delete(sessionId);
    expect(database.deleteOrphans()).toEqual([sessionId]);
    expect(database.tree.find('/a/e')).toBeUndefined();
    database.tree.assertConsistent();
  });

  test('counts transactions that come with the digest of another tree', () => {
    const database = new Database();
    const digest = (treeDigest: bigint, version = 2) => ({ version, treeDigest });
    const error: TxnBody = { type: OpCode.error, err: -101 };
    const next = (given: { version: number; treeDigest: bigint } | undefined): void => {
      const zxid = toZxid(database.lastZxid + 1n);
      const header = { sessionId: toSessionId(1n), cxid: toXid(1), zxid, time: 1, type: error.type };
      database.apply({ header, body: error, digest: given });
    };
    next(digest(database.tree.digest));
    next(undefined);
    next(digest(5n, 1));
    expect(database.digestMismatches).toBe(0);
    next(digest(5n));
    expect(database.digestMismatches).toBe(1);
  });

  test('keeps the digest of each 128th zxid', () => {
    const database = new Database();
    for (let i = 1; i <= 300; i++) apply(database, createTxn(`/n${i}`));
    expect(database.digestLog.map(({ zxid }) => zxid)).toEqual([128n, 256n]);
  });
});

describe('the recent transactions of a recovery', () => {
  test('end with the last one, and take at most 32 MiB', () => {
    const { files } = new Story().create('/a').rewrite('/a', Buffer.alloc(1_000_000), 40).log(1, 41);
    const zxidsWith = (recentMax: number) => recovered(files, { recentMax }).recovered.recent.map(({ zxid }) => zxid);
    expect(zxidsWith(2)).toEqual([40n, 41n]);
    expect(zxidsWith(500)).toEqual(Array.from({ length: 33 }, (_, i) => BigInt(9 + i)));
  });
});
