/**
 * Lets idle workers be passive while jobs go by. One worker, the monitor, follows all partitions and vouches that no
 * ticket waits. Passive workers follow only a few partitions, so a job costs the same however many workers are idle.
 *
 *     <path>/lookout      ephemeral and empty; each write renews the promise
 *
 * - If the followers of a partition leave a ticket, the monitor creates and deletes `hint-<ticket>` in other partitions, in one
 *   transaction. That stores nothing, but their followers get the name in an event. Nothing relies on such a hint.
 * - The monitor deletes the znode when a ticket stays, for whatever reason. That wakes all passive workers.
 * - A frozen monitor can't do that. So each passive worker polls the znode, and wakes if it was not renewed.
 * - The monitor also leaves when no jobs arrive. Following all partitions is then free, and nobody reads or writes.
 *
 * What must always hold: the znode is written only by a worker that follows all partitions and sees no ticket stay. A
 * passive worker relies on nothing else that another worker does. Without the znode, no worker is passive.
 */
import { type CuratorFramework, hasCode, type Stat, type TransactionOp, type Zxid } from 'zookeeper-client-ts';
import { counterAfter, internalsOf, tryTransaction } from 'zookeeper-client-ts/internal';
import { listExisting } from '../../requests/listing.ts';
import { OneShotWatches } from '../../waiting/one-shot-watches.ts';
import { createOp, deleteOp, type JobLayout, writeOp } from '../store/layout.ts';
import { HINT, type TicketIndex } from './ticket-index.ts';

/** What the worker knows at one step. */
export interface WorkerSituation {
  /** It follows all partitions, and no ticket has stayed. */
  readonly isClear: boolean;
  readonly hasRoom: boolean;
  /** So many tickets must go by before being passive pays for its requests. */
  readonly ticketsMin: number;
}

/** Times are by the monotonic clock. */
type Role =
  | { readonly kind: 'active' }
  | { readonly kind: 'passive'; readonly since: number }
  | { readonly kind: 'monitor'; readonly since: number; version: number; renewedAt: number };

/** The monitor checks the partitions so often. */
const CHECK_MS = 100;
const RENEW_MS = 250;
/** A monitor that has not renewed for so long was held up. It leaves, because it may have events that it hasn't seen. */
const HELD_UP_MS = 500;
/** A passive worker notices a frozen monitor within two of these intervals. */
const READ_MS = 700;
/** Without a ticket for so long, the queue is quiet. */
const QUIET_MS = 3_000;
/** Being passive for less time has not paid. The next try waits for twice as many tickets, up to the limit. */
const SHORT_MS = 2_000;
const PATIENCE_MAX = 16;
/** If more tickets are left, hardly any worker has room. An older ticket is shown in more partitions. */
const HINTS_MAX = { tickets: 4, partitions: 4 };

export class Monitor {
  readonly #client: CuratorFramework;
  readonly #path: string;
  readonly #watches: OneShotWatches;
  #role: Role = { kind: 'active' };
  /** The last write that we have seen, and when we first saw it. */
  #seen: { readonly zxid: Zxid | undefined; readonly at: number } = { zxid: undefined, at: 0 };
  /** The tickets since the last try to become passive, or since the queue was quiet. */
  #tickets = 0;
  #ticketAt: number;
  /** Until then it is passive without waiting for tickets: waking first would cost a deployment more than its jobs. */
  #newUntil: number;
  /** Multiplies {@link WorkerSituation.ticketsMin}. */
  #patience = 1;
  #isHinting = false;

  constructor(client: CuratorFramework, layout: JobLayout, onStepDue: () => void) {
    this.#client = client;
    this.#path = layout.monitor;
    this.#ticketAt = client.clock.now();
    this.#newUntil = this.#ticketAt + QUIET_MS;
    this.#watches = new OneShotWatches(client, onStepDue);
  }

  get isPassive(): boolean {
    return this.#role.kind === 'passive';
  }

  get isMonitor(): boolean {
    return this.#role.kind === 'monitor';
  }

