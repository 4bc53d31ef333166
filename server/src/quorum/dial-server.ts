import type { Address, DialHandler, Network, Stream } from '../ports.ts';
import type { QuorumAuthentication } from './quorum-authentication.ts';

export interface ServerDialHandler extends DialHandler {
  /** Sends what precedes the authentication. */
  readonly greet?: (stream: Stream) => void;
  /** With it, `onOpened` is called only after a successful exchange. */
  readonly authentication: QuorumAuthentication | undefined;
}

/** Tries the addresses of a server in order until one connects. */
export function dialServer(network: Network, addresses: readonly Address[], handler: ServerDialHandler): void {
  const [address, ...others] = addresses;
  if (address === undefined) return handler.onFailure(new Error('it has no address'));
  network.dial(address, {
    onOpened: (stream) => {
      const { greet, authentication } = handler;
      greet?.(stream);
      return authentication === undefined
        ? handler.onOpened(stream)
        : authentication.initiate(stream, address.host, handler);
    },
    onFailure: (error) => (others.length === 0 ? handler.onFailure(error) : dialServer(network, others, handler)),
  });
}
