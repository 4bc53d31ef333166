/**
 * Clients of an ensemble that speak the real protocol and record their requests, replies and events for the checkers. A
 * client has one session at a time, moves it between servers, abandons it now and then, and has several requests under
 * way. Its {@link Habits} add what other libraries do.
 */
import {
  CreateMode,
  connectRequest,
  connectResponse,
  ErrorCode,
  FrameReader,
  JuteReader,
  JuteWriter,
  NO_SESSION,
  operations,
  replyHeader,
  type SessionId,
  SpecialXid,
  toXid,
  watcherEvent,
  ZERO_ZXID,
  type Zxid,
} from 'zookeeper-protocol-ts';
import type { Process } from '../../../../simulator/src/machine/process.ts';
import { SeededRandom } from '../../../../simulator/src/machine/random.ts';
import type { Habits } from './habits.ts';
import { type Attachment, type Call, isWrite, type Records, type Request, type Watch, watchLeftBy } from './records.ts';
import { frameOf, frameOfRequest, readAnswer } from './wire.ts';

const PATHS = 10;
/** The share of requests that are writes. */
const WRITES_BELOW = 0.55;
/** A write that changes nothing, and so fires no watch. */
const PROBE: Request = { kind: 'delete', path: '/missing' };
/** A burst has up to this many writes. */
const BURST_MAX = 60;
/** A client sends only small values once it has sent this many bytes, so that a run stays short. */
const VALUES_BYTES_MAX = 6 * 1024 * 1024;

/** The probability of another request in the same turn. */
const GO_ON_RATE = 0.8;

/** How many requests a client sends in a turn, on average. */
export const operationsPerTurn = (window: number): number =>
  (GO_ON_RATE * (1 - GO_ON_RATE ** window)) / (1 - GO_ON_RATE);

export interface WorkloadClientOptions {
  readonly servers: readonly string[];
  readonly records: Records;
  readonly seed: number;
  readonly sessionTimeoutMs: number;
  /** Requests under way at a time. */
  readonly window: number;
  /** The probability that the client changes servers, with requests in flight, instead of sending more. */
  readonly moveRate: number;
  /** The longest pause between two requests. */
  readonly thinkMs: number;
  readonly habits: Habits;
}

interface Session {
  readonly id: SessionId;
  readonly password: Uint8Array;
}

/**
 * A second connection of a session, as a client leaves it behind or as a forked process opens it. It is never renewed.
 */
interface Twin {
  readonly name: string;
  readonly session: Session;
  readonly lastZxid: Zxid;
  readonly xid: number;
  /** It gives up as soon as it has sent its connect request. Otherwise it writes for a moment. */
  readonly givesUp: boolean;
}

type Status =
  | { readonly kind: 'away' }
  | { readonly kind: 'connecting'; readonly frames: FrameReader }
  | { readonly kind: 'attached'; readonly frames: FrameReader; readonly attachment: Attachment }
  | { readonly kind: 'ended' };

export class WorkloadClient {
  readonly #process: Process;
  readonly #options: WorkloadClientOptions;
  readonly #name: string;
  readonly #twin: Twin | undefined;
  readonly #random: SeededRandom;
  readonly #habitsRandom: SeededRandom;
  #status: Status = { kind: 'away' };
  #connection: { write(bytes: Uint8Array): void; close(): void } | undefined;
  /** Counts connections, so that nothing of an earlier one reaches a later one. */
  #connections = 0;
  #session: Session | undefined;
  #lastZxid: Zxid = ZERO_ZXID;
  #xid = 0;
  #heardAt = 0;
  #sent: Call[] = [];
  /** Watches that have not fired yet, by path. */
  readonly #watched = new Map<string, Watch>();
  #isMoving = false;
  #isResting = false;
  /** When `rest` was called. */
  #restsSince = 0;
  /** A write got its answer since then. */
  #couldWrite = false;
  #isStopping = false;
  #values = 0;
  #valuesBytes = 0;
  #twins = 0;

