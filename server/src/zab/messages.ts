import {
  type Epoch,
  epochOf,
  type Id,
  JuteReader,
  JuteWriter,
  LEARNER_PROTOCOL_VERSION,
  learnerInfo,
  MarshallingError,
  makeZxid,
  type QuorumPacket,
  QuorumPacketType,
  quorumPacket,
  type ServerId,
  type SessionId,
  toEpoch,
  toServerId,
  toSessionId,
  toXid,
  toZxid,
  ZERO_ZXID,
  type Zxid,
} from 'zookeeper-protocol-ts';
import { type Notice, noticeRecord, type Wish, wishRecord } from 'zookeeper-protocol-ts/internal';
import {
  type EnsembleId,
  fieldsIn,
  formatId,
  formatIntroduction,
  type Introduction,
  parseId,
  parseIntroduction,
} from '../identity.ts';
import { assert, assertNever } from '../invariant.ts';
import { Batch } from './batch.ts';
import { type ForwardedRequest, writeBatch, writeRequests, writeZxids, type ZxidRun } from './packet-runs.ts';

export type { ForwardedRequest };

/**
 * The messages between leader and learners. This file maps them to quorum packets (`LearnerHandler.packetToString`,
 * `Learner.java`).
 */
export type QuorumMessage =
  /** A learner introduces itself. */
  | {
      readonly kind: 'learnerInfo';
      readonly learner: ServerId;
      readonly isVoter: boolean;
      readonly acceptedEpoch: Epoch;
      /** The version of its committed list. An Apache leader with an older one refuses it; ours compares histories. */
      readonly listVersion?: bigint | undefined;
      readonly version?: AnnouncedVersion;
      readonly introduction?: Introduction | undefined;
      /** It has arrived in a {@link RelayMessage}: a follower has synchronized this observer. */
      readonly isRelayed?: boolean;
    }
  /** The leader's new epoch. */
  | {
      readonly kind: 'leaderInfo';
      readonly epoch: Epoch;
      readonly version?: AnnouncedVersion;
      readonly introduction?: Introduction | undefined;
      /** The leader, and any follower in between, knows {@link OffersMessage}. On the wire, ` offers=1` ends the packet. */
      readonly hasOffers?: true | undefined;
    }
  /**
   * The learner accepts the epoch. If it did so before, it omits `currentEpoch` and doesn't count toward the quorum.
   */
  | { readonly kind: 'ackEpoch'; readonly lastZxid: Zxid; readonly currentEpoch: Epoch | undefined }
  /** The learner's history is a prefix of the leader's. The missing transactions up to `zxid` follow. */
  | { readonly kind: 'diff'; readonly zxid: Zxid }
  /** The learner must drop all transactions after `zxid`. The missing ones follow. */
  | { readonly kind: 'trunc'; readonly zxid: Zxid }
  /** The learner must replace its history. A snapshot follows on the same stream, then later transactions. */
  | { readonly kind: 'snap'; readonly zxid: Zxid }
  /** The leader has sent the epoch's whole initial history. */
  | { readonly kind: 'newLeader'; readonly epoch: Epoch; readonly configuration: string }
  /** A quorum has that history, so the learner may serve clients. */
  | { readonly kind: 'upToDate' }
  | { readonly kind: 'proposal'; readonly batch: Batch }
  /** All proposals up to `zxid` are durable. The last of several acks can replace the others. */
  | ({ readonly kind: 'ack' } & ZxidRun)
  /** All proposals up to `zxid` are committed. */
  | ({ readonly kind: 'commit'; readonly designated?: Designated } & ZxidRun)
  /** Proposal and commit in one message, for observers. */
  | { readonly kind: 'inform'; readonly batch: Batch; readonly designated?: Designated }
  /** Every learner echoes `zxid` and does nothing else with it. Our leader puts the number of the round there. */
  | { readonly kind: 'ping'; readonly zxid: Zxid; readonly grant?: LeaseGrant }
  /** The answer to a ping: the sessions that were active since the last one, with their timeouts. */
  | { readonly kind: 'pong'; readonly zxid: Zxid; readonly touched: readonly TouchedSession[] }
  | { readonly kind: 'request'; readonly requests: readonly ForwardedRequest[] }
  | { readonly kind: 'revalidate'; readonly sessionId: SessionId; readonly timeoutMs: number }
  | { readonly kind: 'revalidated'; readonly sessionId: SessionId; readonly isValid: boolean }
  /** The answer to a forwarded sync. */
  | { readonly kind: 'synced' }
  /** The leader stops. Only for members that have announced a version. */
  | { readonly kind: 'handOver'; readonly successor: ServerId }
  | CheckMessage
  | RelayMessage
  | SecretMessage
  | OffersMessage;

