import type { ServerMetrics } from '../admin/metrics.ts';
import type { RateLimitedLog } from '../connection/rate-limited-log.ts';
import type { Address, Millis, Stream, TlsAcceptor } from '../ports.ts';
import { type Refusal, refusalOf, type TlsPolicy } from './admission.ts';

export interface TlsGateOptions {
  readonly refusals: RateLimitedLog;
  readonly metrics: ServerMetrics;
  readonly now: () => Millis;
  /** Concurrent handshakes, in total and from one address; 0 for no limit. */
  readonly handshakesMax: number;
  readonly handshakesPerHostMax: number;
}

/** Guards the ports of one kind: it limits concurrent handshakes, admits peers, and logs and counts refusals. */
export class TlsGate implements Pick<TlsAcceptor, 'onHandshake'> {
  readonly #name: string;
  readonly #options: TlsGateOptions;
  readonly #handshakesByHost = new Map<string, number>();
  #handshakes = 0;

  /** @param name the kind of connection, for the log */
  constructor(name: string, options: TlsGateOptions) {
    this.#name = name;
    this.#options = options;
  }

  onHandshake(remote: Address): ((failure?: string) => void) | undefined {
    const { metrics, handshakesMax, handshakesPerHostMax } = this.#options;
    const fromHost = this.#handshakesByHost.get(remote.host) ?? 0;
    if (isReached(handshakesMax, this.#handshakes) || isReached(handshakesPerHostMax, fromHost)) {
      metrics.counters.tls_handshake_exceeded++;
      const reason = `too many TLS handshakes: ${this.#handshakes} are unfinished, ${fromHost} of them from ${remote.host}`;
      this.#log(remote, { kind: 'handshakes', reason });
      return undefined;
    }
    this.#count(remote, 1);
    return (failure) => {
      this.#count(remote, -1);
      if (failure === undefined) return;
      metrics.counters.unsuccessful_handshake++;
      metrics.security.auth_failed_count++;
      this.#log(remote, { kind: 'handshake', reason: `TLS handshake with ${remote.host} failed: ${failure}` });
    };
  }

  admits(stream: Pick<Stream, 'remote' | 'tls'>, policy: TlsPolicy): boolean {
    return this.check(stream, policy) === undefined;
  }

  /** @returns the refusal, which it has logged and counted; undefined if the peer is admitted */
  check(stream: Pick<Stream, 'remote' | 'tls'>, policy: TlsPolicy): Refusal | undefined {
    const refusal = refusalOf(stream, policy);
    if (refusal === undefined) return undefined;
    this.#options.metrics.security.auth_failed_count++;
    this.#log(stream.remote, refusal);
    return refusal;
  }

  #count({ host }: Address, change: number): void {
    const count = (this.#handshakesByHost.get(host) ?? 0) + change;
    if (count === 0) this.#handshakesByHost.delete(host);
    else this.#handshakesByHost.set(host, count);
    this.#handshakes += change;
    this.#options.metrics.security.outstanding_tls_handshake += change;
  }

  #log({ host, port }: Address, { kind, reason }: Refusal): void {
    const { refusals, now } = this.#options;
    refusals.refused(`${this.#name}.${kind}`, `${this.#name} connection refused: ${reason}`, now(), {
      client: `/${host}:${port}`,
    });
  }
}

const isReached = (limit: number, count: number): boolean => limit > 0 && count >= limit;
