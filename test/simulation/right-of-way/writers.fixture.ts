/** One server with a value, and clients at several distances that change it. */
import { CuratorFramework, RetryNTimes } from 'zookeeper-client-ts';
import type { Process } from '../../../simulator/src/machine/process.ts';
import { startServer } from '../../../simulator/src/machine/start-server.ts';
import { World } from '../../support/simulator/world.ts';
import { PATH, type Writer } from './places.fixture.ts';

export const [NEAR_MS, FAR_MS] = [3, 30];

export async function start(data: string | Buffer = '0', mode: 'PERSISTENT' | 'EPHEMERAL' = 'PERSISTENT') {
  const world = new World({ seed: 1, network: { chop: 'whole' } });
  const server = startServer(world.spawn('s1'), { zooCfg: ['maxClientCnxns=0'] });
  await world.runFor(10);
  const errors: unknown[] = [];
  let count = 0;

  /** @param delayMs of each direction */
  async function join(delayMs: number) {
    const name = `c${count++}`;
    const process: Process = world.spawn(name, { usesPromises: true });
    world.network.shape(name, 's1', { delayMs: [delayMs, 1.2 * delayMs] });
    world.network.shape('s1', name, { delayMs: [delayMs, 1.2 * delayMs] });
    const builder = CuratorFramework.builder().connectString('s1:2181').namespace('app').ensembleTracker(false);
    const client = builder.retryPolicy(new RetryNTimes(0, 0)).ports(process.clientPorts).build();
    client.on('error', (error) => errors.push(error));
    const perform = <T>(code: () => Promise<T>, withinMs = 5000) => world.perform(process, code, { withinMs });
    await perform(() => client.start().blockUntilConnected());
    return { client, process, perform };
  }

  /** A client that changes the znode without a pause. */
  async function keepWriting(writer: Writer, delayMs = NEAR_MS) {
    const { client, process, perform } = await join(delayMs);
    const change = await perform(() => writer(client));
    const busy = { changes: 0, slowestMs: 0, client, stop };
    let isStopped = false;
    const loop = process.act(async () => {
      for (; !isStopped; busy.changes++) {
        const startedAt = world.nowMs;
        await change();
        busy.slowestMs = Math.max(busy.slowestMs, world.nowMs - startedAt);
      }
    });
    function stop() {
      isStopped = true;
      return perform(() => loop, 20_000);
    }
    return busy;
  }

  const owner = await join(NEAR_MS);
  await owner.perform(() => owner.client.create(PATH, { data, mode, parents: true }));
  const { tree } = server.database;
  return {
    ...{ world, owner, errors, join, keepWriting },
    has: (path: string) => tree.find(`/app${path}`) !== undefined,
    /** The marks, tickets and gates of a session. */
    marksOf: (sessionId: bigint) =>
      Array.from(tree.znodes())
        .filter((node) => tree.stat(node).ephemeralOwner === sessionId)
        .map((node) => tree.pathOf(node).slice('/app'.length))
        .filter((path) => path.endsWith('-write')),
    stored(path = PATH) {
      const node = tree.find(`/app${path}`);
      return Buffer.from(node === undefined ? [] : (tree.data(node) ?? []));
    },
    async marksLeft() {
      await world.runFor(200);
      return Array.from(tree.znodes(), (node) => tree.pathOf(node)).filter((path) => path.endsWith('-write'));
    },
  };
}
