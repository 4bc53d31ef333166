import type { LookupAddress } from 'node:dns';
import * as net from 'node:net';
import { errorsIn, holdProcess, letGo } from 'zookeeper-protocol-ts/internal';
import { isAnyAddress } from '../config/config.ts';
import type {
  Address,
  Closeable,
  DialHandler,
  ListenHandler,
  Millis,
  Network,
  Stream,
  TlsAcceptor,
  TlsReport,
} from '../ports.ts';
import { addressesOf } from './name-lookup.ts';
import { TcpStream } from './tcp-stream.ts';
import { clearTimeout, setTimeout } from './time/real-timers.ts';
import type { TlsContext } from './tls/tls-context.ts';
import type { TlsContexts } from './tls/tls-contexts.ts';

export interface TcpNetworkOptions {
  /** Connections that the system keeps until they are accepted (`clientPortListenBacklog`). Default, and -1: Node's. */
  readonly backlog?: number;
  /** Whether accepted connections use TCP keepalive (`clientTcpKeepAlive`). Default: false. */
  readonly keepAlive?: boolean;
  /** How long connecting to another server may take (`cnxTimeout`). Default: 5000. */
  readonly dialMsMax?: Millis;
  /** For handlers that ask for TLS. Without it, their streams are plain and report no TLS. */
  readonly tls?: TlsContexts | undefined;
}

interface Listener {
  readonly bound: Address;
  readonly handler: ListenHandler;
}

/**
 * The {@link Network} over TCP. If a name has several addresses, it listens on the first usable one, IPv4 before IPv6
 * as in Java. When dialling, it tries them in order.
 */
export class TcpNetwork implements Network {
  readonly #backlog: number | undefined;
  readonly #keepAlive: boolean;
  readonly #dialMsMax: Millis;
  readonly #tls: TlsContexts | undefined;
  readonly #listeners = new Map<net.Server, Listener>();

  constructor({ backlog, keepAlive = false, dialMsMax = 5000, tls }: TcpNetworkOptions = {}) {
    this.#backlog = backlog === -1 ? undefined : backlog;
    this.#keepAlive = keepAlive;
    this.#dialMsMax = dialMsMax;
    this.#tls = tls;
  }

