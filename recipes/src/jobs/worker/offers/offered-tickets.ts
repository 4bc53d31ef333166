/**
 * The tickets that the server offers to one worker, on one connection. The worker follows no partition, and need not know
 * the other workers.
 *
 * What must always hold: a worker with room and no ticket has a wish standing. An offer that it asked for and can't use is
 * handed back, so that no idle worker waits for it.
 */

import type { Clock } from 'zookeeper-client-ts';
import { type Asker, ChurnMap, type Notice, OFFERS_MAX } from 'zookeeper-client-ts/internal';
import { pause } from '../../../waiting/pause.ts';
import { type Next, SLEEP } from '../../../waiting/recipe-loop.ts';
import { readTicket } from '../../store/ticket.ts';
import type { Picked, PickedFolder, TicketSource } from '../ticket-source.ts';

export interface OffersScope {
  readonly clock: Clock;
  /** The parent of the partitions. */
  readonly path: string;
  readonly concurrency: number;
  readonly time: { readonly roundTripMs: number };
  readonly openAsker: (onNotice: (notice: Notice | undefined) => void) => Asker | undefined;
  /** {@link OfferedTickets.next} may have a ticket. */
  readonly onTicket: () => void;
  /** No more will come. `refused` also stands for a name that is no ticket, which the server would offer for ever. */
  readonly onEnd: (why: 'disconnected' | 'refused') => void;
}

interface Offer extends Picked {
  readonly number: number;
}

/** The worker asks for as many spares as it has lately started jobs in this time. Beside long jobs, they would only wait. */
const PACE_MS = 200;
/** An offer that is not picked in this time is handed back. */
const UNUSED_MS = 5;

export class OfferedTickets implements TicketSource {
  readonly #scope: OffersScope;
  /** Undefined once it is closed. */
  #asker: Asker | undefined;
  /** By number. Those that are not gone, picked ones included. */
  readonly #offers = new ChurnMap<number, Offer>();
  /** Sorted by name. */
  #unpicked: Offer[] = [];
  #received = 0;
  #wish = { upTo: 0, hasLapsed: false };
  /** What the worker has found no ticket for. */
  #room = 0;
  /** When the last tickets were picked, by the monotonic clock. */
  readonly #pickedAt: number[] = [];
  #isUpdateDue = false;
  /** Present during the pause before offers are handed back. */
  #handingBack: AbortController | undefined;

  constructor(scope: OffersScope) {
    this.#scope = scope;
    this.#asker = scope.openAsker((notice) => this.#onNotice(notice));
  }

  get isClosed(): boolean {
    return this.#asker === undefined;
  }

  get backlog(): number {
    return this.#unpicked.length + 1;
  }

  next(room: number): Picked | Next<never> {
    const { clock, concurrency } = this.#scope;
    const offer = this.#unpicked.shift();
    this.#room = offer === undefined ? room : 0;
    if (offer === undefined) this.#updateSoon();
    else if (this.#pickedAt.push(clock.now()) > Math.min(concurrency, OFFERS_MAX / 2)) this.#pickedAt.shift();
    return offer ?? SLEEP;
  }

  holdBack(picked: Picked): void {
    picked.folder.putBack(picked);
  }

  /** Hands all offers back. */
  close(): void {
    this.#asker?.close();
    this.#asker = undefined;
    this.#unpicked = [];
    this.#handingBack?.abort();
  }

  #onNotice(notice: Notice | undefined): void {
    if (this.isClosed) return;
    if (notice === undefined) return this.#end('disconnected');
    if (notice.status === 'refused') return this.#end('refused');
    for (const path of notice.offers) {
      const [folder = '', name = ''] = path.split('/');
      if (readTicket(name) === undefined) return this.#end('refused');
      const offer = { folder: this.#folderAt(folder), name, isGone: false, number: this.#received++ };
      this.#offers.set(offer.number, offer);
      this.#unpicked.push(offer);
    }
    for (const number of notice.gone) {
      const offer = this.#offers.get(number);
      if (offer !== undefined) offer.isGone = true;
      this.#offers.delete(number);
    }
    this.#wish.hasLapsed ||= notice.status === 'lapsed';
    this.#onUnpickedChange();
    this.#scope.onTicket();
  }

  #end(why: 'disconnected' | 'refused'): void {
    this.close();
    this.#scope.onEnd(why);
  }

  #onUnpickedChange(): void {
    this.#unpicked = this.#unpicked.filter(({ isGone }) => !isGone).sort((a, b) => (a.name < b.name ? -1 : 1));
    this.#room = 0;
    if (this.#firstUnused < this.#wish.upTo) this.#updateSoon();
  }

  get #firstUnused(): number {
    return this.#unpicked.reduce((first, { number }) => Math.min(first, number), Number.POSITIVE_INFINITY);
  }

  /** The wishes of one turn become one, which shares the write of the transaction that has made the room. */
  #updateSoon(): void {
    if (!this.#isUpdateDue) this.#scope.clock.soon(this.#update);
    this.#isUpdateDue = true;
  }

  readonly #update = (): void => {
    const { clock, time } = this.#scope;
    this.#isUpdateDue = false;
    const upTo = this.#received + this.#room;
    if (this.#room > 0 && (upTo > this.#wish.upTo || this.#wish.hasLapsed)) {
      const since = clock.now() - PACE_MS - 2 * time.roundTripMs;
      this.#send(upTo, this.#pickedAt.filter((at) => at >= since).length);
    } else if (this.#firstUnused < this.#wish.upTo && this.#handingBack === undefined) void this.#handBack();
  };

  async #handBack(): Promise<void> {
    this.#handingBack = new AbortController();
    await pause(this.#scope.clock, UNUSED_MS, this.#handingBack.signal);
    this.#handingBack = undefined;
    if (this.#firstUnused < this.#wish.upTo) this.#send(this.#firstUnused, 0);
  }

  #send(upTo: number, spares: number): void {
    this.#wish = { upTo, hasLapsed: false };
    this.#asker?.wish(upTo, spares);
  }

  #folderAt(name: string): PickedFolder {
    const path = `${this.#scope.path}/${name}`;
    return { path, needsList: false, putBack: this.#putBack, forget: nothing, outdate: nothing, onRefused };
  }

  readonly #putBack = (picked: Picked): void => {
    if (picked.isGone || this.isClosed) return;
    // Only offers have this folder.
    this.#unpicked.push(picked as Offer);
    this.#onUnpickedChange();
  };
}

const nothing = (): void => undefined;

function onRefused(picked: Picked, code: string): boolean {
  picked.isGone ||= code === 'NO_NODE';
  return code === 'NO_NODE';
}
