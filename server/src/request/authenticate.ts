import type { AuthPacket, Id } from 'zookeeper-protocol-ts';

/**
 * Turns an auth packet into identities, which a connection holds in addition to its address (Apache ZooKeeper's
 * `DigestAuthenticationProvider` and `IPAuthenticationProvider`). `tree/permissions.ts` checks them against ACLs.
 */

export interface AuthenticationOptions {
  /** Where the connection comes from. */
  readonly address: string;
  /** The identity that passes all ACL checks: `super:` and the base64 of a hash (`superDigest`). */
  readonly superDigest: string | undefined;
  /** What the connection has proved so far. */
  readonly identities?: readonly Id[];
  sha1(bytes: Uint8Array): Uint8Array;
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
    case 'digest': {
      if (auth === null) return undefined;
      const id = digestId(Buffer.from(auth).toString(), options.sha1);
      const digest = { scheme, id };
      return id === options.superDigest ? [SUPERUSER, digest] : [digest];
    }
    default:
      return undefined;
  }
}

export const SUPERUSER: Id = { scheme: 'super', id: '' };

/** The identity of `user:password`: the user, and the base64 of the hash of both. */
const digestId = (credentials: string, sha1: (bytes: Uint8Array) => Uint8Array): string => {
  const [user = ''] = credentials.split(':', 1);
  return `${user}:${Buffer.from(sha1(Buffer.from(credentials))).toString('base64')}`;
};
