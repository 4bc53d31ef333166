/**
 * The znodes of jobs that wait for other jobs, their inputs. They lie in `layout-3`.
 *
 * In the queue of the dependent job:
 *
 *     inputs/<countdown>                 the list: {"queues":["","../render"],"inputs":[[queue, id, output?], …]}
 *     countdowns/<countdown>             {"id":…,"kib":…} of the job. Whoever adds an edge or changes the list writes it.
 *     countdowns/<countdown>/incomplete  until each input has been looked at once
 *     countdowns/<countdown>/<index>     this input is not done
 *     sources/<queue>                    another queue that has had inputs of this one
 *
 * In the queue of an input:
 *
 *     outputs/<output>                   empty until it ends; "failed" / "done" LF [ result ] / "no result" LF error / "large"
 *     outputs/<output>/<countdown>-<index>-<queue>   an edge: that job waits for the output, or needs its result
 *     results/<output>                   a large one, which is written before the transaction that ends its job
 *
 * In both:
 *
 *     notices/<serial>                   JSON: work that a transaction has left to do (`graph/notices.ts`)
 *
 * A countdown has the first serial of its job as its name, and so has an output. The list leaves out an output that equals
 * the id. A queue is named by its path relative to this one, so clients with other namespaces read it alike.
 *
 * What must always hold:
 * - An output is written once, by the transaction that ends or removes its job. It stays while it has an edge, whatever
 *   becomes of that job. A job that is unfinished and has an output says so in its record.
 * - A job leaves the state `dependent` for a worker only when its countdown has no children.
 * - A job waits only for jobs that have joined their queue and key before it, or that wait for nothing. So no job waits for itself.
 */
import { fromZnodeName, toZnodeName } from '../../children/znode-names.ts';
import type { JobFailure } from '../../work/stored-failure.ts';
import type { JobRecord } from './record.ts';

export const INPUTS_MAX = 10_000;
/** The child of a countdown that stands for the inputs which have neither an edge nor a child yet. */
export const INCOMPLETE = 'incomplete';

/** An entry of a job's list. */
export interface Input {
  /** The path of its queue. */
  readonly queue: string;
  readonly id: string;
  readonly output: string;
}

/** What an edge's name says: whose input the output is. */
export interface Edge {
  readonly queue: string;
  readonly countdown: string;
  readonly index: number;
}

export type Notice =
  /** These inputs have ended. They are done unless there is a `failure`, which is the error for the jobs that wait. */
  | { readonly outputs: readonly string[]; readonly failure?: string | undefined }
  /** A job is new in the state `dependent`, or needs this countdown no more. A copy in an input's queue names the job's. */
  | { readonly id: string; readonly countdown?: string | undefined; readonly queue?: string };

/** A notice that is stored. */
export interface PostedNotice {
  readonly queue: string;
  readonly path: string;
  readonly notice: Notice;
  /** The paths of its copies. */
  readonly copies?: readonly string[];
}

export class GraphPaths {
  readonly queue: string;
  readonly root: string;

  constructor(queue: string) {
    this.queue = queue;
    this.root = `${queue === '/' ? '' : queue}/layout-3`;
  }

  get folders(): string[] {
    return ['inputs', 'countdowns', 'sources', 'outputs', 'results', 'notices'].map((name) => `${this.root}/${name}`);
  }

  get countdowns(): string {
    return `${this.root}/countdowns`;
  }

  get sources(): string {
    return `${this.root}/sources`;
  }

  get outputs(): string {
    return `${this.root}/outputs`;
  }

  get results(): string {
    return `${this.root}/results`;
  }

  get notices(): string {
    return `${this.root}/notices`;
  }

  listOf(countdown: string): string {
    return `${this.root}/inputs/${countdown}`;
  }

  countdownOf(countdown: string): string {
    return `${this.countdowns}/${countdown}`;
  }

  outputOf(output: string): string {
    return `${this.outputs}/${output}`;
  }

  resultOf(output: string): string {
    return `${this.results}/${output}`;
  }

  edgeOf(output: string, { queue, countdown, index }: Edge): string {
    return `${this.outputOf(output)}/${countdown}-${index}-${this.nameOf(queue)}`;
  }

  /** Undefined if somebody else has made the znode. */
  readEdge(name: string): Edge | undefined {
    const [, countdown, index, rest] = /^(\w+)-(\d+)-(.+)$/.exec(name) ?? [];
    const queue = rest && this.queueOf(rest);
    return countdown && queue ? { queue, countdown, index: Number(index) } : undefined;
  }

  /** How a znode of this queue names another queue. */
  nameOf(queue: string): string {
    return toZnodeName(toRelative(this.queue, queue));
  }

