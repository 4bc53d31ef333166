import { epochOf, JuteReader, JuteWriter, MarshallingError, toEpoch, toServerId, toZxid } from 'zookeeper-protocol-ts';
import type { Vote } from './vote.ts';

/**
 * The format of messages on the election port (`FastLeaderElection.Notification`):
 *
 *     state int, leader long, zxid long, round long           28 bytes, all that the oldest servers send
 *     peerEpoch long, version int                             3.4: version 1
 *     configuration: length int, text                         3.5 and later: version 2
 *     proposed: length int, text                              only ours, during a reconfiguration; others ignore it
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
  if (version < NOTIFICATION_VERSION) return { state, leader, zxid, round, peerEpoch, version: 0, configuration: '' };
  const configuration = reader.readBuffer()?.toString('utf8') ?? '';
  const hasProposed = version === NOTIFICATION_VERSION && reader.remaining > 0;
  const proposed = hasProposed ? reader.readBuffer()?.toString('utf8') : undefined;
  return { state, leader, zxid, round, peerEpoch, version, configuration, proposed };
}

export function writeNotification(notification: Notification): Uint8Array {
  const writer = new JuteWriter();
  writer.writeInt(STATES.indexOf(notification.state));
  writer.writeLongFromNumber(notification.leader);
  writer.writeLong(notification.zxid);
  writer.writeLongFromNumber(notification.round);
  writer.writeLongFromNumber(notification.peerEpoch);
  writer.writeInt(NOTIFICATION_VERSION);
  writer.writeBuffer(Buffer.from(notification.configuration));
  if (notification.proposed !== undefined) writer.writeString(notification.proposed);
  return writer.take();
}
