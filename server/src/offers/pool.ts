import { Permission, type SessionId } from 'zookeeper-protocol-ts';
import type { Wish } from 'zookeeper-protocol-ts/internal';
import type { Millis } from '../ports.ts';
import type { DataTree } from '../tree/data-tree.ts';
import { mayRead } from '../tree/read-access.ts';
import type { Asker } from './asker.ts';
import { FirstNames } from './first-names.ts';
import { bytesOf, folderOf, relativePathOf, SortedKeys } from './keys.ts';

export interface PoolOwner {
  readonly tree: DataTree;
  /** Whether the deletion of this znode is proposed. */
  isLeaving(path: string): boolean;
  /** The asker has something to be told. */
  onNews(asker: Asker): void;
  /** Must call {@link Pool.remove}. */
  refuse(asker: Asker): void;
}

/** A name that was offered, and whose znode exists. */
interface Offer {
  readonly key: string;
  /** All that know of it. The last one has got it last. */
  readonly askers: Asker[];
  /** `needed`: nobody else gets it. `spare`: only who waits and has nothing else. `open`: its time is over. */
  state: 'needed' | 'spare' | 'open';
  until: Millis;
  /** The most time that its next asker gets. */
  nextMs: Millis;
}

/** The limit of an asker's time halves with each further one. So a name passes any number of frozen ones in about a second. */
const OFFER_MS = { first: 500, min: 2 };
const OFFER_BYTES = 256;
/** For each asker that knows of an offer. */
const ENTRY_BYTES = 96;

/**
 * Matches the grandchildren of one znode with its askers. Names go out in their order, and waiting askers take turns.
 *
 * Invariants: no asker is offered a znode twice, or one that it may not list and delete. After {@link serve}, an asker waits
 * only while each name that it does not know is needed by another, or a walk is under way.
 */
export class Pool {
  readonly path: string;
  readonly askers = new Set<Asker>();
  readonly names: FirstNames;
  /** No offer's time is over before this. */
  dueAt: Millis = Number.POSITIVE_INFINITY;
  readonly #owner: PoolOwner;
  readonly #offers = new Map<string, Offer>();
  readonly #byState = { spare: new SortedKeys(), open: new SortedKeys() };
  /** In the order of their turns. Askers stay in these until their turn shows that they want nothing. */
  readonly #waiting = new Set<Asker>();
  readonly #stocking = new Set<Asker>();
  #bytes = 0;

