import { expect, it } from 'vitest';
import { Arena } from './arena.ts';

it('allocates zeroed pieces that do not overlap', () => {
  const arena = new Arena();
  const lengths = [1, 8, 3, 3, 3, 100, 1, 7];
  const pieces = lengths.map((length, at) => {
    const piece = arena.allocate(length);
    expect(piece).toEqual(Buffer.alloc(length));
    return piece.fill(at + 1);
  });
  expect(pieces).toEqual(lengths.map((length, at) => Buffer.alloc(length, at + 1)));
});

it('fills each block, and doubles its memory until blocks have 64 MiB', () => {
  const arena = new Arena();
  const blocks = new Set(Array.from({ length: 25 }, () => arena.allocate(8 * 2 ** 20).buffer));
  expect([...blocks].map(({ byteLength }) => byteLength / 2 ** 20)).toEqual([8, 8, 16, 32, 64, 64, 64]);
});

it('allocates no spare memory for its first two pieces', () => {
  const arena = new Arena();
  expect([1, 1].map((length) => arena.allocate(length).buffer.byteLength)).toEqual([1, 1]);
});
