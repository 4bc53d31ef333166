import type { ServerId } from 'zookeeper-protocol-ts';
import { type Address, log, type Millis, type RunLog, textOf } from '../ports.ts';

/** Grace period for a lost connection. During an election, servers routinely replace each other's connections. */
const RETURN_MS = 1000;

/** Logs which servers are unreachable and why, and when they return. It logs one line per change, not per attempt. */
export class Reachability {
  readonly #runLog: RunLog;
  /** The last logged problem of each unreachable server. */
  readonly #problems = new Map<ServerId, string>();
  /** Disconnected servers that are still within the grace period. */
  readonly #lost = new Map<ServerId, { readonly since: Millis; readonly report: () => void }>();

  constructor(runLog: RunLog) {
    this.#runLog = runLog;
  }

  nextDeadline(): Millis {
    if (this.#lost.size === 0) return Number.POSITIVE_INFINITY;
    return [...this.#lost.values()].map(({ since }) => since + RETURN_MS).reduce((a, b) => Math.min(a, b));
  }

  wake(now: Millis): void {
    for (const { since, report } of [...this.#lost.values()]) if (now >= since + RETURN_MS) report();
  }

  /** Records a lost connection. {@link nextDeadline} may have changed. */
  onLost(server: ServerId, addresses: readonly Address[], reason: string, now: Millis): void {
    this.#lost.set(server, { since: now, report: () => this.onFailure(server, addresses, reason) });
  }

  /** @param addresses the server's configured addresses */
  onFailure(server: ServerId, addresses: readonly Address[], reason: string): void {
    const problem = `server ${server} can't be reached at ${addresses.map(textOf).join(', ')}: ${reason}`;
    this.#lost.delete(server);
    if (this.#problems.get(server) === problem) return;
    this.#problems.set(server, problem);
    log(this.#runLog, 'warn', problem, { server });
  }

  onReached(server: ServerId): void {
    this.#lost.delete(server);
    if (this.#problems.delete(server)) log(this.#runLog, 'info', `server ${server} can be reached again`, { server });
  }
}
