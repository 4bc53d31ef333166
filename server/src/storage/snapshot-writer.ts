import { JuteWriter, type Zxid } from 'zookeeper-protocol-ts';
import type { Database } from '../database.ts';
import { assertNever } from '../invariant.ts';
import type { Disk, DiskFile, Done } from '../ports.ts';
import { DIGEST_VERSION } from '../tree/tree-digest.ts';
import { ADLER32_EMPTY, adler32 } from './adler32.ts';
import { createFile } from './background.ts';
import { compressSnappyChunk, SNAPPY_HEADER } from './compression/snappy.ts';
import { snapshotContents } from './snapshot-contents.ts';
import {
  SECTION_END,
  SNAPSHOT_DBID,
  SNAPSHOT_MAGIC,
  SNAPSHOT_VERSION,
  type SnapshotCompressor,
  snapshotName,
  unfinishedSnapshotName,
} from './snapshot-format.ts';

export interface SnapshotWriterOptions {
  readonly disk: Disk;
  readonly database: Database;
  readonly compressor: SnapshotCompressor;
  /** Write the section with the tree's digest (`digest.enabled`). */
  readonly withDigest: boolean;
  /** Write the section with the last zxid, of 3.9 and later (`serializeLastProcessedZxid.enabled`). */
  readonly withLastZxid: boolean;
  /** The size of one slice. Default: 128 KiB, which blocks the event loop for about half a millisecond. */
  readonly sliceBytes?: number;
}

const SLICE_BYTES_DEFAULT = 128 * 1024;

/**
 * The file is synced after this many bytes, because one sync of a whole large snapshot would stall the syncs of the
 * log. They count before compression: the small writes of compressed slices may not yield to the event loop.
 */
const UNSYNCED_BYTES_MAX = 4 * 1024 * 1024;

/**
 * Writes a snapshot of the database as it was when the writer was created, while transactions continue. It serializes a
 * slice only after the previous one is written. It needs memory for one slice and for znodes that change meanwhile.
 *
 * Invariants: the zxid is read before anything is serialized (SNAP-1). The file is renamed only when it is complete and
 * durable, and counts only when the rename is durable. A snapshot's name therefore never refers to a partial file.
 */
export class SnapshotWriter {
  readonly zxid: Zxid;
  readonly name: string;
  readonly #options: SnapshotWriterOptions;
  readonly #slices: Generator<Uint8Array, void, void>;
  #bytes = 0;
  #unsyncedBytes = 0;
  #abandoned = false;

  constructor(options: SnapshotWriterOptions) {
    this.#options = options;
    this.zxid = options.database.lastZxid;
    this.name = snapshotName(this.zxid, options.compressor.kind);
    this.#slices = snapshotSlices(options);
  }

  /** The bytes written to the file so far, after any compression. */
  get bytes(): number {
    return this.#bytes;
  }

  /**
   * @param done called once and asynchronously, with null when the snapshot is durable. On an error, the partial file
   *   is removed if possible.
   */
  write(done: Done): void {
    const { disk } = this.#options;
    const unfinished = unfinishedSnapshotName(this.zxid);
    const finish: Done = (error) => {
      this.#slices.return();
      if (error === null) return done(null);
      // If this removal fails, the next start removes the file.
      disk.remove(unfinished, () => done(error));
    };
    createFile(disk, unfinished, (outcome) =>
      'error' in outcome ? finish(outcome.error) : this.#writeTo(outcome.result, finish, done),
    );
  }

  #writeTo(file: DiskFile, finish: Done, done: Done): void {
    const { disk } = this.#options;
    const unfinished = unfinishedSnapshotName(this.zxid);
    const closed: Done = (error) => {
      file.close();
      finish(error);
    };
    const publish: Done = (error) => {
      file.close();
      if (error !== null) return finish(error);
      disk.rename(unfinished, this.name, (failure) => (failure === null ? disk.syncDirectory(done) : finish(failure)));
    };
    file.truncate(0, (error) =>
      error === null
        ? this.#writeNext(file, (failure) => (failure === null ? file.sync(publish) : closed(failure)))
        : closed(error),
    );
  }

  /** Stops writing at the next step: `done` of {@link write} is called with an error. */
  abandon(): void {
    this.#abandoned = true;
  }

  #writeNext(file: DiskFile, done: Done): void {
    if (this.#abandoned) return done(new Error(`${this.name} was given up: the server stops`));
    if (this.#unsyncedBytes >= UNSYNCED_BYTES_MAX) {
      this.#unsyncedBytes = 0;
      return file.sync((error) => (error === null ? this.#writeNext(file, done) : done(error)));
    }
    const slice = this.#slices.next();
    if (slice.done === true) return done(null);
    this.#unsyncedBytes += slice.value.length;
    const write = (bytes: Uint8Array): void => {
      file.write(this.#bytes, bytes, (error) => {
        if (error !== null) return done(error);
        this.#bytes += bytes.length;
        this.#writeNext(file, done);
      });
    };
    const { compressor } = this.#options;
    switch (compressor.kind) {
      case 'none':
        return write(slice.value);
      case 'snappy': {
        const chunk = compressSnappyChunk(slice.value);
        return write(this.#bytes === 0 ? Buffer.concat([SNAPPY_HEADER, chunk]) : chunk);
      }
      case 'gz':
        return compressor.gzip.compress(slice.value, (error, compressed) =>
          error === null ? write(compressed) : done(error),
        );
      default:
        return assertNever(compressor);
    }
  }
}

/**
 * The bytes of the file. This call fixes the state that the snapshot shows. Slices are produced on demand, and each may
 * reuse the memory of the last.
 */
export function snapshotSlices(
  options: Omit<SnapshotWriterOptions, 'disk' | 'compressor'>,
): Generator<Uint8Array, void, void> {
  const { database, withDigest, withLastZxid, sliceBytes = SLICE_BYTES_DEFAULT } = options;
  const { lastZxid } = database;
  const { digest } = database.tree;
  const contents = snapshotContents(database, sliceBytes, { reuseMemory: true });
  const writer = new JuteWriter(256);
  let checksum = ADLER32_EMPTY;
  const summed = (bytes: Uint8Array): Uint8Array => {
    checksum = adler32(bytes, checksum);
    return bytes;
  };

  function* sections(): Generator<Uint8Array, void, void> {
    try {
      yield Buffer.alloc(0);
      writer.writeInt(SNAPSHOT_MAGIC);
      writer.writeInt(SNAPSHOT_VERSION);
      writer.writeLong(SNAPSHOT_DBID);
      yield summed(writer.take());
      for (const slice of contents) yield summed(slice);
      yield* seal();
      if (withDigest) {
        writer.writeLong(lastZxid);
        writer.writeInt(DIGEST_VERSION);
        // Apache ZooKeeper has no digest yet when it writes an empty database for the first time.
        writer.writeLong(lastZxid === 0n ? 0n : BigInt.asIntN(64, digest));
        yield* seal();
      }
      if (withLastZxid) {
        writer.writeLong(lastZxid);
        yield* seal();
      }
      yield writer.take();
    } finally {
      contents.return();
    }
  }

  function* seal(): Generator<Uint8Array, void, void> {
    yield summed(writer.take());
    writer.writeLongFromNumber(checksum);
    writer.writeString(SECTION_END);
  }

  const started = sections();
  // Start the generator, so that `return` runs its `finally` block.
  started.next();
  return started;
}
