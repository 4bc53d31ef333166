import { hasCode, TlsError, toReasons } from '../errors/errors.ts';

/** The TLS failures of one outage. Each attempt repeats them, but they are reported only once. */
export class TlsFailures {
  readonly #seen = new Set<string>();
  #isReported = false;

  /** Returns whether the failure is new. */
  add(server: string, error: TlsError): boolean {
    const { size } = this.#seen;
    return this.#seen.add(`${server}: ${error.message}`).size > size;
  }

  /** Returns an error when TLS has failed with all of these servers, and only the first time. */
  takeError(servers: readonly string[], failures: ReadonlyMap<string, Error>): TlsError | undefined {
    const errors = servers.map((server) => failures.get(server));
    if (this.#isReported || !errors.every((error) => hasCode(error, 'TLS_FAILED'))) return undefined;
    this.#isReported = true;
    return new TlsError(`TLS failed${toReasons(failures)}`, { cause: errors[0]?.cause });
  }

  /** The outage is over. */
  clear(): void {
    this.#seen.clear();
    this.#isReported = false;
  }
}
