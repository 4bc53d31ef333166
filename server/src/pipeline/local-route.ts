import {
  ErrorCode,
  isCreateMode,
  isEphemeral,
  JuteReader,
  MarshallingError,
  OpCode,
  operations,
  requestKindOf,
} from 'zookeeper-protocol-ts';
import type { Refusal } from '../request/outlook.ts';
import type { Request } from '../request/request.ts';
import type { LocalSessions } from '../session/local-sessions.ts';

/**
 * - `usual`: the request takes the same path as one of a global session.
 * - `upgrade`: the same, after a createSession.
 * - `close`: this server ends the session without a transaction.
 * - A refusal: this server answers with the error, and the leader never sees the request.
 */
export type LocalRoute = 'usual' | 'upgrade' | 'close' | Refusal;

export interface LocalRules {
  readonly isReadOnly: boolean;
  readonly mayUpgrade: boolean;
}

/**
 * Routes a client's request by the kind of its session (Apache ZooKeeper's `checkUpgradeSession` and
 * `ReadOnlyRequestProcessor`). On a read-only server, `sessions` has every connected session.
 */
export function localRouteOf(request: Request, sessions: LocalSessions, rules: LocalRules): LocalRoute {
  const { sessionId, type } = request;
  const kind = sessions.kindOf(sessionId);
  if (kind === undefined || kind === 'upgrading') return 'usual';
  if (sessions.isClosing(sessionId)) return { refused: ErrorCode.SESSION_EXPIRED };
  if (type === OpCode.closeSession && kind !== 'visiting') return 'close';
  if (requestKindOf(type) !== 'write' && type !== OpCode.sync) return 'usual';
  if (rules.isReadOnly) return { refused: ErrorCode.NOT_READ_ONLY };
  // The leader would take a client's createSession for an upgrade.
  if (type === OpCode.createSession) return { refused: ErrorCode.UNIMPLEMENTED };
  if (!createsEphemeral(request)) return 'usual';
  return rules.mayUpgrade ? 'upgrade' : { refused: ErrorCode.EPHEMERAL_ON_LOCAL_SESSION };
}

/** Whether a write asks for an ephemeral znode. The request's body stays unread. */
export function createsEphemeral({ type, body }: Request): boolean {
  if (type !== OpCode.create && type !== OpCode.create2 && type !== OpCode.multi) return false;
  const reader = new JuteReader(body.peekRemaining());
  try {
    if (type !== OpCode.multi) return hasEphemeralMode(operations.create.request.read(reader));
    return operations.multi.request.read(reader).some(({ request }) => 'flags' in request && hasEphemeralMode(request));
  } catch (error) {
    // The leader rejects a malformed write.
    if (error instanceof MarshallingError) return false;
    throw error;
  }
}

const hasEphemeralMode = ({ flags }: { readonly flags: number }): boolean => isCreateMode(flags) && isEphemeral(flags);
