/**
 * All commands, by the names that are typed. (Apache ZooKeeper's `CommandFactory`, and the few that its `ZooKeeperMain`
 * does itself.)
 */
import { aclCommands } from './acl.ts';
import type { Command } from './command.ts';
import { ensembleCommands } from './ensemble.ts';
import { quotaCommands } from './quota.ts';
import { readCommands } from './read.ts';
import { shellCommands } from './shell.ts';
import { watchCommands } from './watch.ts';
import { writeCommands } from './write.ts';

export const commands: ReadonlyMap<string, Command> = new Map(
  Object.entries({
    ...aclCommands,
    ...ensembleCommands,
    ...quotaCommands,
    ...readCommands,
    ...shellCommands,
    ...watchCommands,
    ...writeCommands,
  }).sort(([one], [other]) => (one < other ? -1 : 1)),
);

/** `get [-s] [-w] path` */
export const usageOf = (name: string, { usage }: Command): string => `${name} ${usage}`.trimEnd();

export const PROGRAM_USAGE =
  'zkcli [-server host:port[,host:port...][/chroot]] [-timeout ms] [-r] [-waitforconnection] [--raw|--json] [cmd args]';

const PROGRAM_NOTES = [
  '--raw  the answers alone; get writes the value as it is',
  '--frame-bytes-max bytes  the largest request: the jute.maxbuffer of the servers',
  '-client-configuration file  TLS and SASL settings, as Java properties',
  '--version, --help',
];

/** The usage, including the flags that Apache ZooKeeper's usage lacks. */
export const helpLines = (): string[] => [
  PROGRAM_USAGE,
  ...PROGRAM_NOTES.map((note) => `\t${note}`),
  ...[...commands].flatMap(([name, command]) => [
    `\t${usageOf(name, command)}`,
    ...(command.notes ?? []).map((note) => `\t\t${note}`),
  ]),
];

/** The program's line, and a line for each command. */
export const usageLines = (): string[] => [
  PROGRAM_USAGE,
  ...[...commands].map(([name, command]) => `\t${usageOf(name, command)}`),
];
