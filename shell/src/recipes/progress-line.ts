const PAUSE_MS = 250;
const ERASE_LINE = '\r\x1b[K';

/** A line on stderr that says how far a long command is. Only a terminal gets it, and it is erased at the end. */
export class ProgressLine implements Disposable {
  readonly #timer: NodeJS.Timeout | undefined;
  #isShown = false;

  /** @param describe must return no text that others have written */
  constructor(describe: () => string) {
    const { stderr } = process;
    if (!stderr.isTTY) return;
    this.#timer = setInterval(() => {
      this.#isShown = true;
      // A line that wraps can't be erased.
      stderr.write(ERASE_LINE + `${describe()}. Ctrl-C stops.`.slice(0, (stderr.columns || 80) - 1));
    }, PAUSE_MS);
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
    if (this.#isShown) process.stderr.write(ERASE_LINE);
  }
}
