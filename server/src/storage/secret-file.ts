/**
 * The file `session-secret`, beside `version-2`, or in it where `dataDir` is not writable. Apache ZooKeeper ignores it.
 *
 *     secret=<64 hex digits>
 *     used=true|false
 *     members=<server numbers, separated by commas>
 */
import { type ServerId, toServerId } from 'zookeeper-protocol-ts';
import { toError } from 'zookeeper-protocol-ts/internal';
import type { Disk, Done, Random, RunLog } from '../ports.ts';
import { readText, replaceFile } from './steps.ts';

export const SECRET_FILE_NAME = 'session-secret';
const SECRET_BYTES = 32;
const FILE_BYTES_MAX = 16 * 1024;

export interface SessionSecret {
  readonly bytes: Buffer;
  /** Sessions may depend on it. A leader whose own secret was never used adopts one that was. */
  readonly wasUsed: boolean;
  /** The members that have stored it, and have not come back as another program since. Ascending. */
  readonly confirmedBy: readonly ServerId[];
}

export const formatSecret = ({ bytes, wasUsed, confirmedBy }: SessionSecret): string =>
  `secret=${bytes.toString('hex')}\nused=${wasUsed}\nmembers=${confirmedBy.join(',')}\n`;

/** @returns undefined for a text that is damaged */
export function parseSecret(text: string): SessionSecret | undefined {
  const [, hex, used, members = ''] =
    /^secret=([0-9a-f]{64})\s+used=(true|false)\s+members=((?:\d{1,15}(?:,\d{1,15})*)?)\s*$/.exec(text) ?? [];
  if (hex === undefined) return undefined;
  const confirmedBy = members === '' ? [] : members.split(',').map((id) => toServerId(Number(id)));
  return { bytes: Buffer.from(hex, 'hex'), wasUsed: used === 'true', confirmedBy };
}

export interface SecretFileOptions {
  /** `dataDir`, if it can be used. */
  readonly preferredDisk: Disk | undefined;
  readonly fallbackDisk: Disk;
  readonly random: Random;
  readonly runLog: RunLog;
}

/** This server's copy of the secret. Saves complete in their order. */
export class SecretFile {
  readonly #options: SecretFileOptions;
  #disk: Disk;
  #secret: SessionSecret;
  /** The durable contents. */
  #saved: string | undefined;
  /** Callers of {@link save}. Not empty while a write is under way. */
  readonly #waiting: Done[] = [];

  constructor(options: SecretFileOptions) {
    this.#options = options;
    this.#disk = options.preferredDisk ?? options.fallbackDisk;
    this.#secret = { bytes: Buffer.from(options.random.bytes(SECRET_BYTES)), wasUsed: false, confirmedBy: [] };
  }

  /** The newest one, which may not be durable yet. */
  get secret(): SessionSecret {
    return this.#secret;
  }

  /**
   * Reads the file. A standalone server uses its secret from the start, so it saves a new one before `done` is called.
   */
  open({ isAlone }: { readonly isAlone: boolean }, done: Done): void {
    try {
      this.#read();
    } catch (error) {
      return done(toError(error));
    }
    if (isAlone) this.save({ bytes: this.#secret.bytes, wasUsed: true, confirmedBy: [] }, done);
    else done(null);
  }

  /** @param done called when this secret, or a later one, is durable: synchronously if it is already */
  save(secret: SessionSecret, done: Done): void {
    this.#secret = secret;
    if (this.#waiting.push(done) === 1) this.#write();
  }

  /** Waits for a write that is under way. */
  close(closed: () => void): void {
    if (this.#waiting.length === 0) closed();
    else this.#waiting.push(closed);
  }

  #read(): void {
    const { preferredDisk, fallbackDisk, runLog } = this.#options;
    // Once the fallback was needed, it has the newer file.
    const disk = [fallbackDisk, preferredDisk].find((each) => each?.list().includes(SECRET_FILE_NAME));
    if (disk === undefined) return;
    this.#disk = disk;
    this.#saved = readText(disk, SECRET_FILE_NAME, FILE_BYTES_MAX);
    const secret = parseSecret(this.#saved);
    if (secret !== undefined) this.#secret = secret;
    else
      runLog.warn(`${disk.name}/${SECRET_FILE_NAME} is damaged and will be replaced: clients may lose their sessions`);
  }

  #write(): void {
    const text = formatSecret(this.#secret);
    if (text === this.#saved) return this.#finish(null);
    replaceFile(this.#disk, SECRET_FILE_NAME, Buffer.from(text), (error) => {
      const { fallbackDisk, runLog } = this.#options;
      if (error === null) this.#saved = text;
      else if (this.#disk === fallbackDisk) return this.#finish(error);
      else {
        runLog.warn(`${SECRET_FILE_NAME} is stored in ${fallbackDisk.name} instead: ${error.message}`);
        this.#disk = fallbackDisk;
      }
      this.#write();
    });
  }

  #finish(error: Error | null): void {
    for (const done of this.#waiting.splice(0)) done(error);
  }
}
