/**
 * Checks the clients' replies and events against the complete history and its model. The zxid of each reply gives its
 * position in the history, so no search is needed. A write is known by the tag of its value, never by its xid:
 *
 * - B1 an acknowledged write is in the history, at that zxid; B2 it follows all writes that were acknowledged before it
 *   was sent;
 * - B3 its result matches the history, and a refusal has its reason; B4 no request is in it twice, and no transaction
 *   answers two; B8 a multi is there as a whole, or not at all;
 * - B5 a read shows exactly the state at its zxid; B7 after a sync, it shows all writes that were acknowledged before
 *   the sync was sent;
 * - B6 the zxids of a client's session never fall, on any server, and its writes are in the order in which they were sent;
 * - B9 the name of a sequential znode has the number of creates below its parent before it;
 * - C5 no reply says that the session has moved, because the server closes such a connection;
 * - C1 ephemerals live as long as their sessions (in the model); D1 D2 a watch fires once, before any reply that shows
 *   the change;
 * - D3 a watch that is set again on another connection reports at once what has changed meanwhile, and nothing else;
 * - D4 when the system is idle, all due events have arrived; E2 every call ends.
 */
import {
  CreateMode,
  ErrorCode,
  EventType,
  OpCode,
  type Txn,
  type TxnBody,
  toHex,
  type Zxid,
} from 'zookeeper-protocol-ts';
import type { Attachment, Call, Item, Outcome, Records, Request, Watch } from '../workload/records.ts';
import { isWrite, watchLeftBy } from '../workload/records.ts';
import type { HistoryChecker } from './history.ts';
import type { HistoryModel } from './model.ts';

/** Errors that create no transaction. */
const WITHOUT_TXN: readonly number[] = [ErrorCode.SESSION_EXPIRED, ErrorCode.THROTTLED_OP];

type Reply = Extract<Outcome, { readonly kind: 'replied' }>;
/** A watch that has not fired, and the zxid at which it must fire, if any. */
type LeftWatch = Watch & { readonly due: Zxid | undefined };
type WatchEvent = Pick<Extract<Item, { readonly kind: 'event' }>, 'path' | 'type'>;

export class CallChecker {
  readonly marks = new Map<string, number>();
  readonly #history: HistoryChecker;
  readonly #model: HistoryModel;
  readonly #lastZxid = new Map<string, Zxid>();
  readonly #syncFloor = new Map<string, Zxid>();
  /** The successful writes, by the tags of their values. */
  readonly #written = new Map<string, Txn>();
  readonly #answered = new Set<Zxid>();

  constructor(history: HistoryChecker, model: HistoryModel) {
    this.#history = history;
    this.#model = model;
    this.#indexWrites();
  }

  check({ calls, attachments }: Records): void {
    for (const call of calls) {
      if (call.outcome.kind === 'pending') throw new Error(`E2: ${describe(call)} has no end`);
      if (call.outcome.kind === 'unknown' && isWrite(call.request)) this.#checkUnknown(call);
    }
    this.#checkOrder(calls);
    this.#checkDeletes(calls);
    for (const attachment of attachments) {
      for (const item of attachment.items) {
        if (item.kind !== 'reply' || item.call.outcome.kind !== 'replied') continue;
        this.#checkReply(item.call, item.call.outcome);
      }
      this.#checkWatches(attachment);
    }
  }

