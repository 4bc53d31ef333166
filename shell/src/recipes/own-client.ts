/** The client of one command, with the connection settings of `zkcli`. */
import { type ConnectOptions, type CuratorFramework, connect } from 'zookeeper-client-ts';
import { debugLogger } from 'zookeeper-client-ts/internal';
import type { ClientAccess } from '../commands/command.ts';

/** How long a command waits for a server, without `-waitforconnection`. */
const CONNECT_MS = 5000;
/** How long a server may take to confirm the close. After that, the session is left to expire. */
const CLOSE_MS = 2000;
/** Room for the names of a million children. */
const REPLY_BYTES_MAX = 256 * 1024 * 1024;

type Options = ClientAccess['options'];

export const connectMsOf = (options: Options): number => (options.waitsForConnection ? options.timeoutMs : CONNECT_MS);

/** @throws ConnectionLossError if no server accepts it in time; AuthFailedError */
export function openClient(options: Options, more: ConnectOptions): Promise<CuratorFramework> {
  const { connectString, timeoutMs, canBeReadOnly, frameBytesMax, tls, sasl } = options;
  return connect(connectString, {
    ...{ canBeReadOnly, frameBytesMax, tls, sasl },
    sessionTimeoutMs: timeoutMs,
    connectionTimeoutMs: connectMsOf(options),
    replyBytesMax: Math.max(REPLY_BYTES_MAX, frameBytesMax ?? 0),
    // `-server` may name a tunnel, and the members' own addresses may be out of reach.
    ensembleTracker: false,
    // The lines of a long wait or an outage would mix with the output of a command, or with JSON. `DEBUG` shows them.
    logger: debugLogger('zookeeper:zkcli', []),
    ...more,
  });
}

export async function closeClient(client: CuratorFramework): Promise<void> {
  const { zookeeper } = client;
  const late = client.clock.after(CLOSE_MS, () => zookeeper.abandon());
  try {
    // The command has ended, so nothing is left to wait for.
    await client.close({ timeoutMs: 0 });
  } finally {
    late.cancel();
  }
}
