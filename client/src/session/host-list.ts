/**
 * The servers of an ensemble, in the order in which this client tries them (ZooKeeper's `StaticHostProvider`): shuffled
 * once, so that the clients of an ensemble spread over it, then round robin.
 *
 * When the list changes, clients must spread evenly over the new list without all of them moving. Each client decides
 * at random, so that the expected load is even ("Dynamic reconfiguration", Rebalancing). If servers were added, a
 * client stays with probability old/new. If servers were removed, only their clients move. A moving client first tries
 * each server once, using those probabilities, and then returns to round robin.
 *
 * Servers that the user named stay in use, because the ensemble's own addresses may be unreachable, for example behind
 * a forwarded port. Every second attempt goes to a named server. This includes the first attempt, and the first after a
 * named server was lost.
 *
 * This class has no clock. The session handles the pauses.
 */
import { hostName } from './connect-string.ts';
import type { HostAddress } from './ports.ts';

/** The state of a moving client: the untried hosts, and the probability of choosing an old one. */
interface Move {
  readonly oldHosts: HostAddress[];
  readonly newHosts: HostAddress[];
  readonly oldProbability: number;
}

export class HostList {
  readonly #random: () => number;
  #hosts: readonly HostAddress[];
  #index = -1;
  /** The index of the last connected host, or of the first host. Reaching it again causes a pause. */
  #lastIndex = -1;
  /** Servers that the user named and that are not in the list, in the order in which they are tried. */
  #named: HostAddress[] = [];
  #isNamedNext = false;
  /** Set while this client moves to another server after a change of the list. */
  #move: Move | undefined;

  /**
   * @param hosts at least one
   * @param named the hosts that the user named, if `hosts` come from the ensemble
   */
  constructor(hosts: readonly HostAddress[], random: () => number, named: readonly HostAddress[] = []) {
    this.#random = random;
    this.#hosts = shuffle(hosts, random);
    this.#setNamed(named);
    this.#isNamedNext = true;
  }

  /** All hosts, including those that the user named. */
  get hosts(): readonly HostAddress[] {
    return [...this.#hosts, ...this.#named];
  }

  /** The host to try next; `isRound` when that is the one that served last, or the first one again. */
  next(): { readonly address: HostAddress; readonly isRound: boolean } {
    const moving = this.#nextOfMove();
    if (moving !== undefined) return { address: moving, isRound: false };
    const named = this.#nextNamed();
    if (named !== undefined) return { address: named, isRound: false };
    this.#index = (this.#index + 1) % this.#hosts.length;
    const isRound = this.#index === this.#lastIndex;
    if (this.#lastIndex === -1) this.#lastIndex = 0;
    return { address: this.#at(this.#index), isRound };
  }

  /** Records a successful connection to the host. */
  onConnected(address: HostAddress): void {
    this.#isNamedNext = isIn(this.#named, address);
    this.#move = undefined;
    if (this.#isNamedNext) {
      this.#named = [address, ...this.#named.filter((host) => !isSame(host, address))];
      return;
    }
    this.#index = this.#indexOf(address);
    this.#lastIndex = this.#index;
  }

  /**
   * Replaces the list.
   * @param current the host that this client is connected to, or is about to try
   * @returns whether it should leave that host, and connect to what `next` says
   */
  update(hosts: readonly HostAddress[], current: HostAddress, named: readonly HostAddress[] = []): boolean {
    const before = this.#hosts;
    this.#hosts = shuffle(hosts, this.#random);
    this.#setNamed(named);
    if (isIn(this.#named, current)) {
      this.onConnected(current);
      this.#index = -1;
      this.#lastIndex = -1;
      return false;
    }
    const oldHosts = this.#hosts.filter((host) => isIn(before, host));
    const newHosts = this.#hosts.filter((host) => !isIn(before, host));
    const oldProbability = this.#oldProbability(before.length, oldHosts.length, isIn(this.#hosts, current));
    this.#index = oldProbability === undefined ? this.#indexOf(current) : -1;
    this.#lastIndex = this.#index;
    this.#move = oldProbability === undefined ? undefined : { oldHosts, newHosts, oldProbability };
    return this.#move !== undefined;
  }

  /** The probability that a moving client chooses an old server. Undefined if the client stays. */
  #oldProbability(before: number, kept: number, isCurrentKept: boolean): number | undefined {
    const now = this.#hosts.length;
    if (now > before) {
      // The old servers must lose clients.
      if (isCurrentKept && this.#random() >= 1 - before / now) return undefined;
      return 0;
    }
    if (isCurrentKept) return undefined;
    return kept === before ? 1 : (kept * (before - now)) / (now * (before - kept));
  }

  #setNamed(named: readonly HostAddress[]): void {
    this.#named = shuffle(
      named.filter((host) => !isIn(this.#hosts, host)),
      this.#random,
    );
  }

  #nextNamed(): HostAddress | undefined {
    const address = this.#isNamedNext ? this.#named.shift() : undefined;
    if (address !== undefined) this.#named.push(address);
    this.#isNamedNext = address === undefined && this.#named.length > 0;
    return address;
  }

  #nextOfMove(): HostAddress | undefined {
    if (this.#move === undefined) return undefined;
    const { oldHosts, newHosts, oldProbability } = this.#move;
    const takesOld = newHosts.length === 0 || (oldHosts.length > 0 && this.#random() < oldProbability);
    const address = (takesOld ? oldHosts : newHosts).shift();
    if (address === undefined) this.#move = undefined;
    else this.#index = this.#indexOf(address);
    return address;
  }

  #indexOf(address: HostAddress): number {
    return this.#hosts.findIndex((host) => isSame(host, address));
  }

  #at(index: number): HostAddress {
    const address = this.#hosts[index];
    if (address === undefined) throw new RangeError('a session needs at least one host');
    return address;
  }
}

/** Compares by name. Names are resolved for each attempt, so an address does not identify a server. */
const isSame = (one: HostAddress, other: HostAddress): boolean => hostName(one) === hostName(other);

const isIn = (list: readonly HostAddress[], host: HostAddress): boolean => list.some((each) => isSame(each, host));

/** Fisher–Yates. */
function shuffle<T>(items: readonly T[], random: () => number): T[] {
  const shuffled = [...items];
  for (let i = shuffled.length - 1; i > 0; i--) {
    const j = Math.floor(random() * (i + 1));
    [shuffled[i], shuffled[j]] = [shuffled[j] as T, shuffled[i] as T];
  }
  return shuffled;
}