  /** The reverse of {@link nameOf}. */
  queueOf(name: string): string | undefined {
    const relative = fromZnodeName(name);
    return relative === undefined ? undefined : toAbsolute(this.queue, relative);
  }

  encodeList(inputs: readonly Input[]): string {
    const queues = [...new Set(inputs.map(({ queue }) => queue))];
    const indexes = new Map(queues.map((queue, index) => [queue, index]));
    return JSON.stringify({
      queues: queues.map((queue) => toRelative(this.queue, queue)),
      inputs: inputs.map(({ queue, id, output }) => [indexes.get(queue), id, ...(output === id ? [] : [output])]),
    });
  }

  decodeList(data: Buffer): Input[] {
    const list: { queues: string[]; inputs: [number, string, string?][] } = JSON.parse(data.toString());
    const queues = list.queues.map((relative) => toAbsolute(this.queue, relative));
    return list.inputs.map(([index, id, output = id]) => ({ queue: queues[index] as string, id, output }));
  }
}

const namesOf = (path: string): string[] => path.split('/').filter((name) => name !== '');

function toRelative(from: string, to: string): string {
  const [up, down] = [namesOf(from), namesOf(to)];
  while (up.length > 0 && up[0] === down[0]) for (const names of [up, down]) names.shift();
  return [...up.map(() => '..'), ...down].join('/');
}

function toAbsolute(from: string, relative: string): string {
  const names = namesOf(from);
  for (const name of namesOf(relative))
    if (name === '..') names.pop();
    else names.push(name);
  return `/${names.join('/')}`;
}

/** The data of a countdown. `kib` is as in the job's ticket. */
export interface CountdownOwner {
  readonly id: string;
  readonly kib: number;
}

export const encodeOwner = ({ id, kib }: CountdownOwner): string => JSON.stringify({ id, kib });
export const decodeOwner = (data: Buffer): CountdownOwner => JSON.parse(data.toString());

/** The name that the job's output has, or would get. */
export const outputNameOf = ({ awaited, ticket }: JobRecord): string => awaited?.output ?? ticket.serial;

export const FAILED = 'failed';
export const LARGE = 'large';

/** For a job that is done. */
export const encodeOutput = ({ error, result = '' }: JobRecord): string =>
  error === undefined ? `done\n${result}` : `no result\n${JSON.stringify(error)}`;

export const stateOfOutput = (data: Buffer): 'open' | 'failed' | 'done' =>
  data.length === 0 ? 'open' : data.toString('latin1', 0, FAILED.length) === FAILED ? 'failed' : 'done';

/** The reverse of {@link encodeOutput}. */
export function decodeOutput(data: Buffer): Pick<JobRecord, 'error' | 'result'> {
  const restAt = data.indexOf(0x0a) + 1;
  const rest = data.toString('utf8', restAt);
  return data.toString('latin1', 0, restAt) === 'done\n' ? { result: rest || undefined } : { error: JSON.parse(rest) };
}

const MESSAGE_LENGTH_MAX = 2_000;
const INPUT_FAILED = 'INPUT_FAILED';
const FIRST_CAUSE = '. First cause: ';

/**
 * Why a job can't wait for this one.
 * @param record undefined if the input is gone
 */
export function describeFailure({ queue, id }: Omit<Input, 'output'>, record: JobRecord | undefined): string {
  const { error, isCancelled } = record ?? {};
  const what = isCancelled ? 'was cancelled' : error ? `has failed${toCause(error)}` : 'was removed';
  return `its input, the job ${id} of ${queue}, ${what}`.slice(0, MESSAGE_LENGTH_MAX).toWellFormed();
}

/** For an input that has ended and gone before it got its edge. */
export const describeAbsence = (input: Omit<Input, 'output'>): string =>
  `${describeFailure(input, undefined)}, or is no longer kept (see keepDone)`;

/** For an input that has joined its queue anew, behind the job. */
export const describeLatecomer = ({ queue, id }: Omit<Input, 'output'>): string =>
  `its input, the job ${id} of ${queue}, was retried or replaced after it: retry it again`;

/** Of a chain of failed inputs, it names only the first. */
function toCause({ name, message, code }: JobFailure): string {
  if (code !== INPUT_FAILED) return `: ${name}: ${message}`;
  const at = message.indexOf(FIRST_CAUSE);
  return at < 0 ? FIRST_CAUSE + message.replace('its input, ', '') : message.slice(at);
}

export const toInputFailure = (message: string): JobFailure => ({
  name: 'InputFailedError',
  message,
  code: INPUT_FAILED,
});
