/**
 * The line of the jobs that share a key, as one transaction changes it.
 *
 *     keys/<key>              exists while a job holds the key; data: the number of the next link
 *     keys/<key>/<number>     sequential: a link, whose data is the ticket of a blocked job
 *
 * What must always hold:
 * - One job holds the key: it waits, is delayed or runs. The others are blocked, so workers never see them.
 * - Only the transaction that ends the holder's turn deletes links, or writes the key's znode. Others only append.
 * - The server numbers the links, so their order is that of the transactions. The next link is found without a list.
 * - A blocked job that is removed leaves its link behind. A link without its ticket is dead, and is skipped.
 */
import { nameOf, type TransactionOp } from 'zookeeper-client-ts';
import { sequenceSuffix } from 'zookeeper-client-ts/internal';
import { createOp, type JobLayout, writeOp } from './layout.ts';
import type { Reader } from './reader.ts';
import { readTicket, type Ticket } from './ticket.ts';

/** What a line needs of its transaction. */
export interface LineScope {
  readonly reader: Reader;
  readonly ops: TransactionOp[];
  /** Creates the ticket of a job that holds its key, or has none. */
  place(layout: JobLayout, ticket: Ticket): unknown;
  /** Runs a transaction of its own, which may be refused without harm. */
  tidy(ops: readonly TransactionOp[]): Promise<unknown>;
}

interface Link {
  readonly path: string;
  /** Undefined if the link is dead. */
  readonly ticket: Ticket | undefined;
}

/** More dead links than this are deleted beforehand, so that the transaction stays small. */
const DEAD_LINKS_MAX = 16;
const LINKS_READ_MAX = 128;

export class KeyLine {
  /** The jobs that join, in their order. */
  readonly joining = new Set<Ticket>();
  /** The names of the blocked tickets that the transaction deletes. */
  readonly leaving = new Set<string>();
  /** Set if the holder's turn ends: its ticket or claim, as the server has it before the transaction. */
  endingHolder: string | undefined;
  readonly #layout: JobLayout;
  readonly #path: string;

  constructor(layout: JobLayout, key: string) {
    this.#layout = layout;
    this.#path = layout.keyOf(key);
  }

  /** Adds the line's operations. The server refuses them if the line has changed in a way that matters. */
  async plan(scope: LineScope): Promise<void> {
    if (this.endingHolder === undefined && this.joining.size === 0) return;
    const { ops, reader } = scope;
    const key = await reader.data(this.#path);
    let isHeld = key !== undefined;
    if (key !== undefined && this.endingHolder !== undefined) {
      const line = { next: Number(key.data.toString()), length: key.stat.numChildren };
      isHeld = await this.#passOn(scope, this.endingHolder, line);
      // This is refused if another job has joined meanwhile.
      if (!isHeld) ops.push({ kind: 'delete', path: this.#path });
    }
    for (const ticket of this.joining) {
      if (isHeld) {
        const link = { path: `${this.#path}/`, mode: 'PERSISTENT_SEQUENTIAL', data: ticket.name } as const;
        ops.push({ kind: 'create', ...link, compressed: false }, createOp(this.#layout.ticketOf('blocked', ticket)));
      } else {
        ops.push(createOp(this.#path, '0'));
        scope.place(this.#layout, ticket);
      }
      isHeld = true;
    }
  }

  /** Gives the key to the first blocked job. False if there is none. */
  async #passOn(scope: LineScope, holder: string, line: { next: number; length: number }): Promise<boolean> {
    const { ops } = scope;
    const dead: TransactionOp[] = [];
    let hasSuccessor = false;
    for await (const { path, ticket } of this.#links(scope.reader, line)) {
      const unlink: TransactionOp = { kind: 'delete', path };
      // A ticket that this transaction deletes keeps its link if the transaction is refused.
      (ticket === undefined ? dead : ops).push(unlink);
      if (dead.length > DEAD_LINKS_MAX) await scope.tidy([{ kind: 'check', path: holder }, ...dead.splice(0)]);
      if (ticket === undefined || this.leaving.has(ticket.name)) continue;
      ops.push(writeOp(this.#path, String(Number(nameOf(path)) + 1)));
      ops.push({ kind: 'delete', path: this.#layout.ticketOf('blocked', ticket) });
      scope.place(this.#layout, ticket);
      hasSuccessor = true;
      break;
    }
    for (const unlink of dead) ops.push(unlink);
    return hasSuccessor;
  }

  /** Yields the links in order. It guesses their names, and lists them only if a guess was wrong. */
  async *#links(reader: Reader, { next, length }: { next: number; length: number }): AsyncGenerator<Link> {
    const seen = new Set<string>();
    const guess = (at: number) => (at < length ? sequenceSuffix(next + at) : undefined);
    for await (const link of this.#readAll(reader, guess)) {
      if (link === undefined) break;
      seen.add(nameOf(link.path));
      yield link;
    }
    if (seen.size === length) return;
    const names = (await reader.children(this.#path)).filter((name) => !seen.has(name)).sort();
    for await (const link of this.#readAll(reader, (at) => names[at])) if (link !== undefined) yield link;
  }

  /** The first link is usually alive. The more of them are dead, the more it reads at once. */
  async *#readAll(reader: Reader, nameAt: (at: number) => string | undefined): AsyncGenerator<Link | undefined> {
    for (let at = 0, count = 1; nameAt(at) !== undefined; at += count, count = Math.min(count * 4, LINKS_READ_MAX)) {
      const names = Array.from({ length: count }, (_, index) => nameAt(at + index)).filter((name) => name);
      yield* await Promise.all(names.map((name) => this.#read(reader, `${this.#path}/${name}`)));
    }
  }

  async #read(reader: Reader, path: string): Promise<Link | undefined> {
    const link = await reader.data(path);
    if (link === undefined) return undefined;
    const ticket = readTicket(link.data.toString());
    const isAlive = ticket !== undefined && (await reader.has(this.#layout.ticketOf('blocked', ticket)));
    return { path, ticket: isAlive ? ticket : undefined };
  }
}
