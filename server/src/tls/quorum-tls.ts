import type { ServerConfig } from '../config/config.ts';
import { addressesOf, type Ensemble } from '../ensemble.ts';
import type { Address, DialHandler, ListenHandler, Network, PeerListenHandler } from '../ports.ts';
import { refusalOf, type TlsPolicy, WRONG_HOST } from './admission.ts';
import { TlsGate, type TlsGateOptions } from './tls-gate.ts';

/** Far more than the members on one machine open at a time. No total limit: one host could lock out the others. */
const HANDSHAKES_PER_HOST_MAX = 64;

/** The network between servers, as `sslQuorum` and `portUnification` demand. `onStream` sees only admitted streams. */
export function withQuorumTls(
  network: Network,
  { quorumTls: options, sslQuorum = false, portUnification = false }: ServerConfig,
  ensemble: Pick<Ensemble, 'members'>,
  reporting: Pick<TlsGateOptions, 'refusals' | 'metrics' | 'now'>,
): Network {
  if (options === undefined) return network;
  const gate = new TlsGate('server', { ...reporting, handshakesMax: 0, handshakesPerHostMax: HANDSHAKES_PER_HOST_MAX });
  const inbound: TlsPolicy = {
    options,
    demandedBy: 'ssl.quorum.clientAuth=need',
    allowsPlainText: portUnification,
    get memberHosts() {
      return [...ensemble.members].flatMap(addressesOf).map(({ quorumAddress }) => quorumAddress.host);
    },
  };
  const accepting = (handler: PeerListenHandler): ListenHandler => ({
    tls: { context: 'quorum', onHandshake: (remote) => gate.onHandshake(remote) },
    onListening: (bound) => handler.onListening(bound),
    onFailure: (error) => handler.onFailure(error),
    onStream: (stream) => {
      const refusal = gate.check(stream, inbound);
      if (refusal === undefined) return handler.onStream(stream);
      return refusal.kind === WRONG_HOST ? handler.onUnlisted?.(stream) : undefined;
    },
  });
  const dialling = ({ host }: Address, handler: DialHandler): DialHandler => ({
    tls: 'quorum',
    onFailure: (error) => handler.onFailure(error),
    onOpened: (stream) => {
      const refusal = refusalOf(stream, {
        // The settings for the accepting side don't relax this check.
        options: { hostnameVerification: options.hostnameVerification },
        demandedBy: 'sslQuorum',
        allowsPlainText: false,
        memberHosts: [host],
      });
      if (refusal === undefined) return handler.onOpened(stream);
      handler.onFailure(new Error(refusal.reason));
      return undefined;
    },
  });
  return {
    listen: (address, handler) => network.listen(address, accepting(handler)),
    dial: (address, handler) => network.dial(address, sslQuorum ? dialling(address, handler) : handler),
  };
}
