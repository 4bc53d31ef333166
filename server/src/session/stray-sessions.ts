import type { SessionId } from 'zookeeper-protocol-ts';
import type { Millis } from '../ports.ts';

/** How long a client gets to find its own server. Clients pause for up to a second between two servers. */
const SEARCH_MS = 2000;

/**
 * Sessions that are unknown here, and may be local to another server. An election disconnects all clients, and each
 * tries the next server of its list. The answer "expired" would end a session that its own server still has. So for one
 * session timeout after an election, this server only disconnects such a client at first.
 */
export class StraySessions {
  readonly #electedAt: Millis;
  readonly #countMax: number;
  readonly #firstSeenAt = new Map<SessionId, Millis>();

  constructor({ electedAt, countMax }: { readonly electedAt: Millis; readonly countMax: number }) {
    this.#electedAt = electedAt;
    this.#countMax = countMax;
  }

  /** Records a connect request. @returns whether the client should try its other servers first */
  shouldSearch(id: SessionId, timeoutMs: Millis, now: Millis): boolean {
    if (now >= this.#electedAt + timeoutMs) return false;
    const firstSeenAt = this.#firstSeenAt.get(id);
    if (firstSeenAt !== undefined) return now < firstSeenAt + SEARCH_MS;
    if (this.#firstSeenAt.size >= this.#countMax) return false;
    this.#firstSeenAt.set(id, now);
    return true;
  }
}
