import type { Address, DialHandler, Network } from '../ports.ts';

/** Tries the addresses of a server in order until one connects. */
export function dialServer(network: Network, addresses: readonly Address[], handler: DialHandler): void {
  const [address, ...others] = addresses;
  if (address === undefined) return handler.onFailure(new Error('it has no address'));
  network.dial(address, {
    onOpened: (stream) => handler.onOpened(stream),
    onFailure: (error) => (others.length === 0 ? handler.onFailure(error) : dialServer(network, others, handler)),
  });
}
