import type { Id } from 'zookeeper-protocol-ts';
import { isAnyAddress, NO_CLIENT_PORT, type ServerConfig } from '../config/config.ts';
import type { Address, Closeable, ListenHandler, Network, RunLog, Stream } from '../ports.ts';
import { TlsGate, type TlsGateOptions } from './tls-gate.ts';

type Reporting = Pick<TlsGateOptions, 'refusals' | 'metrics' | 'now'>;

/** `clientPort` and `secureClientPort`. Each accepts plain text, TLS or both, and passes on only admitted streams. */
export class ClientPorts {
  readonly #config: ServerConfig;
  readonly #reporting: Reporting;
  readonly #gate: TlsGate;
  /** Where `clientPort` should listen. A reconfiguration can change it. */
  #wanted: Address;
  #listener: Closeable | undefined;
  /** Undefined unless the ports are open. */
  #opened: { readonly network: Network; readonly handler: ListenHandler } | undefined;
  /** Where `clientPort` listens. */
  address: Address | undefined;
  /** Where `secureClientPort` listens. */
  secureAddress: Address | undefined;

  constructor(config: ServerConfig, reporting: Reporting) {
    this.#config = config;
    this.#wanted = { host: config.clientPortAddress, port: config.clientPort };
    this.#reporting = reporting;
    this.#gate = new TlsGate('client', {
      ...reporting,
      handshakesMax: config.tlsHandshakesMax || config.maxCnxns,
      handshakesPerHostMax: config.maxClientCnxns,
    });
  }

  get isEmpty(): boolean {
    return this.#wanted.port === NO_CLIENT_PORT && this.#config.secureClientPort === undefined;
  }

  /** Calls `onListening` once all ports are open, with the address of `clientPort` if there is one. */
  open(network: Network, handler: ListenHandler): Closeable {
    const { clientPortAddress, secureClientPort, secureClientPortAddress, clientPortUnification } = this.#config;
    const hasClientPort = this.#wanted.port !== NO_CLIENT_PORT;
    const hasSecurePort = secureClientPort !== undefined;
    let opening = Number(hasClientPort) + Number(hasSecurePort);
    const handlerOf = (which: 'address' | 'secureAddress', accepts: Accepts): ListenHandler => ({
      tls:
        accepts === 'plain'
          ? undefined
          : { context: 'client', onHandshake: (remote) => this.#gate.onHandshake(remote) },
      onListening: (bound) => {
        this[which] = bound;
        if (--opening === 0) handler.onListening(this.address ?? bound);
      },
      onFailure: (error) => handler.onFailure(error),
      onStream: (stream) => (this.#admits(stream, accepts) ? handler.onStream(stream) : undefined),
    });
    let secureListener: Closeable | undefined;
    const accepts = this.#config.tls === undefined || hasSecurePort ? 'plain' : 'tls';
    this.#opened = { network, handler: handlerOf('address', clientPortUnification ? 'both' : accepts) };
    if (hasClientPort) this.#listener = network.listen(this.#wanted, this.#opened.handler);
    if (hasSecurePort) {
      const address = { host: secureClientPortAddress ?? clientPortAddress, port: secureClientPort };
      secureListener = network.listen(address, handlerOf('secureAddress', 'tls'));
    }
    return {
      close: () => {
        this.#opened = undefined;
        this.#listener?.close();
        secureListener?.close();
      },
    };
  }

  /** Moves `clientPort`. Its connections stay. If the new address can't be opened, it returns to the old one. */
  moveTo(address: Address, runLog: RunLog): void {
    const before = this.#wanted;
    const isSameHost = address.host === before.host || (isAnyAddress(address.host) && isAnyAddress(before.host));
    if (isSameHost && address.port === before.port) return;
    this.#wanted = address;
    this.#listenAtFirst(this.address === undefined ? [address] : [address, this.address], runLog);
  }

  #listenAtFirst([address, ...others]: readonly Address[], runLog: RunLog): void {
    if (this.#opened === undefined || address === undefined) return;
    const { network, handler } = this.#opened;
    this.#listener?.close();
    this.#listener = network.listen(address, {
      ...handler,
      onListening: (bound) => {
        runLog.info(`the client port is now ${bound.host}:${bound.port}`);
        handler.onListening(bound);
      },
      onFailure: (error) => {
        const advice = 'free it and restart this server, or choose another with reconfig';
        runLog.error(`the client port ${address.host}:${address.port} can't be opened: ${error.message}; ${advice}`);
        this.#listenAtFirst(others, runLog);
      },
    });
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
