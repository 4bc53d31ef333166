/**
 * Transactions that are applied once, although a request whose answer was lost is sent again. A sequential create can't be made
 * idempotent by its name where the name is Curator's; so each transaction writes, besides what it is for, to a znode of our own:
 *
 *     <queue>-producers/<uuid>      ephemeral, empty; its version is the number of transactions that were applied
 *     <queue>/producer-<uuid>       the same, where nothing may be created beside the queue
 *
 * and demands the version that this client knows. If that is refused, the transaction before this one, with the same version, was
 * ours, and was applied.
 *
 * What must always hold: one transaction at a time; none is sent in another session than that of the znode. So the outcome stays
 * unknown only if the session ends, or the retry policy does, before the answer is there; then the znode is given up as well.
 */
import {
  ConnectionLossError,
  type CuratorFramework,
  hasCode,
  isRetryable,
  joinPath,
  type MultiResult,
  randomUuid,
  type SessionId,
  type TransactionOp,
  type Zxid,
} from 'zookeeper-client-ts';
import { deleteNowOrLater } from '../../ownership/owned-znode.ts';

/** Of a mark among the items, which is none. */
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

  /** @param report told what can't be cleaned up */
  constructor(client: CuratorFramework, queuePath: string, report: (error: unknown) => void) {
    this.#client = client;
    this.#queuePath = queuePath;
    this.#report = report;
  }

  /**
   * Applies the operations, or none. Resolves to the result of each, or to none if only their answer was lost; waits for a connection as
   * the client's retry policy does. Not to be called again before it has settled.
   * @throws what the servers refuse, with `operationCodes` whose first one is not the caller's; ConnectionLossError if the outcome is unknown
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
   * That of the last transaction, which is the czxid of what it has created: for whoever got no results.
   * @throws ConnectionLossError if the session has ended since
   */
  async lastZxid(): Promise<Zxid> {
    const stat = this.#mark && (await this.#client.checkExists(this.#mark.path));
    if (stat === undefined) throw this.#unknown(undefined);
    return stat.mzxid;
  }

  /** Takes the znode away. Resolves when it is gone; without a connection at once. */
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
        // Somebody has deleted it, and all that this says of an attempt whose answer was lost is lost with it.
        if (!isSentOnce) throw this.#unknown(error);
        return this.#apply(client, await this.#markIn(client, mark.sessionId), ops);
      }
      // It may still be applied, after the next one: not if the znode is gone by then.
      if (isRetryable(error)) await this.close();
      throw error;
    } finally {
      stopListening();
    }
  }

  #unknown(cause: unknown): ConnectionLossError {
    return new ConnectionLossError(
      `the session ended before it was known what became of a transaction (${this.#queuePath})`,
      {
        path: this.#queuePath,
        cause,
      },
    );
  }
}

/** Which operation of a transaction was refused; −1 if that is not said. */
export const refusedAt = ({
  code,
  operationCodes = [],
}: {
  code: string;
  operationCodes?: readonly string[] | undefined;
}): number => operationCodes.indexOf(code);
