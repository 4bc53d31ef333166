import type { SessionId } from 'zookeeper-protocol-ts';
import { assert } from '../invariant.ts';
import type { Millis } from '../ports.ts';
import { SessionTracker } from './session-tracker.ts';

/**
 * - `local`: only this server knows the session.
 * - `upgrading`: its createSession was submitted, and is not committed yet. Only the leader may expire it now.
 * - `readOnly`: it began in read-only mode, and ends with that mode.
 * - `visiting`: a global session on a read-only server. Its timeout here ends only its connection.
 */
export type LocalSessionKind = 'local' | 'upgrading' | 'readOnly' | 'visiting';

/**
 * The sessions that this server keeps without transactions (Apache ZooKeeper's `UpgradeableSessionTracker`). The table
 * lives as long as the process, so local sessions survive an election.
 *
 * Invariant: a session never becomes local again after its upgrade was submitted. Other servers may have committed the
 * upgrade and expired the session since. Its client must then learn that its ephemerals are gone.
 */
export class LocalSessions {
  readonly #tickMs: Millis;
  readonly #sessions = new Map<SessionId, { readonly kind: LocalSessionKind; readonly timeoutMs: Millis }>();
  #tracker: SessionTracker;
  #roles = 0;

  constructor({ tickTimeMs }: { readonly tickTimeMs: Millis }) {
    this.#tickMs = tickTimeMs;
    this.#tracker = new SessionTracker({ tickMs: tickTimeMs, now: 0 });
  }

  get size(): number {
    return this.#sessions.size;
  }

  /** Counts the sessions that are not global: the metric `local_sessions`. */
  count(): number {
    let count = 0;
    for (const { kind } of this.#sessions.values()) if (kind !== 'visiting') count++;
    return count;
  }

  /** Whether the server has served in an earlier role. */
  get hasChangedRole(): boolean {
    return this.#roles > 1;
  }

  /** The server begins a role. Open local sessions get their whole timeout again, and all others are forgotten. */
  onRoleBegun(now: Millis): void {
    const former = this.#tracker;
    this.#tracker = new SessionTracker({ tickMs: this.#tickMs, now });
    this.#roles++;
    for (const [id, { kind, timeoutMs }] of this.#sessions) {
      if (kind === 'local' && !former.isClosing(id)) this.#tracker.add(id, timeoutMs, now);
      else this.#sessions.delete(id);
    }
  }

  kindOf(id: SessionId): LocalSessionKind | undefined {
    // Each request asks, and most servers have no local sessions.
    return this.#sessions.size === 0 ? undefined : this.#sessions.get(id)?.kind;
  }

  /** Adds a session, or resumes it with a new timeout. */
  add(id: SessionId, kind: Exclude<LocalSessionKind, 'upgrading'>, timeoutMs: Millis, now: Millis): void {
    this.#sessions.set(id, { kind, timeoutMs });
    this.#tracker.add(id, timeoutMs, now);
  }

  /** Restarts the session's timeout. @returns whether the session is in this table */
  touch(id: SessionId, now: Millis): boolean {
    return this.#tracker.touch(id, now) || this.#sessions.has(id);
  }

  /** @returns the timeout for its createSession */
  beginUpgrade(id: SessionId): Millis {
    const session = this.#sessions.get(id);
    assert(session?.kind === 'local', 'SES-1: only a local session is upgraded');
    this.#sessions.set(id, { ...session, kind: 'upgrading' });
    this.#tracker.remove(id);
    return session.timeoutMs;
  }

  setClosing(id: SessionId): void {
    this.#tracker.setClosing(id);
  }

  isClosing(id: SessionId): boolean {
    return this.#tracker.isClosing(id);
  }

  /** @returns whether the session was in this table */
  remove(id: SessionId): boolean {
    this.#tracker.remove(id);
    return this.#sessions.delete(id);
  }

  /** Returns each silent session once. @param lateMs how long the process was stalled */
  expired(now: Millis, lateMs: Millis): SessionId[] {
    this.#tracker.onHeldUp(lateMs, now);
    return this.#tracker.expired(now);
  }

  nextDeadline(): Millis {
    return this.#tracker.nextDeadline();
  }

  /** By deadline, earliest first. */
  deadlines(): [deadline: Millis, sessions: SessionId[]][] {
    return this.#tracker.deadlines();
  }
}
