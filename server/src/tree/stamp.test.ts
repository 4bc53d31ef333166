import { expect, it } from 'vitest';
import { toZxid } from 'zookeeper-protocol-ts';
import { Stamp } from './stamp.ts';

const ZXIDS = [-1n, 0n, 1n, 0x7fff_ffffn, 0x8000_0000n, 0xffff_ffffn, 0x1_0000_0000n, 2n ** 63n - 1n].map(toZxid);

it('orders zxids as BigInts do', () => {
  for (const a of ZXIDS)
    for (const b of ZXIDS) expect(Math.sign(Stamp.of(a).compare(Stamp.of(b)))).toBe(Math.sign(Number(a - b)));
});

it('reads and writes the eight bytes of a zxid', () => {
  const [view, stamp] = [new DataView(new ArrayBuffer(11)), new Stamp()];
  expect([stamp.zxid, stamp.time, Stamp.of(toZxid(1n)).time, Stamp.of(toZxid(1n), 9).time]).toEqual([0n, 0, 0, 9]);
  for (const zxid of ZXIDS) {
    Stamp.of(zxid).writeZxid(view, 3);
    expect([view.getBigInt64(3), stamp.readZxid(view, 3).zxid, stamp.compare(Stamp.of(zxid))]).toEqual([zxid, zxid, 0]);
  }
});
