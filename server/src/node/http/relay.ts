/** Connects HTTP handlers to the client ports. A socket would lend every visitor the server's own address. */
import { isAnyAddress } from '../../config/config.ts';
import type { Address, ListenHandler, Stream, StreamHandler, TlsReport } from '../../ports.ts';
import { setImmediate } from '../time/real-timers.ts';
import type { RelayedConnection, RelayHandler } from './http-handler.ts';

export interface ClientPort {
  readonly bound: Address;
  readonly handler: ListenHandler;
  readonly needsTls: boolean;
}

export const isLoopback = ({ host }: Address): boolean => /^((::ffff:)?127\.|::1$)/.test(host);

/** Connects to the first port that the visitor could reach: `remote` is its address, and `localHost` the one it dialled. */
export function relay(
  ports: readonly ClientPort[],
  { remote, localHost }: { readonly remote: Address; readonly localHost: string },
  client: RelayHandler,
): RelayedConnection {
  const port = ports.find(({ bound }) => isLoopback(remote) || isAnyAddress(bound.host) || bound.host === localHost);
  const stream = new RelayedStream(remote, port?.needsTls ? { certificate: undefined } : undefined, client);
  setImmediate(() => stream.open(port));
  return stream.clientEnd;
}

/** Both sides reuse their buffers, so the bytes are copied. They arrive in a later turn, as from a socket. */
class RelayedStream implements Stream {
  readonly remote: Address;
  readonly tls: TlsReport | undefined;
  queuedBytes = 0;
  #client: RelayHandler | undefined;
  #server: StreamHandler | undefined;
  readonly #toClient: Buffer[] = [];
  readonly #toServer: Buffer[] = [];
  #isPaused = false;
  #isScheduled = false;
  #hasEnded = false;

  readonly clientEnd: RelayedConnection = {
    write: (bytes) => {
      this.#toServer.push(Buffer.from(bytes));
      this.#schedule();
    },
    close: () => {
      this.#client = undefined;
      this.close();
    },
  };

  constructor(remote: Address, tls: TlsReport | undefined, client: RelayHandler) {
    this.remote = remote;
    this.tls = tls;
    this.#client = client;
  }

  open(port: ClientPort | undefined): void {
    if (this.#hasEnded) return;
    if (port === undefined) return this.#end(new Error(`no client port is open to ${this.remote.host}`));
    this.#server = port.handler.onStream(this);
    if (this.#server !== undefined) return this.#client?.onOpen();
    const settings = port.needsTls ? 'ssl.clientAuth and maxClientCnxns' : 'maxClientCnxns';
    this.#end(new Error(`the server refuses a client from ${this.remote.host}: see ${settings}`));
  }

  write(bytes: Uint8Array): void {
    if (this.#hasEnded) return;
    this.#toClient.push(Buffer.from(bytes));
    this.queuedBytes += bytes.length;
    this.#schedule();
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#schedule();
  }

  close(): void {
    this.#hasEnded = true;
    this.#schedule();
  }

  destroy(): void {
    this.#toClient.length = 0;
    this.close();
  }

  #schedule(): void {
    if (!this.#isScheduled) setImmediate(() => this.#deliver());
    this.#isScheduled = true;
  }

  #deliver(): void {
    this.#isScheduled = false;
    const written = this.#toClient.splice(0);
    this.queuedBytes = 0;
    for (const bytes of written) this.#client?.onBytes(bytes);
    if (this.#hasEnded) return this.#end(undefined);
    if (written.length > 0) this.#server?.onDrain();
    if (this.#isPaused || this.#hasEnded || this.#toServer.length === 0) return;
    this.#server?.onBytes(Buffer.concat(this.#toServer.splice(0)));
  }

  #end(error: Error | undefined): void {
    const handlers = [this.#server, this.#client];
    this.#hasEnded = true;
    this.#server = undefined;
    this.#client = undefined;
    for (const handler of handlers) handler?.onClose(error);
  }
}
