/**
 * Keeps the calls of one client in a line in the order in which they were made. Their creates travel together, so a later one
 * gets ahead whenever an earlier one is refused, lost or deleted. The later one then gives its znode up and joins again.
 *
 * What must always hold:
 * - A call is placed only when it stands behind the previous call in each of its lines, and that one is placed. It
 *   is granted nothing before that, and only a fault or a list that comes back takes its place away. The earliest
 *   call never makes way.
 * - All lines have their calls in one order, that of their numbers. So no two make way for each other.
 * - No create follows one that may have to make way for a known loss. So a repair ends, however fast new calls come.
 */
import type { OwnedZnode } from './owned-znode.ts';

type Phase =
  | { readonly kind: 'absent' | 'joining' }
  /** `placed`: it is known to stand behind all earlier calls. */
  | { readonly kind: 'joined' | 'placed'; readonly znode: OwnedZnode };

const ABSENT: Phase = { kind: 'absent' };
const JOINING: Phase = { kind: 'joining' };

/** The calls of one line. */
export class CallOrder {
  last: OrderedCall | undefined;
  /** How often a call has had to join again. */
  losses = 0;
  /** The znodes of the calls that wait for the previous call's place. */
  unplaced: Map<OrderedCall, OwnedZnode> | undefined;

  /** The znodes of later calls that stand in front of this placed one. They are about to be given up. */
  overtakersOf({ token }: OwnedZnode): OwnedZnode[] {
    return [...(this.unplaced?.values() ?? [])].filter((other) => other.token < token);
  }
}

/** Resolves when all present calls have a place in the line, or have given up. */
export async function whenPlaced({ last }: CallOrder): Promise<void> {
  const placed: (Promise<void> | undefined)[] = [];
  for (let call = last; call !== undefined; call = call.earlier) placed.push(call.placed());
  await Promise.all(placed);
}

/** One acquire, until it is granted or has failed. */
export class OrderedCall {
  readonly #order: CallOrder;
  readonly #number: number;
  readonly #wake: () => void;
  #earlier: OrderedCall | undefined;
  #later: OrderedCall | undefined;
  #phase = ABSENT;
  /** The order's `losses` when it sent its create. */
  #lossesAtJoin = 0;
  /** Whether it has been told to wait for the previous call. */
  #isHeldUp = false;
  #placedListeners: (() => void)[] | undefined;

  /**
   * @param number rises with each call. A list that comes back has its old one, and later calls make way for it.
   * @param wake called when {@link mayJoin} or {@link compare} may give another answer
   */
  constructor(order: CallOrder, number: number, wake: () => void) {
    this.#order = order;
    this.#number = number;
    this.#wake = wake;
    let [earlier, later]: (OrderedCall | undefined)[] = [order.last, undefined];
    while (earlier !== undefined && earlier.#number > number) [earlier, later] = [earlier.#earlier, earlier];
    this.#earlier = earlier;
    this.#later = later;
    if (earlier !== undefined) earlier.#later = this;
    if (later === undefined) order.last = this;
    else {
      later.#earlier = this;
      this.noteAbsent();
    }
  }

  /** Whether its create would follow those of all earlier calls. */
  mayJoin(): boolean {
    const earlier = this.#earlier;
    this.#isHeldUp = earlier !== undefined && (OrderedCall.#isAbsent(earlier) || earlier.#mayHaveToMakeWay);
    return !this.#isHeldUp;
  }

  noteJoining(): void {
    this.#lossesAtJoin = this.#order.losses;
    this.#enter(JOINING);
  }

  noteAbsent(): void {
    this.#order.losses++;
    this.#enter(ABSENT);
  }

  /** Compares its znode with that of the previous call. `unknown`: that one is not placed yet. */
  compare(znode: OwnedZnode): 'behind' | 'ahead' | 'unknown' {
    const earlier = this.#earlier;
    const theirs = earlier === undefined ? undefined : earlier.#phase;
    if (OrderedCall.#isAbsent(earlier) || (theirs && 'znode' in theirs && theirs.znode.token > znode.token))
      return 'ahead';
    this.#isHeldUp = theirs !== undefined && theirs.kind !== 'placed';
    return this.#isHeldUp ? 'unknown' : 'behind';
  }

  noteJoined(znode: OwnedZnode, isPlaced: boolean): void {
    const kind = isPlaced ? 'placed' : 'joined';
    if (this.#phase.kind !== kind) this.#enter({ kind, znode });
  }

  /** Leaves the order. */
  end(): void {
    const [earlier, later] = [this.#earlier, this.#later];
    if (earlier !== undefined) earlier.#later = later;
    if (later === undefined) this.#order.last = earlier;
    else {
      later.#earlier = earlier;
      if (later.#isHeldUp || OrderedCall.#isAbsent(earlier)) later.#wake();
    }
    this.#order.unplaced?.delete(this);
    this.#tellPlaced();
  }

  get earlier(): OrderedCall | undefined {
    return this.#earlier;
  }

  placed(): Promise<void> | undefined {
    if (this.#phase.kind === 'placed' && !OrderedCall.#isAbsent(this)) return undefined;
    return new Promise((resolve) => {
      this.#placedListeners ??= [];
      this.#placedListeners.push(resolve);
    });
  }

  get #mayHaveToMakeWay(): boolean {
    return this.#phase.kind !== 'placed' && this.#lossesAtJoin < this.#order.losses;
  }

  static #isAbsent(call: OrderedCall | undefined): boolean {
    if (call === undefined) return false;
    const phase = call.#phase;
    return 'znode' in phase ? !phase.znode.isOfThisSession : phase.kind === 'absent';
  }

  #enter(phase: Phase): void {
    this.#phase = phase;
    if (phase.kind === 'joined') this.#order.unplaced = (this.#order.unplaced ?? new Map()).set(this, phase.znode);
    else this.#order.unplaced?.delete(this);
    const later = this.#later;
    if (later !== undefined && (later.#isHeldUp || phase.kind === 'absent')) later.#wake();
    if (phase.kind === 'placed') this.#tellPlaced();
  }

  #tellPlaced(): void {
    if (this.#placedListeners !== undefined) for (const listener of this.#placedListeners.splice(0)) listener();
  }
}
