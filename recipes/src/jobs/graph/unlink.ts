/** Deletes what no dependent job needs any more. Any client may do it again, and several at once. */
import { type CuratorFramework, hasCode } from 'zookeeper-client-ts';
import { internalsOf, tryTransaction } from 'zookeeper-client-ts/internal';
import { toBatches, toGroups } from '../../requests/batches.ts';
import { Reader } from '../../requests/reader.ts';
import { decodeOwner, GraphPaths, type Input, LARGE } from '../store/graph.ts';
import { createOp, deleteOp, writeOp } from '../store/layout.ts';
import { Serials } from '../store/ticket.ts';

const GROUP_MAX = 1_000;
const GATES_AT_ONCE = 32;

/** Deletes a gate with its list and its edges, and the outcomes that only it has needed. */
export async function unlink(client: CuratorFramework, queue: string, gate: string): Promise<void> {
  const reader = new Reader(client);
  const paths = new GraphPaths(queue);
  const path = paths.gateOf(gate);
  const owner = await reader.data(path);
  if (owner === undefined) return;
  // This stops a client that is still linking.
  const stopped = await tryTransaction(client, [writeOp(path, owner.data)]);
  if (stopped.kind === 'refused' && stopped.code !== 'NO_NODE') throw stopped.error;
  const [list, children] = await Promise.all([reader.data(paths.listOf(gate)), reader.children(path)]);
  const inputs = list === undefined ? [] : paths.decodeList(list.data);
  const edgeOf = (input: Input, index: number) =>
    new GraphPaths(input.queue).edgeOf(input.outcome, { queue, gate, index });
  await deleteAll(client, inputs.map(edgeOf));
  await dropOutcomes(client, inputs);
  await deleteAll(client, [...children.map((name) => `${path}/${name}`), paths.listOf(gate), path]);
}

/** Deletes those that are written, and have no edge. One that is open stays until its job has ended. */
export async function dropOutcomes(client: CuratorFramework, outcomes: readonly Omit<Input, 'id'>[]): Promise<void> {
  const reader = new Reader(client);
  const byPath = new Map(outcomes.map((each) => [new GraphPaths(each.queue).outcomeOf(each.outcome), each]));
  for (const group of toGroups([...byPath], GROUP_MAX)) {
    const reading = group.map(async ([path, { queue, outcome }]) => {
      const result = new GraphPaths(queue).resultOf(outcome);
      const [stat, hasResult] = await Promise.all([client.checkExists(path), reader.has(result)]);
      if (stat === undefined || stat.dataLength === 0 || stat.numChildren > 0) return [];
      // The outcome may have been written after the first look for its result.
      const isLarge = hasResult || (stat.dataLength === LARGE.length && (await reader.has(result)));
      return [isLarge ? [path, result] : [path]];
    });
    await deleteTogether(client, (await Promise.all(reading)).flat());
  }
}

/** Those that are gone, or have got a child, are left out. */
export const deleteAll = (client: CuratorFramework, paths: readonly string[]): Promise<void> =>
  deleteTogether(
    client,
    paths.map((path) => [path]),
  );

/** The first znode of each item decides. */
async function deleteTogether(client: CuratorFramework, items: readonly (readonly string[])[]): Promise<void> {
  const reader = new Reader(client);
  for (let batch of toBatches(client, items, { opsOf: (paths) => paths.map(deleteOp), countMax: GROUP_MAX }))
    while (batch.length > 0) {
      const outcome = await tryTransaction(client, batch.flat().map(deleteOp));
      if (outcome.kind === 'applied') break;
      if (!hasCode(outcome.error, 'NO_NODE', 'NOT_EMPTY')) throw outcome.error;
      const rest = batch.filter((paths) => !paths.includes(outcome.op.path));
      const areThere = await Promise.all(rest.map(([path]) => reader.has(path as string)));
      batch = rest.filter((_, index) => areThere[index]);
    }
}

/** For a queue that is being destroyed. Jobs of other queues that wait for it get a notice, and its own edges there go. */
export async function leaveGraph(client: CuratorFramework, queue: string): Promise<void> {
  const reader = new Reader(client);
  const paths = new GraphPaths(queue);
  const [gates, outcomes, sources] = await Promise.all([
    reader.children(paths.gates),
    reader.children(paths.outcomes),
    reader.children(paths.sources),
  ]);
  for (const group of toGroups(sources.length === 0 ? [] : gates, GATES_AT_ONCE))
    await Promise.all(group.map((gate) => unlink(client, queue, gate)));
  const waiting = new Map<string, { readonly theirs: GraphPaths; readonly gate: string }>();
  for (const group of toGroups(outcomes, GROUP_MAX))
    for (const name of (await Promise.all(group.map((outcome) => reader.children(paths.outcomeOf(outcome))))).flat()) {
      const edge = paths.readEdge(name);
      if (edge !== undefined && edge.queue !== queue)
        waiting.set(edge.gate, { theirs: new GraphPaths(edge.queue), gate: edge.gate });
    }
  const serials = new Serials(internalsOf(client).random);
  for (const group of toGroups([...waiting.values()], GROUP_MAX)) {
    const posting = group.map(async ({ theirs, gate }) => {
      const owner = await reader.data(theirs.gateOf(gate));
      if (owner === undefined) return;
      const notice = JSON.stringify({ id: decodeOwner(owner.data).id, gate });
      const outcome = await tryTransaction(client, [createOp(`${theirs.notices}/${serials.next()}`, notice)]);
      if (outcome.kind === 'refused' && !hasCode(outcome.error, 'NO_NODE', 'NODE_EXISTS')) throw outcome.error;
    });
    await Promise.all(posting);
  }
}
