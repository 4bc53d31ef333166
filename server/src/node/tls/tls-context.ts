import type { X509Certificate } from 'node:crypto';
import { isIP, type Socket } from 'node:net';
import { connect, createServer, type PeerCertificate, type Server, TLSSocket } from 'node:tls';
import { toError } from 'zookeeper-protocol-ts/internal';
import type { ServerTlsOptions } from '../../config/tls-options.ts';
import type { Millis, RunLog, TlsReport } from '../../ports.ts';
import { certificateNames } from '../../tls/certificate-names.ts';
import { clearTimeout, setTimeout } from '../time/real-timers.ts';
import type { Credentials } from './credentials.ts';
import { RenewedCredentials } from './renewed-credentials.ts';
import { secondVerdict, type Usage } from './second-verdict.ts';

export type HandshakeOutcome =
  /** Without `tls`, the peer speaks plain text. */
  | { readonly kind: 'open'; readonly socket: Socket; readonly tls?: TlsReport }
  /** Without `failure`, the peer left before its first byte, as TCP health checks do. */
  | { readonly kind: 'closed'; readonly failure?: string };

type Settle = (outcome: HandshakeOutcome) => void;

export interface TlsContextOptions {
  /** The prefix of the settings in messages, such as `ssl.quorum`. */
  readonly name: string;
  readonly tls: ServerTlsOptions;
  readonly handshakeMsMax: Millis;
  readonly runLog: RunLog;
}

/** The first byte of a TLS handshake. No ZooKeeper or HTTP connection starts with it. */
const HANDSHAKE_RECORD = 0x16;

/** Runs TLS handshakes on open sockets. It reports on the peer's certificate, and leaves the decision to `tls/admission.ts`. */
export class TlsContext {
  readonly credentials: RenewedCredentials;
  readonly #options: TlsContextOptions;
  readonly #servers = new WeakMap<Credentials, Server>();
  /** Inbound handshakes, by the addresses of their connections. */
  readonly #accepting = new Map<string, Settle>();
  readonly #unfinished = new Set<Settle>();
  #isClosed = false;

  private constructor(options: TlsContextOptions, credentials: RenewedCredentials) {
    this.#options = options;
    this.credentials = credentials;
  }

  /** @throws ConfigError */
  static async load(options: TlsContextOptions): Promise<TlsContext> {
    return new TlsContext(options, await RenewedCredentials.load(options.name, options.tls, options.runLog));
  }

