/**
 * Lines that come through a pipe or out of a file: in UTF-8, or in UTF-16 with a byte order mark, as some editors and
 * shells write them.
 */
import type { Readable } from 'node:stream';
import { TextDecoder } from 'node:util';
import { toError } from 'zookeeper-protocol-ts';
import { CommandError } from './commands/command-error.ts';

/**
 * As Java reads lines: `\n`, `\r` and `\r\n` end one, and the last one may lack its end. Ends early when `signal` is
 * aborted.
 * @throws CommandError if the input can't be read
 */
export async function* pipedLines(input: Readable, signal: AbortSignal): AsyncGenerator<string> {
  const decoder = new MarkedDecoder();
  let rest = '';
  const stop = () => input.destroy();
  if (signal.aborted) return;
  signal.addEventListener('abort', stop, { once: true });
  try {
    for await (const bytes of input) {
      const lines = (rest + decoder.decode(bytes)).split(/\r\n|\n|\r(?!$)/);
      rest = lines.pop() ?? '';
      yield* lines;
    }
  } catch (cause) {
    if (signal.aborted) return;
    const reason = toError(cause).message;
    throw new CommandError(`standard input can't be read: ${reason}`);
  } finally {
    signal.removeEventListener('abort', stop);
  }
  const last = (rest + decoder.end()).replace(/\r$/, '');
  if (last !== '') yield last;
}

/** Decodes text according to its byte order mark, and removes the mark. The default is UTF-8. */
class MarkedDecoder {
  #decoder: TextDecoder | undefined;
  /** The first bytes, kept until it is clear whether they are a byte order mark. */
  #first = Buffer.alloc(0);

  decode(bytes: Uint8Array | string): string {
    const chunk = Buffer.from(bytes);
    if (this.#decoder !== undefined) return this.#decoder.decode(chunk, { stream: true });
    this.#first = Buffer.concat([this.#first, chunk]);
    if (this.#first.length === 1 && MARK_STARTS.has(this.#first[0])) return '';
    this.#decoder = new TextDecoder(ENCODINGS.get(this.#first.toString('hex', 0, 2)) ?? 'utf-8');
    return this.#decoder.decode(this.#first, { stream: true });
  }

  end(): string {
    return (this.#decoder ?? new TextDecoder()).decode(this.#decoder === undefined ? this.#first : undefined);
  }
}

const ENCODINGS: ReadonlyMap<string, string> = new Map([
  ['fffe', 'utf-16le'],
  ['feff', 'utf-16be'],
]);
const MARK_STARTS: ReadonlySet<number | undefined> = new Set([0xff, 0xfe]);
