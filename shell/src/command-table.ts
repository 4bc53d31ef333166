/**
 * All commands, by the names that are typed. (Apache ZooKeeper's `CommandFactory`, and the few that its `ZooKeeperMain`
 * does itself.)
 */
import { aclCommands } from './commands/acl.ts';
import type { Command } from './commands/command.ts';
import { CommandError } from './commands/command-error.ts';
import { type Arguments, parseArguments } from './commands/command-line.ts';
import { ensembleCommands } from './commands/ensemble.ts';
import { quotaCommands } from './commands/quota.ts';
import { readCommands } from './commands/read.ts';
import { shellCommands } from './commands/shell.ts';
import { watchCommands } from './commands/watch.ts';
import { writeCommands } from './commands/write.ts';
import { recipeCommands } from './recipes/commands.ts';

export const COMMANDS: ReadonlyMap<string, Command> = new Map(
  Object.entries({
    ...aclCommands,
    ...ensembleCommands,
    ...quotaCommands,
    ...readCommands,
    ...shellCommands,
    ...watchCommands,
    ...writeCommands,
    ...recipeCommands,
  }).sort(([one], [other]) => (one < other ? -1 : 1)),
);

/** `get [-s] [-w] path` */
export const usageOf = (name: string, { usage }: Command): string => `${name} ${usage}`.trimEnd();

/** @throws CommandError unless the words suit the command */
export function argumentsOf(
  name: string,
  command: Exclude<Command, { kind: 'program' }>,
  words: readonly string[],
): Arguments {
  const typed = parseArguments(words, command.flags ?? {});
  const { min, max } = command.words;
  if (typed.words.length < min || typed.words.length > max) throw new CommandError(usageOf(name, command));
  return typed;
}

export const PROGRAM_USAGE =
  'zkcli [-server host:port[,host:port...][/chroot]] [-timeout ms] [-r] [-waitforconnection] [--raw|--json] [cmd args]';

const PROGRAM_NOTES = [
  '-server file:FOLDER[#/chroot]  a folder that processes share, in place of servers',
  '--raw  the answers alone; get writes the value as it is',
  '--frame-bytes-max bytes  the largest request: the jute.maxbuffer of the servers',
  '-client-configuration file  TLS and SASL settings, as Java properties',
  '--version, --help',
];

/** The usage, including the flags that Apache ZooKeeper's usage lacks. */
export const helpLines = (): string[] => [
  PROGRAM_USAGE,
  ...PROGRAM_NOTES.map((note) => `\t${note}`),
  ...[...COMMANDS].flatMap(([name, command]) => [
    `\t${usageOf(name, command)}`,
    ...(command.notes ?? []).map((note) => `\t\t${note}`),
  ]),
];

/** The program's line, and a line for each command. */
export const usageLines = (): string[] => [
  PROGRAM_USAGE,
  ...[...COMMANDS].map(([name, command]) => `\t${usageOf(name, command)}`),
];
