/** Rewrites one connection, frame by frame, so that our server looks like ClickHouse Keeper to the client. */
import {
  type AddWatchRequest,
  type Codec,
  connectRequest,
  connectResponse,
  ErrorCode,
  FrameReader,
  type GetDataRequest,
  JuteReader,
  JuteWriter,
  type MultiOperation,
  type MultiResult,
  NO_SESSION,
  OpCode,
  opCodeName,
  operationOf,
  operations,
  PASSWORD_BYTES,
  type ReplyHeader,
  replyHeader,
  requestHeader,
  SpecialXid,
  type WatchesRequest,
  watcherEvent,
  type Xid,
  ZERO_ZXID,
} from 'zookeeper-protocol-ts';
import type { Direction, Rewriter } from '../client/tcp-proxy.fixture.ts';
import type { KeeperProfile } from './keeper-profiles.ts';
import type { Answer, KeeperTree } from './keeper-tree.ts';
import { KeeperWatches } from './keeper-watches.ts';

export interface KeeperConnectionOptions {
  readonly profile: KeeperProfile;
  readonly tree: KeeperTree;
  /** Receives the name of the operation that the profile lacks. */
  onHangUp(operation: string): void;
}

/** A request whose reply may need a translation. */
type Pending =
  | { readonly kind: 'single'; readonly type: number; readonly path: string; readonly response: Codec<object> }
  | { readonly kind: 'multi'; readonly type: number; readonly parts: readonly MultiOperation[] };

const NO_PASSWORD = Buffer.alloc(PASSWORD_BYTES);
/** The limit is the server's matter. */
const newFrameReader = () => new FrameReader({ frameBytesMax: 2 ** 30 });

export class KeeperConnection implements Rewriter {
  readonly #options: KeeperConnectionOptions;
  readonly #frames = { request: newFrameReader(), reply: newFrameReader() };
  readonly #isHandshakeOver = { request: false, reply: false };
  readonly #pending = new Map<Xid, Pending>();
  readonly #watches = new KeeperWatches();
  #hasHungUp = false;

  constructor(options: KeeperConnectionOptions) {
    this.#options = options;
  }

  rewrite(direction: Direction, bytes: Buffer): ReturnType<Rewriter['rewrite']> {
    const out = new JuteWriter();
    const frames = this.#frames[direction];
    frames.push(bytes);
    for (let frame = frames.next(); frame !== undefined && !this.#hasHungUp; frame = frames.next()) {
      if (!this.#isHandshakeOver[direction]) writeHandshake(out, direction, new JuteReader(frame));
      else if (direction === 'request') this.#onRequest(out, frame);
      else this.#onReply(out, frame);
      this.#isHandshakeOver[direction] = true;
    }
    return { bytes: out.take(), hangsUp: this.#hasHungUp };
  }

  #onRequest(out: JuteWriter, frame: Buffer): void {
    const { profile, onHangUp } = this.#options;
    const reader = new JuteReader(frame);
    const { xid, type } = requestHeader.read(reader);
    const isMulti = type === OpCode.multi || type === OpCode.multiRead;
    const parts = isMulti ? operations.multi.request.read(reader) : [];
    const lacking = [type, ...parts.map((part) => part.type)].find((each) => !profile.operations.has(each));
    if (lacking !== undefined) {
      this.#hasHungUp = true;
      onHangUp(opCodeName(lacking));
      return;
    }
    if (isMulti) this.#pending.set(xid, { kind: 'multi', type, parts });
    else this.#onSingleRequest(xid, type, reader);
    out.writeBuffer(frame);
  }

  #onSingleRequest(xid: Xid, type: number, reader: JuteReader): void {
    const operation = operationOf(type);
    const request = operation?.request.read(reader);
    if (operation === undefined || typeof request !== 'object' || !('path' in request)) return;
    const { path } = request;
    // The operation code says which fields the request has.
    if (type === OpCode.addWatch) this.#watches.add(path, (request as AddWatchRequest).mode);
    if (type === OpCode.removeWatches) this.#watches.remove(path, (request as WatchesRequest).type);
    if ((type === OpCode.exists || type === OpCode.getData) && (request as GetDataRequest).watch)
      this.#watches.addOneShot(path);
    // Each codec reads and writes only its own fields, and a translation keeps them.
    this.#pending.set(xid, { kind: 'single', type, path, response: operation.response as Codec<object> });
  }

