import type { X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import type { ServerConfig } from '../../config/config.ts';
import type { RunLog, TlsContextName } from '../../ports.ts';
import { clearTimeout, setTimeout } from '../time/real-timers.ts';
import type { TlsContext } from './tls-context.ts';

/** `identities` only holds `admin.clientTrustStore`: no port uses it. */
type Purpose = TlsContextName | 'admin' | 'identities' | 'prometheus';

const REFRESH_INTERVAL_MS = 3000;

/** The TLS contexts of one server. A server without TLS has none, and loads no code for them. */
export class TlsContexts {
  readonly #contexts = new Map<Purpose, TlsContext>();
  #timer: NodeJS.Timeout | undefined;
  #isClosed = false;

  /** Reads and checks all stores. @throws ConfigError */
  static async load(config: ServerConfig, runLog: RunLog): Promise<TlsContexts> {
    const contexts = new TlsContexts();
    const { tls: ofAdmin, clientTrustStore: trustStore } = config.admin ?? {};
    const ofIdentities = ofAdmin && trustStore && { ...ofAdmin, ca: undefined, trustStore };
    for (const [purpose, tls, option, setting] of [
      ['client', config.tls, 'tls', 'ssl'],
      ['quorum', config.quorumTls, 'quorumTls', 'ssl.quorum'],
      ['admin', config.admin?.tls, 'admin.tls', 'ssl.quorum'],
      ['identities', ofIdentities, 'admin.clientTrustStore', 'ssl'],
      ['prometheus', config.prometheus?.tls, 'prometheus.tls', 'metricsProvider.ssl'],
    ] as const) {
      if (tls === undefined) continue;
      const { TlsContext } = await import('./tls-context.ts');
      const name = config.initialConfiguration === '' ? option : setting;
      contexts.#contexts.set(
        purpose,
        await TlsContext.load({ name, tls, runLog, handshakeMsMax: config.sessionlessTimeoutMs }),
      );
    }
    return contexts;
  }

  /** The first use starts the periodic refresh, so a start that fails earlier has nothing to close. */
  get(purpose: Purpose): TlsContext {
    const context = this.#contexts.get(purpose);
    if (context === undefined) throw new Error(`no certificates are loaded for ${purpose} connections`);
    if (this.#timer === undefined) this.#scheduleRefresh();
    return context;
  }

  /** Whether the certificate of an HTTPS caller is an x509 identity. Only the clients' trust store can make it one. */
  isOfClient(socket: Socket): boolean {
    return (this.#contexts.get('identities') ?? this.#contexts.get('client'))?.trusts(socket) ?? false;
  }

  /** The certificate that each kind of port shows now. */
  get certificates(): (readonly [Purpose, X509Certificate])[] {
    const ofPorts = [...this.#contexts].filter(([purpose]) => purpose !== 'identities');
    return ofPorts.map(([purpose, { credentials }]) => [purpose, credentials.current.certificate]);
  }

  async refresh(): Promise<void> {
    for (const { credentials } of this.#contexts.values()) await credentials.refresh();
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    for (const context of this.#contexts.values()) context.close();
  }

  #scheduleRefresh(): void {
    if (this.#isClosed) return;
    this.#timer = setTimeout(() => void this.refresh().then(() => this.#scheduleRefresh()), REFRESH_INTERVAL_MS);
    this.#timer.unref();
  }
}
