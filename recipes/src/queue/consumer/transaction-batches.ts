/**
 * Combines the small transactions of one event loop turn, so that they cost the servers one log entry. If the server
 * refuses the batch, the transactions that are known to be futile are dropped, and the rest is sent again. If there are
 * none, each transaction is sent alone and gets its own result.
 *
 * What must always hold: no caller gets the result of another caller's operations. After a lost reply, a resent batch
 * may conflict with its own first attempt. Each of its transactions is then refused too. Its outcome has `wasResent`, as
 * that of any resent transaction.
 */

import type { CuratorFramework, TransactionOp } from 'zookeeper-client-ts';
import { type TransactionOutcome, tryTransaction } from 'zookeeper-client-ts/internal';
import { toBatches } from '../../requests/batches.ts';

/** The most transactions in one batch. */
const JOINED_MAX = 64;
/** The most bytes of paths and data in one batch. Ids or items may be long. */
const JOINED_BYTES_MAX = 256 * 1024;

export interface BatchOptions {
  /** Called when the operations have been sent. Later requests run after them, unless they have to be resent. */
  readonly onSent?: (() => void) | undefined;
  /** Whether the server would refuse the operations. Not asked once they may have been applied. */
  readonly isFutile?: (() => boolean) | undefined;
}

export type BatchOutcome = TransactionOutcome | { readonly kind: 'dropped' };

interface Member extends BatchOptions {
  readonly ops: readonly TransactionOp[];
  /** Whether one of its batches was resent. */
  wasResent: boolean;
  readonly resolve: (outcome: BatchOutcome) => void;
  readonly reject: (error: unknown) => void;
}

export class TransactionBatches {
  readonly #client: CuratorFramework;
  #waiting: Member[] = [];
  /** The current batch size. It shrinks after a refusal, because under contention the next batch would fail too. */
  #joined = JOINED_MAX;

  /** @param client sends the transactions, in its session if it is bound to one */
  constructor(client: CuratorFramework) {
    this.#client = client;
  }

  /** Restores the full batch size. For callers whose `isFutile` explains refusals, which makes them cheap. */
  widen(): void {
    this.#joined = JOINED_MAX;
  }

  /** Applies the operations, or none. They are `dropped` if they are futile. Rejects as `tryTransaction` does. */
  transaction(ops: readonly TransactionOp[], { onSent, isFutile }: BatchOptions = {}): Promise<BatchOutcome> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ ops, onSent, isFutile, wasResent: false, resolve, reject });
      if (this.#waiting.length === 1) this.#client.clock.soon(() => this.#send());
    });
  }

  #send(): void {
    const waiting = dropFutile(this.#waiting);
    this.#waiting = [];
    const limits = { opsOf: ({ ops }: Member) => ops, countMax: this.#joined, weightOf, weightMax: JOINED_BYTES_MAX };
    for (const members of toBatches(this.#client, waiting, limits)) {
      void this.#sendJoined(members);
      for (const { onSent } of members) onSent?.();
    }
  }

  /** Never rejects. */
  async #sendJoined(members: readonly Member[]): Promise<void> {
    if (members.length === 0) return;
    const outcome = await this.#try(members);
    if (outcome?.kind === 'applied' && members.length === this.#joined)
      this.#joined = Math.min(this.#joined * 2, JOINED_MAX);
    if (outcome?.kind !== 'refused' || members.length === 1) return;
    const rest = dropFutile(members);
    if (rest.length < members.length) return this.#sendJoined(rest);
    this.#joined = Math.max(members.length >> 2, 1);
    for (const member of members) void this.#try([member]);
  }

  /** Settles the members, unless the server refuses several together. Resolves to undefined if it has rejected them. */
  async #try(members: readonly Member[]): Promise<TransactionOutcome | undefined> {
    const joined: TransactionOp[] = [];
    for (const { ops } of members) for (const op of ops) joined.push(op);
    try {
      const outcome = await tryTransaction(this.#client, joined);
      for (const member of members) {
        if (outcome.kind === 'applied') member.resolve(outcome);
        else {
          member.wasResent ||= outcome.wasResent;
          if (members.length === 1) member.resolve({ ...outcome, wasResent: member.wasResent });
        }
      }
      return outcome;
    } catch (error) {
      for (const { reject } of members) reject(error);
      return undefined;
    }
  }
}

const weightOf = ({ ops }: Member): number =>
  ops.reduce((sum, op) => sum + op.path.length + (('data' in op && op.data?.length) || 0), 0);

/** Returns the other members. */
function dropFutile(members: readonly Member[]): Member[] {
  const rest: Member[] = [];
  for (const member of members) {
    if (!member.wasResent && member.isFutile?.()) member.resolve({ kind: 'dropped' });
    else rest.push(member);
  }
  return rest;
}
