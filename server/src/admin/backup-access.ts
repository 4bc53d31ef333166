import { type Id, Permission } from 'zookeeper-protocol-ts';
import type { Hash } from '../ports.ts';
import { authenticate, hasPassword, SUPERUSER } from '../request/authenticate.ts';
import { isAllowed } from '../tree/permissions.ts';
import type { ServerView } from './server-view.ts';

/** Decides who may run `snapshot` and `restore`, which read and replace all data regardless of its ACLs. */

/** A command was refused. The message is the `error` of its answer. */
export class CommandRefusal extends Error {
  override readonly name = 'CommandRefusal';
  /** The HTTP status. */
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

export interface Caller {
  /** The header `Authorization`: `digest user:password`, `ip` or `x509`. */
  readonly authorization: string | undefined;
  readonly address: string;
  /** The subject of its certificate, if the clients' trust store covers that. */
  readonly subject: string | undefined;
}

/** @throws CommandRefusal */
export function identify(caller: Caller, config: ServerView['config'], hash: Hash): readonly Id[] {
  const { authorization, address, subject } = caller;
  if (!authorization) throw new CommandRefusal(401, 'Auth info is missing for the command');
  const [scheme = '', secret, ...rest] = authorization.split(' ');
  if (scheme === 'x509' && rest.length === 0) {
    if (subject) return [...(subject === config.x509SuperUser ? [SUPERUSER] : []), { scheme, id: subject }];
    const needs = "admin.needClientAuth=true, and a certificate that the clients' trust store (ssl.trustStore) covers";
    throw new CommandRefusal(401, `Not authenticated: x509 needs ${needs}`);
  }
  if (scheme === 'digest' && !hasPassword(secret ?? ''))
    throw new CommandRefusal(401, 'Not authenticated: the password is empty. Send "digest user:password"');
  // A header has one character for each byte.
  const auth = secret === undefined ? null : Buffer.from(secret, 'latin1');
  const identities = authenticate({ type: 0, scheme, auth }, { address, config, hash }) ?? [];
  if (identities.length === 0 || rest.length > 0) throw new CommandRefusal(401, 'Not authenticated');
  return identities;
}

const NEEDED = [Permission.CREATE, Permission.DELETE, Permission.READ, Permission.WRITE, Permission.ADMIN];

/**
 * Admits only the super user if there is one, because any client can make an open root its own.
 * Otherwise it requires every permission on the root (ZOOKEEPER-4964). An open root proves nothing, so it admits nobody.
 * Apache ZooKeeper then accepts any password.
 * @throws CommandRefusal
 */
export function authorize(identities: readonly Id[], { config, database: { tree } }: ServerView): void {
  if (identities.includes(SUPERUSER)) return;
  if (config.superDigest || config.x509SuperUser || config.sasl?.superUsers?.length) {
    const settings = 'DigestAuthenticationProvider.superDigest or X509AuthenticationProvider.superUser';
    throw new CommandRefusal(403, `Not authorized: log in as the super user of ${settings}`);
  }
  const root = tree.find('/');
  const acl = root === undefined ? [] : tree.aclOf(root);
  if (isAllowed(acl, Permission.ADMIN, { identities: [], isSuperuser: false }))
    throw new CommandRefusal(403, 'Not authorized: / is open to anyone. Set its ACL, or configure a super user');
  if (!NEEDED.every((permission) => isAllowed(acl, permission, { identities, isSuperuser: false })))
    throw new CommandRefusal(403, 'Not authorized');
}
