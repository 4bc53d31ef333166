/**
 * Books the start times of one worker under the queue's rate. Workers that raced at each start time would collide, so each
 * draws a number instead. A booking is one write to `rate`, which no rival can refuse, and its stat says the rest:
 *
 *     start number n, counted from 0 by the version, may happen at ctime + n * interval
 *
 * In a queue that is below its rate these times fall behind. The worker that notices makes the znode anew.
 *
 * What must always hold:
 * - A start is used at most once, not before its time, and only a little after it. So a frozen worker wakes to no burst.
 * - The znode is made anew only if nobody has booked since it showed that no booking lies ahead. Its own version starts
 *   again each time, so each booking also writes to its parent.
 */
import type { CuratorFramework, Stat, TransactionOp } from 'zookeeper-client-ts';
import { atExactVersion, counterAfter, type RefusedTransaction, tryTransaction } from 'zookeeper-client-ts/internal';
import { Reader } from '../../../requests/reader.ts';
import { Backoff } from '../../../waiting/conflict-backoff.ts';
import { type Next, SLEEP, sleepFor } from '../../../waiting/recipe-loop.ts';
import type { ServerTime } from '../../../work/server-time.ts';
import { createOp, deleteOp, type JobLayout, writeOp } from '../../store/layout.ts';
import { intervalMsOf } from '../../store/settings.ts';
import type { Roster } from '../assignment/roster.ts';

export interface LimitScope {
  readonly client: CuratorFramework;
  readonly layout: JobLayout;
  readonly roster: Roster;
  readonly time: ServerTime;
  /** Tries to remove the cause of a refusal. Resolves to true if it has. */
  readonly mend: (refusal: RefusedTransaction) => Promise<boolean>;
  /** The worker may be able to take a job. */
  readonly wake: () => void;
}

/** What a worker could start now. */
export interface Demand {
  /** About how many jobs wait in the whole queue. */
  readonly backlog: number;
  readonly room: number;
}

/** A booked start, by the monotonic clock. */
export interface Start {
  readonly at: number;
  /** It counts only under these. Later ones may have the same rate, and a count that has begun anew. */
  readonly settings: object;
}

interface Booking {
  readonly number: number;
  readonly stat: Stat;
}

/** Starts whose time has passed by no more than this may make up for it. */
export const LAG_MS = 50;
/** A start may be used so late, or by half an interval. */
const LATE_MS = 100;
/** Nobody books further ahead. Bookings die with their workers, so a deployment leaves a gap of up to this. */
const HORIZON_MS = 5_000;
/** At a longer interval, a start that was booked in vain would delay the next job noticeably. */
const SHORT_INTERVAL_MS = 100;
/** One booking covers so much time, or two round trips. */
const BLOCK = { ms: 25, startsMax: 256 };
/** Before the version could wrap, the bookings run out, and the znode is made anew. */
const STARTS_MAX = 2 ** 30;

export class Rate {
  readonly #scope: LimitScope;
  readonly #onStepDue: () => void;
  readonly #backoff: Backoff;
  /** The earliest first. */
  #starts: Start[] = [];
  /** Present from when a start is missing until the step has booked one, or has found that it can't yet. */
  #demand: Demand | undefined;
  /** By the monotonic clock. */
  #askAt = Number.NEGATIVE_INFINITY;
  #intervalMs = 0;
  /** How far ahead the last booking was. */
  #aheadMs = Number.POSITIVE_INFINITY;

  constructor(scope: LimitScope, onStepDue: () => void) {
    this.#scope = scope;
    this.#onStepDue = onStepDue;
    this.#backoff = new Backoff(scope.client, 2);
  }

