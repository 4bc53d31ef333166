import { randomBytes } from 'node:crypto';
import { statSync } from 'node:fs';
import { open, rename, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { isAbsolute, join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { toHex } from 'zookeeper-protocol-ts';
import { toError } from 'zookeeper-protocol-ts/internal';
import type { ServerView } from '../../admin/server-view.ts';
import type { ServerConfig } from '../../config/config.ts';
import type { Millis, RunLog } from '../../ports.ts';
import { IN_THE_MANUAL } from '../../storage/health/folder-watch.ts';
import { snapshotSlices } from '../../storage/snapshot-writer.ts';
import { namesIn, versionFolder } from '../data-folders.ts';
import type { Rescuer } from '../zookeeper-server.ts';
import { myidFileIn } from './myid-file.ts';
import type { ConfigSource } from './zoo-cfg-file.ts';

/** Neither we nor Apache ZooKeeper take such a name for a snapshot's. */
const PREFIX = 'zkserver-rescue-';
const FINISHED = new RegExp(`^${PREFIX}[^.]+$`);
const FIRST_PAUSE_MS: Millis = 1000;
const PAUSE_MS_MAX: Millis = 60_000;

type Memory = Pick<ServerView, 'database' | 'config'>;

/**
 * Saves the memory of a server whose files are gone, in the format of a backup. It needs no setting, because changing
 * one takes the restart that loses the data.
 */
export class Rescue implements Rescuer {
  readonly advice =
    `Its memory may have the only copy of the data, so it writes that to a file ${PREFIX}* in dataDir, or else in ` +
    `${tmpdir()}. Don't stop it before its log names that file. ${IN_THE_MANUAL}`;
  readonly #source: ConfigSource;
  readonly #runLog: RunLog;
  readonly #ending = new AbortController();
  #begun: { readonly memory: Memory; readonly file: Promise<string | undefined> } | undefined;

  constructor(source: ConfigSource, runLog: RunLog) {
    this.#source = source;
    this.#runLog = runLog;
  }

  begin(memory: Memory): void {
    this.#begun ??= { memory, file: this.#saveUntilDone(memory) };
  }

  /**
   * Waits for the file, before the process ends. It writes one more if there is none: the deletion that has taken the
   * folder may have taken the file too.
   */
  async finish(): Promise<void> {
    if (this.#begun === undefined) return;
    const { memory, file } = this.#begun;
    this.#ending.abort();
    const saved = await file;
    if (saved !== undefined && (await stat(saved).catch(() => undefined))) return;
    // Nobody can make room any more, so any place will do.
    for (const folder of new Set([await placeFor(memory), resolve(tmpdir())]))
      if ((await this.#save(memory, folder)) !== undefined) return;
    this.#runLog.error('this server stops without a copy of its memory');
  }

  /** Nothing else would let an operator who has made room get the data out. */
  async #saveUntilDone(memory: Memory): Promise<string | undefined> {
    const { signal } = this.#ending;
    for (let pauseMs = FIRST_PAUSE_MS; !signal.aborted; pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX)) {
      const remedy = `. Keep this server running, and let it write there. It tries again in ${pauseMs / 1000} s`;
      const file = await this.#save(memory, await placeFor(memory), remedy);
      if (file !== undefined) return file;
      await sleep(pauseMs, undefined, { signal }).catch(() => undefined);
    }
    return undefined;
  }

  /** @returns the file; undefined after a failure, which it logs */
  async #save(memory: Memory, folder: string, remedy = ''): Promise<string | undefined> {
    const { config, database } = memory;
    const zxid = toHex(database.lastZxid);
    // Several servers may share the folder, and other users must not be able to guess the name.
    const file = join(folder, `${PREFIX}${zxid}-${randomBytes(4).toString('hex')}`);
    try {
      await writeBackup(file, memory);
    } catch (error) {
      const failure = `the memory can't be saved in ${folder}: ${toError(error).message}`;
      this.#runLog.error(this.#ending.signal.aborted ? failure : failure + remedy);
      return undefined;
    }
    await syncFolder(folder);
    const saved = `the memory is saved in ${file}: ${database.tree.nodeCount} znodes, up to zxid ${zxid}`;
    this.#runLog.error(`${saved}. ${howToRecover(file, config, this.#source)}`);
    return file;
  }
}

/** The path of a rescue file in `dataDir`, unless a server has written there since: the file would lack those writes. */
export function newRescueFile({
  dataDir,
  dataLogDir,
}: Pick<ServerConfig, 'dataDir' | 'dataLogDir'>): string | undefined {
  const filesIn = (folder: string, name: RegExp): string[] =>
    namesIn(folder).flatMap((each) => (name.test(each) ? join(folder, each) : []));
  try {
    const rescues = filesIn(dataDir, FINISHED);
    const history = [dataDir, dataLogDir].flatMap((each) => filesIn(versionFolder(each), /^(log|snapshot)\./));
    const [newest] = [...rescues, ...history].sort((one, other) => statSync(other).mtimeMs - statSync(one).mtimeMs);
    return rescues.find((each) => each === newest);
  } catch {
    // A folder is closed to this user, or the next server has removed a file.
    return undefined;
  }
}

async function placeFor({ config: { dataDir } }: Memory): Promise<string> {
  const found = await stat(resolve(dataDir)).catch(() => undefined);
  return resolve(found?.isDirectory() ? dataDir : tmpdir());
}

/** The file gets its name only when it is whole and durable. */
async function writeBackup(path: string, { database, config }: Memory): Promise<void> {
  const unfinished = `${path}.unfinished`;
  const file = await open(unfinished, 'wx', 0o600);
  try {
    const slices = snapshotSlices({ database, withDigest: config.digestEnabled, withLastZxid: true });
    await writeFile(file, slices)
      .then(() => file.sync())
      .finally(() => file.close());
    await rename(unfinished, path);
  } finally {
    await rm(unfinished, { force: true });
  }
}

async function syncFolder(path: string): Promise<void> {
  try {
    const folder = await open(path, 'r');
    await folder.sync().finally(() => folder.close());
  } catch {
    // Some systems can't sync a folder, and the file is good without.
  }
}

function howToRecover(file: string, config: ServerConfig, source: ConfigSource): string {
  const { dataDir, dataLogDir, ensemble, serverId } = config;
  const settings = source.file === undefined ? ['--data-dir', resolve(dataDir)] : [resolve(source.file)];
  const command = ['zkserver', 'recover', '--from', file, ...settings].map(forShell).join(' ');
  const where = [dataDir, dataLogDir].every((folder) => isAbsolute(folder)) ? '' : `, in ${process.cwd()}`;
  const run = `run this as the server's user${where}: ${command}`;
  const start = `Stop this server (process ${process.pid}). If its files were only moved or hidden, put them back.`;
  if (ensemble === undefined) return `${start} Otherwise ${run}`;
  return (
    `${start} Otherwise write ${serverId} into ${resolve(myidFileIn(dataDir))}, and create its folder if need be. ` +
    'If the other members serve, empty its data folders except for myid, and start it. ' +
    `If they don't, stop them all, and recover only one: a member with the highest zxid. For this one, ${run}`
  );
}

function forShell(word: string): string {
  if (process.platform === 'win32') return /^[\w./\\:-]+$/.test(word) ? word : `"${word}"`;
  return /^[\w./:-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}