/** A wish of a learner's client, whose session is the packet's zxid, or the leader's notice for it. */
export type OffersMessage =
  | { readonly kind: 'wish'; readonly sessionId: SessionId; readonly identities: readonly Id[]; readonly wish: Wish }
  | { readonly kind: 'notice'; readonly notice: Notice };

/**
 * From a leader: the id of its ensemble, and the digest of its database at `zxid`. A follower sends it back with the id
 * that it has stored. Only between members that have introduced themselves. A long, a string, and the verdict's string.
 */
export interface CheckMessage {
  readonly kind: 'check';
  readonly ensemble: EnsembleId | undefined;
  readonly zxid: Zxid;
  /** Unsigned 64 bits. */
  readonly digest: bigint;
  readonly verdict?: Verdict | undefined;
}

/**
 * Only between members that have named their trees.
 *
 * - `agreed`, from a follower: this is its own digest too.
 * - `disputed`, from a leader: their trees differ, and no quorum has decided yet.
 * - `outvoted`, from a leader: a quorum has the leader's tree.
 */
export type Verdict = (typeof VERDICTS)[number];
const VERDICTS = ['agreed', 'disputed', 'outvoted'] as const;

export type LearnerInfo = Extract<QuorumMessage, { kind: 'learnerInfo' }>;

/**
 * A message between our leader and an observer behind our follower. On the wire, the zxid is the channel and the data
 * is the inner packet. Its identities go into the outer packet, so they don't count toward the limit for data.
 */
export interface RelayMessage {
  readonly kind: 'relay';
  /** The follower's number for the observer's connection. */
  readonly channel: number;
  /** Undefined closes the channel. */
  readonly message: QuorumMessage | undefined;
}

/**
 * The version of this program that a member runs; undefined for Apache's servers. It follows the
 * data of the member's first packet as `curator-ts/<version>`, which those servers ignore. A space and the
 * member's introduction follow.
 */
export type AnnouncedVersion = string | undefined;

/** Only if the last transaction is a reconfiguration (COMMITANDACTIVATE, INFORMANDACTIVATE): the next leader. */
type Designated = ServerId | undefined;

/** The learner's lease ends `ms` after it answered the ping of this round. In the data of a PING: two longs. */
export interface LeaseGrant {
  readonly round: number;
  readonly ms: number;
}

/**
 * The sender's session secret, as the text of its file. Only between members that have announced a version. Two
 * strings.
 */
export interface SecretMessage {
  readonly kind: 'secret';
  readonly text: string;
  readonly mode: PasswordMode;
}

/**
 * Where the passwords of new sessions come from. `pending`: the last members are storing the secret, and new sessions
 * wait.
 */
export type PasswordMode = (typeof PASSWORD_MODES)[number];
const PASSWORD_MODES = ['constant', 'pending', 'secret'] as const;

export interface TouchedSession {
  readonly sessionId: SessionId;
  readonly timeoutMs: number;
}

/** In a message: id and timeout. */
export const TOUCHED_SESSION_BYTES = 12;

