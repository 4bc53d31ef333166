/**
 * C2: no session expires early. A leader may expire a session only after a full timeout of silence during its own
 * leadership, by its own clock. Time in which the leader was frozen does not count, because it could not read. Only its
 * client or such an expiry closes a session.
 */
import { OpCode, type SessionId, type Txn, toHex } from 'zookeeper-protocol-ts';
import type { Role } from '../../../../server/src/peer/contract.ts';
import type { ObservedServer, Onlooker } from '../ensemble.ts';

/** One period of leadership, with times from the leader's clock. */
interface Reign {
  readonly since: number;
  readonly heard: Map<SessionId, Heard>;
  readonly pauses: { readonly end: number; readonly ms: number }[];
}

/** The last two times of contact with a client. A contact in the same instant as an expiry may have come after it. */
interface Heard {
  readonly at: number;
  readonly before: number | undefined;
}

interface Decision {
  readonly session: SessionId;
  readonly server: string;
  /** How long the session was silent. */
  readonly silentMs: number;
  /** How much of that time the leader was frozen. */
  readonly frozenMs: number;
}

export class ExpiryChecker implements Onlooker {
  readonly #tickMs: number;
  readonly #reigns = new Map<ObservedServer, Reign>();
  readonly #decisions: Decision[] = [];

  /**
   * @param tickMs the tolerance: a leader checks its clock twice per tick, and need not notice a pause of up to one
   *   tick
   */
  constructor({ tickMs }: { readonly tickMs: number }) {
    this.#tickMs = tickMs;
  }

  readonly onRole = (server: ObservedServer, role: Role | undefined): void => {
    if (role === 'leader') this.#reigns.set(server, { since: server.now(), heard: new Map(), pauses: [] });
    else this.#reigns.delete(server);
  };

  readonly onHeard = (server: ObservedServer, session: SessionId): void => {
    const reign = this.#reigns.get(server);
    if (reign === undefined) return;
    const at = server.now();
    const last = reign.heard.get(session);
    if (last?.at !== at) reign.heard.set(session, { at, before: last?.at });
  };

  readonly onThawed = (server: ObservedServer, frozenMs: number): void => {
    this.#reigns.get(server)?.pauses.push({ end: server.now(), ms: frozenMs });
  };

  readonly onExpired = (server: ObservedServer, session: SessionId): void => {
    const reign = this.#reigns.get(server);
    if (reign === undefined) throw new Error(`C2: ${server.name} lets ${toHex(session)} expire, and does not lead`);
    const now = server.now();
    const heard = reign.heard.get(session);
    const last = Math.max((heard?.at === now ? heard.before : heard?.at) ?? 0, reign.since);
    const pauses = reign.pauses.filter(({ end, ms }) => end > last && ms > 2 * this.#tickMs);
    const frozenMs = pauses.reduce((sum, { ms }) => sum + ms, 0);
    this.#decisions.push({ session, server: server.name, silentMs: now - last, frozenMs });
  };

  /** @param txns the history, all of it */
  check(txns: readonly Txn[]): void {
    const timeouts = new Map<SessionId, number>();
    for (const { header, body } of txns)
      if (body.type === OpCode.createSession) timeouts.set(header.sessionId, body.timeoutMs);
    for (const { session, server, silentMs, frozenMs } of this.#decisions) {
      const timeoutMs = timeouts.get(session);
      // The session's creation was never committed.
      if (timeoutMs === undefined) continue;
      if (silentMs >= timeoutMs && silentMs - frozenMs >= timeoutMs - this.#tickMs) continue;
      const silence = `${silentMs} ms of silence, ${frozenMs} of them frozen`;
      throw new Error(`C2: ${server} lets ${toHex(session)} with timeout ${timeoutMs} expire after ${silence}`);
    }
    const decided = new Set(this.#decisions.map(({ session }) => session));
    for (const { header, body } of txns) {
      const isOfServer = body.type === OpCode.closeSession && header.cxid === 0;
      if (isOfServer && !decided.has(header.sessionId))
        throw new Error(
          `C2: ${toHex(header.zxid)} ends session ${toHex(header.sessionId)}, and nobody has decided that`,
        );
    }
  }

  /** How often a session expired. */
  get decisions(): number {
    return this.#decisions.length;
  }
}
