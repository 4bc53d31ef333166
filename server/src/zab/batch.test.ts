import { expect, it } from 'vitest';
import { InvariantError } from '../invariant.ts';
import { Batch, BatchWriter } from './batch.ts';
import { batch, proposal, zxid } from './zab.fixture.ts';

it('holds a transaction as a PROPOSAL packet', () => {
  const { bytes } = Batch.of({ zxid: zxid(3, 7), bytes: Uint8Array.of(0xaa, 0xbb) });
  expect(bytes.toString('hex')).toBe('00000002 0000000300000007 00000002 aabb ffffffff'.replaceAll(' ', ''));
});

it('finds transactions of different sizes', () => {
  const { first, last, count, txnBytes } = batch(1, 9, 11);
  expect([first, last, count, txnBytes]).toEqual([zxid(1, 9), zxid(1, 11), 3, 11]);
  expect([...batch(1, 9, 11)]).toEqual([proposal(1, 9), proposal(1, 10), proposal(1, 11)]);
});

it.each([
  [7, undefined, batch(1, 8, 11)],
  [8, batch(1, 8), batch(1, 9, 11)],
  [10, batch(1, 8, 10), batch(1, 11)],
  [11, batch(1, 8, 11), undefined],
  [12, batch(1, 8, 11), undefined],
])('splits after transaction %i', (counter, head, tail) => {
  expect({ ...batch(1, 8, 11).upTo(zxid(1, counter)) }).toEqual({ ...head });
  expect({ ...batch(1, 8, 11).after(zxid(1, counter)) }).toEqual({ ...tail });
});

it('makes no new batch if nothing is split off', () => {
  const whole = batch(1, 8, 11);
  expect(whole.upTo(whole.last)).toBe(whole);
});

it('writes only the closed transactions, and never overwrites a batch that was taken', () => {
  const writer = new BatchWriter();
  const write = (first: number, last: number) => {
    for (let counter = first; counter <= last; counter++) {
      writer.open(1, counter).writeString('dropped');
      writer.open(1, counter).writeRaw(proposal(1, counter).bytes);
      writer.close();
    }
    writer.open(1, last + 1).writeRaw(Buffer.alloc(300_000));
    expect([writer.count, writer.length]).toEqual([last - first + 1, batch(1, first, last).bytes.length]);
    return writer.take();
  };
  const taken = [write(9, 11), write(2 ** 31, 2 ** 31 + 1)];
  expect(taken.map((each) => ({ ...each }))).toEqual([{ ...batch(1, 9, 11) }, { ...batch(1, 2 ** 31, 2 ** 31 + 1) }]);
  expect(() => writer.take()).toThrow(InvariantError);
});