/** The sender of a packet. Some packet types mean different things in each direction. */
export type Sender = 'leader' | 'learner';

const NO_ZXID = toZxid(-1n);
const NO_EPOCH = -1;
const EMPTY = Buffer.alloc(0);

/** @throws MarshallingError for a packet that this sender can't send */
export function toMessage({ type, zxid, data, authinfo }: QuorumPacket, sender: Sender): QuorumMessage {
  switch (type) {
    case QuorumPacketType.FOLLOWERINFO:
    case QuorumPacketType.OBSERVERINFO: {
      const reader = contents(data, 'learner info');
      const { serverId } = learnerInfo.read(reader);
      return {
        kind: 'learnerInfo',
        learner: serverId,
        isVoter: type === QuorumPacketType.FOLLOWERINFO,
        acceptedEpoch: epochOf(zxid),
        ...readAnnouncement(reader),
      };
    }
    case QuorumPacketType.LEADERINFO: {
      const reader = contents(data, 'leader info');
      if (reader.readInt() < LEARNER_PROTOCOL_VERSION) {
        throw new MarshallingError('a leader that speaks an older protocol than ZAB 1.0');
      }
      return { kind: 'leaderInfo', epoch: epochOf(zxid), ...readAnnouncement(reader) };
    }
    case QuorumPacketType.ACKEPOCH: {
      const epoch = contents(data, 'acknowledged epoch').readInt();
      return { kind: 'ackEpoch', lastZxid: zxid, currentEpoch: epoch === NO_EPOCH ? undefined : toEpoch(epoch) };
    }
    case QuorumPacketType.DIFF:
      return { kind: 'diff', zxid };
    case QuorumPacketType.TRUNC:
      return { kind: 'trunc', zxid };
    case QuorumPacketType.SNAP:
      return { kind: 'snap', zxid };
    case QuorumPacketType.NEWLEADER:
      return {
        kind: 'newLeader',
        epoch: epochOf(zxid),
        configuration: data === null ? '' : Buffer.from(data).toString(),
      };
    case QuorumPacketType.UPTODATE:
      return { kind: 'upToDate' };
    case QuorumPacketType.PROPOSAL:
      return { kind: 'proposal', batch: Batch.of({ zxid, bytes: required(data, 'proposal') }) };
    case QuorumPacketType.INFORM:
      return { kind: 'inform', batch: Batch.of({ zxid, bytes: required(data, 'inform') }) };
    case QuorumPacketType.INFORMANDACTIVATE: {
      const reader = contents(data, 'inform');
      const designated = toServerId(reader.readLongAsNumber());
      return { kind: 'inform', batch: Batch.of({ zxid, bytes: reader.readRemaining() }), designated };
    }
    case QuorumPacketType.ACK:
      return { kind: 'ack', zxid };
    case QuorumPacketType.COMMIT:
      return { kind: 'commit', zxid };
    case QuorumPacketType.COMMITANDACTIVATE:
      return { kind: 'commit', zxid, designated: toServerId(contents(data, 'leader').readLongAsNumber()) };
    case QuorumPacketType.PING:
      return sender === 'leader' ? readPing(zxid, data) : { kind: 'pong', zxid, touched: readTouched(data) };
    case QuorumPacketType.REQUEST:
      return { kind: 'request', requests: [readRequest(contents(data, 'request'), authinfo)] };
    case QuorumPacketType.REVALIDATE: {
      const reader = contents(data, 'session');
      const sessionId = toSessionId(reader.readLong());
      if (sender === 'leader') return { kind: 'revalidated', sessionId, isValid: reader.readBool() };
      return { kind: 'revalidate', sessionId, timeoutMs: reader.readInt() };
    }
    case QuorumPacketType.SYNC:
      return { kind: 'synced' };
    case QuorumPacketType.RELAY:
      return readRelay({ type, zxid, data, authinfo }, sender);
    case QuorumPacketType.SECRET:
      return readSecret(contents(data, 'secret'));
    case QuorumPacketType.OFFERS: {
      const reader = contents(data, 'wish or notice');
      if (sender === 'leader') return { kind: 'notice', notice: noticeRecord.read(reader) };
      return { kind: 'wish', sessionId: toSessionId(zxid), identities: authinfo ?? [], wish: wishRecord.read(reader) };
    }
    case QuorumPacketType.CHECK: {
      const reader = contents(data, 'digest');
      const digest = BigInt.asUintN(64, reader.readLong());
      const ensemble = parseId(reader.readString() ?? '');
      const word = reader.remaining > 0 ? reader.readString() : undefined;
      return { kind: 'check', zxid, digest, ensemble, verdict: VERDICTS.find((each) => each === word) };
    }
    case QuorumPacketType.HANDOVER:
      return { kind: 'handOver', successor: toServerId(contents(data, 'successor').readLongAsNumber()) };
    default:
      throw new MarshallingError(`a quorum packet of the unknown type ${type}`);
  }
}

