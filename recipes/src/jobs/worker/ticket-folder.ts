/**
 * What a worker knows of one folder of tickets: its first names, from a list and the events since.
 *
 * What must always hold: it only chooses which ticket to try. The server decides who gets it.
 */
import { ChurnMap } from 'zookeeper-client-ts/internal';

/** A ticket that this worker is trying to move. */
export interface Picked {
  readonly folder: TicketFolder;
  readonly name: string;
  /** Somebody has deleted it. */
  isGone: boolean;
}

export class TicketFolder {
  readonly number: number;
  readonly path: string;
  /** `outdated`: events may have been missed. `listing`: a read is under way that will mend this. */
  state: 'unfollowed' | 'outdated' | 'listing' | 'known' = 'unfollowed';
  /** How many children the server had at the last read. */
  size = 0;
  /** When a ticket last arrived in the empty folder, by the monotonic clock. */
  filledAt = Number.NEGATIVE_INFINITY;
  readonly #namesMax: number;
  readonly #isTicket: (name: string) => boolean;
  /** Sorted, and without the picked ones. */
  #names: string[] = [];
  /** Set if the folder has more names than we keep: this one and later ones are unknown. */
  #firstUnknown: string | undefined;
  readonly #picks = new ChurnMap<string, Picked>();
  /** The events that have arrived during a read. It may be older than they are. */
  #overtaking: [name: string, isCreated: boolean][] = [];

  constructor(number: number, path: string, namesMax: number, isTicket: (name: string) => boolean) {
    this.number = number;
    this.path = path;
    this.#namesMax = namesMax;
    this.#isTicket = isTicket;
  }

  get first(): string | undefined {
    return this.#names[0];
  }

  get length(): number {
    return this.#names.length;
  }

  /** A long folder is listed again before its known names are used up. */
  get needsList(): boolean {
    const runsLow = this.#firstUnknown !== undefined && this.#names.length <= this.#namesMax / 8;
    return this.state === 'outdated' || (this.state === 'known' && runsLow);
  }

  /** Whether it may have tickets, although none is known. */
  get isUncertain(): boolean {
    if (this.#names.length > 0 || this.state === 'unfollowed') return false;
    return this.state !== 'known' || this.#firstUnknown !== undefined;
  }

  unfollow(): void {
    this.state = 'unfollowed';
    this.#names = [];
    this.#overtaking = [];
    this.#firstUnknown = undefined;
  }

  outdate(): void {
    if (this.state !== 'unfollowed') this.state = 'outdated';
  }

  /** Call it before the request. */
  beginRead(): void {
    this.state = 'listing';
    this.#overtaking = [];
  }

  /** Takes the result of the read, unless the folder was outdated or given up meanwhile. */
  endRead(children: string[]): void {
    if (this.state !== 'listing') return;
    this.state = 'known';
    this.size = children.length;
    this.#names = [];
    this.#firstUnknown = undefined;
    for (const name of children.sort()) {
      if (this.#picks.has(name) || !this.#isTicket(name)) continue;
      if (this.#names.length === this.#namesMax) {
        this.#firstUnknown = name;
        break;
      }
      this.#names.push(name);
    }
    for (const [name, isCreated] of this.#overtaking.splice(0)) this.#apply(name, isCreated);
  }

  onEvent(name: string, isCreated: boolean): void {
    if (this.state === 'unfollowed') return;
    if (this.state === 'listing') this.#overtaking.push([name, isCreated]);
    const pick = isCreated ? undefined : this.#picks.get(name);
    if (pick !== undefined) pick.isGone = true;
    this.#apply(name, isCreated);
  }

  /** Takes the first name out, until {@link putBack} or {@link forget}. */
  pick(): Picked | undefined {
    const name = this.#names.shift();
    if (name === undefined) return undefined;
    const pick = { folder: this, name, isGone: false };
    this.#picks.set(name, pick);
    return pick;
  }

  /** The ticket was not moved. */
  putBack(pick: Picked): void {
    this.forget(pick);
    if (!pick.isGone && this.state !== 'unfollowed') this.#apply(pick.name, true);
  }

  forget(pick: Picked): void {
    if (this.#picks.get(pick.name) === pick) this.#picks.delete(pick.name);
  }

  /** The server has refused to delete the ticket. Returns whether that is because it is gone. */
  onRefused(pick: Picked, code: string): boolean {
    if (code !== 'NO_NODE') return false;
    // The event comes before that reply. Without one, we know too little.
    if (!pick.isGone) this.outdate();
    pick.isGone = true;
    return true;
  }

  #apply(name: string, isCreated: boolean): void {
    const names = this.#names;
    const index = indexIn(names, name);
    if (names[index] === name) {
      if (!isCreated) names.splice(index, 1);
      return;
    }
    const isBeyond = this.#firstUnknown !== undefined && name >= this.#firstUnknown;
    if (!isCreated || isBeyond || this.#picks.get(name)?.isGone === false || !this.#isTicket(name)) return;
    names.splice(index, 0, name);
    if (names.length > this.#namesMax) this.#firstUnknown = names.pop();
  }
}

/** Where the name is or belongs. */
function indexIn(sorted: readonly string[], name: string): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((sorted[middle] as string) < name) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Of two folders with names, the one whose first name sorts first. */
export const earlierOf = (best: TicketFolder | undefined, folder: TicketFolder): TicketFolder =>
  best === undefined || (folder.first as string) < (best.first as string) ? folder : best;
