/**
 * Control-R: looks for a line of the history while one types a part of it, as the shells do. Keys:
 *
 *     control-R          the next older line with that part
 *     control-S          back to the newer one
 *     backspace          a letter less
 *     control-G, escape  gives up: the line is as it was
 *     any other control  takes the line that was found, and does what the key does there
 */
const CONTROL_R = '\x12';
const CONTROL_S = '\x13';
const CONTROL_G = '\x07';
const BACKSPACES = '\x7f\b';
const ESCAPE = '\x1b';

export class HistorySearch {
  readonly #history: readonly string[];
  readonly #before: string;
  #part = '';
  /** The index of the matching line. */
  #index = -1;
  #isFound = true;

  /** @param history newest first */
  constructor(history: readonly string[], line: string) {
    this.#history = history;
    this.#before = line;
  }

  get prompt(): string {
    return `(${this.#isFound ? '' : 'failed '}reverse-i-search)\`${this.#part}': `;
  }

  /** The line to show: the one that was found, or the one from before. */
  get line(): string {
    return this.#history[this.#index] ?? this.#before;
  }

  /**
   * Consumes keys until one ends the search. Returns that key and the rest, or undefined while the search continues.
   */
  press(keys: string): string | undefined {
    let rest = keys;
    while (rest !== '') {
      const key = String.fromCodePoint(rest.codePointAt(0) ?? 0);
      if (key === CONTROL_G || rest === ESCAPE) {
        this.#index = -1;
        return rest.slice(1);
      }
      if (key === CONTROL_R) this.#find(this.#index + 1, 1);
      else if (key === CONTROL_S) this.#find(this.#index - 1, -1);
      else if (BACKSPACES.includes(key)) this.#lookFor([...this.#part].slice(0, -1).join(''));
      else if (key < ' ') return rest;
      else this.#lookFor(this.#part + key);
      rest = rest.slice(key.length);
    }
    return undefined;
  }

  #lookFor(part: string): void {
    const isNarrower = part.startsWith(this.#part);
    this.#part = part;
    this.#find(isNarrower ? Math.max(this.#index, 0) : 0, 1);
  }

  /** The next line with the part in it that is not the one shown. */
  #find(from: number, step: 1 | -1): void {
    this.#isFound = true;
    if (this.#part === '') return;
    const shown = this.#history[this.#index];
    for (let index = from; index >= 0 && index < this.#history.length; index += step) {
      const line = this.#history[index] ?? '';
      if (!line.includes(this.#part) || (line === shown && index !== this.#index)) continue;
      this.#index = index;
      return;
    }
    this.#isFound = false;
  }
}
