/**
 * Many readers or one writer, across all processes (Curator's `InterProcessReadWriteLock`, znodes `__READ__` and
 * `__WRIT__` in one sequence, compatible with it on the same path).
 *
 * What must always hold:
 * - A writer holds alone: it waits for all earlier contenders. A reader waits only for earlier writers, and watches the
 *   nearest of them, so that all readers behind one writer wake together, and once.
 * - The lock is fair: later readers wait behind a waiting writer.
 * - A writer can downgrade without admitting another writer. Its read znode gets the write znode's number
 *   (CURATOR-621), in a transaction that checks the write znode. An upgrade would deadlock, so it is refused at once.
 */

import { CreateMode, type CuratorFramework, hasCode, joinPath, nameOf, ZooKeeperError } from 'zookeeper-client-ts';
import { internalsOf, REPEATABLE, randomUuid, shareClasses } from 'zookeeper-client-ts/internal';
import { checkRecipe } from '../call/recipe-arguments.ts';
import { deleteNowOrLater } from '../ownership/delete-now-or-later.ts';
import { lineOf } from '../ownership/line.ts';
import { OwnedZnode } from '../ownership/owned-znode.ts';
import { type Ownership, OwnershipLostError } from '../ownership/ownership.ts';
import { isLate, refuseIfStopped } from '../ownership/stopped-counter.ts';
import { snapshot } from '../serializer/snapshot.ts';
import { checkLockOptions, FairLock, type LockOptions, type ReentryOptions } from './mutex.ts';

/** The holder of the read lock asked for the write lock, which would deadlock. Release the read lock first. */
export class LockUpgradeError extends ZooKeeperError {
  override readonly name = 'LockUpgradeError';
  override readonly code = 'LOCK_UPGRADE';
}

/**
 * Many readers or one writer. No reader overtakes a waiting writer. In an outage, both behave as `InterProcessMutex`
 * does.
 *
 * ```ts
 * const catalog = new InterProcessReadWriteLock(client, '/locks/catalog');
 * await using reading = await catalog.readLock.acquire();
 * ```
 *
 * From writing to reading, without a gap:
 *
 * ```ts
 * const writing = await catalog.writeLock.acquire();
 * await using reading = await catalog.readLock.acquire({ owner: writing });
 * await writing.release();
 * ```
 */
export class InterProcessReadWriteLock {
  readonly path: string;
  /** The shared lock. The writer acquires it at once, if it passes `{ owner }`. */
  readonly readLock: FairLock;
  /**
   * The exclusive lock. A reader that asks for it with `{ owner }` gets {@link LockUpgradeError}. Without that, it
   * waits for itself, as {@link LockOptions.reentrant} says.
   */
  readonly writeLock: FairLock;
  readonly #client: CuratorFramework;
  readonly #data: Uint8Array | string | undefined;

  constructor(client: CuratorFramework, path: string, options: LockOptions = {}) {
    checkRecipe(client, path);
    checkLockOptions('new InterProcessReadWriteLock(client, path, options)', options);
    const { data, reentrant } = options;
    this.path = path;
    this.#client = client;
    this.#data = snapshot(data);
    this.readLock = new FairLock(client, path, {
      data: this.#data,
      reentrant,
      lineName: READER,
      recipe: 'InterProcessReadWriteLock.readLock',
      placeFor: (reentry) => this.#placeForReader(reentry),
    });
    this.writeLock = new FairLock(client, path, {
      data: this.#data,
      reentrant,
      lineName: WRITER,
      recipe: 'InterProcessReadWriteLock.writeLock',
      placeFor: (reentry) => this.#refuseReader(reentry),
    });
  }

  #refuseReader({ owner }: ReentryOptions): undefined {
    if (this.readLock.holdOf(owner) === undefined) return;
    throw new LockUpgradeError(`release the read lock of ${this.path} before acquiring its write lock`, {
      path: this.path,
    });
  }

  #placeForReader(reentry: ReentryOptions): Promise<OwnedZnode> | undefined {
    const writing = this.writeLock.holdOf(reentry.owner);
    return writing && this.#downgrade(writing, reentry);
  }

  async #downgrade(writing: Ownership, { signal }: ReentryOptions): Promise<OwnedZnode> {
    // The name is unique, so we can find and delete the znode even after a lost reply.
    const uuid = randomUuid(internalsOf(this.#client).random);
    const sequence = writing.path.slice(writing.path.lastIndexOf(WRITER) + WRITER.length);
    // Where the counter has stopped, czxids order the line, and the reader would lose the writer's place.
    if (isLate(Number(sequence)))
      await refuseIfStopped(this.#client, this.path, { refused: 'the writer can not downgrade', signal });
    const path = joinPath(this.path, `_c_${uuid}-${READER}${sequence}`);
    lineOf(this.#client, this.path)?.noteDowngrade(nameOf(writing.path));
    const create = writing.op.create(path, {
      mode: CreateMode.EPHEMERAL,
      data: this.#data ?? internalsOf(this.#client).lockData,
    });
    try {
      await writing.transaction([create], { signal, ...REPEATABLE }).catch((error: unknown) => {
        // An earlier attempt created it, and its reply was lost.
        if (!hasCode(error, 'NODE_EXISTS')) throw error;
      });
      const { stat } = await this.#client.getData(path, { signal }).catch((error: unknown) => {
        // Both znodes have expired with the session.
        throw hasCode(error, 'NO_NODE') ? new OwnershipLostError(path, 'LOST') : error;
      });
      // Keep the writer's token. The new czxid is higher than that of a waiting writer, and tokens must rise in grant
      // order.
      return new OwnedZnode(this.#client, { path, stat }, { id: '', token: writing.token });
    } catch (error) {
      await deleteNowOrLater(this.#client, path).catch((failure) =>
        internalsOf(this.#client).reportError(failure, { recipe: 'InterProcessReadWriteLock', path }),
      );
      throw error;
    }
  }
}

shareClasses({ LockUpgradeError, InterProcessReadWriteLock });

const READER = '__READ__';
const WRITER = '__WRIT__';
