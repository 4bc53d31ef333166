import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { toError } from 'zookeeper-protocol-ts/internal';
import type { ServerTlsOptions } from '../../config/tls-options.ts';
import type { RunLog } from '../../ports.ts';
import { type Credentials, loadCredentials } from './credentials.ts';

const DAY_MS = 86_400_000;
/** Days before the end of a certificate at which the log warns. */
const WARNING_DAYS = [0, 1, 7, 30];

/** The last credentials that loaded. Compares the contents of the files: Kubernetes swaps a link, which no file event reports. */
export class RenewedCredentials {
  readonly #name: string;
  readonly #options: ServerTlsOptions;
  readonly #runLog: RunLog;
  #current: Credentials;
  /** Of the files at the last attempt to load them. */
  #digest: string;
  #warnedDays: number | undefined;

  private constructor(name: string, options: ServerTlsOptions, runLog: RunLog, digest: string) {
    this.#name = name;
    this.#options = options;
    this.#runLog = runLog;
    this.#digest = digest;
    this.#current = loadCredentials(name, options);
    this.#warnOfDates();
  }

  /** @throws ConfigError */
  static async load(name: string, options: ServerTlsOptions, runLog: RunLog): Promise<RenewedCredentials> {
    return new RenewedCredentials(name, options, runLog, await digestOfFiles(options));
  }

  get current(): Credentials {
    return this.#current;
  }

  /** Loads the files if they have changed, and warns of the certificate's end. Never rejects. */
  async refresh(): Promise<void> {
    const digest = this.#options.reload === false ? this.#digest : await digestOfFiles(this.#options);
    if (digest !== this.#digest) this.#reload();
    this.#digest = digest;
    this.#warnOfDates();
  }

  #reload(): void {
    try {
      this.#current = loadCredentials(this.#name, this.#options);
      this.#warnedDays = undefined;
      this.#runLog.info(
        `${this.#name}: reloaded the stores; the certificate is valid until ${this.#current.certificate.validTo}`,
      );
    } catch (error) {
      this.#runLog.warn(`${toError(error).message}; the previous certificates stay in use`);
    }
  }

  #warnOfDates(): void {
    const { validFrom, validTo } = this.#current.certificate;
    const now = Date.now();
    const isEarly = now < Date.parse(validFrom);
    const days = isEarly
      ? Number.POSITIVE_INFINITY
      : WARNING_DAYS.find((each) => Date.parse(validTo) - now <= each * DAY_MS);
    if (days === undefined || days === this.#warnedDays) return;
    this.#warnedDays = days;
    const subject = `${this.#name}: the server's certificate`;
    if (isEarly) this.#runLog.warn(`${subject} is not valid before ${validFrom}`);
    else if (days === 0) this.#runLog.error(`${subject} expired on ${validTo}`);
    else this.#runLog.warn(`${subject} expires within ${days === 1 ? 'a day' : `${days} days`}, on ${validTo}`);
  }
}

async function digestOfFiles({ keyStore, trustStore }: ServerTlsOptions): Promise<string> {
  const hash = createHash('sha256');
  for (const file of [keyStore, trustStore].flatMap((store) => [
    store?.location,
    store?.keyLocation,
    store?.passwordPath,
  ])) {
    // An unreadable file counts as a change. Loading it reports the cause.
    if (file !== undefined) hash.update(await readFile(file).catch(String));
  }
  return hash.digest('hex');
}
