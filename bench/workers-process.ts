/** One worker of `workers.ts`. Each message of the queue is the duration of its job in ms. */
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'zookeeper-client-ts';
import { type Delivery, DistributedQueue, string } from 'zookeeper-recipes-ts';

const [hosts = '', path = '', delivery] = process.argv.slice(2);
const client = await connect(hosts);
const queue = new DistributedQueue(client, path, { serializer: string });
process.send?.('ready');
await once(process, 'message');
queue.onMessage(
  async (ms) => {
    await sleep(Number(ms));
    process.send?.('done');
  },
  { delivery: delivery as Delivery },
);
await once(process, 'disconnect');
await queue.close();
await client.close();
