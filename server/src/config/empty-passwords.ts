/** Names the accounts that are closed because their password is empty. The checks of a login refuse them. */
import type { SaslAccounts } from 'zookeeper-protocol-ts/internal';
import type { Hash } from '../ports.ts';
import { digestId } from '../request/authenticate.ts';
import type { ServerConfig } from './config.ts';

const REMEDY = 'has an empty password, which admits nobody: set a password, or remove the account';

/** The lines for the start of a server. */
export function emptyPasswordWarnings(config: ServerConfig, hash: Hash): string[] {
  const { sasl, quorumSasl, superDigest } = config;
  const warnings = [
    ...closedUsers(sasl).map((user) => {
      const settings = user === 'super' ? 'SASLAuthenticationProvider.superPassword or user_super' : `user_${user}`;
      return `sasl.users (${settings} in the JAAS file): "${user}" ${REMEDY}`;
    }),
    ...closedUsers(quorumSasl?.accounts).map(
      (user) => `quorumSasl.accounts (user_${user} in the JAAS section QuorumServer): "${user}" ${REMEDY}`,
    ),
  ];
  const [user] = superDigest?.split(':') ?? [];
  if (user !== undefined && [user, `${user}:`].some((login) => digestId(login, { config, hash }) === superDigest)) {
    warnings.push(`DigestAuthenticationProvider.superDigest: "${user}" ${REMEDY}`);
  }
  return warnings;
}

function closedUsers(accounts: SaslAccounts | undefined): string[] {
  if (accounts?.mechanism !== 'DIGEST-MD5') return [];
  return Object.keys(accounts.users).filter((user) => accounts.users[user] === '');
}
