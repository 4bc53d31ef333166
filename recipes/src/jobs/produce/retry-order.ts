/**
 * The order in which `retryAll` takes jobs if some have inputs. Such a job fails with its first input, perhaps before the
 * others, and before earlier jobs of its key. So all go in the order of their adds, and no job before an input.
 */
import { toGroups } from '../../requests/batches.ts';
import type { Reader } from '../../requests/reader.ts';
import { readUnfinished } from '../graph/read-inputs.ts';
import { inSmallGroups, type JobEntry, readRecord } from '../inspect/entries.ts';
import type { JobLayout } from '../store/layout.ts';
import { CHANGES_MAX } from '../transaction/commits.ts';

interface Failed {
  readonly entry: JobEntry;
  readonly addedAt: number;
  /** The ids of its inputs in this queue that are not done, the first one last. */
  readonly inputs: string[];
}

export async function* inputsFirst(
  reader: Reader,
  layout: JobLayout,
  lists: AsyncIterable<JobEntry[]>,
): AsyncGenerator<JobEntry[]> {
  if (layout.version < 3) return yield* lists;
  const entries: JobEntry[] = [];
  for await (const some of lists) for (const entry of some) entries.push(entry);
  if (!entries.some(({ ticket }) => ticket.isDependent)) return yield* toGroups(entries, CHANGES_MAX);
  const read = async (entry: JobEntry): Promise<Failed> => {
    const { addedAt = 0, countdown } = (await readRecord(reader, layout, entry)) ?? {};
    const inputs = countdown === undefined ? [] : await readUnfinished(reader, layout.path, countdown);
    return {
      entry,
      addedAt,
      inputs: inputs
        .filter(({ queue }) => queue === layout.path)
        .map(({ id }) => id)
        .reverse(),
    };
  };
  const jobs: Failed[] = [];
  for (const group of inSmallGroups(entries)) for (const job of await Promise.all(group.map(read))) jobs.push(job);
  jobs.sort((a, b) => a.addedAt - b.addedAt || (a.entry.ticket.serial < b.entry.ticket.serial ? -1 : 1));
  yield* toGroups(behindInputs(jobs), CHANGES_MAX);
}

/** An input may be younger than its job: it was replaced, or its producer has read another time. */
function behindInputs(jobs: readonly Failed[]): JobEntry[] {
  const left = new Map(jobs.map((job) => [job.entry.ticket.id, job]));
  const take = (id: string): Failed[] => {
    const job = left.get(id);
    return job !== undefined && left.delete(id) ? [job] : [];
  };
  const ordered: JobEntry[] = [];
  for (const { entry } of jobs) {
    const stack = take(entry.ticket.id);
    for (let job = stack.at(-1); job !== undefined; job = stack.at(-1)) {
      const input = job.inputs.pop();
      if (input === undefined) ordered.push((stack.pop() as Failed).entry);
      else for (const each of take(input)) stack.push(each);
    }
  }
  return ordered;
}
