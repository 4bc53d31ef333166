/**
 * Reads the znodes of one round of a tree view. Under a persistent watch, it lists only znodes that have children, and
 * joins small reads into a multiRead.
 *
 * What must always hold:
 * - A znode may be large, so reads are joined only where a size is known: the znode's own, or that of its siblings.
 * - A wrong size costs only that request. Its reply is refused or skipped, and its znodes are read one by one.
 * - A round ends only when all its requests have. One that kept running could set a watch that is never removed.
 */
import { OpCode, type Stat } from 'zookeeper-protocol-ts';
import type { FrameLimits } from '../connection/frame-limits.ts';
import { hasCode, type NoAuthError } from '../errors.ts';
import { isTransient } from '../failure-table.ts';
import { LONGEST_REPLY_BYTES } from '../session/request/reply-reader.ts';
import { type MultiReadOperation, type MultiReadResult, REPLY_LIMIT } from '../zookeeper/multi.ts';
import { type ReadPass, readUnlessMissing } from './watch-view.ts';
import { toContent } from './write-mark.ts';

/** How many znodes are under way at a time. */
export const ROUND_ZNODES_MAX = 64;

/** Apache's server builds a reply whole, also if every size was wrong. A round with fewer znodes is read one by one. */
const BATCH_READS_MAX = 16;
/** The share of the longest reply that a batch is expected to fill. */
const BATCH_SHARE = 1 / 4;
/** A stat, and the header of a record. */
const ENVELOPE_BYTES = 100;
/** What the name of a child is expected to take. */
const NAME_BYTES = 64;
/** To ask for the size of fewer siblings would save no request. */
const SIBLINGS_MIN = 3;

export interface WantedZnode {
  readonly path: string;
  readonly parent: string;
  /** Whether its children are wanted too. */
  readonly lists: boolean;
  /** The size of its data, unless it is new or an event has changed it. */
  readonly dataBytes: number | undefined;
}

export type FoundZnode =
  | { readonly kind: 'missing' }
  | { readonly kind: 'refused'; readonly error: NoAuthError }
  | {
      readonly kind: 'there';
      readonly data: Buffer;
      readonly stat: Stat;
      /** The sorted names of the children, if they were wanted. */
      readonly children: readonly string[] | undefined;
    };

interface Read extends MultiReadOperation {
  /** About how long its data or its list is. Infinity if that is unknown. */
  readonly bytes: number;
  /** Receives undefined for a missing znode. */
  readonly onResult: (result: MultiReadResult | undefined) => void;
}

const MISSING: FoundZnode = { kind: 'missing' };
const NO_CHILDREN: readonly string[] = [];

export class TreeReader {
  readonly #root: string;
  readonly #replyBytesMax: number;
  readonly #batchBytesMax: number;
  /** Parent → the largest data among its children of the last round. Siblings are read one after the other. */
  #largest = new Map<string, number>();

  constructor(
    root: string,
    { requestBytesMax, replyBytesMax }: Pick<FrameLimits, 'requestBytesMax' | 'replyBytesMax'>,
  ) {
    this.#root = root;
    this.#replyBytesMax = replyBytesMax;
    this.#batchBytesMax = BATCH_SHARE * Math.min(requestBytesMax, replyBytesMax);
  }

