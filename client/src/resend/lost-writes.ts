/**
 * The writes that were sent and got no reply. Sent again blindly, such a write could be applied twice, or be refused because
 * of its own first attempt. So the client first looks what has become of it.
 *
 * What must always hold:
 * - The look begins when the write can no longer be applied, and the server knows everything that was applied.
 * - No call of the client is sent until all lost writes are looked up. It would blur their traces, and overtake those that
 *   are sent again.
 */

import { getOrCreate } from '../collections/get-or-create.ts';
import { ConnectionLossError } from '../errors/errors.ts';
import { isOutage } from '../errors/failure-table.ts';
import type { ZooKeeper } from '../zookeeper/zookeeper.ts';
import { Evidence, type LostReply } from './evidence.ts';

export type WriteFinding<Result = unknown> =
  { readonly kind: 'not applied' | 'unknown' } | { readonly kind: 'applied'; readonly result: Result };

export const NOT_APPLIED: WriteFinding<never> = { kind: 'not applied' };
export const UNKNOWN: WriteFinding<never> = { kind: 'unknown' };

/** What an operation knows of its write. */
export interface Write<Result = unknown> {
  /** For the error: the call, and the path as its caller gave it. */
  readonly name: string;
  readonly path: string | undefined;
  look(evidence: Evidence): Promise<WriteFinding<Result>>;
}

export interface LostWrite extends LostReply {
  readonly write: Write;
  finding?: WriteFinding;
}

export class LostWrites {
  readonly #waiting = new Set<LostWrite>();
  readonly #onLooked: () => void;
  #isLooking = false;

  constructor(onLooked: () => void) {
    this.#onLooked = onLooked;
  }

  add(lost: LostWrite): void {
    this.#waiting.add(lost);
  }

  /** For a call that has ended meanwhile. */
  delete(lost: LostWrite): void {
    this.#waiting.delete(lost);
  }

  /** Whether calls must wait. Ask it only with a connection to a quorum, because it starts the look. */
  holdUp(zk: ZooKeeper): boolean {
    if (this.#waiting.size === 0) return false;
    if (!this.#isLooking) void this.#lookUp(zk);
    return true;
  }

  async #lookUp(zk: ZooKeeper): Promise<void> {
    this.#isLooking = true;
    const all = [...this.#waiting];
    const findings = await findOut(zk, all).catch(() => []);
    // After another outage there are no findings, and the next connection looks again.
    for (const [index, finding] of findings.entries()) {
      const lost = all[index] as LostWrite;
      lost.finding = finding;
      this.#waiting.delete(lost);
    }
    this.#isLooking = false;
    this.#onLooked();
  }
}

/** Rejects only in an outage. A look that is refused, as for its ACL, leaves the outcome unknown. */
export async function findOut(zk: ZooKeeper, lostWrites: readonly LostWrite[]): Promise<WriteFinding[]> {
  const orUnknown = (error: unknown): WriteFinding => {
    if (isOutage(error)) throw error;
    return UNKNOWN;
  };
  try {
    await zk.catchUp();
  } catch (error) {
    return lostWrites.map(() => orUnknown(error));
  }
  const { lastZxid } = zk;
  const byZxid = new Map<bigint, Evidence>();
  return await Promise.all(
    lostWrites.map((lost) => {
      // The only transaction since the loss is our own check.
      if (lastZxid === lost.zxid + 1n && !zk.isKeeper) return NOT_APPLIED;
      const evidence = getOrCreate(byZxid, lost.zxid, () => new Evidence(zk, lost));
      return lost.write.look(evidence).catch(orUnknown);
    }),
  );
}

export const unknownOutcome = ({ name, path }: Write): ConnectionLossError =>
  new ConnectionLossError(
    `the connection was lost during ${name}${path === undefined ? '' : ` ${path}`}, and the znodes don't show whether it was applied: ` +
      'read them before you write again',
    { path },
  );