  /** When {@link step} must run again, by the monotonic clock. */
  get stepAt(): number {
    if (this.#role.kind === 'active') return Number.POSITIVE_INFINITY;
    return this.isPassive ? this.#seen.at + READ_MS : this.#client.clock.now() + CHECK_MS;
  }

  /** A worker that follows all partitions has seen a ticket arrive. */
  noteTicket(): void {
    if (this.#isQuiet) [this.#tickets, this.#patience] = [0, 1];
    this.#ticketAt = this.#client.clock.now();
    this.#tickets++;
  }

  /** Whether the next {@link step} would try to become passive. */
  wantsPassive(ticketsMin: number): boolean {
    if (this.#role.kind !== 'active' || !Number.isFinite(ticketsMin)) return false;
    return this.#tickets >= ticketsMin * this.#patience || this.#client.clock.now() < this.#newUntil;
  }

  async step(view: WorkerSituation): Promise<void> {
    const role = this.#role;
    switch (role.kind) {
      case 'active':
        return this.wantsPassive(view.ticketsMin) ? await this.#tryToBePassive(view) : undefined;
      case 'passive':
        if (this.#watches.has(this.#path) && this.#client.clock.now() < this.stepAt) return;
        return (await this.#isVouchedFor()) ? undefined : this.#wake(role.since);
      case 'monitor':
        return await this.#keepWatch(role, view);
    }
  }

  /** Shows the tickets that are older than `afterMs`. No step waits for that, because a late renewal would wake all workers. */
  hint({ folders, occupied }: TicketIndex, afterMs: number): void {
    const now = this.#client.clock.now();
    const left = [...occupied].filter(({ length, filledAt }) => length > 0 && filledAt + afterMs <= now);
    if (this.#isHinting || left.length > HINTS_MAX.tickets) return;
    const anyPath = () => folders[Math.floor(internalsOf(this.#client).random() * folders.length)]?.path;
    const sending = left.map(({ path, first, filledAt }) => {
      const length = Math.min((now - filledAt) / afterMs, HINTS_MAX.partitions);
      const hints = Array.from({ length }, () => `${anyPath()}/${HINT}${first}`);
      const ops = hints.flatMap((hint) => [createOp(hint), deleteOp(hint)]);
      return tryTransaction(this.#client, [{ kind: 'check', path: `${path}/${first}` }, ...ops]);
    });
    this.#isHinting = true;
    void Promise.allSettled(sending).then(() => (this.#isHinting = false));
  }

  close(): void {
    this.#watches.removeAll();
    // If this fails, the passive workers find the znode stale, and delete it.
    if (this.#role.kind === 'monitor') this.#delete(this.#role.version).catch(() => undefined);
  }

  get #isQuiet(): boolean {
    return this.#client.clock.now() - this.#ticketAt > QUIET_MS;
  }

  /** Relies on the monitor that there is. If there is none, a worker with room tries to become it. */
  async #tryToBePassive({ isClear, hasRoom }: WorkerSituation): Promise<void> {
    const since = this.#client.clock.now();
    const create = {
      kind: 'create',
      path: this.#path,
      mode: 'EPHEMERAL',
      data: '',
      compressed: false,
    } as const;
    if (isClear && hasRoom && (await this.#write(create)))
      this.#role = { kind: 'monitor', since, version: 0, renewedAt: since };
    else if (await this.#isVouchedFor()) this.#role = { kind: 'passive', since };
    else if (this.#tickets > 0) this.#wake(since);
  }

  async #keepWatch(role: Extract<Role, { kind: 'monitor' }>, { isClear }: WorkerSituation): Promise<void> {
    const now = this.#client.clock.now();
    if (!isClear || this.#isQuiet || now > role.renewedAt + HELD_UP_MS) {
      this.#wake(role.since);
      await this.#delete(role.version);
    } else if (now >= role.renewedAt + RENEW_MS) {
      if (!(await this.#write(writeOp(this.#path, '', role.version)))) return this.#wake(role.since);
      role.version = counterAfter(role.version);
      role.renewedAt = now;
    }
  }

  #wake(since: number): void {
    const hasPaid = this.#client.clock.now() - since >= SHORT_MS;
    this.#patience = hasPaid ? 1 : Math.min(2 * this.#patience, PATIENCE_MAX);
    this.#tickets = 0;
    this.#newUntil = Number.NEGATIVE_INFINITY;
    this.#role = { kind: 'active' };
  }

  /** Deletes a znode that is not renewed, which wakes the passive workers, and makes room for a new monitor. */
  async #isVouchedFor(): Promise<boolean> {
    const { clock } = this.#client;
    const askedAt = clock.now();
    const stat = await this.#read();
    if (stat === undefined) return false;
    if (stat.mzxid !== this.#seen.zxid) this.#seen = { zxid: stat.mzxid, at: clock.now() };
    if (askedAt < this.#seen.at + READ_MS) return true;
    await this.#delete(stat.version);
    return false;
  }

  /** A watch on the children reports the deletion, but no renewal. */
  async #read(): Promise<Stat | undefined> {
    const path = this.#path;
    try {
      return (await this.#watches.read(path, (watcher) => listExisting(this.#client, path, { watcher }))).stat;
    } catch (error) {
      if (hasCode(error, 'NO_NODE', 'NO_AUTH')) return undefined;
      throw error;
    }
  }

  #delete(version: number): Promise<boolean> {
    return this.#write({ kind: 'delete', path: this.#path, version });
  }

  /** False if the server refuses, as for an ACL, a quota, or a queue that was deleted. The worker then stays active. */
  async #write(op: TransactionOp): Promise<boolean> {
    return (await tryTransaction(this.#client, [op])).kind === 'applied';
  }
}
