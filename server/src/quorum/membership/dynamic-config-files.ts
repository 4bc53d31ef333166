/**
 * The member lists on the disk, in the files of Apache ZooKeeper (`QuorumPeerConfig`). For a zoo.cfg named F:
 *
 *     F.dynamic.<version>   a committed list: its lines, sorted, without the version. Old ones stay
 *     F.dynamic.next        a proposed list, with its version. Only Apache ZooKeeper reads it: ours reads the log
 *     F                     names the current list in `dynamicConfigFile`
 *     F.bak                 F as it was with its static list
 *
 * Each file is replaced atomically, and a list is durable before F names it. The data folder has only lists, named
 * `ensemble.dynamic.<version>`. The newest one counts there.
 */
import type { ServerId } from 'zookeeper-protocol-ts';
import {
  decodeText,
  logicalLines,
  PropertySyntaxError,
  readKey,
  readProperties,
  toPropertyValue,
} from 'zookeeper-protocol-ts/internal';
import { settingsOfFile } from '../../config/settings.ts';
import type { Ensemble, Member } from '../../ensemble.ts';
import type { Disk, Done } from '../../ports.ts';
import { inOrder, planned, replaceFile, type Step } from '../../storage/steps.ts';
import { parseEnsemble } from './ensemble-text.ts';

/** Stands for F in the data folder. */
export const STORED_LIST_STEM = 'ensemble';

const LIST_KEY = /^((server|group|weight)\..*|version|peerType|dynamicConfigFile)$/;

/** New values by key. Undefined removes the key. */
export type SettingChanges = ReadonlyMap<string, string | undefined>;

export class DynamicConfigFiles {
  readonly #disk: Disk;
  readonly #zooCfg: string | undefined;
  readonly #stem: string;

  /** @param zooCfg the name of F on that disk */
  constructor(disk: Disk, zooCfg: string | undefined) {
    this.#disk = disk;
    this.#zooCfg = zooCfg;
    this.#stem = zooCfg ?? STORED_LIST_STEM;
  }

