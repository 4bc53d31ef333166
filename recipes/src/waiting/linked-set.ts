import { ChurnMap } from 'zookeeper-client-ts/internal';

interface Link<T> {
  readonly member: T;
  earlier: Link<T> | undefined;
  later: Link<T> | undefined;
}

/**
 * A queue that any member may leave, in constant time. An array moves all later members for that. A `Set` can't put one
 * in front, and V8 passes all deleted entries to find its first. Don't add a member that is in it.
 */
export class LinkedSet<T> {
  readonly #links = new ChurnMap<T, Link<T>>();
  #first: Link<T> | undefined;
  #last: Link<T> | undefined;

  get size(): number {
    return this.#links.size;
  }

  /** Returns the first members, and keeps them. */
  first(count: number): T[] {
    const members: T[] = [];
    for (let link = this.#first; link !== undefined && members.length < count; link = link.later)
      members.push(link.member);
    return members;
  }

  push(member: T): void {
    this.#insert({ member, earlier: this.#last, later: undefined });
  }

  unshift(member: T): void {
    this.#insert({ member, earlier: undefined, later: this.#first });
  }

  delete(member: T): void {
    const link = this.#links.get(member);
    if (link === undefined) return;
    this.#links.delete(member);
    this.#join(link.earlier, link.later);
    // A link in V8's old generation must not keep younger ones alive.
    link.earlier = link.later = undefined;
  }

  /** Removes and returns the first members. */
  take(count: number): T[] {
    const members = this.first(count);
    for (const member of members) this.delete(member);
    return members;
  }

  #insert(link: Link<T>): void {
    this.#links.set(link.member, link);
    this.#join(link.earlier, link);
    this.#join(link, link.later);
  }

  #join(earlier: Link<T> | undefined, later: Link<T> | undefined): void {
    if (earlier === undefined) this.#first = later;
    else earlier.later = later;
    if (later === undefined) this.#last = earlier;
    else later.earlier = earlier;
  }
}
