/**
 * The list of a dependent job that is retried. Its inputs that have failed may have been retried too, and then have other
 * outcomes. They are looked up before the job joins its key again, so it never waits for a job behind it.
 */
import type { ZnodeData } from 'zookeeper-client-ts';
import { atExactVersion } from 'zookeeper-client-ts/internal';
import { GraphPaths, type Input, outcomeNameOf, stateOfOutcome } from '../store/graph.ts';
import { JobLayout, writeOp } from '../store/layout.ts';
import { decodeRecord } from '../store/record.ts';
import type { Draft } from '../transaction/draft.ts';
import { RECORD_BYTES } from './after.ts';

export class RetriedInputs {
  readonly #paths: GraphPaths;
  readonly #gate: string;
  readonly #owner: ZnodeData;
  /** `now` is present if the input has failed: the outcome of the job that has its id, or else the old one. */
  readonly #inputs: readonly (Input & { readonly now?: string })[];

  private constructor(paths: GraphPaths, gate: string, owner: ZnodeData, inputs: readonly Input[]) {
    this.#paths = paths;
    this.#gate = gate;
    this.#owner = owner;
    this.#inputs = inputs;
  }

  /** Undefined if the gate is gone. */
  static async read({ reader }: Draft, { graph }: JobLayout, gate: string): Promise<RetriedInputs | undefined> {
    const [owner, list] = await Promise.all([reader.data(graph.gateOf(gate)), reader.data(graph.listOf(gate))]);
    if (owner === undefined || list === undefined) return undefined;
    const reading = graph.decodeList(list.data).map(async (input, index) => {
      const theirs = new GraphPaths(input.queue);
      if (await reader.has(theirs.edgeOf(input.outcome, { queue: graph.queue, gate, index }))) return input;
      const [outcome, znode] = await Promise.all([
        reader.data(theirs.outcomeOf(input.outcome)),
        reader.data(JobLayout.recordIn(input.queue, input.id), RECORD_BYTES),
      ]);
      if (outcome !== undefined && stateOfOutcome(outcome.data) !== 'failed') return input;
      const record = znode && decodeRecord(znode.data);
      return { ...input, now: record === undefined ? input.outcome : outcomeNameOf(record) };
    });
    return new RetriedInputs(graph, gate, owner, await Promise.all(reading));
  }

  apply(draft: Draft): void {
    const inputs = this.#inputs.map(({ now, ...input }) => {
      // An earlier change of this transaction may have retried it.
      const record = now === undefined ? undefined : draft.recordAt(JobLayout.recordIn(input.queue, input.id));
      return { ...input, outcome: record === undefined ? (now ?? input.outcome) : outcomeNameOf(record) };
    });
    const { data, stat } = this.#owner;
    draft.ops.push(
      atExactVersion(writeOp(this.#paths.gateOf(this.#gate), data, stat.version)),
      writeOp(this.#paths.listOf(this.#gate), this.#paths.encodeList(inputs)),
    );
  }
}
