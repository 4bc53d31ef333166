import type { AuthPacket, Id } from 'zookeeper-protocol-ts';
import { assert } from '../invariant.ts';
import type { Hash } from '../ports.ts';

/**
 * Turns an auth packet into identities, which a connection holds in addition to its address (Apache ZooKeeper's
 * `DigestAuthenticationProvider` and `IPAuthenticationProvider`). `tree/permissions.ts` checks them against ACLs.
 */

/** The settings that decide what credentials prove: see `ServerConfig`. */
export interface CredentialSettings {
  readonly superDigest?: string | undefined;
  readonly digestAuthEnabled?: boolean | undefined;
  readonly digestAuthAlgorithm?: string | undefined;
  readonly ensembleNames?: readonly string[] | undefined;
}

export interface AuthenticationOptions {
  /** Where the connection comes from. */
  readonly address: string;
  readonly config: CredentialSettings;
  /** What the connection has proved so far. */
  readonly identities?: readonly Id[];
  readonly hash: Hash;
}

/**
 * Returns the identities for the credentials, or undefined for an unknown scheme or missing credentials. A wrong
 * password doesn't fail: it gives a different identity.
 */
export function authenticate({ scheme, auth }: AuthPacket, options: AuthenticationOptions): readonly Id[] | undefined {
  switch (scheme) {
    case 'ip':
      return [{ scheme, id: options.address }];
    case 'x509':
      // The TLS handshake has added the identity already.
      return options.identities?.some((id) => id.scheme === scheme) ? [] : undefined;
    case 'ensemble':
      return options.config.ensembleNames && [];
    case 'digest': {
      if (auth === null || options.config.digestAuthEnabled === false) return undefined;
      const credentials = Buffer.from(auth).toString();
      const id = digestId(credentials, options);
      const digest = { scheme, id };
      return id === options.config.superDigest && hasPassword(credentials) ? [SUPERUSER, digest] : [digest];
    }
    default:
      return undefined;
  }
}

/** Whether the client expects another ensemble. It must be disconnected without an error, so that it tries another server. */
export function namesOtherEnsemble({ scheme, auth }: AuthPacket, { ensembleNames = [] }: CredentialSettings): boolean {
  if (scheme !== 'ensemble' || auth === null || auth.length === 0) return false;
  return ensembleNames.length > 0 && !ensembleNames.includes(Buffer.from(auth).toString());
}

export const SUPERUSER: Id = { scheme: 'super', id: '' };

/** Whether `user:password` has anything after its first colon. */
export const hasPassword = (credentials: string): boolean => /:./s.test(credentials);

/** The identity of `user:password`: the user, and the base64 of the hash of both. */
export const digestId = (
  credentials: string,
  { config, hash }: Pick<AuthenticationOptions, 'config' | 'hash'>,
): string => {
  const [user = ''] = credentials.split(':', 1);
  const { digestAuthAlgorithm: algorithm = 'sha1' } = config;
  const bytes = Buffer.from(credentials);
  const digest = algorithm === 'sha1' ? hash.sha1(bytes) : hash.named?.(algorithm, bytes);
  assert(digest !== undefined, 'digestAuthAlgorithm needs a Hash with the method named');
  return `${user}:${Buffer.from(digest).toString('base64')}`;
};
