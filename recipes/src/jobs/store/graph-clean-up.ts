/** Deletes what no dependent job needs any more. Any client may do it again, and several at once. */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { internalsOf } from 'zookeeper-client-ts/internal';
import { toBatches, toGroups } from '../../requests/batches.ts';
import { decodeOwner, GraphPaths, type Input } from './graph.ts';
import { type GraphRequests, plainRequests } from './graph-requests.ts';
import { createOp, deleteOp, writeOp } from './layout.ts';
import { Serials } from './ticket.ts';

const GROUP_MAX = 1_000;
const COUNTDOWNS_AT_ONCE = 32;

/** Deletes a countdown with its list and its edges, and the outputs that only it has needed. */
export async function dropCountdown(requests: GraphRequests, queue: string, countdown: string): Promise<void> {
  const { reader } = requests;
  const paths = new GraphPaths(queue);
  const path = paths.countdownOf(countdown);
  const owner = await reader.data(path);
  if (owner === undefined) return;
  // This stops a client that still adds edges.
  await requests.send([writeOp(path, owner.data)]);
  const [list, children] = await Promise.all([reader.data(paths.listOf(countdown)), reader.children(path)]);
  const inputs = list === undefined ? [] : paths.decodeList(list.data);
  const edgeOf = (input: Input, index: number) =>
    new GraphPaths(input.queue).edgeOf(input.output, { queue, countdown, index });
  await deleteAll(requests, inputs.map(edgeOf));
  await dropOutputs(requests, inputs);
  await deleteAll(requests, [...children.map((name) => `${path}/${name}`), paths.listOf(countdown), path]);
}

/** Deletes those that are written, and have no edge. One that is open stays until its job has ended. */
export async function dropOutputs(requests: GraphRequests, outputs: readonly Omit<Input, 'id'>[]): Promise<void> {
  const { client, reader } = requests;
  const byPath = new Map(outputs.map((each) => [new GraphPaths(each.queue).outputOf(each.output), each]));
  for (const group of toGroups([...byPath], GROUP_MAX)) {
    const stats = await Promise.all(group.map(([path]) => client.checkExists(path)));
    const unused = group.filter((_, index) => stats[index]?.numChildren === 0 && stats[index].dataLength > 0);
    // A result is written before its output, so these lists are complete. Mostly they are empty.
    const folders = [...new Set(unused.map(([, { queue }]) => new GraphPaths(queue).results))];
    const large = new Set((await Promise.all(folders.map((folder) => reader.children(folder)))).flat());
    const items = unused.map(([path, { queue, output }]) =>
      large.has(output) ? [path, new GraphPaths(queue).resultOf(output)] : [path],
    );
    await deleteTogether(requests, items);
  }
}

/** Those that are gone, or have got a child, are left out. */
export const deleteAll = (requests: GraphRequests, paths: readonly string[]): Promise<void> =>
  deleteTogether(
    requests,
    paths.map((path) => [path]),
  );

/** The first znode of each item decides. */
async function deleteTogether(requests: GraphRequests, items: readonly (readonly string[])[]): Promise<void> {
  const { client, reader, besides } = requests;
  for (let batch of toBatches(client, items, { opsOf: (paths) => paths.map(deleteOp), besides, countMax: GROUP_MAX }))
    while (batch.length > 0) {
      const refusal = await requests.send(batch.flat().map(deleteOp));
      if (refusal === undefined) break;
      const rest = batch.filter((paths) => !paths.includes(refusal.op.path));
      const areThere = await Promise.all(rest.map(([path]) => reader.has(path as string)));
      batch = rest.filter((_, index) => areThere[index]);
    }
}

/** For a queue that is being destroyed. Jobs of other queues that wait for it get a notice, and its own edges there go. */
export async function leaveGraph(client: CuratorFramework, queue: string): Promise<void> {
  const requests = plainRequests(client);
  const { reader } = requests;
  const paths = new GraphPaths(queue);
  const [countdowns, outputs, sources] = await Promise.all([
    reader.children(paths.countdowns),
    reader.children(paths.outputs),
    reader.children(paths.sources),
  ]);
  for (const group of toGroups(sources.length === 0 ? [] : countdowns, COUNTDOWNS_AT_ONCE))
    await Promise.all(group.map((countdown) => dropCountdown(requests, queue, countdown)));
  const waiting = new Map<string, { readonly theirs: GraphPaths; readonly countdown: string }>();
  for (const group of toGroups(outputs, GROUP_MAX))
    for (const name of (await Promise.all(group.map((output) => reader.children(paths.outputOf(output))))).flat()) {
      const edge = paths.readEdge(name);
      if (edge !== undefined && edge.queue !== queue)
        waiting.set(edge.countdown, { theirs: new GraphPaths(edge.queue), countdown: edge.countdown });
    }
  const serials = new Serials(internalsOf(client).random);
  for (const group of toGroups([...waiting.values()], GROUP_MAX)) {
    const posting = group.map(async ({ theirs, countdown }) => {
      const owner = await reader.data(theirs.countdownOf(countdown));
      if (owner === undefined) return;
      const notice = JSON.stringify({ id: decodeOwner(owner.data).id, countdown });
      await requests.send([createOp(`${theirs.notices}/${serials.next()}`, notice)]);
    });
    await Promise.all(posting);
  }
}
