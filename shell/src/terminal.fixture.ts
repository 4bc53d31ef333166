/** For unit tests: somebody at a terminal, who types into a shell on the fake server. */
import { PassThrough } from 'node:stream';
import { ShellUnderTest } from './shell.fixture.ts';
import { HistoryFile } from './terminal/history-file.ts';
import { readCommands } from './typing.ts';

export class TerminalUnderTest {
  readonly test: ShellUnderTest;
  readonly input = Object.assign(new PassThrough(), {
    setRawMode: (isRaw: boolean) => void this.modes.push(isRaw ? 'raw' : 'cooked'),
  });
  /** The terminal's modes so far, and each stop between them. */
  readonly modes: string[] = [];
  readonly #interruption = new AbortController();
  #continue: () => void = () => undefined;
  #reading: Promise<void> = Promise.resolve();
  #isOver = false;

  private constructor(test: ShellUnderTest) {
    this.test = test;
  }

  static async open({ paths = ['/a'] as readonly string[], history = new HistoryFile('') } = {}) {
    const test = await new ShellUnderTest({ paths }).connected();
    const terminal = new TerminalUnderTest(test);
    const { output, error } = test;
    const suspend = () => void terminal.modes.push('stopped');
    const onContinue = (listener: () => void) => {
      terminal.#continue = listener;
      return () => undefined;
    };
    const onInterrupt = () => {
      terminal.#interruption.abort();
      void test.shell.close();
    };
    const { signal } = terminal.#interruption;
    terminal.#reading = readCommands(
      test.shell,
      { input: terminal.input, output, error, suspend, onContinue },
      { signal, history, onInterrupt },
    ).finally(() => {
      terminal.#isOver = true;
    });
    await test.server.clock.settle();
    return terminal;
  }

  /** Types keys, and lets happen what they bring about. */
  async type(...keys: string[]): Promise<void> {
    for (const each of keys) {
      this.input.write(each);
      await this.test.server.clock.advance(10);
    }
  }

  /** The process is made to go on after a stop by somebody else. */
  async goOn(): Promise<void> {
    this.#continue();
    await this.test.server.clock.settle();
  }

  /** What was printed since the last call, without what moves the cursor. */
  seen(): string {
    return this.test.output.takeText().replace(ESCAPES, '').replaceAll('\r', '');
  }

  /** Lets time pass until the reading is over. */
  async ended(): Promise<void> {
    for (let waited = 0; !this.#isOver && waited < 100; waited++) await this.test.server.clock.advance(100);
    if (!this.#isOver) throw new Error('it goes on reading');
    await this.#reading;
  }
}

const ESCAPES = new RegExp(`${String.fromCharCode(27)}\\[[0-9;]*[A-Za-z]`, 'g');
