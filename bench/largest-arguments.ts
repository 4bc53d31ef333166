/**
 * How long one client's largest requests delay another: `node bench/dist/largest-arguments.js [FILTER]`.
 *
 * Each case sends 1 MiB of requests, the size of the largest frame, while another client reads in a loop. Its longest
 * wait is compared with the time that the server needs for equally many bytes of ordinary requests. Exits with 1 if a
 * ratio is above 2.
 */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { ZooKeeper } from 'zookeeper-client-ts';
import { connectRequest, errorCodeName, FrameReader, JuteWriter, NO_SESSION, ZERO_ZXID } from 'zookeeper-protocol-ts';
import { CASES, type Case, ORDINARY, TREE } from './largest-requests.ts';
import { MeasuredServer } from './servers.ts';

const RATIO_MAX = 2;
const ROUNDS = 3;
/** A megabyte of reads can ask for gigabytes: the sender hangs up after this time. */
const OBSERVED_MS = 1000;

/** Sends prepared frames and decodes only the codes of the replies, so that this process stays free to measure. */
class Sender implements Disposable {
  readonly #socket: Socket;
  #pending = 0;
  #onDone = (): void => undefined;
  lastCode = 0;

  private constructor(socket: Socket) {
    this.#socket = socket;
    const frames = new FrameReader({ frameBytesMax: 2 ** 30 });
    socket.on('data', (bytes: Buffer) => {
      frames.push(bytes);
      for (let frame = frames.next(); frame !== undefined; frame = frames.next()) {
        const isEvent = frame.readInt32BE(0) === -1;
        if (isEvent) continue;
        this.lastCode = frame.readInt32BE(12);
        if (--this.#pending === 0) this.#onDone();
      }
    });
    // Some cases end with the server closing the connection.
    socket.on('error', () => undefined).on('close', () => this.#onDone());
  }

  static async open(port: number): Promise<Sender> {
    const socket = connect({ host: '127.0.0.1', port, noDelay: true });
    const writer = new JuteWriter();
    const start = writer.startFrame();
    connectRequest.write(writer, {
      protocolVersion: 0,
      lastZxidSeen: ZERO_ZXID,
      timeoutMs: 40_000,
      sessionId: NO_SESSION,
      password: Buffer.alloc(16),
      readOnly: false,
    });
    writer.endFrame(start);
    socket.write(writer.take());
    await once(socket, 'data');
    return new Sender(socket);
  }

  send(frames: readonly Buffer[]): Promise<void> {
    this.#pending = frames.length;
    this.#socket.write(Buffer.concat(frames));
    return new Promise((resolve) => {
      this.#onDone = resolve;
    });
  }

  async prepare(frames: readonly Buffer[]): Promise<void> {
    await this.send(frames);
    if (this.#pending > 0 || this.lastCode !== 0) throw new Error(`the setup failed with code ${this.lastCode}`);
  }

  [Symbol.dispose](): void {
    this.#socket.destroy();
  }
}

await using server = await MeasuredServer.start('ours', undefined, { extendedTypesEnabled: true, enforceQuota: true });
await using other = new ZooKeeper({ connectString: server.hosts, sessionTimeoutMs: 40_000 });
let runs = 0;

async function run({ setUp, send }: Case, observedMs: number) {
  const home = `/run${runs++}`;
  await other.create(home);
  using sender = await Sender.open(server.port);
  if (setUp !== undefined) await sender.prepare(setUp(home));
  let isDone = false;
  void sender.send(send(home)).then(() => {
    isDone = true;
  });
  const start = performance.now();
  let waitMs = 0;
  for (let at = start; !isDone && at - start < observedMs; at = performance.now()) {
    await other.exists('/');
    waitMs = Math.max(waitMs, performance.now() - at);
  }
  return { waitMs, totalMs: performance.now() - start, code: errorCodeName(sender.lastCode) };
}

/** The medians of the rounds. */
async function measure(each: Case, observedMs: number) {
  const results: Awaited<ReturnType<typeof run>>[] = [];
  for (let round = 0; round < ROUNDS; round++) results.push(await run(each, observedMs));
  const median = (key: 'waitMs' | 'totalMs') =>
    results.map((result) => result[key]).sort((a, b) => a - b)[ROUNDS >> 1] ?? 0;
  return { waitMs: median('waitMs'), totalMs: median('totalMs'), code: results[0]?.code };
}

using builder = await Sender.open(server.port);
await builder.prepare(TREE());
const ordinary = await measure(ORDINARY, Number.POSITIVE_INFINITY);
console.log(
  `1 MiB of ordinary requests takes ${ordinary.totalMs.toFixed(0)} ms. A read that overtakes them waits up to ${ordinary.waitMs.toFixed(0)} ms.\n`,
);
console.log(
  '| operation | arguments | reply | MiB | longest wait, ms | ratio |\n| --- | --- | --- | --- | --- | --- |',
);
for (const [name, cases] of Object.entries(CASES)) {
  for (const each of cases.filter(({ what }) => `${name} ${what}`.includes(process.argv[2] ?? ''))) {
    const { what, mebibytes = 1 } = each;
    const { waitMs, code } = await measure(each, OBSERVED_MS);
    const ratio = waitMs / (ordinary.totalMs * mebibytes);
    if (ratio > RATIO_MAX) process.exitCode = 1;
    console.log(`| ${name} | ${what} | ${code} | ${mebibytes} | ${waitMs.toFixed(0)} | ${ratio.toFixed(2)} |`);
  }
}
