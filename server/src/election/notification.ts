import {
  type Epoch,
  epochOf,
  JuteReader,
  JuteWriter,
  MarshallingError,
  toEpoch,
  toServerId,
  toZxid,
} from 'zookeeper-protocol-ts';
import { formatIntroduction, type Introduction, parseIntroduction } from '../identity.ts';
import { NOBODY, type Vote } from './vote.ts';

/**
 * The format of messages on the election port (`FastLeaderElection.Notification`):
 *
 *     state int, leader long, zxid long, round long           28 bytes, all that the oldest servers send
 *     peerEpoch long, version int                             3.4: version 1
 *     configuration: length int, text                         3.5 and later: version 2
 *     proposed: length int, text                              only ours, during a reconfiguration; others ignore it
 *     introduction: text up to the end                        only ours; `proposed` then has the length -1 if it is missing
 *
 * A roll call has version 1, and then only the introduction. So no server adopts a list from it.
 */

/** A server's election state, in the order of the wire values. */
export type PeerState = 'LOOKING' | 'FOLLOWING' | 'LEADING' | 'OBSERVING';

export interface Notification extends Vote {
  readonly state: PeerState;
  /** The sender's logical clock: which election this is about. */
  readonly round: number;
  /** 0 for servers before 3.5. They send no configuration, and the oldest send no `peerEpoch`. */
  readonly version: number;
  /** The sender's configuration as text; empty if it sends none. */
  readonly configuration: string;
  /** The uncommitted member list in the sender's history, if there is one. */
  readonly proposed?: string | undefined;
  readonly introduction?: Introduction | undefined;
}

const STATES: readonly PeerState[] = ['LOOKING', 'FOLLOWING', 'LEADING', 'OBSERVING'];

const BYTES_MIN = 28;
const BYTES_WITH_EPOCH = 40;
/** The version that this server sends. */
export const NOTIFICATION_VERSION = 2;

/** @throws MarshallingError for a malformed notification */
export function readNotification(bytes: Uint8Array): Notification {
  if (bytes.length < BYTES_MIN) throw new MarshallingError(`a notification of ${bytes.length} bytes`);
  const reader = new JuteReader(bytes);
  const state = STATES[reader.readInt()];
  if (state === undefined) throw new MarshallingError('a notification from a server in an unknown state');
  const leader = toServerId(reader.readLongAsNumber());
  const zxid = toZxid(reader.readLong());
  const round = reader.readLongAsNumber();
  if (bytes.length < BYTES_WITH_EPOCH) {
    return { state, leader, zxid, round, peerEpoch: epochOf(zxid), version: 0, configuration: '' };
  }
  const peerEpoch = toEpoch(reader.readLongAsNumber());
  const version = reader.readInt();
  // 3.4 sends version 1, which is treated like version 0.
  if (version < NOTIFICATION_VERSION)
    return { state, leader, zxid, round, peerEpoch, version: 0, configuration: '', ...introductionIn(reader) };
  const configuration = reader.readBuffer()?.toString('utf8') ?? '';
  const hasProposed = version === NOTIFICATION_VERSION && reader.remaining > 0;
  const proposed = hasProposed ? reader.readBuffer()?.toString('utf8') : undefined;
  return { state, leader, zxid, round, peerEpoch, version, configuration, proposed, ...introductionIn(reader) };
}

function introductionIn(reader: JuteReader): Pick<Notification, 'introduction'> {
  const introduction = parseIntroduction(Buffer.from(reader.readRemaining()).toString('latin1'));
  return introduction === undefined ? {} : { introduction };
}

export const isRollCall = ({ version, introduction }: Notification): boolean =>
  version === 0 && introduction !== undefined;

export const writeRollCall = (introduction: Introduction): Uint8Array => {
  const writer = writeVote({ ...NOBODY, state: 'LOOKING', round: 0 }, 1);
  writer.writeRaw(Buffer.from(formatIntroduction(introduction)));
  return writer.take();
};

/** Tells the caller this server's current epoch and its committed list. */
export const toRollCallAnswer = (peerEpoch: Epoch, configuration: string): Notification => ({
  ...{ ...NOBODY, peerEpoch, configuration },
  ...{ state: 'OBSERVING', round: 0, version: NOTIFICATION_VERSION },
});

export function writeNotification(notification: Notification): Uint8Array {
  const { configuration, proposed, introduction } = notification;
  const writer = writeVote(notification, NOTIFICATION_VERSION);
  writer.writeBuffer(Buffer.from(configuration));
  if (proposed !== undefined || introduction !== undefined) writer.writeString(proposed ?? null);
  if (introduction !== undefined) writer.writeRaw(Buffer.from(formatIntroduction(introduction)));
  return writer.take();
}

function writeVote(notification: Vote & Pick<Notification, 'state' | 'round'>, version: number): JuteWriter {
  const writer = new JuteWriter();
  writer.writeInt(STATES.indexOf(notification.state));
  writer.writeLongFromNumber(notification.leader);
  writer.writeLong(notification.zxid);
  writer.writeLongFromNumber(notification.round);
  writer.writeLongFromNumber(notification.peerEpoch);
  writer.writeInt(version);
  return writer;
}
