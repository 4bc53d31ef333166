/**
 * The marks of a session that no transaction is using (`exactly-once.ts`). All objects of a queue share them.
 *
 * What must always hold: a session has at most {@link MARKS_MAX} marks in use, and as many spare ones. Apache's servers
 * can't end a session that has some 30,000 ephemeral znodes, so the client refuses to create more.
 */

import type { CuratorFramework, SessionId } from 'zookeeper-client-ts';
import { getOrCreate, internalsOf } from 'zookeeper-client-ts/internal';
import { deleteNowOrLater } from '../ownership/delete-now-or-later.ts';
import { idleOf } from '../waiting/idle.ts';
import { LocalSemaphore } from '../waiting/local-semaphore.ts';
import type { HeldSession } from './held-session.ts';

const MARKS_MAX = 1_000;

export interface Mark {
  readonly path: string;
  readonly sessionId: SessionId;
  /** What each transaction writes to it. */
  readonly data: Uint8Array | string;
  version: number;
  /** That of its last transaction, for the next one. */
  session?: HeldSession | undefined;
}

/** One object that sends transactions to a queue. */
export interface MarkUser {
  readonly client: CuratorFramework;
  readonly queuePath: string;
  readonly report: (error: unknown) => void;
}

const ofConnections = new WeakMap<object, SpareMarks>();

export const spareMarksOf = (client: CuratorFramework): SpareMarks =>
  getOrCreate(ofConnections, internalsOf(client).watchScope.connection, () => new SpareMarks());

/** Deletes the mark. Waits for that only while connected. Never rejects. */
export async function deleteMark({ client, report }: MarkUser, mark: Mark): Promise<void> {
  idleOf(client).delete(mark);
  mark.session?.leave();
  if (mark.sessionId === client.sessionId) await deleteNowOrLater(client, mark.path).catch(report);
}

export class SpareMarks {
  /** Each transaction needs one. */
  readonly semaphore = new LocalSemaphore(MARKS_MAX);
  /** By the last user of each, oldest first. */
  readonly #marks = new Map<MarkUser, Mark>();
  /** The same users, by {@link keyOf}. */
  readonly #users = new Map<string, Set<MarkUser>>();

  /** The user's own mark, or else another of its queue. It must be given back or deleted. */
  take(user: MarkUser, sessionId: SessionId): Mark | undefined {
    for (;;) {
      const [last] = this.#marks.has(user) ? [user] : (this.#users.get(keyOf(user)) ?? []);
      const mark = last && this.#remove(last);
      if (last === undefined || mark === undefined) return undefined;
      const isOfSession = mark.sessionId === sessionId;
      // The user's own entry stays until it gives the mark back, which spares a busy producer a timer for each transaction.
      if (!isOfSession || last !== user) idleOf(last.client).delete(mark);
      if (isOfSession) return mark;
    }
  }

  giveBack(user: MarkUser, mark: Mark): void {
    if (this.#marks.has(user)) void this.delete(user);
    this.#marks.set(user, mark);
    getOrCreate(this.#users, keyOf(user), () => new Set()).add(user);
    idleOf(user.client).add(mark, () => this.#marks.get(user) === mark && void this.delete(user));
    const [oldest] = this.#marks.size > MARKS_MAX ? this.#marks.keys() : [];
    if (oldest !== undefined) void this.delete(oldest);
  }

  /** Deletes the spare mark that this user has used last. Never rejects. */
  async delete(user: MarkUser): Promise<void> {
    const mark = this.#remove(user);
    if (mark !== undefined) await deleteMark(user, mark);
  }

  #remove(user: MarkUser): Mark | undefined {
    const mark = this.#marks.get(user);
    if (mark === undefined) return undefined;
    this.#marks.delete(user);
    const key = keyOf(user);
    const users = this.#users.get(key);
    users?.delete(user);
    if (users?.size === 0) this.#users.delete(key);
    return mark;
  }
}

/** A mark's path is relative to its client's namespace. No path has a null character. */
const keyOf = ({ client, queuePath }: MarkUser): string => `${client.namespace}\0${queuePath}`;