  constructor(process: Process, options: WorkloadClientOptions, twin?: Twin) {
    this.#process = process;
    this.#options = options;
    this.#twin = twin;
    this.#name = twin?.name ?? process.name;
    this.#random = new SeededRandom(options.seed, `${this.#name}/workload`);
    this.#habitsRandom = new SeededRandom(options.seed, `${this.#name}/habits`);
    if (twin !== undefined) {
      [this.#session, this.#lastZxid, this.#xid] = [twin.session, twin.lastZxid, twin.xid];
      this.#connect();
      process.clock.after(20 + this.#below(300), () => this.#leave());
      return;
    }
    process.clock.after(this.#below(50), () => this.#connect());
    this.#beat();
    this.#work();
  }

  /** Finishes what is under way, closes the session, and does no more. */
  stop(): void {
    this.#isStopping = true;
  }

  /** Finishes open requests, proves that it can write, and then sends no more. It keeps the session. */
  rest(): void {
    this.#isResting = true;
    this.#restsSince = this.#process.clock.now();
  }

  /** Writes to half of the watched paths. The other half's watches stay, so that they can still be checked. */
  setSome(): void {
    for (let i = 0; i < PATHS; i += 2) this.#call({ kind: 'set', path: `/n${i}`, data: this.#value(0), version: -1 });
  }

  /** Whether a write was executed since `rest`. */
  get couldWrite(): boolean {
    return this.#couldWrite;
  }

  /** Whether the client is connected, has no open request, and has received bytes since `rest`. */
  get isIdle(): boolean {
    return this.#status.kind === 'attached' && this.#sent.length === 0 && this.#heardAt > this.#restsSince;
  }

  /** Records that the system is idle and the history ends at `zxid`, so all due events must have arrived. */
  markRested(zxid: Zxid): void {
    if (this.#status.kind === 'attached') this.#status.attachment.items.push({ kind: 'rested', zxid });
  }

  get isEnded(): boolean {
    return this.#status.kind === 'ended';
  }

  #below(count: number): number {
    return Math.floor(this.#random.next() * count);
  }

  #pick<T>(list: readonly T[]): T {
    return list[this.#below(list.length)] as T; // the index is below the length
  }

  // --- connections --------------------------------------------------------------------------------------------------

  #connect(): void {
    if (this.#status.kind !== 'away') return;
    const number = ++this.#connections;
    const mine = (run: () => void) => {
      if (number === this.#connections) run();
    };
    const host = this.#pick(this.#options.servers);
    this.#status = { kind: 'connecting', frames: new FrameReader({ frameBytesMax: 2 * 1024 * 1024 }) };
    this.#heardAt = this.#process.clock.now();
    this.#connection = this.#process.network.connect(
      { host, port: 2181 },
      {
        onOpen: () => mine(() => this.#introduce()),
        onBytes: (bytes) => mine(() => this.#onBytes(bytes)),
        onClose: () => mine(() => this.#onClosed()),
      },
    );
  }

  #introduce(): void {
    const { id = NO_SESSION, password = Buffer.alloc(16) } = this.#session ?? {};
    const writer = new JuteWriter();
    const frame = writer.startFrame();
    const timeoutMs = this.#options.sessionTimeoutMs;
    const lastZxidSeen = this.#lastZxid;
    connectRequest.write(writer, {
      protocolVersion: 0,
      lastZxidSeen,
      timeoutMs,
      sessionId: id,
      password,
      readOnly: false,
    });
    writer.endFrame(frame);
    this.#connection?.write(writer.take());
    if (this.#twin?.givesUp) this.#leave();
  }

  #onClosed(): void {
    if (this.#status.kind === 'ended') return;
    this.#connections++;
    this.#connection = undefined;
    for (const call of this.#sent.splice(0)) {
      call.outcome = { kind: 'unknown' };
      if (call.request.kind === 'close') this.#forgetSession();
    }
    if (this.#twin !== undefined || (this.#isStopping && this.#session === undefined)) {
      this.#status = { kind: 'ended' };
      return;
    }
    this.#status = { kind: 'away' };
    const soonest = this.#isMoving ? 0 : 10;
    this.#process.clock.after(soonest + this.#below(this.#isMoving ? 10 : 300), () => this.#connect());
    this.#isMoving = false;
  }

  #leave(): void {
    this.#connection?.close();
    this.#onClosed();
  }

  /** Changes servers at once, while its requests are still in flight. */
  #move(): void {
    this.#isMoving = true;
    this.#leave();
  }

  #onBytes(bytes: Uint8Array): void {
    this.#heardAt = this.#process.clock.now();
    const status = this.#status;
    if (status.kind !== 'connecting' && status.kind !== 'attached') return;
    const { frames } = status;
    frames.push(bytes);
    for (let frame = frames.next(); frame !== undefined; frame = frames.next()) {
      const reader = new JuteReader(frame);
      if (this.#status.kind === 'connecting') this.#onConnected(reader, frames);
      else if (this.#status.kind === 'attached') this.#onReply(reader, this.#status.attachment);
    }
  }

  #onConnected(reader: JuteReader, frames: FrameReader): void {
    const { sessionId: id, password, timeoutMs } = connectResponse.read(reader);
    if (timeoutMs <= 0) {
      if (this.#session !== undefined) this.#options.records.expired.push(this.#session.id);
      this.#forgetSession();
      return this.#leave();
    }
    if (this.#session !== undefined && this.#session.id !== id) throw new Error(`C4: asked for another session`);
    this.#session = { id, password };
    const watches = [...this.#watched.values()];
    const carried = { watches, since: this.#lastZxid };
    const attachment: Attachment = { session: id, carried, items: [] };
    this.#options.records.attachments.push(attachment);
    this.#status = { kind: 'attached', frames, attachment };
    if (this.#options.habits.restartsXids) this.#xid = 0;
    if (watches.length > 0) this.#watchAgain(carried);
    if (this.#twin !== undefined) this.#writeSome(1 + this.#below(4));
    else if (!this.#isResting && !this.#isStopping) this.#followHabits({ isNew: true });
  }

  #watchAgain({ watches, since }: Attachment['carried']): void {
    const pathsOf = (those: boolean) => watches.filter(({ wasThere }) => wasThere === those).map(({ path }) => path);
    const [dataWatches, existWatches] = [pathsOf(true), pathsOf(false)];
    const wanted = { relativeZxid: since, dataWatches, existWatches, childWatches: [] };
    this.#connection?.write(frameOf(operations.setWatches, wanted, SpecialXid.setWatches));
  }

  #forgetSession(): void {
    this.#session = undefined;
    this.#lastZxid = ZERO_ZXID;
    this.#watched.clear();
  }

  #onReply(reader: JuteReader, { items }: Attachment): void {
    const { xid, zxid, err } = replyHeader.read(reader);
    if (xid === SpecialXid.ping) return;
    if (xid === SpecialXid.notification) {
      const { path, type } = watcherEvent.read(reader);
      items.push({ kind: 'event', path, type });
      this.#watched.delete(path);
      return;
    }
    if (xid === SpecialXid.setWatches) {
      items.push({ kind: 'rewatched', zxid });
      return;
    }
    const call = this.#sent.shift();
    if (call === undefined || call.xid !== xid) throw new Error(`B6: reply ${xid} instead of ${call?.xid}`);
    const answer = err === 0 ? readAnswer(call.request, reader) : {};
    call.outcome = { kind: 'replied', zxid, err, answer };
    items.push({ kind: 'reply', call });
    if (zxid > this.#lastZxid) this.#lastZxid = zxid;
    if (err === 0 && isWrite(call.request) && zxid > this.#options.records.maxAcked)
      this.#options.records.maxAcked = zxid;
    if (call.request === PROBE && err === ErrorCode.NO_NODE) this.#couldWrite = true;
    const watch = watchLeftBy(call.request, err);
    if (watch !== undefined && !this.#watched.has(watch.path)) this.#watched.set(watch.path, watch);
    if (call.request.kind === 'close') {
      this.#forgetSession();
      this.#leave();
    }
  }

  /** Pings, and gives up a connection that is silent for long. */
  #beat(): void {
    if (this.#status.kind === 'ended') return;
    const { sessionTimeoutMs } = this.#options;
    this.#process.clock.after(sessionTimeoutMs / 3, () => this.#beat());
    if (this.#status.kind === 'away') return;
    if (this.#process.clock.now() - this.#heardAt > (sessionTimeoutMs * 2) / 3) return this.#leave();
    if (this.#status.kind === 'attached') this.#connection?.write(frameOf(operations.ping, undefined, SpecialXid.ping));
  }

  // --- requests -----------------------------------------------------------------------------------------------------

  #work(): void {
    if (this.#status.kind === 'ended') return;
    this.#process.clock.after(1 + this.#below(this.#options.thinkMs), () => this.#work());
    if (this.#status.kind !== 'attached' || this.#sent.some(({ request }) => request.kind === 'close')) return;
    if (this.#isStopping) {
      if (this.#sent.length === 0) this.#call({ kind: 'close' });
      return;
    }
    if (this.#isResting) {
      if (!this.#couldWrite && this.#sent.length === 0) this.#call(PROBE);
      return;
    }
    if (this.#random.next() < this.#options.moveRate) return this.#move();
    this.#followHabits({ isNew: false });
    while (this.#sent.length < this.#options.window && this.#random.next() < GO_ON_RATE) this.#call(this.#choose());
  }

  #followHabits({ isNew }: { readonly isNew: boolean }): void {
    const { burstRate, twinRate, restartsXids } = this.#options.habits;
    const random = this.#habitsRandom;
    const session = this.#session;
    if (session !== undefined && random.next() < twinRate) {
      const twin = { name: `${this.#name}.${++this.#twins}`, session, lastZxid: this.#lastZxid, xid: this.#xid };
      const givesUp = random.next() < 0.5;
      new WorkloadClient(this.#process, this.#options, { ...twin, givesUp });
      this.#options.records.mark(givesUp ? 'abandoned connect' : 'doubled connect');
      if (!givesUp) this.#soon(8, () => this.#writeSome(2));
    }
    if (random.next() < burstRate) {
      this.#writeSome(1 + Math.floor(random.next() * BURST_MAX));
      this.#options.records.mark('pipeline left behind');
      this.#soon(3, () => this.#move());
    } else if (isNew && restartsXids) {
      // It repeats the xids that the last connection may have left behind.
      this.#writeSome(1);
      this.#options.records.mark('xids from 1');
    }
  }

  /** Calls `run` within so many ms, unless the connection has ended or the session is closing. */
  #soon(withinMs: number, run: () => void): void {
    const number = this.#connections;
    this.#process.clock.after(this.#habitsRandom.next() * withinMs, () => {
      if (number === this.#connections && !this.#sent.some(({ request }) => request.kind === 'close')) run();
    });
  }

  #writeSome(count: number): void {
    for (let i = 0; i < count; i++) this.#call(this.#choose(this.#random.next() * WRITES_BELOW));
  }

  /** A value starts with a tag that no other has. The checkers find a write in the history by that tag. */
  #value(bytesMax: number): string {
    const tag = `${this.#name}-${++this.#values}`;
    if (bytesMax === 0 || this.#twin !== undefined || this.#valuesBytes > VALUES_BYTES_MAX) return tag;
    const bytes = Math.floor(Math.min(bytesMax, (2 * bytesMax) ** this.#habitsRandom.next()));
    this.#valuesBytes += bytes;
    if (bytes > 512 * 1024) this.#options.records.mark('value above 512 KiB');
    return tag.padEnd(bytes);
  }

  #choose(drawn = this.#random.next()): Request {
    const path = `/n${this.#below(PATHS)}`;
    const value = (copies = 1) => this.#value(this.#options.habits.valueBytesMax / copies);
    if (drawn < 0.2) {
      const mode = this.#pick([CreateMode.PERSISTENT, CreateMode.PERSISTENT, CreateMode.EPHEMERAL]);
      return { kind: 'create', path, data: value(), mode };
    }
    if (drawn < 0.24) return { kind: 'create', path: '/q-', data: value(), mode: CreateMode.EPHEMERAL_SEQUENTIAL };
    if (drawn < 0.34) return { kind: 'delete', path };
    if (drawn < 0.5) return { kind: 'set', path, data: value(), version: this.#pick([-1, -1, 0, 1]) };
    if (drawn < WRITES_BELOW) return { kind: 'multi', paths: [path, `/n${this.#below(PATHS)}`], data: value(2) };
    if (drawn < 0.8) return { kind: drawn < 0.7 ? 'get' : 'exists', path, watch: this.#random.next() < 0.4 };
    if (drawn < 0.92) return { kind: 'children', path: '/' };
    if (drawn < 0.985) return { kind: 'sync' };
    return { kind: 'close' };
  }

  #call(request: Request): void {
    if (this.#session === undefined) return;
    const { records } = this.#options;
    const xid = toXid(++this.#xid);
    const call: Call = {
      ...{ request, client: this.#name, session: this.#session.id, xid },
      floor: records.maxAcked,
      outcome: { kind: 'pending' },
    };
    records.calls.push(call);
    this.#sent.push(call);
    this.#connection?.write(frameOfRequest(request, xid));
  }
}
