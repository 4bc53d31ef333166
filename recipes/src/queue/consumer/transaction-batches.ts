/**
 * Combines the small transactions of one event loop turn, so that they cost the servers one log entry. If the server
 * refuses the batch, the transactions that are known to be futile are dropped, and the rest is sent again. If there are
 * none, each transaction is sent alone and gets its own result.
 *
 * What must always hold: no caller gets the result of another caller's operations. After a lost reply, a resent batch
 * may conflict with its own first attempt. Each of its transactions is then refused too. Callers must detect that, as
 * for any resent transaction.
 */
import { type CuratorFramework, isRetryable, isZooKeeperError, type TransactionOp } from 'zookeeper-client-ts';

/** The most transactions in one batch. */
const JOINED_MAX = 64;

export interface BatchOptions {
  /** Called when the operations have been sent. Later requests run after them, unless they have to be resent. */
  readonly onSent?: (() => void) | undefined;
  /** Whether the server would refuse the operations. It must be false if they may have been applied already. */
  readonly isFutile?: (() => boolean) | undefined;
}

interface Member extends BatchOptions {
  readonly ops: readonly TransactionOp[];
  readonly resolve: (outcome?: 'dropped') => void;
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

  /** Applies the operations, or none. Resolves to `dropped` if they were futile. */
  transaction(ops: readonly TransactionOp[], { onSent, isFutile }: BatchOptions = {}): Promise<'dropped' | undefined> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ ops, onSent, isFutile, resolve, reject });
      if (this.#waiting.length === 1) this.#client.clock.soon(() => this.#send());
    });
  }

  #send(): void {
    const waiting = dropFutile(this.#waiting);
    this.#waiting = [];
    while (waiting.length > 0) {
      const members = waiting.splice(0, this.#joined);
      void this.#sendJoined(members);
      for (const { onSent } of members) onSent?.();
    }
  }

  /** Never rejects. */
  async #sendJoined(members: readonly Member[]): Promise<void> {
    if (members.length === 0) return;
    const joined: TransactionOp[] = [];
    for (const { ops } of members) for (const op of ops) joined.push(op);
    try {
      await this.#client.transaction(joined);
      if (members.length === this.#joined) this.#joined = Math.min(this.#joined * 2, JOINED_MAX);
    } catch (error) {
      if (members.length > 1 && isZooKeeperError(error) && !isRetryable(error) && error.operationCodes) {
        const rest = dropFutile(members);
        if (rest.length < members.length) return this.#sendJoined(rest);
        this.#joined = Math.max(members.length >> 2, 1);
        for (const member of members) void this.#sendAlone(member);
      } else {
        for (const { reject } of members) reject(error);
      }
      return;
    }
    for (const { resolve } of members) resolve();
  }

  /** Never rejects. */
  async #sendAlone({ ops, resolve, reject }: Member): Promise<void> {
    try {
      await this.#client.transaction(ops);
    } catch (error) {
      return reject(error);
    }
    resolve();
  }
}

/** Returns the other members. */
function dropFutile(members: readonly Member[]): Member[] {
  const rest: Member[] = [];
  for (const member of members) {
    if (member.isFutile?.()) member.resolve('dropped');
    else rest.push(member);
  }
  return rest;
}
