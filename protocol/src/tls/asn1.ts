/** Reads and writes ASN.1 values (X.690). */
import asn1, { type Asn1 } from 'node-forge/lib/asn1.js';

/** A decoded value. */
export class Asn1Value {
  readonly #node: Asn1;

  private constructor(node: Asn1) {
    this.#node = node;
  }

  static decode(bytes: Buffer): Asn1Value {
    return new Asn1Value(asn1.fromDer(bytes.toString('latin1'), { decodeBitStrings: false, parseAllBytes: false }));
  }

  get children(): Asn1Value[] {
    const { value } = this.#node;
    return typeof value === 'string' ? [] : value.map((child) => new Asn1Value(child));
  }

  at(index: number): Asn1Value {
    const child = this.children[index];
    if (child === undefined) throw new RangeError('an ASN.1 field is missing');
    return child;
  }

  /** The contents. BER may cut an octet string into parts, which are joined here. */
  get bytes(): Buffer {
    const { value } = this.#node;
    if (typeof value === 'string') return Buffer.from(value, 'latin1');
    return Buffer.concat(this.children.map((child) => child.bytes));
  }

  get oid(): string {
    return asn1.derToOid(this.bytes.toString('latin1'));
  }

  get integer(): number {
    return this.bytes.readUIntBE(0, this.bytes.length);
  }

  get der(): Buffer {
    return Buffer.from(asn1.toDer(this.#node).getBytes(), 'latin1');
  }
}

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

export const oid = (dotted: string): Buffer => encode(Tag.oid, Buffer.from(asn1.oidToDer(dotted).getBytes(), 'latin1'));
