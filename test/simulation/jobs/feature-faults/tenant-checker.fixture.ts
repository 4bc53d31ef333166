/**
 * J-TENANT: where keys are tenants, a job that is not due holds neither its key nor a permit. A run that has started under that
 * rule lets go in the transaction that ends it. Any other job does so as soon as a worker is there. With J-SEATS and the wait for
 * each start, no due job then waits beside a free place.
 */
import type { RecipeWorld } from '../../recipe-faults/recipe-world.fixture.ts';
import type { QueueTree, StoredJob } from './queue-tree.fixture.ts';

export function checkTenants(run: RecipeWorld, tree: QueueTree): void {
  /** The claims that were made since keys have last become tenants. */
  const claims = new Set<string>();
  /** The tickets of the jobs that hold something, and should not. */
  let holding = new Set<string>();
  const holds = (job: StoredJob) =>
    job.key !== undefined && job.ticket.isDelayed && !tree.isDetached(job) && tree.ticketStateOf(job) === 'delayed';
  tree.afterEachStep(({ before, after, started, written }) => {
    const hasTenants = after.limits.perKey?.ordered === false;
    if (hasTenants) for (const { name } of started) claims.add(name);
    else claims.clear();
    for (const [job, earlier] of written) {
      if (job.ticket.serial !== earlier?.ticket.serial || job.end !== undefined) continue;
      const claim = before.claims.find(({ ticket }) => ticket.serial === job.ticket.serial);
      if (claim && claims.has(claim.name) && holds(job))
        run.violation(`J-TENANT: ${job.value} pauses, and holds ${job.key}`);
      if (tree.isDetached(job)) run.mark(claim ? 'detached after a run' : 'detached for its delay');
      if (earlier.ticket.key === undefined && job.ticket.key !== undefined)
        run.mark(hasTenants ? 'rejoined its line' : 'rejoined an ordered line');
    }
    const known = holding;
    holding = new Set(hasTenants ? tree.unfinished.filter(holds).map(({ ticket }) => ticket.name) : []);
    for (const name of holding)
      if (!known.has(name)) run.awaits(`J-TENANT: ${name} is detached`, () => holding.has(name));
  });
}
