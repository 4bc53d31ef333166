import { JuteReader, type JuteWriter } from 'zookeeper-protocol-ts';

const NO_BYTES: Buffer = Buffer.alloc(0);
const NO_VIEW = viewOf(NO_BYTES);

/** Encoded texts share chunks, so that each needs no view of its own. A chunk is never overwritten. */
let texts = { bytes: NO_BYTES, view: NO_VIEW, used: 0 };
const TEXT_CHUNK_BYTES = 16_384;

/**
 * A jute buffer or string where it lies in memory: in a request, a log entry or the tree. Creating a typed array or a
 * string for a field costs more than the rest of a small write, so the hot paths pass ranges and reuse them.
 */
export class ByteRange {
  bytes = NO_BYTES;
  /** The same memory as `bytes`. */
  view = NO_VIEW;
  start = 0;
  /** 0 for null. */
  length = 0;
  isNull = false;

  /** A range over the bytes, or over the UTF-8 of the text. */
  static of(value: Uint8Array | string | null): ByteRange {
    if (value === null) return new ByteRange().setNull();
    if (typeof value === 'string') return new ByteRange().setText(value);
    const bytes = Buffer.isBuffer(value) ? value : Buffer.from(value.buffer, value.byteOffset, value.length);
    return new ByteRange().set(bytes, viewOf(bytes), 0, bytes.length);
  }

  set(bytes: Buffer, view: DataView, start: number, length: number): this {
    // Storing a young object in an old one costs a write barrier, and most moves stay within one chunk.
    if (this.view !== view) {
      this.bytes = bytes;
      this.view = view;
    }
    this.start = start;
    this.length = length;
    this.isNull = false;
    return this;
  }

  /** Moves to the UTF-8 of a text. */
  setText(text: string): this {
    makeRoomForText(text.length * 3);
    this.set(texts.bytes, texts.view, texts.used, texts.bytes.write(text, texts.used));
    texts.used += this.length;
    return this;
  }

  setNull(): this {
    this.set(NO_BYTES, NO_VIEW, 0, 0).isNull = true;
    return this;
  }

  /** Moves to the reader's next field. */
  read(reader: JuteReader): this {
    const length = reader.skipBuffer();
    return length < 0 ? this.setNull() : this.set(reader.bytes, reader.view, reader.position - length, length);
  }

  /** Writes the length and the bytes. */
  write(writer: JuteWriter): void {
    const at = writer.reserve(4 + this.length);
    writer.view.setInt32(at, this.isNull ? -1 : this.length);
    copyBytes(this.view, this.start, this.length, writer.view, at + 4);
  }

  equals({ view, start, length }: ByteRange): boolean {
    return length === this.length && equalBytes(this.view, this.start, length, view, start);
  }

  /** A view of the bytes, not a copy. */
  toBytes(): Uint8Array {
    return new Uint8Array(this.bytes.buffer, this.bytes.byteOffset + this.start, this.length);
  }

  toString(): string {
    return this.bytes.toString('utf8', this.start, this.start + this.length);
  }
}

function makeRoomForText(bytesMax: number): void {
  if (texts.used + bytesMax <= texts.bytes.length) return;
  const bytes = Buffer.alloc(Math.max(bytesMax, TEXT_CHUNK_BYTES));
  texts = { bytes, view: viewOf(bytes), used: 0 };
}

export function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}

/** A second reader for what the first has left. */
export const copyOf = ({ bytes, view, position, remaining }: JuteReader): JuteReader =>
  new JuteReader(bytes, { start: position, end: position + remaining, view });

/** Up to this size, a loop is faster than creating the two typed arrays that a native copy needs. */
const LOOP_BYTES_MAX = 384;

/** Copies between ranges that don't overlap. */
export function copyBytes(from: DataView, start: number, length: number, to: DataView, at: number): void {
  if (length < 16 || length > LOOP_BYTES_MAX) return copyIntegers(from, start, length, to, at);
  // Two doubles a step. The last step may overlap the one before.
  for (let i = 0; i < length; i += 16) {
    const offset = Math.min(i, length - 16);
    const first = from.getFloat64(start + offset, true);
    const second = from.getFloat64(start + offset + 8, true);
    // A double keeps its bits, unless it is a NaN.
    if (Number.isNaN(first) || Number.isNaN(second)) return copyIntegers(from, start, length, to, at);
    to.setFloat64(at + offset, first, true);
    to.setFloat64(at + offset + 8, second, true);
  }
}

function copyIntegers(from: DataView, start: number, length: number, to: DataView, at: number): void {
  if (length > LOOP_BYTES_MAX) {
    const source = new Uint8Array(from.buffer, from.byteOffset + start, length);
    return new Uint8Array(to.buffer, to.byteOffset, to.byteLength).set(source, at);
  }
  let i = 0;
  for (; i + 4 <= length; i += 4) to.setInt32(at + i, from.getInt32(start + i, true), true);
  for (; i < length; i++) to.setUint8(at + i, from.getUint8(start + i));
}

export function equalBytes(one: DataView, start: number, length: number, other: DataView, at: number): boolean {
  let i = 0;
  for (; i + 4 <= length; i += 4) if (one.getInt32(start + i, true) !== other.getInt32(at + i, true)) return false;
  for (; i < length; i++) if (one.getUint8(start + i) !== other.getUint8(at + i)) return false;
  return true;
}

/** Moves `target` to a copy of another range, followed by an ASCII text. */
export function setJoined(target: ByteRange, { view, start, length }: ByteRange, ascii: string): void {
  makeRoomForText(length + ascii.length);
  copyBytes(view, start, length, texts.view, texts.used);
  for (let i = 0; i < ascii.length; i++) texts.bytes[texts.used + length + i] = ascii.charCodeAt(i);
  target.set(texts.bytes, texts.view, texts.used, length + ascii.length);
  texts.used += target.length;
}
