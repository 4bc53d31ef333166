import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ByteRange } from '../byte-range.ts';
import { InvariantError } from '../invariant.ts';
import { CELL_BYTES_MAX, DataSlabs } from './data-slabs.ts';

const value = (length: number, fill: number): Buffer => Buffer.alloc(length, fill);
const store = (slabs: DataSlabs, bytes: Buffer) => slabs.store(ByteRange.of(bytes));
const view = (slabs: DataSlabs, place: number, length: number) =>
  slabs.locate(place, length, new ByteRange()).toBytes();

describe('the memory of values', () => {
  it('keeps every value as it was stored, whatever else is stored and given back', () => {
    const length = fc.oneof(
      fc.integer({ min: 0, max: 300 }),
      fc.integer({ min: CELL_BYTES_MAX - 20, max: CELL_BYTES_MAX + 20 }),
      fc.integer({ min: 0, max: 20_000 }),
    );
    fc.assert(
      fc.property(fc.array(fc.record({ length, drop: fc.nat() }), { maxLength: 200 }), (steps) => {
        const slabs = new DataSlabs();
        const kept: { place: number; bytes: Buffer }[] = [];
        steps.forEach(({ length: bytes, drop }, i) => {
          const stored = value(bytes, i % 256);
          kept.push({ place: store(slabs, stored), bytes: stored });
          if (drop % 3 === 0) {
            const [gone] = kept.splice(drop % kept.length, 1);
            if (gone !== undefined) slabs.release(gone.place, gone.bytes.length);
          }
        });
        for (const { place, bytes } of kept)
          expect(Buffer.from(view(slabs, place, bytes.length)).equals(bytes)).toBe(true);
        expect(new Set(kept.map(({ place }) => place)).size).toBe(kept.length);
      }),
      { numRuns: 50 },
    );
  });

  it('copies: the bytes that were handed in may change afterwards', () => {
    const slabs = new DataSlabs();
    for (const length of [10, CELL_BYTES_MAX + 1]) {
      const bytes = value(length, 1);
      const place = store(slabs, bytes);
      bytes.fill(2);
      expect(view(slabs, place, length)[length - 1]).toBe(1);
    }
  });

  it('uses what was given back again, for values of about the same size', () => {
    const slabs = new DataSlabs();
    const place = store(slabs, value(100, 1));
    slabs.release(place, 100);
    expect(store(slabs, value(105, 2))).toBe(place);
    expect(store(slabs, value(105, 3))).not.toBe(place);
  });

  it('goes on in another slab when one is full', () => {
    const slabs = new DataSlabs();
    const places = Array.from({ length: 3000 }, (_, i) => store(slabs, value(1000, i % 256)));
    for (const [i, place] of places.entries()) expect(view(slabs, place, 1000)[999]).toBe(i % 256);
  });

  it.each([1, 100, 1000, CELL_BYTES_MAX])('takes little more for many values of %i bytes than they have', (length) => {
    const slabs = new DataSlabs();
    const places = Array.from({ length: 2000 }, () => store(slabs, value(length, 1)));
    const blocks = new Set(places.map((place) => slabs.locate(place, length, new ByteRange()).bytes));
    const bytes = [...blocks].reduce((sum, block) => sum + block.byteLength, 0);
    // A cell has 16 bytes at least, and the last block has room for more.
    expect(bytes).toBeLessThan(2000 * Math.max(length, 16) * 1.125 + 1024 * 1024);
  });

  it('reuses the places of large values, so that they never outgrow 32 bits', () => {
    const slabs = new DataSlabs();
    const large = value(CELL_BYTES_MAX + 1, 1);
    const [first, second] = [store(slabs, large), store(slabs, large)];
    slabs.release(first, large.length);
    expect([store(slabs, large), store(slabs, large)]).toEqual([first, second - 1]);
  });

  it('notices a large value that is given back twice', () => {
    const slabs = new DataSlabs();
    const place = store(slabs, value(CELL_BYTES_MAX + 1, 1));
    slabs.release(place, CELL_BYTES_MAX + 1);
    expect(() => slabs.release(place, CELL_BYTES_MAX + 1)).toThrow(InvariantError);
  });
});
