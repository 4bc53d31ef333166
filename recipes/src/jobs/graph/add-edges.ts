/**
 * Gives each input of a dependent job its edge, in as many transactions as that takes. Any client may do it again.
 *
 * What must always hold:
 * - Each transaction writes the countdown. So two clients don't both add an edge, and none goes by a list that has changed.
 * - An input that has no edge afterwards has failed, and has a child in the countdown.
 */
import type { TransactionOp, ZnodeData } from 'zookeeper-client-ts';
import { atExactVersion, counterAfter, getOrCreate } from 'zookeeper-client-ts/internal';
import { toBatches } from '../../requests/batches.ts';
import {
  describeAbsence,
  describeFailure,
  describeLatecomer,
  encodeOutput,
  GraphPaths,
  INCOMPLETE,
  type Input,
  outputNameOf,
  stateOfOutput,
} from '../store/graph.ts';
import type { GraphRequests } from '../store/graph-requests.ts';
import { createOp, deleteOp, JobLayout, unchangedOp, writeOp } from '../store/layout.ts';
import { decodeRecord, encodeRecord, type JobRecord, keyOfRecord } from '../store/record.ts';
import { RECORD_BYTES } from '../transaction/after.ts';
import { DATA_BYTES_MAX } from '../transaction/change.ts';

/** A dependent job, as it was when its edges were added. */
export interface WithEdges {
  readonly layout: JobLayout;
  readonly record: JobRecord;
  /** Describes the first input that has failed or is gone. */
  readonly failure: string | undefined;
}

const GROUP_MAX = 256;
const FEW_INPUTS = 16;
/** The same refusal so often, each time after new reads, shows damage and no rival. */
const REPEATS_MAX = 12;

/** Undefined if the job needs this countdown no more. */
export async function addEdges(
  requests: GraphRequests,
  queue: string,
  id: string,
  countdown: string,
): Promise<WithEdges | undefined> {
  const { reader } = requests;
  const paths = new GraphPaths(queue);
  for (;;) {
    // The countdown comes first. Whoever changes the rest afterwards makes its version outdated.
    const [znode, layout, found, list, isIncomplete] = await Promise.all([
      reader.data(paths.countdownOf(countdown)),
      JobLayout.read(reader, queue),
      reader.data(JobLayout.recordIn(queue, id)),
      reader.data(paths.listOf(countdown)),
      reader.has(`${paths.countdownOf(countdown)}/${INCOMPLETE}`),
    ]);
    const record = found && decodeRecord(found.data);
    if (!znode || !layout || !list || record?.countdown !== countdown || record.end?.state === 'done') return undefined;
    if (!record.ticket.isDependent) return { layout, record, failure: undefined };
    const writer = new EdgeWriter(requests, paths, countdown, znode, paths.decodeList(list.data));
    if (await writer.run(isIncomplete)) return { layout, record, failure: writer.failure };
  }
}

/** What gives one input its edge. */
interface Step {
  readonly ops: readonly TransactionOp[];
  readonly isDone?: true;
  readonly failure?: string;
  /** The input must first get this output in the list. */
  readonly successor?: string;
}

/** @param made the outputs that earlier steps of the group make */
type Plan = (made: Set<string>) => Step;

class EdgeWriter {
  failure: string | undefined;
  readonly #requests: GraphRequests;
  readonly #paths: GraphPaths;
  readonly #countdown: string;
  readonly #owner: Buffer;
  readonly #inputs: Input[];
  /** Probably nobody has added an edge before. If that is wrong, the server refuses an edge. */
  #isFirst: boolean;
  /** By the path of an input's queue: what fails if that is destroyed. Undefined if it has been. */
  readonly #sources = new Map<string, Promise<TransactionOp | undefined>>();
  #version: number;

  constructor(
    requests: GraphRequests,
    paths: GraphPaths,
    countdown: string,
    { data, stat }: ZnodeData,
    inputs: Input[],
  ) {
    this.#requests = requests;
    this.#paths = paths;
    this.#countdown = countdown;
    this.#owner = data;
    this.#inputs = inputs;
    this.#version = stat.version;
    this.#isFirst = stat.numChildren === 1;
  }

