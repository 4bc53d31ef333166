/**
 * Checks how jobs end, after each transaction.
 *
 * - J-END: a job ends once. It is done only with its completion, and then keeps the progress of that run.
 * - J-CANCEL: a cancelled job ends as failed, and no run that was under way completes.
 * - J-LETTER: the transaction in which a job fails for good adds one dead letter, unless the job was cancelled.
 * - J-EVENT: an event tells of an outcome that the tree has shown, and no other event does.
 */
import type { JobInfo } from 'zookeeper-recipes-ts';
import type { RecipeWorld } from '../../recipe-faults/recipe-world.fixture.ts';
import { LOG, type Task } from '../job-checker.fixture.ts';
import type { QueueTree, Step, StoredJob } from './queue-tree.fixture.ts';

export const DEAD_LETTERS = '/dead';
/** Names a run. */
export const runOf = (value: string, token: bigint | string): string => `${value} ${token}`;

export class EndingChecker {
  /** The runs that were under way when their id was cancelled. */
  readonly cancelledRuns = new Set<string>();
  /** The runs that have reported their name as their progress. */
  readonly reportingRuns = new Set<string>();
  /** By id: the last transaction that has cancelled its job, or after which a cancelled one still ran. */
  readonly #cancelledAt = new Map<string, bigint>();
  readonly #run: RecipeWorld;
  readonly #tree: QueueTree;
  /** The outcomes that no event has told of yet. */
  readonly #untold: string[] = [];
  readonly #letters = new Set<string>();
  #logged = 0;

  constructor(run: RecipeWorld, tree: QueueTree) {
    this.#run = run;
    this.#tree = tree;
    tree.afterEachStep((step) => {
      const completed = this.#readCompletions();
      const changed = step.written.filter(([job, earlier]) => job.ticket.serial === earlier?.ticket.serial);
      for (const [job, earlier] of changed) this.#checkChange(job, earlier as StoredJob, step, completed);
      for (const { ticket, isCancelled, end } of step.after.jobs.values())
        if (isCancelled && end === undefined) this.#cancelledAt.set(ticket.id, tree.zxid);
      this.#checkLetters(changed.map(([job]) => job));
    });
  }

  /** @param since the last transaction before the call */
  onCancelResolved(id: string, since: bigint): void {
    if ((this.#cancelledAt.get(id) ?? -1n) < since) this.#run.violation(`J-CANCEL: ${id} was not cancelled`);
  }

  onEvent(
    name: 'done' | 'retrying' | 'failed',
    { id, data, schedule, attempts }: JobInfo<Task>,
    detail: unknown,
  ): void {
    const kind = name === 'failed' && Object(detail).name === 'JobCancelledError' ? 'cancelled' : name;
    const value = schedule === undefined ? data?.value : id;
    const index = this.#untold.indexOf(`${value} ${kind} ${attempts}`);
    if (index < 0 || (name === 'done' && detail !== value))
      this.#run.violation(`J-EVENT: ${value} is not ${kind} after ${attempts} attempts, or that was told before`);
    this.#untold.splice(index, 1);
    this.#run.mark(`event: ${kind}`);
  }

  /** The runs that the transaction has completed. */
  #readCompletions(): string[] {
    const run = this.#run;
    const entries = run.childrenOf(LOG).slice(this.#logged);
    this.#logged += entries.length;
    return entries.map((entry) => {
      const [value = '', token = ''] = this.#tree.text(`${LOG}/${entry}`)?.split(' ') ?? [];
      if (this.cancelledRuns.has(runOf(value, token))) run.violation(`J-CANCEL: ${value} completes after its cancel`);
      return runOf(value, token);
    });
  }

  #checkChange(job: StoredJob, earlier: StoredJob, step: Step, completed: readonly string[]): void {
    const run = this.#run;
    const { value, ticket, end, isCancelled } = job;
    if (earlier.end !== undefined) run.violation(`J-END: ${value} is changed after its end`);
    if ((earlier.isCancelled && !isCancelled) || (isCancelled && end?.state === 'done'))
      run.violation(`J-CANCEL: the cancel of ${value} is forgotten`);
    if (isCancelled && !earlier.isCancelled) this.#onCancelled(job, step);
    const isRetried = !isCancelled && ticket.attempts > earlier.ticket.attempts;
    const kind = end === undefined ? isRetried && 'retrying' : isCancelled ? 'cancelled' : end.state;
    if (kind) this.#untold.push(`${value} ${kind} ${ticket.attempts}`);
    if (end === undefined) return;
    const completion = completed.find((each) => each.startsWith(runOf(value, '')));
    if ((end.state === 'done') !== (completion !== undefined))
      run.violation(`J-END: ${value} is ${end.state}, and its completion is ${completion}`);
    if (completion === undefined) return;
    if (job.progress !== (this.reportingRuns.has(completion) ? completion : undefined))
      run.violation(`J-END: ${completion} leaves the progress ${job.progress}`);
    if (job.progress !== undefined) run.mark('progress kept');
  }

  #onCancelled({ ticket }: StoredJob, { before }: Step): void {
    const claim = before.claims.find((each) => each.ticket.id === ticket.id);
    this.#cancelledAt.set(ticket.id, this.#tree.zxid);
    if (claim !== undefined) this.cancelledRuns.add(runOf(claim.job.value, claim.token));
  }

  #checkLetters(changed: readonly StoredJob[]): void {
    const run = this.#run;
    const names = run.childrenOf(`${DEAD_LETTERS}/jobs`).filter((name) => !this.#letters.has(name));
    for (const name of names) this.#letters.add(name);
    const idOf = (name: string) => JSON.parse(this.#tree.text(`${DEAD_LETTERS}/jobs/${name}`)?.split('\n')[1] ?? '').id;
    const told = names.map(idOf).sort();
    const failed = changed.filter(({ end, isCancelled }) => end?.state === 'failed' && !isCancelled);
    const ids = failed.map(({ ticket }) => ticket.id).sort();
    if (String(told) !== String(ids)) run.violation(`J-LETTER: [${ids}] fail, with letters for [${told}]`);
    for (const { error } of failed)
      run.mark(error?.name === 'TooManyCrashesError' ? 'dead letter after crashes' : 'dead letter');
  }
}
