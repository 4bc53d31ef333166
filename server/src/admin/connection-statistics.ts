import { OpCode, operationOf, type Zxid } from 'zookeeper-protocol-ts';
import type { Millis } from '../ports.ts';
import { Stamp } from '../tree/stamp.ts';

/**
 * The statistics that `cons` reports for one connection, since it opened or since `crst` (Apache ZooKeeper's
 * `ServerCnxn`). Even idle connections have them, so they are plain numbers that each request overwrites.
 */
export class ConnectionStatistics {
  /** Wall-clock time. `reset` keeps it. */
  readonly establishedAt: Millis;
  packetsReceived = 0;
  packetsSent = 0;
  /** The operation code answered last; undefined before the first. */
  lastOperation: number | undefined;
  /** The xid of the last ordinary request, excluding pings and other special xids; -1 before the first. */
  lastXid = -1;
  #last: Stamp | undefined;
  /** On the monotonic clock. */
  lastResponseAt: Millis = 0;
  lastLatencyMs: Millis = 0;
  #answers = 0;
  #latencySum: Millis = 0;
  #latencyMin: Millis = Number.POSITIVE_INFINITY;
  #latencyMax: Millis = 0;

  constructor(establishedAt: Millis) {
    this.establishedAt = establishedAt;
  }

  /** The zxid in the last reply; undefined before the first. */
  get lastZxid(): Zxid | undefined {
    return this.#last?.zxid;
  }

  set lastZxid(zxid: Zxid | undefined) {
    this.#last = zxid === undefined ? undefined : Stamp.of(zxid);
  }

  /** Records a reply. `arrivedAt` and `now` are monotonic times. */
  recordAnswer(operation: number, xid: number, zxid: Zxid | Stamp, arrivedAt: Millis, now: Millis): void {
    this.lastOperation = operation;
    if (xid >= 0) this.lastXid = xid;
    const { epoch, counter } = typeof zxid === 'bigint' ? Stamp.of(zxid) : zxid;
    this.#last ??= new Stamp();
    this.#last.setZxid(epoch, counter);
    this.lastResponseAt = now;
    const latencyMs = now - arrivedAt;
    this.lastLatencyMs = latencyMs;
    this.#answers++;
    this.#latencySum += latencyMs;
    if (latencyMs < this.#latencyMin) this.#latencyMin = latencyMs;
    if (latencyMs > this.#latencyMax) this.#latencyMax = latencyMs;
  }

  /** In whole ms, including the average, as in Apache ZooKeeper. */
  get latency(): { readonly min: Millis; readonly average: Millis; readonly max: Millis } {
    if (this.#answers === 0) return { min: 0, average: 0, max: 0 };
    return {
      min: Math.floor(this.#latencyMin),
      average: Math.floor(this.#latencySum / this.#answers),
      max: Math.floor(this.#latencyMax),
    };
  }

  reset(): void {
    this.packetsReceived = 0;
    this.packetsSent = 0;
    this.lastOperation = undefined;
    this.lastXid = -1;
    this.lastZxid = undefined;
    this.lastResponseAt = 0;
    this.lastLatencyMs = 0;
    this.#answers = 0;
    this.#latencySum = 0;
    this.#latencyMin = Number.POSITIVE_INFINITY;
    this.#latencyMax = 0;
  }
}

/** Apache ZooKeeper's short name of an operation, `NA` for none. */
export function shortNameOf(opCode: number | undefined): string {
  if (opCode === OpCode.createSession) return 'SESS';
  return (opCode === undefined ? undefined : operationOf(opCode)?.shortName) ?? 'NA';
}
