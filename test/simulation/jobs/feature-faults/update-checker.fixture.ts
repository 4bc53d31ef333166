/**
 * J-UPDATE: only the run that has a job's claim changes its data. An update that resolves was
 * stored, none is undone, and each run gets the latest.
 */
import type { Job } from 'zookeeper-recipes-ts';
import type { RecipeWorld } from '../../recipe-faults/recipe-world.fixture.ts';
import type { Task } from '../job-checker.fixture.ts';
import type { QueueTree } from './queue-tree.fixture.ts';

export class UpdateChecker {
  readonly #run: RecipeWorld;
  /** By the id and the token of a run: what was saved when it began. */
  readonly #atStart = new Map<string, string | undefined>();
  readonly #stored = new Set<string | undefined>();
  #count = 0;

  constructor(run: RecipeWorld, tree: QueueTree) {
    this.#run = run;
    tree.afterEachStep(({ before, started, written }) => {
      for (const { job, token } of started) this.#atStart.set(`${job.ticket.id} ${token}`, job.saved);
      for (const [{ value, saved, ticket }, earlier] of written) {
        if (value !== earlier?.value || saved === earlier.saved) continue;
        const claim = before.claims.find((each) => each.ticket.serial === ticket.serial);
        if (!saved?.startsWith(`${claim?.token} `) || this.#stored.has(saved) || earlier.isCancelled)
          run.violation(
            `J-UPDATE: ${value} gets ${saved} in place of ${earlier.saved}, under the claim ${claim?.token}`,
          );
        this.#stored.add(saved);
      }
    });
  }

  onStart({ id, token, data, attempt }: Job<Task>): void {
    const saved = this.#atStart.get(`${id} ${token}`);
    if (data.saved !== saved) this.#run.violation(`J-UPDATE: ${id} starts with ${data.saved}, and not ${saved}`);
    if (saved !== undefined) this.#run.mark(attempt > 1 ? 'resumed after a failure' : 'resumed in its first attempt');
  }

  /** @param padding changes the size that the job's ticket must tell */
  async update(job: Job<Task>, padding: number): Promise<void> {
    const saved = `${job.token} ${++this.#count}${' '.repeat(padding)}`;
    await job.update({ ...job.data, saved }).catch((error) => {
      this.#run.mark(`update rejected: ${error.code}`);
      throw error;
    });
    if (!this.#stored.has(saved)) this.#run.violation(`J-UPDATE: ${job.id} has not stored ${saved}`);
  }
}
