/**
 * The items of one consumer and their states. The table answers "is there room?" and "who is next?".
 *
 *     taking → ready → delivered ⇄ settling      each of them → returning, and each of them → ended
 *
 * What must always hold:
 * - Items are handed out in the order in which their takes began.
 * - At most `prefetch` items are unsettled. Then no others are taken until half of them are handed out, because those
 *   that are taken in one turn share a transaction.
 * - There is no room while an item returns to the queue, or will when it arrives: a later item would overtake it.
 */
import { ChurnMap } from 'zookeeper-client-ts/internal';

export type SlotState<Item> =
  /** An item that is no longer wanted returns when it arrives. */
  | { readonly kind: 'taking'; readonly isWanted: boolean }
  | { readonly kind: 'ready'; readonly item: Item; readonly handedOut: number }
  | { readonly kind: 'delivered' | 'settling' | 'returning'; readonly item: Item }
  /** Not in the table. */
  | { readonly kind: 'ended' };

export const TAKING: SlotState<never> = { kind: 'taking', isWanted: true };
export const UNWANTED: SlotState<never> = { kind: 'taking', isWanted: false };
export const ENDED: SlotState<never> = { kind: 'ended' };

/** Only {@link Slots.set} changes the state. */
export interface Slot<Item> {
  state: SlotState<Item>;
}

export interface SlotLimits {
  readonly prefetch: number;
  /** Whether an item is taken only for a caller that waits for it. */
  readonly takesOnDemand?: boolean | undefined;
}

export class Slots<Item> {
  #limits: SlotLimits;
  readonly #all = new ChurnMap<Slot<Item>, true>();
  /** The slots that have messages to hand out, or will have, the next one first. */
  readonly #buffer: Slot<Item>[] = [];
  #delivered = 0;
  #settling = 0;
  #returning = 0;
  /** True from when half of `prefetch` is handed out until `prefetch` is reached again. */
  #isFilling = true;

  constructor(limits: SlotLimits) {
    this.#limits = limits;
  }

  get size(): number {
    return this.#all.size;
  }

  /** How many items are with their receivers. */
  get delivered(): number {
    return this.#delivered;
  }

  /** The slot whose message is handed out next. */
  get next(): Slot<Item> | undefined {
    return this.#buffer[0];
  }

  /** The items beyond a lower limit stay. */
  setPrefetch(prefetch: number): void {
    this.#limits = { prefetch, takesOnDemand: this.#limits.takesOnDemand };
  }

  all(): Slot<Item>[] {
    return [...this.#all.keys()];
  }

  /** Returns a test of whether no slot matches. It looks at all slots only when those that matched last time no longer do. */
  toNoneTest(matches: (state: SlotState<Item>) => boolean): () => boolean {
    let found: Slot<Item>[] = [];
    const isMatch = ({ state }: Slot<Item>) => state.kind !== 'ended' && matches(state);
    return () => {
      found.length = found.findLastIndex(isMatch) + 1;
      if (found.length === 0) found = this.all().filter(isMatch);
      return found.length === 0;
    };
  }

  /** This slot and those that are handed out after it. None if it has nothing to hand out. */
  bufferedFrom(slot: Slot<Item> | undefined): Slot<Item>[] {
    const index = slot === undefined ? -1 : this.#buffer.indexOf(slot);
    return index < 0 ? [] : this.#buffer.slice(index);
  }

  /** @param callers how many wait for a message */
  hasRoom(callers: number): boolean {
    const { prefetch, takesOnDemand } = this.#limits;
    if (this.#returning > 0 || this.#isFull) return false;
    if (takesOnDemand) return this.#buffer.length < callers;
    this.#isFilling ||= this.#buffer.length <= prefetch / 2;
    return this.#isFilling;
  }

  /** How many items fit, if {@link hasRoom} is true. */
  roomFor(callers: number): number {
    const { prefetch, takesOnDemand } = this.#limits;
    const free = prefetch - this.#all.size + this.#settling;
    return takesOnDemand ? Math.min(free, callers - this.#buffer.length) : free;
  }

  /** Adds a slot, changes its state, or removes it. */
  set(slot: Slot<Item>, state: SlotState<Item>): void {
    const before = slot.state;
    slot.state = state;
    this.#count(before, -1);
    this.#count(state, 1);
    if (state.kind === 'ended') this.#all.delete(slot);
    else if (before.kind === 'ended') this.#all.set(slot, true);
    if (isBuffered(state) && !isBuffered(before)) this.#buffer.push(slot);
    else if (isBuffered(before) && !isBuffered(state)) this.#leaveBuffer(slot);
    if (this.#isFull) this.#isFilling = false;
  }

  get #isFull(): boolean {
    return this.#all.size - this.#settling >= this.#limits.prefetch;
  }

  #count(state: SlotState<Item>, change: number): void {
    if (state.kind === 'delivered') this.#delivered += change;
    else if (state.kind === 'settling') this.#settling += change;
    else if (state.kind === 'returning' || (state.kind === 'taking' && !state.isWanted)) this.#returning += change;
  }

  #leaveBuffer(slot: Slot<Item>): void {
    if (this.#buffer[0] === slot) this.#buffer.shift();
    else this.#buffer.splice(this.#buffer.indexOf(slot), 1);
  }
}

const isBuffered = (state: SlotState<unknown>): boolean =>
  state.kind === 'ready' || (state.kind === 'taking' && state.isWanted);
