import {
  type Codec,
  ErrorCode,
  type JuteReader,
  JuteWriter,
  MarshallingError,
  OpCode,
  opCodeName,
  operations,
  requestKindOf,
  toHex,
  toZxid,
  ZERO_ZXID,
} from 'zookeeper-protocol-ts';
import type { ServerMetrics, Summary } from '../admin/metrics.ts';
import type { ServerStatistics } from '../admin/server-statistics.ts';
import type { ApplyReport } from '../apply-report.ts';
import type { ClientConnection } from '../connection/client-connection.ts';
import { RateLimitedLog } from '../connection/rate-limited-log.ts';
import type { Database } from '../database.ts';
import { type Clock, type Hash, log, type Millis, type RunLog } from '../ports.ts';
import { authenticate, type CredentialSettings, namesOtherEnsemble } from '../request/authenticate.ts';
import { read } from '../request/read.ts';
import { writeReplyBody } from '../request/reply.ts';
import type { ClientRequest, Request } from '../request/request.ts';
import { setWatches } from '../request/set-watches.ts';
import type { TxnFields } from '../txn-record.ts';
import type { WatchRefusal, WatchTable } from '../watch/watch-table.ts';
import type { LeasePromise } from './lease-promise.ts';
import type { OfferDesk } from './offer-desk.ts';

export interface AnswersOptions {
  readonly clock: Clock;
  readonly runLog: RunLog;
  readonly hash: Hash;
  readonly config: CredentialSettings;
  readonly statistics: ServerStatistics;
  readonly metrics: ServerMetrics;
  readonly database: Database;
  readonly watches: WatchTable<ClientConnection>;
  readonly promise: LeasePromise;
  readonly desk?: OfferDesk | undefined;
}

/**
 * Writes the replies to clients (Apache ZooKeeper's `FinalRequestProcessor`). It executes reads and connection-level
 * requests, and reports the results of writes. `pipeline.ts` decides when each request runs.
 *
 * Invariant: each request gets one reply, in session order (REQ-2). Earlier watch events precede the reply. Only
 * credentials, and the pings of a client that has asked for the promise of leases, overtake earlier requests.
 */
export class Answers {
  readonly #clock: Clock;
  readonly #runLog: RunLog;
  readonly #refusals: RateLimitedLog;
  readonly #hash: Hash;
  readonly #config: CredentialSettings;
  readonly #statistics: ServerStatistics;
  readonly #metrics: ServerMetrics;
  readonly #database: Database;
  readonly #watches: WatchTable<ClientConnection>;
  readonly #promise: LeasePromise;
  readonly #desk: OfferDesk | undefined;
  #now: Millis = 0;
  #sinceClockRead = CLOCK_INTERVAL;

  constructor(options: AnswersOptions) {
    this.#clock = options.clock;
    this.#runLog = options.runLog;
    this.#refusals = new RateLimitedLog(options.runLog);
    this.#hash = options.hash;
    this.#config = options.config;
    this.#statistics = options.statistics;
    this.#metrics = options.metrics;
    this.#database = options.database;
    this.#watches = options.watches;
    this.#promise = options.promise;
    this.#desk = options.desk;
  }

  /** Call this before a run of replies. Their latencies share readings, because the clock costs a tenth of a read. */
  readClock(): Millis {
    this.#sinceClockRead = 0;
    this.#now = this.#clock.now();
    return this.#now;
  }

  /** Executes a request that needs no quorum: a read or a connection-level request. */
  execute(request: ClientRequest<ClientConnection>): void {
    if (request.origin.cutOffIfOverrun()) return;
    this.#executeAndAnswer(request);
    const refusal = this.#watches.takeRefusal();
    if (refusal !== undefined) this.#logRefusedWatch(request, refusal);
  }

