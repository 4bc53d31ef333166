import { type FrameReader, JuteReader, JuteWriter, MarshallingError, type ServerId } from 'zookeeper-protocol-ts';
import { startsTlsHandshake } from '../connection/tls-hello.ts';
import { type Address, textOf } from '../ports.ts';

/**
 * The first message on an election connection (`QuorumCnxManager.InitialMessage`):
 *
 *     3.4:               id long
 *     3.5 and later:     version long, id long, address: length int, text `host:port`
 *
 * Version -65536 has one address. -65535 has all of them, with `|` in between; servers before 3.6 don't know it.
 */
const ONE_ADDRESS = -65536n;
const ALL_ADDRESSES = -65535n;
const ADDRESS_BYTES_MAX = 2048;

export interface ElectionGreeting {
  readonly id: bigint;
  /** The sender's election port, if the greeting includes it. */
  readonly port: number | undefined;
}

/** A roll call greets with this number plus 32 random bits: no member has one, and no server calls a larger number back. */
export const CALLER_MIN = 2 ** 52;

export const announcesRollCall = ({ id }: ElectionGreeting): boolean => id >= CALLER_MIN && id < CALLER_MIN + 2 ** 32;

export function writeGreeting(self: ServerId, addresses: readonly Address[], { all }: { all: boolean }): Uint8Array {
  const writer = new JuteWriter(64);
  writer.writeLong(all ? ALL_ADDRESSES : ONE_ADDRESS);
  writer.writeLongFromNumber(self);
  writer.writeString((all ? addresses : addresses.slice(0, 1)).map(textOf).join('|'));
  return writer.take();
}

/**
 * Reads the greeting from the received bytes.
 * @returns undefined while it is incomplete
 * @throws MarshallingError
 */
export function readGreeting(frames: FrameReader): ElectionGreeting | undefined {
  if (startsTlsHandshake(frames.peek(2))) throw new MarshallingError('the peer speaks TLS, here sslQuorum is off');
  const first = frames.peek(8)?.readBigInt64BE();
  if (first === undefined) return undefined;
  if (first >= 0n) {
    frames.skip(8);
    return { id: first, port: undefined };
  }
  if (first !== ONE_ADDRESS && first !== ALL_ADDRESSES) {
    throw new MarshallingError(`an election protocol of version ${first}`);
  }
  const addressBytes = frames.peek(20)?.readInt32BE(16);
  if (addressBytes === undefined) return undefined;
  if (addressBytes < 1 || addressBytes > ADDRESS_BYTES_MAX) throw new MarshallingError('an invalid address length');
  const whole = frames.peek(20 + addressBytes);
  if (whole === undefined) return undefined;
  const reader = new JuteReader(whole.subarray(8));
  const id = reader.readLong();
  const port = /:(\d{1,5})(?:\||$)/.exec(reader.readString() ?? '')?.[1];
  frames.skip(20 + addressBytes);
  return { id, port: port === undefined ? undefined : Number(port) };
}
