/**
 * Applies a transaction exactly once, even if it is resent after a lost reply. Curator fixes the names of items, so a
 * name cannot make a sequential create idempotent. Instead, each transaction also writes to a znode of our own, the
 * mark:
 *
 *     <queue>-producers/<uuid>      ephemeral, empty; its version is the number of transactions that were applied
 *     <queue>/producer-<uuid>       the same, where nothing may be created beside the queue
 *
 * The write requires the version that this client knows. A version conflict proves that an earlier attempt was applied.
 *
 * What must always hold: transactions run one at a time, and only in the mark's session. The outcome is unknown only if
 * the session or the retry policy ends before a reply arrives. The mark is then abandoned.
 */
import {
  ConnectionLossError,
  type CuratorFramework,
  hasCode,
  isRetryable,
  joinPath,
  type MultiResult,
  type SessionId,
  type TransactionOp,
  type Zxid,
} from 'zookeeper-client-ts';
import { randomUuid } from 'zookeeper-client-ts/internal';
import { deleteNowOrLater } from '../../ownership/delete-now-or-later.ts';

/** The prefix of a mark that is stored among the items. It is not an item. */
export const MARK_PREFIX = 'producer-';

/** The parent of the marks. */
export const marksFolderOf = (queuePath: string): string => `${queuePath}-producers`;

interface Mark {
  readonly path: string;
  readonly sessionId: SessionId;
  version: number;
}

export class ExactlyOnce {
  readonly #client: CuratorFramework;
  readonly #queuePath: string;
  /** The servers have refused to make the folder. */
  #hasNoFolder = false;
  readonly #report: (error: unknown) => void;
  #mark: Mark | undefined;

  /** @param report receives cleanup errors */
  constructor(client: CuratorFramework, queuePath: string, report: (error: unknown) => void) {
    this.#client = client;
    this.#queuePath = queuePath;
    this.#report = report;
  }

  /**
   * Applies all operations or none. Resolves to their results, or to an empty list if they were applied but the reply
   * was lost. The client's retry policy limits the wait for a connection. Calls must not overlap.
   * @throws server errors, whose first entry in `operationCodes` belongs to the mark; ConnectionLossError if the
   *   outcome is unknown
   */
  async transaction(ops: readonly TransactionOp[]): Promise<readonly MultiResult[]> {
    for (;;) {
      let isSent = false;
      let results: readonly MultiResult[] | undefined;
      try {
        await this.#client.withSession(
          async ({ client, sessionId }) => {
            const mark = await this.#markIn(client, sessionId);
            isSent = true;
            results = await this.#apply(client, mark, ops);
          },
          { mode: 'FAIL' },
        );
      } catch (error) {
        // The session may have ended after the answer.
        if (results === undefined && !hasCode(error, 'SESSION_FAILED')) throw error;
        if (results === undefined && isSent) throw this.#unknown(error);
      }
      if (results !== undefined) return results;
    }
  }

  /**
   * Returns the zxid of the last transaction. After a lost reply, it identifies the created znodes by their czxid.
   * @throws ConnectionLossError if the session has ended since
   */
  async lastZxid(): Promise<Zxid> {
    const stat = this.#mark && (await this.#client.checkExists(this.#mark.path));
    if (stat === undefined) throw this.#unknown(undefined);
    return stat.mzxid;
  }

  /** Deletes the mark. Waits for that only while connected. */
  async close(): Promise<void> {
    const mark = this.#mark;
    this.#mark = undefined;
    if (mark !== undefined && mark.sessionId === this.#client.sessionId) {
      await deleteNowOrLater(this.#client, mark.path).catch(this.#report);
    }
  }

  async #markIn(client: CuratorFramework, sessionId: SessionId): Promise<Mark> {
    if (this.#mark?.sessionId === sessionId) return this.#mark;
    const id = randomUuid(client.random);
    const path = this.#hasNoFolder
      ? joinPath(this.#queuePath, `${MARK_PREFIX}${id}`)
      : joinPath(marksFolderOf(this.#queuePath), id);
    try {
      await client.create(path, { mode: 'EPHEMERAL', data: '', compressed: false, containers: true });
    } catch (error) {
      if (hasCode(error, 'NO_AUTH') && !this.#hasNoFolder) {
        this.#hasNoFolder = true;
        return this.#markIn(client, sessionId);
      }
      // The name is ours alone: the answer to our first attempt was lost.
      if (!hasCode(error, 'NODE_EXISTS')) throw error;
    }
    this.#mark = { path, sessionId, version: 0 };
    return this.#mark;
  }

  async #apply(client: CuratorFramework, mark: Mark, ops: readonly TransactionOp[]): Promise<readonly MultiResult[]> {
    const { version } = mark;
    const count = client.op.setData(mark.path, '', { version, compressed: false });
    let isSentOnce = true;
    const stopListening = client.zookeeper.on('session', () => {
      isSentOnce = false;
    });
    try {
      const [, ...results] = await client.transaction([count, ...ops]);
      mark.version = version + 1;
      return results;
    } catch (error) {
      if (hasCode(error, 'BAD_VERSION') && refusedAt(error) === 0) {
        mark.version = version + 1;
        return [];
      }
      if (hasCode(error, 'NO_NODE') && refusedAt(error) === 0) {
        this.#mark = undefined;
        // Another client deleted the mark, which was the only evidence of an attempt whose reply was lost.
        if (!isSentOnce) throw this.#unknown(error);
        return this.#apply(client, await this.#markIn(client, mark.sessionId), ops);
      }
      // Delete the mark, so that this transaction cannot be applied after the next one.
      if (isRetryable(error)) await this.close();
      throw error;
    } finally {
      stopListening();
    }
  }

  #unknown(cause: unknown): ConnectionLossError {
    return new ConnectionLossError(
      `the session ended before the outcome of a transaction was known (${this.#queuePath})`,
      {
        path: this.#queuePath,
        cause,
      },
    );
  }
}

/** Returns the index of the refused operation of a transaction, or −1 if the error does not name one. */
export const refusedAt = ({
  code,
  operationCodes = [],
}: {
  code: string;
  operationCodes?: readonly string[] | undefined;
}): number => operationCodes.indexOf(code);
