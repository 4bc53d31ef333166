/**
 * Checks the promises of a job queue in the server's tree, after each transaction. A job's value is unique, and each
 * completion appends `value token` to a log in its own transaction. So the log says what was completed, and in which order.
 */
import { readTicket } from '../../../recipes/src/jobs/store/ticket.ts';
import type { RecipeWorld } from '../recipe-faults/recipe-world.fixture.ts';

export const QUEUE = '/jobs';
export const LOG = '/log';
const TICKET_STATES = ['waiting', 'delayed', 'blocked', 'done', 'failed'];
/** The names in these states begin with a time. */
const TIMED = ['delayed', 'done', 'failed'];

export interface Task {
  readonly value: string;
  readonly key?: string;
  readonly saved?: string;
}

interface Stored extends Task {
  readonly id: string;
  readonly ticket: string;
  readonly hasEnded: boolean;
}

export const followUpOf = (value: string): string => `${value}+`;

export interface JobCheckerOptions {
  readonly queue?: string;
  readonly log?: string;
  /** Tickets and keys may be missing for a while. The queue is drained only when it is whole again. */
  readonly mayLackZnodes?: boolean;
  /** Whether a job may be completed before an earlier one of its key. */
  readonly mayPass?: (value: string, earlier: string) => boolean;
  /** Whether the scenario adds done jobs again, with `retryAll`. */
  readonly retriesDone?: boolean;
}

export class JobChecker {
  /** Value → how it left the queue or ended, as far as the tree has shown. */
  readonly fates = new Map<string, 'unfinished' | 'completed' | 'failed' | 'gone'>();
  /** What is wrong with the znodes at present. */
  flaw: string | undefined;
  readonly #run: RecipeWorld;
  readonly #options: JobCheckerOptions;
  readonly #queue: string;
  readonly #log: string;
  /** Value → the transaction that put it into the line of its key. */
  readonly #joinedAt = new Map<string, bigint>();
  readonly #serials = new Map<string, string>();
  /** The claims before the present transaction: ticket → czxid, if the worker's znode existed. */
  #claims = new Map<string, bigint | undefined>();
  #stored: Stored[] = [];
  /** By the job's id: its record as it was last read. */
  readonly #records = new Map<string, { readonly mzxid: bigint; readonly job: Stored }>();
  #logged = 0;
  #zxid = 0n;