/** The message must cover a single transaction or request. {@link writeMessage} takes any. */
export function toPacket(message: QuorumMessage): QuorumPacket {
  switch (message.kind) {
    case 'learnerInfo': {
      const { learner, isVoter, acceptedEpoch, listVersion = 0n } = message;
      const type = isVoter ? QuorumPacketType.FOLLOWERINFO : QuorumPacketType.OBSERVERINFO;
      const info = { serverId: learner, protocolVersion: LEARNER_PROTOCOL_VERSION, configVersion: listVersion };
      return packet(
        type,
        makeZxid(acceptedEpoch, 0),
        written((writer) => {
          learnerInfo.write(writer, info);
          writeAnnouncement(writer, message);
        }),
      );
    }
    case 'leaderInfo':
      return packet(
        QuorumPacketType.LEADERINFO,
        makeZxid(message.epoch, 0),
        written((writer) => {
          writer.writeInt(LEARNER_PROTOCOL_VERSION);
          writeAnnouncement(writer, message);
        }),
      );
    case 'ackEpoch': {
      const epoch = message.currentEpoch ?? NO_EPOCH;
      return packet(
        QuorumPacketType.ACKEPOCH,
        message.lastZxid,
        written((writer) => writer.writeInt(epoch)),
      );
    }
    case 'diff':
      return packet(QuorumPacketType.DIFF, message.zxid);
    case 'trunc':
      return packet(QuorumPacketType.TRUNC, message.zxid);
    case 'snap':
      return packet(QuorumPacketType.SNAP, message.zxid);
    case 'newLeader':
      return packet(QuorumPacketType.NEWLEADER, makeZxid(message.epoch, 0), Buffer.from(message.configuration));
    case 'upToDate':
      return packet(QuorumPacketType.UPTODATE, NO_ZXID);
    case 'proposal':
    case 'inform':
    case 'ack':
    case 'commit':
    case 'request': {
      const reader = new JuteReader(written((writer) => writeMessage(writer, message)));
      const only = quorumPacket.read(reader);
      assert(reader.remaining === 0, 'ZAB-5: a run of packets is not relayed as one');
      return only;
    }
    case 'ping':
      return packet(QuorumPacketType.PING, message.zxid, message.grant && writeGrant(message.grant));
    case 'pong':
      return packet(QuorumPacketType.PING, message.zxid, writeTouched(message.touched));
    case 'revalidate':
      return packet(
        QuorumPacketType.REVALIDATE,
        NO_ZXID,
        written((writer) => {
          writer.writeLong(message.sessionId);
          writer.writeInt(message.timeoutMs);
        }),
      );
    case 'revalidated':
      return packet(
        QuorumPacketType.REVALIDATE,
        NO_ZXID,
        written((writer) => {
          writer.writeLong(message.sessionId);
          writer.writeBool(message.isValid);
        }),
      );
    case 'synced':
      return packet(QuorumPacketType.SYNC, ZERO_ZXID);
    case 'relay':
      return toRelayPacket(message);
    case 'secret':
      return packet(QuorumPacketType.SECRET, NO_ZXID, writeSecret(message));
    case 'wish': {
      const data = written((writer) => wishRecord.write(writer, message.wish));
      return { ...packet(QuorumPacketType.OFFERS, toZxid(message.sessionId), data), authinfo: message.identities };
    }
    case 'notice':
      return packet(
        QuorumPacketType.OFFERS,
        NO_ZXID,
        written((writer) => noticeRecord.write(writer, message.notice)),
      );
    case 'check':
      return packet(QuorumPacketType.CHECK, message.zxid, writeCheck(message));
    case 'handOver':
      return packet(QuorumPacketType.HANDOVER, NO_ZXID, writeActivation(message.successor, EMPTY));
    default:
      return assertNever(message);
  }
}

