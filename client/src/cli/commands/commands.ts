/**
 * All commands, by the names that are typed. (Apache ZooKeeper's `CommandFactory`, and the few that its `ZooKeeperMain`
 * does itself.)
 */
import { aclCommands } from './acl.ts';
import type { Command, Commands } from './command.ts';
import { CommandError } from './command-error.ts';
import { type Arguments, parseArguments } from './command-line.ts';
import { ensembleCommands } from './ensemble.ts';
import { quotaCommands } from './quota.ts';
import { readCommands } from './read.ts';
import { shellCommands } from './shell.ts';
import { watchCommands } from './watch.ts';
import { writeCommands } from './write.ts';

export type CommandTable = ReadonlyMap<string, Command>;

/** @param extra commands that need more than the client, such as recipes */
export const commandTable = (extra: Commands = {}): CommandTable =>
  new Map(
    Object.entries({
      ...aclCommands,
      ...ensembleCommands,
      ...quotaCommands,
      ...readCommands,
      ...shellCommands,
      ...watchCommands,
      ...writeCommands,
      ...extra,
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
export const helpLines = (commands: CommandTable): string[] => [
  PROGRAM_USAGE,
  ...PROGRAM_NOTES.map((note) => `\t${note}`),
  ...[...commands].flatMap(([name, command]) => [
    `\t${usageOf(name, command)}`,
    ...(command.notes ?? []).map((note) => `\t\t${note}`),
  ]),
];

/** The program's line, and a line for each command. */
export const usageLines = (commands: CommandTable): string[] => [
  PROGRAM_USAGE,
  ...[...commands].map(([name, command]) => `\t${usageOf(name, command)}`),
];