  constructor(owner: PoolOwner, path: string) {
    this.#owner = owner;
    this.path = path;
    this.names = new FirstNames(owner.tree, path, this.#offers);
  }

  get bytes(): number {
    return this.#bytes + this.names.bytes;
  }

  add(asker: Asker): void {
    this.askers.add(asker);
    this.#bytes += this.#bytesOfAsker(asker);
  }

  onWish(asker: Asker, wish: Wish): void {
    asker.wish(wish);
    for (const key of asker.offers.keys()) {
      const offer = this.#offerOf(key);
      if (offer.state !== 'open' && offer.askers.at(-1) === asker)
        this.#enter(offer, asker.needs(key) ? 'needed' : 'spare');
    }
    this.#enlist(asker);
  }

  remove(asker: Asker): void {
    for (const set of [this.askers, this.#waiting, this.#stocking]) set.delete(asker);
    this.#bytes -= this.#bytesOfAsker(asker) + asker.offers.size * ENTRY_BYTES;
    for (const key of asker.offers.keys()) {
      const offer = this.#offerOf(key);
      if (offer.askers.at(-1) === asker) this.#enter(offer, 'open');
      offer.askers.splice(offer.askers.indexOf(asker), 1);
    }
  }

  onDeleted(key: string, by: SessionId): void {
    const offer = this.#offers.get(key);
    if (offer === undefined) return this.names.delete(key);
    const { askers, state } = offer;
    for (const asker of askers) {
      const isOwn = asker.wisher.sessionId === by;
      asker.onGone(key);
      if (!isOwn) asker.lapse();
      // The usual case costs no message: the asker has taken it, and the next notice says so.
      if (!isOwn || state !== 'needed' || askers.length > 1) this.#owner.onNews(asker);
      this.#enlist(asker);
    }
    this.#enter(offer, 'needed');
    this.#offers.delete(key);
    this.#bytes -= OFFER_BYTES + bytesOf(key) + askers.length * ENTRY_BYTES;
    if (this.#offers.size === 0) this.dueAt = Number.POSITIVE_INFINITY;
  }

  serve(now: Millis): void {
    if (now >= this.dueAt) this.#expire(now);
    // An asker that gets an offer moves to the end, where the loop meets it again.
    for (const asker of this.#waiting) {
      if (!this.#hasFree && this.#byState.spare.size === 0) break;
      if (!asker.isWaiting) this.#waiting.delete(asker);
      else this.#offer(asker, this.#firstFor(asker) ?? this.#firstIn('spare', asker), now);
    }
    for (const asker of this.#stocking) {
      if (!this.#hasFree) break;
      if (asker.spares === 0) this.#stocking.delete(asker);
      // A short line is better left to whoever has room first.
      else if (this.names.count + this.#byState.open.size > (this.askers.size - 1) * asker.spares) {
        const key = this.#firstFor(asker);
        if (key !== undefined && asker.wantsSpare(key)) this.#offer(asker, key, now);
      }
    }
  }

  get #hasFree(): boolean {
    return this.names.first !== undefined || this.#byState.open.size > 0;
  }

  #firstFor(asker: Asker): string | undefined {
    const [{ first }, open] = [this.names, this.#firstIn('open', asker)];
    return open === undefined || (first !== undefined && first < open) ? first : open;
  }

  #firstIn(state: 'spare' | 'open', asker: Asker): string | undefined {
    return this.#byState[state].find(
      // A slow disk must not make every asker try the same name.
      (key) => !asker.offers.has(key) && !this.#owner.isLeaving(`${this.path}/${relativePathOf(key)}`),
    );
  }

  #offer(asker: Asker, key: string | undefined, now: Millis): void {
    if (key === undefined) return;
    if (!this.#mayTake(asker, key)) return this.#owner.refuse(asker);
    const offer = this.#offers.get(key) ?? this.#newOffer(key);
    offer.askers.push(asker);
    offer.until = now + (asker.isWaiting ? Math.min(Math.max(asker.useMs, OFFER_MS.min), offer.nextMs) : offer.nextMs);
    offer.nextMs = Math.max(offer.nextMs >> 1, OFFER_MS.min);
    this.dueAt = Math.min(this.dueAt, offer.until);
    this.#bytes += ENTRY_BYTES;
    asker.offer(key);
    this.#enter(offer, asker.needs(key) ? 'needed' : 'spare');
    this.#waiting.delete(asker);
    this.#stocking.delete(asker);
    this.#enlist(asker);
    this.#owner.onNews(asker);
  }

  #newOffer(key: string): Offer {
    const offer: Offer = { key, askers: [], state: 'needed', until: 0, nextMs: OFFER_MS.first };
    this.names.delete(key);
    this.#offers.set(key, offer);
    this.#bytes += OFFER_BYTES + bytesOf(key);
    return offer;
  }

  /** An asker that may not delete the znode could only delay those that may. */
  #mayTake({ wisher: { principal } }: Asker, key: string): boolean {
    const { tree } = this.#owner;
    const [top, folder] = [tree.find(this.path), tree.find(`${this.path}/${folderOf(key)}`)];
    if (top === undefined || folder === undefined || !mayRead(tree, top, principal)) return false;
    return mayRead(tree, folder, principal) && mayRead(tree, folder, principal, Permission.DELETE);
  }

  #expire(now: Millis): void {
    this.dueAt = Number.POSITIVE_INFINITY;
    for (const offer of this.#offers.values()) {
      if (offer.until > now) this.dueAt = Math.min(this.dueAt, offer.until);
      else this.#enter(offer, 'open');
    }
  }

  #enlist(asker: Asker): void {
    if (asker.isWaiting) this.#waiting.add(asker);
    if (asker.spares > 0) this.#stocking.add(asker);
  }

  #enter(offer: Offer, state: Offer['state']): void {
    if (state === offer.state) return;
    if (offer.state !== 'needed') this.#byState[offer.state].delete(offer.key);
    if (state !== 'needed') this.#byState[state].add(offer.key);
    offer.state = state;
  }

  /** For a key that an asker knows. */
  #offerOf(key: string): Offer {
    return this.#offers.get(key) as Offer;
  }

  /** It may have a pool of its own. */
  #bytesOfAsker({ wisher }: Asker): number {
    return wisher.principal.identities.reduce((sum, { id }) => sum + bytesOf(id ?? ''), 2_048 + bytesOf(this.path));
  }
}
