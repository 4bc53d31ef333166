import { expect, it } from 'vitest';
import { Asn1Value } from './asn1.ts';
import { oid } from './der.ts';
import { MarshallingError } from './marshalling-error.ts';

const fromHex = (hex: string): Buffer => Buffer.from(hex.replaceAll(' ', ''), 'hex');
const read = (hex: string): Asn1Value => Asn1Value.fromBer(fromHex(hex));

it.each([
  ['a short length', '04 02 aabb'],
  ['a needlessly long length', '04 85 0000000002 aabb'],
  ['bytes behind it', '04 02 aabb 0000ff'],
  ['parts', '24 06 0401aa 0401bb'],
  ['parts without a length', '24 80 0401aa 0400 0401bb 0000'],
  ['parts of parts', 'a0 80 2480 0401aa 0000 2403 0401bb 0000'],
])('reads a string with %s', (_, hex) => {
  expect(read(hex).bytes).toEqual(fromHex('aabb'));
});

it('finds the field behind one without a length, whose contents look like its end', () => {
  expect(read('30 80 3080 04020000 0000 02020800 0000').at(1).integer).toBe(2048);
});

it.each([
  ['2.5.4.3', '550403'],
  ['1.2.840.113549', '2a864886f70d'],
  ['0.9.2342.19200300.100.1.25', '0992268993f22c640119'],
  ['2.999.3', '883703'],
])('reads and writes the OID %s', (dotted, hex) => {
  const value = Asn1Value.fromBer(oid(dotted));
  expect([value.contents.toString('hex'), value.oid]).toEqual([hex, dotted]);
});

it('refuses a value wherever it is cut', () => {
  const whole = fromHex('30 80 308103 020101 2480 0401aa 0000 0000');
  for (let length = 0; length < whole.length; length++) {
    expect(() => Asn1Value.fromBer(whole.subarray(0, length))).toThrow(MarshallingError);
  }
});

it.each<[string, () => unknown]>([
  ['is cut off', () => read('30 03 0402aa bb').children],
  ['is cut off', () => read(`04 ff ${'ff'.repeat(127)}`)],
  ['has neither a length nor parts', () => read('04 80 aa 0000')],
  ['lacks its field 2', () => read('30 02 0500').at(1)],
  ['is nested more than 256 levels deep', () => read('3080'.repeat(100_000))],
  ['is nested more than 256 levels deep', () => read(`2482 0402 ${'2480'.repeat(256)}0400${'0000'.repeat(256)}`).bytes],
  ['is an OID of more than 256 bytes', () => read(`06 82 0101 ${'81'.repeat(257)}`).oid],
  ['has no length, which DER needs', () => Asn1Value.listFromDer(fromHex('3080 0000'))],
])('refuses a value that %s', (fault, use) => {
  expect(use).toThrow(MarshallingError);
  expect(use).toThrow(fault);
});

it('reads the children of a value only once', () => {
  const value = read('30 02 0500');
  expect(value.children).toBe(value.children);
});
