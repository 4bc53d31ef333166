/** What the workload's clients ask for, and what they have seen. The checkers read it. */
import {
  type CreateMode,
  ErrorCode,
  type SessionId,
  type Stat,
  type Xid,
  ZERO_ZXID,
  type Zxid,
} from 'zookeeper-protocol-ts';

export type Request =
  | { readonly kind: 'create'; readonly path: string; readonly data: string; readonly mode: CreateMode }
  | { readonly kind: 'delete'; readonly path: string }
  | { readonly kind: 'set'; readonly path: string; readonly data: string; readonly version: number }
  /** Sets two znodes, or none. */
  | { readonly kind: 'multi'; readonly paths: readonly [string, string]; readonly data: string }
  | { readonly kind: 'get' | 'exists'; readonly path: string; readonly watch: boolean }
  | { readonly kind: 'children'; readonly path: string }
  | { readonly kind: 'sync' }
  | { readonly kind: 'close' };

/** The fields of a reply that the checkers use. */
export interface Answer {
  readonly path?: string;
  readonly data?: string;
  readonly stat?: Stat;
  readonly children?: readonly string[];
  readonly isRefused?: boolean;
}

export type Outcome =
  | { readonly kind: 'pending' }
  | { readonly kind: 'replied'; readonly zxid: Zxid; readonly err: number; readonly answer: Answer }
  /** The connection ended, so the request may or may not have been applied. */
  | { readonly kind: 'unknown' };

export interface Call {
  readonly request: Request;
  /** Who asked. Two clients may share a session, and each can rely only on the order of its own calls. */
  readonly client: string;
  readonly session: SessionId;
  readonly xid: Xid;
  /** The highest zxid of a write that was acknowledged to any client before this call. */
  readonly floor: Zxid;
  outcome: Outcome;
}

/** A one-shot watch of a znode's data and existence, and whether the znode existed when the watch was set. */
export interface Watch {
  readonly path: string;
  readonly wasThere: boolean;
}

/** The replies and events of one connection, in order. */
export interface Attachment {
  readonly session: SessionId;
  /** The watches restored from the previous connection, and the last zxid that the client had seen. */
  readonly carried: { readonly watches: readonly Watch[]; readonly since: Zxid };
  readonly items: Item[];
}

export type Item =
  | { readonly kind: 'reply'; readonly call: Call }
  | { readonly kind: 'event'; readonly path: string; readonly type: number }
  /** The carried watches are set. */
  | { readonly kind: 'rewatched'; readonly zxid: Zxid }
  /** All clients have been idle for a long time, and the history ends at this zxid. */
  | { readonly kind: 'rested'; readonly zxid: Zxid };

/** What all clients have seen. */
export class Records {
  readonly calls: Call[] = [];
  readonly attachments: Attachment[] = [];
  /** Sessions that a server said are gone. */
  readonly expired: SessionId[] = [];
  maxAcked: Zxid = ZERO_ZXID;
  /** How often each habit was followed. */
  readonly marks = new Map<string, number>();

  mark(name: string): void {
    this.marks.set(name, (this.marks.get(name) ?? 0) + 1);
  }
}

const WRITES: readonly Request['kind'][] = ['create', 'delete', 'set', 'multi'];

export const isWrite = ({ kind }: Request): boolean => WRITES.includes(kind);

/** Returns the watch that a read has set. `exists` also sets one on a missing znode. */
export function watchLeftBy(request: Request, err: number): Watch | undefined {
  if ((request.kind !== 'get' && request.kind !== 'exists') || !request.watch) return undefined;
  const { path } = request;
  if (err === ErrorCode.OK) return { path, wasThere: true };
  return err === ErrorCode.NO_NODE && request.kind === 'exists' ? { path, wasThere: false } : undefined;
}
