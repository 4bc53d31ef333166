/**
 * Passes keys from a terminal to `node:readline`, one line at a time. Type-ahead and pasted text wait for the next
 * prompt, so that each result appears below its command. Control-C and control-Z work at any time.
 */
import { Readable } from 'node:stream';
import { StringDecoder } from 'node:string_decoder';

/** A terminal's input: `process.stdin`, or any stream in its place. */
export type KeySource = Readable & { setRawMode?(isRaw: boolean): unknown };

export interface KeyListener {
  /** Control-C. What was typed ahead is dropped. */
  onInterrupt(): void;
  /** Control-Z. */
  onSuspend(): void;
  /** The terminal is gone, or the input has ended. */
  onEnd(): void;
  /** Sees the keys of the present line first, Enter included. Returns what is left for `node:readline`. */
  filter(keys: string): string;
}

const CONTROL_C = '\x03';
const CONTROL_Z = '\x1a';

/** The type-ahead limit. Beyond it, input is paused, including control-C. */
const HELD_MAX = 1 << 20;

export class Keyboard extends Readable {
  readonly #source: KeySource;
  readonly #listener: KeyListener;
  readonly #decoder = new StringDecoder('utf8');
  /** Typed, and not handed on yet. */
  #held = '';
  /** Whether a line is being read. */
  #isOpen = false;

  constructor(source: KeySource, listener: KeyListener) {
    super({ read: () => undefined });
    this.#source = source;
    this.#listener = listener;
    source.on('data', this.#onData);
    source.on('end', this.#onEnd);
    // This listener is never removed, because resetting a closed terminal reports another error.
    source.on('error', this.#onEnd);
  }

  /** Hands on the keys of one line, up to the next Enter. */
  readLine(): void {
    this.#isOpen = true;
    this.#source.resume();
    this.#pass();
  }

  /** `node:readline` calls it. */
  setRawMode(isRaw: boolean): this {
    this.#source.setRawMode?.(isRaw);
    return this;
  }

  /** Releases the terminal. */
  close(): void {
    this.#isOpen = false;
    this.#source.off('data', this.#onData);
    this.#source.off('end', this.#onEnd);
    this.#source.pause();
  }

  readonly #onData = (bytes: Buffer | string): void => {
    let keys = typeof bytes === 'string' ? bytes : this.#decoder.write(bytes);
    if (keys.includes(CONTROL_C)) {
      this.#held = '';
      this.#listener.onInterrupt();
      return;
    }
    if (keys.includes(CONTROL_Z)) {
      keys = keys.replaceAll(CONTROL_Z, '');
      this.#listener.onSuspend();
    }
    this.#held += keys;
    this.#pass();
    if (this.#held.length > HELD_MAX) this.#source.pause();
  };

  readonly #onEnd = (): void => this.#listener.onEnd();

  #pass(): void {
    if (!this.#isOpen || this.#held === '') return;
    const [line = '', end = ''] = /^[^\r\n]*(\r\n?|\n)?/.exec(this.#held) ?? [];
    this.#held = this.#held.slice(line.length);
    const isWhole = end !== '';
    const keys = this.#listener.filter(isWhole ? `${line.slice(0, -end.length)}\r` : line);
    this.#isOpen = !isWhole;
    // Readline treats a tab as the completion key only at the end of a chunk. Elsewhere it is text.
    const [, start = '', moreTabs = ''] = /^(.*?\t?)(\t*)$/s.exec(keys) ?? [];
    for (const part of [start, ...moreTabs]) if (part !== '') this.push(part);
  }
}
