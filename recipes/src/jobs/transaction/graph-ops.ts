/**
 * What a transaction adds in layout 3: for jobs that others wait for, that wait themselves, or that expire. It leaves all
 * that concerns another job to a notice.
 */
import type { TransactionOp } from 'zookeeper-client-ts';
import type { TransactionOutcome } from 'zookeeper-client-ts/internal';
import type { Reader } from '../../requests/reader.ts';
import {
  describeFailure,
  encodeOutput,
  FAILED,
  GraphPaths,
  LARGE,
  type Notice,
  type PostedNotice,
} from '../store/graph.ts';
import { createOp, deleteOp, type JobLayout, writeOp } from '../store/layout.ts';
import type { JobRecord } from '../store/record.ts';
import type { Ticket } from '../store/ticket.ts';

/** What these operations need of their transaction. */
export interface GraphScope {
  readonly reader: Reader;
  readonly ops: TransactionOp[];
  newSerial(): string;
  tidy(ops: readonly TransactionOp[]): Promise<TransactionOutcome>;
}

/** A transaction has room for a second copy of a result up to this size. */
const COPIED_BYTES_MAX = 128 * 1024;

interface LargeResult {
  /** The path of the job's record. */
  readonly subject: string;
  readonly path: string;
  readonly text: string;
  readonly claim: string;
}

export class GraphOps {
  readonly notices: PostedNotice[] = [];
  /** They must be stored before the transaction is sent. */
  readonly largeResults: LargeResult[] = [];
  /** The serials of the jobs that have a notice. */
  readonly #attended = new Set<string>();
  /** By the path of their queue. */
  readonly #done = new Map<string, { readonly outputs: string[]; readonly op: TransactionOp }>();
  /** The paths of znodes that somebody has deleted. */
  readonly #lost = new Set<string>();

  /** For an unfinished job that was read. Without this, one whose output or expiry is missing could never end. */
  async load({ reader }: GraphScope, layout: JobLayout, { awaited, expiry }: JobRecord): Promise<void> {
    const paths = [awaited && layout.graph.outputOf(awaited.output), expiry && layout.expiryOf(expiry)];
    const check = async (path: string | undefined) => path && !(await reader.data(path)) && this.#lost.add(path);
    await Promise.all(paths.map(check));
  }

  /**
   * Has somebody look at the inputs of a dependent job.
   * @param sources the queues of its inputs. They get copies, because only they may have workers.
   */
  attend(
    scope: GraphScope,
    layout: JobLayout,
    { id, serial }: Ticket,
    countdown?: string,
    sources: readonly string[] = [],
  ): void {
    if (this.#attended.has(serial)) return;
    this.#attended.add(serial);
    const copies = [...new Set(sources)].flatMap((source) => {
      const theirs = new GraphPaths(source);
      const copy = JSON.stringify({ id, countdown, queue: theirs.nameOf(layout.path) });
      return source === layout.path ? [] : createOp(`${theirs.notices}/${scope.newSerial()}`, copy);
    });
    for (const copy of copies) scope.ops.push(copy);
    this.#post(
      scope,
      layout,
      { id, countdown },
      copies.map(({ path }) => path),
    );
  }

  /** @param origin the job's claim, if a run ends */
  onChange(scope: GraphScope, layout: JobLayout, origin: string, record: JobRecord, next: JobRecord | undefined): void {
    const { id } = record.ticket;
    const expiry = record.expiry !== next?.expiry && record.expiry && layout.expiryOf(record.expiry);
    if (expiry && !this.#lost.has(expiry)) scope.ops.push(deleteOp(expiry));
    const countdown = record.end?.state === 'done' ? undefined : record.countdown;
    if (countdown !== undefined && (next?.countdown !== countdown || next.end?.state === 'done'))
      this.#post(scope, layout, { id, countdown });
    const output = record.end === undefined ? record.awaited?.output : undefined;
    const isSame = next?.awaited?.output === output;
    if (output === undefined || (isSame && next?.end === undefined)) return;
    const path = layout.graph.outputOf(output);
    if (this.#lost.has(path)) return;
    if (!isSame || next?.end?.state !== 'done') {
      const failure = describeFailure({ queue: layout.path, id }, isSame ? next : record.isCancelled && record);
      scope.ops.push(writeOp(path, FAILED));
      return void this.#post(scope, layout, { outputs: [output], failure });
    }
    const text = encodeOutput(next);
    const isLarge = Buffer.byteLength(text) > COPIED_BYTES_MAX;
    const subject = layout.recordOf(id);
    if (isLarge) this.largeResults.push({ subject, path: layout.graph.resultOf(output), text, claim: origin });
    scope.ops.push(writeOp(path, isLarge ? LARGE : text));
    this.#postDone(scope, layout, output);
  }

  /** The inputs that are done in one queue share a notice. */
  #postDone(scope: GraphScope, layout: JobLayout, output: string): void {
    const known = this.#done.get(layout.path);
    const outputs = known?.outputs ?? [];
    outputs.push(output);
    if (known === undefined) this.#done.set(layout.path, { outputs, op: this.#post(scope, layout, { outputs }) });
    else Object.assign(known.op, { data: JSON.stringify({ outputs }) });
  }

  #post(
    scope: GraphScope,
    { path: queue, graph }: JobLayout,
    notice: Notice,
    copies: readonly string[] = [],
  ): TransactionOp {
    const path = `${graph.notices}/${scope.newSerial()}`;
    const op = createOp(path, JSON.stringify(notice));
    scope.ops.push(op);
    this.notices.push({ queue, path, notice, copies });
    return op;
  }
}

/** It checks the claim, so only the job's present run can write. If that has ended, its transaction is refused too. */
export async function storeLargeResult({ tidy }: GraphScope, { path, text, claim }: LargeResult): Promise<void> {
  const isClaimed = { kind: 'check', path: claim } as const;
  let outcome = await tidy([isClaimed, createOp(path, text)]);
  // An earlier run may have come as far.
  if (outcome.kind === 'refused' && outcome.code === 'NODE_EXISTS')
    outcome = await tidy([isClaimed, writeOp(path, text)]);
  if (outcome.kind === 'refused' && outcome.op !== isClaimed) throw outcome.error;
}
