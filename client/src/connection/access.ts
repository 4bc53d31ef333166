/** How a second client reaches what a first one reaches, and no more. The mounted console has such a client. */

import type { SaslCredentials } from 'zookeeper-protocol-ts/internal';
import type { Transport } from '../session/ports.ts';
import type { Renewable } from '../transport/asking-transport.ts';
import type { Authorization } from './credentials.ts';

export interface Access {
  /** The servers of this moment. Its chroot ends with the first client's namespace. */
  readonly connectString: string;
  /** It includes TLS. */
  readonly transport: Transport;
  readonly sasl: Renewable<SaslCredentials> | undefined;
  /** The identities of this moment, also those of `addAuth`. */
  authorization(): Promise<readonly Authorization[]>;
  readonly frameBytesMax: number | undefined;
}