  constructor(run: RecipeWorld, options: JobCheckerOptions = {}) {
    this.#run = run;
    this.#options = options;
    this.#queue = options.queue ?? QUEUE;
    this.#log = options.log ?? LOG;
    run.afterEachTransaction(() => {
      // A server that restarts goes through old states again.
      const { lastZxid } = run.server.database;
      if (lastZxid <= this.#zxid) return;
      this.#zxid = lastZxid;
      this.#observe();
    });
  }

  get isDrained(): boolean {
    return this.#stored.every(({ hasEnded }) => hasEnded) && this.#claims.size === 0 && this.flaw === undefined;
  }

  /** The jobs that have a record. */
  get stored(): readonly Stored[] {
    return this.#stored;
  }

  /** @param added the values whose `add` has resolved, but not with `ignored` */
  checkEnd(added: ReadonlySet<string>, mayBeGone: ReadonlySet<string>, hasFollowUp: (value: string) => boolean): void {
    const run = this.#run;
    for (const value of added) if (!this.fates.has(value)) run.violation(`J-LOST: ${value} was never stored`);
    for (const [value, fate] of this.fates) {
      if (fate === 'unfinished' || (fate === 'gone' && !mayBeGone.has(value)))
        run.violation(`J-LOST: ${value} is ${fate}`);
      if (hasFollowUp(value) && (fate === 'completed') !== this.fates.has(followUpOf(value)))
        run.violation(`J-FOLLOW: ${value} is ${fate}, and its follow-up ${this.fates.get(followUpOf(value))}`);
    }
    for (const folder of ['running', 'keys'])
      if (run.childrenOf(`${this.#queue}/${folder}`).length > 0)
        run.violation(`J-STATE: ${folder} is not empty in the end`);
  }

  #observe(): void {
    const run = this.#run;
    const stored = run.childrenOf(`${this.#queue}/jobs`).map((id) => this.#read(id));
    for (const entry of run.childrenOf(this.#log).slice(this.#logged))
      this.#onCompleted(this.#text(`${this.#log}/${entry}`));
    const values = new Set<string>();
    for (const { value } of stored)
      if (values.size === values.add(value).size) run.violation(`J-ONCE: ${value} is stored twice`);
    for (const { value } of this.#stored)
      if (this.fates.get(value) === 'unfinished' && !values.has(value)) this.fates.set(value, 'gone');
    for (const job of stored) this.#note(job);
    this.#stored = stored;
    const workers = run.childrenOf(`${this.#queue}/workers`);
    const { tree } = run.server.database;
    this.#claims = new Map(
      run.childrenOf(`${this.#queue}/running`).map((name) => {
        const [worker = '', ticket = ''] = name.split(/-(.*)/);
        const czxid = tree.czxid(tree.find(`${this.#queue}/running/${name}`) as never);
        return [ticket, workers.includes(worker) ? czxid : undefined];
      }),
    );
    this.flaw = this.#findFlaw(stored);
    if (this.flaw !== undefined && !this.#options.mayLackZnodes) run.violation(this.flaw);
  }

  #note({ value, ticket, hasEnded }: Stored): void {
    const serial = ticket.split('-')[1] ?? '';
    const before = this.#serials.get(value);
    if (before !== serial) {
      const fate = this.fates.get(value);
      if (before !== undefined && fate !== 'failed' && !(fate === 'completed' && this.#options.retriesDone))
        this.#run.violation(`J-ONCE: ${value} is added again`);
      this.#serials.set(value, serial);
      this.#joinedAt.set(value, this.#zxid);
      this.fates.set(value, 'unfinished');
    }
    if (hasEnded && this.fates.get(value) === 'unfinished') this.fates.set(value, 'failed');
  }

  #onCompleted(entry: string): void {
    const run = this.#run;
    this.#logged++;
    const [value = '', token = '', key] = entry.split(' ');
    if (this.fates.get(value) === 'completed') run.violation(`J-ONCE: ${value} is completed twice`);
    const serial = this.#serials.get(value) ?? 'unknown';
    const holder = [...this.#claims].find(([ticket]) => ticket.includes(serial))?.[1];
    if (holder !== BigInt(token)) run.violation(`J-HOLDER: ${value} is completed with token ${token}, not ${holder}`);
    this.fates.set(value, 'completed');
    run.mark('completed');
    const joinedAt = this.#joinedAt.get(value) ?? 0n;
    for (const other of this.#stored) {
      if (other.key !== key || key === undefined || other.hasEnded || other.value === value) continue;
      run.mark('completed before others of its key');
      if ((this.#joinedAt.get(other.value) ?? 0n) < joinedAt && !this.#options.mayPass?.(value, other.value))
        run.violation(`J-ORDER: ${value} overtakes ${other.value}`);
    }
  }

  /** Each job is in one state, and each key has one holder. */
  #findFlaw(stored: readonly Stored[]): string | undefined {
    const run = this.#run;
    const tickets = TICKET_STATES.flatMap((state) =>
      run
        .childrenOf(`${this.#queue}/${state}`)
        .flatMap((number) => run.childrenOf(`${this.#queue}/${state}/${number}`))
        .map((name) => ({ state, name })),
    );
    const places = [...tickets, ...[...this.#claims.keys()].map((name) => ({ state: 'running', name }))];
    const states = new Map(stored.map(({ ticket }) => [ticket, 0]));
    for (const { state, name } of places) {
      const ticket = TIMED.includes(state) ? name.slice(name.indexOf('-') + 1) : name;
      const count = states.get(ticket);
      if (count !== undefined) states.set(ticket, count + 1);
      else if (state === 'running') run.mark('replaced while running');
      else return `J-STATE: ${state}/${ticket} has no record`;
    }
    for (const { id, ticket } of stored) {
      const count = states.get(ticket);
      if (count !== 1) return `J-STATE: ${id} is in ${count} states`;
    }
    const holders = places
      .filter(({ state }) => ['waiting', 'delayed', 'running'].includes(state))
      .flatMap(({ name }) => /-2-(K\d)/.exec(name)?.[1] ?? []);
    const keys = run.childrenOf(`${this.#queue}/keys`);
    return String(holders.sort()) === String(keys.sort()) ? undefined : `J-ORDER: ${holders} hold the keys ${keys}`;
  }

  #read(id: string): Stored {
    const { tree } = this.#run.server.database;
    const path = `${this.#queue}/jobs/${id}`;
    const mzxid = tree.mzxid(tree.find(path) as never);
    const last = this.#records.get(id);
    if (last?.mzxid === mzxid) return last.job;
    const [line = '', rest = ''] = this.#text(path).split('\n');
    const { ticket, dataBytes, end, schedule } = JSON.parse(line);
    // A done job may have given up its data.
    const task = dataBytes === undefined ? last?.job : JSON.parse(rest.slice(0, dataBytes));
    // The jobs of a schedule share their data.
    const value = schedule === undefined ? task?.value : readTicket(ticket)?.id;
    const job = { ...task, value, id, ticket, hasEnded: end !== undefined };
    this.#records.set(id, { mzxid, job });
    return job;
  }

  #text(path: string): string {
    const { tree } = this.#run.server.database;
    return Buffer.from(tree.data(tree.find(path) as never) ?? []).toString();
  }
}