  /** Undefined unless exactly one listener has this port. */
  listenerOn(port: number | undefined): Listener | undefined {
    const found = [...this.#listeners.values()].filter(({ bound }) => bound.port === port);
    return found.length === 1 ? found[0] : undefined;
  }

  listen(address: Address, handler: ListenHandler): Closeable {
    const server = net.createServer({ allowHalfOpen: false, noDelay: true, keepAlive: this.#keepAlive });
    let state: 'starting' | 'listening' | 'ended' = 'starting';
    const fail = (error: Error): void => {
      // Once the server listens, an error concerns only one failed accept. That client will retry.
      if (state !== 'starting') return;
      state = 'ended';
      handler.onFailure(error);
    };
    server.on('close', () => letGo(server));
    server.on('listening', () => {
      holdProcess(server);
      if (state !== 'starting') return;
      state = 'listening';
      const bound = boundAddress(server, address);
      this.#listeners.set(server, { bound, handler });
      handler.onListening(bound);
    });
    const context = handler.tls && this.#tls?.get(handler.tls.context);
    server.on('connection', (socket) => {
      if (handler.tls === undefined || context === undefined) return void accept(socket, handler);
      acceptTls(socket, context, handler.tls, (opened, { tls }) => {
        if (state === 'ended') opened.destroy();
        else accept(opened, handler, tls);
      });
    });
    const listenOn = (host: string | undefined, otherwise: (error: Error) => void): void => {
      server.removeAllListeners('error').on('error', otherwise);
      const backlog = this.#backlog === undefined ? {} : { backlog: this.#backlog };
      server.listen({ port: address.port, ...(host === undefined ? {} : { host }), ...backlog });
    };
    if (isAnyAddress(address.host)) {
      // Without a host, Node takes all addresses, and those of IPv4 alone on a machine that has no IPv6.
      listenOn(undefined, fail);
    } else {
      addressesOf(address.host).then((addresses) => {
        const [first, ...others] = addresses.map((each) => each.address);
        const next = (error: Error): void => {
          const another = isForeign(error) ? others.shift() : undefined;
          if (state !== 'starting' || another === undefined) fail(error);
          else listenOn(another, next);
        };
        if (state === 'starting') listenOn(first, next);
      }, fail);
    }
    return {
      close: () => {
        if (state === 'ended') return;
        state = 'ended';
        this.#listeners.delete(server);
        server.close();
      },
    };
  }

  dial(address: Address, handler: DialHandler): void {
    const socket = net.connect({
      host: address.host,
      port: address.port,
      noDelay: true,
      keepAlive: true,
      lookup,
      autoSelectFamily: true,
      autoSelectFamilyAttemptTimeout: ATTEMPT_MS_MAX,
    });
    const timer = setTimeout(
      () => socket.destroy(new Error(`no answer within ${this.#dialMsMax} ms`)),
      this.#dialMsMax,
    );
    const onFailure = (error: Error): void => {
      clearTimeout(timer);
      handler.onFailure(oneOf(error));
    };
    const onOpened = (opened: net.Socket, tls?: TlsReport): void => {
      const isThere = accept(opened, { onStream: (stream) => handler.onOpened(stream) }, tls);
      if (!isThere) handler.onFailure(new Error('the other end hung up at once'));
    };
    socket.once('error', onFailure);
    socket.once('connect', () => {
      clearTimeout(timer);
      socket.off('error', onFailure);
      const context = handler.tls && this.#tls?.get(handler.tls);
      if (context === undefined) return onOpened(socket);
      context.connect(socket, address.host, (outcome) => {
        if (outcome.kind === 'open') onOpened(outcome.socket, outcome.tls);
        else handler.onFailure(new Error(`TLS handshake failed: ${outcome.failure ?? 'this server stops'}`));
      });
    });
  }
}

/** How long one address of several is tried before the next one. */
const ATTEMPT_MS_MAX = 1000;

const lookup: net.LookupFunction = (host, { all }, done) => {
  const found = (addresses: readonly LookupAddress[]): void => {
    if (all === true) done(null, [...addresses]);
    else done(null, addresses[0]?.address ?? '', addresses[0]?.family);
  };
  addressesOf(host).then(found, (error: Error) => done(error, ''));
};

/** An address of another machine, or of a family that this one doesn't have. */
const isForeign = (error: Error): boolean =>
  'code' in error && ['EADDRNOTAVAIL', 'EAFNOSUPPORT', 'EINVAL'].includes(String(error.code));

/** Returns the first error if several addresses failed, because the aggregate error has no message. */
const oneOf = (error: Error): Error => errorsIn(error)[0] ?? error;

function boundAddress(server: net.Server, asked: Address): Address {
  const bound = server.address();
  return bound !== null && typeof bound === 'object' ? { host: bound.address, port: bound.port } : asked;
}

/** @returns false if the other end has gone already: then there is no stream */
function accept(socket: net.Socket, handler: Pick<ListenHandler, 'onStream'>, tls?: TlsReport): boolean {
  const remote = remoteOf(socket);
  if (remote === undefined) {
    socket.destroy();
    return false;
  }
  const stream = new TcpStream(socket, remote, tls);
  stream.attach(handler.onStream(stream));
  return true;
}

/** Runs the handshake of a new connection, if the acceptor allows one. Calls `opened` unless the connection ends first. */
export function acceptTls(
  socket: net.Socket,
  context: TlsContext,
  acceptor: Pick<TlsAcceptor, 'onHandshake'>,
  opened: (socket: net.Socket, peer: Pick<Stream, 'remote' | 'tls'>) => void,
): void {
  const remote = remoteOf(socket);
  const ended = remote && acceptor.onHandshake(remote);
  if (remote === undefined || ended === undefined) return void socket.destroy();
  context.accept(socket, (outcome) => {
    if (outcome.kind === 'closed') return ended(outcome.failure);
    ended();
    opened(outcome.socket, { remote, tls: outcome.tls });
  });
}

export const remoteOf = ({ remoteAddress: host, remotePort: port }: net.Socket): Address | undefined =>
  host === undefined || port === undefined ? undefined : { host: withoutMapping(host), port };

/** Converts an IPv4-mapped IPv6 address to plain IPv4. */
export const withoutMapping = (host: string): string =>
  /^::ffff:\d+\./.test(host) ? host.slice('::ffff:'.length) : host;
