/**
 * Reads the links of a key's FIFO (`key-fifo.ts`). Their numbers are guessed, because a list grows with the FIFO.
 *
 * What must always hold: a number below the server's counter that has no link will never have one. So reads that are
 * made one after the other miss no earlier link.
 */
import type { ZnodeData } from 'zookeeper-client-ts';
import { counterAfter, sequenceSuffix, stepsBetween } from 'zookeeper-client-ts/internal';
import { isAtEnd, isLate } from '../../ownership/stopped-counter.ts';
import type { Reader } from '../../requests/reader.ts';

export interface KeyLink {
  readonly path: string;
  readonly number: number;
  /** The name of a blocked ticket. */
  readonly ticketName: string;
}

const READS_AT_ONCE_MAX = 128;
/** A list of so many names costs about as much as one read. */
const NAMES_PER_READ = 4;
/** So many jobs may join a FIFO between a producer's read and its write. Beyond that, a link can't be found by its hint. */
const JOINED_MEANWHILE_MAX = 1_024;
const HALF_RANGE = 2 ** 31;

/** A FIFO as the key's znode has shown it. */
export class KeyLinks {
  /** No link has an earlier number. */
  readonly next: number;
  readonly length: number;
  /** The number that the server gives to the next link. */
  readonly end: number;
  readonly #reader: Reader;
  readonly #path: string;

  constructor(reader: Reader, path: string, { data, stat }: ZnodeData) {
    this.#reader = reader;
    this.#path = path;
    // The znode may hold 2147483648.
    this.next = counterAfter(Number(data.toString()), 0);
    this.length = stat.numChildren;
    // The cversion counts creates and deletes, so it lacks the highest bit of the creates.
    const creates = counterAfter(stat.cversion, stat.numChildren) >>> 1;
    this.end = counterAfter(this.next, stepsBetween(this.next, creates) % HALF_RANGE);
  }

  /**
   * Apache's counter stays at 2147483647, although the transaction that gets there goes on with negative numbers. Later
   * links would then have no order. The counter starts anew with the key's znode, when the FIFO is empty.
   */
  async isUsedUp(): Promise<boolean> {
    if (this.end !== HALF_RANGE - 1) return this.end === -1 && this.next < -HALF_RANGE / 2;
    // A counter that wraps stands here too, but has not given this number yet.
    if (!(await this.#reader.children(this.#path)).some((name) => isLate(Number(name)))) return false;
    // Unless another job has joined since the first read. Such a counter has moved on then.
    return isAtEnd((await this.#reader.data(this.#path))?.stat);
  }

  /** Yields the links in order, a few at a time. Jobs that have left leave gaps. It lists if a gap costs more than that. */
  async *inOrder(): AsyncGenerator<KeyLink[]> {
    const { next, length } = this;
    const seen = new Set<number>();
    const span = stepsBetween(next, this.end);
    const isWorthIt = (at: number) => at < span && seen.size < length && at - seen.size <= length / NAMES_PER_READ;
    for await (const links of this.#readAll((at) => (isWorthIt(at) ? counterAfter(next, at) : undefined))) {
      for (const { number } of links) seen.add(number);
      yield links;
    }
    if (seen.size >= length) return;
    const numbers = (await this.#reader.children(this.#path)).map(Number).filter((number) => !seen.has(number));
    numbers.sort((a, b) => stepsBetween(next, a) - stepsBetween(next, b));
    yield* this.#readAll((at) => numbers[at]);
  }

  /** @param hint what {@link end} was when the job was about to join */
  async find(ticketName: string, hint: number): Promise<KeyLink | undefined> {
    // A hint beyond the end is that of an earlier FIFO of this key, which has ended just before the job joined.
    const first = stepsBetween(hint, this.end) % HALF_RANGE < HALF_RANGE / 2 ? hint : this.next;
    const joinedMeanwhile = Math.min(stepsBetween(first, this.end) % HALF_RANGE, JOINED_MEANWHILE_MAX);
    // The highest bit is wrong if 2^31 jobs have joined and left under one holder.
    const guess = (at: number) =>
      at >> 1 <= joinedMeanwhile ? counterAfter(first, (at >> 1) + (at % 2) * HALF_RANGE) : undefined;
    for await (const links of this.#readAll(guess)) {
      const link = links.find((each) => each.ticketName === ticketName);
      if (link !== undefined) return link;
    }
    return undefined;
  }

  /** The first read is usually the last. The more are needed, the more it makes at once. */
  async *#readAll(numberAt: (at: number) => number | undefined): AsyncGenerator<KeyLink[]> {
    for (
      let at = 0, count = 1;
      numberAt(at) !== undefined;
      at += count, count = Math.min(count * 8, READS_AT_ONCE_MAX)
    ) {
      const numbers = Array.from({ length: count }, (_, index) => numberAt(at + index) ?? []).flat();
      const links = await Promise.all(numbers.map((number) => readLink(this.#reader, this.#path, number)));
      yield links.filter((link) => link !== undefined);
    }
  }
}

export async function readLink(reader: Reader, keyPath: string, number: number): Promise<KeyLink | undefined> {
  const path = `${keyPath}/${sequenceSuffix(number)}`;
  const link = await reader.data(path);
  return link && { path, number, ticketName: link.data.toString() };
}
