import { assert } from '../invariant.ts';

/**
 * The bytes of many small values, in a few large pieces of memory. One `Uint8Array` for each value would cost several
 * times a small value's size, and give the garbage collector a million objects to visit.
 *
 * Values of similar size share slabs of equal cells, and freed cells are reused. Values larger than
 * {@link CELL_BYTES_MAX} are allocated separately. A value's address is a number, its "place". Keep it together with
 * the value's length.
 */
export class DataSlabs {
  readonly #slabs: Uint8Array[] = [];
  readonly #classes: SizeClass[] = [];
  /** Values with memory of their own, by place; those places are negative. */
  readonly #large = new Map<number, Uint8Array>();
  #nextLarge = -1;

  /** Copies a value in. @returns its place */
  store(bytes: Uint8Array): number {
    if (bytes.length > CELL_BYTES_MAX) {
      const place = this.#nextLarge--;
      this.#large.set(place, Uint8Array.from(bytes));
      return place;
    }
    const place = this.#allocate(sizeClassOf(bytes.length));
    this.#slabOf(place).set(bytes, offsetOf(place));
    return place;
  }

  /** A view of a value, valid until the value is released. */
  view(place: number, length: number): Uint8Array {
    const large = this.#large.get(place);
    if (large !== undefined) return large;
    const start = offsetOf(place);
    return this.#slabOf(place).subarray(start, start + length);
  }

  /** Frees a value's memory. */
  release(place: number, length: number): void {
    if (place < 0) {
      const known = this.#large.delete(place);
      assert(known, 'DATA-1: a large value is given back once');
      return;
    }
    const sizeClass = this.#classes[sizeClassOf(length)];
    assert(sizeClass !== undefined, 'DATA-1: a value is given back to the size it was stored with');
    sizeClass.free.push(place);
  }

  #allocate(index: number): number {
    const sizeClass = this.#sizeClass(index);
    const reused = sizeClass.free.pop();
    if (reused !== undefined) return reused;
    if (sizeClass.next + sizeClass.cellUnits > sizeClass.end) {
      sizeClass.next = this.#slabs.length * SLAB_UNITS;
      sizeClass.end = sizeClass.next + SLAB_UNITS;
      assert(sizeClass.end <= PLACES_MAX, 'DATA-2: a place is a 32-bit number: 32 GiB of small values are the most');
      this.#slabs.push(new Uint8Array(sizeClass.isNew ? FIRST_SLAB_BYTES : SLAB_BYTES));
      sizeClass.isNew = false;
    }
    const place = sizeClass.next;
    sizeClass.next += sizeClass.cellUnits;
    this.#growFor(place, sizeClass.cellUnits);
    return place;
  }

  /**
   * The first slab of a size class starts small, because most trees are small. Growing copies it, so existing views
   * stay valid.
   */
  #growFor(place: number, cellUnits: number): void {
    const slab = this.#slabOf(place);
    if (offsetOf(place) + cellUnits * UNIT_BYTES <= slab.length) return;
    const grown = new Uint8Array(Math.min(slab.length * 4, SLAB_BYTES));
    grown.set(slab);
    this.#slabs[Math.floor(place / SLAB_UNITS)] = grown;
  }

  #sizeClass(index: number): SizeClass {
    let sizeClass = this.#classes[index];
    if (sizeClass === undefined) {
      sizeClass = { cellUnits: CELL_UNITS[index] ?? 0, free: [], next: 0, end: 0, isNew: true };
      this.#classes[index] = sizeClass;
    }
    return sizeClass;
  }

  #slabOf(place: number): Uint8Array {
    const slab = this.#slabs[Math.floor(place / SLAB_UNITS)];
    assert(slab !== undefined, 'DATA-3: a place is in a slab');
    return slab;
  }
}

interface SizeClass {
  /** The size of its cells. */
  readonly cellUnits: number;
  /** Freed places. */
  readonly free: number[];
  /** The next place that was never used, and the end of its slab. In units. */
  next: number;
  end: number;
  /** It has no slab yet. */
  isNew: boolean;
}

/** Cells begin at multiples of this. */
const UNIT_BYTES = 16;
/** Places fit a signed 32-bit column. */
const PLACES_MAX = 0x7fff_ffff;
const SLAB_BYTES = 1024 * 1024;
const SLAB_UNITS = SLAB_BYTES / UNIT_BYTES;
/** Larger than any cell. It need not be a multiple of the cell size. */
const FIRST_SLAB_BYTES = 16 * 1024;

/** The largest value that shares a slab. */
export const CELL_BYTES_MAX = 4096;

/** Cell sizes in units. Each grows by one unit or by at most an eighth, so that little space is wasted. */
const CELL_UNITS: readonly number[] = (() => {
  const sizes: number[] = [];
  for (let units = 1; units * UNIT_BYTES < CELL_BYTES_MAX; units = Math.max(units + 1, Math.floor((units * 9) / 8))) {
    sizes.push(units);
  }
  return [...sizes, CELL_BYTES_MAX / UNIT_BYTES];
})();

/** Size class by value length in units. It is precomputed because every write stores a value. */
const CLASS_OF_UNITS: readonly number[] = (() => {
  const table: number[] = [];
  for (let units = 0, index = 0; units <= CELL_BYTES_MAX / UNIT_BYTES; units++) {
    if (units > (CELL_UNITS[index] ?? 0)) index++;
    table.push(index);
  }
  return table;
})();

const sizeClassOf = (length: number): number => CLASS_OF_UNITS[Math.ceil(length / UNIT_BYTES)] ?? 0;

const offsetOf = (place: number): number => (place % SLAB_UNITS) * UNIT_BYTES;
