import { expect, it, vi } from 'vitest';
import { JuteReader, JuteWriter } from 'zookeeper-protocol-ts';
import { ByteRange, copyBytes, copyOf, equalBytes, viewOf } from './byte-range.ts';

/** Bytes that don't start at the start of their memory. */
const bytesOf = (length: number) => Uint8Array.from({ length: length + 3 }, (_, i) => (i % 255) + 1).subarray(3);
const LENGTHS = [0, 1, 2, 3, 4, 5, 7, 8, 9, 15, 16, 17, 31, 32, 33, 383, 384, 385, 1000];

it.each(LENGTHS)('copies exactly %i bytes', (length) => {
  const [from, to] = [bytesOf(length + 9), new Uint8Array(length + 8).subarray(1)];
  copyBytes(viewOf(from), 5, length, viewOf(to), 2);
  expect([...to]).toEqual([0, 0, ...from.subarray(5, 5 + length), 0, 0, 0, 0, 0]);
});

it.each(['010000000000f07f', 'ffffffffffffffff', '0000000000000080', '0100000000000000'])(
  'keeps the bits of the double %s',
  (hex) => {
    for (const at of [0, 8, 16]) {
      const [from, to] = [Buffer.alloc(24, 1).fill(hex, at, at + 8, 'hex'), Buffer.alloc(24)];
      copyBytes(viewOf(from), 0, 24, viewOf(to), 0);
      expect(to).toEqual(from);
    }
  },
);

it.each([0, 1, 3, 4, 5, 8, 11])('compares exactly %i bytes', (length) => {
  for (let changed = 0; changed < 16; changed++) {
    const other = Uint8Array.from([9, ...bytesOf(16).with(changed, 0)]);
    expect(equalBytes(viewOf(bytesOf(16)), 1, length, viewOf(other), 2)).toBe(changed < 1 || changed > length);
  }
});

it('passes fields from a reader to a writer, and tells null from empty', () => {
  const values = [null, ...LENGTHS.map(bytesOf), null];
  const [writer, range] = [new JuteWriter(8), new ByteRange()];
  expect([range.isNull, range.start, range.length]).toEqual([false, 0, 0]);
  for (const value of values) writer.writeBuffer(value);
  const encoded = writer.take();
  const reader = new JuteReader(encoded);
  for (const value of values) {
    range.read(reader).write(writer);
    expect([range.isNull, ...range.toBytes()]).toEqual([value === null, ...(value ?? [])]);
  }
  expect(writer.take()).toEqual(encoded);
  for (const value of values) ByteRange.of(value).write(writer);
  expect(writer.take()).toEqual(encoded);
});

it('keeps each text whole while others are encoded', () => {
  const texts = ['', 'a', '名'.repeat(9000), ...Array.from({ length: 300 }, (_, i) => `${'名'.repeat(i)}😀`)];
  expect(texts.map(ByteRange.of).map(String)).toEqual(texts);
  expect(new Set([...'abcd'].map((text) => ByteRange.of(text).view)).size).toBeLessThanOrEqual(2);
});

it('equals neither a prefix nor a longer range', () => {
  expect(['a', 'ab', 'ac', 'abc'].filter((text) => ByteRange.of('ab').equals(ByteRange.of(text)))).toEqual(['ab']);
});

it('reads the rest of a reader again', () => {
  const reader = new JuteReader(Buffer.from('abcd'));
  reader.skip(1);
  expect([`${copyOf(reader).readRemaining()}`, reader.remaining]).toEqual(['bcd', 3]);
});

it.each([
  [15, 6],
  [16, 2],
  [32, 4],
  [384, 48],
  [385, 0],
])('copies %i bytes with %i stores', (length, count) => {
  const to = viewOf(new Uint8Array(length));
  const stores = (['setUint8', 'setInt32', 'setFloat64'] as const).map((name) => vi.spyOn(to, name));
  copyBytes(viewOf(Buffer.alloc(length, 1)), 0, length, to, 0);
  expect(stores.reduce((sum, { mock }) => sum + mock.calls.length, 0)).toBe(count);
});

it('compares four bytes a step', () => {
  const [one, other] = [viewOf(bytesOf(11)), viewOf(bytesOf(11))];
  const byteLoads = vi.spyOn(one, 'getUint8');
  for (const length of [8, 11]) equalBytes(one, 0, length, other, 0);
  expect(byteLoads.mock.calls).toEqual([[8], [9], [10]]);
});

it('fills a chunk of texts to its end, and then starts one of 16 KiB', () => {
  const { bytes } = ByteRange.of('');
  const ranges = ['名'.repeat(bytes.length + 6000), 'a', '名'.repeat(5461), 'b'].map(ByteRange.of);
  expect(ranges.map(({ start }) => start)).toEqual([0, 0, 1, 0]);
  expect(ranges[3]?.bytes.length).toBe(16_384);
});
