/**
 * Reads lines from a terminal with `node:readline`. Adds reading one line at a time (`Keyboard`), history search with
 * control-R, and resuming after control-Z and `fg`.
 */
import { createInterface, type Interface } from 'node:readline';
import type { Completion } from './completion.ts';
import type { Streams } from './printer.ts';
import { HistorySearch } from './terminal/history-search.ts';
import { Keyboard, type KeySource } from './terminal/keyboard.ts';

/** An interactive terminal. */
export interface Terminal extends Streams {
  readonly input: KeySource;
  /** Job control: stops the processes of the terminal, and returns when they resume. */
  readonly suspend: () => void;
  /** Calls `listener` when the process resumes after any stop. Returns a function that removes the listener. */
  readonly onContinue: (listener: () => void) => () => void;
}

export interface LineEditorOptions {
  /** Lines of earlier sessions, newest first. */
  readonly history: readonly string[];
  readonly complete: (line: string) => Promise<Completion>;
  /** Control-C. */
  readonly onInterrupt: () => void;
}

const CONTROL_R = '\x12';

/** Beyond what anybody goes through with the arrow keys. */
const HISTORY_LINES_MAX = 100_000;

export class LineEditor {
  readonly #terminal: Terminal;
  readonly #keyboard: Keyboard;
  readonly #lines: Interface;
  /** Newest first. */
  readonly #history: string[];
  readonly #stopListening: () => void;
  #prompt = '';
  #search: HistorySearch | undefined;
  /** Takes the line that is being read. */
  #onLine: ((line: string | undefined) => void) | undefined;
  #isClosed = false;

  constructor(terminal: Terminal, { history, complete, onInterrupt }: LineEditorOptions) {
    this.#terminal = terminal;
    this.#history = [...history];
    this.#keyboard = new Keyboard(terminal.input, {
      onInterrupt,
      onSuspend: () => {
        this.#keyboard.setRawMode(false);
        terminal.suspend();
        this.#goOn();
      },
      onEnd: () => this.close(),
      filter: (keys) => this.#filter(keys),
    });
    this.#lines = createInterface({
      input: this.#keyboard,
      output: terminal.output,
      terminal: true,
      history: [...history],
      historySize: HISTORY_LINES_MAX,
      completer: (line: string, done: (error: Error | null, completion?: Completion) => void) => {
        complete(line).then(
          (completion) => done(null, completion),
          (error: Error) => done(error),
        );
      },
    });
    this.#lines.on('line', (line) => this.#settle(line));
    this.#lines.on('close', () => this.close());
    this.#stopListening = terminal.onContinue(() => this.#goOn());
  }

  /**
   * The next line; undefined at the end of the input, or when the editor is closed. A line that was not finished is
   * dropped then.
   */
  read(prompt: string): Promise<string | undefined> {
    if (this.#isClosed) return Promise.resolve(undefined);
    return new Promise((resolve) => {
      this.#onLine = resolve;
      this.#prompt = prompt;
      this.#lines.setPrompt(prompt);
      this.#lines.prompt();
      this.#keyboard.readLine();
    });
  }

  /**
   * Draws the prompt anew, and what was typed, below something that was printed meanwhile. Does nothing while no line
   * is read.
   */
  redraw(prompt: string): void {
    if (this.#onLine === undefined) return;
    this.#prompt = prompt;
    this.#draw();
  }

  /** Gives the terminal back. May be called again. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    const wasReading = this.#onLine !== undefined;
    this.#stopListening();
    this.#lines.close();
    this.#keyboard.close();
    // What comes next, the user's own shell above all, begins on a line of its own.
    if (wasReading) this.#terminal.output.write('\n');
    this.#settle(undefined);
  }

  #settle(line: string | undefined): void {
    const onLine = this.#onLine;
    this.#onLine = undefined;
    if (line !== undefined && line.trim() !== '' && line !== this.#history[0]) this.#history.unshift(line);
    onLine?.(line);
  }

  /** The process was stopped, and others have used the terminal since. */
  #goOn(): void {
    if (this.#isClosed) return;
    // Toggle the mode. Another process has changed it, and Node acts only on a change of its own setting.
    this.#keyboard.setRawMode(false);
    this.#keyboard.setRawMode(true);
    if (this.#onLine !== undefined) this.#draw();
  }

  #draw(): void {
    // Readline would move up to the old prompt, but other output is there now.
    Object.assign(this.#lines, { prevRows: 0 });
    this.#lines.setPrompt(this.#search?.prompt ?? this.#prompt);
    this.#lines.prompt(true);
  }

  // Searching the history.

  #filter(keys: string): string {
    if (this.#search !== undefined) return this.#press(this.#search, keys);
    // Such a terminal can't draw a line anew.
    if (process.env.TERM === 'dumb') return keys.replaceAll(CONTROL_R, '');
    const at = keys.indexOf(CONTROL_R);
    if (at === -1) return keys;
    // What was typed before belongs to the line that is given back if nothing is found.
    if (at > 0) this.#lines.write(keys.slice(0, at));
    this.#search = new HistorySearch(this.#history, this.#lines.line);
    return this.#press(this.#search, keys.slice(at + 1));
  }

  #press(search: HistorySearch, keys: string): string {
    const rest = search.press(keys);
    if (rest === undefined) {
      this.#show(search.prompt, search.line);
      return '';
    }
    this.#search = undefined;
    this.#show(this.#prompt, search.line);
    return this.#filter(rest);
  }

  #show(prompt: string, line: string): void {
    this.#lines.setPrompt(prompt);
    this.#lines.write(null, { ctrl: true, name: 'e' });
    this.#lines.write(null, { ctrl: true, name: 'u' });
    if (line !== '') this.#lines.write(line);
    this.#lines.prompt(true);
  }
}
