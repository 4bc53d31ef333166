/**
 * What a graph of jobs must do, checked in the server's tree after each transaction. An id is used for one task only.
 *
 * - G-EARLY: no job becomes due before all its inputs were done. G-ONCE: it becomes due once for each add or retry.
 * - G-CAUSE: a job fails for an input only if that has failed or is gone, and its error names it.
 * - G-RESULT: a done job has the result that follows from the tasks alone.
 * - G-STATE: each job has one ticket or claim.
 */
import { createHash } from 'node:crypto';
import { decodeRecord, type JobRecord } from '../../../../recipes/src/jobs/store/record.ts';
import type { RecipeWorld } from '../../recipe-faults/recipe-world.fixture.ts';

export const QUEUES = ['/a', '/other/b'];
const FOLDERS = ['waiting', 'delayed', 'blocked', 'done', 'failed', 'layout-3/dependent'];

export interface Task {
  readonly id: string;
  readonly queue: string;
  readonly inputs: readonly string[];
}

export const combine = (id: string, results: readonly unknown[]): string =>
  createHash('sha1')
    .update([id, ...results].join())
    .digest('hex')
    .slice(0, 8);

export class GraphModel {
  /** In the order in which programs have made them. */
  readonly tasks = new Map<string, Task>();
  /** The jobs that the tree has now. */
  stored = new Map<string, JobRecord>();
  readonly everDone = new Set<string>();
  readonly #run: RecipeWorld;
  readonly #results = new Map<string, string>();
  /** Those that have failed, or have vanished, at any time. */
  readonly #everLost = new Set<string>();
  /** The serials of jobs with inputs that have become due. */
  readonly #due = new Set<string>();
  readonly #records = new Map<string, { mzxid: bigint; record: JobRecord }>();
  #zxid = 0n;

  constructor(run: RecipeWorld) {
    this.#run = run;
    run.afterEachTransaction(() => {
      // A server that restarts goes through old states again.
      const { lastZxid } = run.server.database;
      if (lastZxid <= this.#zxid) return;
      this.#zxid = lastZxid;
      this.#observe();
    });
  }

  add(task: Task): Task {
    this.tasks.set(task.id, task);
    this.#results.set(task.id, combine(task.id, this.inputsOf(task)));
    return task;
  }

  inputsOf({ inputs }: Task): unknown[] {
    return inputs.map((id) => this.#results.get(id));
  }

  idsIn(state: 'unfinished' | 'done' | 'failed'): string[] {
    return [...this.tasks.keys()].filter((id) => {
      const record = this.stored.get(id);
      return record !== undefined && (record.end?.state ?? 'unfinished') === state;
    });
  }

  /** The znodes that no queue without unfinished or failed jobs has. */
  get leftovers(): string[] {
    const run = this.#run;
    const below = (folder: string) => run.childrenOf(folder).map((name) => `${folder}/${name}`);
    return QUEUES.flatMap((queue) => [
      ...['inputs', 'countdowns', 'outputs', 'results', 'notices'].flatMap((name) =>
        below(`${queue}/layout-3/${name}`),
      ),
      ...below(`${queue}/layout-3/expiring`).flatMap(below),
      ...below(`${queue}/keys`),
    ]);
  }

  #observe(): void {
    const before = this.stored;
    this.stored = new Map(QUEUES.flatMap((queue) => this.#read(queue)));
    for (const id of before.keys()) if (!this.stored.has(id)) this.#everLost.add(id);
    for (const [id, { end, isCancelled }] of this.stored) {
      if (end?.state === 'done') this.everDone.add(id);
      if (end?.state === 'failed' || isCancelled) this.#everLost.add(id);
    }
    for (const [id, record] of this.stored) if (record !== before.get(id)) this.#check(id, record, before.get(id));
  }

  #check(id: string, { ticket, end, error, result }: JobRecord, before: JobRecord | undefined): void {
    const run = this.#run;
    const { inputs } = this.tasks.get(id) as Task;
    const isNew = before?.ticket.serial !== ticket.serial;
    if (inputs.length > 0 && end === undefined && !ticket.isDependent) {
      const early = inputs.find((input) => !this.everDone.has(input));
      if (early !== undefined) run.violation(`G-EARLY: ${id} is due before ${early} is done`);
      if (!this.#due.has(ticket.serial) && inputs.some((input) => !this.stored.has(input)))
        run.mark('due after an input was removed');
      this.#due.add(ticket.serial);
    }
    if (end === undefined && ticket.isDependent && this.#due.has(ticket.serial))
      run.violation(`G-ONCE: ${id} waits again`);
    if (end === undefined || (before?.end !== undefined && !isNew)) return;
    if (end.state === 'done' && result !== JSON.stringify(this.#results.get(id)))
      run.violation(`G-RESULT: ${id} has the result ${result}`);
    if (end.state === 'done' && inputs.length > 0) run.mark('done with inputs');
    if (error?.code === 'JOB_EXPIRED') run.mark('expired');
    if (error?.code !== 'INPUT_FAILED') return;
    const [, named = '', what = ''] = /^its input, the job (\S+) of \S+, (\w+ \w+)/.exec(error.message) ?? [];
    if (!inputs.includes(named) || !this.#everLost.has(named)) run.violation(`G-CAUSE: ${id}: ${error.message}`);
    run.mark(`an input ${what}`);
  }

  #read(queue: string): [string, JobRecord][] {
    const run = this.#run;
    const { tree } = run.server.database;
    const below = (folder: string) => run.childrenOf(folder).flatMap((number) => run.childrenOf(`${folder}/${number}`));
    const places = [...FOLDERS.flatMap((folder) => below(`${queue}/${folder}`)), ...run.childrenOf(`${queue}/running`)];
    return run.childrenOf(`${queue}/jobs`).map((id) => {
      const node = tree.find(`${queue}/jobs/${id}`) as never;
      const mzxid = tree.mzxid(node);
      if (this.#records.get(id)?.mzxid !== mzxid)
        this.#records.set(id, { mzxid, record: decodeRecord(Buffer.from(tree.data(node) ?? [])) as JobRecord });
      const { record } = this.#records.get(id) as { record: JobRecord };
      const count = places.filter((name) => name.endsWith(record.ticket.name)).length;
      if (count !== 1) run.violation(`G-STATE: ${id} is in ${count} states`);
      return [id, record];
    });
  }
}
