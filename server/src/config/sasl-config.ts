/** The SASL options of a server, and their checks. */
import {
  problemOfAccounts,
  problemOfCredentials,
  type SaslAccounts,
  type SaslCredentials,
  type SaslEnvironment,
} from 'zookeeper-protocol-ts/internal';
import type { Hash, Random } from '../ports.ts';

/**
 * SASL on the client port.
 *
 * An empty password admits nobody, and the log names its account at the start. That also holds for the accounts of
 * members, and for a `superDigest` made from an empty password.
 *
 * ```ts
 * await using server = await TestingServer.start({
 *   sasl: { mechanism: 'DIGEST-MD5', users: { bob: 'secret' } },
 *   requiredAuthSchemes: ['sasl'],
 * });
 * ```
 */
export type ClientSaslConfig = SaslAccounts & {
  /** Users who pass every ACL (`superUser`, `superUser.*`). Default: none. */
  readonly superUsers?: readonly string[] | undefined;
  /** Keeps the connection after a failed exchange, unless SASL is required (`allowSaslFailedClients`). Default: false. */
  readonly allowFailedClients?: boolean | undefined;
  /** Shortens the Kerberos principals of one realm (`kerberos.remove…FromPrincipal`). Default: ids are whole principals. */
  readonly shortNames?:
    | { readonly realm: string; readonly removeHost: boolean; readonly removeRealm: boolean }
    | undefined;
};

/** SASL between servers (`quorum.auth.enableSasl`). */
export interface QuorumSaslConfig {
  /** Checks the servers that dial this one. */
  readonly accounts: SaslAccounts;
  /** With these, this server authenticates when it dials (`quorum.auth.learnerRequireSasl`). */
  readonly credentials?: SaslCredentials | undefined;
  /** Refuses servers that don't authenticate (`quorum.auth.serverRequireSasl`). */
  readonly required: boolean;
}

/** The part of a server's configuration that decides who must authenticate, and how. */
export interface AuthenticationConfig {
  /** SASL for clients. Default: none. */
  readonly sasl?: ClientSaslConfig | undefined;
  /** SASL between servers. Default: none. */
  readonly quorumSasl?: QuorumSaslConfig | undefined;
  /** A client needs an identity of one of these schemes (`enforce.auth.schemes`). Default: it needs none. */
  readonly requiredAuthSchemes?: readonly string[] | undefined;
  /** The schemes that ACLs may use beside the built-in ones (`authProvider.*`). Those that the server has set up are added. */
  readonly authSchemes?: ReadonlySet<string> | undefined;
  /** Every SASL user matches the ACL entries with this id (`letAnySaslUserDoX`). Default: none. */
  readonly anySaslUserId?: string | undefined;
  /** Whether logins and new ACLs may use `digest` (`DigestAuthenticationProvider.enabled`). Default: true. */
  readonly digestAuthEnabled?: boolean | undefined;
  /** The hash of `digest` identities, such as `sha256` (`DigestAuthenticationProvider.digestAlg`). Default: `sha1`. */
  readonly digestAuthAlgorithm?: string | undefined;
  /** The names that the scheme `ensemble` accepts (`ensembleAuthName`); empty for any. Default: no such scheme. */
  readonly ensembleNames?: readonly string[] | undefined;
}

/** The hashes that both Java and Node have, under Node's names. */
export const DIGEST_ALGORITHMS: readonly string[] = [
  ...['md5', 'sha1', 'sha224', 'sha256', 'sha384', 'sha512', 'sha512-224', 'sha512-256'],
  ...['sha3-224', 'sha3-256', 'sha3-384', 'sha3-512'],
];

/** Yields what is wrong, with the name of the option. */
export function* problemsOfAuthentication(config: AuthenticationConfig): Generator<string> {
  const { sasl, quorumSasl, requiredAuthSchemes = [], authSchemes = [] } = config;
  const named = (option: string, problem: string | undefined) =>
    problem === undefined ? [] : [`${option}: ${problem}`];
  if (sasl !== undefined) {
    yield* named('sasl', problemOfAccounts(sasl));
    for (const name of Object.keys(sasl)) {
      if (!SASL_OPTIONS.includes(name))
        yield `sasl: there is no option ${name}; to require SASL, set requiredAuthSchemes: ['sasl']`;
    }
    if (!Array.isArray(sasl.superUsers ?? [])) yield 'sasl.superUsers: not a list';
  }
  if (quorumSasl !== undefined) {
    yield* named('quorumSasl.accounts', problemOfAccounts(quorumSasl?.accounts));
    const { credentials, required } = quorumSasl;
    if (typeof required !== 'boolean') yield 'quorumSasl.required: must be true or false';
    if (credentials !== undefined) yield* named('quorumSasl.credentials', problemOfMemberLogin(credentials));
    else if (required) yield 'quorumSasl.required: needs quorumSasl.credentials';
  }
  if (!Array.isArray(requiredAuthSchemes)) yield 'requiredAuthSchemes: not a list';
  const { digestAuthEnabled = true, digestAuthAlgorithm = 'sha1', ensembleNames = [] } = config;
  if (!DIGEST_ALGORITHMS.includes(digestAuthAlgorithm))
    yield `digestAuthAlgorithm: "${digestAuthAlgorithm}" is none of ${DIGEST_ALGORITHMS.join(', ')}`;
  if (!Array.isArray(ensembleNames)) yield 'ensembleNames: not a list';
  const known = [...(digestAuthEnabled ? ['digest'] : []), 'ip', ...authSchemes];
  for (const scheme of requiredAuthSchemes) {
    if (!known.includes(scheme))
      yield `requiredAuthSchemes (enforce.auth.schemes): ${scheme} is not set up; there are ${known.join(', ')}`;
  }
}

/** The dialled server proves that it knows the password. With an empty one, anybody could pose as the leader. */
export function problemOfMemberLogin(credentials: SaslCredentials): string | undefined {
  const isEmpty = credentials?.mechanism === 'DIGEST-MD5' && credentials.password === '';
  return isEmpty ? 'the password is empty: set one, on all members' : problemOfCredentials(credentials);
}

const SASL_OPTIONS = ['mechanism', 'users', 'provider', 'login', 'superUsers', 'allowFailedClients', 'shortNames'];

/** Gives mechanisms the server's ports. */
export const saslEnvironment = (
  port: SaslEnvironment['port'],
  { hash, random }: { readonly hash: Hash; readonly random: Random },
): SaslEnvironment => ({
  port,
  randomBytes: (count) => random.bytes(count),
  md5(bytes) {
    if (hash.md5 === undefined) throw new Error('DIGEST-MD5 needs a Hash with the method md5');
    return hash.md5(bytes);
  },
});
