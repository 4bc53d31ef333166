/**
 * The file `ensemble-id` beside the snapshots, so that a copy of the history has it too. Apache ZooKeeper ignores it.
 *
 *     id=<16 hex digits>,proposed|recovered|confirmed,<epoch>[,<replaced id>…]
 *     rivals=<election address>/<its id, if it has one>[,…]
 *     differs=true|false
 *     [shared=true|false]
 *     [successor=<election address>]
 */
import { type EnsembleId, fieldsIn, formatId, parseId } from '../../identity.ts';
import type { Disk, Done, RunLog } from '../../ports.ts';
import { readText, replaceFile } from '../steps.ts';
import { StorageError } from '../storage-error.ts';

const IDENTITY_FILE_NAME = 'ensemble-id';
const FILE_BYTES_MAX = 64 * 1024;

export interface Identity {
  readonly id: EnsembleId | undefined;
  /** The listed addresses at which this member has met another ensemble, with that one's id or ''. */
  readonly rivals: ReadonlyMap<string, string>;
  /** The tree differs from that of a quorum, and has not been replaced yet. */
  readonly differs: boolean;
  /** Whether it has served beside other voters. A stored file may not say. */
  readonly isShared?: boolean | undefined;
  /** Where this member has met the ensemble that a recovery has made of its own. */
  readonly successor?: string | undefined;
}

const format = ({ id, rivals, differs, isShared, successor }: Identity): string =>
  `id=${formatId(id)}\nrivals=${[...rivals].map((rival) => rival.join('/'))}\ndiffers=${differs}\n` +
  (isShared === undefined ? '' : `shared=${isShared}\n`) +
  (successor === undefined ? '' : `successor=${successor}\n`);

export class IdentityFile {
  readonly #disk: Disk;
  #newest: Identity;
  #durable: Identity;
  /** Callers of {@link change}. Not empty while a write is under way. */
  readonly #waiting: Done[] = [];

  /** @throws Error if the file can't be read */
  constructor(disk: Disk, runLog: RunLog) {
    this.#disk = disk;
    const text = disk.list().includes(IDENTITY_FILE_NAME)
      ? readText(disk, IDENTITY_FILE_NAME, FILE_BYTES_MAX)
      : undefined;
    const fields = fieldsIn(text ?? '');
    const id = parseId(fields.get('id'));
    if (text !== undefined && id === undefined && fields.get('id') !== '')
      runLog.warn(`${disk.name}/${IDENTITY_FILE_NAME} is damaged: this server takes the id of its next leader`);
    const entries = [...(fields.get('rivals') ?? '').matchAll(/([^,]+)\/(\w*)/g)];
    const rivals = new Map(entries.map(([, address = '', value = '']) => [address, value]));
    const isShared = fields.has('shared') ? fields.get('shared') === 'true' : undefined;
    this.#newest = {
      id,
      rivals,
      differs: fields.get('differs') === 'true',
      isShared,
      successor: fields.get('successor'),
    };
    this.#durable = this.#newest;
  }

  get newest(): Identity {
    return this.#newest;
  }

  get durable(): Identity {
    return this.#durable;
  }

  /** @param done called when this change and all later ones are durable: synchronously if they are already */
  change(changes: Partial<Identity>, done: Done): void {
    this.#newest = { ...this.#newest, ...changes };
    if (this.#waiting.push(done) === 1) this.#write();
  }

  /**
   * For a server whose settings list no other member.
   * @throws StorageError if the folder is that of one member among others
   */
  requireUnshared(): void {
    if (!this.#newest.isShared) return;
    const what =
      'this is the data of a member of an ensemble, and no other member is listed. Alone, it would grant their locks a second time';
    const remedy =
      'Put its server.N lines back. To use the data alone, stop the others, and run "zkserver recover" with its zoo.cfg, or with file:FOLDER';
    throw new StorageError('FOLDER_UNUSABLE', `${what}. ${remedy}`, { file: this.#disk.name });
  }

  /** Waits for a write that is under way. */
  close(closed: () => void): void {
    this.change({}, closed);
  }

  #write(): void {
    const identity = this.#newest;
    const text = format(identity);
    if (text === format(this.#durable)) return this.#finish(null);
    replaceFile(this.#disk, IDENTITY_FILE_NAME, Buffer.from(text), (error) => {
      if (error !== null) return this.#finish(error);
      this.#durable = identity;
      this.#write();
    });
  }

  #finish(error: Error | null): void {
    for (const done of this.#waiting.splice(0)) done(error);
  }
}
