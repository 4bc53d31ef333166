import type { Zxid } from 'zookeeper-protocol-ts';
import type { Millis } from '../ports.ts';

/** Statistics of a learner's stream since it opened or was reset (Apache ZooKeeper's `LearnerHandler`). */
export class LearnerStatistics {
  /** Monotonic time. `reset` keeps it. */
  readonly establishedAt: Millis;
  packetsReceived = 0;
  packetsSent = 0;
  /** Requests that the learner forwarded. */
  requests = 0;
  /** The last zxid sent to the learner; undefined before the first. */
  lastZxid: Zxid | undefined;

  constructor(establishedAt: Millis) {
    this.establishedAt = establishedAt;
  }

  /** @param zxid the zxid in the message, if any */
  onSent(zxid: Zxid | undefined, packets = 1): void {
    this.packetsSent += packets;
    if (zxid !== undefined) this.lastZxid = zxid;
  }

  onReceived({ isRequest }: { readonly isRequest: boolean }, packets = 1): void {
    this.packetsReceived += packets;
    if (isRequest) this.requests += packets;
  }

  reset(): void {
    this.packetsReceived = 0;
    this.packetsSent = 0;
    this.requests = 0;
    this.lastZxid = undefined;
  }
}
