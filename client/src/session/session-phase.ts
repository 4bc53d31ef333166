/** The phases of a session, each with its own state. */

import type { ConnectionLogin } from './connection-login.ts';
import type { FormerSessionClosing } from './former-session.ts';
import type { LivenessMonitor } from './liveness-monitor.ts';
import type { Connection, HostAddress } from './ports.ts';
import type { ByteQueue } from './request/byte-queue.ts';
import type { ReplyReader } from './request/reply-reader.ts';
import type { Credential, EndReason, InFlight } from './request/session-request.ts';

/** A stream to one host, and what has arrived of its next reply. */
export interface Link {
  readonly address: HostAddress;
  readonly connection: Connection;
  readonly replies: ReplyReader;
}

export interface Connected {
  readonly kind: 'connected';
  readonly link: Link;
  /** `host:port`. */
  readonly server: string;
  readonly readOnly: boolean;
  readonly liveness: LivenessMonitor;
  /** Requests without an answer, in the order in which they were sent. */
  readonly inFlight: ByteQueue<InFlight>;
  /** Whether reading has stopped, because too much waits for its delivery. */
  isPaused: boolean;
  /** The server stops, and has said that it applies none of the requests without an answer. */
  isFinished: boolean;
  /** When the pings without an answer were sent. */
  readonly pings: number[];
  /** Credentials without an answer, in the order in which they were sent. */
  readonly credentials: Credential[];
}

export type Phase =
  | { readonly kind: 'waiting'; readonly address: HostAddress; readonly until: number }
  | { readonly kind: 'opening'; readonly link: Link; readonly until: number }
  | {
      readonly kind: 'closingFormer';
      readonly link: Link;
      readonly until: number;
      readonly closing: FormerSessionClosing;
    }
  | { readonly kind: 'handshake'; readonly link: Link; readonly until: number; readonly sentAt: number }
  | { readonly kind: 'authenticating'; readonly link: Link; readonly until: number; readonly login: ConnectionLogin }
  | Connected
  | { readonly kind: 'over'; readonly reason: EndReason };

/** From `close` on. Nothing new is accepted. */
export interface Closing {
  readonly since: number;
  /** How long the servers may be silent. */
  readonly silenceMs: number;
  /** When to stop dialling. Set once, when there is no connection. */
  dialUntil: number | undefined;
  readonly onClosed: () => void;
}

const UNANSWERED = 'closed by the server before it answered (it serves no clients now';

/** A server does not say why it closes a connection. The likely reason depends on the phase. */
export const CLOSED_BY_SERVER: { readonly [kind in Phase['kind']]?: string } = {
  closingFormer: `${UNANSWERED}, or refuses more than maxClientCnxns)`,
  authenticating:
    'closed by the server during the SASL exchange (servers before 3.5.9 reject credentials this way, and ClickHouse Keeper has no SASL)',
  handshake: `${UNANSWERED}, refuses more than maxClientCnxns, or is behind)`,
};
