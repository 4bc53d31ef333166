/** The znodes of a job queue after each transaction, read from the server's tree, with what that transaction has changed. */
import type { JobLimits } from 'zookeeper-recipes-ts';
import { readPrefixed, readTicket, type Ticket } from '../../../../recipes/src/jobs/store/ticket.ts';
import type { RecipeWorld } from '../../recipe-faults/recipe-world.fixture.ts';
import { QUEUE } from '../job-checker.fixture.ts';

export const EXTENSION = `${QUEUE}/layout-2`;

export interface StoredJob {
  /** As the `JobChecker` names the job. */
  readonly value: string;
  /** The key that its producer has given it, wherever the record keeps that. */
  readonly key: string | undefined;
  readonly ticket: Ticket;
  readonly end?: { readonly state: 'done' | 'failed' };
  readonly error?: { readonly name: string };
  readonly progress?: unknown;
  readonly schedule?: { readonly name: string; readonly tick: number };
  readonly seat?: string;
  /** What `job.update` has added to its data. */
  readonly saved?: string;
  readonly isCancelled?: true;
}

export interface Claim {
  readonly name: string;
  readonly ticket: Ticket;
  /** As it was when the claim was made. */
  readonly job: StoredJob;
  readonly token: bigint;
  /** By the server's clock. */
  readonly at: number;
  readonly worker: string;
}

export interface QueueState {
  /** By their ids. */
  readonly jobs: ReadonlyMap<string, StoredJob>;
  readonly claims: readonly Claim[];
  readonly isExtended: boolean;
  readonly isPaused: boolean;
  readonly limits: JobLimits;
}

export interface Step {
  readonly before: QueueState;
  readonly after: QueueState;
  /** The claims that the transaction has made. */
  readonly started: readonly Claim[];
  /** The records that it has written, each with the one that had its id before. */
  readonly written: readonly (readonly [job: StoredJob, earlier: StoredJob | undefined])[];
}

export class QueueTree {
  state: QueueState = { jobs: new Map(), claims: [], isExtended: false, isPaused: false, limits: {} };
  /** That of the last transaction. */
  zxid = 0n;
  readonly #run: RecipeWorld;
  readonly #checks: ((step: Step) => void)[] = [];
  readonly #records = new Map<string, { readonly mzxid: bigint; readonly text: string; readonly job: StoredJob }>();

  constructor(run: RecipeWorld) {
    this.#run = run;
    run.afterEachTransaction(() => {
      // A server that restarts goes through old states again.
      const { lastZxid } = run.server.database;
      if (lastZxid <= this.zxid) return;
      this.zxid = lastZxid;
      this.#observe();
    });
  }

  get unfinished(): StoredJob[] {
    return [...this.state.jobs.values()].filter(({ end }) => end === undefined);
  }

  afterEachStep(check: (step: Step) => void): void {
    this.#checks.push(check);
  }

  /** Undefined if there is no such znode. */
  text(path: string): string | undefined {
    const { tree } = this.#run.server.database;
    const node = tree.find(path);
    return node === undefined ? undefined : Buffer.from(tree.data(node) ?? []).toString();
  }

  /** The JSON in the first line of a znode. */
  header<Header>(path: string): Header {
    return JSON.parse(this.text(path)?.split('\n')[0] || '{}');
  }

  permitsOf(key: string): string[] {
    return this.header<{ seats?: string[] }>(`${EXTENSION}/seats/${key}`).seats ?? [];
  }

  /** Whether the job has neither a permit nor a place in the FIFO of its key. */
  isDetached({ seat, ticket }: StoredJob): boolean {
    return seat !== undefined && !this.permitsOf(seat).includes(ticket.id);
  }

  /** The folder in which a job that has not ended has its ticket. */
  ticketStateOf({ ticket }: StoredJob): string | undefined {
    const run = this.#run;
    const has = (folder: string) => run.childrenOf(folder).some((name) => name.endsWith(ticket.name));
    return ['waiting', 'delayed', 'blocked'].find((state) =>
      run.childrenOf(`${QUEUE}/${state}`).some((number) => has(`${QUEUE}/${state}/${number}`)),
    );
  }

  #observe(): void {
    const run = this.#run;
    const before = this.state;
    const records = run.childrenOf(`${QUEUE}/jobs`).map((name) => this.#readJob(name));
    const jobs = new Map(records.map((job) => [job.ticket.id, job]));
    const claims = run
      .childrenOf(`${QUEUE}/running`)
      .map((name) => before.claims.find((claim) => claim.name === name) ?? this.#readClaim(name, jobs));
    const { paused, limits = {} } = this.header<{ paused?: number; limits?: JobLimits }>(`${EXTENSION}/settings`);
    const isExtended = this.text(EXTENSION) !== undefined;
    const isPaused = isExtended ? paused === 1 || paused === 3 : this.text(`${QUEUE}/active`) === undefined;
    const after = { jobs, claims, isExtended, isPaused, limits };
    const started = claims.filter((claim) => !before.claims.includes(claim));
    const written = records
      .map((job) => [job, before.jobs.get(job.ticket.id)] as const)
      .filter(([job, earlier]) => job !== earlier);
    this.state = after;
    for (const check of this.#checks) check({ before, after, started, written });
  }

  #readJob(name: string): StoredJob {
    const { tree } = this.#run.server.database;
    const path = `${QUEUE}/jobs/${name}`;
    const mzxid = tree.mzxid(tree.find(path) as never);
    const last = this.#records.get(name);
    if (last?.mzxid === mzxid) return last.job;
    const text = this.text(path) ?? '';
    // At version -1, a write of the same bytes stands in for a check.
    if (last?.text === text) return last.job;
    const [line = '', rest = ''] = text.split('\n');
    const header = JSON.parse(line);
    const ticket = readTicket(header.ticket) as Ticket;
    const { value, key, saved } = JSON.parse(rest.slice(0, header.dataBytes));
    const job = { ...header, ticket, key, saved, value: header.schedule === undefined ? value : ticket.id };
    this.#records.set(name, { mzxid, text, job });
    return job;
  }

  #readClaim(name: string, jobs: QueueState['jobs']): Claim {
    const { tree } = this.#run.server.database;
    const { czxid, ctime } = tree.stat(tree.find(`${QUEUE}/running/${name}`) as never);
    const ticket = readPrefixed(name) as Ticket;
    const job = jobs.get(ticket.id) ?? this.#run.violation(`J-STATE: the claim ${name} has no record`);
    return { name, ticket, job, token: czxid, at: ctime, worker: name.slice(0, name.indexOf('-')) };
  }
}