  /** How to wait for a start, or undefined if {@link use} may be called. */
  wait(demandOf: () => Demand): Next<never> | undefined {
    const { client, roster } = this.#scope;
    const intervalMs = intervalMsOf(roster.limits.rate);
    if (intervalMs !== this.#intervalMs) [this.#intervalMs, this.#askAt] = [intervalMs, Number.NEGATIVE_INFINITY];
    if (intervalMs === 0) return undefined;
    const now = client.clock.now();
    const lateMs = Math.max(LATE_MS, intervalMs / 2);
    this.#starts = this.#starts.filter((start) => start.settings === roster.gate && now <= start.at + lateMs);
    const at = this.#starts[0]?.at ?? this.#askAt;
    if (at > now) return sleepFor(Math.ceil(at - now));
    if (this.#starts.length > 0) return undefined;
    if (this.#demand === undefined) this.#onStepDue();
    this.#demand = demandOf();
    return SLEEP;
  }

  /** Undefined without a rate. */
  use(): Start | undefined {
    return this.#intervalMs === 0 ? undefined : this.#starts.shift();
  }

  /** No job has started with it. */
  giveBack(start: Start): void {
    this.#starts = [...this.#starts, start].sort((a, b) => a.at - b.at);
  }

  async step(): Promise<Next<never>> {
    const { client, roster, wake } = this.#scope;
    const intervalMs = intervalMsOf(roster.limits.rate);
    if (this.#demand === undefined) return SLEEP;
    const pauseMs = intervalMs === 0 || roster.isPaused ? 0 : await this.#book(this.#demand, intervalMs);
    if (intervalMs === this.#intervalMs) this.#askAt = client.clock.now() + pauseMs;
    this.#demand = undefined;
    wake();
    return SLEEP;
  }

  /** Resolves to the time until the worker may ask again. */
  async #book({ backlog, room }: Demand, intervalMs: number): Promise<number> {
    const { client, layout, roster, time } = this.#scope;
    const settings = roster.gate;
    const blockMs = Math.max(BLOCK.ms, Math.min(2 * time.roundTripMs, LATE_MS));
    const count = Math.min(room, backlog, Math.ceil(blockMs / intervalMs), BLOCK.startsMax);
    const isSlow = intervalMs > SHORT_INTERVAL_MS;
    // Otherwise all workers together can't book beyond the horizon.
    const mustAgree = isSlow || roster.workers.length * count * intervalMs > HORIZON_MS;
    const seen =
      mustAgree || this.#aheadMs > HORIZON_MS ? (await new Reader(client).data(layout.rate))?.stat : undefined;
    if (seen !== undefined) {
      const horizonMs = Math.min(isSlow ? backlog * intervalMs : HORIZON_MS, HORIZON_MS);
      const aheadMs = timeOf(seen, seen.version, intervalMs) - time.latest;
      if (aheadMs > horizonMs && !isFromTheFuture(aheadMs, intervalMs))
        return aheadMs - horizonMs * (1 - client.random() / 2);
    }
    const writes = Array.from({ length: count }, () => writeOp(layout.rate));
    const agreed = mustAgree && seen ? [{ kind: 'check', path: layout.rate, version: seen.version } as const] : [];
    let booking = await this.#write(undefined, [...agreed, ...writes]);
    const aheadMsOf = (booked: Stat) => timeOf(booked, counterAfter(booked.version, -count), intervalMs) - booked.mtime;
    if (booking && (aheadMsOf(booking.stat) < -LAG_MS || isFromTheFuture(aheadMsOf(booking.stat), intervalMs)))
      booking = await this.#write(booking.number, [settings, deleteOp(layout.rate), createOp(layout.rate), ...writes]);
    if (booking === undefined) return this.#backoff.drawPauseMs();
    const { stat } = booking;
    this.#backoff.onSuccess();
    this.#aheadMs = aheadMsOf(stat);
    if (stat.version > STARTS_MAX) return this.#aheadMs + LAG_MS;
    const firstAt = client.clock.now() + this.#aheadMs;
    for (let index = 0; index < count; index++) this.#starts.push({ at: firstAt + index * intervalMs, settings });
    return 0;
  }

  /**
   * Resolves to the stat after the last operation, and the booking's number. Undefined if it is worth trying again.
   * @param after the number of the booking that must be the latest
   */
  async #write(after: number | undefined, ops: readonly TransactionOp[]): Promise<Booking | undefined> {
    const { client, layout, mend } = this.#scope;
    const sentAt = client.clock.now();
    const outcome = await tryTransaction(client, [atExactVersion(writeOp(layout.extension, '', after)), ...ops]);
    if (outcome.kind === 'applied') {
      const [first, last] = [outcome.results[0], outcome.results.at(-1)];
      if (first?.kind !== 'setData' || last?.kind !== 'setData') return undefined;
      return { number: first.stat.version, stat: last.stat };
    }
    if (outcome.code !== 'BAD_VERSION' && !(await mend(outcome))) throw outcome.error;
    this.#backoff.onCollision(client.clock.now() - sentAt);
    return undefined;
  }
}

/** By the servers' clock. */
const timeOf = ({ ctime }: Stat, number: number, intervalMs: number): number =>
  ctime + Math.min(number, STARTS_MAX) * intervalMs;

/** Nobody has booked so far ahead, so the servers' clock has stepped back. */
const isFromTheFuture = (aheadMs: number, intervalMs: number): boolean => aheadMs > 3 * HORIZON_MS + intervalMs;
