/** How the shell and its commands connect. */

import type { TlsOptions } from 'zookeeper-client-ts';
import type { SaslCredentials } from 'zookeeper-protocol-ts/internal';

export interface ShellOptions {
  readonly connectString: string;
  /** The session timeout to request, and how long `-waitforconnection` waits, ms. */
  readonly timeoutMs: number;
  readonly canBeReadOnly: boolean;
  /** A command is not begun before there is a connection. */
  readonly waitsForConnection: boolean;
  /** The largest request, bytes: the client's default without it. */
  readonly frameBytesMax?: number | undefined;
  readonly tls?: TlsOptions | undefined;
  readonly sasl?: SaslCredentials | undefined;
}
