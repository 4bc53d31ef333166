/**
 * The `zkcli` command, with the arguments of Apache ZooKeeper's `zkCli.sh`. It runs one command, or a shell on a
 * terminal or a pipe. It closes the session on exit, hang-up, SIGINT and SIGTERM, so its ephemerals disappear at once.
 * (`zkCli.sh` leaves the session to time out, unless the user types `quit`.)
 */
import { constants } from 'node:os';
import { buffer } from 'node:stream/consumers';
import { toError } from 'zookeeper-protocol-ts';
import { OWN_VERSION } from 'zookeeper-protocol-ts/internal';
import { configure } from './client-configuration.ts';
import { ClientProperties } from './client-properties.ts';
import { ExitCode } from './commands/command-error.ts';
import { helpLines, PROGRAM_USAGE } from './commands/commands.ts';
import { HistoryFile, historyPath } from './history-file.ts';
import { type Invocation, parseInvocation } from './invocation.ts';
import { jsonPrinter, type Printer, rawPrinter, textPrinter } from './printer.ts';
import { type ProcessTerminal, processTerminal } from './process-terminal.ts';
import { Shell } from './shell.ts';
import { readCommands, runLines } from './typing.ts';

/** Runs the command. @returns the exit code */
export async function main(words: readonly string[]): Promise<number> {
  const terminal = processTerminal();
  const exitCode = await run(await withProperties(parseInvocation(words, process.env), terminal), terminal);
  // On exit Node resets the terminal, and crashes if it is gone. Ending by signal skips the reset.
  const isHungUp = terminal.isGone || (terminal.isThere && exitCode === 128 + constants.signals.SIGHUP);
  if (isHungUp && process.platform !== 'win32') process.kill(process.pid, 'SIGHUP');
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
    case 'shell':
      return runShell(invocation, terminal);
  }
}

type ShellInvocation = Extract<Invocation, { kind: 'shell' }>;

async function runShell(invocation: ShellInvocation, terminal: ProcessTerminal): Promise<number> {
  const { options, command } = invocation;
  const interruption = new AbortController();
  const { signal } = interruption;
  const printer = toPrinter(invocation, terminal, signal);
  const readInput = command.length > 0 ? () => buffer(terminal.input) : undefined;
  await using shell = new Shell(options, printer, { readInput });
  let interruptedBy = 0;
  const interrupt = (name: NodeJS.Signals) => {
    interruptedBy ||= constants.signals[name];
    interruption.abort();
    void shell.close();
  };
  for (const name of ENDING_SIGNALS) process.once(name, interrupt);
  try {
    if (await shell.isReady()) {
      if (command.length > 0) {
        await shell.run(command);
      } else {
        printer.greet('Welcome to ZooKeeper!');
        if (terminal.isInteractive) {
          const history = new HistoryFile(historyPath());
          await readCommands(shell, terminal, { signal, history, onInterrupt: () => interrupt('SIGINT') });
        } else {
          await runLines(shell, terminal.input, signal);
        }
      }
    }
    await shell.close();
    return interruptedBy === 0 ? shell.exitCode : 128 + interruptedBy;
  } finally {
    for (const name of ENDING_SIGNALS) process.off(name, interrupt);
  }
}

/** SIGHUP: the terminal was closed. */
const ENDING_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

function toPrinter({ form, command }: ShellInvocation, terminal: ProcessTerminal, signal: AbortSignal): Printer {
  switch (form) {
    case 'json':
      return jsonPrinter(terminal, signal);
    case 'raw':
      return rawPrinter(terminal, command.length > 0 && !terminal.isOutputSeen, signal);
    case 'text':
      return textPrinter(terminal, signal);
  }
}
