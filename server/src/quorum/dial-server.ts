import { type Address, type DialHandler, type Network, type Stream, textOf } from '../ports.ts';
import type { QuorumAuthentication } from './quorum-authentication.ts';

export interface ServerDialHandler extends DialHandler {
  /** Sends what precedes the authentication. */
  readonly greet?: (stream: Stream) => void;
  /** With it, `onOpened` is called only after a successful exchange. */
  readonly authentication: QuorumAuthentication | undefined;
}

/** Dials all addresses of a server at once, so that a dead network delays nothing. The first connection wins. */
export function dialServer(network: Network, listed: readonly Address[], handler: ServerDialHandler): void {
  // During a reconfiguration, both lists may name the same address.
  const addresses = [...new Map(listed.map((address) => [textOf(address), address])).values()];
  if (addresses.length === 0) return handler.onFailure(new Error('it has no address'));
  const { greet, authentication } = handler;
  const errors = new Map<number, Error>();
  let isConnected = false;
  for (const [index, address] of addresses.entries()) {
    network.dial(address, {
      onOpened: (stream) => {
        if (isConnected) {
          stream.close();
          return undefined;
        }
        isConnected = true;
        greet?.(stream);
        return authentication === undefined
          ? handler.onOpened(stream)
          : authentication.initiate(stream, address.host, handler);
      },
      onFailure: (error) => {
        errors.set(index, error);
        // Always the first address's error: the log gets a new line whenever the text changes.
        if (errors.size === addresses.length) handler.onFailure(errors.get(0) ?? error);
      },
    });
  }
}
