import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, statSync } from 'node:fs';
import { open, writeFile } from 'node:fs/promises';
import { get, type IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { codeOf, decodeConfig, printable, toError, toHex } from 'zookeeper-protocol-ts';
import { readBackup } from '../../admin/restore.ts';
import { localAdminAddress, type ServerConfig } from '../../config/config.ts';
import { type Done, type Millis, textOf } from '../../ports.ts';
import { STRANDED_HEADER } from '../backup-http.ts';
import { versionFolder } from '../data-folders.ts';
import { FileDisk, spaceOf } from '../file-disk.ts';
import { parseTool } from '../file-tools/tool-arguments.ts';
import { ToolError } from '../file-tools/tool-output.ts';
import { nodeGzip } from '../gzip.ts';
import { backupNoteIn, noteAttempt, noteBackup } from '../health/backup-note.ts';
import { OpenedFile } from '../readable-file.ts';
import { CONFIG_FLAGS, findExistingConfig } from './config-source.ts';
import { readConfig } from './zoo-cfg-file.ts';

const USAGE = `usage: zkserver backup --to FOLDER --login FILE [--keep COUNT] [zoo.cfg]
  Fetches a backup from this machine's server, and checks it. Only then it removes older ones.
  --to FOLDER   where the backups are
  --login FILE  has the super user's login, as user:password
  --keep COUNT  how many backups stay; default: 7`;

const FLAGS = {
  ...CONFIG_FLAGS,
  to: { type: 'string' },
  login: { type: 'string' },
  keep: { type: 'string' },
  help: { type: 'boolean', short: 'h' },
} as const;

/** Other files in the folder are never removed. */
const OWN_NAME = /^backup-\d{8}T\d{6}\.\d{3}Z(\.unchecked)?$/;
const UNCHECKED = '.unchecked';
/** The server says nothing while it writes the snapshot. */
const SILENCE_MS_MAX = 600_000;

/** Saves a backup of a running server. @throws if it can't; all earlier backups stay then */
export async function backup(words: readonly string[]): Promise<void> {
  const { values: flags, positionals } = parseTool(words, FLAGS);
  const { to: folder, login, keep = '7' } = flags;
  if (flags.help) return console.log(USAGE);
  if (!folder || !login || positionals.length > 1) throw new ToolError(USAGE);
  if (!/^[1-9]\d*$/.test(keep)) throw new ToolError(`--keep must be a whole number above 0, and is "${keep}"`);
  const source = findExistingConfig({ ...flags, name: positionals[0] }, { keepsDefaultData: true });
  // The folder that has `myid` may be gone.
  const { config } = await readConfig(source, { skipsSasl: true, takesAnyId: true });
  // Before the work, which a lack of memory may kill.
  const canNote = existsSync(config.dataDir) && tellServer(config, () => noteAttempt(config.dataDir));
  const saved = await saveInto(folder, config, login);
  if (canNote && !saved.isRescue) tellServer(config, () => noteBackup(config.dataDir, saved.wallMs));
  // The new one is not among these, so it stays even if the clock has gone back.
  const newestFirst = saved.earlier.sort().reverse();
  for (const name of newestFirst.slice(Number(keep) - 1)) {
    rmSync(join(folder, name), { force: true });
    console.log(`removed ${join(folder, name)}`);
  }
}

interface Saved {
  /** The time in its name. */
  readonly wallMs: Millis;
  /** It comes from the memory of a server whose files are gone. */
  readonly isRescue: boolean;
  /** The other backups in the folder. */
  readonly earlier: string[];
}

async function saveInto(folder: string, config: ServerConfig, login: string): Promise<Saved> {
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const found = readdirSync(folder).filter((name) => OWN_NAME.test(name));
  for (const name of found) if (name.endsWith(UNCHECKED)) rmSync(join(folder, name), { force: true });
  const response = await requestSnapshot(config, readLogin(login));
  // Named after the end of its data, a rescue neither passes for a newer backup, nor pushes one out each day.
  const strandedAt = Date.parse(String(response.headers[STRANDED_HEADER]));
  const isRescue = !Number.isNaN(strandedAt);
  const wallMs = isRescue ? strandedAt : Date.now();
  const time = new Date(wallMs).toISOString();
  const name = `backup-${time.replace(/[-:]/g, '')}`;
  try {
    requireRoom(folder, Number(response.headers['content-length']), config);
    await save(response, join(folder, name));
  } catch (error) {
    throw new ToolError(`there is no new backup in ${folder}: ${printable(toError(error).message)}`);
  } finally {
    response.destroy();
  }
  await promisify((done: Done) => new FileDisk(folder).syncDirectory(done))();
  if (isRescue)
    console.error(`warning: the server's files are gone, and it has not served since ${time}. This is its memory`);
  return { wallMs, isRescue, earlier: found.filter((each) => each !== name && !each.endsWith(UNCHECKED)) };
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

function readLogin(file: string): string {
  const login = decodeConfig(readFileSync(file)).text.trim();
  if (!/^[^\s:]+:\S+$/.test(login)) throw new ToolError(`${file} must have one line without spaces: user:password`);
  return login;
}

async function requestSnapshot(config: ServerConfig, login: string): Promise<IncomingMessage> {
  const [{ admin }, address] = [config, localAdminAddress(config)];
  if (admin === undefined || address === undefined)
    throw new ToolError(
      'a backup needs the AdminServer on a fixed port, without admin.forceHttps. For HTTPS, use curl',
    );
  // A header has one character for each byte.
  const headers = { authorization: `digest ${Buffer.from(login).toString('latin1')}` };
  const request = get({ ...address, path: `${admin.commandUrl}/snapshot`, headers, agent: false });
  request.setTimeout(SILENCE_MS_MAX, () => request.destroy(new Error(`it was silent for ${SILENCE_MS_MAX} ms`)));
  // A later error also ends the response.
  request.on('error', () => undefined);
  const server = `the AdminServer at ${textOf(address)}`;
  const [response] = await once(request, 'response').catch((error) => {
    throw new ToolError(`${server} can't be asked: ${error.message || error.code}. Is the server running?`);
  });
  if (response.headers.last_zxid !== undefined) return response;
  const reason = /"command"\s*:\s*"snapshot",\s*"error"\s*:\s*"(.*)"/.exec(await text(response))?.[1];
  if (reason !== undefined && response.statusCode === 403)
    throw new ToolError(
      `${server} refuses the login: it must match the running server's DigestAuthenticationProvider.superDigest`,
    );
  const other = 'another program may have this port: change admin.serverPort';
  throw new ToolError(`${server} answers ${response.statusCode}: ${printable(reason ?? other)}`);
}

/** A server whose volume is full stops, and a backup is not worth that. */
function requireRoom(folder: string, bytes: number, { dataDir, dataLogDir }: ServerConfig): void {
  const volumeOf = (path: string) => statSync(path, { throwIfNoEntry: false })?.dev;
  const isShared = [dataDir, dataLogDir].some((each) => volumeOf(versionFolder(each)) === volumeOf(folder));
  const freeBytes = spaceOf(folder)?.freeBytes ?? Number.POSITIVE_INFINITY;
  if (isShared && freeBytes < 3 * bytes)
    throw new Error(`its ${bytes} bytes would take room that the server needs. Enlarge the volume, or use another`);
}

/** A file gets its name only when `zkserver recover` would accept it. */
async function save(response: IncomingMessage, path: string): Promise<void> {
  const unchecked = path + UNCHECKED;
  const file = await open(unchecked, 'wx', 0o600);
  try {
    await writeFile(file, response)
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
