/**
 * A load generator for any server that speaks ZooKeeper's client protocol: real sessions, a window of requests in
 * flight on each, replies checked for their order and their error codes. One thread, requests of one turn in one write:
 * it costs a fraction of what a server spends on the same requests.
 */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { type ConnectionOptions, connect as connectTls } from 'node:tls';
import {
  CreateMode,
  connectRequest,
  JuteWriter,
  NO_SESSION,
  OPEN_ACL,
  type Operation,
  operations,
  SpecialXid,
  ZERO_ZXID,
} from 'zookeeper-protocol-ts';
import { toError } from 'zookeeper-protocol-ts/internal';

/** `quota-multi` is `set` below a quota, with one multi in 100 requests. `million` reads and writes that tree. */
export const WORKLOADS = ['get', 'set', 'create', 'quota-multi', 'million'] as const;
export type Workload = (typeof WORKLOADS)[number];
export type LoadOperation = 'get' | 'set' | 'create';

export interface LoadOptions {
  readonly port: number;
  /** Spreads the connections over these ports. Default: only `port`. */
  readonly ports?: readonly number[];
  readonly operation: Workload;
  readonly connections: number;
  /** Requests in flight on each connection. */
  readonly window: number;
  readonly seconds: number;
  /** The warm-up is not measured. */
  readonly warmUpSeconds: number;
  readonly tls?: ConnectionOptions;
  /** Reads the server's CPU time. */
  readonly cpuSeconds?: () => Promise<number>;
}

export interface LoadResult {
  readonly operationsPerSecond: number;
  /** Excludes handshakes and warm-up. NaN without the option `cpuSeconds`. */
  readonly operationsPerCpuSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** The longest time without any reply. */
  readonly gapMs: number;
}

export const ZNODES = 1000;
export const VALUE = Buffer.alloc(100, 'v');
const ROOT = '/bench';
const QUOTA = `/zookeeper/quota${ROOT}`;
const NOTHING = Buffer.alloc(0);
const writer = new JuteWriter();

/** Encodes a request with a placeholder for its xid. */
const frameOf = <Request>(operation: Operation<Request, unknown>, request: Request): Buffer => {
  const frame = writer.startFrame();
  writer.writeInt(0);
  writer.writeInt(operation.opCode);
  operation.request.write(writer, request);
  writer.endFrame(frame);
  return Buffer.from(writer.take());
};

const znode = (i: number): string => `${ROOT}/n${i}`;

const parent = (i: number): string => `${ROOT}/p${i % 100}`;

/** A multi of two sets. */
function multiRequest(i: number): Buffer {
  const header = (hex: string): Buffer => Buffer.from(`${hex}ffffffff`, 'hex');
  const sets = [i, i + 1].flatMap((n) => [header('0000000500'), setRequest(znode(n)).subarray(12)]);
  const frame = Buffer.concat([Buffer.alloc(12), ...sets, header('ffffffff01')]);
  frame.writeInt32BE(frame.length - 4, 0);
  frame.writeInt32BE(operations.multi.opCode, 8);
  return frame;
}

/** The znodes that exist only during one load, parents first. */
function fixtureOf(operation: Workload): [path: string, data: string][] {
  if (operation === 'create') return Array.from({ length: 100 }, (_, i) => [parent(i), '']);
  if (operation !== 'quota-multi') return [];
  return [
    [QUOTA, ''],
    [`${QUOTA}/zookeeper_limits`, 'count=1000000,bytes=1000000000'],
    [`${QUOTA}/zookeeper_stats`, 'count=0,bytes=0'],
  ];
}

function* cleanUpRequests(operation: Workload, sent: number): Generator<Buffer> {
  const remove = (path: string): Buffer => frameOf(operations.delete, { path, version: -1 });
  if (operation === 'create') {
    for (let i = 0; i < sent; i++)
      yield remove(`${parent(i * STEP)}/c-${String(Math.floor(i / 100)).padStart(10, '0')}`);
  }
  for (const [path] of fixtureOf(operation).reverse()) yield remove(path);
}

/** A prime, so that a load visits all znodes, but not in their order. */
const STEP = 7919;

/** Uses 50 connections, because Apache ZooKeeper serves a single one much more slowly. */
export async function createMillion(port: number): Promise<void> {
  function* requests(first: number): Generator<Buffer> {
    for (let i = first; i < 1000; i += 50) {
      yield createRequest(`/d${i}`);
      for (let j = 0; j < 1000; j++) yield createRequest(`/d${i}/n${j}`);
    }
  }
  await Promise.all(Array.from({ length: 50 }, (_, i) => sendAll(port, requests(i), { window: 18 })));
}

