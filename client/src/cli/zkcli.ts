/** What another package needs to run `zkcli` with commands of its own. This is not a public API. */

export { printable } from 'zookeeper-protocol-ts/internal';
export type { Answer, ClientAccess, Commands, ProgramAccess } from './commands/command.ts';
export { CommandError, ExitCode } from './commands/command-error.ts';
export { type Arguments, parseArguments } from './commands/command-line.ts';
export { readData } from './commands/write.ts';
export { main } from './main.ts';
