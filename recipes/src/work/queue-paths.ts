/** Creates the paths of Curator's queues, by their option `keepPaths`. */
import { type CuratorFramework, hasCode } from 'zookeeper-client-ts';
import { REPEATABLE, warnOfMistake } from 'zookeeper-client-ts/internal';

/** Creates the path if it is missing: as a container, or persistent as Curator does. New parents are always containers. */
export async function createQueuePath(
  client: CuratorFramework,
  path: string,
  keepPaths: boolean | undefined,
  signal?: AbortSignal,
): Promise<void> {
  if (!keepPaths) return await client.createContainers(path, { signal });
  // An existing path needs no right to create.
  if ((await client.checkExists(path, { signal })) !== undefined) return;
  await client
    .create(path, { data: '', compressed: false, containers: true, signal, ...REPEATABLE })
    .catch((error: unknown) => {
      if (!hasCode(error, 'NODE_EXISTS')) throw error;
    });
}

let hasWarned = false;

/** A running queue misses a path that it had. Warns once for the process, unless the program has chosen. */
export function warnOfLostPath(path: string, keepPaths: boolean | undefined): void {
  if (hasWarned || keepPaths !== undefined) return;
  hasWarned = true;
  warnOfMistake(
    `${path}, which a running queue uses, is gone: the server has deleted it when it was empty, or a client has. A new ` +
      "path lacks the ACLs, a queue's item names start anew, and Java's queues fail without an error. To keep a queue's " +
      'paths, pass { keepPaths: true } wherever you construct it; the server then deletes the present ones one last ' +
      'time. To accept this and silence the warning, pass { keepPaths: false }',
  );
}
