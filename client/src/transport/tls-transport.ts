/** Connections over TLS. Node verifies the server's chain and name before a connection opens, and nothing falls back to plain text. */
import { isIP } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { isFolder } from 'zookeeper-protocol-ts/folder/internal';
import { codeOf, toError } from 'zookeeper-protocol-ts/internal';
import { InvalidArgumentError, TlsError } from '../errors/errors.ts';
import { isPromise } from '../events/event-source.ts';
import type { Connection, ConnectionHandler, Transport } from '../session/ports.ts';
import { askingTransport } from './asking-transport.ts';
import { explainFailure, type Handshake } from './handshake-failure.ts';
import { SocketConnection, simulatedPorts, tcpTransport } from './tcp-transport.ts';
import { type ClientTls, loadTls, type TlsOptions, toConnectionOptions, toCopyable } from './tls-options.ts';

/**
 * The transport that the option `tls` asks for.
 * @throws InvalidArgumentError
 */
export function withTls(transport: Transport, tls: ClientTls | undefined): Transport {
  // Nobody can listen in on a simulated network.
  if (tls === undefined || tls === false || transport === simulatedPorts()?.transport) return transport;
  if (transport.connect !== tcpTransport.connect) {
    throw new InvalidArgumentError('tls', 'it cannot be combined with a custom ports.transport');
  }
  const secure = askingTransport(transport, {
    option: 'tls',
    ask: toAsk(tls),
    connect: (options, { host, port }, handler, name = host) => {
      if (isFolder({ host, port })) throw new Error('a folder has no TLS: leave the option tls out');
      latestOptions.set(secure, options);
      const named = withServerName(options, name);
      const socket = loadTls()
        .connect({ ...named, host, port })
        .setNoDelay();
      return toConnection(socket, handler, { name: named.servername || host, options, stage: 'connecting' });
    },
    toFailure: (cause) => new TlsError(`the TLS options can't be used: ${toError(cause).message}`, { cause }),
  });
  return secure;
}

const latestOptions = new WeakMap<Transport, TlsOptions>();

/** The options of the latest connection of a transport from {@link withTls}, if another thread can use them. */
export function copyableTlsOf(transport: Transport): TlsOptions | undefined {
  const options = latestOptions.get(transport);
  return options && toCopyable(options);
}

/** SNI allows neither an IP address nor a final dot. Without a server name, Node checks `host`. */
export const withServerName = (options: TlsOptions, name: string): TlsOptions =>
  isIP(name) ? options : { servername: name.replace(/\.$/, ''), ...options };

function toAsk(tls: Exclude<ClientTls, false>): () => Promise<TlsOptions> {
  if (typeof tls !== 'function') {
    const options = toConnectionOptions(tls === true ? {} : tls);
    return async () => options;
  }
  const first = tls();
  // A mistake that shows at once is thrown. One that shows later costs an attempt.
  if (isPromise(first)) first.then(undefined, () => undefined);
  else toConnectionOptions(first);
  return async () => toConnectionOptions(await tls());
}

/** Records the certificates while the socket lives: a closed socket has none. */
function toConnection(socket: TLSSocket, handler: ConnectionHandler, handshake: Handshake): Connection {
  socket
    .once('connect', () => {
      handshake.stage = 'handshake';
      handshake.own = socket.getCertificate?.() ?? undefined;
    })
    .prependOnceListener('secure', () => {
      handshake.peer = socket.getPeerCertificate(true) ?? undefined;
    })
    .once('secureConnect', () => {
      handshake.stage = 'secured';
    })
    .once('data', () => {
      handshake.stage = 'answered';
    });
  return new SocketConnection(socket, 'secureConnect', {
    onOpen: () => handler.onOpen(),
    onBytes: (bytes) => handler.onBytes(bytes),
    onClose: (error) => {
      // Deno reports a bad chain only by the error's code.
      const isDistrusted = socket.authorizationError || /^(CERT_|UNABLE_TO_)|SELF_SIGNED/.test(String(codeOf(error)));
      if (handshake.stage === 'handshake' && isDistrusted) handshake.stage = 'distrusted';
      handler.onClose(explainFailure(handshake, error));
    },
  });
}
