/** For the unit tests of queues: a queue of texts at `/queue`, and its messages one by one. */

import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { onTestFinished } from 'vitest';
import { CuratorFramework, RetryNTimes, type ZookeeperCompatibility } from 'zookeeper-client-ts';
import { internalsOf } from 'zookeeper-client-ts/internal';
import {
  type ConsumeOptions,
  DistributedQueue,
  type QueueMessage,
  type QueueOptions,
  string,
} from 'zookeeper-recipes-ts';
import type { ClientWorld } from '../client/client-world.fixture.ts';

/** @returns also what the queue has told nobody else */
export function newQueue(client: CuratorFramework, options: QueueOptions<string> = {}) {
  const queue = new DistributedQueue(client, '/queue', { serializer: string, ...options });
  const errors: unknown[] = [];
  queue.on('error', (error) => errors.push(error));
  return { queue, errors };
}

interface Consumed<T> {
  consume(options?: ConsumeOptions): AsyncIterable<QueueMessage<T>>;
}

export const consumerOf = <T>(queue: Consumed<T>, options?: ConsumeOptions): AsyncIterator<QueueMessage<T>> =>
  queue.consume(options)[Symbol.asyncIterator]();

export async function next<T>(consumer: AsyncIterator<QueueMessage<T>>): Promise<QueueMessage<T>> {
  const { value, done } = await consumer.next();
  if (done) throw new Error('the consumer has ended');
  return value;
}

/** The next so many values, each acknowledged. */
export async function drain<T>(consumer: AsyncIterator<QueueMessage<T>>, count: number): Promise<T[]> {
  const values: T[] = [];
  while (values.length < count) {
    const { value, ack } = await next(consumer);
    values.push(value);
    await ack();
  }
  return values;
}

/** How many children the server has below queue, locks and errors. */
export const left = (run: ClientWorld) => ({
  items: run.childrenAt('/queue').length,
  locks: run.childrenAt('/queue-locks').length,
  errors: run.childrenAt('/errors').length,
});

/** Collects the messages of a diagnostics channel until the test ends. */
export function messagesOf<Message>(channel: string): Message[] {
  const messages: Message[] = [];
  const collect = (message: unknown) => void messages.push(message as Message);
  subscribe(channel, collect);
  onTestFinished(() => void unsubscribe(channel, collect));
  return messages;
}

/** Connects further clients, each in a process of its own. */
export async function moreClients(run: ClientWorld, count: number, servers: ZookeeperCompatibility = 'LATEST') {
  const clients = Array.from({ length: count }, (_, index) =>
    CuratorFramework.builder()
      .connectString('s1:2181')
      .retryPolicy(new RetryNTimes(0, 0))
      .ensembleTracker(false)
      .zookeeperCompatibility(servers)
      .ports(run.world.spawn(`more${index}`, { usesPromises: true }).clientPorts)
      .build(),
  );
  await run.perform(() => Promise.all(clients.map((client) => client.start().blockUntilConnected())));
  // A client with its tracker, which is the default, knows this before its first call.
  for (const client of clients) internalsOf(client).watchScope.connection.features.product = { name: 'ZooKeeper' };
  return clients;
}

/** The texts '0', '1' and so on. */
export const numbers = (count: number): string[] => Array.from({ length: count }, (_, index) => `${index}`);