/** Writes a message as one packet, or as a run of packets. */
export function writeMessage(writer: JuteWriter, message: QuorumMessage): void {
  switch (message.kind) {
    case 'proposal':
      return writeBatch(writer, QuorumPacketType.PROPOSAL, message.batch);
    case 'inform':
      return writeInform(writer, message.batch, message.designated);
    case 'ack':
      return writeZxids(writer, QuorumPacketType.ACK, message);
    case 'commit':
      return writeCommit(writer, message, message.designated);
    case 'request':
      return writeRequests(writer, message.requests);
    default:
      return quorumPacket.write(writer, toPacket(message));
  }
}

/** The number of packets that {@link writeMessage} writes. */
export function packetsOf(message: QuorumMessage): number {
  if ('batch' in message) return message.batch.count;
  if (message.kind === 'request') return message.requests.length;
  return 'count' in message ? (message.count ?? 1) : 1;
}

function writeInform(writer: JuteWriter, batch: Batch, designated: Designated): void {
  if (designated === undefined) return writeBatch(writer, QuorumPacketType.INFORM, batch);
  for (const { zxid, bytes } of batch) {
    if (zxid < batch.last) quorumPacket.write(writer, packet(QuorumPacketType.INFORM, zxid, bytes));
    else
      quorumPacket.write(writer, packet(QuorumPacketType.INFORMANDACTIVATE, zxid, writeActivation(designated, bytes)));
  }
}

function writeCommit(writer: JuteWriter, { zxid, count = 1 }: ZxidRun, designated: Designated): void {
  if (designated === undefined) return writeZxids(writer, QuorumPacketType.COMMIT, { zxid, count });
  writeZxids(writer, QuorumPacketType.COMMIT, { zxid: toZxid(zxid - 1n), count: count - 1 });
  quorumPacket.write(writer, packet(QuorumPacketType.COMMITANDACTIVATE, zxid, writeActivation(designated, EMPTY)));
}

const packet = (type: QuorumPacketType, zxid: Zxid, data: Uint8Array | null = null): QuorumPacket => ({
  type,
  zxid,
  data,
  authinfo: null,
});

function written(write: (writer: JuteWriter) => void): Uint8Array {
  const writer = new JuteWriter(64);
  write(writer);
  return writer.take();
}

function required(data: Uint8Array | null, what: string): Uint8Array {
  if (data === null) throw new MarshallingError(`a quorum packet without its ${what}`);
  return data;
}

const contents = (data: Uint8Array | null, what: string): JuteReader => new JuteReader(required(data, what));

type Announcement = Pick<Extract<QuorumMessage, { kind: 'leaderInfo' }>, 'version' | 'introduction' | 'hasOffers'>;

function readAnnouncement(reader: JuteReader): Announcement {
  const text = Buffer.from(reader.readRemaining()).toString('latin1');
  const version = /^curator-ts\/([\w.+-]{1,64})/.exec(text)?.[1];
  if (version === undefined) return { version };
  return {
    version,
    introduction: parseIntroduction(text),
    hasOffers: fieldsIn(text).get('offers') === '1' || undefined,
  };
}

