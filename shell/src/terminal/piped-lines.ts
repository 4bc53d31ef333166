/** Lines of UTF-8 that come through a pipe or out of a file. */
import { isUtf8 } from 'node:buffer';
import type { Readable } from 'node:stream';
import { decodeText, NOT_UTF8, toError } from 'zookeeper-protocol-ts/internal';
import { CommandError } from '../commands/command-error.ts';

/**
 * Ends early when `signal` is aborted.
 * @throws CommandError if the input can't be read, or at the first line that is not UTF-8
 */
export async function* pipedLines(input: Readable, signal: AbortSignal): AsyncGenerator<string> {
  let number = 0;
  for await (const line of undecodedLines(input, signal)) {
    number++;
    // This checks the bytes, because a znode's data may have a real U+FFFD.
    const bytes = Buffer.from(line, 'latin1');
    if (!isUtf8(bytes) || bytes.includes(0)) throw new CommandError(`standard input, line ${number}: ${NOT_UTF8}`);
    yield decodeText(bytes);
  }
}

/** One character for each byte. As in Java, `\n`, `\r` and `\r\n` end a line, and the last one may lack its end. */
async function* undecodedLines(input: Readable, signal: AbortSignal): AsyncGenerator<string> {
  let rest = '';
  const stop = () => input.destroy();
  if (signal.aborted) return;
  signal.addEventListener('abort', stop, { once: true });
  try {
    for await (const chunk of input.setEncoding('latin1')) {
      const lines = (rest + chunk).split(/\r\n|\n|\r(?!$)/);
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
  const last = rest.replace(/\r$/, '');
  if (last !== '') yield last;
}
