/**
 * The requests that keep the proof of a lease young, where those of the program don't. See `lease-proof.ts`.
 *
 * What must always hold:
 * - A heartbeat is sent only when a part of the proof is a quarter of the timeout old, and never two at once.
 * - It is a `sync` only if the server is known to bear that. Otherwise it is a check, which the servers log.
 */
import { ErrorCode, type JuteReader, OpCode, operations } from 'zookeeper-protocol-ts';
import { errorFromCode } from '../errors/errors.ts';
import { type CheckedZnode, SYSTEM_PATH } from './checked-znode.ts';
import type { Lease } from './lease.ts';
import type { LeaseProof } from './lease-proof.ts';
import type { SessionRequest } from './request/session-request.ts';
import type { ServerVersion } from './server-version.ts';

/** Of the session timeout. The rest of the grace must outlast a frozen leader, and the election after it. */
const AGE_SHARE_MAX = 1 / 4;
/** Of the session timeout: the pause after a heartbeat that the server has refused. */
const RETRY_SHARE = 1 / 32;

/** A check that fails in these ways was committed too, for a living session. */
const HARMLESS: readonly number[] = [ErrorCode.NO_AUTH, ErrorCode.NO_NODE];

/** The session's ephemeral znodes. */
export interface Holdings {
  readonly isEmpty: boolean;
  /** Finds out whether others have deleted them. */
  verify(): void;
}

interface HeartbeatsOptions {
  readonly lease: Lease;
  readonly proof: LeaseProof;
  readonly holdings: Holdings;
  readonly checked: CheckedZnode;
  readonly version: ServerVersion;
}

/** For one connection. Times are those of the lease's clock. */
export class Heartbeats {
  readonly #it: HeartbeatsOptions;
  #notBefore = -Infinity;
  #isUnderWay = false;

  constructor(options: HeartbeatsOptions) {
    this.#it = options;
  }

  /** Whether a heartbeat waits for its answer. */
  get isUnderWay(): boolean {
    return this.#isUnderWay;
  }

  get dueAt(): number {
    if (this.#isUnderWay) return Infinity;
    const { lease, proof } = this.#it;
    const renewalDueAt = Math.max(proof.renewedAt + AGE_SHARE_MAX * lease.timeoutMs, proof.advancesAt);
    return Math.max(Math.min(renewalDueAt, this.#commitDueAt), this.#notBefore);
  }

  /** A session without znodes needs no commit: the create of the first one is that. */
  get #commitDueAt(): number {
    const { lease, proof, holdings } = this.#it;
    return holdings.isEmpty ? Infinity : proof.committedAt + AGE_SHARE_MAX * lease.timeoutMs;
  }

  /** Asks what the heartbeats need to know, when they are half due. So a short script asks nothing. */
  prepare(): void {
    const { lease, proof, checked, version } = this.#it;
    if (lease.now() < proof.renewedAt + (AGE_SHARE_MAX / 2) * lease.timeoutMs) return;
    version.ask();
    checked.prepare();
  }

  /** The heartbeat that is due, to be sent now. */
  next(): SessionRequest {
    const { lease, checked, version } = this.#it;
    const sentAt = lease.now();
    const isCheck = !version.bearsSyncs || sentAt >= this.#commitDueAt;
    this.#isUnderWay = true;
    const path = isCheck ? checked.path : SYSTEM_PATH;
    return {
      opCode: isCheck ? OpCode.multi : OpCode.sync,
      path,
      settled: false,
      write: (writer) =>
        isCheck
          ? operations.multi.request.write(writer, [{ type: OpCode.check, request: { path, version: -1 } }])
          : operations.sync.request.write(writer, { path }),
      onReply: (code, body) => {
        this.#isUnderWay = false;
        if (code !== ErrorCode.OK) this.#notBefore = sentAt + RETRY_SHARE * lease.timeoutMs;
        else if (isCheck) this.#onChecked(body);
      },
      // The next connection starts over.
      onFailure: () => undefined,
    };
  }

  #onChecked(body: JuteReader): void {
    const [result] = operations.multi.response.read(body);
    // The session has expired or moved. That drops the connection.
    if (result?.type === OpCode.error && !HARMLESS.includes(result.err)) throw errorFromCode(result.err);
    if (result?.type === OpCode.error && result.err === ErrorCode.NO_AUTH) this.#it.checked.onRefused();
    this.#it.holdings.verify();
  }
}
