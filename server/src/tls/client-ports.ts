import type { Id } from 'zookeeper-protocol-ts';
import { NO_CLIENT_PORT, type ServerConfig } from '../config/config.ts';
import type { Address, Closeable, ListenHandler, Network, RunLog, Stream } from '../ports.ts';
import { MovablePort } from './movable-port.ts';
import { TlsGate, type TlsGateOptions } from './tls-gate.ts';

type Reporting = Pick<TlsGateOptions, 'refusals' | 'metrics' | 'now'>;

/** `clientPort` and `secureClientPort`. Each accepts plain text, TLS or both, and passes on only admitted streams. */
export class ClientPorts {
  readonly #config: ServerConfig;
  readonly #reporting: Reporting;
  readonly #gate: TlsGate;
  readonly #plain: MovablePort;
  readonly #secure: MovablePort | undefined;

  constructor(config: ServerConfig, reporting: Reporting) {
    const { clientPort, clientPortAddress, secureClientPort, secureClientPortAddress = clientPortAddress } = config;
    this.#config = config;
    this.#plain = new MovablePort('the client port', { host: clientPortAddress, port: clientPort });
    if (secureClientPort !== undefined)
      this.#secure = new MovablePort('the TLS port', { host: secureClientPortAddress, port: secureClientPort });
    this.#reporting = reporting;
    this.#gate = new TlsGate('client', {
      ...reporting,
      handshakesMax: config.tlsHandshakesMax || config.maxCnxns,
      handshakesPerHostMax: config.maxClientCnxns,
    });
  }

  /** Where `clientPort` listens. */
  get address(): Address | undefined {
    return this.#plain.bound;
  }

  /** Where `secureClientPort` listens. */
  get secureAddress(): Address | undefined {
    return this.#secure?.bound;
  }

  get isEmpty(): boolean {
    return this.#plain.wanted.port === NO_CLIENT_PORT && this.#secure === undefined;
  }

  /** Calls `onListening` once all ports are open, with the address of `clientPort` if there is one. */
  open(network: Network, handler: ListenHandler): Closeable {
    const hasSecurePort = this.#secure !== undefined;
    let opening = Number(this.#plain.wanted.port !== NO_CLIENT_PORT) + Number(hasSecurePort);
    const handlerOf = (accepts: Accepts): ListenHandler => ({
      tls:
        accepts === 'plain'
          ? undefined
          : { context: 'client', onHandshake: (remote) => this.#gate.onHandshake(remote) },
      onListening: (bound) => {
        if (--opening === 0) handler.onListening(this.address ?? bound);
      },
      onFailure: (error) => handler.onFailure(error),
      onStream: (stream) => (this.#admits(stream, accepts) ? handler.onStream(stream) : undefined),
    });
    const accepts = this.#config.tls === undefined || hasSecurePort ? 'plain' : 'tls';
    this.#plain.open(network, handlerOf(this.#config.clientPortUnification ? 'both' : accepts));
    this.#secure?.open(network, handlerOf('tls'));
    return {
      close: () => {
        this.#plain.close();
        this.#secure?.close();
      },
    };
  }

  /** Follows a reconfiguration. Each port keeps what it accepts. */
  moveTo(
    to: { readonly clientAddress: Address; readonly secureClientAddress: Address | undefined },
    runLog: RunLog,
  ): void {
    const { clientAddress, secureClientAddress } = to;
    // One port may take the address of the other.
    const { port } = clientAddress;
    if (port === this.#secure?.wanted.port && port !== secureClientAddress?.port) this.#secure.release();
    this.#plain.moveTo(clientAddress, runLog);
    if (secureClientAddress !== undefined) this.#secure?.moveTo(secureClientAddress, runLog);
  }

  /** What the certificate of an admitted stream proves (Java's `X509AuthenticationProvider`). */
  identitiesOf({ tls }: Stream): Id[] {
    const id = tls?.certificate?.subject;
    if (id === undefined || this.#config.tls?.clientAuth === 'none') return [];
    const x509 = { scheme: 'x509', id };
    // A certificate may have an empty subject. An empty setting must not match it.
    return id !== '' && id === this.#config.x509SuperUser ? [{ scheme: 'super', id }, x509] : [x509];
  }

  /** Why a client that starts a TLS handshake on the plain port is closed. */
  get unexpectedTls(): string {
    const advice =
      this.secureAddress === undefined
        ? 'set secureClientPort or client.portUnification'
        : `the TLS port is ${this.secureAddress.port}`;
    return `TLS on the plain port ${this.address?.port}; ${advice}`;
  }

  #admits(stream: Stream, accepts: Accepts): boolean {
    const { tls: options } = this.#config;
    if (options === undefined) return true;
    if (!this.#gate.admits(stream, { ...WORDING, options, allowsPlainText: accepts !== 'tls' })) return false;
    if (stream.tls === undefined) {
      const isLocal = /^(127\.|::1$)/.test(stream.remote.host);
      this.#reporting.metrics.security[isLocal ? 'non_mtls_local_conn_count' : 'non_mtls_remote_conn_count']++;
    }
    return true;
  }
}

type Accepts = 'plain' | 'tls' | 'both';

const WORDING = {
  demandedBy: 'ssl.clientAuth=need',
  advice: '; health checks can use the AdminServer, or a plain port on the loopback',
};