  #indexWrites(): void {
    for (const txn of this.#history.txns) {
      const tag = tagIn(txn.body);
      if (tag === undefined) continue;
      const other = this.#written.get(tag);
      if (other !== undefined)
        throw new Error(`B4: ${toHex(other.header.zxid)} and ${toHex(txn.header.zxid)} are the same request ${tag}`);
      this.#written.set(tag, txn);
    }
  }

  /** Where the call has taken effect, if it has a value and was not refused. */
  #zxidOf({ request }: Call): Zxid | undefined {
    return 'data' in request ? this.#written.get(tagOf(request.data))?.header.zxid : undefined;
  }

  #checkOrder(calls: readonly Call[]): void {
    const last = new Map<string, Zxid>();
    for (const call of calls) {
      const { request, outcome } = call;
      const isDeleted = request.kind === 'delete' && outcome.kind === 'replied' && outcome.err === 0;
      const zxid = isDeleted ? outcome.zxid : this.#zxidOf(call);
      if (zxid === undefined) continue;
      if (zxid < (last.get(orderOf(call)) ?? 0n)) throw new Error(`B6: ${describe(call)} overtakes an earlier write`);
      last.set(orderOf(call), zxid);
    }
  }

  /** A delete has no value, so they are counted: each needs a call that was not refused. */
  #checkDeletes(calls: readonly Call[]): void {
    const left = new Map<string, number>();
    const add = (key: string, count: number) => left.set(key, (left.get(key) ?? 0) + count);
    for (const { request, session, outcome } of calls) {
      const isRefused = outcome.kind === 'replied' && outcome.err !== 0;
      if (request.kind === 'delete' && !isRefused) add(`${session} ${request.path}`, 1);
    }
    for (const { header, body } of this.#history.txns)
      if (body.type === OpCode.delete && header.cxid !== 0) add(`${header.sessionId} ${body.path}`, -1);
    for (const [key, count] of left) if (count < 0) throw new Error(`B4: ${key} is deleted more often than asked for`);
  }

  #checkUnknown(call: Call): void {
    if (!('data' in call.request)) return;
    const zxid = this.#zxidOf(call);
    this.#mark(zxid === undefined ? 'unknown, not done' : 'unknown, done');
    if (zxid !== undefined && zxid <= call.floor)
      throw new Error(`B2: ${describe(call)} is at ${toHex(zxid)}, and ${toHex(call.floor)} was acknowledged before`);
  }

  #checkReply(call: Call, reply: Reply): void {
    const { request } = call;
    const session = orderOf(call);
    if (reply.err === ErrorCode.SESSION_MOVED)
      throw new Error(`C5: ${describe(call)} on a connection that can't write`);
    const isRefused = reply.err !== 0 || reply.answer.isRefused === true;
    if (isRefused && this.#zxidOf(call) !== undefined) throw new Error(`B3: ${describe(call)} has happened`);
    if (WITHOUT_TXN.includes(reply.err)) return this.#mark('refused without a zxid');
    const last = this.#lastZxid.get(session) ?? 0n;
    if (reply.zxid < last) throw new Error(`B6: ${describe(call)} after a reply at ${toHex(last)}`);
    this.#lastZxid.set(session, reply.zxid);
    const floor = this.#syncFloor.get(session) ?? 0n;
    if (reply.zxid < floor) throw new Error(`B7: ${describe(call)} behind a sync that promised ${toHex(floor)}`);
    this.#mark(reply.err === 0 ? request.kind : `${request.kind} refused`);
    switch (request.kind) {
      case 'get':
      case 'exists':
      case 'children':
        return this.#checkRead(call, reply);
      case 'sync':
        if (reply.zxid < call.floor) throw new Error(`B7: ${describe(call)}, ${toHex(call.floor)} was acknowledged`);
        this.#syncFloor.set(session, call.floor);
        return;
      case 'close':
        return;
      default:
        return this.#checkWrite(call, reply);
    }
  }

  #checkWrite(call: Call, { zxid, err, answer }: Reply): void {
    const txn = this.#history.find(zxid);
    if (txn === undefined || txn.header.sessionId !== call.session)
      throw new Error(`B1: ${describe(call)} is not in the history`);
    if (this.#answered.has(zxid)) throw new Error(`B4: ${describe(call)} has the answer of another request`);
    this.#answered.add(zxid);
    if (zxid <= call.floor) throw new Error(`B2: ${describe(call)}, ${toHex(call.floor)} was acknowledged before`);
    const { body } = txn;
    if (body.type === OpCode.error) {
      if (body.err !== err) throw new Error(`B3: ${describe(call)} is error ${body.err} in the history`);
      if (err !== this.#refusalOf(call.request, zxid)) throw new Error(`B3: ${describe(call)} has no such reason`);
      return;
    }
    const isRefused = isRefusal(body);
    if (!isRefused && !isFor(call.request, body))
      throw new Error(`B1: ${describe(call)} has the answer of another request`);
    if (body.type === OpCode.multi) {
      if (isRefused !== (answer.isRefused ?? true)) throw new Error(`B8: ${describe(call)}`);
      return;
    }
    if (err !== 0) throw new Error(`B3: ${describe(call)} has happened`);
    if ('path' in body && answer.path !== undefined && body.path !== answer.path)
      throw new Error(`B3: ${describe(call)} has created ${body.path}`);
    if ('parentCversion' in body && isSequential(call.request)) {
      // The model has compared the count with the history.
      const expected = `${call.request.path}${String(body.parentCversion - 1).padStart(10, '0')}`;
      if (body.path !== expected) throw new Error(`B9: ${describe(call)}, and ${expected} was next`);
    }
    if (body.type === OpCode.setData && answer.stat?.version !== body.version)
      throw new Error(`B3: ${describe(call)} has made version ${body.version}`);
  }

  /** The error that the state at this zxid has for a single write. */
  #refusalOf(request: Request, zxid: Zxid): number {
    if (!('path' in request)) return ErrorCode.OK;
    const state = this.#model.at(request.path, zxid);
    if (request.kind === 'create') return state === undefined ? ErrorCode.OK : ErrorCode.NODE_EXISTS;
    if (state === undefined) return ErrorCode.NO_NODE;
    const isOutdated = request.kind === 'set' && request.version !== -1 && request.version !== state.version;
    return isOutdated ? ErrorCode.BAD_VERSION : ErrorCode.OK;
  }

  #checkRead(call: Call, { zxid, err, answer }: Reply): void {
    const { request } = call;
    if (request.kind !== 'get' && request.kind !== 'exists' && request.kind !== 'children') return;
    const state = this.#model.at(request.path, zxid);
    if (state === undefined) {
      if (err !== ErrorCode.NO_NODE) throw new Error(`B5: ${describe(call)} shows what there is not`);
      return;
    }
    const { stat, data, children } = answer;
    const isRight =
      request.kind === 'children'
        ? children?.join() === state.children.join()
        : (request.kind === 'exists' || data === state.data) &&
          stat?.version === state.version &&
          stat.mzxid === state.mzxid &&
          stat.czxid === state.czxid &&
          stat.ephemeralOwner === state.owner;
    if (err !== 0 || !isRight) throw new Error(`B5: ${describe(call)} shows ${show(answer)} for ${show(state)}`);
  }

  /** A one-shot watch must report the first change after it was set, before any reply shows that change. */
  #checkWatches({ carried, items }: Attachment): void {
    const watched = new Map<string, LeftWatch>();
    const leave = (watch: Watch, since: Zxid): void => {
      watched.set(watch.path, { ...watch, due: this.#model.nextDataChange(watch.path, since) });
    };
    for (const watch of carried.watches) leave(watch, carried.since);
    const rewatched = items.find(({ kind }) => kind === 'rewatched');
    const rewatchedAt = rewatched?.kind === 'rewatched' ? rewatched.zxid : undefined;
    let isCatchingUp = carried.watches.length > 0;
    for (const item of items) {
      switch (item.kind) {
        case 'event': {
          const watch = watched.get(item.path);
          if (watch === undefined) throw new Error(`D2: an event about ${item.path}, which nobody watches`);
          if (isCatchingUp) this.#checkLateEvent(item, watch, rewatchedAt);
          else this.#checkEvent(item, watch);
          watched.delete(item.path);
          break;
        }
        case 'rewatched':
          isCatchingUp = false;
          this.#mark('watches set again');
          // A znode that was created and deleted meanwhile causes no event, and its watch stays.
          for (const watch of [...watched.values()])
            if (!watch.wasThere && this.#model.at(watch.path, item.zxid) === undefined) leave(watch, item.zxid);
          this.#requireTold(watched, item.zxid, () => 'D3: watches are set again');
          break;
        case 'rested':
          this.#mark('rested');
          this.#requireTold(watched, item.zxid, () => 'D4: all is quiet');
          break;
        case 'reply': {
          const { request, outcome } = item.call;
          if (outcome.kind !== 'replied') break;
          this.#requireTold(watched, outcome.zxid, () => `D1: ${describe(item.call)}`);
          const left = watchLeftBy(request, outcome.err);
          if (left !== undefined && !watched.has(left.path)) leave(left, outcome.zxid);
        }
      }
    }
  }

  #requireTold(watched: ReadonlyMap<string, LeftWatch>, zxid: Zxid, when: () => string): void {
    for (const { path, due } of watched.values())
      if (due !== undefined && due <= zxid)
        throw new Error(`${when()} before the event about ${path} at ${toHex(due)}`);
  }

  #checkEvent({ path, type }: WatchEvent, { wasThere, due }: LeftWatch): void {
    if (due === undefined) throw new Error(`D2: an event about ${path}, which does not change`);
    this.#checkType({ path, type }, wasThere, due);
    this.#mark(wasThere ? 'watch told' : 'creation told');
  }

  /** An event for a change during a disconnection must match the state at the time when the watch is set again. */
  #checkLateEvent({ path, type }: WatchEvent, { wasThere, due }: LeftWatch, rewatchedAt: Zxid | undefined): void {
    if (due === undefined) throw new Error(`D3: an event about ${path}, which does not change`);
    // The connection ended before that was known.
    if (rewatchedAt === undefined) return;
    if (due > rewatchedAt) throw new Error(`D3: an event about ${path} at ${toHex(rewatchedAt)}, too early`);
    this.#checkType({ path, type }, wasThere, rewatchedAt);
    this.#mark(`${wasThere ? 'watch' : 'creation'} told after a reconnect`);
  }

  #checkType({ path, type }: WatchEvent, wasThere: boolean, zxid: Zxid): void {
    const isThere = this.#model.at(path, zxid) !== undefined;
    const change = wasThere ? EventType.NodeDataChanged : EventType.NodeCreated;
    if (type !== (isThere ? change : EventType.NodeDeleted) || (!wasThere && !isThere))
      throw new Error(`D2: event ${type} about ${path}, which is ${isThere ? 'there' : 'gone'} at ${toHex(zxid)}`);
  }

  #mark(name: string): void {
    this.marks.set(name, (this.marks.get(name) ?? 0) + 1);
  }
}

