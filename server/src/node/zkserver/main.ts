import { toError } from 'zookeeper-protocol-ts';
import { FULL_VERSION } from '../../admin/version.ts';
import { ConfigError } from '../../config/config.ts';
import type { HttpHandler } from '../http/http-handler.ts';
import { cleanup } from './cleanup.ts';
import { printCommand, start, stop } from './daemon.ts';
import { ExitCode } from './exit-code.ts';
import { startForeground } from './foreground.ts';
import { initialize } from './initialize.ts';
import { checkFlagsWithoutFile, requireChosen } from './java-flags.ts';
import { status } from './status.ts';
import { configFileOf, readZooCfg } from './zoo-cfg-file.ts';

/**
 * The `zkserver` command, with the subcommands of Apache ZooKeeper's `zkServer.sh`. A failure prints one line on stderr
 * and gives a non-zero exit code.
 */

const USAGE = `usage: zkserver {start|start-foreground|stop|restart|status|print-cmd|version} [zoo.cfg]
       zkserver initialize [--configfile=zoo.cfg] [--myid=N] [--force]
       zkserver cleanup [--configfile=zoo.cfg | dataLogDir [snapDir]] -n COUNT
  start-foreground  serves until it is interrupted; without a file: port 2181, data in ./zookeeper-data
  start             the same in the background: run log in zookeeper.out, pid file in the data folder
  stop, restart     ask the server of this file to end, and wait for it
  status            asks the server for its mode
  print-cmd         prints what start runs
  initialize        prepares the folders of a new server; --force deletes the data in them
  cleanup           keeps the newest COUNT snapshots and their logs, and removes the older ones
  --config FOLDER   before the command: the folder of zoo.cfg
  Java properties can be set in the file, or in JVMFLAGS as -Dname=value, also in java.env beside the file.
  The run log goes to ZOO_LOG_DIR, or to the working folder; ZOOPIDFILE names another pid file.`;

const VERSION: ReadonlySet<string> = new Set(['version', '--version', '-version', '-v', '-V']);
const STARTS: ReadonlySet<string> = new Set(['start', 'start-foreground', 'restart']);
const HELP: ReadonlySet<string> = new Set(['help', '--help', '-help', '-h', '-?']);

/** Runs a command. @returns the exit code */
export async function main(words: readonly string[], httpHandlers?: readonly HttpHandler[]): Promise<number> {
  // A server is started or stopped whether its messages can be written or not.
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => undefined);
  const config = words[0] === '--config' ? words[1] : undefined;
  const [command = '', name, ...rest] = config === undefined ? words : words.slice(2);
  const file = config === undefined ? name : configFileOf({ config }, name);
  // As in zkEnv.sh. A server in the background inherits it, and finds the same scripts.
  if (config !== undefined) process.env.ZOOCFGDIR = config;
  const tool = FOLDER_TOOLS.get(command);
  try {
    if (tool !== undefined) {
      await tool(words.toSpliced(config === undefined ? 0 : 2, 1));
      return ExitCode.OK;
    }
    if (VERSION.has(command)) {
      console.log(`Apache ZooKeeper, version ${FULL_VERSION}`);
      return ExitCode.OK;
    }
    if (HELP.has(command)) {
      console.log(USAGE);
      return ExitCode.OK;
    }
    if (name === undefined && STARTS.has(command)) {
      if (file !== undefined) requireChosen(file);
      else if (command === 'start-foreground') for (const line of checkFlagsWithoutFile()) console.error(line);
    }
    if (rest.length === 0 && command === 'start-foreground') return await startForeground(file, httpHandlers);
    const run = ON_A_FILE.get(command);
    if (run !== undefined && file !== undefined && rest.length === 0) {
      console.error(`Using config: ${file}`);
      return await run(file);
    }
  } catch (error) {
    console.error(toError(error).message);
    return error instanceof ConfigError && tool === undefined ? ExitCode.BAD_INVOCATION : ExitCode.FAILED;
  }
  console.error(USAGE);
  return ExitCode.BAD_INVOCATION;
}

/** Validates the file first, so that a broken configuration doesn't stop the running server. */
async function restart(file: string): Promise<number> {
  await readZooCfg(file);
  const stopped = await stop(file);
  return stopped === ExitCode.OK ? start(file) : stopped;
}

/** These replace scripts of their own, which exit with 1 on any failure. */
const FOLDER_TOOLS = new Map(Object.entries({ initialize, cleanup }));

/** Commands that need a zoo.cfg. */
const ON_A_FILE: ReadonlyMap<string, (file: string) => Promise<number>> = new Map([
  ['start', start],
  ['stop', stop],
  ['restart', restart],
  ['status', status],
  ['print-cmd', printCommand],
]);
