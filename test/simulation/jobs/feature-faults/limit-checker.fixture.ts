/**
 * Checks the limits of a queue after each transaction.
 *
 * - J-SLOTS: no claim is made in a paused queue, or beyond its concurrency.
 * - J-KEY: no claim is made beyond the concurrency of its key. A job that has started under a higher limit keeps that.
 * - J-ORDER: the jobs of a key first start in the order in which they joined its line.
 * - J-SEATS: the permits list exactly the jobs that name them, and a job is throttled only while the permits are taken. Only
 *   a tenant's job may be detached, and it starts anew in its line.
 */
import type { RecipeWorld } from '../../recipe-faults/recipe-world.fixture.ts';
import { type Claim, EXTENSION, type QueueTree, type Step, type StoredJob } from './queue-tree.fixture.ts';

/** No rate of the scenario throttles a job nearly so long, and a lack of permits does so much longer. */
const THROTTLED_MS_MIN = 100_000;

export class LimitChecker {
  readonly #run: RecipeWorld;
  readonly #tree: QueueTree;
  /** By serial: the transaction that put the job into the line of its key. */
  readonly #joinedAt = new Map<string, bigint>();
  /** By serial: the key's limit at the job's first start. */
  readonly #startedUnder = new Map<string, number>();
  /** By serial: the limit under which the job was throttled. */
  readonly #throttledUnder = new Map<string, number>();
  /** The serials of the jobs that were unfinished while keys were tenants. */
  readonly #ofTenants = new Set<string>();

  constructor(run: RecipeWorld, tree: QueueTree) {
    this.#run = run;
    this.#tree = tree;
    tree.afterEachStep((step) => {
      const { before, after, started } = step;
      const unfinished = tree.unfinished;
      if (after.isExtended && !before.isExtended && before.claims.length > 0) run.mark('extended while jobs run');
      if (after.isPaused && !before.isPaused && before.claims.length > 0) run.mark('paused while jobs run');
      if (JSON.stringify(after.limits) !== JSON.stringify(before.limits) && before.claims.length > 0)
        run.mark('limits changed while jobs run');
      this.#noteLines(step, unfinished);
      if (started.length > 0) this.#checkSlots(step);
      for (const claim of started) this.#checkKey(claim, step, unfinished);
      this.#checkPermits(step, unfinished);
    });
  }

  #checkSlots({ after: { claims, limits, isPaused } }: Step): void {
    const run = this.#run;
    const { concurrency = Number.POSITIVE_INFINITY } = limits;
    if (isPaused) run.violation('J-SLOTS: a job starts in a paused queue');
    if (claims.length > concurrency) run.violation(`J-SLOTS: ${claims.length} jobs run, and ${concurrency} may`);
    if (claims.length === concurrency) run.mark('all slots taken');
  }

  /** A job that replaces a running one joins when that run ends, unless the run holds its key. */
  #noteLines({ after }: Step, unfinished: readonly StoredJob[]): void {
    for (const job of unfinished) {
      const { ticket, key } = job;
      if (after.limits.perKey?.ordered === false) this.#ofTenants.add(ticket.serial);
      if (this.#tree.isDetached(job)) {
        for (const known of [this.#joinedAt, this.#startedUnder]) known.delete(ticket.serial);
        continue;
      }
      if (key === undefined || this.#joinedAt.has(ticket.serial)) continue;
      const replaced = after.claims.find((claim) => claim.ticket.id === ticket.id);
      if (replaced === undefined || replaced.ticket.key === key) this.#joinedAt.set(ticket.serial, this.#tree.zxid);
    }
  }

  #checkKey({ job, ticket }: Claim, { after }: Step, unfinished: readonly StoredJob[]): void {
    const run = this.#run;
    const { key, value } = job;
    if (key === undefined) return;
    const { concurrency = 1, fair } = after.limits.perKey ?? {};
    const running = after.claims.filter((claim) => claim.job.key === key);
    const isFirst = !this.#startedUnder.has(ticket.serial);
    const earlierLimits = isFirst ? [] : running.map((claim) => this.#startedUnder.get(claim.ticket.serial) ?? 1);
    const limit = Math.max(concurrency, ...earlierLimits);
    if (running.length > limit)
      run.violation(`J-KEY: ${value} is one of ${running.length} running jobs of ${key}, and ${limit} may run`);
    if (running.length > 1 && running.length === concurrency) run.mark('all seats of a key taken');
    if (fair) run.mark('started while keys take turns');
    if (!isFirst) return;
    this.#startedUnder.set(ticket.serial, concurrency);
    const joinedAt = this.#joinedAt.get(ticket.serial) ?? this.#tree.zxid;
    for (const other of unfinished) {
      const { serial } = other.ticket;
      const waits = other.key === key && !this.#startedUnder.has(serial);
      if (waits && (this.#joinedAt.get(serial) ?? joinedAt) < joinedAt)
        run.violation(`J-ORDER: ${value} starts before ${other.value}`);
    }
  }

  #checkPermits({ after }: Step, unfinished: readonly StoredJob[]): void {
    const run = this.#run;
    const tree = this.#tree;
    const permitsOf = (key: string) => tree.permitsOf(key);
    const listed = run.childrenOf(`${EXTENSION}/seats`).flatMap((key) => permitsOf(key).map((id) => `${key}/${id}`));
    const mayBeDetached = (job: StoredJob) =>
      this.#ofTenants.has(job.ticket.serial) &&
      !job.end &&
      !after.claims.some(({ ticket }) => ticket.id === job.ticket.id);
    const named = [...after.jobs.values()]
      .filter((job) => !(mayBeDetached(job) && tree.isDetached(job)))
      .flatMap(({ seat, ticket }) => (seat ? `${seat}/${ticket.id}` : []));
    if (String(listed.sort()) !== String(named.sort()))
      run.violation(`J-SEATS: the seats list [${listed}], and the records name [${named}]`);
    const now = run.serverTime;
    for (const job of unfinished) {
      const { ticket, key = '', value } = job;
      if (ticket.isDelayed || ticket.dueAt < now + THROTTLED_MS_MIN || tree.ticketStateOf(job) !== 'delayed') {
        if (this.#throttledUnder.delete(ticket.serial)) run.mark('back from parking');
        continue;
      }
      const limit = this.#throttledUnder.get(ticket.serial) ?? after.limits.perKey?.concurrency ?? 1;
      this.#throttledUnder.set(ticket.serial, limit);
      if (permitsOf(key).length < limit) run.violation(`J-SEATS: ${value} is parked, and ${key} has a free seat`);
    }
  }
}
