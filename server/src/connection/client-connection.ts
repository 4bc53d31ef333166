import {
  type ConnectRequest,
  connectRequest,
  connectResponse,
  ErrorCode,
  type EventType,
  FrameReader,
  type Id,
  type JuteReader,
  type JuteWriter,
  KeeperState,
  MarshallingError,
  NO_SESSION,
  OpCode,
  PASSWORD_BYTES,
  type SessionId,
  SpecialXid,
  toXid,
  type Xid,
  type Zxid,
} from 'zookeeper-protocol-ts';
import {
  HISTORY_LOST,
  NOTHING_MORE_APPLIED,
  type Notice,
  noticeRecord,
  OFFERS_CODE,
  type SaslConversation,
} from 'zookeeper-protocol-ts/internal';
import { ConnectionStatistics } from '../admin/connection-statistics.ts';
import {
  FOUR_LETTER_WORD_BYTES,
  type FourLetterWord,
  fourLetterWordIn,
  TRACE_MASK_BYTES,
} from '../admin/four-letter-words.ts';
import type { ServerMetrics } from '../admin/metrics.ts';
import type { ServerStatistics } from '../admin/server-statistics.ts';
import type { ConnectionView } from '../admin/server-view.ts';
import { assert } from '../invariant.ts';
import type { Millis, Stream, StreamHandler } from '../ports.ts';
import type { ClientRequest, Origin, Stay } from '../request/request.ts';
import type { AclSettings } from '../tree/permissions.ts';
import type { Stamp } from '../tree/stamp.ts';
import type { ConnectionMemory, WriterBorrower } from './connection-memory.ts';
import { startsTlsHandshake } from './tls-hello.ts';

/** The server, as a connection sees it. */
export interface ConnectionOwner {
  /** A client requests a session. Reply with `ClientConnection.establish` or `ClientConnection.refuse`. */
  onConnectRequest(connection: ClientConnection, request: ConnectRequest): void;
  onRequest(request: ClientRequest<ClientConnection>): void;
  /** A client sent a four-letter word. Reply with `ClientConnection.answer`. */
  onFourLetterWord(connection: ClientConnection, word: FourLetterWord): void;
  /** There is something to flush at the end of the turn. */
  onWritten(connection: ClientConnection): void;
  /** The connection is about to send bytes, possibly before the end of the turn. */
  onSending(): void;
  /** Resubmits the requests that `ClientConnection.defer` held back, in order. */
  onResumed(requests: readonly ClientRequest<ClientConnection>[]): void;
  onClosed(connection: ClientConnection, sessionId: SessionId, reason: string): void;
  /** While true, connections that already await a reply stop reading. */
  readonly isOverloaded: boolean;
  /** The reason to log when a client starts a TLS handshake on a plain port. */
  readonly unexpectedTls: string;
  readonly connectionMemory: ConnectionMemory;
  readonly statistics: ServerStatistics;
  readonly metrics: ServerMetrics;
  now(): number;
  wallTime(): number;
}

/** The answer to a connect request. */
interface Grant {
  readonly sessionId: SessionId;
  readonly timeoutMs: number;
  readonly password: Uint8Array;
  /** The server has no quorum. Default: false. */
  readonly isReadOnly?: boolean;
  /** Default: 0. */
  readonly protocolVersion?: number;
}

type Phase =
  /** Nothing understood yet: a four-letter word or a connect request is expected. */
  | { readonly kind: 'opening' }
  /** A four-letter word is being answered. */
  | { readonly kind: 'asking' }
  /** The server is creating or validating the session. Reading pauses until it is done. */
  | { readonly kind: 'joining'; readonly request: ConnectRequest }
  | { readonly kind: 'serving'; readonly sessionId: SessionId; readonly timeoutMs: number }
  | { readonly kind: 'closed' };

/** Above this many unread bytes, the server stops reading and executing the client's requests. */
export const SLOW_READER_BYTES = 4 * 1024 * 1024;

/**
 * Above this many unread bytes, the server disconnects the client. Beyond `SLOW_READER_BYTES`, only watch events and
 * replies to reads that waited behind a write add to the queue.
 */
