import type { Brand, Epoch, ServerId, SessionId, Zxid } from 'zookeeper-protocol-ts';
import type { Batch } from './batch.ts';
import type {
  CheckMessage,
  ForwardedRequest,
  OffersMessage,
  QuorumMessage,
  SecretMessage,
  TouchedSession,
} from './messages.ts';

/**
 * The inputs and outputs of the ZAB state machines. The server reports an event, and performs the returned outputs in
 * order. The state machines do no I/O, so durability is an input. An output that promises durability waits for
 * `synced`, `epochSaved`, `truncated` or `snapshotInstalled`.
 */

/** This server's id for a stream between a leader and a learner. Ids are never reused. */
export type LinkId = Brand<number, 'LinkId'>;

/** Builds the output that sends a message on a link. */
export const send = (link: LinkId, message: QuorumMessage): Output => ({ kind: 'send', link, message });

/** An event that ZAB reacts to. */
export type Input =
  /** The deadline has come. */
  | { readonly kind: 'tick' }
  /** Replicate and commit this batch: leaders only. */
  | { readonly kind: 'propose'; readonly batch: Batch }
  /** The log is durable up to here. */
  | { readonly kind: 'synced'; readonly zxid: Zxid }
  /** Report when everything proposed so far is committed, and a quorum has confirmed the leader: leaders only. */
  | { readonly kind: 'sync'; readonly id: number }
  /** The leader that was dialled has been reached. */
  | { readonly kind: 'linkOpened'; readonly link: LinkId }
  /** The link closed or failed to open. It causes no further input. */
  | { readonly kind: 'linkClosed'; readonly link: LinkId }
  | { readonly kind: 'message'; readonly link: LinkId; readonly message: QuorumMessage }
  /** Part of a snapshot arrived, or part of the history was sent. The peer is therefore alive. */
  | { readonly kind: 'heard'; readonly link: LinkId }
  /** The snapshot has arrived completely. Any further delay is not the leader's fault. */
  | { readonly kind: 'snapshotReceived'; readonly link: LinkId }
  | { readonly kind: 'epochSaved'; readonly which: EpochKind; readonly epoch: Epoch }
  /** The log was durably truncated to `zxid`, and the database was recovered from it. */
  | { readonly kind: 'truncated'; readonly zxid: Zxid }
  /** Log and database were replaced by a snapshot, durably. */
  | { readonly kind: 'snapshotInstalled'; readonly zxid: Zxid }
  /** The snapshot or truncation was abandoned. Log and database are unchanged. */
  | { readonly kind: 'snapshotLost' }
  /** `place` is undefined if the log doesn't reach back far enough, or is too large to send. */
  | { readonly kind: 'logSearched'; readonly link: LinkId; readonly place: LogPlace | undefined }
  /** The snapshot or log range was written to the learner's stream, and need not be kept. */
  | { readonly kind: 'historySent'; readonly link: LinkId };

/** A position between two consecutive transactions of the log. */
export interface LogPlace {
  readonly last: Zxid;
  readonly next: Zxid;
}

/** The ZAB phase, named as in Apache ZooKeeper's `QuorumPeer.ZabState`. */
export type ZabState = 'election' | 'discovery' | 'synchronization' | 'broadcast';

/** The two epoch files: the last epoch promised to a leader, and the last epoch whose initial history is stored. */
export type EpochKind = 'accepted' | 'current';

/** An action for the server. It must perform outputs in order. */
export type Output =
  /** Append to the log; answered by `synced` when it is durable. */
  | { readonly kind: 'append'; readonly batch: Batch }
  /** Committed: apply it. In the order of the zxids, each once. */
  | { readonly kind: 'deliver'; readonly batch: Batch }
  | { readonly kind: 'syncCompleted'; readonly id: number }
  /** Answered by `epochSaved` when it is durable. */
  | { readonly kind: 'saveEpoch'; readonly which: EpochKind; readonly epoch: Epoch }
  /**
   * Drop the transactions after this zxid from the log, and recover the database from the rest. Answered by
   * `truncated`: nothing is read from the leader until then.
   */
  | { readonly kind: 'truncate'; readonly after: Zxid }
  /**
   * A snapshot comes next on this link: it replaces log and database. Answered by `snapshotReceived` and
   * `snapshotInstalled`, or by `snapshotLost`: nothing else is read from the leader until then.
   */
  | { readonly kind: 'receiveSnapshot'; readonly link: LinkId; readonly zxid: Zxid }
  /** Send the database as it is now. Answered by `historySent`. */
  | { readonly kind: 'sendSnapshot'; readonly link: LinkId }
  /**
   * Find the last logged transaction at or before `zxid`, and check that the rest up to `upTo` can be sent. Answered by
   * `logSearched`.
   */
  | { readonly kind: 'searchLog'; readonly link: LinkId; readonly zxid: Zxid; readonly upTo: Zxid }
  /**
   * Send the log from `after` (exclusive) to `upTo`, each proposal with its commit. Answered by `historySent`; the link
   * is closed if the log doesn't have it.
   */
  | { readonly kind: 'sendLog'; readonly link: LinkId; readonly after: Zxid; readonly upTo: Zxid }
  /** Reach the leader's quorum port. Answered by `linkOpened`, or `linkClosed`. */
  | { readonly kind: 'dial'; readonly leader: ServerId; readonly link: LinkId }
  | { readonly kind: 'send'; readonly link: LinkId; readonly message: QuorumMessage }
  | { readonly kind: 'close'; readonly link: LinkId; readonly reason: string }
  /** Process requests that a learner forwarded. */
  | { readonly kind: 'ask'; readonly link: LinkId; readonly requests: readonly ForwardedRequest[] }
  /** Clients of a learner are alive. */
  | { readonly kind: 'touch'; readonly sessions: readonly TouchedSession[] }
  /** Check whether a session that a client wants to resume on a learner is valid. */
  | { readonly kind: 'revalidate'; readonly link: LinkId; readonly sessionId: SessionId; readonly timeoutMs: number }
  /** The leader's answer to a session check. */
  | { readonly kind: 'revalidated'; readonly sessionId: SessionId; readonly isValid: boolean }
  /** The leader's answer to the oldest sync that was forwarded. */
  | { readonly kind: 'forwardedSyncCompleted' }
  /** Answer a ping with the sessions that were active since the last one. */
  | { readonly kind: 'pong'; readonly link: LinkId; readonly zxid: Zxid }
  /** The other end of the link has sent its session secret. */
  | { readonly kind: 'secret'; readonly link: LinkId; readonly message: SecretMessage }
  | { readonly kind: 'offers'; readonly link: LinkId; readonly message: OffersMessage }
  /** The other end of the link has sent its id and digest. */
  | { readonly kind: 'check'; readonly link: LinkId; readonly message: CheckMessage }
  /** Serve in this role from now on. */
  | { readonly kind: 'established'; readonly epoch: Epoch }
  /** Leading or following has ended: look for a leader, unless the last one has designated a `successor`. */
  | { readonly kind: 'abandoned'; readonly reason: string; readonly successor?: ServerId | undefined };
