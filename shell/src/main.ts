/**
 * The `zkcli` command, with the arguments of Apache ZooKeeper's `zkCli.sh`. It runs one command, or a shell on a
 * terminal or a pipe. It closes the session on exit, hang-up, SIGINT and SIGTERM, so its ephemerals disappear at once.
 * (`zkCli.sh` leaves the session to time out, unless the user types `quit`.)
 */
import { constants } from 'node:os';
import { addAbortSignal } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { announceKill } from 'zookeeper-client-ts/internal';
import { OWN_VERSION, toError } from 'zookeeper-protocol-ts/internal';
import { configure } from './client-configuration.ts';
import { ClientProperties } from './client-properties.ts';
import { argumentsOf, COMMANDS, helpLines, PROGRAM_USAGE } from './command-table.ts';
import type { Command } from './commands/command.ts';
import { CommandError, ExitCode, toFailure } from './commands/command-error.ts';
import { type Invocation, type OutputForm, parseInvocation } from './invocation.ts';
import { allowFolderFor } from './missing-folder.ts';
import { jsonPrinter, type Printer, rawPrinter, textPrinter } from './printer.ts';
import { type ProcessTerminal, processTerminal } from './process-terminal.ts';
import { Shell } from './shell.ts';
import { HistoryFile, historyPath } from './terminal/history-file.ts';
import { Interruption } from './terminal/interruption.ts';
import { readCommands, runLines } from './typing.ts';

/** Runs the command, and resolves to the exit code. */
export async function main(words: readonly string[]): Promise<number> {
  const terminal = processTerminal();
  const invocation = await withProperties(parseInvocation(words, process.env), terminal);
  const exitCode = await run(invocation, terminal);
  // On exit Node resets the terminal, and crashes if it is gone. Ending by signal skips the reset.
  const isHungUp = terminal.isGone || (terminal.isThere && exitCode === 128 + constants.signals.SIGHUP);
  if (isHungUp && process.platform !== 'win32') {
    announceKill();
    process.kill(process.pid, 'SIGHUP');
  }
  return terminal.hasLostOutput ? exitCode || ExitCode.FAILED : exitCode;
}

async function withProperties(invocation: Invocation, terminal: ProcessTerminal): Promise<Invocation> {
  if (invocation.kind !== 'shell') return invocation;
  try {
    const properties = new ClientProperties(invocation.configurationFile, process.env);
    const options = await configure(invocation.options, properties, (line) => terminal.error.write(`${line}\n`));
    return { ...invocation, options };
  } catch (error) {
    return { kind: 'refused', problem: toError(error).message };
  }
}

async function run(invocation: Invocation, terminal: ProcessTerminal): Promise<number> {
  switch (invocation.kind) {
    case 'help':
      terminal.output.write(`${helpLines().join('\n')}\n`);
      return ExitCode.OK;
    case 'version':
      terminal.output.write(`zkcli ${OWN_VERSION}\n`);
      return ExitCode.OK;
    case 'refused':
      terminal.error.write(`${invocation.problem}\nusage: ${PROGRAM_USAGE}\n`);
      return ExitCode.BAD_INVOCATION;
    case 'shell': {
      const [name = ''] = invocation.command;
      const command = COMMANDS.get(name);
      allowFolderFor(name, invocation.options.connectString);
      if (command?.kind === 'program') return runProgram(invocation, terminal, command);
      if (command?.kind === 'client') return runAlone(invocation, terminal, command);
      return runShell(invocation, terminal);
    }
  }
}

type ShellInvocation = Extract<Invocation, { kind: 'shell' }>;

async function runShell(invocation: ShellInvocation, terminal: ProcessTerminal): Promise<number> {
  const { options, command } = invocation;
  using interruption = new Interruption();
  const { signal } = interruption;
  const printer = toPrinter(invocation, terminal, signal);
  const readInput = command.length > 0 ? () => buffer(terminal.input) : undefined;
  const printerFor = (form: OutputForm) => toPrinter({ ...invocation, form }, terminal, signal);
  await using shell = new Shell(options, printer, { readInput, printerFor });
  signal.addEventListener('abort', () => void shell.close());
  let isScript = false;
  if (await shell.isReady()) {
    if (command.length > 0) {
      await shell.run(command);
    } else {
      printer.greet('Welcome to ZooKeeper!');
      if (terminal.isInteractive) {
        const history = new HistoryFile(historyPath());
        await readCommands(shell, terminal, { signal, history, onInterrupt: () => interruption.interrupt('SIGINT') });
      } else {
        await runLines(shell, terminal.input, signal);
        isScript = true;
      }
    }
  }
  await shell.close();
  return interruption.exitCode ?? (isScript && shell.hasFailed ? ExitCode.FAILED : shell.exitCode);
}

/** A command with a client of its own needs no shell, which would open a second session. */
async function runAlone(
  invocation: ShellInvocation,
  terminal: ProcessTerminal,
  command: Extract<Command, { kind: 'client' }>,
): Promise<number> {
  const { options } = invocation;
  const [name = '', ...words] = invocation.command;
  using interruption = new Interruption();
  const { signal } = interruption;
  const printer = toPrinter(invocation, terminal, signal);
  const readInput = () =>
    buffer(addAbortSignal(signal, terminal.input)).catch((error: unknown) => {
      signal.throwIfAborted();
      throw new CommandError(`standard input can't be read: ${toError(error).message}`);
    });
  try {
    const typed = argumentsOf(name, command, words);
    await printer.answer(await command.run(typed, { options, identities: [], signal, readInput }));
    return interruption.exitCode ?? ExitCode.OK;
  } catch (error) {
    const failure = toFailure(error);
    printer.failure(failure, []);
    return interruption.exitCode ?? failure.exitCode;
  }
}

function runProgram(
  invocation: ShellInvocation,
  terminal: ProcessTerminal,
  command: Extract<Command, { kind: 'program' }>,
): Promise<number> {
  const { answer } = toPrinter(invocation, terminal);
  // Stdout may belong to another program.
  const { failure } = toPrinter(invocation, { ...terminal, output: terminal.error });
  const report = (error: unknown) => failure(toFailure(error), []);
  return command.run(invocation.command.slice(1), { options: invocation.options, answer, report });
}

function toPrinter({ form, command }: ShellInvocation, terminal: ProcessTerminal, signal?: AbortSignal): Printer {
  switch (form) {
    case 'json':
      return jsonPrinter(terminal, signal);
    case 'raw':
      return rawPrinter(terminal, command.length > 0 && !terminal.isOutputSeen, signal);
    case 'text':
      return textPrinter(terminal, signal);
  }
}
