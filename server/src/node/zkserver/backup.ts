import { existsSync, renameSync, rmSync, statSync } from 'node:fs';
import { open, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { toHex } from 'zookeeper-protocol-ts';
import { codeOf, printable, toError } from 'zookeeper-protocol-ts/internal';
import { readBackup } from '../../admin/restore.ts';
import type { ServerConfig } from '../../config/config.ts';
import type { Done, Millis } from '../../ports.ts';
import { snapshotSlices } from '../../storage/snapshot-writer.ts';
import { MARK_HEADER, STRANDED_HEADER } from '../backup-http.ts';
import { versionFolder } from '../data-folders.ts';
import { isDataMark, readDataMark } from '../data-id.ts';
import { FileDisk, spaceOf } from '../file-disk.ts';
import { folderPathOf, pathInFolderString } from '../file-tools/folder-argument.ts';
import { parseTool } from '../file-tools/tool-arguments.ts';
import { ToolError } from '../file-tools/tool-output.ts';
import { nodeGzip } from '../gzip.ts';
import { backupNoteIn, noteAttempt, noteBackup } from '../health/backup-note.ts';
import { OpenedFile } from '../readable-file.ts';
import { readLogin, requestSnapshot } from './backup-download.ts';
import { BackupSeries } from './backup-series.ts';
import { CONFIG_FLAGS, type ConfigArguments, findExistingConfig } from './config-source.ts';
import { readLiveFolder } from './live-folder.ts';
import { readConfig } from './zoo-cfg-file.ts';

const USAGE = `usage: zkserver backup --to FOLDER --login FILE [--keep COUNT] [zoo.cfg]
       zkserver backup --to FOLDER [--keep COUNT] file:DATA
  Fetches a backup from this machine's server, and checks it. Only then it removes older ones of the same data.
  --to FOLDER   where the backups are
  --login FILE  has the super user's login, as user:password
  --keep COUNT  how many backups stay; default: 7
  file:DATA     in place of a server: the folder of embedded(), such as file:./data. It may be in use`;

const FLAGS = {
  ...CONFIG_FLAGS,
  to: { type: 'string' },
  login: { type: 'string' },
  keep: { type: 'string' },
  help: { type: 'boolean', short: 'h' },
} as const;

/** Saves a backup of a running server, or of a folder. @throws if it can't; all earlier backups stay then */
export async function backup(words: readonly string[]): Promise<void> {
  const { values: flags, positionals } = parseTool(words, FLAGS);
  const { to: target = '', keep = '7', help, ...ofServer } = flags;
  if (help) return console.log(USAGE);
  const [name = ''] = positionals;
  const [to, folder] = [folderPathOf(target), pathInFolderString(name)];
  const { login = '' } = ofServer;
  if (!to || !(folder ?? login) || positionals.length > 1) throw new ToolError(USAGE);
  if (!/^[1-9]\d*$/.test(keep)) throw new ToolError(`--keep must be a whole number above 0, and is "${keep}"`);
  const [needless] = Object.keys(ofServer);
  if (folder && needless) throw new ToolError(`a folder's backup needs no --${needless}: leave it out`);
  await (folder ? backUpFolder(to, folder, +keep) : backUpServer(to, login, +keep, { ...ofServer, name }));
}

async function backUpFolder(to: string, folder: string, keep: number): Promise<void> {
  const wallMs = Date.now();
  const options = { database: readLiveFolder(folder), withDigest: true, withLastZxid: true };
  let bytes = 0;
  for (const slice of snapshotSlices(options)) bytes += slice.length;
  const series = new BackupSeries({ to, mark: readDataMark(versionFolder(folder)) });
  const name = await saveInto(series, { contents: snapshotSlices(options), bytes, wallMs, dataFolders: [folder] });
  series.rotate(name, keep);
}

async function backUpServer(to: string, login: string, keep: number, given: ConfigArguments): Promise<void> {
  const source = findExistingConfig(given, { afterFirstTry: 'findIt' });
  // The folder that has `myid` may be gone.
  const { config } = await readConfig(source, { skipsSasl: true, takesAnyId: true });
  const { dataDir, dataLogDir } = config;
  // Before the work, which a lack of memory may kill.
  const canNote = existsSync(dataDir) && tellServer(config, () => noteAttempt(dataDir));
  const response = await requestSnapshot(config, readLogin(login));
  using _hangUp = { [Symbol.dispose]: () => void response.destroy() };
  const mark = String(response.headers[MARK_HEADER]);
  const series = new BackupSeries({ to, mark: isDataMark(mark) ? mark : undefined });
  // Named after the end of its data, a rescue doesn't pass for a newer backup. It takes no part in the rotation.
  const strandedAt = Date.parse(String(response.headers[STRANDED_HEADER]));
  const isRescue = !Number.isNaN(strandedAt);
  const wallMs = isRescue ? strandedAt : Date.now();
  const bytes = Number(response.headers['content-length']);
  const download = { contents: response, bytes, wallMs, dataFolders: [dataDir, dataLogDir] };
  const name = await saveInto(series, download);
  if (isRescue) {
    const time = new Date(wallMs).toISOString();
    return console.error(
      `warning: the server's files are gone, and it has not served since ${time}. This is its memory`,
    );
  }
  if (canNote) tellServer(config, () => noteBackup(dataDir, wallMs));
  series.rotate(name, keep);
}

/** A backup is good without its note. @returns whether there is one */
function tellServer({ dataDir, prometheus }: ServerConfig, note: () => void): boolean {
  if (prometheus === undefined) return false;
  try {
    note();
    return true;
  } catch (error) {
    const cause = `${backupNoteIn(dataDir)} can't be written: ${codeOf(error)}`;
    console.error(`warning: the server's metrics won't show this run, because ${cause}`);
    return false;
  }
}

interface NewBackup {
  readonly contents: Iterable<Uint8Array> | AsyncIterable<Uint8Array>;
  /** NaN if the size is unknown. */
  readonly bytes: number;
  /** The time for its name. */
  readonly wallMs: Millis;
  /** Where the server has its files. */
  readonly dataFolders: readonly string[];
}

/** @returns its name */
async function saveInto(series: BackupSeries, fresh: NewBackup): Promise<string> {
  const { to } = series;
  const name = `backup-${new Date(fresh.wallMs).toISOString().replace(/[-:]/g, '')}`;
  try {
    requireRoom(to, fresh);
    await save(fresh, { path: join(to, name), unchecked: series.uncheckedPathOf(name) });
  } catch (error) {
    throw new ToolError(`there is no new backup in ${to}: ${printable(toError(error).message)}`);
  }
  await promisify((done: Done) => new FileDisk(to).syncDirectory(done))();
  return name;
}

/** A server whose volume is full stops, and a backup is not worth that. */
function requireRoom(to: string, { bytes, dataFolders }: NewBackup): void {
  // Another user may not look into the server's folder.
  const volumeOf = (...paths: string[]) => paths.filter(existsSync).map((path) => statSync(path).dev)[0];
  const isShared = dataFolders.some((each) => volumeOf(versionFolder(each), each) === volumeOf(to));
  const freeBytes = spaceOf(to)?.freeBytes ?? Number.POSITIVE_INFINITY;
  if (isShared && freeBytes < 3 * bytes)
    throw new Error(`its ${bytes} bytes would take room that the server needs. Enlarge the volume, or use another`);
}

/** A file gets its name only when `zkserver recover` would accept it. */
async function save({ contents }: NewBackup, { path, unchecked }: Record<'path' | 'unchecked', string>): Promise<void> {
  const file = await open(unchecked, 'wx', 0o600);
  try {
    await writeFile(file, contents)
      .then(() => file.sync())
      .finally(() => file.close());
    const summary = check(unchecked);
    renameSync(unchecked, path);
    console.log(`saved ${path}: ${summary}`);
  } finally {
    rmSync(unchecked, { force: true });
  }
}

function check(path: string): string {
  using file = new OpenedFile(path);
  const { tree, lastZxid } = readBackup(file, nodeGzip, 'the received file');
  return `${tree.nodeCount} znodes, up to zxid ${toHex(lastZxid)}`;
}
