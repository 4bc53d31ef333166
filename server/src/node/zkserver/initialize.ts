import { existsSync, mkdirSync, readdirSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DATA_FILE_MODE, DATA_FOLDER_MODE } from 'zookeeper-protocol-ts/folder/internal';
import { serverIdOf } from '../../config/ensemble-lines.ts';
import { idAt } from '../../config/own-id.ts';
import { LOG_NOTE_NAME } from '../../storage/log-note.ts';
import { INITIALIZE_MARKER, versionFolder } from '../data-folders.ts';
import { parseTool } from '../file-tools/tool-arguments.ts';
import { ToolError } from '../file-tools/tool-output.ts';
import { type FolderLock, lockFolder } from '../lock/folder-lock.ts';
import { CONFIG_FLAGS, findFolders } from './config-source.ts';
import { myidFileIn } from './myid-file.ts';

const USAGE = 'usage: zkserver initialize [--configfile=zoo.cfg] [--myid=N] [--force]';

const FLAGS = {
  ...CONFIG_FLAGS,
  myid: { type: 'string' },
  force: { type: 'boolean' },
  help: { type: 'boolean', short: 'h' },
} as const;

/**
 * Prepares the folders of a new server, with the arguments and messages of `zkServer-initialize.sh`.
 * @throws if it can't; invalid arguments and folders in use change nothing
 */
export async function initialize(words: readonly string[]): Promise<void> {
  const { values: flags, positionals } = parseTool(words, FLAGS);
  if (flags.help || positionals.length > 0) throw new ToolError(USAGE);
  const variable = process.env.ZOO_MY_ID?.trim();
  const myid =
    flags.myid !== undefined ? serverIdOf(flags.myid) : variable ? idAt('ZOO_MY_ID', variable).id : undefined;
  const { dataDir, dataLogDir } = findFolders(flags);
  const folders = [dataDir, dataLogDir].map(versionFolder);
  if (flags.force) {
    await empty(folders.filter((folder) => existsSync(folder)));
    console.log('Force enabled, data/txnlog directories will be re-initialized');
  } else {
    requireNew('data', dataDir);
    requireNew('txnlog', dataLogDir);
  }
  for (const folder of folders) mkdirSync(folder, { recursive: true, mode: DATA_FOLDER_MODE });
  rmSync(join(dataDir, LOG_NOTE_NAME), { force: true });
  const myidFile = myidFileIn(dataDir);
  if (myid === undefined) {
    console.log(`No myid provided, be sure to specify it in ${myidFile} if using non-standalone`);
  } else {
    console.log(`Using myid of ${myid}`);
    writeFileSync(myidFile, `${myid}\n`, { mode: DATA_FILE_MODE });
  }
  writeFileSync(join(dataDir, INITIALIZE_MARKER), '', { mode: DATA_FILE_MODE });
}

function requireNew(kind: 'data' | 'txnlog', folder: string): void {
  if (!existsSync(versionFolder(folder))) return;
  throw new ToolError(
    `ZooKeeper ${kind} directory already exists at ${folder} (or use --force to force re-initialization)`,
  );
}

/** Keeps the folders themselves: they may be mount points or links. @throws StorageError if a server uses one */
async function empty(names: readonly string[]): Promise<void> {
  const folders = new Set(names.map((name) => realpathSync(name)));
  const runLog = { info: () => undefined, warn: () => undefined, error: console.error };
  const locks: FolderLock[] = [];
  try {
    for (const folder of folders) locks.push(await lockFolder(folder, { runLog, waitMs: 0 }));
    for (const folder of folders) {
      const entries = readdirSync(folder, { withFileTypes: true }).filter((entry) => !entry.isSocket());
      for (const { name } of entries) rmSync(join(folder, name), { recursive: true });
    }
  } finally {
    for (const lock of locks) await lock.release();
  }
}