export const QUEUED_BYTES_MAX = 64 * 1024 * 1024;

/** Limit for all identities of a connection, in UTF-16 units. They stay in memory, and each request scans them. */
const IDENTITIES_LENGTH_MAX = 16 * 1024;

/** Once a connection has been sent so much since its last flush, its other requests wait for the next turn. */
const TURN_BYTES_MAX = 1024 * 1024;

/** Buffered output is sent at the end of a turn, or when it exceeds this size. */
const COLLECTED_BYTES_MAX = 256 * 1024;

/**
 * One connection on the client port. It buffers replies and sends them in one write at the end of a turn. Malformed
 * input is logged and closes only this connection.
 *
 * The connection stops reading in three cases:
 * - Its session is being established.
 * - Its client reads too slowly.
 * - The server is overloaded and the connection already awaits a reply (Apache ZooKeeper's `disableRecv`).
 *
 * Further input then stays in the network, except for the chunk that was read last.
 */
export class ClientConnection implements StreamHandler, Origin, ConnectionView, WriterBorrower {
  readonly #owner: ConnectionOwner;
  readonly #stream: Stream;
  readonly #frames: FrameReader;
  /** Borrowed from the first write of a turn until the flush. */
  #writer: JuteWriter | undefined;
  #phase: Phase = { kind: 'opening' };
  /** Whether it has only asked a four-letter word, or has left before its first byte, as health checks do. */
  isProbe = false;
  /** Whether its client wants to know that all members keep leases, as only ours does. See `pipeline/lease-promise.ts`. */
  asksForPromise = false;
  /** @internal The reply to a write is among the bytes that the system has not taken yet. */
  owesWriteReply = false;

  /** The client reads too slowly. Cleared when the stream drains. */
  #slow = false;
  /** Reading is on hold. A flush clears this unless the server is overloaded and a reply is outstanding. */
  #held = false;
  /** The stream is paused. */
  #paused = false;
  /** Bytes written since the last flush, and those that waiting reads are expected to write. */
  #turnBytes = 0;
  /** Requests that wait until the client has read, or until the next flush. */
  #deferred: ClientRequest<ClientConnection>[] = [];

  /** Counts of submitted and answered requests. */
  #asked = 0;
  #answered = 0;
  /** Outstanding large requests, oldest first, numbered by `#asked`. */
  #large: { readonly number: number; readonly bytes: number }[] | undefined;

  /** The bytes that `connectionMemory` has counted for this connection. */
  #inboundBytes = 0;
  #outboundBytes = 0;

  /** Where the reply that is being written starts. */
  #replyStart: number | undefined;

  #identities: readonly Id[];
  readonly statistics: ConnectionStatistics;
  #isSuperuser: boolean;
  readonly aclSettings: AclSettings;
  stay: Stay | undefined;
  /** Set by the first SASL token. A connection has one exchange. */
  sasl: SaslConversation | undefined;

  /** @param options `skipAcl`: whether the connection passes all ACL checks */
  constructor(
    owner: ConnectionOwner,
    stream: Stream,
    options: AclSettings & { frameBytesMax: number; skipAcl: boolean },
  ) {
    const { frameBytesMax, skipAcl } = options;
    this.aclSettings = options;
    this.#owner = owner;
    this.#stream = stream;
    this.#frames = new FrameReader({ frameBytesMax });
    this.#identities = [{ scheme: 'ip', id: stream.remote.host }];
    this.statistics = new ConnectionStatistics(owner.wallTime());
    this.#isSuperuser = skipAcl;
  }

  get identities(): readonly Id[] {
    return this.#identities;
  }

  get isSuperuser(): boolean {
    return this.#isSuperuser;
  }

