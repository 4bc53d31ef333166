/**
 * What a stream of values makes of each state of its znode.
 *
 * What must always hold: the first state gives a value or an error, so that no program waits for ever while it starts.
 * After that, bad data is reported and gives nothing, so that the last good value stays in effect.
 */

import { hasCode } from '../errors/errors.ts';
import { type DeserializationError, toDeserializationError } from './deserialization-error.ts';
import type { Znode } from './znode.ts';

export class LiveValue<T> {
  readonly #read: (node: Znode) => T;
  readonly #fallback: T | undefined;
  readonly #report: (error: unknown) => void;
  #isStart = true;
  #isMissing = false;

  /** @param fallback the value of a missing znode, and of bad data at the start */
  constructor(read: (node: Znode) => T, fallback: T | undefined, report: (error: unknown) => void) {
    this.#read = read;
    this.#fallback = fallback;
    this.#report = report;
  }

  /** The value to emit, if there is one. @throws DeserializationError for bad data at the start, without a fallback */
  next(node: Znode | undefined): { readonly value: T | undefined } | undefined {
    const isStart = this.#isStart;
    this.#isStart = false;
    const wasMissing = this.#isMissing;
    this.#isMissing = node === undefined;
    // After each outage, a stream reports that a missing znode may have come and gone. That is no new value.
    if (node === undefined) return wasMissing ? undefined : { value: this.#fallback };
    try {
      return { value: this.#read(node) };
    } catch (cause) {
      if (!isStart) return void this.#report(cause);
      // An empty znode is a parent, or still waits for its first value.
      if (node.data.length === 0) return { value: this.#fallback };
      const error = hasCode<DeserializationError>(cause, 'DESERIALIZATION')
        ? cause
        : toDeserializationError(node, cause);
      if (this.#fallback === undefined) throw error;
      this.#report(error);
      return { value: this.#fallback };
    }
  }
}
