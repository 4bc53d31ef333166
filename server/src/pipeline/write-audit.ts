import {
  type Acl,
  type Codec,
  CreateMode,
  ErrorCode,
  JuteReader,
  MarshallingError,
  OpCode,
  operations,
  type TxnBody,
} from 'zookeeper-protocol-ts';
import { type AuditEvent, type AuditedClient, AuditLog, type AuditLogOptions } from '../admin/audit-log.ts';
import type { Applied } from '../apply-report.ts';
import type { Request } from '../request/request.ts';
import { endsSession } from '../session/session-end.ts';

/** Turns committed transactions into audit events (Apache ZooKeeper's `AuditHelper`). */
export class WriteAudit {
  readonly #log: AuditLog;
  /** The outstanding writes of this server's clients. A transaction lacks the create mode and a refused path. */
  readonly #submitted = new WeakMap<Request, { readonly client: AuditedClient; readonly body: Uint8Array }>();

  constructor(options: AuditLogOptions) {
    this.#log = new AuditLog(options);
  }

  /** Call this before the request's body is read. */
  onSubmitted(request: Request, { identities, remoteHost }: AuditedClient): void {
    this.#submitted.set(request, { client: { identities, remoteHost }, body: request.body.peekRemaining() });
  }

  onApplied(applied: Applied, request: Request | undefined): void {
    const { sessionId, type } = applied.txn.header;
    const submitted = request && this.#submitted.get(request);
    const events = request && submitted ? eventsOf(request.type, submitted.body, applied) : [];
    if (submitted !== undefined && events.length > 0) {
      for (const event of events) this.#log.write({ ...event, sessionId, client: submitted.client });
    } else if (type === OpCode.closeSession || endsSession(applied.txn)) {
      const operation = 'ephemeralZNodeDeletionOnSessionCloseOrExpire';
      for (const { path } of applied.changes) this.#log.write({ sessionId, operation, znode: path, result: 'success' });
    }
  }
}

/** The fields of a request that an event shows. */
interface Asked {
  readonly path?: string | null;
  readonly flags?: number;
  readonly acl?: readonly Acl[] | null;
}

type Reader<T> = Pick<Codec<T>, 'read'>;

const AUDITED = new Map<number, { readonly operation: string; readonly reader?: Reader<Asked> }>([
  [OpCode.create, { operation: 'create', reader: operations.create.request }],
  [OpCode.create2, { operation: 'create', reader: operations.create.request }],
  [OpCode.createContainer, { operation: 'create', reader: operations.create.request }],
  [OpCode.createTTL, { operation: 'create', reader: operations.createTTL.request }],
  [OpCode.delete, { operation: 'delete', reader: operations.delete.request }],
  [OpCode.setData, { operation: 'setData', reader: operations.setData.request }],
  [OpCode.setACL, { operation: 'setAcl', reader: operations.setACL.request }],
  [OpCode.reconfig, { operation: 'reconfig' }],
]);

const MODE_NAMES = new Map<number | undefined, string>(
  Object.entries(CreateMode).map(([name, flags]) => [flags, name.toLowerCase()]),
);

function eventsOf(type: number, body: Uint8Array, { txn, results }: Applied): AuditEvent[] {
  if (type !== OpCode.multi) return eventOf(type, readIfWellFormed(AUDITED.get(type)?.reader, body), txn.body);
  if (results === undefined || results.some(({ error }) => error !== ErrorCode.OK)) {
    return [{ operation: 'multiOperation', result: 'failure' }];
  }
  const parts = readIfWellFormed(operations.multi.request, body);
  return results.flatMap((part, at) => eventOf(part.body.type, parts?.[at]?.request, part.body));
}

/** @returns no event for an operation that isn't audited */
function eventOf(type: number, asked: Asked | undefined, outcome: TxnBody): [AuditEvent] | [] {
  const operation = AUDITED.get(type)?.operation;
  if (operation === undefined) return [];
  return [
    {
      operation,
      znode: 'path' in outcome ? outcome.path : (asked?.path ?? undefined),
      znodeType: MODE_NAMES.get(asked?.flags),
      acl: type === OpCode.setACL ? (asked?.acl ?? undefined) : undefined,
      result: outcome.type === OpCode.error ? 'failure' : 'success',
    },
  ];
}

function readIfWellFormed<T>(reader: Reader<T> | undefined, body: Uint8Array): T | undefined {
  try {
    return reader?.read(new JuteReader(body));
  } catch (error) {
    if (error instanceof MarshallingError) return undefined;
    throw error;
  }
}