  /**
   * Adds authenticated identities. Earlier ones stay valid.
   * @returns false, and adds nothing, if they would exceed `IDENTITIES_LENGTH_MAX`
   */
  addIdentities(ids: readonly Id[]): boolean {
    const added = ids.filter(
      ({ scheme, id }) => !this.#identities.some((one) => one.scheme === scheme && one.id === id),
    );
    if (added.length === 0) return true;
    const identities = [...this.#identities, ...added];
    if (identities.reduce((sum, { id }) => sum + (id?.length ?? 0), 0) > IDENTITIES_LENGTH_MAX) return false;
    this.#identities = identities;
    this.#isSuperuser ||= added.some(({ scheme }) => scheme === 'super');
    return true;
  }

  /** For log lines, as Apache ZooKeeper writes addresses. */
  get remote(): string {
    return `/${this.#stream.remote.host}:${this.#stream.remote.port}`;
  }

  get isSecure(): boolean {
    return this.#stream.tls !== undefined;
  }

  /** @internal */
  get certificate(): ConnectionView['certificate'] {
    return this.#stream.tls?.certificate;
  }

  get remoteHost(): string {
    return this.#stream.remote.host;
  }

  /** The session that it serves, or 0. */
  get sessionId(): SessionId {
    return this.#phase.kind === 'serving' ? this.#phase.sessionId : NO_SESSION;
  }

  get sessionTimeoutMs(): number {
    return this.#phase.kind === 'serving' ? this.#phase.timeoutMs : 0;
  }

  /** Requests handed over and not answered yet. */
  get outstanding(): number {
    return this.#asked - this.#answered;
  }

  get isReading(): boolean {
    return !this.#paused && this.#phase.kind !== 'asking' && this.#phase.kind !== 'closed';
  }

  get isWriting(): boolean {
    return this.#outboundBytes > 0;
  }

  /** The client's request for a session, until it is answered. */
  get connectRequest(): ConnectRequest | undefined {
    return this.#phase.kind === 'joining' ? this.#phase.request : undefined;
  }

  get isClosed(): boolean {
    return this.#phase.kind === 'closed';
  }

  onBytes(bytes: Uint8Array): void {
    if (this.isClosed) return;
    this.#owner.metrics.counters.bytes_received_count += bytes.length;
    this.#frames.push(bytes);
    this.#read();
  }

  onDrain(): void {
    if (this.isClosed) return;
    this.owesWriteReply = false;
    this.#countOutbound();
    if (!this.#slow) return;
    this.#slow = false;
    this.#resumeDeferred();
    this.#read();
  }

  #resumeDeferred(): void {
    if (this.#slow || this.#deferred.length === 0) return;
    const deferred = this.#deferred;
    this.#deferred = [];
    this.#owner.onResumed(deferred);
  }

  onClose(error: Error | undefined): void {
    if (!this.isClosed) this.#owner.metrics.counters.connection_drop_count++;
    if (this.#phase.kind === 'opening' && this.#frames.buffered === 0) this.isProbe = true;
    this.#ended(error === undefined ? 'closed by the client' : error.message);
  }

  /** Grants a session, and goes on reading. */
  establish(session: Grant): void {
    if (this.#phase.kind !== 'joining') return;
    this.#writeConnectResponse(this.#phase.request.readOnly !== undefined, session);
    this.#phase = { kind: 'serving', sessionId: session.sessionId, timeoutMs: session.timeoutMs };
    this.#read();
  }

  /** Replies that the requested session has expired, or that this server has lost it, and closes the connection. */
  refuse({ isReadOnly = false, isHistoryLost = false } = {}): void {
    if (this.#phase.kind !== 'joining') return;
    this.#writeConnectResponse(this.#phase.request.readOnly !== undefined, {
      sessionId: NO_SESSION,
      timeoutMs: 0,
      password: Buffer.alloc(PASSWORD_BYTES),
      isReadOnly,
      protocolVersion: isHistoryLost ? HISTORY_LOST : 0,
    });
    this.close(isHistoryLost ? 'it has seen transactions that this server lacks' : 'its session is gone');
  }

  /** Starts a reply on an open connection. Write the body to the returned writer, then call {@link endReply}. */
  startReply(xid: Xid, zxid: Zxid | Stamp, error: ErrorCode = ErrorCode.OK): JuteWriter {
    assert(this.#replyStart === undefined, 'REQ-2: one reply at a time');
    const writer = this.#borrowedWriter();
    this.#replyStart = writer.startFrame();
    writeHeader(writer, xid, zxid, error);
    return writer;
  }

  /** Ends the reply. An error reply drops the body. */
  endReply(error: number): void {
    assert(this.#replyStart !== undefined, 'REQ-2: a reply is started before it is ended');
    const start = this.#replyStart;
    const writer = this.#borrowedWriter();
    this.#replyStart = undefined;
    if (error !== ErrorCode.OK) {
      writer.rewind(start + HEADER_END);
      writer.patchInt(start + HEADER_END - 4, error);
    }
    const bytes = this.#endFrame(writer, start);
    this.#owner.metrics.counters.response_bytes += bytes;
    this.#owner.statistics.responseSizes.record(bytes - LENGTH_BYTES);
    this.#answered++;
    if (this.#large !== undefined) this.#giveBackLargeRequests(this.#answered);
  }

  /**
   * Sends a watch event.
   * @param zxid the transaction that caused it. Default: none, for events that a reconnecting client missed
   * @param writeRest appends what only our clients read
   */
  notify(type: EventType, path: string, zxid: Zxid | Stamp = NO_ZXID, writeRest?: (writer: JuteWriter) => void): void {
    this.#writeEvent(type, path, zxid, writeRest);
  }

  /** @internal */
  tell(notice: Notice): void {
    this.#writeEvent(OFFERS_CODE, '', NO_ZXID, (writer) => noticeRecord.write(writer, notice));
  }

  /** @internal Once the server has answered all that it will apply. Other libraries would take it for an error. */
  sayNothingMoreApplied(): void {
    if (this.isClosed || !this.asksForPromise) return;
    const writer = this.#borrowedWriter();
    const frame = writer.startFrame();
    writeHeader(writer, SpecialXid.ping, NO_ZXID, NOTHING_MORE_APPLIED);
    this.#endFrame(writer, frame);
    this.send();
  }

  #writeEvent(type: number, path: string, zxid: Zxid | Stamp, writeRest?: (writer: JuteWriter) => void): void {
    if (this.isClosed) return;
    const writer = this.#borrowedWriter();
    const frame = writer.startFrame();
    writeHeader(writer, SpecialXid.notification, zxid, ErrorCode.OK);
    writer.writeInt(type);
    writer.writeInt(KeeperState.SyncConnected);
    writer.writeString(path);
    writeRest?.(writer);
    this.#owner.metrics.counters.watch_bytes += this.#endFrame(writer, frame);
  }

  /** Answers a four-letter word, and ends the connection. */
  answer(text: string): void {
    if (this.isClosed) return;
    this.#stream.write(Buffer.from(text));
    this.close('answered');
  }

  /**
   * Holds a request back if the client reads too slowly or has used its share of this turn.
   * {@link ConnectionOwner.onResumed} resubmits it later.
   * @returns whether the request was held back
   */
  defer(request: ClientRequest<ClientConnection>): boolean {
    if (!this.#slow && this.#turnBytes <= TURN_BYTES_MAX) return false;
    this.#deferred.push(request);
    // The flush releases it: until then, more requests would only pile up here.
    this.#held ||= !this.#slow;
    return true;
  }

  /** Counts the reply to a read that waits behind a write: all such reads are answered in one step. */
  expectReply(bytes: number): void {
    this.#turnBytes += bytes;
  }

  /** Bytes that the client has not read, as far as this process knows. */
  get queuedBytes(): number {
    return this.#outboundBytes;
  }

  /** Sends the buffered output. {@link cutOffIfOverrun} checks the hard limit later. */
  send(): void {
    const bytes = this.#giveBackWriter();
    if (bytes === undefined || bytes.length === 0) return;
    this.#owner.onSending();
    this.#stream.write(bytes);
    this.#countOutbound();
    if (this.#slow || this.#outboundBytes <= SLOW_READER_BYTES) return;
    this.#slow = true;
    this.#pauseOrResume();
  }

  /** Sends this turn's output in one write, and resumes reading if possible. */
  flush(): void {
    if (this.isClosed) return;
    this.send();
    if (this.cutOffIfOverrun()) return;
    this.#turnBytes = 0;
    if (this.#deferred.length > 0) return this.#resumeDeferred();
    if (!this.#held) return;
    if (this.#asked > this.#answered && this.#owner.isOverloaded) return;
    this.#held = false;
    this.#read();
  }

  /**
   * Disconnects a client that has too many unread bytes.
   * @returns whether the connection is closed
   */
  cutOffIfOverrun(): boolean {
    if (this.#outboundBytes > QUEUED_BYTES_MAX)
      this.cutOff(`it does not read: ${this.#outboundBytes} bytes wait for it`);
    return this.isClosed;
  }

  /** Sends what was written, then ends the connection. */
  close(reason: string): void {
    if (this.isClosed) return;
    // If the server fails in the middle of a reply, it must not send half of it.
    this.#dropUnfinishedReply();
    this.send();
    this.#stream.close();
    this.#ended(reason);
  }

  /** Closes the connection immediately and drops unsent output. */
  cutOff(reason: string): void {
    if (this.isClosed) return;
    this.#stream.destroy();
    this.#ended(reason);
  }

  #ended(reason: string): void {
    if (this.isClosed) return;
    const { sessionId } = this;
    this.#phase = { kind: 'closed' };
    this.sasl?.close();
    this.#dropUnfinishedReply();
    this.#giveBackWriter();
    this.#deferred = [];
    const memory = this.#owner.connectionMemory;
    memory.addInbound(-this.#inboundBytes);
    memory.addOutbound(-this.#outboundBytes);
    this.#giveBackLargeRequests(this.#asked);
    this.#owner.onClosed(this, sessionId, reason);
  }

  /** Reads the received frames while reading is allowed, then pauses or resumes the stream. */
  #read(): void {
    try {
      if (this.#phase.kind === 'opening') this.#readOpening();
      const now = this.#owner.now();
      while (this.#phase.kind === 'serving' && !this.#slow && !this.#held) {
        const frame = this.#frames.nextReader();
        if (frame === undefined) break;
        this.#readRequest(frame, this.#phase.sessionId, now);
      }
    } catch (error) {
      if (!(error instanceof MarshallingError)) throw error;
      this.close(`unreadable: ${error.message}`);
    }
    if (this.isClosed) return;
    this.#countInbound();
    this.#pauseOrResume();
  }

  #pauseOrResume(): void {
    const pause = this.#phase.kind === 'joining' || this.#slow || this.#held;
    if (this.isClosed || pause === this.#paused) return;
    this.#paused = pause;
    if (pause) this.#stream.pause();
    else this.#stream.resume();
  }

  #readOpening(): void {
    if (startsTlsHandshake(this.#frames.peek(2))) return this.close(`unreadable bytes: ${this.#owner.unexpectedTls}`);
    const word = fourLetterWordIn(this.#frames.peek(FOUR_LETTER_WORD_BYTES));
    if (word !== undefined) return this.#readWord(word);
    const frame = this.#frames.nextReader();
    if (frame === undefined) return;
    const request = connectRequest.read(frame);
    this.#phase = { kind: 'joining', request };
    this.#owner.onConnectRequest(this, request);
  }

  #readWord(word: string): void {
    const mask = word === 'stmk' ? this.#frames.peek(FOUR_LETTER_WORD_BYTES + TRACE_MASK_BYTES) : undefined;
    // The mask may come in another chunk.
    if (word === 'stmk' && mask === undefined) return;
    this.#phase = { kind: 'asking' };
    this.isProbe = true;
    // `echo dirs | nc` ends its direction at once.
    this.#stream.outlastPeer?.();
    const traceMask = mask?.readBigInt64BE(FOUR_LETTER_WORD_BYTES);
    this.#owner.onFourLetterWord(this, traceMask === undefined ? { word } : { word, traceMask });
  }

  #readRequest(body: JuteReader, sessionId: SessionId, arrivedAt: Millis): void {
    const { connectionMemory } = this.#owner;
    const bytes = body.remaining;
    const xid = toXid(body.readInt());
    const type = body.readInt();
    this.#asked++;
    if (connectionMemory.isLarge(bytes)) {
      if (!connectionMemory.takeLargeRequest(bytes)) {
        this.#owner.metrics.counters.large_requests_rejected++;
        this.close(`a request of ${bytes} bytes: too many large requests are being served (largeRequestMaxBytes)`);
        return;
      }
      this.#large ??= [];
      this.#large.push({ number: this.#asked, bytes });
    }
    this.#owner.onRequest({ origin: this, sessionId, xid, type, body, arrivedAt });
    // As in Apache ZooKeeper, one request of each connection is always taken.
    if (this.#owner.isOverloaded || endsBatch(type)) this.#held = true;
  }

  /** Releases the memory of large requests up to and including this request number. */
  #giveBackLargeRequests(number: number): void {
    for (let next = this.#large?.[0]; next !== undefined && next.number <= number; next = this.#large?.[0]) {
      this.#owner.connectionMemory.giveBackLargeRequest(next.bytes);
      this.#large?.shift();
    }
    if (this.#large?.length === 0) this.#large = undefined;
  }

  #borrowedWriter(): JuteWriter {
    this.#writer ??= this.#owner.connectionMemory.borrowWriter(this);
    return this.#writer;
  }

  /** @returns the bytes of the frame, with its length */
  #endFrame(writer: JuteWriter, mark: number): number {
    writer.endFrame(mark);
    const bytes = writer.length - mark;
    this.#turnBytes += bytes;
    if (writer.length > COLLECTED_BYTES_MAX) this.send();
    this.#owner.onWritten(this);
    return bytes;
  }

  /** @returns the unsent bytes */
  #giveBackWriter(): Uint8Array | undefined {
    const writer = this.#writer;
    if (writer === undefined) return undefined;
    assert(this.#replyStart === undefined, 'MEM-2: a writer is not given back in the middle of a reply');
    this.#writer = undefined;
    const bytes = writer.take();
    this.#owner.connectionMemory.giveBackWriter(this, writer, { takenBytes: bytes.length });
    return bytes;
  }

  #dropUnfinishedReply(): void {
    if (this.#replyStart === undefined) return;
    this.#writer?.rewind(this.#replyStart);
    this.#replyStart = undefined;
  }

  #countOutbound(): void {
    const { queuedBytes } = this.#stream;
    this.#owner.connectionMemory.addOutbound(queuedBytes - this.#outboundBytes);
    this.#outboundBytes = queuedBytes;
  }

  #countInbound(): void {
    const { buffered } = this.#frames;
    if (buffered === this.#inboundBytes) return;
    const more = buffered - this.#inboundBytes;
    this.#inboundBytes = buffered;
    const fits = this.#owner.connectionMemory.addInbound(more);
    if (!fits && more > 0) this.close('too many bytes of unfinished requests are kept already');
  }

  #writeConnectResponse(withReadOnly: boolean, grant: Grant): void {
    const { sessionId, timeoutMs, password, isReadOnly = false, protocolVersion = 0 } = grant;
    const writer = this.#borrowedWriter();
    const frame = writer.startFrame();
    connectResponse.write(writer, {
      protocolVersion,
      timeoutMs,
      sessionId,
      password,
      readOnly: withReadOnly ? isReadOnly : undefined,
    });
    this.#endFrame(writer, frame);
  }
}

/**
 * These two can take long and still have a short reply, so a slow reader's limit doesn't restrain them. The connection
 * is not read again before its next flush, and other clients get a turn in between.
 */
const endsBatch = (type: number): boolean => type === OpCode.getEphemerals || type === OpCode.multiRead;

function writeHeader(writer: JuteWriter, xid: Xid, zxid: Zxid | Stamp, error: number): void {
  const at = writer.reserve(HEADER_END - LENGTH_BYTES);
  const { view } = writer;
  view.setInt32(at, xid);
  if (typeof zxid === 'bigint') view.setBigInt64(at + 4, zxid);
  else zxid.writeZxid(view, at + 4);
  view.setInt32(at + 12, error);
}

/** Where a reply's header ends, behind the length of its frame; the error code is its last field. */
const LENGTH_BYTES = 4;
const HEADER_END = LENGTH_BYTES + 16;

const NO_ZXID = -1n as Zxid;
