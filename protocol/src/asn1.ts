/**
 * Reads ASN.1 values (X.690). Certificates are in DER. Key stores may be in BER, as Bouncy Castle, NSS and Windows write it.
 *
 *     value  = tag length contents | tag 80 { value } 00 00      ; the second form only in BER, for a constructed value
 *     length = 00..7f | 80+n octet{n}
 *
 * A tag is one byte: neither format has tag numbers above 30. The children of a value are read once, when they are first
 * needed. So the time is linear, and a part that we don't use may hold anything.
 */
import { MarshallingError } from './marshalling-error.ts';

const CONSTRUCTED = 0x20;
const INDEFINITE = 0x80;
/** Far above any store in use, and far below what overflows the stack. */
const DEPTH_MAX = 256;
/** Far above any OID in use. The time to decode an arc grows with the square of its length. */
const OID_BYTES_MAX = 256;

/** One value, as a view of the bytes that it was read from. Every member throws MarshallingError if they are cut or damaged. */
export class Asn1Value {
  readonly tag: number;
  /** What follows tag and length, as it stands. */
  readonly contents: Buffer;
  /** With tag and length. */
  readonly encoded: Buffer;
  readonly #depth: number;
  #children: readonly Asn1Value[] | undefined;

  /** The BER value at the start of `bytes`. What follows is ignored, because some tools pad their files. */
  static fromBer(bytes: Buffer): Asn1Value {
    return new Asn1Value(bytes, 0);
  }

  /** The values that fill `bytes`. As in DER, each must state its length. */
  static listFromDer(bytes: Buffer): Asn1Value[] {
    const values = Asn1Value.#readAll(bytes, 0);
    if (values.some(({ encoded }) => encoded[1] === INDEFINITE)) throw malformed('has no length, which DER needs');
    return values;
  }

  static #readAll(bytes: Buffer, depth: number, { untilEndMark = false } = {}): Asn1Value[] {
    const values: Asn1Value[] = [];
    for (let at = 0; untilEndMark ? bytes[at] !== 0 || bytes[at + 1] !== 0 : at < bytes.length;) {
      const value = new Asn1Value(bytes.subarray(at), depth);
      values.push(value);
      at += value.encoded.length;
    }
    return values;
  }

  private constructor(bytes: Buffer, depth: number) {
    const [tag, first] = [bytes[0], bytes[1]];
    if (tag === undefined || first === undefined) throw malformed('is cut off');
    if (depth >= DEPTH_MAX) throw malformed(`is nested more than ${DEPTH_MAX} levels deep`);
    this.tag = tag;
    this.#depth = depth;
    if (first === INDEFINITE) {
      if (!this.isConstructed) throw malformed('has neither a length nor parts');
      // Only the children tell where it ends.
      this.#children = Asn1Value.#readAll(bytes.subarray(2), depth + 1, { untilEndMark: true });
      const end = this.#children.reduce((sum, { encoded }) => sum + encoded.length, 2);
      this.contents = bytes.subarray(2, end);
      this.encoded = bytes.subarray(0, end + 2);
      return;
    }
    const start = first < INDEFINITE ? 2 : 2 + first - INDEFINITE;
    const end = start + (first < INDEFINITE ? first : toNumber(bytes.subarray(2, start)));
    if (end > bytes.length) throw malformed('is cut off');
    this.contents = bytes.subarray(start, end);
    this.encoded = bytes.subarray(0, end);
  }

  /** Whether its contents are values. */
  get isConstructed(): boolean {
    return (this.tag & CONSTRUCTED) !== 0;
  }

  /** None if it is not constructed. */
  get children(): readonly Asn1Value[] {
    this.#children ??= this.isConstructed ? Asn1Value.#readAll(this.contents, this.#depth + 1) : [];
    return this.#children;
  }

  at(index: number): Asn1Value {
    const child = this.children[index];
    if (child === undefined) throw malformed(`lacks its field ${index + 1}`);
    return child;
  }

  /** The contents of a string. BER may cut it into parts, which are joined here. */
  get bytes(): Buffer {
    if (!this.isConstructed) return this.contents;
    const parts: Buffer[] = [];
    const collect = (value: Asn1Value): void => {
      if (value.isConstructed) value.children.forEach(collect);
      else parts.push(value.contents);
    };
    collect(this);
    return Buffer.concat(parts);
  }

  /** With dots: `2.5.4.3`. */
  get oid(): string {
    if (this.contents.length > OID_BYTES_MAX) throw malformed(`is an OID of more than ${OID_BYTES_MAX} bytes`);
    const arcs: bigint[] = [];
    let arc = 0n;
    for (const byte of this.contents) {
      arc = (arc << 7n) | BigInt(byte & 0x7f);
      if (byte >= 0x80) continue;
      arcs.push(arc);
      arc = 0n;
    }
    const [firstTwo = 0n, ...rest] = arcs;
    const first = firstTwo < 80n ? firstTwo / 40n : 2n;
    return [first, firstTwo - first * 40n, ...rest].join('.');
  }

  /** Read without a sign, and exact up to 2^53. */
  get integer(): number {
    return toNumber(this.contents);
  }
}

const toNumber = (digits: Buffer): number => digits.reduce((sum, byte) => sum * 256 + byte, 0);

const malformed = (fault: string): MarshallingError => new MarshallingError(`an ASN.1 value ${fault}`);