  /**
   * Calls `onFound` at each znode's last reply, before any later event is delivered.
   * @throws NoAuthError if the root is unreadable
   */
  async read<Wanted extends WantedZnode>(
    pass: ReadPass,
    znodes: readonly Wanted[],
    onFound: (znode: Wanted, found: FoundZnode) => void,
  ): Promise<void> {
    const joins = pass.watcher === undefined && znodes.length >= BATCH_READS_MAX && pass.zk.offers(OpCode.multiRead);
    // Only a full round is worth the round trip.
    if (joins && znodes.length === ROUND_ZNODES_MAX) await this.#askForSizes(pass, znodes);
    const largest = new Map<string, number>();
    const lists: Read[] = [];
    const toRead = (znode: Wanted): Read => {
      const { path, parent } = znode;
      const onResult: Read['onResult'] = (result) => {
        if (result?.kind !== 'getData') return onFound(znode, this.#toAbsent(path, result));
        const { data, stat } = result;
        largest.set(parent, Math.max(largest.get(parent) ?? 0, data.length));
        if (!znode.lists) return onFound(znode, { kind: 'there', data, stat, children: undefined });
        // Without a persistent watch, only the list's own watch reports a first child.
        if (stat.numChildren === 0 && pass.watcher === undefined)
          return onFound(znode, { kind: 'there', data, stat, children: NO_CHILDREN });
        const onList: Read['onResult'] = (list) => {
          if (list?.kind !== 'getChildren') return onFound(znode, this.#toAbsent(path, list));
          onFound(znode, { kind: 'there', data, stat, children: toContent(list.children) });
        };
        lists.push({ kind: 'getChildren', path, bytes: stat.numChildren * NAME_BYTES, onResult: onList });
      };
      return { kind: 'getData', path, bytes: znode.dataBytes ?? this.#largest.get(parent) ?? Infinity, onResult };
    };
    const send = (reads: readonly Read[]) => (joins ? this.#readJoined(pass, reads) : this.#readEach(pass, reads));
    await send(znodes.map(toRead));
    this.#largest = largest;
    if (lists.length > 0) await send(lists);
  }

  /** Learns the size of one child of each parent that the last round did not meet. */
  async #askForSizes({ zk }: ReadPass, znodes: readonly WantedZnode[]): Promise<void> {
    const unknown = new Map<string, { readonly path: string; readonly count: number }>();
    for (const { path, parent, dataBytes } of znodes) {
      if (dataBytes === undefined && !this.#largest.has(parent))
        unknown.set(parent, { path, count: (unknown.get(parent)?.count ?? 0) + 1 });
    }
    const ask = async (parent: string, path: string): Promise<void> => {
      try {
        const stat = await zk.exists(path);
        if (stat !== undefined) this.#largest.set(parent, stat.dataLength);
      } catch (error) {
        if (!hasCode(error, 'NO_AUTH')) throw error;
      }
    };
    const asked = [...unknown].filter(([, { count }]) => count >= SIBLINGS_MIN);
    await allOf(asked.map(([parent, { path }]) => ask(parent, path)));
  }

  #readJoined(pass: ReadPass, reads: readonly Read[]): Promise<void> {
    const batches = this.#toBatches(reads).map((batch) => this.#readBatch(pass, batch));
    // The server then works while the program handles the changes of the last round.
    pass.zk.sendNow();
    return allOf(batches);
  }

  /** A read that exceeds a batch goes alone. */
  #toBatches(reads: readonly Read[]): Read[][] {
    const batches: Read[][] = [];
    let batch: Read[] = [];
    let room = 0;
    for (const read of reads) {
      const bytes = ENVELOPE_BYTES + read.path.length + read.bytes;
      if (bytes > room || batch.length === BATCH_READS_MAX) {
        batch = [];
        batches.push(batch);
        room = this.#batchBytesMax;
      }
      batch.push(read);
      room -= bytes;
    }
    return batches;
  }

  async #readBatch(pass: ReadPass, reads: readonly Read[]): Promise<void> {
    if (reads.length === 1) return this.#readEach(pass, reads);
    let results: readonly MultiReadResult[];
    try {
      results = await pass.zk.multiRead(reads, { [REPLY_LIMIT]: this.#replyBytesMax });
    } catch (error) {
      if (isTransient(error)) throw error;
      // An error that lasts comes again, and then names its znode.
      return this.#readEach(pass, reads);
    }
    for (const [index, read] of reads.entries()) read.onResult(results[index]);
  }

  #readEach(pass: ReadPass, reads: readonly Read[]): Promise<void> {
    return allOf(reads.map((read) => this.#readOne(pass, read)));
  }

  async #readOne(pass: ReadPass, { kind, path, onResult }: Read): Promise<void> {
    const { zk, watcher } = pass;
    try {
      if (kind === 'getChildren')
        return onResult({ kind, ...(await zk.getChildren(path, { watcher, replyBytesMax: LONGEST_REPLY_BYTES })) });
      // Only the root needs a watch for its creation. Other znodes are found through their parents.
      const read = () => zk.getData(path, { watcher });
      const found = await readUnlessMissing(pass, path, { read, awaitsCreation: path === this.#root });
      onResult(found && { kind, ...found });
    } catch (error) {
      if (!hasCode(error, 'NO_NODE', 'NO_AUTH')) throw error;
      onResult({ kind: 'error', error });
    }
  }

  #toAbsent(path: string, result: MultiReadResult | undefined): FoundZnode {
    if (result?.kind !== 'error' || hasCode(result.error, 'NO_NODE')) return MISSING;
    const { error } = result;
    if (hasCode<NoAuthError>(error, 'NO_AUTH') && path !== this.#root) return { kind: 'refused', error };
    throw error;
  }
}

/** Waits for all, and then rejects with the first failure. */
async function allOf(calls: readonly Promise<void>[]): Promise<void> {
  for (const outcome of await Promise.allSettled(calls)) if (outcome.status === 'rejected') throw outcome.reason;
}
