import type { KeyObject, X509Certificate } from 'node:crypto';

/** The contents of a key store or trust store, in any format. */
export interface Store {
  /** Each function decrypts one key. A trust store never calls them, so its keys may have other passwords. */
  readonly keys: (() => KeyObject)[];
  readonly certificates: X509Certificate[];
  /** The certificates that count in a trust store. As in Java, the issuers in the chain of a key are not among them. */
  readonly trusted: X509Certificate[];
}

/** A known reason why a store can't be read. Any other error of a reader means that the file is damaged. */
export class StoreError extends Error {}

export class WrongPasswordError extends StoreError {}

/** JKS and PKCS12 hash a password in this encoding. */
export const toUtf16BE = (text: string): Buffer => Buffer.from(text, 'utf16le').swap16();
