/** One line on a terminal, which is rewritten. Elsewhere it prints nothing. */

const EVERY_MS = 200;
const CLEAR_LINE = '\r\u001b[K';

export class Progress {
  #shownAtMs = performance.now();
  #isShown = false;

  show(text: string): void {
    if (!process.stderr.isTTY || performance.now() - this.#shownAtMs < EVERY_MS) return;
    this.#shownAtMs = performance.now();
    this.#isShown = true;
    process.stderr.write(`${CLEAR_LINE}simulate: ${text}`);
  }

  clear(): void {
    if (this.#isShown) process.stderr.write(CLEAR_LINE);
    this.#isShown = false;
  }
}
