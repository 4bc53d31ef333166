/**
 * Prints the shell's output. Text output uses Apache ZooKeeper's lines and streams. JSON output has one line on stdout
 * per command, in order, and one per znode event. Connection events go to stderr, so that `zkcli --json get /x` prints
 * one line. A terminal gets control characters escaped; a pipe or file gets every byte as it is stored.
 *
 *     answer = object                                      ; the command's `json`: see docs/reference/zkcli.md
 *            | { "error": { "code", "message", "path"? } }
 *     event  = { "event": { "type", "state", "path"? } }
 */
import type { Writable } from 'node:stream';
import type { WatchedEvent } from 'zookeeper-client-ts';
import { EventType, eventTypeName, keeperStateName, toHex } from 'zookeeper-protocol-ts';
import { printable } from 'zookeeper-protocol-ts/internal';
import type { Answer } from './commands/command.ts';
import type { Failure } from './commands/command-error.ts';
import { PacedWriter } from './terminal/paced-writer.ts';

export interface Streams {
  readonly output: Writable;
  readonly error: Writable;
}

export interface Printer {
  /** Prints a message about the shell itself. */
  greet(line: string): void;
  /** Resolves when the next answer may come. */
  answer(answer: Answer): Promise<void>;
  /** Prints a failure, preceded by the `usage` lines that may help. */
  failure(failure: Failure, usage: readonly string[]): void;
  event(event: WatchedEvent): void;
}

/** Other clients have written the names and data. On a terminal they keep only their line ends and tabs. */
class EscapingWriter extends PacedWriter {
  override write(stream: Writable, text: string | Uint8Array): Promise<void> {
    if (!('isTTY' in stream && stream.isTTY === true)) return super.write(stream, text);
    const decoded = typeof text === 'string' ? text : Buffer.from(text).toString();
    return super.write(stream, printable(decoded.replaceAll('\r\n', '\n'), { keeps: '\n\t' }));
  }
}

/** @param signal when it is aborted, the rest of a long answer is dropped */
export const textPrinter = (streams: Streams, signal?: AbortSignal): Printer =>
  textOn(streams, new EscapingWriter(signal));

const textOn = ({ output, error }: Streams, writer: PacedWriter): Printer => {
  const print = (stream: Writable, lines: readonly string[]) =>
    lines.length === 0 ? Promise.resolve() : writer.write(stream, toText(lines));
  return {
    greet: (line) => void print(output, [line]),
    answer: ({ out = [], err = [] }) => {
      void print(error, err);
      return print(output, out);
    },
    failure: ({ message }, usage) => void print(error, [...usage, message]),
    event: (event) => void print(output, ['', 'WATCHER::', '', eventText(event)]),
  };
};

/**
 * For scripts: the answers alone, without a greeting and without what the connection is doing.
 * @param isOnlyOne whether a single command runs; a znode's value is then written without a trailing newline
 */
export function rawPrinter(streams: Streams, isOnlyOne: boolean, signal?: AbortSignal): Printer {
  const writer = new EscapingWriter(signal);
  const text = textOn(streams, writer);
  return {
    ...text,
    greet: () => undefined,
    answer: async (answer) => {
      if (answer.value === undefined) return text.answer(answer);
      void writer.write(streams.output, answer.value);
      return writer.write(streams.output, isOnlyOne ? '' : '\n');
    },
    event: (event) => {
      if (event.type !== EventType.None) text.event(event);
    },
  };
}

export function jsonPrinter({ output, error }: Streams, signal?: AbortSignal): Printer {
  const writer = new EscapingWriter(signal);
  return {
    greet: () => undefined,
    answer: ({ json }) => writer.write(output, toText([toJson(json)])),
    failure: ({ exitCode: _, ...told }) => void writer.write(output, toText([toJson({ error: told })])),
    event: ({ type, state, path }) => {
      const told = { type: typeName(type), state: stateName(state) };
      if (type === EventType.None) void writer.write(error, toText([toJson({ event: told })]));
      else void writer.write(output, toText([toJson({ event: { ...told, path } })]));
    },
  };
}

const toText = (lines: readonly string[]): string => lines.map((line) => `${line}\n`).join('');

/** As Java prints a `WatchedEvent`. */
const eventText = ({ type, state, path }: WatchedEvent): string =>
  `WatchedEvent state:${stateName(state)} type:${typeName(type)} path:${type === EventType.None ? 'null' : path}`;

const typeName = (type: number): string => eventTypeName(type) ?? String(type);
const stateName = (state: number): string => keeperStateName(state) ?? String(state);

/** Prints ids in hexadecimal, as the text output does. Bypasses the `toJSON` of `Stat`, which uses decimal. */
function toJson(value: object): string {
  return JSON.stringify(value, function (this: Record<string, unknown>, name, field: unknown) {
    const own = this[name];
    if (typeof own === 'bigint') return toHex(own);
    return own === field ? field : { ...(own as object) };
  });
}