  /** Detects TLS by the first byte. Calls `done` once. */
  accept(socket: Socket, done: Settle): void {
    const key = keyOf(socket);
    const { handshakeMsMax, tls } = this.#options;
    const silenceMs = Math.min(tls.handshakeDetectionTimeoutMs ?? handshakeMsMax, handshakeMsMax);
    const silence = setTimeout(() => settle(failed(`it sent nothing for ${silenceMs} ms`)), silenceMs);
    const settle = this.#begin(socket, (outcome) => {
      clearTimeout(silence);
      this.#accepting.delete(key);
      done(outcome);
    });
    socket.once('close', () => settle(this.#accepting.has(key) ? failed(HUNG_UP) : { kind: 'closed' }));
    socket.once('data', (bytes: Buffer) => {
      clearTimeout(silence);
      socket.pause().unshift(bytes);
      if (bytes[0] !== HANDSHAKE_RECORD) return settle({ kind: 'open', socket: socket.resume() });
      this.#accepting.set(key, settle);
      this.#server().emit('connection', socket);
    });
  }

  /** Starts a handshake with the server `host`. Calls `done` once. */
  connect(socket: Socket, host: string, done: Settle): void {
    const { current } = this.credentials;
    const secure = connect({
      socket,
      secureContext: current.secureContext,
      ...(isIP(host) === 0 ? { servername: host.replace(/\.$/, '') } : {}),
      // The report has the verdict on the chain, and the host names.
      rejectUnauthorized: false,
      checkServerIdentity: () => undefined,
    });
    const settle = this.#begin(secure, done);
    const hungUp =
      'the peer closed the connection: has it sslQuorum or portUnification, and does it trust this server?';
    secure.once('error', (error) => settle(failed(this.#explain(error) ?? hungUp)));
    secure.once('close', () => settle(failed(hungUp)));
    secure.once('secureConnect', () => settle(established(secure, current, 'serverAuth')));
  }

  /** Whether this trust store covers the peer of a connection that another context has admitted. */
  trusts(socket: Socket): boolean {
    try {
      const { trusted } = this.credentials.current;
      if (!(socket instanceof TLSSocket)) return false;
      return (
        isListed(socket.getPeerCertificate(), trusted) || secondVerdict(socket, trusted, 'clientAuth') === undefined
      );
    } catch {
      // The peer has sent a certificate or a key that can't be read.
      return false;
    }
  }

  /** Ends unfinished handshakes. Established connections stay. */
  close(): void {
    this.#isClosed = true;
    for (const settle of this.#unfinished) settle({ kind: 'closed' });
  }

  /** Limits the total time: a peer that keeps sending single bytes would outlast an idle timeout. */
  #begin(socket: Socket, done: Settle): Settle {
    const { handshakeMsMax } = this.#options;
    const timer = setTimeout(() => settle(failed(`it did not finish within ${handshakeMsMax} ms`)), handshakeMsMax);
    const settle: Settle = (outcome) => {
      if (!this.#unfinished.delete(settle)) return;
      clearTimeout(timer);
      if (outcome.kind === 'closed') socket.destroy();
      done(outcome);
    };
    this.#unfinished.add(settle);
    socket.on('error', () => socket.destroy());
    if (this.#isClosed) socket.destroy();
    return settle;
  }

  /** It never listens: it only wraps the sockets that it is given. */
  #server(): Server {
    const { current } = this.credentials;
    const ca = current.caWithoutNamesakes;
    const known = this.#servers.get(current);
    if (known !== undefined) return known;
    const requestCert = this.#options.tls.clientAuth !== 'none';
    const server = createServer({ ...current.options, ...(ca && { ca }), requestCert, rejectUnauthorized: false });
    server.on('secureConnection', (secure) => {
      // Node leaves a socket open after an error in the TLS layer.
      secure.on('error', () => secure.destroy());
      const settle = this.#accepting.get(keyOf(secure));
      if (settle === undefined) return void secure.destroy();
      settle(established(secure, current, 'clientAuth'));
    });
    server.on('tlsClientError', (error, secure) => {
      // A failed socket has lost its addresses, but the one below has not. Without it, `close` reports a vaguer cause.
      const below: Socket = Reflect.get(secure, '_parent') ?? secure;
      this.#accepting.get(keyOf(below))?.(failed(this.#explain(error) ?? HUNG_UP));
      secure.destroy();
    });
    this.#servers.set(current, server);
    return server;
  }

  /** @returns undefined if the peer just closed the connection */
  #explain(error: NodeJS.ErrnoException): string | undefined {
    const { name } = this.#options;
    const { options, certificate } = this.credentials.current;
    const { code = '' } = error;
    if (code === 'ECONNRESET' || code === 'EPIPE') return undefined;
    if (/UNSUPPORTED_PROTOCOL|PROTOCOL_VERSION|VERSION_TOO_LOW/.test(code)) {
      const own = [...new Set([options.minVersion, options.maxVersion])];
      const others = (['TLSv1.3', 'TLSv1.2'] as const).filter((protocol) => !own.includes(protocol));
      return `the peer offers only ${[...others, 'obsolete protocols'].join(' or ')}; this server accepts ${own.join(' and ')} (${name}.enabledProtocols)`;
    }
    if (/NO_SHARED_CIPHER|SIGNATURE_ALGORITHM/.test(code)) {
      const keyType = certificate.publicKey.asymmetricKeyType?.toUpperCase();
      return `no cipher suite in common that fits the server's ${keyType} key (${name}.ciphersuites)`;
    }
    const reason = String(Reflect.get(error, 'reason') ?? error.message).trim();
    return /ALERT_.*(CERTIFICATE|UNKNOWN_CA)/.test(code)
      ? `the peer rejected this server's certificate (${reason})`
      : reason;
  }
}

const HUNG_UP = "the peer closed the connection: does it trust this server's certificate?";

const failed = (failure: string): HandshakeOutcome => ({ kind: 'closed', failure });

const keyOf = (socket: Socket): string =>
  [socket.remoteAddress, socket.remotePort, socket.localAddress, socket.localPort].join();

function established(socket: TLSSocket, credentials: Credentials, usage: Usage): HandshakeOutcome {
  try {
    return { kind: 'open', socket, tls: reportOf(socket, credentials, usage) };
  } catch (error) {
    return failed(toError(error).message);
  }
}

function reportOf(socket: TLSSocket, { trusted, caWithoutNamesakes }: Credentials, usage: Usage): TlsReport {
  const peer = socket.getPeerCertificate();
  const { raw, valid_from: validFrom, valid_to: validTo } = peer;
  if (raw === undefined) return { certificate: undefined };
  const isTrusted = socket.authorized || isListed(peer, trusted);
  const verdict = () =>
    caWithoutNamesakes ? secondVerdict(socket, trusted, usage) : String(socket.authorizationError);
  const problem = isTrusted ? undefined : verdict();
  // In Deno, `raw` is a plain Uint8Array.
  return { certificate: { ...certificateNames(Buffer.from(raw)), validFrom, validTo, problem } };
}

/** Java trusts a certificate that is itself in the trust store, whoever issued it. */
const isListed = ({ raw, valid_from, valid_to }: PeerCertificate, trusted: readonly X509Certificate[]): boolean =>
  Date.parse(valid_from) <= Date.now() &&
  Date.now() <= Date.parse(valid_to) &&
  trusted.some((each) => each.raw.equals(raw));