  /** The newer lists, oldest first. F may name one, if the server restarts within its process. */
  after(configured: Ensemble): Ensemble[] {
    const names = this.#disk.list().filter((name) => name.startsWith(`${this.#stem}.dynamic.`) && this.#mayUse(name));
    return listsAfter(configured, this.#stem, { name: this.#disk.name, names, read: (name) => this.#read(name) });
  }

  pathOf({ version }: Pick<Ensemble, 'version'>): string {
    return `${this.#disk.name}/${this.#stem}.dynamic.${version.toString(16)}`;
  }

  newestPath(): string | undefined {
    const [newest] = committedLists(this.#stem, this.#disk.list());
    return newest && this.pathOf(newest);
  }

  #mayUse(name: string): boolean {
    if (this.#zooCfg === undefined) return true;
    const settings = settingsOfFile(decodeText(this.#read(this.#zooCfg)), `${this.#disk.name}/${this.#zooCfg}`);
    return settings.find(({ key }) => key === 'dynamicConfigFile')?.value === `${this.#disk.name}/${name}`;
  }

  lastLineOf(id: ServerId): Member | undefined {
    return lastLineOf(id, this.#stem, { names: this.#disk.list(), read: (name) => this.#read(name) });
  }

  /** @param changes further settings of F that change with the list */
  saveCommitted(list: Ensemble, changes: SettingChanges, done: Done): void {
    const name = `${this.#stem}.dynamic.${list.version.toString(16)}`;
    const lines = list.text.split('\n').filter((line) => !line.startsWith('version='));
    const rewrite: Step = (next) => planned(() => this.#pointTo(name, changes), next);
    inOrder([this.#replace(name, Buffer.from(lines.sort().join('\n'))), rewrite], done);
  }

  saveProposed(list: Ensemble | undefined, done: Done): void {
    const name = `${this.#stem}.dynamic.next`;
    planned(() => {
      if (list !== undefined) return [this.#replace(name, Buffer.from(list.text.split('\n').sort().join('\n')))];
      return this.#removing((each) => each === name);
    }, done);
  }

  /** Durably removes the committed lists with a higher version. */
  removeAfter({ version }: Pick<Ensemble, 'version'>, done: Done): void {
    planned(() => {
      const steps = this.#removing((name) => committedLists(this.#stem, [name]).some((list) => list.version > version));
      return steps.length === 0 ? [] : [...steps, (next) => this.#disk.syncDirectory(next)];
    }, done);
  }

  /** Removes what would mislead once the lists are stored elsewhere: a proposal, and the rewrite of F that failed. */
  removeUnfinished(done: Done): void {
    planned(
      () => this.#removing((name) => name === `${this.#stem}.dynamic.next` || name === `${this.#stem}.tmp`),
      done,
    );
  }

  #removing(isMeant: (name: string) => boolean): Step[] {
    const names = this.#disk.list().filter(isMeant);
    return names.map((name) => (next) => this.#disk.remove(name, next));
  }

  /** Reads F anew, because the operator may have edited it since the start. @throws ConfigError if it is unreadable now */
  #pointTo(name: string, changes: SettingChanges): Step[] {
    if (this.#zooCfg === undefined) return [];
    const before = this.#read(this.#zooCfg);
    const settings = settingsOfFile(decodeText(before), `${this.#disk.name}/${this.#zooCfg}`);
    const isStatic = settings.some(({ key }) => key.startsWith('server.'));
    return [
      ...(isStatic ? [this.#replace(`${this.#zooCfg}.bak`, before)] : []),
      this.#replace(this.#zooCfg, withDynamicConfigFile(before, `${this.#disk.name}/${name}`, changes)),
    ];
  }

  #read(name: string): Buffer {
    const file = this.#disk.open(name, 'read');
    try {
      return Buffer.from(file.readAt(0, file.size));
    } finally {
      file.close();
    }
  }

  #replace(name: string, bytes: Uint8Array): Step {
    return (next) => replaceFile(this.#disk, name, bytes, next);
  }
}

interface Folder {
  readonly names: readonly string[];
  readonly read: (name: string) => Uint8Array;
}

/**
 * The committed lists that are newer than `configured`, oldest first.
 * @throws Error if the newest one is damaged. An older one only tells how the ports have moved
 */
export function listsAfter(
  configured: Ensemble,
  zooCfg: string,
  folder: Folder & { readonly name: string },
): Ensemble[] {
  const newer = committedLists(zooCfg, folder.names).filter(({ version }) => version > configured.version);
  const lists = newer.flatMap(({ name, version }, index) => {
    const list = listIn(decodeText(folder.read(name)))?.withVersion(version);
    if (list === undefined && index === 0) throw new Error(`${folder.name}/${name} is no valid member list`);
    return list ?? [];
  });
  return lists.reverse();
}

/** A server's line in the newest list that has one, among the files in the folder of `zooCfg`. */
export function lastLineOf(id: ServerId, zooCfg: string, folder: Folder): Member | undefined {
  const [last] = linesOf(id, zooCfg, folder);
  return last;
}

/** All its lines there, newest first. */
export function* linesOf(id: ServerId, zooCfg: string, { names, read }: Folder): Generator<Member> {
  // Operators often put a new server's first list into `F.dynamic`.
  const first = names.filter((name) => name === `${zooCfg}.bak` || name === `${zooCfg}.dynamic`);
  for (const name of [...committedLists(zooCfg, names).map((each) => each.name), ...first]) {
    const member = listIn(legibleTextOf(read(name)))?.member(id);
    if (member !== undefined) yield member;
  }
}

/** Newest first. */
function committedLists(zooCfg: string, names: readonly string[]): { name: string; version: bigint }[] {
  const prefix = `${zooCfg}.dynamic.`;
  return names
    .filter((name) => name.startsWith(prefix) && /^[0-9a-f]+$/.test(name.slice(prefix.length)))
    .map((name) => ({ name, version: BigInt(`0x${name.slice(prefix.length)}`) }))
    .sort((a, b) => Number(b.version - a.version));
}

/**
 * For finding the server lines in a file that is not in use, such as `F.bak`. Nobody saves such a file again, so it may
 * be in any encoding. Its ASCII characters remain.
 */
export const legibleTextOf = (file: Uint8Array): string => decodeText(file).replace(/[\0\ufffd]/g, '');

function listIn(text: string): Ensemble | undefined {
  try {
    return parseEnsemble(
      readProperties(text)
        .map(({ key, value }) => `${key}=${value}`)
        .join('\n'),
    );
  } catch (error) {
    if (error instanceof PropertySyntaxError) return undefined;
    throw error;
  }
}

/** Puts `dynamicConfigFile` in place of the list in a zoo.cfg. Other lines keep their bytes. */
export function withDynamicConfigFile(zooCfg: Buffer, path: string, changes: SettingChanges): Buffer {
  const text = zooCfg.toString('latin1');
  const byteOrderMark = /^\xef\xbb\xbf/.exec(text)?.[0] ?? '';
  const lines = logicalLines(text.slice(byteOrderMark.length)).map(({ logical, source }) => {
    const key = readKey(Buffer.from(logical, 'latin1').toString());
    return LIST_KEY.test(key) || changes.has(key) ? undefined : source;
  });
  const end = /\r\n?|\n/.exec(text)?.[0] ?? '\n';
  const added = [...changes, ['dynamicConfigFile', toPropertyValue(path)]].flatMap(([key, value]) =>
    value === undefined ? [] : `${key}=${value}${end}`,
  );
  lines.splice(Math.max(lines.lastIndexOf(undefined), 0), 0, added.join(''));
  return Buffer.from(byteOrderMark + lines.join(''), 'latin1');
}
