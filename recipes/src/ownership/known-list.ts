import { type LineName, type LineUp, lineNameOf } from './contender-names.ts';

/** A contender, as far as the order needs it. */
export interface Named {
  readonly name: string;
  readonly lineName: LineName;
}

/** A list of contenders, minus those that are known to have left since. */
export class KnownList {
  /** In grant order. */
  readonly names: readonly string[];
  readonly strangers: readonly string[];
  readonly #places = new Map<string, number>();
  /** For each contender, the index of the nearest earlier one that is not a reader, or -1. */
  readonly #beforeReader: number[] = [];
  /** By index. */
  readonly #isGone: boolean[] = [];
  /** All contenders before this index have left. */
  #front = 0;

  constructor({ names, strangers }: LineUp) {
    this.names = names;
    this.strangers = strangers;
    let nearest = -1;
    for (const name of names) {
      const place = this.#beforeReader.push(nearest) - 1;
      const lineName = lineNameOf(name);
      this.#places.set(name, place);
      if (lineName !== '__READ__') nearest = place;
    }
  }

  /** The first contender that may still exist. */
  get first(): string | undefined {
    return this.names.find((_name, place) => place >= this.#front && !this.#isGone[place]);
  }

  has(name: string): boolean {
    return this.#places.has(name);
  }

  noteGone(name: string): void {
    const place = this.#places.get(name);
    if (place !== undefined) this.#isGone[place] = true;
  }

  noteGranted({ name, lineName }: Named): void {
    // Other readers may be in front of a reader.
    if (lineName !== '__READ__') this.#front = Math.max(this.#front, this.#places.get(name) ?? 0);
  }

  /** Up to `max` contenders that block a listed one, nearest first. Readers don't block readers. */
  predecessorsOf({ name, lineName }: Named, max: number): string[] {
    const predecessors: string[] = [];
    for (let place = this.#places.get(name) ?? 0; predecessors.length < max;) {
      place = lineName === '__READ__' ? (this.#beforeReader[place] ?? -1) : place - 1;
      if (place < this.#front) break;
      const other = this.names[place];
      if (other !== undefined && !this.#isGone[place]) predecessors.push(other);
    }
    return predecessors;
  }
}
