import { FrameReader, MarshallingError, type ServerId, toServerId } from 'zookeeper-protocol-ts';
import type { ServerConfig } from '../config/config.ts';
import { HandshakeDeadlines } from '../connection/handshake-deadlines.ts';
import { REPEAT_MS_MAX } from '../election/fast-leader-election.ts';
import { type Notification, writeNotification } from '../election/notification.ts';
import { addressesOf, type Ensemble } from '../ensemble.ts';
import {
  type Address,
  log,
  type Millis,
  type Network,
  type RunLog,
  type Stream,
  type StreamHandler,
} from '../ports.ts';
import { startsWithAuthPacket } from './auth-packet.ts';
import { dialServer } from './dial-server.ts';
import { type ElectionGreeting, readGreeting, writeGreeting } from './election-greeting.ts';
import type { QuorumAuthentication } from './quorum-authentication.ts';
import { Reachability } from './reachability.ts';
import { UnlistedCallers } from './unlisted-callers.ts';

export const MESSAGE_BYTES_MAX = 512 * 1024;
/** A connection with more unread bytes is closed. A notification takes a few hundred. */
const UNREAD_BYTES_MAX = 1024 * 1024;
/** Limit for servers that are not in the list. Beyond it the oldest is dropped; a real server connects again. */
const NON_MEMBERS_MAX = 256;
/** The id that observers without one send. */
const ANONYMOUS = 2n ** 63n - 1n;

export type MultiAddressSettings = Partial<
  Pick<ServerConfig, 'multiAddressEnabled' | 'reachabilityCheckEnabled' | 'reachabilityCheckTimeoutMs'>
>;

export interface ElectionConnectionsOptions extends MultiAddressSettings {
  readonly self: ServerId;
  /** If it is dynamic, a member may have moved since this server saw its line. */
  readonly ensemble: Pick<Ensemble, 'member'> & { readonly isDynamic?: boolean };
  readonly network: Network;
  readonly authentication?: QuorumAuthentication | undefined;
  readonly runLog: RunLog;
  readonly now: () => Millis;
  /** How long a server that has connected may take to introduce itself. */
  readonly silenceMsMax: Millis;
  /** {@link ElectionConnections.nextDeadline} may have changed. */
  readonly onDeadline: () => void;
  readonly onMessage: (from: ServerId, bytes: Uint8Array) => void;
  /** The connection to `server` was lost or can't be made. */
  readonly onUnreachable: (server: ServerId) => void;
  /** For {@link ElectionConnections.unlisted}. */
  readonly rollCallAnswer?: () => Notification | undefined;
}

/** A server that has not called back within this time is reported as unable to. */
const CALL_BACK_MS_MAX = 2000;
/** A connection or dial is replaced after this much silence. A server that is looking sends twice within it. */
const SILENT_MS_MAX = 2 * REPEAT_MS_MAX;

/**
 * The connections of the election port (`QuorumCnxManager`). Two servers share at most one connection, opened by the
 * server with the larger id. The other server dials only to request a call back.
 *
 * Invariants: a message supersedes earlier ones, so only the last is kept per peer and resent on each new connection.
 * Members are dialled at their listed addresses, and other servers only at their source address.
 *
 * TCP neither reports a partition nor its end: its retransmissions back off to two minutes. So a connection that stays
 * silent while this server keeps sending is replaced, and so is a dial that hangs. The old one stays in use until then.
 * Only an election sends repeatedly, so idle connections stay.
 */
export class ElectionConnections {
  /** Takes the connections of trusted peers whose hosts are not listed. They never become a {@link Peer}. */
  readonly unlisted: UnlistedCallers;
  readonly #options: ElectionConnectionsOptions;
  readonly #peers = new Map<ServerId, Peer>();
  readonly #handshakes: HandshakeDeadlines<IncomingStream>;
  readonly #reachability: Reachability;
  /** The next id for an observer without one. */
  #nextAnonymous = Number.MIN_SAFE_INTEGER;
  #isClosed = false;
  /** The id in this server's greetings. */
  #self: ServerId;

  constructor(options: ElectionConnectionsOptions) {
    this.#options = options;
    this.#self = greetingIdOf(options);
    this.#handshakes = new HandshakeDeadlines(options.silenceMsMax);
    this.#reachability = new Reachability(options.runLog);
    const answer = (): Uint8Array | undefined => {
      const notification = options.rollCallAnswer?.();
      return notification && framed(writeNotification(notification));
    };
    this.unlisted = new UnlistedCallers({ ...options, answer });
  }

