/**
 * The ephemeral znodes of a session, by their paths on the server.
 *
 * What must always hold: the count is never too low. It is too high after a lost reply, or when another client has
 * deleted a znode unseen. A recount corrects that, with reads that ZooKeeper 3.5 has too.
 */
import {
  ErrorCode,
  type JuteReader,
  joinPath,
  OpCode,
  operations,
  parentOf,
  type SessionId,
} from 'zookeeper-protocol-ts';
import { ChurnMap } from '../../collections/churn-map.ts';
import { LONGEST_REPLY_BYTES } from '../request/reply-reader.ts';
import type { NewEphemeral, SessionRequest } from '../request/session-request.ts';

/** A sequence number has ten digits, and may have a sign. */
const SEQUENCE_BYTES = 11;

/** What a path takes in the transaction that ends its session. */
export const bytesOfEphemeral = (path: string, isSequential = false): number =>
  4 + Buffer.byteLength(path) + (isSequential ? SEQUENCE_BYTES : 0);

export class Ephemerals {
  readonly #sessionId: () => SessionId;
  readonly #sendFirst: (request: SessionRequest) => void;
  /** Path → its bytes. */
  readonly #paths = new ChurnMap<string, number>();
  /** Parent → the bytes of sequential children whose names were lost with their replies. */
  readonly #unnamed = new Map<string, number>();
  #bytes = 0;
  #unansweredReads = 0;

  /** @param sendFirst puts a request ahead of all that wait */
  constructor(sessionId: () => SessionId, sendFirst: (request: SessionRequest) => void) {
    this.#sessionId = sessionId;
    this.#sendFirst = sendFirst;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get isEmpty(): boolean {
    return this.#bytes === 0;
  }

  /** Undefined if none has a known name. */
  get oldest(): string | undefined {
    const [path] = this.#paths.keys();
    return path;
  }

  get isRecounting(): boolean {
    return this.#unansweredReads > 0;
  }

  add(path: string): void {
    if (this.#paths.has(path)) return;
    const bytes = bytesOfEphemeral(path);
    this.#paths.set(path, bytes);
    this.#bytes += bytes;
  }

  /** The outcome of its create is unknown. */
  addPerhaps({ path, isSequential }: NewEphemeral): void {
    if (!isSequential) return this.add(path);
    const [parent, bytes] = [parentOf(`${path}0`), bytesOfEphemeral(path, true)];
    this.#unnamed.set(parent, (this.#unnamed.get(parent) ?? 0) + bytes);
    this.#bytes += bytes;
  }

  /** Any znode at this path is gone. */
  delete(path: string): void {
    const bytes = this.#paths.get(path);
    if (bytes === undefined) return;
    this.#paths.delete(path);
    this.#bytes -= bytes;
  }

  /** Makes sure that some znode is left, with one read if the oldest is. Call it right after an answered write. */
  verify(): void {
    const { oldest } = this;
    if (this.isRecounting || this.isEmpty) return;
    if (oldest === undefined) this.#lookAtAll();
    else this.#look(oldest, () => this.#lookAtAll());
  }

  recount(): void {
    // The server may not show yet what an earlier connection has created.
    const write: SessionRequest['write'] = (writer) => operations.sync.request.write(writer, { path: '/' });
    this.#read({ opCode: OpCode.sync, path: '/', write }, (code) => {
      if (code === ErrorCode.OK) this.#lookAtAll();
    });
  }

  #lookAtAll(): void {
    for (const path of this.#paths.keys()) this.#look(path);
    for (const parent of this.#unnamed.keys()) this.#list(parent);
  }

  #look(path: string, onGone?: () => void): void {
    const { opCode, request, response } = operations.exists;
    this.#read({ opCode, path, write: (writer) => request.write(writer, { path, watch: false }) }, (code, body) => {
      const isForeign = code === ErrorCode.OK && response.read(body).stat.ephemeralOwner !== this.#sessionId();
      if (!isForeign && code !== ErrorCode.NO_NODE) return;
      this.delete(path);
      onGone?.();
    });
  }

  #list(path: string): void {
    const { opCode, request, response } = operations.getChildren;
    this.#read({ opCode, path, write: (writer) => request.write(writer, { path, watch: false }) }, (code, body) => {
      if (code !== ErrorCode.OK && code !== ErrorCode.NO_NODE) return;
      for (const name of code === ErrorCode.OK ? response.read(body).children : []) {
        const child = joinPath(path, name);
        if (this.#paths.has(child)) continue;
        this.add(child);
        this.#look(child);
      }
      this.#bytes -= this.#unnamed.get(path) ?? 0;
      this.#unnamed.delete(path);
    });
  }

  #read(
    read: Pick<SessionRequest, 'opCode' | 'path' | 'write'>,
    onReply: (code: number, body: JuteReader) => void,
  ): void {
    this.#unansweredReads++;
    this.#sendFirst({
      ...read,
      settled: false,
      replyBytesMax: LONGEST_REPLY_BYTES,
      onReply: (code, body) => {
        // If that throws, `onFailure` follows.
        onReply(code, body);
        this.#unansweredReads--;
      },
      onFailure: () => void this.#unansweredReads--,
    });
  }
}
