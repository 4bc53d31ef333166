/**
 * The list of a dependent job that is retried. Its inputs that have failed may have been retried too, and then have other
 * outputs. They are looked up before the job joins its key again, so it never waits for a job behind it.
 */
import type { ZnodeData } from 'zookeeper-client-ts';
import { atExactVersion } from 'zookeeper-client-ts/internal';
import { GraphPaths, type Input, outputNameOf, stateOfOutput } from '../store/graph.ts';
import { JobLayout, writeOp } from '../store/layout.ts';
import { decodeRecord } from '../store/record.ts';
import { RECORD_BYTES } from '../transaction/after.ts';
import type { Draft } from '../transaction/draft.ts';

export class RetriedInputs {
  readonly #paths: GraphPaths;
  readonly #countdown: string;
  readonly #owner: ZnodeData;
  /** `now` is present if the input has failed: the output of the job that has its id, or else the old one. */
  readonly #inputs: readonly (Input & { readonly now?: string })[];

  private constructor(paths: GraphPaths, countdown: string, owner: ZnodeData, inputs: readonly Input[]) {
    this.#paths = paths;
    this.#countdown = countdown;
    this.#owner = owner;
    this.#inputs = inputs;
  }

  /** Undefined if the countdown is gone. */
  static async read({ reader }: Draft, { graph }: JobLayout, countdown: string): Promise<RetriedInputs | undefined> {
    const [owner, list] = await Promise.all([
      reader.data(graph.countdownOf(countdown)),
      reader.data(graph.listOf(countdown)),
    ]);
    if (owner === undefined || list === undefined) return undefined;
    const reading = graph.decodeList(list.data).map(async (input, index) => {
      const theirs = new GraphPaths(input.queue);
      if (await reader.has(theirs.edgeOf(input.output, { queue: graph.queue, countdown, index }))) return input;
      const [output, znode] = await Promise.all([
        reader.data(theirs.outputOf(input.output)),
        reader.data(JobLayout.recordIn(input.queue, input.id), RECORD_BYTES),
      ]);
      if (output !== undefined && stateOfOutput(output.data) !== 'failed') return input;
      const record = znode && decodeRecord(znode.data);
      return { ...input, now: record === undefined ? input.output : outputNameOf(record) };
    });
    return new RetriedInputs(graph, countdown, owner, await Promise.all(reading));
  }

  apply(draft: Draft): void {
    const inputs = this.#inputs.map(({ now, ...input }) => {
      // An earlier change of this transaction may have retried it.
      const record = now === undefined ? undefined : draft.recordAt(JobLayout.recordIn(input.queue, input.id));
      return { ...input, output: record === undefined ? (now ?? input.output) : outputNameOf(record) };
    });
    const { data, stat } = this.#owner;
    draft.ops.push(
      atExactVersion(writeOp(this.#paths.countdownOf(this.#countdown), data, stat.version)),
      writeOp(this.#paths.listOf(this.#countdown), this.#paths.encodeList(inputs)),
    );
  }
}
