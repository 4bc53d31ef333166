/**
 * J-TICK, after each transaction: a stored schedule has exactly one unfinished job, and names it. The ticks that start
 * rise, also across a change or a removal, and none starts early. A job that was retried by hand is no tick.
 */
import type { RecipeWorld } from '../../recipe-faults/recipe-world.fixture.ts';
import { type Claim, EXTENSION, type QueueTree, type StoredJob } from './queue-tree.fixture.ts';

const SCHEDULES = `${EXTENSION}/schedules`;

export class ScheduleChecker {
  /** The ids of the jobs that a program has told to start early. */
  readonly promoted = new Set<string>();
  readonly #run: RecipeWorld;
  /** By name: the last tick that has started. */
  readonly #last = new Map<string, { readonly id: string; readonly tick: number }>();
  /** By id: the serial with which a schedule has added the job. */
  readonly #serials = new Map<string, string>();

  constructor(run: RecipeWorld, tree: QueueTree) {
    this.#run = run;
    tree.afterEachStep(({ after, started, written }) => {
      for (const [{ ticket }, earlier] of written)
        if (earlier === undefined) this.#serials.set(ticket.id, ticket.serial);
      const jobs = tree.unfinished.filter((job) => this.#isTick(job));
      const found = jobs.map(({ schedule, ticket }) => `${schedule?.name}: ${ticket.id}`).sort();
      const named = this.names.map((name) => {
        const { job, isRemoved } = tree.header<{ job: string; isRemoved?: true }>(`${SCHEDULES}/${name}`);
        if (isRemoved && after.claims.some(({ ticket }) => ticket.id === job)) run.mark('removed while its job runs');
        return `${name}: ${job}`;
      });
      if (String(found) !== String(named.sort()))
        run.violation(`J-TICK: the schedules name [${named}], and the unfinished jobs are [${found}]`);
      for (const claim of started) if (this.#isTick(claim.job)) this.#checkStart(claim);
    });
  }

  /** Those of the stored schedules. */
  get names(): string[] {
    return this.#run.childrenOf(SCHEDULES);
  }

  /** 0 if none has started. */
  lastTickOf(name: string): number {
    return this.#last.get(name)?.tick ?? 0;
  }

  #isTick({ schedule, ticket }: StoredJob): boolean {
    return schedule !== undefined && this.#serials.get(ticket.id) === ticket.serial;
  }

  #checkStart({ job: { schedule }, ticket: { id }, at }: Claim): void {
    const run = this.#run;
    if (schedule === undefined || this.promoted.has(id) || this.#last.get(schedule.name)?.id === id) return;
    const { name, tick } = schedule;
    if (at < tick) run.violation(`J-TICK: ${id} starts ${tick - at} ms early`);
    const floor = this.lastTickOf(name);
    if (tick <= floor) run.violation(`J-TICK: ${name} starts ${tick} after ${floor}`);
    this.#last.set(name, { id, tick });
    run.mark('tick');
  }
}
