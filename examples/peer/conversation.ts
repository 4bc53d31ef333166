/**
 * The line protocol between a peer and the program that drives it. Each output line is `WORD EPOCH_MS details`.
 *
 * What must always hold: the peer answers the command `held` at once with the current state, even while it waits.
 */
import { createInterface } from 'node:readline';
import type { CuratorFramework, Held, Ownership } from 'curator-ts';

/** Prints a line with the current time. */
export function say(word: string, ...details: readonly unknown[]): void {
  console.log([word, Date.now(), ...details.flat()].join(' '));
}

/** Reads the driver's commands, line by line. */
export class Input {
  readonly #lines: string[] = [];
  #isOver = false;
  #wake: () => void = () => undefined;
  /** The ownership that the command `held` reports. */
  #held: Held | undefined;

  constructor() {
    const lines = createInterface({ input: process.stdin });
    lines.on('line', (line) => this.#onLine(line));
    lines.on('close', () => {
      this.#isOver = true;
      this.#wake();
    });
  }

  /** The next line; undefined when there are no more. */
  async next(): Promise<string | undefined> {
    while (this.#lines.length === 0 && !this.#isOver) await new Promise<void>((resolve) => (this.#wake = resolve));
    return this.#lines.shift();
  }

  /** The lines before `close`. */
  async *commands(): AsyncGenerator<string, void> {
    for (let line = await this.next(); line !== undefined && line !== 'close'; line = await this.next()) yield line;
  }

  /** Waits for `ms`, or for the next input line if `ms` is negative. */
  async hold(ms: number): Promise<void> {
    if (ms < 0) await this.next();
    else await pause(ms);
  }

  /** Prints the tokens of a grant, and later its loss. The command `held` reports this grant from now on. */
  watch(held: Held, parts: readonly Ownership[]): void {
    this.#held = held;
    say(
      'TOKEN',
      parts.map(({ token }) => token),
    );
    for (const { signal } of parts) {
      signal.addEventListener('abort', () => {
        if (signal.reason.reason !== 'RELEASED') say('LOST', signal.reason.reason);
      });
    }
  }

  #onLine(line: string): void {
    if (line === 'held') return say('HELD', this.#held?.isHeld() ?? false);
    this.#lines.push(line);
    this.#wake();
  }
}

export const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/** Runs a command, and resolves to the program's exit code. */
export type Command = (setting: Setting) => Promise<number>;

export interface Setting {
  readonly client: CuratorFramework;
  readonly input: Input;
  /** The arguments after the command's name. */
  readonly args: readonly string[];
}

export const ExitCode = { done: 0, error: 1, usage: 2, noConnection: 3, timeout: 4 } as const;

/** The command's arguments are invalid. */
export class UsageError extends Error {
  override readonly name = 'UsageError';
}

/** Returns a required argument. */
export function required(args: readonly string[], index: number): string {
  const value = args[index];
  if (value === undefined) throw new UsageError(`argument ${index + 1} is missing`);
  return value;
}

/** Returns a numeric argument, or `absent` if it is missing. */
export function numberAt(args: readonly string[], index: number, absent: number): number {
  const text = args[index];
  const value = text === undefined ? absent : Number(text);
  if (!Number.isFinite(value)) throw new UsageError(`argument ${index + 1} is no number: ${text}`);
  return value;
}
