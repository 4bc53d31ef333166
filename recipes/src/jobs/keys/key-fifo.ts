/**
 * The FIFO of the jobs that share a key, as one transaction changes it.
 *
 *     keys/<key>              exists while a job holds the key; data: the number after that of the holder's link
 *     keys/<key>/<number>     sequential: a link, whose data is the ticket of a blocked job
 *     blocked/<n>/<ticket>    data: the hint, which is the number of its link, unless other jobs have joined just before
 *
 * What must always hold:
 * - One job holds the key: it waits, is delayed or runs. The others are blocked, so workers never see them.
 * - Only the transaction in which the holder lets go writes the key's znode. Others append, or delete their own link.
 * - The server numbers the links, so their order is that of the transactions.
 * - A link without its ticket is dead, and is skipped. A stored FIFO may hold such links, and lack hints.
 */
import type { TransactionOp } from 'zookeeper-client-ts';
import { counterAfter } from 'zookeeper-client-ts/internal';
import { RecipeStateError } from '../../lifecycle/recipe-state.ts';
import type { Reader } from '../../requests/reader.ts';
import { createOp, type JobLayout, writeOp } from '../store/layout.ts';
import { readTicket, type Ticket } from '../store/ticket.ts';
import { type KeyLink, KeyLinks } from './key-links.ts';
import { takeSuccessor } from './successors.ts';

/** What a FIFO needs of its transaction. */
export interface FifoScope {
  readonly reader: Reader;
  readonly ops: TransactionOp[];
  /** Creates the ticket of a job that holds its key, or has none. */
  place(layout: JobLayout, ticket: Ticket): unknown;
  /** {@link place} for a job that was blocked. */
  handOver(layout: JobLayout, ticket: Ticket): unknown;
  /** Runs a transaction of its own, which may be refused without harm. */
  tidy(ops: readonly TransactionOp[]): Promise<unknown>;
}

/** More dead links than this are deleted beforehand, so that the transaction stays small. */
const DEAD_LINKS_MAX = 16;

export class KeyFifo {
  /** The jobs that join, in their order. */
  readonly joining = new Set<Ticket>();
  /** The names of the blocked tickets that the transaction deletes. */
  readonly leaving = new Set<string>();
  /** Set if the holder lets go of the key: its ticket or claim, as the server has it before the transaction. */
  endingHolder: string | undefined;
  readonly #layout: JobLayout;
  readonly #path: string;

  constructor(layout: JobLayout, key: string) {
    this.#layout = layout;
    this.#path = layout.keyOf(key);
  }

  /** Adds the FIFO's operations. The server refuses them if the FIFO has changed in a way that matters. */
  async plan(scope: FifoScope): Promise<void> {
    const { ops, reader } = scope;
    const holder = this.endingHolder;
    if (this.joining.size + this.leaving.size === 0) {
      if (holder === undefined) return;
      const link = await takeSuccessor(this.#layout, this.#path, holder);
      const ticket = link && readTicket(link.ticketName);
      if (link !== undefined && ticket !== undefined) return await this.#giveKey(scope, link, ticket);
    }
    const [key, hints] = await Promise.all([reader.data(this.#path), this.#readHints(reader)]);
    if (key === undefined) return this.#join(scope, undefined);
    const links = new KeyLinks(reader, this.#path, key);
    const found = await Promise.all(hints.map(([name, hint]) => links.find(name, hint)));
    const unlinked = new Set(found.flatMap((link) => link?.path ?? []));
    for (const path of unlinked) ops.push({ kind: 'delete', path });
    if (holder === undefined || (await this.#passOn(scope, holder, links, unlinked))) {
      if (this.joining.size > 0 && (await links.isUsedUp())) throw usedUp(this.#path);
      return this.#join(scope, links);
    }
    // This is refused if another job has joined meanwhile.
    ops.push({ kind: 'delete', path: this.#path });
    this.#join(scope, undefined);
  }

  /** Those of the leaving tickets that have one. */
  async #readHints(reader: Reader): Promise<(readonly [ticketName: string, hint: number])[]> {
    const read = async (name: string) => {
      const ticket = readTicket(name);
      const text = ticket && (await reader.data(this.#layout.ticketOf('blocked', ticket)))?.data.toString();
      return text ? [[name, Number(text)] as const] : [];
    };
    return (await Promise.all([...this.leaving].map(read))).flat();
  }

  /** @param links undefined if nobody holds the key */
  #join(scope: FifoScope, links: KeyLinks | undefined): void {
    const { ops } = scope;
    let hint = links?.end;
    for (const ticket of this.joining) {
      if (hint === undefined) {
        ops.push(createOp(this.#path, '0'));
        scope.place(this.#layout, ticket);
        hint = 0;
      } else {
        const link = { path: `${this.#path}/`, mode: 'PERSISTENT_SEQUENTIAL', data: ticket.name } as const;
        ops.push({ kind: 'create', ...link, compressed: false });
        ops.push(createOp(this.#layout.ticketOf('blocked', ticket), String(hint)));
        hint = counterAfter(hint);
      }
    }
  }

  /** Gives the key to the first blocked job. False if there is none. */
  async #passOn(scope: FifoScope, holder: string, links: KeyLinks, unlinked: ReadonlySet<string>): Promise<boolean> {
    const { ops, reader } = scope;
    const dead: TransactionOp[] = [];
    let hasSuccessor = false;
    for await (const { link, ticket } of this.#withTickets(reader, links)) {
      if (unlinked.has(link.path)) continue;
      hasSuccessor = ticket !== undefined && !this.leaving.has(ticket.name);
      if (ticket !== undefined && hasSuccessor) {
        await this.#giveKey(scope, link, ticket);
        break;
      }
      // A ticket that this transaction deletes keeps its link if the transaction is refused.
      (ticket === undefined ? dead : ops).push({ kind: 'delete', path: link.path });
      if (dead.length > DEAD_LINKS_MAX) await scope.tidy([{ kind: 'check', path: holder }, ...dead.splice(0)]);
    }
    for (const unlink of dead) ops.push(unlink);
    return hasSuccessor;
  }

  async #giveKey(scope: FifoScope, { path, number }: KeyLink, ticket: Ticket): Promise<void> {
    const { ops } = scope;
    ops.push({ kind: 'delete', path }, writeOp(this.#path, String(counterAfter(number))));
    ops.push({ kind: 'delete', path: this.#layout.ticketOf('blocked', ticket) });
    await scope.handOver(this.#layout, ticket);
  }

  /** Yields the links in order. A dead one has no ticket. */
  async *#withTickets(reader: Reader, links: KeyLinks): AsyncGenerator<{ link: KeyLink; ticket: Ticket | undefined }> {
    const read = async (link: KeyLink) => {
      const ticket = readTicket(link.ticketName);
      const isAlive = ticket !== undefined && (await reader.has(this.#layout.ticketOf('blocked', ticket)));
      return { link, ticket: isAlive ? ticket : undefined };
    };
    for await (const some of links.inOrder()) yield* await Promise.all(some.map(read));
  }
}

const usedUp = (path: string): RecipeStateError =>
  new RecipeStateError(`the servers have no more numbers for the jobs of ${path}: add again when those have ended`, {
    path,
  });
