/** When a client last had no servers for so long that workers may have given up their sessions. */

import type { CuratorFramework } from 'zookeeper-client-ts';
import { getOrCreate, internalsOf } from 'zookeeper-client-ts/internal';
import { canWrite } from '../../waiting/outage.ts';

/** A silent server is noticed after two thirds of the session timeout, so this much is left of an outage that ends it. */
const SHARE_OF_SESSION = 1 / 3;

const byConnection = new WeakMap<object, Outages>();

export class Outages {
  /** By the monotonic clock. */
  endedAt = Number.NEGATIVE_INFINITY;
  /** By the monotonic clock. It may have missed an outage before that. */
  connectedAt: number;
  /** Present during an outage: from when on it is long. */
  #longAt: number | undefined;

  /** It listens for as long as the client lives: the outage that matters is the one between two workers. */
  private constructor(client: CuratorFramework) {
    const { clock } = client;
    this.connectedAt = clock.now();
    client.on('state', (state) => {
      const now = clock.now();
      if (canWrite(client)) {
        if (now >= (this.#longAt ?? Number.POSITIVE_INFINITY)) this.endedAt = now;
        this.#longAt = undefined;
        this.connectedAt = now;
      } else if (this.#longAt === undefined) {
        // A process that has blocked its event loop learns of the loss only when its session may be over already.
        const wasAwake = state !== 'LOST' && now < client.leaseEnd;
        this.#longAt =
          now + (wasAwake ? SHARE_OF_SESSION * client.zookeeper.sessionTimeoutMs : Number.POSITIVE_INFINITY);
      }
    });
  }

  static of(client: CuratorFramework): Outages {
    return getOrCreate(byConnection, internalsOf(client).watchScope.connection, () => new Outages(client));
  }
}
