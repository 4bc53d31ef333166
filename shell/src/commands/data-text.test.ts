import { describe, expect, it } from 'vitest';
import { fromBase64, hexDump } from './data-text.ts';

describe('data as text', () => {
  it("is a hex dump in the original's form", () => {
    const data = Buffer.from([...Buffer.from('hello'), 0x7f, 0xff, ...Array.from({ length: 10 }, (_, i) => i + 0x1a)]);
    expect(hexDump(data)).toEqual([
      '         +-------------------------------------------------+',
      '         |  0  1  2  3  4  5  6  7  8  9  a  b  c  d  e  f |',
      '+--------+-------------------------------------------------+----------------+',
      '|00000000| 68 65 6c 6c 6f 7f ff 1a 1b 1c 1d 1e 1f 20 21 22 |hello........ !"|',
      '|00000010| 23                                              |#               |',
      '+--------+-------------------------------------------------+----------------+',
    ]);
    expect(hexDump(Buffer.alloc(0))).toEqual(['']);
  });

  it.each([
    ['aGVsbG8=', 'hello'],
    ['aGVsbG8', 'hello'],
    ['aGVs\nbG8=\n', 'hello'],
    ['', ''],
  ])('is read from base64: %j', (text, expected) => {
    expect(fromBase64(text).toString()).toBe(expected);
  });

  it.each([['aGVsbG8*'], ['a'], ['aGVsbG8==='], ['größe']])('%s is no base64', (text) => {
    expect(() => fromBase64(text)).toThrow('the data are not in base64');
  });
});
