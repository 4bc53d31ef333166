import type { Address, Closeable, DialHandler, ListenHandler, Network, Stream, StreamHandler } from '../ports.ts';

/**
 * The in-memory network between the servers of a testing cluster. It uses no ports and can be partitioned. Like TCP, it
 * silently holds data during a partition and delivers it after healing.
 */
export class PeerWires {
  readonly #soon: (run: () => void) => void;
  readonly #listeners = new Map<string, { readonly server: number; readonly handler: ListenHandler }>();
  readonly #ends = new Set<WireEnd>();
  /** Each server's side of the partition. A server without an entry is isolated. */
  #sides: ReadonlyMap<number, number> | undefined;

  /** @param soon calls a function after the present event */
  constructor(soon: (run: () => void) => void) {
    this.#soon = soon;
  }

  /** Returns the network interface for one server. */
  networkOf(server: number): Network {
    return {
      listen: (address, handler) => this.#listen(server, address, handler),
      dial: (address, handler) => this.#dial(server, address, handler),
    };
  }

  partition(groups: readonly (readonly number[])[]): void {
    this.#sides = new Map(groups.flatMap((group, side) => group.map((server) => [server, side] as const)));
    // The previous partition may have held back data between servers that are on one side now.
    for (const end of this.#ends) this.#soon(() => end.deliver());
  }

  heal(): void {
    this.#sides = undefined;
    for (const end of [...this.#ends]) end.deliver();
  }

  /** Closes all streams of a server, as a crash would. */
  drop(server: number): void {
    for (const end of [...this.#ends]) if (end.server === server) end.destroy();
  }

  isCut(from: number, to: number): boolean {
    const sides = this.#sides;
    if (sides === undefined) return false;
    return sides.get(from) === undefined || sides.get(from) !== sides.get(to);
  }

  soon(run: () => void): void {
    this.#soon(run);
  }

  onEnded(end: WireEnd): void {
    this.#ends.delete(end);
  }

  #listen(server: number, address: Address, handler: ListenHandler): Closeable {
    const key = keyOf(address);
    this.#listeners.set(key, { server, handler });
    this.#soon(() => handler.onListening(address));
    return {
      close: () => {
        if (this.#listeners.get(key)?.handler === handler) this.#listeners.delete(key);
      },
    };
  }

  #dial(from: number, address: Address, handler: DialHandler): void {
    this.#soon(() => {
      const listener = this.#listeners.get(keyOf(address));
      if (listener === undefined || this.isCut(from, listener.server)) {
        handler.onFailure(new Error(`${keyOf(address)} can't be reached`));
        return;
      }
      const here = new WireEnd(this, { server: from, peer: listener.server, remote: address });
      const there = new WireEnd(this, {
        server: listener.server,
        peer: from,
        remote: { host: `server-${from}`, port: 0 },
      });
      here.other = there;
      there.other = here;
      this.#ends.add(here).add(there);
      there.attach(listener.handler.onStream(there));
      here.attach(handler.onOpened(here));
    });
  }
}

const keyOf = ({ host, port }: Address): string => `${host}:${port}`;

type Arrival = { readonly kind: 'bytes'; readonly bytes: Uint8Array } | { readonly kind: 'end' };

/** One end of a stream between two servers. */
class WireEnd implements Stream {
  readonly server: number;
  readonly remote: Address;
  /** Always 0, because written bytes are queued at the receiving end. */
  readonly queuedBytes = 0;
  other: WireEnd | undefined;
  readonly #wires: PeerWires;
  readonly #peer: number;
  #handler: StreamHandler | undefined;
  #arrivals: Arrival[] = [];
  #isPaused = false;
  #isClosed = false;

  constructor(wires: PeerWires, ends: { readonly server: number; readonly peer: number; readonly remote: Address }) {
    this.#wires = wires;
    this.server = ends.server;
    this.#peer = ends.peer;
    this.remote = ends.remote;
  }

  attach(handler: StreamHandler | undefined): void {
    this.#handler = handler;
    if (handler === undefined) this.close();
  }

  write(bytes: Uint8Array): void {
    if (!this.#isClosed) this.other?.arrive({ kind: 'bytes', bytes });
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#wires.soon(() => this.deliver());
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#arrivals = [];
    this.#wires.onEnded(this);
    this.other?.arrive({ kind: 'end' });
    this.#wires.soon(() => this.#handler?.onClose(undefined));
  }

  destroy(): void {
    this.close();
  }

  arrive(arrival: Arrival): void {
    if (this.#isClosed) return;
    this.#arrivals.push(arrival);
    this.#wires.soon(() => this.deliver());
  }

  /** Delivers queued data, unless the stream is paused or partitioned. */
  deliver(): void {
    while (!this.#isClosed && !this.#isPaused && !this.#wires.isCut(this.#peer, this.server)) {
      const next = this.#arrivals.shift();
      if (next === undefined) return;
      if (next.kind === 'bytes') {
        this.#handler?.onBytes(next.bytes);
        continue;
      }
      this.#isClosed = true;
      this.#wires.onEnded(this);
      this.#handler?.onClose(undefined);
    }
  }
}
