import { type ErrorCode, JuteWriter, OpCode, operations } from 'zookeeper-protocol-ts';
import type { Address, Clock, ListenHandler, Millis, Network, Stream, StreamHandler } from '../ports.ts';
import type { Effect, Faults } from './faults.ts';

/** The network of a testing server on which requests of clients, or their answers, meet faults. */
export const withFaults = (network: Network, faults: Faults, newClock: () => Clock): Network => ({
  listen: (address, handler) => network.listen(address, faultyListener(handler, faults, newClock)),
  dial: (address, handler) => network.dial(address, handler),
});

const faultyListener = (handler: ListenHandler, faults: Faults, newClock: () => Clock): ListenHandler => ({
  onListening: (bound) => handler.onListening(bound),
  onFailure: (error) => handler.onFailure(error),
  onStream: (stream) => {
    const faulty = new FaultyStream(stream, faults, newClock());
    return faulty.attach(handler.onStream(faulty));
  },
});

type Departure = { readonly at: Millis; readonly bytes: Uint8Array | 'end' };

/**
 * Stands between a client and the server's handler of its stream. As long as there are no faults it only counts frames; with some it looks
 * at each whole request. A request that is to be refused becomes a harmless one, so that its answer comes in its turn, and is then replaced.
 */
class FaultyStream implements Stream, StreamHandler {
  readonly #stream: Stream;
  readonly #faults: Faults;
  readonly #clock: Clock;
  #handler: StreamHandler | undefined;
  /** What has arrived of a request, until the rest of it is there. */
  #received: Buffer = Buffer.alloc(0);
  /** So many bytes of the present frame are still to be handed over as they come; the first one asks for a session. */
  #passing = 0;
  #isOpening = true;
  /** What becomes of the answers to come, by the xids of their requests. */
  readonly #effects = new Map<number, Effect>();
  /** Answers that are late, and what waits behind them. */
  #departures: Departure[] = [];

  constructor(stream: Stream, faults: Faults, clock: Clock) {
    this.#clock = clock;
    this.#stream = stream;
    this.#faults = faults;
  }

  attach(handler: StreamHandler | undefined): StreamHandler | undefined {
    this.#handler = handler;
    return handler && this;
  }

  get remote(): Address {
    return this.#stream.remote;
  }

  get queuedBytes(): number {
    return this.#stream.queuedBytes;
  }

  pause(): void {
    this.#stream.pause();
  }

  resume(): void {
    this.#stream.resume();
  }

  onDrain(): void {
    this.#handler?.onDrain();
  }

  onClose(error: Error | undefined): void {
    this.#clock.setAlarm(Number.POSITIVE_INFINITY, () => undefined);
    this.#handler?.onClose(error);
  }

  // --- requests -------------------------------------------------------------------------------------------------------

