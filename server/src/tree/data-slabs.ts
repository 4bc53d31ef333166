import { type ByteRange, copyBytes, viewOf } from '../byte-range.ts';
import { assert } from '../invariant.ts';
import { Arena } from './arena.ts';

/**
 * The bytes of many small values, in a few large pieces of memory. One `Uint8Array` for each value would cost several
 * times a small value's size, and give the garbage collector a million objects to visit.
 *
 * Values of similar size share slabs of equal cells, and freed cells are reused. Values larger than
 * {@link CELL_BYTES_MAX} are allocated separately. A value's address is a number, its "place". Keep it together with
 * the value's length.
 */
export class DataSlabs {
  readonly #slabs: Memory[] = [];
  readonly #classes: SizeClass[] = [];
  /** Values with memory of their own, by place; those places are negative. */
  readonly #large = new Map<number, Memory>();
  /** Released places of large values. They are reused, so that places keep fitting 32 bits. */
  readonly #freeLarge: number[] = [];
  readonly #arena: Arena;

  constructor(arena = new Arena()) {
    this.#arena = arena;
  }

  /** Copies a value in. @returns its place */
  store({ view, start, length }: ByteRange): number {
    const place = length > CELL_BYTES_MAX ? this.#allocateLarge(length) : this.#allocate(sizeClassOf(length));
    copyBytes(view, start, length, this.#slabOf(place).view, offsetOf(place));
    return place;
  }

  /** Copies a value out. */
  copy(place: number, length: number, to: DataView, at: number): void {
    copyBytes(this.#slabOf(place).view, offsetOf(place), length, to, at);
  }

  /** Moves the range to a value. It is valid until the value is released. */
  locate(place: number, length: number, range: ByteRange): ByteRange {
    const { bytes, view } = this.#slabOf(place);
    return range.set(bytes, view, offsetOf(place), length);
  }

  /** Frees a value's memory. */
  release(place: number, length: number): void {
    if (place < 0) {
      const known = this.#large.delete(place);
      assert(known, 'DATA-1: a large value is given back once');
      this.#freeLarge.push(place);
      return;
    }
    const sizeClass = this.#classes[sizeClassOf(length)];
    assert(sizeClass !== undefined, 'DATA-1: a value is given back to the size it was stored with');
    sizeClass.free.push(place);
  }

  #allocateLarge(length: number): number {
    const place = this.#freeLarge.pop() ?? -1 - this.#large.size;
    this.#large.set(place, memoryOf(Buffer.alloc(length)));
    return place;
  }

  #allocate(index: number): number {
    const sizeClass = this.#classes[index] ?? this.#addSizeClass(index);
    const reused = sizeClass.free.pop();
    if (reused !== undefined) return reused;
    if (sizeClass.next + sizeClass.cellUnits > sizeClass.end) this.#addSlab(sizeClass);
    const place = sizeClass.next;
    sizeClass.next += sizeClass.cellUnits;
    return place;
  }

  #addSlab(sizeClass: SizeClass): void {
    const { slabUnits } = sizeClass;
    sizeClass.next = this.#slabs.length * SLAB_UNITS;
    sizeClass.end = sizeClass.next + slabUnits;
    assert(sizeClass.end <= PLACES_MAX, 'DATA-2: a place is a 32-bit number: 32 GiB of small values are the most');
    this.#slabs.push(memoryOf(this.#arena.allocate(slabUnits * UNIT_BYTES)));
    sizeClass.slabUnits = Math.min(slabUnits * 4, SLAB_UNITS);
  }

  #addSizeClass(index: number): SizeClass {
    const sizeClass = { cellUnits: CELL_UNITS[index] ?? 0, free: [], next: 0, end: 0, slabUnits: FIRST_SLAB_UNITS };
    this.#classes[index] = sizeClass;
    return sizeClass;
  }

  #slabOf(place: number): Memory {
    const slab = place < 0 ? this.#large.get(place) : this.#slabs[place >> SLAB_BITS];
    assert(slab !== undefined, 'DATA-3: a place is in a slab');
    return slab;
  }
}

interface Memory {
  readonly bytes: Buffer;
  readonly view: DataView;
}

const memoryOf = (bytes: Buffer): Memory => ({ bytes, view: viewOf(bytes) });

interface SizeClass {
  /** The size of its cells. */
  readonly cellUnits: number;
  /** Freed places. */
  readonly free: number[];
  /** The next place that was never used, and the end of its slab. In units. */
  next: number;
  end: number;
  /** The size of its next slab. The first ones are small, because most trees are small. */
  slabUnits: number;
}

const UNIT_BITS = 4;
/** Cells begin at multiples of this. */
const UNIT_BYTES = 1 << UNIT_BITS;
/** Places fit a signed 32-bit column. */
const PLACES_MAX = 0x7fff_ffff;
const SLAB_BITS = 16;
const SLAB_UNITS = 1 << SLAB_BITS;
/** Larger than any cell. It need not be a multiple of the cell size. */
const FIRST_SLAB_UNITS = 1024;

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

const sizeClassOf = (length: number): number => CLASS_OF_UNITS[(length + UNIT_BYTES - 1) >> UNIT_BITS] ?? 0;

const offsetOf = (place: number): number => (place < 0 ? 0 : (place & (SLAB_UNITS - 1)) * UNIT_BYTES);
