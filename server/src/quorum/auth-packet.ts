/** `QuorumAuthPacket`: magic long, status int, token buffer. It has no length in front. */
import { type FrameReader, JuteWriter, MarshallingError } from 'zookeeper-protocol-ts';

export const AuthStatus = { inProgress: 0, success: 1, error: -1 } as const;

export interface AuthPacket {
  readonly status: number;
  readonly token: Uint8Array | null;
}

const MAGIC = 0x5f24_3501_3501_edccn;
const HEADER_BYTES = 16;
/** The largest Kerberos tickets, those of Active Directory, have 48 000 bytes. */
export const AUTH_TOKEN_BYTES_MAX = 64 * 1024;

/** Whether the next bytes begin a packet; undefined until four have arrived. No other message begins with these four. */
export function startsWithAuthPacket(frames: FrameReader): boolean | undefined {
  const first = frames.peekInt(0);
  return first === undefined ? undefined : first === Number(MAGIC >> 32n);
}

export function writeAuthPacket({ status, token }: AuthPacket): Uint8Array {
  const writer = new JuteWriter(512);
  writer.writeLong(MAGIC);
  writer.writeInt(status);
  writer.writeBuffer(token);
  return writer.take();
}

/**
 * @returns undefined until the whole packet has arrived
 * @throws MarshallingError
 */
export function readAuthPacket(frames: FrameReader): AuthPacket | undefined {
  const header = frames.peek(HEADER_BYTES);
  if (header === undefined) return undefined;
  if (header.readBigInt64BE() !== MAGIC) throw new MarshallingError('it sent no SASL packet');
  const length = header.readInt32BE(12);
  if (length < -1 || length > AUTH_TOKEN_BYTES_MAX) throw new MarshallingError(`a token of ${length} bytes`);
  const packet = frames.peek(HEADER_BYTES + Math.max(length, 0));
  if (packet === undefined) return undefined;
  frames.skip(packet.length);
  return { status: header.readInt32BE(8), token: length < 0 ? null : packet.subarray(HEADER_BYTES) };
}
