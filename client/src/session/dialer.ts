/**
 * Connects to servers by name. A name may have several addresses, such as that of a headless Kubernetes service, and
 * they change. So it is looked up for each attempt, and the attempts go from one address to the next: the first one may
 * belong to a server without a quorum.
 */
import { isError } from 'zookeeper-protocol-ts/internal';
import { hasCode, TlsError } from '../errors/errors.ts';
import { ADVICE_FOR_PATH, isStartOfPath } from './connect-string.ts';
import {
  type Clock,
  type Connection,
  type ConnectionHandler,
  type HostAddress,
  INNERMOST,
  type Transport,
} from './ports.ts';

export interface DialHandler extends ConnectionHandler {
  /**
   * The addresses of the host are known now: see {@link Dialer.addressCount}. Not called if the transport gets the
   * name.
   */
  onLookedUp?(): void;
}

export class Dialer {
  readonly #transport: Transport;
  readonly #random: () => number;
  /** Host → the number of its addresses at the last lookup, and the addresses tried in the current round. */
  readonly #hosts = new Map<string, { count: number; tried: Set<string> }>();

  constructor({ transport, random }: { readonly transport: Transport; readonly random: () => number }) {
    this.#transport = transport;
    this.#random = random;
  }

  /** 1 for a host that was never looked up. */
  addressCount(host: string): number {
    return this.#hosts.get(host)?.count ?? 1;
  }

  /** Whether the next attempt goes to an address that was not tried yet. */
  hasUntried(host: string): boolean {
    const known = this.#hosts.get(host);
    return known !== undefined && known.tried.size < known.count;
  }

  /** A transport that resolves the host only to the address of the last attempt. */
  pinnedTo(host: string, clock: Clock): Transport {
    const address = [...(this.#hosts.get(host)?.tried ?? [])].at(-1);
    if (address === undefined) return this.#transport;
    return {
      connect: (...args) => this.#transport.connect(...args),
      resolve: (_host, done) => clock.soon(() => done([address])),
    };
  }

  /** An address that refuses the connection costs no attempt if the host has another. */
  connect(address: HostAddress, handler: DialHandler): Connection {
    if (this.#transport.resolve === undefined || isNumeric(address.host)) {
      return this.#transport.connect(address, handler);
    }
    return new Dial(this.#transport, address, handler, (addresses) => this.#choose(address.host, addresses));
  }

  /** Returns a source of the untried addresses, in random order. */
  #choose(host: string, addresses: readonly string[]): { take(): string | undefined } {
    const tried = this.#hosts.get(host)?.tried ?? new Set();
    const known = { count: addresses.length, tried: new Set(addresses.filter((each) => tried.has(each))) };
    if (known.tried.size === known.count) known.tried.clear();
    this.#hosts.set(host, known);
    return {
      take: () => {
        const untried = addresses.filter((each) => !known.tried.has(each));
        const address = untried[Math.floor(this.#random() * untried.length)];
        if (address !== undefined) known.tried.add(address);
        return address;
      },
    };
  }
}

/** One attempt: looks the host up, and connects to its addresses until one accepts. */
class Dial implements Connection {
  readonly #transport: Transport;
  readonly #handler: DialHandler;
  readonly #name: string;
  readonly #port: number;
  readonly #failures: Error[] = [];
  #connection: Connection | undefined;
  #isClosed = false;

  constructor(
    transport: Transport,
    { host, port }: HostAddress,
    handler: DialHandler,
    choose: (addresses: readonly string[]) => { take(): string | undefined },
  ) {
    this.#transport = transport;
    this.#handler = handler;
    this.#name = host;
    this.#port = port;
    transport.resolve?.(host, (result) => {
      if (this.#isClosed) return;
      if (isError(result)) return this.#fail(withAdvice(host, result));
      const addresses = choose([...new Set(result)]);
      handler.onLookedUp?.();
      this.#connect(addresses);
    });
  }

  get [INNERMOST](): Connection | undefined {
    return this.#connection?.[INNERMOST] ?? this.#connection;
  }

  get waitsFor(): string | undefined {
    return this.#connection?.waitsFor;
  }

  write(bytes: Uint8Array): void {
    this.#connection?.write(bytes);
  }

  pause(): void {
    this.#connection?.pause?.();
  }

  resume(): void {
    this.#connection?.resume?.();
  }

  close(): void {
    this.#isClosed = true;
    this.#connection?.close();
  }

  #connect(addresses: { take(): string | undefined }): void {
    const host = addresses.take();
    if (host === undefined) return this.#fail(joined(this.#failures));
    let isOpen = false;
    this.#connection = this.#transport.connect(
      { host, port: this.#port },
      {
        onOpen: () => {
          isOpen = true;
          this.#handler.onOpen();
        },
        onBytes: (bytes) => this.#handler.onBytes(bytes),
        onClose: (error) => {
          if (isOpen) return this.#handler.onClose(error);
          this.#failures.push(error ?? new Error(`${host} closed the connection`));
          this.#connect(addresses);
        },
      },
      this.#name,
    );
  }

  #fail(error: Error): void {
    this.#isClosed = true;
    this.#handler.onClose(error);
  }
}

/**
 * The parser accepts such a host, because a program that builds a client with it must still start. The error keeps the
 * fields of its cause, such as `code`.
 */
const withAdvice = (host: string, cause: Error): Error =>
  isStartOfPath(host) ? Object.assign(new Error(`a path names no host: ${ADVICE_FOR_PATH}`, { cause }), cause) : cause;

/** Combines the failures of all addresses into one error. */
function joined(failures: readonly Error[]): Error {
  const [first, ...others] = failures;
  if (first === undefined) return new Error('the name has no address');
  if (others.length === 0) return first;
  // An address where nothing listens, such as ::1 of localhost, must not hide the TLS failure of another.
  const Failure = failures.some((failure) => hasCode(failure, 'TLS_FAILED')) ? TlsError : Error;
  return new Failure([...new Set(failures.map(({ message }) => message))].join('; '), { cause: first });
}

const isNumeric = (host: string): boolean => host.includes(':') || /^\d+(\.\d+){3}$/.test(host);