  #logRefusedWatch({ sessionId }: Request, refusal: WatchRefusal): void {
    const [session, path] = [toHex(sessionId), excerpt(refusal.path)];
    const line = `session ${session}: the watch on ${path} is refused, because it would exceed ${refusal.limit}`;
    this.#refusals.refused(refusal.limit, line, this.#clock.now(), { session, path });
  }

  #executeAndAnswer(request: ClientRequest<ClientConnection>): void {
    const { origin: connection, type, xid } = request;
    switch (type) {
      case OpCode.ping:
        return this.#answer(request);
      case OpCode.setWatches:
      case OpCode.setWatches2:
        return this.#setWatches(request);
    }
    if (requestKindOf(type) === undefined) return this.#refuse(request);
    this.#promise.onRead(request);
    this.#desk?.onRead(request);
    const writer = connection.startReply(xid, this.#database.last);
    const traffic = this.#metrics.summarySets.read_per_namespace;
    connection.endReply(read(request, this.#database.tree, this.#watches, writer, traffic, this.#promise.isMade));
    this.record(request, connection, this.#metrics.summaries.readlatency);
  }

  /** Rejects a request that waited longer than `throttled_op_wait_time`. */
  refuseLate({ origin: connection, xid }: ClientRequest<ClientConnection>): void {
    if (connection.cutOffIfOverrun()) return;
    connection.startReply(xid, ZERO_ZXID);
    connection.endReply(ErrorCode.THROTTLED_OP);
  }

  /** Rejects a request without a transaction. */
  reject(request: ClientRequest<ClientConnection>, error: ErrorCode): void {
    if (!request.origin.cutOffIfOverrun()) this.#answer(request, () => error);
  }

  /** Replies with the result of a write. */
  answerWrite(request: ClientRequest<ClientConnection>, txn: TxnFields, report: ApplyReport): void {
    const { origin: connection, xid } = request;
    if (connection.isClosed) return this.#countStale();
    const writer = connection.startReply(xid, this.#database.last);
    if (report.error === ErrorCode.OK) writeReplyBody(request, txn, report, this.#database, writer);
    connection.endReply(report.error);
    this.record(request, connection, this.#metrics.summaries.updatelatency);
  }

  /** Replies to a sync, after all earlier proposals have been applied. */
  answerSync(request: ClientRequest<ClientConnection>): void {
    this.#answer(request, (writer) => {
      operations.sync.response.write(writer, operations.sync.request.read(request.body));
      return ErrorCode.OK;
    });
  }

  /** Replies to closeSession. */
  answerClose(request: ClientRequest<ClientConnection>): void {
    this.#answer(request);
  }

  /** Handles an auth packet. Invalid or malformed credentials close the connection. */
  authenticate({ origin: connection, xid, body }: ClientRequest<ClientConnection>): void {
    if (connection.isClosed) return;
    const packet = readOrUndefined(operations.auth.request, body);
    if (packet === undefined) return connection.close('unreadable credentials');
    if (namesOtherEnsemble(packet, this.#config))
      return connection.close('it expects another ensemble (ensembleAuthName)');
    const scheme = excerpt(String(packet.scheme));
    const { identities } = connection;
    const proved = authenticate(packet, {
      address: connection.remoteHost,
      identities,
      config: this.#config,
      hash: this.#hash,
    });
    const succeeded = proved !== undefined && connection.addIdentities(proved);
    connection.startReply(xid, ZERO_ZXID);
    connection.endReply(succeeded ? ErrorCode.OK : ErrorCode.AUTH_FAILED);
    if (!succeeded) return connection.close(`authentication by ${scheme} failed`);
    // Repeated credentials must not fill the run log.
    if (connection.identities === identities) return;
    const session = toHex(connection.sessionId);
    log(this.#runLog, 'info', `session ${session}: authentication by ${scheme} succeeded for ${connection.remote}`, {
      session,
      client: connection.remote,
    });
  }

  /**
   * Records a reply for `srvr`, `cons` and the metrics.
   * @param byKind the latency summary for reads or for writes
   */
  record({ type, xid, arrivedAt }: Request, { statistics }: ClientConnection, byKind: Summary): void {
    const now = ++this.#sinceClockRead < CLOCK_INTERVAL ? this.#now : this.readClock();
    this.#statistics.latency.record(now - arrivedAt);
    byKind.record(now - arrivedAt);
    statistics.recordAnswer(type, xid, this.#database.last, arrivedAt, now);
  }

  /** Replies UNIMPLEMENTED to an operation that clients may not send, and closes the connection. */
  #refuse({ origin: connection, xid, type }: ClientRequest<ClientConnection>): void {
    connection.startReply(xid, UNIMPLEMENTED_ZXID);
    connection.endReply(ErrorCode.UNIMPLEMENTED);
    connection.close(`it asked for ${opCodeName(type)}, which is no operation of the protocol`);
  }

  #setWatches(request: ClientRequest<ClientConnection>): void {
    const operation = request.type === OpCode.setWatches ? operations.setWatches : operations.setWatches2;
    this.#answer(request, () => {
      const wanted = operation.request.read(request.body);
      return setWatches(wanted, this.#database.tree, this.#watches, request.origin, (watcher, type, path) =>
        watcher.notify(type, path),
      );
    });
  }

  /** Replies to a connection-level request. A malformed body gets MARSHALLING_ERROR. */
  #answer(request: ClientRequest<ClientConnection>, act?: (writer: JuteWriter) => ErrorCode): void {
    const { origin: connection, xid } = request;
    if (connection.isClosed) return this.#countStale();
    // Pings are frequent and have no body, so they allocate no writer.
    const body = act && new JuteWriter();
    let error: ErrorCode = ErrorCode.OK;
    try {
      // Run `act` first: the events that it sends must precede the reply.
      if (act !== undefined && body !== undefined) error = act(body);
    } catch (failure) {
      if (!(failure instanceof MarshallingError)) throw failure;
      error = ErrorCode.MARSHALLING_ERROR;
    }
    const reply = connection.startReply(xid, this.#database.last);
    if (body !== undefined) reply.writeRaw(body.take());
    connection.endReply(error);
    this.record(request, connection, this.#metrics.summaries.readlatency);
  }

  /** Counts a reply whose connection has closed. */
  #countStale(): void {
    this.#metrics.counters.stale_replies++;
  }
}

/** Within a run, the clock is read again after this many replies. */
const CLOCK_INTERVAL = 16;

/** Shortens client-supplied text for the run log. It may be a megabyte long. */
const excerpt = (text: string): string => (text.length > 200 ? `${text.slice(0, 200)}…` : text);

/** The zxid in Apache ZooKeeper's reply to an unknown operation. */
const UNIMPLEMENTED_ZXID = toZxid(-1n);

/** A request, or undefined if it is malformed. */
function readOrUndefined<T>(codec: Codec<T>, body: JuteReader): T | undefined {
  try {
    return codec.read(body);
  } catch (error) {
    if (error instanceof MarshallingError) return undefined;
    throw error;
  }
}
