/** How programs choose a mechanism, and the checks of that choice. */
import { digestMd5Client, digestMd5Server, type SaslEnvironment } from './digest-md5.ts';
import { type GssapiOptions, gssapiClient, gssapiServer } from './gssapi.ts';
import type { SaslClientMechanism, SaslServerMechanism } from './mechanism.ts';

/** How a client, or a server that dials another, authenticates. */
export type SaslCredentials =
  | { readonly mechanism: 'DIGEST-MD5'; readonly username: string; readonly password: string }
  | (GssapiOptions & {
      /** `_HOST` stands for the server's host. Default: `zookeeper/_HOST`; between servers `zkquorum/localhost`. */
      readonly serverPrincipal?: string | undefined;
    })
  | { readonly mechanism: SaslClientMechanism };

/** How a server checks its peers. `users` has the password of each user. */
export type SaslAccounts =
  | { readonly mechanism: 'DIGEST-MD5'; readonly users: Readonly<Record<string, string>> }
  | GssapiOptions
  | { readonly mechanism: SaslServerMechanism };

const SERVER_PRINCIPALS = { client: 'zookeeper/_HOST', quorum: 'zkquorum/localhost' } as const;

/** Makes the mechanism for credentials that {@link problemOfCredentials} accepts. */
export function toClientMechanism(credentials: SaslCredentials, environment: SaslEnvironment): SaslClientMechanism {
  if (credentials.mechanism === 'DIGEST-MD5') return digestMd5Client(credentials, environment);
  if (credentials.mechanism !== 'GSSAPI') return credentials.mechanism;
  return gssapiClient(credentials, credentials.serverPrincipal ?? SERVER_PRINCIPALS[environment.port]);
}

/** Makes the mechanism for accounts that {@link problemOfAccounts} accepts. */
export function toServerMechanism(accounts: SaslAccounts, environment: SaslEnvironment): SaslServerMechanism {
  if (accounts.mechanism === 'DIGEST-MD5') return digestMd5Server(accounts.users, environment);
  return accounts.mechanism === 'GSSAPI' ? gssapiServer(accounts) : accounts.mechanism;
}

/** What is wrong with a value that JavaScript has passed. The text quotes no part of the value. */
export function problemOfCredentials(credentials: SaslCredentials): string | undefined {
  if (credentials?.mechanism !== 'DIGEST-MD5') return problemOfPlugIn(credentials, 'initiate');
  if (typeof credentials.username !== 'string' || credentials.username === '') return 'username must be a name';
  return typeof credentials.password === 'string' ? undefined : 'password must be a string';
}

/** As {@link problemOfCredentials}. */
export function problemOfAccounts(accounts: SaslAccounts): string | undefined {
  if (accounts?.mechanism !== 'DIGEST-MD5') return problemOfPlugIn(accounts, 'accept');
  const { users } = accounts;
  const isRecord = typeof users === 'object' && users !== null && !(Symbol.iterator in users);
  const isValid = isRecord && Object.values(users).every((password) => typeof password === 'string');
  return isValid ? undefined : 'users must be an object with a password string for each name';
}

function problemOfPlugIn(options: SaslCredentials | SaslAccounts, method: 'initiate' | 'accept'): string | undefined {
  const hasMethod = (plugIn: unknown): boolean => typeof Reflect.get(Object(plugIn), method) === 'function';
  if (options?.mechanism === 'GSSAPI')
    return hasMethod(options.provider) ? undefined : `GSSAPI needs a provider with the method ${method}`;
  return hasMethod(options?.mechanism)
    ? undefined
    : `mechanism must be 'DIGEST-MD5', 'GSSAPI' or an object with the method ${method}`;
}
