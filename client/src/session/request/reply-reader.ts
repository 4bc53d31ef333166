/**
 * Splits the bytes from a server into replies. An oversized reply is skipped as it arrives. Only its header is
 * returned, so that the session can identify the request. Later replies are read as usual.
 */
import { FrameReader, JuteReader, MarshallingError, SpecialXid } from 'zookeeper-protocol-ts';

/** The size of a ReplyHeader: xid, zxid, error code. */
const HEADER_BYTES = 16;

/** The largest value of a frame's length field. */
export const LONGEST_REPLY_BYTES = 0x7fff_ffff;

export class ReplyReader {
  readonly #frames: FrameReader;
  readonly #replyBytesMax: number;
  /** Bytes of a reply over the limit that are still to come, or to be dropped. */
  #skipping = 0;
  #oversizedBytes = 0;

  constructor(replyBytesMax: number) {
    this.#replyBytesMax = replyBytesMax;
    // `next` applies the limit.
    this.#frames = new FrameReader({ frameBytesMax: LONGEST_REPLY_BYTES });
  }

  /** The length of the last reply if it was oversized and only its header was returned. Otherwise 0. */
  get oversizedBytes(): number {
    return this.#oversizedBytes;
  }

  /** Whether a reply has arrived in part. An event doesn't count. */
  get isWithinReply(): boolean {
    return this.#skipping > 0 || (this.#frames.peekInt(4) ?? SpecialXid.notification) !== SpecialXid.notification;
  }

  /** Whether anything has arrived in part. */
  get isWithinFrame(): boolean {
    return this.#frames.buffered > 0;
  }

  push(bytes: Uint8Array): void {
    this.#frames.push(bytes);
  }

  /**
   * The next reply, or undefined until more bytes arrive.
   * @param bytesMax a higher limit for this reply
   * @throws MarshallingError for a length that makes no sense
   */
  next(bytesMax = 0): JuteReader | undefined {
    if (this.#skipping > 0 && !this.#skip()) return undefined;
    const length = this.#frames.peekInt(0);
    this.#oversizedBytes = 0;
    if (length === undefined || length <= Math.max(this.#replyBytesMax, bytesMax)) return this.#frames.nextReader();
    const head = this.#frames.peek(4 + HEADER_BYTES);
    if (head === undefined) return undefined;
    this.#oversizedBytes = length;
    this.#skipping = 4 + length;
    this.#skip();
    return new JuteReader(head.subarray(4));
  }

  /** For what must be read whole. @throws MarshallingError if the last reply was over the limit */
  requireWhole(): void {
    if (this.#oversizedBytes === 0) return;
    throw new MarshallingError(`a frame of ${this.#oversizedBytes} bytes; at most ${this.#replyBytesMax} are accepted`);
  }

  /** Drops what has arrived of the reply. Returns whether that was the last of it. */
  #skip(): boolean {
    const arrived = Math.min(this.#skipping, this.#frames.buffered);
    this.#frames.skip(arrived);
    this.#skipping -= arrived;
    return this.#skipping === 0;
  }
}
