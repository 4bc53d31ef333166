/**
 * Gives each input of a dependent job its edge, in as many transactions as that takes. Any client may do it again.
 *
 * What must always hold:
 * - Each transaction writes the gate. So two clients don't both link an input, and none links a list that has changed.
 * - An input that has no edge afterwards has failed, and has a child in the gate.
 */
import type { TransactionOp, ZnodeData } from 'zookeeper-client-ts';
import { atExactVersion, counterAfter, getOrCreate } from 'zookeeper-client-ts/internal';
import { toBatches } from '../../requests/batches.ts';
import {
  describeFailure,
  encodeOutcome,
  GraphPaths,
  type Input,
  LINKING,
  outcomeNameOf,
  stateOfOutcome,
} from '../store/graph.ts';
import { createOp, deleteOp, JobLayout, unchangedOp, writeOp } from '../store/layout.ts';
import { decodeRecord, encodeRecord, type JobRecord, keyOfRecord } from '../store/record.ts';
import { DATA_BYTES_MAX } from '../transaction/change.ts';
import { RECORD_BYTES } from './after.ts';
import type { GraphRequests } from './requests.ts';

/** A dependent job, as it was when its inputs were linked. */
export interface Linked {
  readonly layout: JobLayout;
  readonly record: JobRecord;
  /** Describes the first input that has failed or is gone. */
  readonly failure: string | undefined;
}

const GROUP_MAX = 512;
/** The same refusal so often, each time after new reads, shows damage and no rival. */
const REPEATS_MAX = 12;

/** Undefined if the job needs this gate no more. */
export async function link(
  requests: GraphRequests,
  queue: string,
  id: string,
  gate: string,
): Promise<Linked | undefined> {
  const { reader } = requests;
  const paths = new GraphPaths(queue);
  for (;;) {
    // The gate comes first. Whoever changes the rest afterwards makes its version outdated.
    const [znode, layout, found, list, isLinking] = await Promise.all([
      reader.data(paths.gateOf(gate)),
      JobLayout.read(reader, queue),
      reader.data(JobLayout.recordIn(queue, id)),
      reader.data(paths.listOf(gate)),
      reader.has(`${paths.gateOf(gate)}/${LINKING}`),
    ]);
    const record = found && decodeRecord(found.data);
    if (!znode || !layout || !list || record?.gate !== gate || record.end?.state === 'done') return undefined;
    if (!record.ticket.isDependent) return { layout, record, failure: undefined };
    const linking = new Linking(requests, paths, gate, znode, paths.decodeList(list.data));
    if (await linking.run(isLinking)) return { layout, record, failure: linking.failure };
  }
}

/** What links one input. */
interface Step {
  readonly ops: readonly TransactionOp[];
  readonly failure?: string;
  /** The input must first get this outcome in the list. */
  readonly successor?: string;
}

class Linking {
  failure: string | undefined;
  readonly #requests: GraphRequests;
  readonly #paths: GraphPaths;
  readonly #gate: string;
  readonly #owner: Buffer;
  readonly #inputs: Input[];
  /** Probably nobody has linked an input before. If that is wrong, the server refuses an edge. */
  #isFirst: boolean;
  /** By the path of an input's queue: what fails if that is destroyed. Undefined if it has been. */
  readonly #sources = new Map<string, Promise<TransactionOp | undefined>>();
  #version: number;

  constructor(requests: GraphRequests, paths: GraphPaths, gate: string, { data, stat }: ZnodeData, inputs: Input[]) {
    this.#requests = requests;
    this.#paths = paths;
    this.#gate = gate;
    this.#owner = data;
    this.#inputs = inputs;
    this.#version = stat.version;
    this.#isFirst = stat.numChildren === 1;
  }

