/** Writes ASN.1 values in DER (X.690). */

export const Tag = {
  boolean: 0x01,
  integer: 0x02,
  bitString: 0x03,
  octetString: 0x04,
  oid: 0x06,
  utf8String: 0x0c,
  utcTime: 0x17,
  generalizedTime: 0x18,
  sequence: 0x30,
  set: 0x31,
} as const;

/** Tag, length and contents. Strings are written as UTF-8. */
export function encode(tag: number, ...parts: readonly (Uint8Array | string)[]): Buffer {
  const contents = Buffer.concat(parts.map((part) => Buffer.from(part)));
  const digits: number[] = [];
  for (let left = contents.length; left > 0; left >>= 8) digits.unshift(left & 0xff);
  const length = contents.length < 0x80 ? [contents.length] : [0x80 | digits.length, ...digits];
  return Buffer.concat([Buffer.from([tag, ...length]), contents]);
}

export const sequence = (...parts: readonly Uint8Array[]): Buffer => encode(Tag.sequence, ...parts);

/** @param dotted such as `2.5.4.3`, with arcs below 2^32 */
export function oid(dotted: string): Buffer {
  const [first = 0, second = 0, ...rest] = dotted.split('.').map(Number);
  const octets = [first * 40 + second, ...rest].flatMap((arc) => {
    const digits = [arc & 0x7f];
    for (let left = arc >>> 7; left > 0; left >>>= 7) digits.unshift(0x80 | (left & 0x7f));
    return digits;
  });
  return encode(Tag.oid, Buffer.from(octets));
}
