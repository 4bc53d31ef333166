import { JuteWriter, QuorumPacketType, quorumPacket, type Zxid } from 'zookeeper-protocol-ts';
import { isError } from 'zookeeper-protocol-ts/internal';
import type { Database } from '../database.ts';
import { InvariantError } from '../invariant.ts';
import type { Clock, RunLog } from '../ports.ts';
import type { LogCursor, TxnLookup } from '../storage/log-cursor.ts';
import { snapshotContents } from '../storage/snapshot-contents.ts';
import type { LogPlace } from '../zab/contract.ts';
import { writeMessage } from '../zab/messages.ts';
import { SNAPSHOT_SIGNATURE } from './snapshot-stream.ts';

/** Encoded chunks of history for a learner. Calling `return` early releases their resources. */
export type Slices = Generator<Uint8Array, void, void>;

export interface HistoryFeedOptions {
  readonly database: Database;
  readonly cursor: LogCursor;
  /** The most bytes of log to send instead of a snapshot; undefined for none. Throws if the disk can't be read. */
  readonly logBytesMax: () => number | undefined;
  /** A log that contains a larger transaction is not sent. */
  readonly proposalBytesMax: number;
  readonly clock: Pick<Clock, 'soon'>;
  readonly runLog: RunLog;
  readonly onClosed: (feed: HistoryFeed) => void;
}

/**
 * Produces the leader's history for one learner: a snapshot, or log entries as proposals and commits. The learner's
 * stream takes a slice when it has room. The log is searched in small steps, so other work doesn't wait.
 */
export class HistoryFeed {
  readonly #options: HistoryFeedOptions;
  readonly #cursor: LogCursor;
  /** Undefined when nothing is under way. */
  #neededFrom: Zxid | undefined;
  /** The running log search. */
  #steps: Generator<number, unknown> | undefined;
  #isClosed = false;

  constructor(options: HistoryFeedOptions) {
    this.#options = options;
    this.#cursor = options.cursor;
  }

  /** The logs from here on may not be purged. */
  get neededFrom(): Zxid | undefined {
    return this.#neededFrom;
  }

  /**
   * Finds the last logged transaction at or before `zxid`. Then checks that the log is complete up to `upTo` and within
   * the size limit.
   * @param found called once, asynchronously, unless the feed is closed first
   */
  searchLog(zxid: Zxid, upTo: Zxid, found: (place: LogPlace | undefined) => void): void {
    const { logBytesMax, proposalBytesMax } = this.#options;
    this.#neededFrom = zxid;
    this.#run(search({ cursor: this.#cursor, zxid, upTo, logBytesMax, proposalBytesMax }), (place) => {
      this.#neededFrom = undefined;
      found(isError(place) ? undefined : place);
    });
  }

  /** @param found called once, asynchronously, unless the feed is closed first */
  lookUp(zxid: Zxid, found: (fingerprint: TxnLookup) => void): void {
    this.#run(this.#cursor.fingerprintOf(zxid), (fingerprint) => found(isError(fingerprint) ? 'unknown' : fingerprint));
  }

  /**
   * Produces the log from `after` (exclusive) to `upTo`. The slices throw if a part is missing.
   * @param ready called once, now or later, unless the feed is closed before
   */
  log(after: Zxid, upTo: Zxid, ready: (slices: Slices) => void): void {
    this.#neededFrom = after;
    const slices = this.#logSlices(upTo);
    if (this.#cursor.zxid === after) ready(slices);
    else this.#run(this.#cursor.moveTo(after), () => ready(slices));
  }

  /** Produces a snapshot of the database at the time of the call. */
  snapshot(): Slices {
    const { database } = this.#options;
    this.#neededFrom = database.lastZxid;
    const slices = this.#snapshotSlices(snapshotContents(database, SLICE_BYTES));
    // Enter the generator's `try`, so that `return` releases the contents.
    slices.next();
    return slices;
  }

  /** Calls `run` in a later turn, unless the feed is closed first. */
  later(run: () => void): void {
    this.#options.clock.soon(() => {
      if (!this.#isClosed) run();
    });
  }

  /** Stops the feed after the learner has disconnected. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#steps?.return(undefined);
    this.#options.onClosed(this);
  }

  *#snapshotSlices(contents: Slices): Slices {
    try {
      yield Buffer.alloc(0);
      yield* contents;
    } finally {
      contents.return();
    }
    const writer = new JuteWriter(64);
    writer.writeString(SNAPSHOT_SIGNATURE);
    yield writer.take();
    this.#neededFrom = undefined;
  }

  *#logSlices(upTo: Zxid): Slices {
    const writer = new JuteWriter(SLICE_BYTES);
    for (const { zxid, bytes } of this.#cursor.read(upTo)) {
      quorumPacket.write(writer, { type: QuorumPacketType.PROPOSAL, zxid, data: bytes, authinfo: null });
      writeMessage(writer, { kind: 'commit', zxid });
      this.#neededFrom = zxid;
      if (writer.length >= SLICE_BYTES) yield writer.take();
    }
    if (writer.length > 0) yield writer.take();
    this.#neededFrom = undefined;
  }

  /** Runs a log reader, one slice per turn. An error is passed to `done`, and means that the log is unusable. */
  #run<Result>(steps: Generator<number, Result>, done: (result: Result | Error) => void): void {
    this.#steps = steps;
    const { runLog } = this.#options;
    const goOn = (): void => {
      const result = advance(steps);
      if (result === undefined) return this.later(goOn);
      this.#steps = undefined;
      if (isError(result.value)) runLog.warn(`a learner can't be sent the log: ${result.value.message}`);
      done(result.value);
    };
    this.later(goOn);
  }
}

/** @returns the result, or the error that ended it; undefined: there is more to do */
function advance<Result>(steps: Generator<number, Result>): { readonly value: Result | Error } | undefined {
  try {
    for (let bytes = 0; bytes < SLICE_BYTES;) {
      const next = steps.next();
      if (next.done === true) return next;
      bytes += next.value;
    }
    return undefined;
  } catch (error) {
    if (!isError(error) || error instanceof InvariantError) throw error;
    return { value: error };
  }
}

interface Search {
  readonly cursor: LogCursor;
  readonly zxid: Zxid;
  readonly upTo: Zxid;
  readonly logBytesMax: HistoryFeedOptions['logBytesMax'];
  readonly proposalBytesMax: number;
}

/** Leaves the cursor at the position that it found. */
function* search({
  cursor,
  zxid,
  upTo,
  logBytesMax,
  proposalBytesMax,
}: Search): Generator<number, LogPlace | undefined> {
  const bytesMax = logBytesMax();
  if (bytesMax === undefined || !(yield* cursor.moveTo(zxid))) return undefined;
  let next: Zxid | undefined;
  let bytes = 0;
  for (const entry of cursor.copy().read(upTo)) {
    next ??= entry.zxid;
    bytes += entry.bytes.length;
    if (bytes > bytesMax || entry.bytes.length > proposalBytesMax) return undefined;
    yield entry.bytes.length;
  }
  const { zxid: last } = cursor;
  return last === undefined || next === undefined ? undefined : { last, next };
}

/** Bytes sent or searched per step: one or two milliseconds of work with small transactions. */
const SLICE_BYTES = 64 * 1024;