  nextDeadline(): Millis {
    return Math.min(this.#handshakes.nextDeadline(), this.#reachability.nextDeadline(), this.unlisted.nextDeadline());
  }

  wake(now: Millis): void {
    this.#reachability.wake(now);
    this.unlisted.wake(now);
    for (const stream of this.#handshakes.takeOverdue(now)) {
      this.#options.runLog.warn(`${stream.remote} did not identify itself on the election port in time`);
      stream.close();
    }
  }

  /** Accepts an incoming connection. */
  onStream(stream: Stream): StreamHandler | undefined {
    if (this.#isClosed) return undefined;
    const incoming = new IncomingStream(stream, this);
    this.#handshakes.add(incoming, this.#options.now());
    this.#options.onDeadline();
    return incoming;
  }

  /** Sends a message now, or as soon as the server is reachable. */
  send(to: ServerId, message: Uint8Array): void {
    const peer = this.#peer(to);
    const now = this.#options.now();
    peer.last = message;
    // The last message of an election has no answer, which says nothing about the connection in the next one.
    if (peer.unansweredSince === undefined || now - peer.sentAt > SILENT_MS_MAX) peer.unansweredSince = now;
    peer.sentAt = now;
    const isConnected = peer.stream !== undefined && !this.#mayBeCut(to, peer.unansweredSince);
    peer.stream?.send(message);
    if (!isConnected) this.#dial(to, this.#listedAddresses(to));
  }

  /** Whether a connection or dial has been silent for too long. With several addresses, the settings decide. */
  #mayBeCut(to: ServerId, silentSince: Millis): boolean {
    const { self, now, reachabilityCheckEnabled = true, reachabilityCheckTimeoutMs = 1000 } = this.#options;
    const hasChoice = [self, to].some((id) => this.#listedAddresses(id).length > 1);
    if (!hasChoice) return now() - silentSince >= SILENT_MS_MAX;
    return reachabilityCheckEnabled && now() - silentSince >= reachabilityCheckTimeoutMs;
  }

  /** Reconnects under this server's real id, once it has an address. */
  onMembersChanged(): void {
    const self = greetingIdOf(this.#options);
    if (self === this.#self) return;
    this.#self = self;
    for (const { stream } of [...this.#peers.values()]) stream?.close();
  }

  close(): void {
    this.#isClosed = true;
    this.unlisted.close();
    for (const { stream } of this.#peers.values()) stream?.close();
    for (const stream of this.#handshakes.takeOverdue(Number.POSITIVE_INFINITY)) stream.close();
  }

  /**
   * Handles a greeting.
   * @returns the peer's id, or undefined if the stream must be closed
   */
  onIntroduced(stream: IncomingStream, { id, port }: ElectionGreeting): ServerId | undefined {
    const { self, ensemble, runLog } = this.#options;
    this.#handshakes.delete(stream);
    if (id === ANONYMOUS) return this.#keep(toServerId(this.#nextAnonymous++), stream);
    const from = toServerId(Number(id));
    if (from === self) {
      runLog.warn(`${stream.remote} calls itself server ${from}, as this one does`);
      return undefined;
    }
    if (from > self) return this.#keep(from, stream);
    // This server has the larger id, so it replaces the connection with its own.
    this.#peer(from).stream?.close();
    const isMember = ensemble.member(from) !== undefined;
    const whereItCameFrom = port === undefined ? [] : [{ host: stream.remoteHost, port }];
    const listed = this.#listedAddresses(from);
    const hasMoved = ensemble.isDynamic === true && !listed.some((address) => address.port === port);
    this.#dial(from, isMember && !hasMoved ? listed : [...listed, ...whereItCameFrom]);
    return undefined;
  }

  onMessage(from: ServerId, bytes: Uint8Array): void {
    const peer = this.#peers.get(from);
    if (peer !== undefined) {
      peer.unansweredSince = undefined;
      peer.askedAt = undefined;
    }
    this.#reachability.onReached(from);
    if (!this.#isClosed) this.#options.onMessage(from, bytes);
  }

  onUnreadable({ remote, peer }: ElectionStream, error: MarshallingError): void {
    const name = peer === undefined ? remote : `server ${peer} (${remote})`;
    log(
      this.#options.runLog,
      'warn',
      `connection with ${name} on the election port ended: unreadable: ${error.message}`,
      { server: peer },
    );
  }

  /** Clears the handshake deadline of a closed stream, if it still has one. */
  onStrangerGone(stream: IncomingStream): void {
    this.#handshakes.delete(stream);
  }

  /** The peer or the network has closed the connection. */
  onLost(to: ServerId, stream: ElectionStream, error: Error | undefined): void {
    const isKept = this.#peers.get(to)?.stream === stream;
    this.onClosed(to, stream);
    if (!isKept || this.#isClosed) return;
    const { ensemble, now, onDeadline, onUnreachable } = this.#options;
    const addresses = this.#listedAddresses(to);
    const reason = `its connection has ended${error === undefined ? '' : `: ${error.message}`}`;
    if (ensemble.member(to) !== undefined) this.#reachability.onLost(to, addresses, reason, now());
    onDeadline();
    onUnreachable(to);
  }

  onClosed(to: ServerId, stream: ElectionStream): void {
    const peer = this.#peers.get(to);
    if (peer?.stream !== stream) return;
    peer.stream = undefined;
    // Forget non-members: they may use a different id each time.
    if (this.#options.ensemble.member(to) === undefined) this.#peers.delete(to);
  }

  #keep(id: ServerId, stream: ElectionStream): ServerId {
    this.#peers.get(id)?.stream?.close();
    const peer = this.#peer(id);
    peer.stream = stream;
    peer.unansweredSince = undefined;
    peer.askedAt = undefined;
    peer.dialledAt = undefined;
    this.#reachability.onReached(id);
    if (peer.last !== undefined) stream.send(peer.last);
    return id;
  }

  #dial(to: ServerId, addresses: readonly Address[]): void {
    const { network, now } = this.#options;
    const peer = this.#peer(to);
    const isDialling = peer.dialledAt !== undefined && !this.#mayBeCut(to, peer.dialledAt);
    if (addresses.length === 0 || isDialling || this.#isClosed) return;
    if (peer.askedAt !== undefined && now() - peer.askedAt > CALL_BACK_MS_MAX) {
      this.#reachability.onFailure(to, addresses, "it takes connections, but can't connect to this server in turn");
    }
    const dialledAt = now();
    peer.dialledAt = dialledAt;
    dialServer(network, addresses, {
      authentication: this.#options.authentication,
      greet: (stream) => {
        if (!this.#isClosed) stream.write(this.#greeting());
      },
      onOpened: (stream) => {
        if (this.#isClosed) return undefined;
        // The server with the larger id opens the connection. This greeting only asks it to.
        if (this.#self < to) {
          if (peer.dialledAt === dialledAt) peer.dialledAt = undefined;
          peer.askedAt ??= now();
          stream.close();
          return undefined;
        }
        const outgoing = new OutgoingStream(stream, this, to);
        this.#keep(to, outgoing);
        return outgoing;
      },
      // The next message to this server dials again.
      onFailure: (error) => {
        if (peer.dialledAt === dialledAt) peer.dialledAt = undefined;
        peer.askedAt = undefined;
        const isSilent = peer.unansweredSince !== undefined && peer.unansweredSince < dialledAt;
        if ((peer.stream !== undefined && !isSilent) || this.#isClosed) return;
        if (this.#options.ensemble.member(to) !== undefined) this.#reachability.onFailure(to, addresses, error.message);
        this.#options.onUnreachable(to);
      },
    });
  }

  #listedAddresses(id: ServerId): readonly Address[] {
    const member = this.#options.ensemble.member(id);
    return member === undefined ? [] : addressesOf(member).map(({ electionAddress }) => electionAddress);
  }

  #greeting(): Uint8Array {
    const { self, multiAddressEnabled: all = false } = this.#options;
    const addresses = this.#listedAddresses(self);
    return writeGreeting(this.#self, addresses.length > 0 ? addresses : [NOWHERE], { all });
  }

  #peer(id: ServerId): Peer {
    let peer = this.#peers.get(id);
    if (peer === undefined) {
      if (this.#peers.size >= NON_MEMBERS_MAX) this.#dropOldestNonMember();
      peer = { stream: undefined, last: undefined, sentAt: 0, dialledAt: undefined, askedAt: undefined };
      this.#peers.set(id, peer);
    }
    return peer;
  }

  #dropOldestNonMember(): void {
    const nonMembers = [...this.#peers.keys()].filter((id) => this.#options.ensemble.member(id) === undefined);
    const [oldest] = nonMembers;
    if (oldest === undefined || nonMembers.length < NON_MEMBERS_MAX) return;
    this.#peers.get(oldest)?.stream?.close();
    this.#peers.delete(oldest);
  }
}

export const NOWHERE: Address = { host: '127.0.0.1', port: 0 };

/** A message with its length in front. */
export function framed(message: Uint8Array): Uint8Array {
  const frame = Buffer.allocUnsafe(4 + message.length);
  frame.writeInt32BE(message.length);
  frame.set(message, 4);
  return frame;
}

/** Nobody can call back a server without an election port. So it uses an id above all others, and keeps its connections. */
const greetingIdOf = ({ self, ensemble }: ElectionConnectionsOptions): ServerId =>
  ensemble.isDynamic && ensemble.member(self) === undefined
    ? toServerId(Number.MAX_SAFE_INTEGER - Math.abs(self))
    : self;

interface Peer {
  stream: ElectionStream | undefined;
  /** The latest message for this peer, whether sent or not. */
  last: Uint8Array | undefined;
  /** When that message was handed in. */
  sentAt: Millis;
  /** When the latest dial began, while it is under way and still needed. */
  dialledAt: Millis | undefined;
  /** When the first message after the peer's last one was sent. */
  unansweredSince?: Millis | undefined;
  /** When this peer, which has the larger id, was first asked to call back. */
  askedAt: Millis | undefined;
}

/** A connection to one other server. */
abstract class ElectionStream implements StreamHandler {
  protected readonly stream: Stream;
  protected readonly connections: ElectionConnections;
  protected readonly frames = new FrameReader({ frameBytesMax: MESSAGE_BYTES_MAX });
  #isClosed = false;

  constructor(stream: Stream, connections: ElectionConnections) {
    this.stream = stream;
    this.connections = connections;
  }

  get remote(): string {
    return `${this.stream.remote.host}:${this.stream.remote.port}`;
  }

  get remoteHost(): string {
    return this.stream.remote.host;
  }

  abstract get peer(): ServerId | undefined;

  send(message: Uint8Array): void {
    this.stream.write(framed(message));
    if (this.stream.queuedBytes > UNREAD_BYTES_MAX) this.close();
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.stream.close();
    this.#forget();
  }

  onBytes(bytes: Uint8Array): void {
    if (this.#isClosed) return;
    this.frames.push(bytes);
    try {
      this.read();
    } catch (error) {
      if (!(error instanceof MarshallingError)) throw error;
      this.connections.onUnreadable(this, error);
      this.close();
    }
  }

  onDrain(): void {
    // Nothing waits for it: `send` closes a connection that is not read.
  }

  onClose(error: Error | undefined): void {
    const wasClosed = this.#isClosed;
    this.#isClosed = true;
    if (!wasClosed && this.peer !== undefined) this.connections.onLost(this.peer, this, error);
  }

  /** Reads what has arrived. */
  protected read(): void {
    const { peer } = this;
    while (peer !== undefined && !this.#isClosed) {
      if (startsWithAuthPacket(this.frames)) {
        throw new MarshallingError('the peer asks for authentication, and quorum.auth.enableSasl is not set here');
      }
      const message = this.frames.next();
      if (message === undefined) return;
      this.connections.onMessage(peer, message);
    }
  }

  #forget(): void {
    if (this.peer !== undefined) this.connections.onClosed(this.peer, this);
  }
}

/** A connection that this server opened. */
class OutgoingStream extends ElectionStream {
  readonly peer: ServerId;

  constructor(stream: Stream, connections: ElectionConnections, peer: ServerId) {
    super(stream, connections);
    this.peer = peer;
  }
}

/** A connection that another server opened. It starts with a greeting. */
class IncomingStream extends ElectionStream {
  #peer: ServerId | undefined;

  get peer(): ServerId | undefined {
    return this.#peer;
  }

  override close(): void {
    this.connections.onStrangerGone(this);
    super.close();
  }

  override onClose(error: Error | undefined): void {
    this.connections.onStrangerGone(this);
    super.onClose(error);
  }

  protected override read(): void {
    if (this.#peer === undefined) {
      const greeting = readGreeting(this.frames);
      if (greeting === undefined) return;
      this.#peer = this.connections.onIntroduced(this, greeting);
      if (this.#peer === undefined) return this.close();
    }
    super.read();
  }
}
