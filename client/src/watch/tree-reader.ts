/**
 * Reads the znodes of one round of a tree view. Under a persistent watch, it lists only znodes that have children, and
 * joins small reads into a multiRead.
 *
 * What must always hold:
 * - Any znode may be large, also one that was small at its last read. Apache's server builds each reply whole, for each
 *   client, and large ones would exhaust its heap. So reads are joined only if the server obeys a limit for the reply, or
 *   the program has promised small values.
 * - What a batch does not answer is read alone.
 * - Few requests are under way, and a round that has brought many bytes leaves its other znodes unread. That bounds the
 *   memory of both sides.
 * - A round ends only when all its requests have. One that kept running could set a watch that is never removed.
 */
import { OpCode, type Stat } from 'zookeeper-protocol-ts';
import { NO_ROOM } from 'zookeeper-protocol-ts/internal';
import type { FrameLimits } from '../connection/frame-limits.ts';
import { hasCode, type NoAuthError } from '../errors/errors.ts';
import { isTransient } from '../errors/failure-table.ts';
import { LONGEST_REPLY_BYTES } from '../session/request/reply-reader.ts';
import { type MultiReadOperation, type MultiReadResult, REPLY_LIMIT } from '../zookeeper/multi.ts';
import { type ReadPass, readUnlessMissing } from './watch-view.ts';
import { toContent } from './write-mark.ts';

/** How many requests are under way at a time. A round has as many znodes, unless it follows a full one of small values. */
export const REQUESTS_MAX = 64;
const ROUND_ZNODES_MAX = 1024;
const ROUND_BYTES_MAX = 64 * 1024 * 1024;

/** Fewer reads are sent one by one. */
const JOINED_READS_MIN = 16;
const BATCH_READS_MAX = 32;
/** No more than a single read may bring. */
const BATCH_BYTES_MAX = 1024 * 1024;
/** For a path or a list. A longer one goes alone. */
const SHORT_BYTES = 4096;
/** A stat, and the header of a record. */
const ENVELOPE_BYTES = 100;
/** What the name of a child is expected to take. */
const NAME_BYTES = 64;
/** To ask whether the server obeys a limit. There is no such znode. */
const PROBE: readonly MultiReadOperation[] = [{ kind: 'getData', path: '/zookeeper/limits' }];

export interface ZnodeToRead {
  readonly path: string;
  /** Whether its children are wanted too. */
  readonly lists: boolean;
  /** Whether it may be read in a batch. */
  readonly joins: boolean;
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
  readonly joins: boolean;
  /** Receives undefined for a missing znode. */
  readonly onResult: (result: MultiReadResult | undefined) => void;
}

const MISSING: FoundZnode = { kind: 'missing' };
const NO_CHILDREN: readonly string[] = [];

const isBeyondLimit = (result: MultiReadResult | undefined): boolean =>
  result?.kind === 'error' && hasCode(result.error, 'MARSHALLING_ERROR');

export class TreeReader {
  readonly #root: string;
  readonly #hasSmallValues: boolean;
  readonly #batchReadsMax: number;
  readonly #batchBytesMax: number;
  /** Undefined until the present server was asked. */
  #obeysLimit: boolean | undefined;
  /** Among large values, a batch would only cost a round trip. */
  #expectsSmall = true;
  #roundZnodes = REQUESTS_MAX;

  constructor(
    root: string,
    { requestBytesMax, replyBytesMax }: Pick<FrameLimits, 'requestBytesMax' | 'replyBytesMax'>,
    hasSmallValues: boolean,
  ) {
    this.#root = root;
    this.#hasSmallValues = hasSmallValues;
    // The other half of a frame is for headers.
    const fitting = Math.floor(Math.min(requestBytesMax, replyBytesMax) / 2 / SHORT_BYTES);
    this.#batchReadsMax = Math.min(fitting, BATCH_READS_MAX);
    this.#batchBytesMax = Math.min(replyBytesMax, BATCH_BYTES_MAX) - this.#batchReadsMax * ENVELOPE_BYTES;
  }

  /** The next round may go to another server. */
  onContactLost(): void {
    this.#obeysLimit = undefined;
    this.#roundZnodes = REQUESTS_MAX;
  }

  /** How many znodes the next round may have. */
  get roundZnodes(): number {
    return this.#roundZnodes;
  }

