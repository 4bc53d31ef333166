/**
 * Chooses the znode that a session's heartbeats check. A check needs the right to read. One that is refused still proves the
 * lease, but it is an error in Apache's audit log. So each refusal moves on to the next candidate.
 */
import { ErrorCode, operations, parentOf } from 'zookeeper-protocol-ts';
import type { Ephemerals } from './budget/ephemerals.ts';
import type { SessionRequest } from './request/session-request.ts';

/** It comes first because nobody can delete it. No chroot applies. */
export const SYSTEM_PATH = '/zookeeper';

export class CheckedZnode {
  readonly #ephemerals: Ephemerals;
  readonly #sendFirst: (request: SessionRequest) => void;
  #refusals = 0;
  #isPrepared = false;

  /** @param sendFirst puts a request ahead of all that wait */
  constructor(ephemerals: Ephemerals, sendFirst: (request: SessionRequest) => void) {
    this.#ephemerals = ephemerals;
    this.#sendFirst = sendFirst;
  }

  get path(): string {
    const { oldest } = this.#ephemerals;
    const candidates = oldest === undefined ? [SYSTEM_PATH, '/'] : [SYSTEM_PATH, oldest, parentOf(oldest)];
    return candidates[this.#refusals % candidates.length] ?? SYSTEM_PATH;
  }

  /** Tries the first candidate before a holder's first check, with a read. The audit log has no reads. */
  prepare(): void {
    if (this.#isPrepared) return;
    this.#isPrepared = true;
    const { opCode, request } = operations.getData;
    this.#sendFirst({
      opCode,
      path: SYSTEM_PATH,
      settled: false,
      write: (writer) => request.write(writer, { path: SYSTEM_PATH, watch: false }),
      onReply: (code) => {
        if (code === ErrorCode.NO_AUTH) this.#refusals ||= 1;
      },
      // The first check finds out.
      onFailure: () => undefined,
    });
  }

  onRefused(): void {
    this.#refusals++;
  }
}
