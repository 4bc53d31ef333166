import { parseArgs } from 'node:util';
import { toError } from 'zookeeper-protocol-ts/internal';
import { FULL_VERSION } from '../../admin/version.ts';
import { ConfigError } from '../../config/config.ts';
import type { HttpHandler } from '../http/http-handler.ts';
import { FOREGROUND } from '../lock/pid-file.ts';
import { requireNoUnit } from '../setup/installed-folder.ts';
import { backup } from './backup.ts';
import { cleanup } from './cleanup.ts';
import { CONFIG_FLAGS, type ConfigArguments, findConfig, lackOf } from './config-source.ts';
import { printCommand, start, stop } from './daemon.ts';
import { ExitCode } from './exit-code.ts';
import { ifForbidden } from './forbidden-file.ts';
import { startForeground } from './foreground.ts';
import { initialize } from './initialize.ts';
import { memoryPlanOf } from './memory.ts';
import { recover } from './recover.ts';
import { answerSigns } from './signs.ts';
import { modeOf, status } from './status.ts';
import { type ConfigSource, ENVIRONMENT, readConfig, readZooCfg } from './zoo-cfg-file.ts';

/**
 * The `zkserver` command, with the subcommands of Apache ZooKeeper's `zkServer.sh`. A failure prints one line on stderr
 * and gives a non-zero exit code.
 */

const USAGE = `usage: zkserver {start|start-foreground|stop|restart|status|print-cmd|version} [zoo.cfg]
       zkserver setup [--out FOLDER] [--client NAME]... HOST...
       zkserver backup --to FOLDER --login FILE [--keep COUNT] [zoo.cfg]
       zkserver backup --to FOLDER [--keep COUNT] file:DATA
       zkserver initialize [--configfile=zoo.cfg] [--myid=N] [--force]
       zkserver cleanup [--configfile=zoo.cfg | dataLogDir [snapDir]] -n COUNT
       zkserver recover [--from BACKUP] [--accept-loss] [--members LIST] [--token-floor N] [zoo.cfg | file:DATA]
  start-foreground  serves until it is interrupted
  start             the same in the background: run log in zookeeper.out, pid file in the data folder
  stop, restart     ask the server to end, and wait for it
  status            asks the server for its mode
  print-cmd         prints what start runs
  setup             writes the files of a secured ensemble; a second run renews its certificates
  backup            saves and checks a backup of a running server or of a folder, and removes the old ones
  initialize        prepares the folders of a new server; --force deletes the data in them
  cleanup           keeps the newest COUNT snapshots and their logs, and removes the older ones
  recover           makes a new ensemble of a stopped server's data, or of a backup
  --config FOLDER   before the command: the folder of zoo.cfg
  Without a file name: zoo.cfg in ZOOCFGDIR or ZOO_CONF_DIR, or else in the working folder or its conf.
  Without a zoo.cfg: the official image's variables (ZOO_MY_ID, ZOO_SERVERS, ZOO_CFG_EXTRA, ...), and these flags:
  --port PORT       default: 2181; 0 takes a free one
  --host ADDRESS    default: 127.0.0.1, or all addresses if one of those variables is set. In a container: 0.0.0.0
  --data-dir FOLDER default: ./zookeeper-data
  ZOO_LOG_LEVEL is error, warn, info or debug.
  Java properties can be set in the file, or in JVMFLAGS as -Dname=value, also in java.env beside the file.
  The run log goes to ZOO_LOG_DIR, or to the working folder; ZOOPIDFILE names another pid file.`;

const VERSION: ReadonlySet<string> = new Set(['version', '--version', '-version', '-v', '-V']);
const ON_A_NEW_SERVER: ReadonlySet<string> = new Set(['start', 'print-cmd']);
const HELP: ReadonlySet<string> = new Set(['help', '--help', '-help', '-h', '-?']);

/** Runs a command. @returns the exit code */
export async function main(words: readonly string[], httpHandlers?: readonly HttpHandler[]): Promise<number> {
  // A server is started or stopped whether its messages can be written or not.
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => undefined);
  const config = words[0] === '--config' ? words[1] : undefined;
  const [command = '', ...rest] = config === undefined ? words : words.slice(2);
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
    const run = ON_A_SERVER.get(command);
    const isOnServer = run !== undefined || command === FOREGROUND;
    // After a command, the bare word is the name of a file.
    if (HELP.has(command) || (isOnServer && rest.some((word) => word !== 'help' && HELP.has(word)))) {
      console.log(USAGE);
      return ExitCode.OK;
    }
    const given = argumentsIn(rest);
    if (given !== undefined && isOnServer) {
      const afterFirstTry = command === 'stop' || command === 'status' ? 'findIt' : 'refuse';
      const source = findConfig({ config, ...given }, { afterFirstTry });
      if (run === undefined) return await startForeground(source, httpHandlers);
      const lack = ON_A_NEW_SERVER.has(command) ? undefined : lackOf(source);
      if (lack !== undefined) throw new ConfigError(`${lack}\n${USAGE}`);
      console.error(`Using config: ${source.file ?? ENVIRONMENT}`);
      for (const warning of source.warnings ?? []) console.error(warning);
      if (command === 'start' || command === 'restart') requireNoUnit(source.file, command);
      return await run(source);
    }
  } catch (error) {
    console.error([toError(error).message, ifForbidden(error) ?? []].flat().join('\n'));
    return error instanceof ConfigError && tool === undefined ? ExitCode.BAD_INVOCATION : ExitCode.FAILED;
  }
  console.error(USAGE);
  return ExitCode.BAD_INVOCATION;
}

/** @returns undefined if the words after the command are not flags and at most one file name */
function argumentsIn(args: string[]): ConfigArguments | undefined {
  try {
    const { values, positionals } = parseArgs({ args, options: CONFIG_FLAGS, allowPositionals: true });
    return positionals.length > 1 ? undefined : { ...values, name: positionals[0] };
  } catch (error) {
    // Node adds advice about its own conventions.
    console.error(toError(error).message.split('. ')[0]);
    return undefined;
  }
}

/** Validates the settings first, so that a broken configuration doesn't stop the running server. */
async function restart(source: ConfigSource): Promise<number> {
  await readConfig(source);
  const stopped = await stop(source);
  return stopped === ExitCode.OK ? start(source) : stopped;
}

/** Loaded on demand, because a server without TLS must not load the code for certificates. */
const setup = async (words: readonly string[]): Promise<void> => (await import('../setup/setup.ts')).setup(words);
const installStep = async (words: readonly string[]): Promise<void> =>
  (await import('../setup/install-step.ts')).installStep(words, {
    async readForStart(file) {
      const configuration = await readZooCfg(file);
      memoryPlanOf(configuration);
      answerSigns(configuration.config);
      return configuration.config;
    },
    readForStatus: async (file) => (await readZooCfg(file, { skipsSasl: true })).config,
    modeOf,
  });

/** Like Apache ZooKeeper's scripts for the folders, these exit with 1 on any failure. */
const FOLDER_TOOLS = new Map(
  Object.entries({ setup, 'install-step': installStep, backup, initialize, cleanup, recover }),
);

/** Commands about a server in another process. */
const ON_A_SERVER: ReadonlyMap<string, (source: ConfigSource) => Promise<number>> = new Map([
  ['start', start],
  ['stop', stop],
  ['restart', restart],
  ['status', status],
  ['print-cmd', printCommand],
]);
