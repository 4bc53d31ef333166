import { expect, it } from 'vitest';
import { decryptBlock, decryptRc2Cbc, expandKey } from './rc2.ts';

const fromHex = (hex: string): Buffer => Buffer.from(hex, 'hex');
const ZEROS = '0000000000000000';
const KEY = '88bca90e90875a7f0f79c384627bafb2';

it.each([
  [ZEROS, 63, ZEROS, 'ebb773f993278eff'],
  ['ffffffffffffffff', 64, 'ffffffffffffffff', '278b27e42e2f0d49'],
  ['3000000000000000', 64, '1000000000000001', '30649edf9be7d2c2'],
  ['88', 64, ZEROS, '61a8a244adacccf0'],
  ['88bca90e90875a', 64, ZEROS, '6ccf4308974c267f'],
  [KEY, 64, ZEROS, '1a807d272bbe5db1'],
  [KEY, 128, ZEROS, '2269552ab0f85ca6'],
  [`${KEY}16f80a6f85920584c42fceb0be255daf1e`, 129, ZEROS, '5b78d3a43dfff1f1'],
])('decrypts test vector %# of RFC 2268', (key, bits, plain, encrypted) => {
  const block = fromHex(encrypted);
  decryptBlock(expandKey(fromHex(key), bits), block);
  expect(block.toString('hex')).toBe(plain);
});

// The block decrypts to zeros, so the plain text is the IV.
it.each([
  ['aabbccddeeff0202', 'aabbccddeeff'],
  ['0808080808080808', ''],
  ['aabbccddeeff0302', undefined],
  ['aabbccddeeff0000', undefined],
  ['0909090909090909', undefined],
])('removes the padding of %s, if it is right', (iv, plain) => {
  const decrypted = decryptRc2Cbc({ key: fromHex(KEY), iv: fromHex(iv) }, fromHex('2269552ab0f85ca6'));
  expect(decrypted?.toString('hex')).toBe(plain);
});

it.each([0, 7, 9])('refuses %i bytes', (length) => {
  expect(decryptRc2Cbc({ key: fromHex(KEY), iv: fromHex(ZEROS) }, Buffer.alloc(length))).toBeUndefined();
});