const frames: Record<Workload, (i: number) => Buffer> = {
  get: (i) => frameOf(operations.getData, { path: znode(i), watch: false }),
  set: (i) => frameOf(operations.setData, { path: znode(i), data: VALUE, version: -1 }),
  'quota-multi': (i) => (i % 100 === 0 ? multiRequest(i) : setRequest(znode(i))),
  million: (i) =>
    i % 2 === 0 ? setRequest(`/d${i}/n${i}`) : frameOf(operations.getData, { path: `/d${i}/n${i}`, watch: false }),
  // All create below the same few parents; the server numbers them.
  create: (i) =>
    frameOf(operations.create, {
      path: `${parent(i)}/c-`,
      data: VALUE,
      acl: OPEN_ACL,
      flags: CreateMode.PERSISTENT_SEQUENTIAL,
    }),
};

/** A session that keeps a window of requests in flight. */
export class LoadConnection {
  readonly #socket: Socket;
  #partialFrame: Buffer = NOTHING;
  /** When the requests in flight were sent, a ring by xid. */
  readonly #sentAt: Float64Array;
  #next: (() => Buffer | undefined) | undefined;
  #xid = 0;
  #answered = 0;
  #onReply: (latencyMs: number, now: number) => void = () => undefined;
  #joined: (() => void) | undefined;
  /** Rejects when the connection ends or a reply is wrong. */
  readonly #ended: Promise<never>;
  #onEvent: () => void = () => undefined;

