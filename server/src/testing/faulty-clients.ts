import { type ErrorCode, JuteWriter, OpCode, operations } from 'zookeeper-protocol-ts';
import { NO_ROOM } from 'zookeeper-protocol-ts/internal';
import type { Address, Clock, ListenHandler, Millis, Network, Stream, StreamHandler } from '../ports.ts';
import { type Effect, type Faults, isTreeBatch } from './faults.ts';

/** Wraps a network so that faults apply to client requests and their replies. */
export const withFaults = (network: Network, faults: Faults, newClock: () => Clock): Network => ({
  listen: (address, handler) => network.listen(address, faultyListener(handler, faults, newClock)),
  dial: (address, handler) => network.dial(address, handler),
});

const faultyListener = (handler: ListenHandler, faults: Faults, newClock: () => Clock): ListenHandler => ({
  tls: handler.tls,
  onListening: (bound) => handler.onListening(bound),
  onFailure: (error) => handler.onFailure(error),
  onStream: (stream) => {
    const faulty = new FaultyStream(stream, faults, newClock());
    return faulty.attach(handler.onStream(faulty));
  },
});

type Departure = { readonly at: Millis; readonly bytes: Uint8Array | 'end' };

/**
 * Intercepts a client's stream. Without faults it only tracks frame boundaries. With faults it inspects each complete
 * request. To refuse a request in order, it passes a harmless one to the server and replaces the reply.
 */
class FaultyStream implements Stream, StreamHandler {
  readonly #stream: Stream;
  readonly #faults: Faults;
  readonly #clock: Clock;
  #handler: StreamHandler | undefined;
  /** The received part of an incomplete request. */
  #received: Buffer = Buffer.alloc(0);
  /** Remaining bytes of the current frame that pass uninspected. The connect request always passes this way. */
  #passing = 0;
  #isOpening = true;
  /** The effects to apply to future replies, by xid. */
  readonly #effects = new Map<number, Effect>();
  /** Delayed replies, and the output queued after them. */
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

  get tls(): Stream['tls'] {
    return this.#stream.tls;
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

  // --- requests ------------------------------------------------------------------------------------------------------

  onBytes(bytes: Uint8Array): void {
    this.#received = this.#received.length === 0 ? viewOf(bytes) : Buffer.concat([this.#received, bytes]);
    const ready: Buffer[] = [];
    for (let next = this.#next(); next !== undefined; next = this.#next()) ready.push(next);
    if (ready.length > 0) this.#handler?.onBytes(Buffer.concat(ready));
  }

  /** Returns the next bytes for the server. */
  #next(): Buffer | undefined {
    if (this.#passing > 0) {
      const passed = this.#take(this.#passing);
      this.#passing -= passed.length;
      return passed.length === 0 ? undefined : passed;
    }
    if (this.#received.length < LENGTH_BYTES) return undefined;
    const length = this.#received.readInt32BE();
    // This is a four-letter word or invalid input. Leave it to the server.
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
    const [type, body] = [frame.readInt32BE(LENGTH_BYTES + 4), frame.subarray(REQUEST_HEADER_END)];
    if (isTreeBatch(type, body)) return withoutRoom(frame);
    const effect = this.#faults.meet(type, body);
    if (effect === undefined) return frame;
    this.#effects.set(xid, effect);
    return effect.kind === 'refused' ? harmless(xid) : frame;
  }

  // --- answers -------------------------------------------------------------------------------------------------------

  /** The server writes whole frames. */
  write(bytes: Uint8Array): void {
    if (this.#effects.size === 0) return this.#depart(bytes, 0);
    const answers = viewOf(bytes);
    for (let start = 0; start < answers.length;) {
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
/** Larger than any valid request, and smaller than any four-letter word read as a length. */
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

/** The client then reads each znode of the batch alone. So a fault meets only the read that it names. */
function withoutRoom(batch: Buffer): Buffer {
  const copy = Buffer.from(batch);
  copy.writeInt32BE(NO_ROOM, copy.length - 4);
  return copy;
}