  /** False if the gate has changed meanwhile. */
  async run(isLinking: boolean): Promise<boolean> {
    const { length } = this.#inputs;
    this.#isFirst &&= isLinking;
    let [groupMax, repeats, lastRefusal] = [GROUP_MAX, 0, ''];
    for (let next = 0; next < length;) {
      const made = new Set<string>();
      const group = this.#inputs.slice(next, next + groupMax);
      const reads = await Promise.all(group.map((input, offset) => this.#read(input, next + offset)));
      const steps = reads.map((plan) => plan(made));
      if (steps.some(({ successor }) => successor !== undefined)) {
        if (!(await this.#rewriteList(next, steps))) return false;
        continue;
      }
      if (isLinking && next + steps.length === length) steps.push({ ops: [deleteOp(`${this.#gatePath}/${LINKING}`)] });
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
          // Workers change the inputs meanwhile. A smaller group has a better chance.
          [groupMax, lastRefusal] = [Math.ceil(batch.length / 2), text];
          break;
        }
        next += batch.length;
        this.failure ??= batch.find((step) => step.failure !== undefined)?.failure;
      }
    }
    return true;
  }

  get #gatePath(): string {
    return this.#paths.gateOf(this.#gate);
  }

  /** Resolves to a function that plans the step. Its argument has the outcomes that earlier steps of the group make. */
  async #read(input: Input, index: number): Promise<(made: Set<string>) => Step> {
    const { reader } = this.#requests;
    const theirs = new GraphPaths(input.queue);
    const outcomePath = theirs.outcomeOf(input.outcome);
    const edge = theirs.edgeOf(input.outcome, { queue: this.#paths.queue, gate: this.#gate, index });
    const child = `${this.#gatePath}/${index}`;
    const source = this.#sourceOf(input.queue);
    const [hasEdge, hasChild] = this.#isFirst ? [] : await Promise.all([reader.has(edge), reader.has(child), source]);
    const recordPath = JobLayout.recordIn(input.queue, input.id);
    const [isThere, outcome, znode] = await Promise.all([
      source,
      hasEdge ? undefined : reader.data(outcomePath),
      hasEdge ? undefined : reader.data(recordPath, RECORD_BYTES),
    ]);
    const waits = hasChild ? [] : [createOp(child)];
    const isDone = hasChild ? [deleteOp(child)] : [];
    return (made) => {
      if (!isThere) return { ops: waits, failure: describeFailure(input, undefined) };
      if (hasEdge) return { ops: [] };
      const state = outcome && stateOfOutcome(outcome.data);
      if (state === 'done') return { ops: [createOp(edge), ...isDone] };
      if (outcome !== undefined && state === 'open')
        return { ops: [unchangedOp(outcomePath, outcome.stat.version, ''), createOp(edge), ...waits] };
      const record = znode && decodeRecord(znode.data);
      if (znode === undefined || record === undefined)
        return { ops: waits, failure: describeFailure(input, undefined) };
      if (record.end?.state === 'failed') return { ops: waits, failure: describeFailure(input, record) };
      if (outcomeNameOf(record) !== input.outcome) {
        // Another job has taken the id. It may be younger than the one that waits, so it must wait for nothing.
        const mayWait = record.end === undefined && (record.gate ?? keyOfRecord(record)) !== undefined;
        if (!mayWait) return { ops: [], successor: outcomeNameOf(record) };
        return { ops: waits, failure: describeFailure(input, undefined) };
      }
      const isMade = made.has(outcomePath);
      made.add(outcomePath);
      if (record.end !== undefined)
        return { ops: [...(isMade ? [] : [createOp(outcomePath, encodeOutcome(record))]), createOp(edge), ...isDone] };
      if (isMade) return { ops: [{ kind: 'check', path: outcomePath, version: 0 }, createOp(edge), ...waits] };
      const { version, mzxid } = znode.stat;
      const awaited = { outcome: input.outcome, joined: `${mzxid}` };
      const marked = atExactVersion(writeOp(recordPath, encodeRecord({ ...record, awaited }), version));
      return { ops: [marked, createOp(outcomePath), createOp(edge), ...waits] };
    };
  }

  readonly #sourceOf = (queue: string): Promise<TransactionOp | undefined> =>
    getOrCreate(this.#sources, queue, async () => {
      const paths = this.#paths;
      const entry = `${paths.sources}/${paths.nameOf(queue)}`;
      const { reader } = this.#requests;
      const [head, isListed] = await Promise.all([reader.data(queue), queue === paths.queue || reader.has(entry)]);
      if (JobLayout.of(queue, head)?.version !== 3) return undefined;
      // A rival has made it, or else the gate is gone too.
      if (!isListed) await this.#requests.send([createOp(entry)]);
      return { kind: 'check', path: queue, version: head?.stat.version } as const;
    });

  #toBatches(steps: readonly Step[], checks: readonly TransactionOp[]): Iterable<Step[]> {
    return toBatches(this.#requests.client, steps, {
      opsOf: ({ ops }) => ops,
      besides: [...this.#requests.besides, writeOp(this.#gatePath, this.#owner), ...checks],
      weightOf: ({ ops: [first] }) => (first !== undefined && 'data' in first && first.data?.length) || 0,
      weightMax: DATA_BYTES_MAX,
    });
  }

  async #rewriteList(from: number, steps: readonly Step[]): Promise<boolean> {
    const inputs = this.#inputs;
    for (const [offset, { successor }] of steps.entries())
      if (successor !== undefined) inputs[from + offset] = { ...(inputs[from + offset] as Input), outcome: successor };
    const list = writeOp(this.#paths.listOf(this.#gate), this.#paths.encodeList(inputs));
    return (await this.#send([list])) === undefined;
  }

  async #send(ops: readonly TransactionOp[]): ReturnType<GraphRequests['send']> {
    const refusal = await this.#requests.send([
      atExactVersion(writeOp(this.#gatePath, this.#owner, this.#version)),
      ...ops,
    ]);
    if (refusal === undefined) this.#version = counterAfter(this.#version);
    return refusal;
  }
}
