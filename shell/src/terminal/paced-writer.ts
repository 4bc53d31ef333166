/**
 * Writes long texts in chunks, with backpressure. It yields between chunks, so that control-C can interrupt a listing.
 * Later writes queue behind a long text. Otherwise short texts are written at once.
 */
import type { Writable } from 'node:stream';
import { setImmediate as turn } from 'node:timers/promises';

const PIECE_BYTES = 64 * 1024;

export class PacedWriter {
  readonly #signal: AbortSignal | undefined;
  /** Settles when all pending output is written. Undefined if there is none. */
  #leaving: Promise<void> | undefined;

  /** @param signal aborting drops the pending output */
  constructor(signal?: AbortSignal) {
    this.#signal = signal;
  }

  /** Resolves when the next text may be written. Never rejects, because the stream's owner handles its errors. */
  write(stream: Writable, text: string | Uint8Array): Promise<void> {
    if (this.#leaving !== undefined || text.length > PIECE_BYTES) {
      return this.#await(this.#leave(stream, text, this.#leaving));
    }
    return stream.write(text) ? Promise.resolve() : this.#await(drained(stream));
  }

  #await(end: Promise<void>): Promise<void> {
    const leaving = end.then(() => {
      if (this.#leaving === leaving) this.#leaving = undefined;
    });
    this.#leaving = leaving;
    return leaving;
  }

  async #leave(stream: Writable, text: string | Uint8Array, before: Promise<void> | undefined): Promise<void> {
    await before;
    const bytes = typeof text === 'string' ? Buffer.from(text) : text;
    for (let at = 0; at < bytes.length; at += PIECE_BYTES) {
      if (this.#signal?.aborted === true || stream.destroyed) return;
      if (!stream.write(bytes.subarray(at, at + PIECE_BYTES))) await drained(stream);
      else await turn();
    }
  }
}

/** Resolves when the stream takes more, or never will. */
function drained(stream: Writable): Promise<void> {
  return new Promise((resolve) => {
    if (!stream.writableNeedDrain || stream.destroyed) return resolve();
    const end = () => {
      for (const event of ['drain', 'close', 'error']) stream.off(event, end);
      resolve();
    };
    for (const event of ['drain', 'close', 'error']) stream.on(event, end);
  });
}