  #onReply(out: JuteWriter, frame: Buffer): void {
    const reader = new JuteReader(frame);
    const header = replyHeader.read(reader);
    if (header.xid === SpecialXid.notification) return this.#onNotification(out, header, reader);
    const pending = this.#pending.get(header.xid);
    this.#pending.delete(header.xid);
    const isOk = header.err === ErrorCode.OK;
    if (pending?.kind === 'single') {
      const body = isOk ? pending.response.read(reader) : {};
      const answer = this.#options.tree.translate({ ...pending, zxid: header.zxid }, { ...body, err: header.err });
      writeFrame(out, () => {
        replyHeader.write(out, { ...header, err: answer.err });
        if (answer.err === ErrorCode.OK) pending.response.write(out, answer);
      });
    } else if (pending?.kind === 'multi' && isOk) this.#onMultiReply(out, header, pending, reader);
    else out.writeBuffer(frame);
  }

  #onMultiReply(out: JuteWriter, header: ReplyHeader, multi: Pending & { kind: 'multi' }, reader: JuteReader): void {
    const results = operations.multi.response.read(reader);
    writeFrame(out, () => {
      replyHeader.write(out, header);
      if (multi.type === OpCode.multi && results.some(isFailure)) return operations.multi.response.write(out, results);
      for (const [index, { type, request }] of multi.parts.entries()) {
        const answer = { err: ErrorCode.OK, ...results[index] };
        writePart(out, type, this.#options.tree.translate({ type, path: request.path, zxid: header.zxid }, answer));
      }
      // An empty list is just the end mark.
      operations.multi.response.write(out, []);
    });
  }

  #onNotification(out: JuteWriter, header: ReplyHeader, reader: JuteReader): void {
    const event = watcherEvent.read(reader);
    for (const path of this.#watches.pathsFor(event)) {
      writeFrame(out, () => {
        replyHeader.write(out, header);
        watcherEvent.write(out, { ...event, path });
      });
    }
  }
}

const isFailure = ({ type }: MultiResult): boolean => type === OpCode.error;

/**
 * Keeper ignores the old session and the last zxid, and opens a new session (ClickHouse/ClickHouse#116690). The old one
 * lives until its timeout. The reply has a password of zeros, and no read-only byte.
 */
function writeHandshake(out: JuteWriter, direction: Direction, reader: JuteReader): void {
  const asNew = { sessionId: NO_SESSION, password: NO_PASSWORD, lastZxidSeen: ZERO_ZXID };
  writeFrame(out, () => {
    if (direction === 'request') connectRequest.write(out, { ...connectRequest.read(reader), ...asNew });
    else connectResponse.write(out, { ...connectResponse.read(reader), password: NO_PASSWORD, readOnly: undefined });
  });
}

/** A failed part of a multiRead keeps its operation code, and has no body. ZooKeeper sends the code -1 and a body. */
function writePart(out: JuteWriter, type: number, answer: Answer): void {
  out.writeInt(type);
  out.writeBool(false);
  out.writeInt(answer.err);
  // The answer has the fields of this operation's reply.
  if (answer.err === ErrorCode.OK) (operationOf(type)?.response as Codec<object> | undefined)?.write(out, answer);
}

function writeFrame(out: JuteWriter, writeContent: () => void): void {
  const mark = out.startFrame();
  writeContent();
  out.endFrame(mark);
}