  /**
   * Calls `onFound` at each znode's last reply, before any later event is delivered. It is not called for one that
   * is left unread.
   * @throws NoAuthError if the root is unreadable
   */
  async read<Wanted extends ZnodeToRead>(
    pass: ReadPass,
    znodes: readonly Wanted[],
    onFound: (znode: Wanted, found: FoundZnode) => void,
  ): Promise<void> {
    const lists: Read[] = [];
    let readBytes = 0;
    const toRead = (znode: Wanted): Read => {
      const { path } = znode;
      const joins = znode.joins && path.length <= SHORT_BYTES;
      const onResult: Read['onResult'] = (result) => {
        if (result?.kind !== 'getData') return onFound(znode, this.#toAbsent(path, result));
        const { data, stat } = result;
        readBytes += data.length;
        if (!znode.lists) return onFound(znode, { kind: 'there', data, stat, children: undefined });
        // Without a persistent watch, only the list's own watch reports a first child.
        if (stat.numChildren === 0 && pass.watcher === undefined)
          return onFound(znode, { kind: 'there', data, stat, children: NO_CHILDREN });
        const onList: Read['onResult'] = (list) => {
          if (list?.kind !== 'getChildren') return onFound(znode, this.#toAbsent(path, list));
          onFound(znode, { kind: 'there', data, stat, children: toContent(list.children) });
        };
        const isShort = stat.numChildren * NAME_BYTES <= SHORT_BYTES;
        lists.push({ kind: 'getChildren', path, joins: joins && isShort, onResult: onList });
      };
      return { kind: 'getData', path, joins: joins && this.#expectsSmall, onResult };
    };
    const calls = [this.#send(pass, znodes.map(toRead), () => readBytes > ROUND_BYTES_MAX)];
    if (this.#isWorthProbing(pass, znodes)) calls.push(this.#probe(pass));
    await allOf(calls);
    // Only a round that has spared the trip for its lists can pay for another try.
    const hasSpared = lists.length === 0 && znodes.some((znode) => znode.lists);
    const mayTry = this.#expectsSmall || hasSpared;
    const isSmall = readBytes <= this.#batchBytesMax * Math.ceil(znodes.length / REQUESTS_MAX);
    this.#expectsSmall = mayTry && isSmall;
    this.#roundZnodes = isSmall && znodes.length >= REQUESTS_MAX ? ROUND_ZNODES_MAX : REQUESTS_MAX;
    if (lists.length > 0) await this.#send(pass, lists);
  }

  #mayJoin({ zk, watcher }: ReadPass, count: number): boolean {
    return count >= JOINED_READS_MIN && this.#batchReadsMax > 1 && watcher === undefined && zk.offers(OpCode.multiRead);
  }

  #isWorthProbing(pass: ReadPass, znodes: readonly ZnodeToRead[]): boolean {
    // After a round that is not full, little is left to read.
    if (this.#obeysLimit !== undefined || this.#hasSmallValues || znodes.length < REQUESTS_MAX) return false;
    return this.#mayJoin(pass, znodes.filter(({ joins }) => joins).length);
  }

  async #probe(pass: ReadPass): Promise<void> {
    const results = await tryTogether(pass, PROBE, NO_ROOM);
    this.#obeysLimit = isBeyondLimit(results?.[0]);
  }

  /** Each reply makes room for the next request, so the server never waits for the client. */
  async #send(pass: ReadPass, reads: readonly Read[], isFull?: () => boolean): Promise<void> {
    const joinable = this.#hasSmallValues || this.#obeysLimit ? reads.filter(({ joins }) => joins) : [];
    const joined = this.#mayJoin(pass, joinable.length) ? joinable : [];
    const requests: (Read | Read[])[] = joined.length > 0 ? reads.filter(({ joins }) => !joins) : [...reads];
    for (let at = 0; at < joined.length; at += this.#batchReadsMax)
      requests.push(joined.slice(at, at + this.#batchReadsMax));
    const unanswered: Read[] = [];
    const sending = inTurns(requests, isFull, (each) =>
      Array.isArray(each) ? this.#readBatch(pass, each, unanswered) : this.#readAlone(pass, each),
    );
    // The server then works while the program handles the changes of the last round.
    if (joined.length > 0) pass.zk.sendNow();
    await sending;
    if (unanswered.length > 0) await inTurns(unanswered, isFull, (read) => this.#readAlone(pass, read));
  }

  async #readBatch(pass: ReadPass, reads: readonly Read[], unanswered: Read[]): Promise<void> {
    const results = await tryTogether(pass, reads, this.#batchBytesMax);
    for (const [index, read] of reads.entries()) {
      if (results === undefined || isBeyondLimit(results[index])) unanswered.push(read);
      else read.onResult(results[index]);
    }
  }

  async #readAlone(pass: ReadPass, { kind, path, onResult }: Read): Promise<void> {
    const { zk, watcher } = pass;
    try {
      if (kind === 'getChildren')
        return onResult({ kind, ...(await zk.getChildren(path, { watcher, replyBytesMax: LONGEST_REPLY_BYTES })) });
      // Only the root needs a watch for its creation. Other znodes are found through their parents.
      const read = () => zk.getData(path, { watcher });
      const found = await readUnlessMissing(pass, path, { read, awaitsCreation: path === this.#root });
      onResult(found && { kind, data: found.data, stat: found.stat });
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

/** Undefined if it is refused, or its reply is too long. An error that lasts comes again with a single read. */
async function tryTogether(
  { zk }: ReadPass,
  reads: readonly MultiReadOperation[],
  bytesMax: number,
): Promise<MultiReadResult[] | undefined> {
  try {
    return await zk.multiRead(reads, { [REPLY_LIMIT]: bytesMax });
  } catch (error) {
    if (isTransient(error)) throw error;
    return undefined;
  }
}

/** Sends the requests in their order, {@link REQUESTS_MAX} at a time. After a failure, or once `isFull`, it sends no more. */
function inTurns<T>(
  requests: readonly T[],
  isFull: (() => boolean) | undefined,
  send: (request: T) => Promise<void>,
): Promise<void> {
  let next = 0;
  const sendSome = async (): Promise<void> => {
    try {
      while (next < requests.length && !isFull?.()) await send(requests[next++] as T);
    } finally {
      next = requests.length;
    }
  };
  return allOf(requests.slice(0, REQUESTS_MAX).map(sendSome));
}

/** Waits for all, and then rejects with the first failure. */
async function allOf(calls: readonly Promise<void>[]): Promise<void> {
  for (const outcome of await Promise.allSettled(calls)) if (outcome.status === 'rejected') throw outcome.reason;
}
