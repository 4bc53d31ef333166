import { type JuteReader, MarshallingError, pathProblem } from 'zookeeper-protocol-ts';
import { ByteRange, equalBytes, setJoined } from '../byte-range.ts';

const SLASH = 0x2f;
const DOT = 0x2e;
const RESERVED = ByteRange.of('/zookeeper/');

/** A path as UTF-8, where it lies in memory. One pass hashes and checks it. It becomes a string only on demand. */
export class ZnodePath {
  /** Call {@link scan} after moving it. */
  readonly range = new ByteRange();
  hash = 0;
  /** The index of the last slash; -1 if there is none. */
  lastSlash = -1;
  /** Valid, ASCII, and without a component that starts with a dot. Other paths are checked as strings. */
  #isPlain = false;
  #text: string | undefined;

  static of(text: string): ZnodePath {
    const path = new ZnodePath();
    path.range.setText(text);
    path.scan().#text = text;
    return path;
  }

  /** Moves to the reader's next field. @throws MarshallingError */
  read(reader: JuteReader): this {
    if (this.range.read(reader).isNull) throw new MarshallingError(`path is null at byte ${reader.offset - 4}`);
    return this.scan();
  }

  scan(): this {
    const { bytes, start, length } = this.range;
    let hash = 0;
    let lastSlash = -1;
    let isPlain = bytes[start] === SLASH;
    for (let i = 0; i < length; i++) {
      const byte = bytes[start + i] as number; // The range lies within its bytes.
      hash = Math.imul(hash ^ byte, 0x0100_0193);
      if (byte > SLASH && byte < 0x7f) continue;
      if (byte < 0x20 || byte > SLASH || (byte >= DOT && i > 0 && lastSlash === i - 1)) isPlain = false;
      if (byte === SLASH) lastSlash = i;
    }
    // FNV-1a mixes upwards only, and the index uses both ends.
    hash = Math.imul(hash ^ (hash >>> 15), 0x2c1b_3c6d);
    this.hash = hash ^ (hash >>> 15);
    this.lastSlash = lastSlash;
    this.#isPlain = isPlain && lastSlash < length - 1;
    this.#text = undefined;
    return this;
  }

  get isValid(): boolean {
    return this.#isPlain || pathProblem(this.toString()) === undefined;
  }

  get hasNul(): boolean {
    return !this.#isPlain && this.toString().includes('\0');
  }

  get isRoot(): boolean {
    return this.range.length === 1 && this.lastSlash === 0;
  }

  get isAbsolute(): boolean {
    return this.#isPlain || this.toString().startsWith('/');
  }

  get isReserved(): boolean {
    return isReserved(this.range);
  }

  /** The length in UTF-16 units, which Apache ZooKeeper's statistics count. */
  get units(): number {
    return this.#isPlain ? this.range.length : this.toString().length;
  }

  /** The root's parent is the root. @param reused a path to move, instead of a new one */
  parent(reused?: ZnodePath): ZnodePath {
    if (this.lastSlash <= 0) return ROOT_PATH;
    const parent = reused ?? new ZnodePath();
    const { bytes, view, start } = this.range;
    parent.range.set(bytes, view, start, this.lastSlash);
    return parent.scan();
  }

  /** This path with ASCII characters added to its end. */
  withSuffix(suffix: string): ZnodePath {
    // Decoding replaces bytes that are not UTF-8.
    if (!this.#isPlain) return ZnodePath.of(this.toString() + suffix);
    const path = new ZnodePath();
    setJoined(path.range, this.range, suffix);
    return path.scan();
  }

  /** Moves the range to the first component of this valid path. */
  firstName(into: ByteRange): ByteRange {
    const { bytes, view, start, length } = this.range;
    let end = 1;
    while (end < length && bytes[start + end] !== SLASH) end++;
    return into.set(bytes, view, start + 1, end - 1);
  }

  toString(): string {
    this.#text ??= this.range.toString();
    return this.#text;
  }
}

export const ROOT_PATH = ZnodePath.of('/');

/** Whether a path is below /zookeeper, where the quotas and the member list are. */
export const isReserved = ({ view, start, length }: ByteRange): boolean =>
  length >= RESERVED.length && equalBytes(RESERVED.view, RESERVED.start, RESERVED.length, view, start);

/** Counts the bytes that clients read or write, by path. */
export interface Traffic {
  recordAt(path: ZnodePath, bytes: number): void;
}