function writeAnnouncement(writer: JuteWriter, { version, introduction, hasOffers }: Announcement): void {
  if (version === undefined) return;
  writer.writeRaw(Buffer.from(`curator-ts/${version}`));
  if (introduction !== undefined) writer.writeRaw(Buffer.from(` ${formatIntroduction(introduction)}`));
  if (hasOffers) writer.writeRaw(Buffer.from(' offers=1'));
}

const writeCheck = ({ digest, ensemble, verdict }: CheckMessage): Uint8Array =>
  written((writer) => {
    writer.writeLong(BigInt.asIntN(64, digest));
    writer.writeString(formatId(ensemble));
    if (verdict !== undefined) writer.writeString(verdict);
  });

const writeActivation = (designated: ServerId, txn: Uint8Array): Uint8Array =>
  written((writer) => {
    writer.writeLongFromNumber(designated);
    writer.writeRaw(txn);
  });

function readPing(zxid: Zxid, data: Uint8Array | null): QuorumMessage {
  if (data === null || data.length === 0) return { kind: 'ping', zxid };
  const reader = new JuteReader(data);
  return { kind: 'ping', zxid, grant: { round: reader.readLongAsNumber(), ms: reader.readLongAsNumber() } };
}

const writeGrant = ({ round, ms }: LeaseGrant): Uint8Array =>
  written((writer) => {
    writer.writeLongFromNumber(round);
    writer.writeLongFromNumber(ms);
  });

function readRelay({ zxid, data, authinfo }: QuorumPacket, sender: Sender): RelayMessage {
  const inner = data === null ? undefined : quorumPacket.read(new JuteReader(data));
  if (inner?.type === QuorumPacketType.RELAY) throw new MarshallingError('a RELAY packet within a RELAY packet');
  return { kind: 'relay', channel: Number(zxid), message: inner && toMessage({ ...inner, authinfo }, sender) };
}

function toRelayPacket({ channel, message }: RelayMessage): QuorumPacket {
  const inner = message && toPacket(message);
  const data = inner && written((writer) => quorumPacket.write(writer, { ...inner, authinfo: null }));
  return { ...packet(QuorumPacketType.RELAY, toZxid(BigInt(channel)), data), authinfo: inner?.authinfo ?? null };
}

function readSecret(reader: JuteReader): SecretMessage {
  const [text, name] = [reader.readString(), reader.readString()];
  const mode = PASSWORD_MODES.find((each) => each === name);
  if (text === null || mode === undefined)
    throw new MarshallingError('a SECRET packet without a secret or a known mode');
  return { kind: 'secret', text, mode };
}

const writeSecret = ({ text, mode }: SecretMessage): Uint8Array =>
  written((writer) => {
    writer.writeString(text);
    writer.writeString(mode);
  });

function readRequest(reader: JuteReader, authinfo: readonly Id[] | null): ForwardedRequest {
  const sessionId = toSessionId(reader.readLong());
  const cxid = toXid(reader.readInt());
  const type = reader.readInt();
  return { sessionId, cxid, type, body: reader, identities: authinfo ?? [] };
}

function readTouched(data: Uint8Array | null): TouchedSession[] {
  const reader = new JuteReader(data ?? EMPTY);
  const touched: TouchedSession[] = [];
  while (reader.remaining > 0) {
    const sessionId = toSessionId(reader.readLong());
    touched.push({ sessionId, timeoutMs: reader.readInt() });
  }
  return touched;
}

const writeTouched = (touched: readonly TouchedSession[]): Uint8Array =>
  written((writer) => {
    for (const { sessionId, timeoutMs } of touched) {
      writer.writeLong(sessionId);
      writer.writeInt(timeoutMs);
    }
  });
