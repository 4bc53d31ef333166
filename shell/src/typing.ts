/**
 * Feeds typed or piped lines to the shell, one at a time. A terminal gets a prompt, history and completion. If an event
 * is printed while the user types, the prompt is redrawn below it.
 */

import type { Readable } from 'node:stream';
import { isMisread } from 'zookeeper-protocol-ts/internal';
import { COMMANDS } from './command-table.ts';
import { CommandError } from './commands/command-error.ts';
import { complete } from './completion.ts';
import { LineEditor, type Terminal } from './line-editor.ts';
import type { Shell } from './shell.ts';
import type { HistoryFile } from './terminal/history-file.ts';
import { pipedLines } from './terminal/piped-lines.ts';

/**
 * Resolves at the end of the input, when the shell is over, or when `signal` is aborted and the command under way has
 * failed.
 */
export async function runLines(shell: Shell, input: Readable, signal: AbortSignal): Promise<void> {
  try {
    for await (const line of pipedLines(input, signal)) {
      if (!line.trimStart().startsWith('#')) await shell.execute(line);
      if (shell.isOver || signal.aborted) return;
    }
  } catch (error) {
    shell.fail(error);
  }
}

export interface TypingOptions {
  readonly signal: AbortSignal;
  readonly history: HistoryFile;
  /** Called on control-C. It must abort the signal. */
  readonly onInterrupt: () => void;
}

/** Like {@link runLines}, for an interactive terminal. */
export async function readCommands(
  shell: Shell,
  terminal: Terminal,
  { signal, history, onInterrupt }: TypingOptions,
): Promise<void> {
  const editor = new LineEditor(terminal, {
    history: history.lines,
    complete: (line) => complete(line, { names: COMMANDS.keys(), zookeeper: shell.zookeeper }),
    onInterrupt,
  });
  const stop = () => editor.close();
  signal.addEventListener('abort', stop, { once: true });
  const stopListening = shell.onEvent(() => editor.redraw(shell.prompt));
  try {
    while (!shell.isOver && !signal.aborted) {
      const line = await editor.read(shell.prompt);
      if (line === undefined) return;
      history.add(line);
      if (isMisread(line)) shell.fail(new CommandError('the line is not UTF-8: set the terminal to UTF-8'));
      else await shell.execute(line);
    }
  } finally {
    signal.removeEventListener('abort', stop);
    stopListening();
    editor.close();
  }
}
