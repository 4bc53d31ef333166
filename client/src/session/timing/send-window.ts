/**
 * Limits the requests in flight to what the server has lately answered in a short span. Answers keep their order, so a
 * heartbeat then waits about that long, however much the program writes. The limit doubles with each quicker round trip.
 */
import { ITEM_BYTES } from '../../checks/memory-limits.ts';

/** For small replies. It shrinks as they grow. */
const BYTES_MIN = 64 * ITEM_BYTES;
/** Slow requests may follow quick ones. Apache's server works on 1,000 requests at once, so more would gain nothing. */
const BYTES_MAX = 1024 * ITEM_BYTES;
/** Of the session timeout. The proven lease is about eight such spans old. */
const SPAN_SHARE = 1 / 32;

export class SendWindow {
  readonly #spanMs: number;
  /** The number of the present span. */
  #span = 0;
  #bytes = 0;
  #bytesBefore = 0;
  /** The mean of about the last eight. */
  #replyBytes = 0;

  constructor(sessionTimeoutMs: number) {
    this.#spanMs = SPAN_SHARE * sessionTimeoutMs;
  }

  onAnswered({ bytes, replyBytes }: { bytes: number; replyBytes: number }, now: number): void {
    this.#advance(now);
    this.#bytes += bytes;
    this.#replyBytes += (replyBytes - this.#replyBytes) / 8;
  }

  bytesMax(now: number): number {
    this.#advance(now);
    const leastBytes = BYTES_MIN / (1 + this.#replyBytes / ITEM_BYTES);
    return Math.min(Math.max(leastBytes, this.#bytesBefore, this.#bytes), BYTES_MAX);
  }

  #advance(now: number): void {
    const span = Math.floor(now / this.#spanMs);
    if (span === this.#span) return;
    this.#bytesBefore = span === this.#span + 1 ? this.#bytes : 0;
    this.#bytes = 0;
    this.#span = span;
  }
}