  private constructor(socket: Socket, window: number) {
    this.#socket = socket;
    this.#sentAt = new Float64Array(window);
    socket.setNoDelay(true);
    socket.setTimeout(60_000, () => socket.destroy(new Error('the server was silent for a minute')));
    socket.on('data', (bytes: Buffer) => {
      try {
        this.#onBytes(bytes);
      } catch (error) {
        socket.destroy(toError(error));
      }
    });
    this.#ended = new Promise((_, reject) =>
      socket.on('error', reject).on('end', () => reject(new Error('the server closed a connection'))),
    );
    // Only a caller that waits for this connection needs the error.
    this.#ended.catch(() => undefined);
  }

  #until(begin: (resolve: () => void) => void): Promise<void> {
    return Promise.race([new Promise<void>(begin), this.#ended]);
  }

  nextEvent(): Promise<void> {
    return this.#until((resolve) => {
      this.#onEvent = resolve;
    });
  }

  static async open(
    port: number,
    { window = 1, timeoutMs = 30_000, tls }: { window?: number; timeoutMs?: number; tls?: ConnectionOptions } = {},
  ): Promise<LoadConnection> {
    const address = { host: '127.0.0.1', port };
    const socket = tls ? connectTls({ ...tls, ...address }) : connect(address);
    await once(socket, tls ? 'secureConnect' : 'connect');
    const connection = new LoadConnection(socket, window);
    const frame = writer.startFrame();
    const password = Buffer.alloc(16);
    connectRequest.write(writer, {
      protocolVersion: 0,
      lastZxidSeen: ZERO_ZXID,
      timeoutMs,
      sessionId: NO_SESSION,
      password,
      readOnly: false,
    });
    writer.endFrame(frame);
    await connection.#until((resolve) => {
      connection.#joined = resolve;
      socket.write(Buffer.from(writer.take()));
    });
    return connection;
  }

  /** Keeps the window full until {@link stop}, or until there is no next request. */
  start(next: () => Buffer | undefined, onReply: (latencyMs: number, now: number) => void): void {
    this.#next = next;
    this.#onReply = onReply;
    this.#send(this.#sentAt.length);
  }

  /** Sends these, a window at a time, and resolves when all were answered. */
  async sendAll(requests: Iterable<Buffer>): Promise<void> {
    const iterator = requests[Symbol.iterator]();
    let next = iterator.next();
    if (next.done) return;
    await this.#until((resolve) => {
      const take = (): Buffer | undefined => {
        const { done, value } = next;
        if (done) return undefined;
        next = iterator.next();
        return value;
      };
      this.start(take, () => {
        if (next.done && this.#answered + 1 === this.#xid) resolve();
      });
    });
    this.#next = undefined;
  }

  /** Sends nothing more, and resolves when everything was answered. */
  async stop(): Promise<void> {
    this.#next = undefined;
    while (this.#answered < this.#xid) await this.#until((resolve) => setTimeout(resolve, 1));
  }

  close(): void {
    this.#socket.destroy();
  }

  #send(count: number): void {
    if (this.#next === undefined) return;
    const now = performance.now();
    const requests: Buffer[] = [];
    for (let i = 0; i < count; i++) {
      const next = this.#next();
      if (next === undefined) break;
      requests.push(next);
    }
    if (requests.length === 0) return;
    const bytes = Buffer.concat(requests);
    for (let at = 0; at < bytes.length; at += 4 + bytes.readInt32BE(at)) {
      this.#sentAt[this.#xid % this.#sentAt.length] = now;
      bytes.writeInt32BE(++this.#xid, at + 4);
    }
    this.#socket.write(bytes);
  }

  #onBytes(chunk: Buffer): void {
    const bytes = this.#partialFrame.length === 0 ? chunk : Buffer.concat([this.#partialFrame, chunk]);
    let replies = 0;
    const now = performance.now();
    let end = 0;
    while (end + 4 <= bytes.length && end + 4 + bytes.readInt32BE(end) <= bytes.length) {
      const at = end + 4;
      end = at + bytes.readInt32BE(end);
      if (this.#joined !== undefined) {
        if (bytes.readBigInt64BE(at + 8) === NO_SESSION) throw new Error('no session');
        this.#joined();
        this.#joined = undefined;
        continue;
      }
      const xid = bytes.readInt32BE(at);
      const err = bytes.readInt32BE(at + 12);
      if (xid === SpecialXid.notification) {
        this.#onEvent();
        continue;
      }
      if (xid !== this.#answered + 1) throw new Error(`a reply to ${xid} where ${this.#answered + 1} was due`);
      if (err !== 0) throw new Error(`error ${err}`);
      this.#onReply(now - (this.#sentAt[this.#answered % this.#sentAt.length] ?? now), now);
      this.#answered++;
      replies++;
    }
    this.#partialFrame = end === bytes.length ? NOTHING : bytes.subarray(end);
    if (replies > 0) this.#send(replies);
  }
}

/** Sends these requests, a window at a time, and resolves when all were answered. */
export async function sendAll(port: number, requests: Iterable<Buffer>, { window = 100 } = {}): Promise<void> {
  const connection = await LoadConnection.open(port, { window });
  await connection.sendAll(requests);
  connection.close();
}

/** Makes the znodes that the load works on. */
export async function prepare(port: number): Promise<void> {
  await sendAll(port, [createRequest(ROOT), ...Array.from({ length: ZNODES }, (_, i) => createRequest(znode(i)))]);
}

export const createRequest = (path: string, data = VALUE): Buffer =>
  frameOf(operations.create, { path, data, acl: OPEN_ACL, flags: CreateMode.PERSISTENT });

export const setRequest = (path: string): Buffer => frameOf(operations.setData, { path, data: VALUE, version: -1 });

export const watchRequest = (path: string): Buffer => frameOf(operations.getData, { path, watch: true });

/** Runs the load and measures it. */
export async function runLoad(options: LoadOptions): Promise<LoadResult> {
  const requests = Array.from({ length: ZNODES }, (_, i) => frames[options.operation](i));
  const { port, ports = [port], operation } = options;
  const fixture = fixtureOf(operation).map(([path, data]) => createRequest(path, Buffer.from(data)));
  if (fixture.length > 0) await sendAll(port, fixture, { window: 1 });
  const connections = await Promise.all(
    Array.from({ length: options.connections }, (_, i) =>
      LoadConnection.open(ports[i % ports.length] ?? port, options),
    ),
  );
  const latencies: number[] = [];
  let counting = false;
  let operationCount = 0;
  let lastReply = 0;
  let gapMs = 0;
  let sent = 0;
  const nextRequest = (): Buffer | undefined => requests[((sent++ % ZNODES) * STEP) % ZNODES];
  for (const connection of connections) {
    connection.start(nextRequest, (latencyMs, now) => {
      // A pause counts in full even if it outlasts the measurement.
      gapMs = Math.max(gapMs, now - lastReply);
      lastReply = now;
      if (!counting) return;
      operationCount++;
      // One in eight is enough for percentiles.
      if ((operationCount & 7) === 0) latencies.push(latencyMs);
    });
  }
  await new Promise((resolve) => setTimeout(resolve, options.warmUpSeconds * 1000));
  const { cpuSeconds = async () => Number.NaN } = options;
  const cpuSecondsBefore = await cpuSeconds();
  lastReply = performance.now();
  gapMs = 0;
  counting = true;
  const startedAt = performance.now();
  await new Promise((resolve) => setTimeout(resolve, options.seconds * 1000));
  const operationsPerCpuSecond = await cpuSeconds().then((now) => operationCount / (now - cpuSecondsBefore));
  counting = false;
  const seconds = (performance.now() - startedAt) / 1000;
  await Promise.all(connections.map((connection) => connection.stop()));
  for (const connection of connections) connection.close();
  if (fixture.length > 0) await sendAll(port, cleanUpRequests(operation, sent), { window: 1000 });
  latencies.sort((a, b) => a - b);
  const percentile = (p: number): number => latencies[Math.floor((latencies.length - 1) * p)] ?? Number.NaN;
  return {
    operationsPerSecond: operationCount / seconds,
    operationsPerCpuSecond,
    p50Ms: percentile(0.5),
    p99Ms: percentile(0.99),
    gapMs,
  };
}
