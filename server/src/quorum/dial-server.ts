import type { Address, DialHandler, Network } from '../ports.ts';

/** Connects to one of the addresses of a server: each is tried when the one before it has failed. */
export function dialServer(network: Network, addresses: readonly Address[], handler: DialHandler): void {
  const [address, ...others] = addresses;
  if (address === undefined) return handler.onFailure(new Error('it has no address'));
  network.dial(address, {
    onOpened: (stream) => handler.onOpened(stream),
    onFailure: (error) => (others.length === 0 ? handler.onFailure(error) : dialServer(network, others, handler)),
  });
}