  /** False if the countdown has changed meanwhile. */
  async run(isIncomplete: boolean): Promise<boolean> {
    const { length } = this.#inputs;
    this.#isFirst &&= isIncomplete;
    let [groupMax, repeats, lastRefusal] = [GROUP_MAX, 0, ''];
    let ahead: { readonly from: number; readonly plans: Promise<Plan[]> } | undefined;
    for (let next = 0; next < length;) {
      const made = new Set<string>();
      const plans = await (ahead?.from === next ? ahead.plans : this.#readGroup(next, groupMax));
      const steps = plans.map((plan) => plan(made));
      // Quick workers would end the next inputs before their marks arrive. Those that are done cost less, too.
      const doneCount = steps.findIndex(({ isDone }) => !isDone);
      if (doneCount >= FEW_INPUTS) [steps.length, groupMax] = [doneCount, Math.min(doneCount, GROUP_MAX / 2)];
      const group = this.#inputs.slice(next, next + steps.length);
      // The server reads the next group while we send this one. After a refusal, that is read again.
      const from = next + steps.length;
      ahead = groupMax === GROUP_MAX && from < length ? { from, plans: this.#readGroup(from, groupMax) } : undefined;
      ahead?.plans.catch(() => undefined);
      if (steps.some(({ successor }) => successor !== undefined)) {
        if (!(await this.#rewriteList(next, steps))) return false;
        continue;
      }
      if (isIncomplete && next + steps.length === length)
        steps.push({ ops: [deleteOp(`${this.#countdownPath}/${INCOMPLETE}`)] });
      const sources = await Promise.all([...new Set(group.map(({ queue }) => queue))].map(this.#sourceOf));
      const checks = sources.filter((check) => check !== undefined);
      groupMax = Math.min(2 * groupMax, GROUP_MAX);
      for (const batch of this.#toBatches(steps, checks)) {
        const ops = batch.flatMap((step) => step.ops);
        const refusal = ops.length === 0 ? undefined : await this.#send([...checks, ...ops]);
        if (refusal !== undefined) {
          // The next group would no longer include the last step.
          if (!ops.includes(refusal.op) || next === length) return false;
          const text = `${refusal.code} ${refusal.op.path} ${Object(refusal.op).version}`;
          repeats = text === lastRefusal ? repeats + 1 : 0;
          if (repeats === REPEATS_MAX) throw refusal.error;
          this.#isFirst &&= refusal.code === 'BAD_VERSION';
          ahead = undefined;
          // Workers change the inputs meanwhile. A smaller group has a better chance.
          [groupMax, lastRefusal] = [Math.ceil(batch.length / 4), text];
          break;
        }
        next += batch.length;
        this.failure ??= batch.find((step) => step.failure !== undefined)?.failure;
      }
    }
    return true;
  }

  get #countdownPath(): string {
    return this.#paths.countdownOf(this.#countdown);
  }

  #readGroup(from: number, count: number): Promise<Plan[]> {
    return Promise.all(this.#inputs.slice(from, from + count).map((input, offset) => this.#read(input, from + offset)));
  }

  async #read(input: Input, index: number): Promise<Plan> {
    const { reader } = this.#requests;
    const theirs = new GraphPaths(input.queue);
    const outputPath = theirs.outputOf(input.output);
    const edge = theirs.edgeOf(input.output, { queue: this.#paths.queue, countdown: this.#countdown, index });
    const child = `${this.#countdownPath}/${index}`;
    const source = this.#sourceOf(input.queue);
    const [hasEdge, hasChild] = this.#isFirst ? [] : await Promise.all([reader.has(edge), reader.has(child), source]);
    const recordPath = JobLayout.recordIn(input.queue, input.id);
    const readOutput = () => reader.data(outputPath);
    // The inputs of a long list seldom have other jobs. If one has, the server refuses its second output.
    const guesses = this.#isFirst && this.#inputs.length > FEW_INPUTS;
    let [isThere, output, znode] = await Promise.all([
      source,
      hasEdge || guesses ? undefined : readOutput(),
      hasEdge ? undefined : reader.data(recordPath, RECORD_BYTES),
    ]);
    const record = znode && decodeRecord(znode.data);
    if (guesses && (record?.awaited !== undefined || record?.ticket.serial !== input.output))
      output = await readOutput();
    const waits = hasChild ? [] : [createOp(child)];
    const countsDown = hasChild ? [deleteOp(child)] : [];
    return (made) => {
      if (!isThere) return { ops: waits, failure: describeFailure(input, undefined) };
      if (hasEdge) return { ops: [] };
      const state = output && stateOfOutput(output.data);
      if (state === 'done') return { ops: [createOp(edge), ...countsDown], isDone: true };
      if (output !== undefined && state === 'open')
        return { ops: [unchangedOp(outputPath, output.stat.version, ''), createOp(edge), ...waits] };
      if (znode === undefined || record === undefined) return { ops: waits, failure: describeAbsence(input) };
      if (record.end?.state === 'failed') return { ops: waits, failure: describeFailure(input, record) };
      if (outputNameOf(record) !== input.output) {
        // Another job has taken the id. It may be younger than the one that waits, so it must wait for nothing.
        const mayWait = record.end === undefined && (record.countdown ?? keyOfRecord(record)) !== undefined;
        if (!mayWait) return { ops: [], successor: outputNameOf(record) };
        return { ops: waits, failure: describeLatecomer(input) };
      }
      const isMade = made.has(outputPath);
      made.add(outputPath);
      if (record.end !== undefined)
        return {
          ops: [...(isMade ? [] : [createOp(outputPath, encodeOutput(record))]), createOp(edge), ...countsDown],
          isDone: true,
        };
      if (isMade) return { ops: [{ kind: 'check', path: outputPath, version: 0 }, createOp(edge), ...waits] };
      const { version, mzxid } = znode.stat;
      const awaited = { output: input.output, joined: `${mzxid}` };
      const marked = atExactVersion(writeOp(recordPath, encodeRecord({ ...record, awaited }), version));
      return { ops: [marked, createOp(outputPath), createOp(edge), ...waits] };
    };
  }

  readonly #sourceOf = (queue: string): Promise<TransactionOp | undefined> =>
    getOrCreate(this.#sources, queue, async () => {
      const paths = this.#paths;
      const entry = `${paths.sources}/${paths.nameOf(queue)}`;
      const { reader } = this.#requests;
      const [head, isListed] = await Promise.all([reader.data(queue), queue === paths.queue || reader.has(entry)]);
      if (JobLayout.of(queue, head)?.version !== 3) return undefined;
      // A rival has made it, or else the countdown is gone too.
      if (!isListed) await this.#requests.send([createOp(entry)]);
      return { kind: 'check', path: queue, version: head?.stat.version } as const;
    });

  #toBatches(steps: readonly Step[], checks: readonly TransactionOp[]): Iterable<Step[]> {
    return toBatches(this.#requests.client, steps, {
      opsOf: ({ ops }) => ops,
      besides: [...this.#requests.besides, writeOp(this.#countdownPath, this.#owner), ...checks],
      weightOf: ({ ops: [first] }) => (first !== undefined && 'data' in first && first.data?.length) || 0,
      weightMax: DATA_BYTES_MAX,
    });
  }

  async #rewriteList(from: number, steps: readonly Step[]): Promise<boolean> {
    const inputs = this.#inputs;
    for (const [offset, { successor }] of steps.entries())
      if (successor !== undefined) inputs[from + offset] = { ...(inputs[from + offset] as Input), output: successor };
    const list = writeOp(this.#paths.listOf(this.#countdown), this.#paths.encodeList(inputs));
    return (await this.#send([list])) === undefined;
  }

  async #send(ops: readonly TransactionOp[]): ReturnType<GraphRequests['send']> {
    const refusal = await this.#requests.send([
      atExactVersion(writeOp(this.#countdownPath, this.#owner, this.#version)),
      ...ops,
    ]);
    if (refusal === undefined) this.#version = counterAfter(this.#version);
    return refusal;
  }
}
