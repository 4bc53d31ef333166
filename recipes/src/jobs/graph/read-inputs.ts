/** Reads the inputs of a job: their results for its handler, and those that it still waits for. */
import { toGroups } from '../../requests/batches.ts';
import type { Reader } from '../../requests/reader.ts';
import { UnrecoverableError } from '../../work/failure-policy.ts';
import { JobFailedError } from '../store/errors.ts';
import {
  decodeOutput,
  describeFailure,
  GraphPaths,
  INCOMPLETE,
  type Input,
  LARGE,
  stateOfOutput,
} from '../store/graph.ts';

const GROUP_MAX = 2_048;
/** Most results are smaller. A wrong guess costs further requests. */
const RESULT_BYTES = 700;

/** In the order of `after`. @throws JobFailedError if one has no result; UnrecoverableError if its queue was destroyed */
export async function readResults(reader: Reader, queue: string, countdown: string): Promise<unknown[]> {
  const paths = new GraphPaths(queue);
  const list = await reader.data(paths.listOf(countdown));
  if (list === undefined)
    throw new UnrecoverableError(`the job of ${queue} is done, or was replaced or removed, so its inputs are gone`);
  const read = async (input: Input): Promise<unknown> => {
    const theirs = new GraphPaths(input.queue);
    let znode = await reader.data(theirs.outputOf(input.output), RESULT_BYTES);
    const isLarge = znode?.data.length === LARGE.length && znode.data.toString() === LARGE;
    if (isLarge) znode = await reader.data(theirs.resultOf(input.output), Number.POSITIVE_INFINITY);
    if (znode === undefined || stateOfOutput(znode.data) !== 'done')
      throw new UnrecoverableError(describeFailure(input, undefined));
    const { error, result } = decodeOutput(znode.data);
    if (error !== undefined) throw new JobFailedError(input.queue, input.id, error);
    return result === undefined ? undefined : JSON.parse(result);
  };
  const results: unknown[] = [];
  for (const group of toGroups(paths.decodeList(list.data), GROUP_MAX))
    for (const result of await Promise.all(group.map(read))) results.push(result);
  return results;
}

/** The inputs that are not done. */
export async function readUnfinished(
  reader: Reader,
  queue: string,
  countdown: string,
): Promise<Omit<Input, 'output'>[]> {
  const paths = new GraphPaths(queue);
  const [list, names] = await Promise.all([
    reader.data(paths.listOf(countdown)),
    reader.children(paths.countdownOf(countdown)),
  ]);
  const children = new Set(names);
  return (list === undefined ? [] : paths.decodeList(list.data))
    .filter((_, index) => children.has(INCOMPLETE) || children.has(`${index}`))
    .map(({ queue, id }) => ({ queue, id }));
}
