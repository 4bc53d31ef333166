import { CREDENTIALS_BYTES_MAX, ITEM_BYTES } from '../checks/memory-limits.ts';
import { InvalidArgumentError } from '../errors/errors.ts';
import type { Credential } from './request/session-request.ts';

const bytesOfCredential = ({ scheme, auth }: Credential): number => ITEM_BYTES + scheme.length + auth.length;

/** The identities that a session sends on each connection. A repeated one is kept only until a server accepts it. */
export class SessionCredentials implements Iterable<Credential> {
  readonly #all = new Set<Credential>();
  readonly #accepted = new Map<string, Credential>();
  #bytes = 0;

  /** @returns the error if there is no room for it */
  add(credential: Credential): InvalidArgumentError | undefined {
    if (this.#bytes + bytesOfCredential(credential) > CREDENTIALS_BYTES_MAX) {
      const rule = `the identities of a session may have ${CREDENTIALS_BYTES_MAX} bytes together: use another client`;
      return new InvalidArgumentError('auth', rule);
    }
    this.#all.add(credential);
    this.#bytes += bytesOfCredential(credential);
    return undefined;
  }

  onAccepted(credential: Credential): void {
    const key = `${Buffer.from(credential.auth).toString('base64')} ${credential.scheme}`;
    const first = this.#accepted.get(key);
    if (first === undefined) this.#accepted.set(key, credential);
    else if (first !== credential && this.#all.delete(credential)) this.#bytes -= bytesOfCredential(credential);
  }

  [Symbol.iterator](): Iterator<Credential> {
    return this.#all.values();
  }
}