/** The calls that must keep their order share this. */
const orderOf = ({ client, session }: Call): string => `${client} ${session}`;

const TAG_BYTES_MAX = 32;
const tagOf = (value: string): string => value.slice(0, TAG_BYTES_MAX).trimEnd();

const isRefusal = (body: TxnBody): boolean =>
  body.type === OpCode.multi ? body.txns.some(isRefusal) : body.type === OpCode.error;

/** The tag of the value that a transaction has stored. The parts of a multi share one. */
function tagIn(body: TxnBody): string | undefined {
  const part = body.type === OpCode.multi && !isRefusal(body) ? body.txns[0] : body;
  if (part === undefined || part.type === OpCode.reconfig || !('data' in part) || !part.data?.length) return undefined;
  return tagOf(Buffer.from(part.data.subarray(0, TAG_BYTES_MAX)).toString());
}

function isFor(request: Request, body: TxnBody): boolean {
  if (request.kind === 'delete') return body.type === OpCode.delete && body.path === request.path;
  return 'data' in request && (tagIn(body) ?? '') === tagOf(request.data);
}

const isSequential = (request: Call['request']): request is Extract<Call['request'], { readonly kind: 'create' }> =>
  request.kind === 'create' &&
  (request.mode === CreateMode.EPHEMERAL_SEQUENTIAL || request.mode === CreateMode.PERSISTENT_SEQUENTIAL);

const show = (value: unknown): string =>
  JSON.stringify(value, (key, each: unknown) => {
    if (key === 'data' && typeof each === 'string') return tagOf(each);
    return typeof each === 'bigint' ? toHex(each) : each;
  });

const describe = ({ request, session, xid, outcome }: Call): string =>
  `${show(request)}, request ${xid} of session ${toHex(session)}, ${show(outcome)}`;