  onBytes(bytes: Uint8Array): void {
    this.#received = this.#received.length === 0 ? viewOf(bytes) : Buffer.concat([this.#received, bytes]);
    const ready: Buffer[] = [];
    for (let next = this.#next(); next !== undefined; next = this.#next()) ready.push(next);
    if (ready.length > 0) this.#handler?.onBytes(Buffer.concat(ready));
  }

  /** What the server may have next. */
  #next(): Buffer | undefined {
    if (this.#passing > 0) {
      const passed = this.#take(this.#passing);
      this.#passing -= passed.length;
      return passed.length === 0 ? undefined : passed;
    }
    if (this.#received.length < LENGTH_BYTES) return undefined;
    const length = this.#received.readInt32BE();
    // No request of a client: a four-letter word, or what the server must refuse.
    if (length < 0 || length > REQUEST_BYTES_MAX) this.#passing = Number.POSITIVE_INFINITY;
    else if (this.#isOpening || this.#faults.isEmpty) this.#passing = LENGTH_BYTES + length;
    this.#isOpening = false;
    if (this.#passing > 0) return this.#next();
    if (this.#received.length < LENGTH_BYTES + length) return undefined;
    return this.#meetFaults(this.#take(LENGTH_BYTES + length));
  }

  #take(count: number): Buffer {
    const taken = this.#received.subarray(0, count);
    this.#received = this.#received.subarray(taken.length);
    return taken;
  }

  #meetFaults(frame: Buffer): Buffer {
    if (frame.length < REQUEST_HEADER_END) return frame;
    const xid = frame.readInt32BE(LENGTH_BYTES);
    const effect = this.#faults.meet(frame.readInt32BE(LENGTH_BYTES + 4), frame.subarray(REQUEST_HEADER_END));
    if (effect === undefined) return frame;
    this.#effects.set(xid, effect);
    return effect.kind === 'refused' ? harmless(xid) : frame;
  }

  // --- answers --------------------------------------------------------------------------------------------------------

  /** The server writes whole frames. */
  write(bytes: Uint8Array): void {
    if (this.#effects.size === 0) return this.#depart(bytes, 0);
    const answers = viewOf(bytes);
    for (let start = 0; start < answers.length; ) {
      const end = start + LENGTH_BYTES + answers.readInt32BE(start);
      const answer = answers.subarray(start, end);
      start = end;
      const xid = answer.readInt32BE(LENGTH_BYTES);
      const effect = this.#effects.get(xid);
      this.#effects.delete(xid);
      if (effect?.kind === 'lost') return this.close();
      if (effect?.kind === 'refused') this.#depart(refusal(answer, effect.code), 0);
      else this.#depart(answer, effect?.ms ?? 0);
    }
  }

  close(): void {
    this.#depart('end', 0);
  }

  destroy(): void {
    this.#departures = [];
    this.#stream.destroy();
  }

  #depart(bytes: Uint8Array | 'end', lateMs: Millis): void {
    if (lateMs === 0 && this.#departures.length === 0) return this.#send(bytes);
    const at = Math.max(this.#clock.now() + lateMs, this.#departures.at(-1)?.at ?? 0);
    this.#departures.push({ at, bytes });
    if (this.#departures.length === 1) this.#clock.setAlarm(at, () => this.#sendDue());
  }

  #sendDue(): void {
    const now = this.#clock.now();
    const due = this.#departures.filter(({ at }) => at <= now);
    this.#departures = this.#departures.slice(due.length);
    for (const { bytes } of due) this.#send(bytes);
    const [next] = this.#departures;
    if (next !== undefined) this.#clock.setAlarm(next.at, () => this.#sendDue());
  }

  #send(bytes: Uint8Array | 'end'): void {
    if (bytes === 'end') this.#stream.close();
    else this.#stream.write(bytes);
  }
}

const viewOf = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);

const LENGTH_BYTES = 4;
/** Length, xid and type. */
const REQUEST_HEADER_END = LENGTH_BYTES + 8;
/** Length, xid, zxid and error. */
const REPLY_HEADER_END = LENGTH_BYTES + 16;
/** More than any server accepts, and less than a four-letter word is as a number. */
const REQUEST_BYTES_MAX = 1 << 30;

/** A request that changes nothing, and needs no permission. */
function harmless(xid: number): Buffer {
  const writer = new JuteWriter();
  const frame = writer.startFrame();
  writer.writeInt(xid);
  writer.writeInt(OpCode.exists);
  operations.exists.request.write(writer, { path: '/', watch: false });
  writer.endFrame(frame);
  return Buffer.from(writer.take());
}

/** The same answer with an error, and without a body. */
function refusal(answer: Buffer, code: ErrorCode): Buffer {
  const header = Buffer.from(answer.subarray(0, REPLY_HEADER_END));
  header.writeInt32BE(REPLY_HEADER_END - LENGTH_BYTES);
  header.writeInt32BE(code, REPLY_HEADER_END - 4);
  return header;
}
