/**
 * The znodes of jobs that wait for other jobs, their inputs. They lie in `layout-3`.
 *
 * In the queue of the dependent job:
 *
 *     inputs/<gate>              the list: {"queues":["","../render"],"inputs":[[queue, id, outcome?], …]}
 *     gates/<gate>               {"id":…,"kib":…} of the job. Whoever adds an edge, or changes the list, writes it too.
 *     gates/<gate>/linking       until each input has been looked at once
 *     gates/<gate>/<index>       this input is not done
 *     sources/<queue>            another queue that has had inputs of this one
 *
 * In the queue of an input:
 *
 *     outcomes/<outcome>         empty until the input ends, then: "failed" / "done" LF [ result ] / "no result" LF error / "large"
 *     outcomes/<outcome>/<gate>-<index>-<queue>      an edge: this job waits for the outcome, or needs its result
 *     results/<outcome>          a large result, which is written before the transaction that ends its job
 *
 * In both:
 *
 *     notices/<serial>           JSON: work that a transaction has left to do (`graph/notices.ts`)
 *
 * A gate has the first serial of its job as its name, and so has an outcome. The list leaves out an outcome that equals
 * the id. A queue is named by its path relative to this one, so clients with other namespaces read it alike.
 *
 * What must always hold:
 * - An outcome is written once, by the transaction that ends or removes its job. It stays while it has an edge, whatever
 *   becomes of that job. A job that is unfinished and has an outcome says so in its record.
 * - A job leaves the state `dependent` for a worker only when its gate has no children.
 * - A job waits only for jobs that have joined their queue and key before it, or that wait for nothing. So no job waits for itself.
 */
import { posix } from 'node:path';
import { fromZnodeName, toZnodeName } from '../../children/znode-names.ts';
import type { JobFailure } from '../../work/stored-failure.ts';
import type { JobRecord } from './record.ts';

export const INPUTS_MAX = 10_000;
/** The child of a gate that stands for the inputs which have neither an edge nor a child yet. */
export const LINKING = 'linking';

/** An entry of a job's list. */
export interface Input {
  /** The path of its queue. */
  readonly queue: string;
  readonly id: string;
  readonly outcome: string;
}

/** What an edge's name says: whose input the outcome is. */
export interface Edge {
  readonly queue: string;
  readonly gate: string;
  readonly index: number;
}

export type Notice =
  /** An input has ended. It is done unless there is a `failure`, which is the error for the jobs that wait. */
  | { readonly outcome: string; readonly failure?: string | undefined }
  /** A job is new in the state `dependent`, or needs this gate no more. */
  | { readonly id: string; readonly gate?: string | undefined };

/** A notice that is stored. */
export interface PostedNotice {
  readonly queue: string;
  readonly path: string;
  readonly notice: Notice;
}

export class GraphPaths {
  readonly queue: string;
  readonly root: string;

  constructor(queue: string) {
    this.queue = queue;
    this.root = `${queue === '/' ? '' : queue}/layout-3`;
  }

  get folders(): string[] {
    return ['inputs', 'gates', 'sources', 'outcomes', 'results', 'notices'].map((name) => `${this.root}/${name}`);
  }

  get gates(): string {
    return `${this.root}/gates`;
  }

  get sources(): string {
    return `${this.root}/sources`;
  }

  get outcomes(): string {
    return `${this.root}/outcomes`;
  }

  get notices(): string {
    return `${this.root}/notices`;
  }

  listOf(gate: string): string {
    return `${this.root}/inputs/${gate}`;
  }

  gateOf(gate: string): string {
    return `${this.gates}/${gate}`;
  }

  outcomeOf(outcome: string): string {
    return `${this.outcomes}/${outcome}`;
  }

  resultOf(outcome: string): string {
    return `${this.root}/results/${outcome}`;
  }

  edgeOf(outcome: string, { queue, gate, index }: Edge): string {
    return `${this.outcomeOf(outcome)}/${gate}-${index}-${this.nameOf(queue)}`;
  }

  /** Undefined if somebody else has made the znode. */
  readEdge(name: string): Edge | undefined {
    const [, gate, index, rest] = /^(\w+)-(\d+)-(.+)$/.exec(name) ?? [];
    const queue = rest && this.queueOf(rest);
    return gate && queue ? { queue, gate, index: Number(index) } : undefined;
  }

  /** How a znode of this queue names another queue. */
  nameOf(queue: string): string {
    return toZnodeName(posix.relative(this.queue, queue));
  }

  /** The reverse of {@link nameOf}. */
  queueOf(name: string): string | undefined {
    const relative = fromZnodeName(name);
    return relative === undefined ? undefined : posix.resolve(this.queue, relative);
  }

  encodeList(inputs: readonly Input[]): string {
    const queues = [...new Set(inputs.map(({ queue }) => queue))];
    const indexes = new Map(queues.map((queue, index) => [queue, index]));
    return JSON.stringify({
      queues: queues.map((queue) => posix.relative(this.queue, queue)),
      inputs: inputs.map(({ queue, id, outcome }) => [indexes.get(queue), id, ...(outcome === id ? [] : [outcome])]),
    });
  }

  decodeList(data: Buffer): Input[] {
    const list: { queues: string[]; inputs: [number, string, string?][] } = JSON.parse(data.toString());
    const queues = list.queues.map((relative) => posix.resolve(this.queue, relative));
    return list.inputs.map(([index, id, outcome = id]) => ({ queue: queues[index] as string, id, outcome }));
  }
}

/** The data of a gate. `kib` is as in the job's ticket. */
export interface GateOwner {
  readonly id: string;
  readonly kib: number;
}

export const encodeOwner = ({ id, kib }: GateOwner): string => JSON.stringify({ id, kib });
export const decodeOwner = (data: Buffer): GateOwner => JSON.parse(data.toString());

/** The name that the job's outcome has, or would get. */
export const outcomeNameOf = ({ awaited, ticket }: JobRecord): string => awaited?.outcome ?? ticket.serial;

export const FAILED = 'failed';
export const LARGE = 'large';

/** For a job that is done. */
export const encodeOutcome = ({ error, result = '' }: JobRecord): string =>
  error === undefined ? `done\n${result}` : `no result\n${JSON.stringify(error)}`;

export const stateOfOutcome = (data: Buffer): 'open' | 'failed' | 'done' =>
  data.length === 0 ? 'open' : data.toString('latin1', 0, FAILED.length) === FAILED ? 'failed' : 'done';

/** The reverse of {@link encodeOutcome}. */
export function decodeOutcome(data: Buffer): Pick<JobRecord, 'error' | 'result'> {
  const restAt = data.indexOf(0x0a) + 1;
  const rest = data.toString('utf8', restAt);
  return data.toString('latin1', 0, restAt) === 'done\n' ? { result: rest || undefined } : { error: JSON.parse(rest) };
}

/** A chain of failed inputs repeats the messages of the earlier ones. */
const MESSAGE_LENGTH_MAX = 1_000;

/**
 * Why a job can't wait for this one.
 * @param record undefined if the input is gone
 */
export function describeFailure({ queue, id }: Omit<Input, 'outcome'>, record: JobRecord | undefined): string {
  const { error, isCancelled } = record ?? {};
  const what = isCancelled ? 'was cancelled' : error ? `has failed: ${error.name}: ${error.message}` : 'was removed';
  return `its input, the job ${id} of ${queue}, ${what}`.slice(0, MESSAGE_LENGTH_MAX).toWellFormed();
}

export const toInputFailure = (message: string): JobFailure => ({
  name: 'InputFailedError',
  message,
  code: 'INPUT_FAILED',
});
