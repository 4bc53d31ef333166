import { isAnyAddress, NO_CLIENT_PORT } from '../config/config.ts';
import type { Address, Closeable, ListenHandler, Network, RunLog } from '../ports.ts';

/** A client port that a reconfiguration can move. */
export class MovablePort {
  /** For the log. */
  readonly #name: string;
  /** Where it should listen. */
  wanted: Address;
  /** Where it listens. */
  bound: Address | undefined;
  #listener: Closeable | undefined;
  /** Undefined unless it is open. */
  #opened: { readonly network: Network; readonly handler: ListenHandler } | undefined;

  constructor(name: string, wanted: Address) {
    this.#name = name;
    this.wanted = wanted;
  }

  open(network: Network, given: ListenHandler): void {
    const onListening = (bound: Address): void => {
      this.bound = bound;
      given.onListening(bound);
    };
    this.#opened = { network, handler: { ...given, onListening } };
    if (this.wanted.port !== NO_CLIENT_PORT) this.#listener = network.listen(this.wanted, this.#opened.handler);
  }

  close(): void {
    this.#opened = undefined;
    this.#listener?.close();
  }

  /** Frees the address, ahead of a move. */
  release(): void {
    this.#listener?.close();
    this.#listener = undefined;
  }

  /** Its connections stay. If the new address can't be opened, it returns to the old one. */
  moveTo(address: Address, runLog: RunLog): void {
    const before = this.wanted;
    const isSameHost = address.host === before.host || (isAnyAddress(address.host) && isAnyAddress(before.host));
    if (isSameHost && address.port === before.port) return;
    this.wanted = address;
    if (address.port === NO_CLIENT_PORT) {
      if (this.bound !== undefined) runLog.info(`${this.#name} is closed`);
      this.bound = undefined;
      return this.release();
    }
    this.#listenAtFirst(this.bound === undefined ? [address] : [address, this.bound], runLog);
  }

  #listenAtFirst([address, ...others]: readonly Address[], runLog: RunLog): void {
    if (this.#opened === undefined || address === undefined) return;
    const { network, handler } = this.#opened;
    this.#listener?.close();
    this.#listener = network.listen(address, {
      ...handler,
      onListening: (bound) => {
        runLog.info(`${this.#name} is now ${bound.host}:${bound.port}`);
        handler.onListening(bound);
      },
      onFailure: (error) => {
        const advice = 'free it and restart this server, or choose another with reconfig';
        runLog.error(`${this.#name} ${address.host}:${address.port} can't be opened: ${error.message}; ${advice}`);
        this.#listenAtFirst(others, runLog);
      },
    });
  }
}
