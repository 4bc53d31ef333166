import type { ServerId } from 'zookeeper-protocol-ts';
import { type Address, log, type Millis, type RunLog } from '../ports.ts';

/** Two servers that look for a leader replace each other's connections. So one that has ended is given this time to come back. */
const RETURN_MS = 1000;

/**
 * Tells the operator which servers can't be reached, where and why, and when they are back: a line for each change, however often they are
 * tried.
 */
export class Reachability {
  readonly #runLog: RunLog;
  /** What is wrong with each that can't be reached. */
  readonly #problems = new Map<ServerId, string>();
  /** Those whose connection has ended, and who may come back yet. */
  readonly #lost = new Map<ServerId, { readonly since: Millis; readonly report: () => void }>();

  constructor(runLog: RunLog) {
    this.#runLog = runLog;
  }

  nextDeadline(): Millis {
    return Math.min(...[...this.#lost.values()].map(({ since }) => since + RETURN_MS));
  }

  wake(now: Millis): void {
    for (const { since, report } of [...this.#lost.values()]) if (now >= since + RETURN_MS) report();
  }

  /** Its connection has ended. {@link nextDeadline} may have changed. */
  onLost(server: ServerId, addresses: readonly Address[], reason: string, now: Millis): void {
    this.#lost.set(server, { since: now, report: () => this.onFailure(server, addresses, reason) });
  }

  /** @param addresses as the list of servers has them */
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

/** An IPv6 address in brackets. */
export const textOf = ({ host, port }: Address): string => `${host.includes(':') ? `[${host}]` : host}:${port}`;
