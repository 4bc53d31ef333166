/**
 * When a command must end, so that it is gone before its lock can pass on.
 *
 * No server expires the session before the client's lease ends. The lock is in danger when its signal fires, and at
 * the latest when a third of the session timeout is left of the lease: the command gets SIGTERM then. With a sixth
 * left it gets SIGKILL. That sixth is the margin for late timers, and for the time that processes take to die.
 */

import type { CuratorFramework } from 'zookeeper-client-ts';
import { internalsOf } from 'zookeeper-client-ts/internal';
import type { Ownership } from 'zookeeper-recipes-ts';

export class Deadlines {
  readonly #client: CuratorFramework;
  readonly #held: Ownership;
  #killAt = Number.NEGATIVE_INFINITY;
  #danger: string | undefined;

  constructor(client: CuratorFramework, held: Ownership) {
    this.#client = client;
    this.#held = held;
  }

  /** How often to call {@link read}. */
  get intervalMs(): number {
    return Math.min(this.#client.zookeeper.sessionTimeoutMs / 40, 250);
  }

  /** `danger` says why the command must end. Once it is set it stays, and the time of SIGKILL no longer moves away. */
  read(): { readonly danger: string | undefined; readonly killInMs: number } {
    const { sessionId, clock, zookeeper } = this.#client;
    const { proofEnd } = internalsOf(this.#client);
    // A proven lease is older than the latest answer.
    const leaseEnd = Math.min(this.#client.leaseEnd, proofEnd + zookeeper.sessionTimeoutMs / 3);
    const { signal } = this.#held;
    const now = clock.now();
    const reason = signal.aborted ? signal.reason.reason : undefined;
    const isLost =
      sessionId !== this.#held.sessionId || (reason !== undefined && reason !== 'SUSPENDED' && reason !== 'READ_ONLY');
    const killAt = isLost ? now : leaseEnd - zookeeper.sessionTimeoutMs / 6;
    this.#killAt = this.#danger === undefined ? killAt : Math.min(this.#killAt, killAt);
    if (reason === 'NODE_DELETED') this.#danger ??= 'its znode was deleted';
    else if (isLost) this.#danger ??= 'the session has ended';
    else if (reason !== undefined) this.#danger ??= 'the connection is lost';
    else if (now >= leaseEnd - zookeeper.sessionTimeoutMs / 3) this.#danger ??= 'no server has answered in time';
    return { danger: this.#danger, killInMs: this.#killAt - now };
  }
}
