import { type Acl, type Id, Permission, type SessionId, toHex } from 'zookeeper-protocol-ts';
import { printable } from 'zookeeper-protocol-ts/internal';
import { log, type Machine, type RunLog } from '../ports.ts';
import { userOf, withoutHashes } from '../tree/permissions.ts';

/** The field `logger` of audit lines. */
export const AUDIT_LOGGER = 'audit';

/** The limit of a value in an audit line, and of any field of the run log, in characters. */
export const VALUE_LENGTH_MAX = 1024;

/** Who did what, and whether it worked. */
export interface AuditEvent {
  readonly sessionId?: SessionId;
  /** Undefined if the server acts on its own. */
  readonly client?: AuditedClient;
  readonly operation: string;
  readonly znode?: string | undefined;
  readonly znodeType?: string | undefined;
  readonly acl?: readonly Acl[] | undefined;
  readonly result: 'success' | 'failure' | 'invoked';
}

export interface AuditedClient {
  readonly identities: readonly Id[];
  readonly remoteHost: string;
}

export interface AuditLogOptions {
  readonly runLog: RunLog;
  /** Names the user who runs the server. */
  readonly machine?: Machine | undefined;
}

/**
 * Writes audit events to the run log in the format of Apache ZooKeeper's `AuditEvent`: `key=value` pairs, joined by
 * tabs. Unlike Apache ZooKeeper, it escapes and cuts each value, so that a client can't forge or hide a field.
 */
export class AuditLog {
  readonly #runLog: RunLog;
  readonly #serverUser: string | undefined;

  constructor({ runLog, machine }: AuditLogOptions) {
    this.#runLog = runLog;
    this.#serverUser = machine?.environment().find(([name]) => name === 'user.name')?.[1];
  }

  write({ sessionId, client, operation, znode, znodeType, acl, result }: AuditEvent): void {
    const pairs = Object.entries({
      session: sessionId === undefined ? undefined : toHex(sessionId),
      user: client === undefined ? this.#serverUser : usersOf(client),
      ip: client?.remoteHost,
      operation,
      znode,
      znode_type: znodeType,
      acl: acl && withoutHashes(acl).map(aclText).join(''),
      result,
    }).flatMap(([key, value]) =>
      value === undefined ? [] : [[key, printable(value, { lengthMax: VALUE_LENGTH_MAX })] as const],
    );
    const line = pairs.map((pair) => pair.join('=')).join('\t');
    log(this.#runLog, 'info', line, { logger: AUDIT_LOGGER, ...Object.fromEntries(pairs) });
  }
}

const usersOf = ({ identities }: AuditedClient): string =>
  [...new Set(identities.map((id) => (id.scheme === 'super' ? 'super' : userOf(id))))].join(',');

const LETTERS = Object.entries({
  c: Permission.CREATE,
  d: Permission.DELETE,
  r: Permission.READ,
  w: Permission.WRITE,
  a: Permission.ADMIN,
});

const aclText = ({ id: { scheme, id }, perms }: Acl): string =>
  `${scheme}:${id}:${LETTERS.map(([letter, bit]) => (perms & bit ? letter : '')).join('')}`;
